//! Warns about expiring certificates and domains, and about revoked certificates.
//!
//! Results of TLS and domain checks carry an expiration date. Each date and threshold warns once,
//! whichever region reports it. If several thresholds are reached together, only the shortest
//! warns. A domain that the registry extended, possibly without payment, also warns once, and so
//! does each revocation.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::certificate::{Expiry, ExpiryWarnings, Revocation};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_model::{certificate, identity};

use super::voter::Voter;
use super::{Activity, Effect, MonitorState};
use crate::warning::{Warning, WarningAbout};

/// The threshold that is recorded for an automatic renewal, which adds one year.
const RENEWAL_THRESHOLD: Duration = Duration::from_hours(366 * 24);
/// An [`EarlierExpiry`] ends after this many results, or after [`EARLIER_AGE_MAX`].
const EARLIER_RESULTS: u8 = 50;
const EARLIER_AGE_MAX: Duration = Duration::from_hours(24);

/// A date that an agent reported after a later one. The target then has several certificates, so a
/// later date is no proof of a renewal.
#[derive(Clone, Debug)]
pub(super) struct EarlierExpiry {
    expiry: Expiry,
    results_left: u8,
    pub(super) until: Time,
}

impl Voter {
    /// Call it before `expiry` replaces the previous one.
    fn track_earlier_expiry(&mut self, expiry: &Expiry, now: Time) {
        self.earlier_expiry.take_if(|it| {
            it.results_left -= 1;
            it.results_left == 0 || now >= it.until
        });
        let date = |it: &Expiry| it.validity.not_after;
        if !expiry.is_domain()
            && self
                .expiry
                .as_ref()
                .is_some_and(|it| date(expiry) < date(it))
            && self
                .earlier_expiry
                .as_ref()
                .is_none_or(|it| date(expiry) <= date(&it.expiry))
        {
            self.earlier_expiry = Some(Box::new(EarlierExpiry {
                expiry: expiry.clone(),
                results_left: EARLIER_RESULTS,
                until: now + EARLIER_AGE_MAX,
            }));
        }
    }
}

impl MonitorState {
    /// Lets a date warn again after its held warning was canceled. The apparent renewal may have been
    /// the certificate of another backend. Channels that were not silenced then get it a second time.
    pub(crate) fn forget_expiry_warning(&mut self, expires_at: Time) {
        self.durable
            .warned
            .certificates
            .retain(|(date, _)| *date != expires_at);
    }

    /// Whether any warning about an expiry, a renewal or a revocation is recorded.
    #[must_use]
    pub fn has_warned_of_expiry(&self) -> bool {
        !self.durable.warned.certificates.is_empty()
    }

    /// Lets the next result repeat each of those warnings that still applies. Store the durable state afterward.
    pub fn rearm_expiry_warnings(&mut self) {
        self.durable.warned.certificates.clear();
        for voter in &mut self.voters {
            voter.expiry_due = Time::EPOCH;
        }
    }

    /// The earliest expiry among those that the connected agents reported recently. A disconnected
    /// agent may have missed a renewal.
    pub(super) fn earliest_expiry(&self) -> Option<&Expiry> {
        let connected = self.voters.iter().filter(|voter| voter.is_available());
        let seen = connected.flat_map(|voter| {
            let earlier = voter.earlier_expiry.as_ref().map(|it| &it.expiry);
            voter.expiry.as_deref().into_iter().chain(earlier)
        });
        seen.min_by_key(|expiry| expiry.validity)
    }

    /// The earliest revocation in the latest results of the connected agents. [`Self::earliest_expiry`]
    /// could select a replaced certificate, or an agent that has no revocation list yet.
    pub(super) fn revocation(&self) -> Option<&Arc<Revocation>> {
        let connected = self.voters.iter().filter(|voter| voter.is_available());
        connected
            .filter_map(|it| it.expiry.as_ref()?.revocation())
            .min()
    }

    /// Whether a held warning about a revocation still applies.
    pub(crate) fn still_warns_of_revocation(&self) -> bool {
        self.activity == Activity::Active
            && (self.revocation().is_some() || self.earliest_expiry().is_none())
    }

    /// Whether the certificate or domain has reached its first warning threshold, or has expired.
    #[must_use]
    pub fn is_expiry_near(&self, now: Time) -> bool {
        let known = self
            .rules
            .expiry_warnings
            .as_ref()
            .zip(self.earliest_expiry());
        let first = known.and_then(|(warnings, expiry)| warnings.first(expiry.warning_period()));
        first.is_some_and(|at| at <= now)
    }

    pub(super) fn certificate_name(&self) -> &str {
        let name = self.earliest_expiry().and_then(Expiry::name);
        name.unwrap_or_default()
    }

    /// Records the expiry that a voter reported, and warns if it has reached a new threshold.
    pub(super) fn expiry_seen(
        &mut self,
        voter: usize,
        expiry: &Expiry,
        outcome: &Outcome,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let known = &mut self.voters[voter];
        known.track_earlier_expiry(expiry, now);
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
        if is_expired_domain || self.durable.warned.has_warned(expires_at, threshold) {
            return;
        }
        self.durable.warned.record(expires_at, threshold);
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
        if reason.code != ReasonCode::DomainExpiring
            || !self.record_once(expires_at, RENEWAL_THRESHOLD)
        {
            return;
        }
        let mut warning = self.expiry_warning(expiry, RENEWAL_THRESHOLD, now);
        warning.reason = reason.clone();
        effects.extend([Effect::Warning(warning), Effect::Save]);
    }

    /// Warns once per time of revocation. Recording the expiry date instead would suppress the
    /// certificate's expiry warnings.
    pub(super) fn warn_of_revocation(
        &mut self,
        revocation: &Revocation,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let (at, threshold) = (revocation.at, Duration::ZERO);
        if !self.record_once(at, threshold) {
            return;
        }
        let text = format!(
            "the certificate of {} was revoked on {}; some browsers reject it, so replace it",
            revocation.host(),
            at.to_date()
        );
        let warning = Warning {
            id: identity::warning_id(
                self.rules.epoch,
                self.facts.id(),
                "revocation",
                at,
                threshold,
            ),
            seq: 1,
            about: WarningAbout::CertificateExpiring {
                expires_at: at,
                threshold,
            },
            severity: self.rules.severity.lower(),
            at: now,
            reason: Reason::new(ReasonCode::CertificateRevoked, text),
            certificate: None,
            monitor: self.facts.expand(),
            notified: Vec::new(),
        };
        effects.extend([Effect::Warning(Box::new(warning)), Effect::Save]);
    }

    /// Records a warning. Returns `false` if it is disabled or was already raised, and if the full list
    /// evicts the record, because every result would then warn.
    fn record_once(&mut self, date: Time, threshold: Duration) -> bool {
        let (warnings, warned) = (
            self.rules.expiry_warnings.as_ref(),
            &mut self.durable.warned,
        );
        if warnings.is_none_or(ExpiryWarnings::is_disabled) || warned.has_warned(date, threshold) {
            return false;
        }
        warned.record(date, threshold);
        warned.has_warned(date, threshold)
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
            notified: Vec::new(),
        })
    }
}
