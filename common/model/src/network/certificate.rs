//! Certificate validity periods and expiry warning thresholds.
//!
//! Certificates are typically renewed with a third of their lifetime left. The default thresholds
//! are therefore capped at a quarter of the lifetime, so that a timely renewal causes no warning.
//!
//! The expiry of a domain registration uses the same types and thresholds.

use std::sync::Arc;
use std::time::Duration;

use crate::duration;
use crate::plural::pluralize;
use crate::problem::Problems;
use crate::text::truncate_after;
use crate::time::Time;

const DAY: Duration = Duration::from_secs(24 * 3_600);
/// From this many days on, the remaining validity is shown in years.
const YEARS_FROM_DAYS: u64 = 1000;
const DAYS_IN_400_YEARS: u64 = 146_097;
/// The default thresholds, longest first.
const WARN_DEFAULT: [Duration; 3] = [
    Duration::from_secs(30 * 24 * 3_600),
    Duration::from_secs(14 * 24 * 3_600),
    Duration::from_secs(7 * 24 * 3_600),
];
/// The maximum number of thresholds.
const WARN_MAX: usize = 10;
/// The maximum length of a name, in characters.
const NAME_MAX: usize = 200;
/// The shortest threshold.
const WARN_MIN: Duration = Duration::from_secs(60);

/// A certificate's validity period.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Validity {
    /// Declared first, so that the derived order sorts by expiry.
    pub not_after: Time,
    pub not_before: Time,
}

impl Validity {
    /// The cap on default thresholds, which a timely renewal does not reach.
    #[must_use]
    pub fn longest_warning(self) -> Duration {
        self.not_after.since(self.not_before) / 4
    }
}

/// The certificate that expires first among those that a check relied on, or the registration
/// that a domain check found.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Expiry {
    pub validity: Validity,
    subject: Subject,
    name: Option<Arc<str>>,
    revocation: Option<Arc<Revocation>>,
}

/// The revocation of a server certificate that a check accepted, which need not be the one that
/// expires first.
#[derive(Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Revocation {
    /// Declared first, so that the derived order sorts by time.
    pub at: Time,
    host: String,
}

impl Revocation {
    /// Truncates `host` and removes its control characters.
    #[must_use]
    pub fn new(at: Time, host: &str) -> Arc<Self> {
        let host = printable(host);
        Arc::new(Self { at, host })
    }

    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }
}

