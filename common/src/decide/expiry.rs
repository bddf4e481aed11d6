//! Warns about expiring certificates and domains.
//!
//! Results of TLS and domain checks carry an expiration date. Each date and threshold warns once,
//! whichever region reports it. If several thresholds are reached together, only the shortest
//! warns. A domain that the registry extended, possibly without payment, also warns once.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::certificate::Expiry;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_model::{certificate, identity};

use super::{Effect, MonitorState};
use crate::warning::{Warning, WarningAbout};

/// The threshold that is recorded for an automatic renewal, which adds one year.
const RENEWAL_THRESHOLD: Duration = Duration::from_hours(366 * 24);

impl MonitorState {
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
