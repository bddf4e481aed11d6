//! Raises warnings, which notify without opening an incident.
//!
//! # Slow responses and Nagios warnings
//! - A warning is sent when the status becomes Degraded, and again when a quorum of regions exceeds
//!   the critical threshold.
//! - It clears after [`CLEAR_INTERVALS`] without slow responses, and at least [`CLEAR_MIN`], so an
//!   intermittently slow site warns once. Pausing or removing the monitor also clears it.
//! - Both notifications are deferred while an incident is open.
//!
//! # Certificates and domains
//! Results of TLS and domain checks carry an expiration date. Each date and threshold warns once,
//! whichever region reports it. If several thresholds are reached together, only the shortest
//! warns. A domain that the registry extended, possibly without payment, also warns once.
//!
//! [`super::intermittent`] has the rules for intermittent failures. Warnings do not affect votes,
//! status or uptime.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::certificate::Expiry;
use vigilmon_model::id::{ChannelId, WarningId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_model::{certificate, duration, identity};

use super::{Activity, Effect, MonitorState, Status};
use crate::incident::Scope;
use crate::warning::{DegradedWarning, Warning, WarningAbout};

/// The number of intervals without slow responses that clears a warning.
const CLEAR_INTERVALS: u32 = 5;
/// The minimum time without slow responses that clears a warning.
const CLEAR_MIN: Duration = Duration::from_secs(60);
/// The threshold that is recorded for an automatic renewal, which adds one year.
const RENEWAL_THRESHOLD: Duration = Duration::from_hours(366 * 24);

impl MonitorState {
    /// Records the channels that received a warning, so that they are notified when it clears. Call
    /// it before committing the warning.
    pub fn warned(&mut self, warning: &Warning, channels: impl IntoIterator<Item = ChannelId>) {
        if let Some(open) = self.open_warning(warning.id) {
            open.told.extend(channels);
            open.told.sort_unstable();
            open.told.dedup();
        }
    }

    /// Like `warned`, for a notification that a silence had delayed.
    pub fn warned_late(&mut self, id: WarningId, channel: ChannelId) {
        let open = self.open_warning(id);
        if let Some(open) = open.filter(|open| !open.told.contains(&channel)) {
            open.told.push(channel);
        }
    }

    /// Whether a warning still applies: about the expiry at `expires_at`, or else a `degraded` one.
    #[must_use]
    pub fn still_warns(&self, (id, seq): (WarningId, u32), expires_at: Option<Time>) -> bool {
        let slow = self.durable.warned.degraded.iter();
        let mut open = slow.chain(self.intermittent_warning());
        self.activity == Activity::Active
            && match expires_at {
                Some(warned_of) => self
                    .earliest_expiry()
                    .is_none_or(|seen| seen.validity.not_after <= warned_of),
                None => open.any(|it| (it.id, it.seq) == (id, seq)),
            }
    }

    /// Whether the open incident takes precedence over a `degraded` warning. Few routes match regional
    /// incidents, and intermittent failures can keep one open indefinitely.
    pub(crate) fn postpones_warning(&self, id: WarningId) -> bool {
        match self.intermittent_warning().is_some_and(|it| it.id == id) {
            true => self.scope() == Some(Scope::Global),
            false => self.incident().is_some(),
        }
    }

    fn open_warning(&mut self, id: WarningId) -> Option<&mut DegradedWarning> {
        let intermittent = self.intermittent.iter_mut().flat_map(|it| &mut it.warning);
        let mut open = intermittent.chain(&mut self.durable.warned.degraded);
        open.find(|it| it.id == id)
    }

    /// Applies the monitor's activity, status and incident to its `degraded` warnings.
    pub(super) fn update_warnings(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.scope() == Some(Scope::Global) {
            self.reset_intermittent(now);
        }
        let (code, text) = match self.activity {
            Activity::Active => return self.warn_of_latency(now, effects),
            Activity::Paused => (ReasonCode::MonitorPaused, "the monitor was paused"),
            Activity::Removed => (ReasonCode::MonitorRemoved, "the monitor was removed"),
        };
        self.clear_degraded(now, Reason::new(code, text), now, effects);
        self.clear_intermittent(Reason::new(code, text), now, effects);
    }

    /// Raises or clears the warning about slow responses.
    fn warn_of_latency(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let has_incident = self.durable.incidents.open.is_some();
        let is_warned = self.durable.warned.degraded.is_some();
        match self.status {
            Status::Degraded if !has_incident => {
                self.fast_since = None;
                self.warn_degraded(now, effects);
            }
            Status::Up if !has_incident && is_warned => {
                let since = *self.fast_since.get_or_insert(now);
                if now >= since + self.clears_after() {
                    let (code, text) = match self.rules.has_script_warnings {
                        true => (ReasonCode::ScriptWarning, "the script returns OK again"),
                        false => (ReasonCode::Latency, "response times are back to normal"),
                    };
                    self.clear_degraded(since, Reason::new(code, text), now, effects);
                }
            }
            Status::Up | Status::Degraded | Status::Down | Status::Unknown | Status::Paused => {
                self.fast_since = None;
            }
        }
    }

    /// When the warning about slow responses clears.
    pub(super) fn degraded_clears_at(&self) -> Option<Time> {
        Some(self.fast_since? + self.clears_after())
    }

    fn clears_after(&self) -> Duration {
        (self.rules.interval * CLEAR_INTERVALS).max(CLEAR_MIN)
    }

    fn warn_degraded(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let limits = self.rules.degraded_latency.as_deref().copied();
        let is_critical = self.count.critical >= self.rules.quorum.required();
        let critical = limits.and_then(|it| it.critical).filter(|_| is_critical);
        let is_script_warning = self.rules.has_script_warnings
            && self.newest_degraded().map(|it| it.code) == Some(ReasonCode::ScriptWarning);
        let (severity, threshold) = match (critical, limits) {
            (Some(critical), _) => (self.rules.severity, critical),
            _ if is_script_warning => (self.rules.severity.lower(), Duration::ZERO),
            (None, Some(limits)) => (self.rules.severity.lower(), limits.warning),
            (None, None) => return,
        };
        let known = self.durable.warned.degraded.take();
        let mut open = known.unwrap_or_else(|| self.new_warning("degraded", severity, now));
        if open.seq == 0 || severity > open.severity {
            open.seq += 1;
            open.severity = severity;
            let about = WarningAbout::Degraded { threshold };
            let reason = self.newest_degraded().cloned();
            let reason = reason.unwrap_or_else(|| {
                let text = format!("slower than {}", duration::format(threshold));
                Reason::new(ReasonCode::Latency, text)
            });
            effects.push(self.degraded_event(&open, about, reason, now));
            self.unsaved = true;
        }
        self.durable.warned.degraded = Some(open);
    }

    fn clear_degraded(
        &mut self,
        ended: Time,
        reason: Reason,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        self.fast_since = None;
        if let Some(open) = self.durable.warned.degraded.take() {
            effects.push(self.cleared_event(open, ended, reason, now));
            self.unsaved = true;
        }
    }

    /// A warning without events. `cause` makes its ID differ from that of a simultaneous one.
    pub(super) fn new_warning(
        &self,
        cause: &str,
        severity: Severity,
        now: Time,
    ) -> DegradedWarning {
        let (epoch, monitor) = (self.rules.epoch, self.facts.id());
        DegradedWarning {
            id: identity::warning_id(epoch, monitor, cause, now, Duration::ZERO),
            seq: 0,
            since: now,
            severity,
            told: Vec::new(),
        }
    }

    pub(super) fn cleared_event(
        &self,
        mut open: DegradedWarning,
        ended: Time,
        reason: Reason,
        now: Time,
    ) -> Effect {
        open.seq += 1;
        let lasted = ended.since(open.since);
        self.degraded_event(&open, WarningAbout::DegradedCleared { lasted }, reason, now)
    }

    pub(super) fn degraded_event(
        &self,
        open: &DegradedWarning,
        about: WarningAbout,
        reason: Reason,
        now: Time,
    ) -> Effect {
        Effect::Warning(Box::new(Warning {
            id: open.id,
            seq: open.seq,
            about,
            severity: open.severity,
            at: now,
            reason,
            certificate: None,
            monitor: self.facts.expand(),
            told: open.told.clone(),
        }))
    }

    /// The earliest expiry among those that the connected agents reported last. A disconnected
    /// agent may have missed a renewal.
    pub(super) fn earliest_expiry(&self) -> Option<&Expiry> {
        let connected = self.voters.iter().filter(|voter| voter.is_available());
        let seen = connected.filter_map(|voter| voter.expiry.as_deref());
        seen.min_by_key(|expiry| expiry.validity)
    }

    pub(super) fn certificate_name(&self) -> &str {
        let name = self.earliest_expiry().and_then(Expiry::name);
        name.unwrap_or_default()
    }

    /// Records the expiry that a voter reported, and warns if it has reached a new threshold. The
    /// common case takes two comparisons.
    pub(super) fn expiry_seen(
        &mut self,
        voter: usize,
        expiry: &Expiry,
        outcome: &Outcome,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let known = &self.voters[voter];
        if known.expiry.as_deref() == Some(expiry) && now < known.expiry_due {
            return;
        }
        // Regions usually see the same certificate, so equal values share one allocation.
        let mut seen = self.voters.iter().filter_map(|it| it.expiry.as_ref());
        let equal = seen.find(|it| ***it == *expiry).cloned();
        let voter = &mut self.voters[voter];
        voter.expiry = Some(equal.unwrap_or_else(|| Arc::new(expiry.clone())));
        let period = expiry.warning_period();
        voter.expiry_due = Time::FAR_FUTURE;
        let Some(warnings) = &self.rules.expiry_warnings else {
            return;
        };
        let expires_at = period.not_after;
        // A warning would repeat the incident. The reason counts too, because clocks differ.
        let is_rejected = outcome.reason().map(|it| it.code) == Some(ReasonCode::TlsExpired);
        let has_passed = matches!(outcome, Outcome::Up | Outcome::Degraded(_));
        if is_rejected || (expires_at <= now && !has_passed) {
            voter.expiry_due = now;
            return;
        }
        if let Some(next) = warnings.next(period, now) {
            voter.expiry_due = next;
        }
        let Some(threshold) = warnings.reached(period, now) else {
            return;
        };
        // An expired domain opens an incident instead.
        let is_expired_domain = expiry.is_domain() && expires_at <= now;
        if is_expired_domain || self.durable.warned.has_told(expires_at, threshold) {
            return;
        }
        self.durable.warned.tell(expires_at, threshold);
        let warning = self.expiry_warning(expiry, threshold, now);
        effects.extend([Effect::Warning(warning), Effect::Save]);
    }

    /// Warns once if the reason of a degraded result is a renewal that may be unpaid.
    pub(super) fn warn_of_renewal(
        &mut self,
        expiry: &Expiry,
        reason: &Reason,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let expires_at = expiry.validity.not_after;
        let warnings = self.rules.expiry_warnings.as_ref();
        if reason.code != ReasonCode::DomainExpiring
            || warnings.is_none_or(|warnings| warnings.given() == [Duration::ZERO])
            || self.durable.warned.has_told(expires_at, RENEWAL_THRESHOLD)
        {
            return;
        }
        self.durable.warned.tell(expires_at, RENEWAL_THRESHOLD);
        let mut warning = self.expiry_warning(expiry, RENEWAL_THRESHOLD, now);
        warning.reason = reason.clone();
        effects.extend([Effect::Warning(warning), Effect::Save]);
    }

    fn expiry_warning(&self, expiry: &Expiry, threshold: Duration, now: Time) -> Box<Warning> {
        let expires_at = expiry.validity.not_after;
        let (subject, code, about) = if expiry.is_domain() {
            let about = WarningAbout::DomainExpiring {
                expires_at,
                threshold,
            };
            ("domain", ReasonCode::DomainExpiring, about)
        } else {
            let about = WarningAbout::CertificateExpiring {
                expires_at,
                threshold,
            };
            ("certificate", ReasonCode::CertificateExpiring, about)
        };
        let expires = certificate::expires_in(expires_at, now);
        let text = match expiry.name() {
            Some(name) => format!("the {subject} of {name} {expires}"),
            None => format!("the {subject} {expires}"),
        };
        Box::new(Warning {
            id: identity::warning_id(
                self.rules.epoch,
                self.facts.id(),
                subject,
                expires_at,
                threshold,
            ),
            seq: 1,
            about,
            severity: self.rules.severity.lower(),
            at: now,
            reason: Reason::new(code, text),
            certificate: expiry.name().map(str::to_owned),
            monitor: self.facts.expand(),
            told: Vec::new(),
        })
    }
}