fn printable(name: &str) -> String {
    truncate_after(&name.replace(char::is_control, ""), NAME_MAX).into_owned()
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Subject {
    Server,
    Ca,
    Domain,
}

impl Expiry {
    /// Truncates `name` and removes its control characters. It is empty for the server certificate
    /// of the monitor's own target.
    #[must_use]
    pub fn new(validity: Validity, name: &str, is_ca: bool) -> Self {
        let name = printable(name);
        Self {
            validity,
            subject: if is_ca { Subject::Ca } else { Subject::Server },
            name: (!name.is_empty()).then(|| name.into()),
            revocation: None,
        }
    }

    /// The expiry of a domain registration. It has no lifetime that would cap a threshold.
    #[must_use]
    pub const fn of_domain(expires_at: Time) -> Self {
        Self {
            validity: Validity {
                not_after: expires_at,
                not_before: Time::EPOCH,
            },
            subject: Subject::Domain,
            name: None,
            revocation: None,
        }
    }

    #[must_use]
    pub const fn revocation(&self) -> Option<&Arc<Revocation>> {
        self.revocation.as_ref()
    }

    /// Adds a revocation, unless it has an earlier one. Use it whenever one value replaces another.
    #[must_use]
    pub fn with_revocation(mut self, other: Option<&Arc<Revocation>>) -> Self {
        self.revocation = self
            .revocation
            .take()
            .into_iter()
            .chain(other.cloned())
            .min();
        self
    }

    /// The one that expires first, with the earliest revocation of both.
    #[must_use]
    pub fn earliest(self, other: Self) -> Self {
        match other.validity.not_after < self.validity.not_after {
            true => other.with_revocation(self.revocation()),
            false => self.with_revocation(other.revocation()),
        }
    }

    /// Whether it is a domain registration instead of a certificate.
    #[must_use]
    pub const fn is_domain(&self) -> bool {
        matches!(self.subject, Subject::Domain)
    }

    /// Whose certificate it is, such as `login.example.com` or `intermediate CA R3 for
    /// example.com`. `None` for the server certificate of the monitor's own target.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Whether it is a CA certificate.
    #[must_use]
    pub const fn is_ca(&self) -> bool {
        matches!(self.subject, Subject::Ca)
    }

    /// The period that warning thresholds are calculated from. A CA that expires before a
    /// certificate that it issued is not a scheduled renewal, so its lifetime caps no threshold.
    #[must_use]
    pub const fn warning_period(&self) -> Validity {
        match self.is_ca() {
            true => Validity {
                not_after: self.validity.not_after,
                not_before: Time::EPOCH,
            },
            false => self.validity,
        }
    }
}

impl From<Validity> for Expiry {
    fn from(validity: Validity) -> Self {
        Self::new(validity, "", false)
    }
}

/// [`valid_until`], followed by the certificate's [name](Expiry::name) unless that is empty.
#[must_use]
pub fn describe(not_after: Time, name: &str, now: Time) -> String {
    let valid = valid_until(not_after, now);
    match name {
        "" => valid,
        name => format!("{valid} ({name})"),
    }
}

/// The number of whole days until a certificate expires.
#[must_use]
pub fn days_left(not_after: Time, now: Time) -> u64 {
    not_after.since(now).as_secs() / DAY.as_secs()
}

/// The remaining validity, rounded down: `13 days` or `9 years`. `None` if it is less than a day.
#[must_use]
pub fn time_left(not_after: Time, now: Time) -> Option<String> {
    match days_left(not_after, now) {
        0 => None,
        days @ 1..YEARS_FROM_DAYS => Some(pluralize(days, "day")),
        days => Some(pluralize(days * 400 / DAYS_IN_400_YEARS, "year")),
    }
}

/// The expiry as a predicate: `expires in 13 days`.
#[must_use]
pub fn expires_in(not_after: Time, now: Time) -> String {
    match time_left(not_after, now) {
        Some(left) => format!("expires in {left}"),
        None if not_after <= now => "has expired".to_owned(),
        None => "expires within a day".to_owned(),
    }
}

/// The expiry date and the remaining validity: `until 2026-03-14, 13 days left`.
#[must_use]
pub fn valid_until(not_after: Time, now: Time) -> String {
    let date = not_after.to_date();
    match time_left(not_after, now) {
        Some(left) => format!("until {date}, {left} left"),
        None if not_after <= now => format!("expired on {date}"),
        None => format!("until {date}, less than a day left"),
    }
}

/// The thresholds for expiry warnings, as durations before the expiry.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct ExpiryWarnings(Option<Vec<Duration>>);

impl ExpiryWarnings {
    /// Validates configured thresholds. An empty list selects the defaults, and `0s` alone disables
    /// warnings.
    pub fn check(field: &str, configured: Option<&[Duration]>, problems: &mut Problems) -> Self {
        let Some(configured) = configured.filter(|configured| !configured.is_empty()) else {
            return Self::default();
        };
        if configured == [Duration::ZERO] {
            return Self(Some(Vec::new()));
        }
        for threshold in configured.iter().filter(|threshold| **threshold < WARN_MIN) {
            let message = format!(
                "the threshold {} is too short",
                duration::format(*threshold)
            );
            let remedy = "use days, such as 30d,7d, or `0s` alone to disable expiry warnings";
            problems.add(field, message, remedy);
        }
        if configured.len() > WARN_MAX {
            let message = format!("too many thresholds ({})", configured.len());
            problems.add(field, message, format!("specify at most {WARN_MAX}"));
        }
        let mut thresholds = configured.to_vec();
        thresholds.sort_unstable_by(|a, b| b.cmp(a));
        thresholds.dedup();
        Self(Some(thresholds))
    }

    /// The configured thresholds, longest first. Empty for the defaults, and a single zero if
    /// disabled.
    #[must_use]
    pub fn configured(&self) -> Vec<Duration> {
        match self.0.as_deref() {
            None => Vec::new(),
            Some([]) => vec![Duration::ZERO],
            Some(thresholds) => thresholds.to_vec(),
        }
    }

    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.0.as_ref().is_some_and(Vec::is_empty)
    }

    /// The shortest threshold that has been reached, if any. After expiry, this is zero with
    /// configured thresholds and `None` with the defaults, because the checks then fail.
    #[must_use]
    pub fn reached(&self, certificate: Validity, now: Time) -> Option<Duration> {
        let left = certificate.not_after.since(now);
        let reached = self.thresholds(certificate).filter(|at| left <= *at);
        reached.min().filter(|at| at.is_zero() || !left.is_zero())
    }

    /// When the first threshold is reached. `None` if warnings are disabled.
    #[must_use]
    pub fn first(&self, certificate: Validity) -> Option<Time> {
        Some(certificate.not_after - self.thresholds(certificate).max()?)
    }

    /// When the next threshold is reached.
    #[must_use]
    pub fn next(&self, certificate: Validity, now: Time) -> Option<Time> {
        let times = self.thresholds(certificate);
        let times = times.map(|threshold| certificate.not_after - threshold);
        times.filter(|at| *at > now).min()
    }

    fn thresholds(&self, certificate: Validity) -> impl Iterator<Item = Duration> + '_ {
        let (configured, cap) = match &self.0 {
            Some(configured) => (configured.as_slice(), Duration::MAX),
            None => (&WARN_DEFAULT[..], certificate.longest_warning()),
        };
        // An insecure check stays up after expiry, and warns only if thresholds are configured.
        let end = (self.0.is_some() && !configured.is_empty()).then_some(Duration::ZERO);
        configured
            .iter()
            .map(move |threshold| (*threshold).min(cap))
            .chain(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Time = Time::from_millis(1_800_000_000_000);

    fn certificate(days: u32) -> Validity {
        Validity {
            not_before: START,
            not_after: START + DAY * days,
        }
    }

    fn warning_schedule(warnings: &ExpiryWarnings, days: u32) -> Vec<(u64, f64)> {
        let certificate = certificate(days);
        let mut warned = Vec::new();
        let mut now = START;
        while let Some(next) = warnings.next(certificate, now) {
            assert_eq!(
                warnings.reached(certificate, next - Duration::from_millis(1)),
                {
                    let before = warned.last();
                    before.map(|(_, threshold): &(u64, f64)| {
                        Duration::from_secs_f64(threshold * 86_400.0)
                    })
                }
            );
            let threshold = warnings
                .reached(certificate, next)
                .expect("a threshold is reached at the next warning time");
            warned.push((
                days_left(certificate.not_after, next),
                threshold.as_secs_f64() / 86_400.0,
            ));
            now = next;
        }
        warned
    }

    fn with_thresholds(days: &[u32]) -> ExpiryWarnings {
        let mut problems = Problems::none();
        let configured: Vec<Duration> = days.iter().map(|days| DAY * *days).collect();
        let warnings = ExpiryWarnings::check("cert_warn", Some(&configured), &mut problems);
        assert_eq!(problems.or(()), Ok(()));
        warnings
    }

    #[test]
    fn renewal_with_a_third_of_the_lifetime_left_causes_no_warning() {
        let default = ExpiryWarnings::default();
        assert_eq!(
            warning_schedule(&default, 365),
            [(30, 30.0), (14, 14.0), (7, 7.0)]
        );
        assert_eq!(
            warning_schedule(&default, 90),
            [(22, 22.5), (14, 14.0), (7, 7.0)]
        );
        assert_eq!(warning_schedule(&default, 6), [(1, 1.5)]);
        for days in [6, 45, 90, 200, 398] {
            let certificate = certificate(days);
            let renewed = certificate.not_after - DAY * days / 3;
            assert_eq!(default.reached(certificate, renewed), None, "{days} days");
        }
    }

    #[test]
    fn configured_thresholds_are_not_capped() {
        assert_eq!(
            warning_schedule(&with_thresholds(&[3, 60]), 90),
            [(60, 60.0), (3, 3.0), (0, 0.0)]
        );
        assert_eq!(
            with_thresholds(&[3, 60, 3]).configured(),
            [DAY * 60, DAY * 3]
        );
        assert!(warning_schedule(&with_thresholds(&[0]), 90).is_empty());
        assert_eq!(with_thresholds(&[0]).configured(), [Duration::ZERO]);
        assert_eq!(with_thresholds(&[]), ExpiryWarnings::default());
    }

    #[test]
    fn default_thresholds_do_not_warn_after_expiry() {
        let certificate = certificate(90);
        let default = ExpiryWarnings::default();
        assert_eq!(default.reached(certificate, certificate.not_after), None);
        assert_eq!(default.next(certificate, certificate.not_after), None);
    }

    #[test]
    fn the_remaining_validity_is_formatted() {
        let end = certificate(90).not_after;
        for (left, expected) in [
            (DAY * 755_692, "until 2027-04-15, 2069 years left"),
            (DAY * 1000, "until 2027-04-15, 2 years left"),
            (DAY * 999, "until 2027-04-15, 999 days left"),
            (DAY * 13 + DAY / 2, "until 2027-04-15, 13 days left"),
            (DAY, "until 2027-04-15, 1 day left"),
            (DAY / 2, "until 2027-04-15, less than a day left"),
            (Duration::ZERO, "expired on 2027-04-15"),
        ] {
            assert_eq!(valid_until(end, end - left), expected);
        }
    }

    #[test]
    fn the_lifetime_of_a_ca_does_not_cap_the_default_thresholds() {
        let reached = |is_ca| {
            let expiry = Expiry::new(certificate(3), "", is_ca);
            ExpiryWarnings::default().reached(expiry.warning_period(), START)
        };
        assert_eq!((reached(false), reached(true)), (None, Some(DAY * 7)));
    }

    #[test]
    fn a_certificate_name_is_one_bounded_line() {
        let expiry = Expiry::new(certificate(3), &"ä\n".repeat(500), true);
        let expected = format!("{}…", "ä".repeat(NAME_MAX));
        assert_eq!(expiry.name(), Some(expected.as_str()));
    }

    #[test]
    fn too_short_thresholds_are_rejected() {
        let mut problems = Problems::none();
        let configured = [Duration::from_secs(30), Duration::ZERO];
        ExpiryWarnings::check("cert_warn", Some(&configured), &mut problems);
        assert_eq!(problems.as_slice().len(), 2);
    }
}
