//! Raises warnings, which notify without opening an incident.
//!
//! # Slow responses and Nagios warnings
//! - A warning is sent when the status becomes Degraded, and again when a quorum of regions exceeds
//!   the critical threshold.
//! - It clears after [`CLEAR_INTERVALS`] without slow responses, and at least [`CLEAR_MIN`], so an
//!   intermittently slow site warns once. Pausing or removing the monitor also clears it.
//! - Both notifications are deferred while an incident is open.
//!
//! [`super::expiry`] and [`super::partial`] have the rules for the other warnings. Warnings do not
//! affect votes, status or uptime.

use std::time::Duration;

use vigilmon_model::id::{ChannelId, WarningId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_model::{duration, identity};

use super::{Activity, Effect, MonitorState, Status};
use crate::incident::Scope;
use crate::warning::{DegradedWarning, Warning, WarningAbout};

/// The number of intervals without slow responses that clears a warning.
const CLEAR_INTERVALS: u32 = 5;
/// The minimum time without slow responses that clears a warning.
const CLEAR_MIN: Duration = Duration::from_secs(60);

impl MonitorState {
    /// Records the channels that received a warning, so that they are notified when it clears. Call
    /// it before committing the warning.
    pub fn warned(&mut self, warning: &Warning, channels: impl IntoIterator<Item = ChannelId>) {
        if let Some(open) = self.open_warning(warning.id) {
            open.notified.extend(channels);
            open.notified.sort_unstable();
            open.notified.dedup();
        }
    }

    /// Like `warned`, for a notification that a silence had delayed.
    pub fn warned_late(&mut self, id: WarningId, channel: ChannelId) {
        let open = self.open_warning(id);
        if let Some(open) = open.filter(|open| !open.notified.contains(&channel)) {
            open.notified.push(channel);
        }
    }

    /// Whether a warning still applies: about the expiry at `expires_at`, or else a `degraded` one.
    #[must_use]
    pub fn still_warns(&self, (id, seq): (WarningId, u32), expires_at: Option<Time>) -> bool {
        let slow = self.durable.warned.degraded.iter();
        let mut open = slow.chain(self.partial_warnings().map(|(_, open)| open));
        self.activity == Activity::Active
            && match expires_at {
                Some(warned_of) => self
                    .earliest_expiry()
                    .is_none_or(|seen| seen.validity.not_after <= warned_of),
                None => open.any(|it| (it.id, it.seq) == (id, seq)),
            }
    }

    /// Whether the open incident takes precedence over a `degraded` warning. Few routes match regional
    /// incidents, and partial failures can keep one open indefinitely.
    pub(crate) fn postpones_warning(&self, id: WarningId) -> bool {
        match self.partial_warnings().any(|(_, open)| open.id == id) {
            true => self.scope() == Some(Scope::Global),
            false => self.incident().is_some(),
        }
    }

    fn open_warning(&mut self, id: WarningId) -> Option<&mut DegradedWarning> {
        let mut open = self
            .partial
            .warnings_mut()
            .chain(&mut self.durable.warned.degraded);
        open.find(|it| it.id == id)
    }

    /// Applies the monitor's activity, status and incident to its `degraded` warnings.
    pub(super) fn update_warnings(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if self.scope() == Some(Scope::Global) {
            self.reset_intermittent(now);
        }
        let (code, text) = match self.activity {
            Activity::Active => {
                self.update_address_warning(now, effects);
                return self.warn_of_latency(now, effects);
            }
            Activity::Paused => (ReasonCode::MonitorPaused, "the monitor was paused"),
            Activity::Removed => (ReasonCode::MonitorRemoved, "the monitor was removed"),
        };
        self.clear_degraded(now, Reason::new(code, text), now, effects);
        self.clear_partial(&Reason::new(code, text), now, effects);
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
            notified: Vec::new(),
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
            notified: open.notified.clone(),
        }))
    }
}
