//! The `cert_min_validity` and `min_validity` options, which fail a check before its certificate or
//! domain registration expires.

use std::fmt;
use std::num::NonZeroU32;
use std::time::Duration;

use crate::certificate::expires_in;
use crate::difference::Field;
use crate::duration::{self, DURATION_MAX};
use crate::outcome::{Reason, ReasonCode};
use crate::problem::Problems;
use crate::time::Time;
use crate::trace::ServerCertificate;

/// The capability for `cert_min_validity`.
pub(super) const CERTIFICATE_CAPABILITY: &str = "cert_min_validity";
/// The capability for `min_validity` in domain checks.
pub(super) const DOMAIN_CAPABILITY: &str = "domain.min_validity";

/// How long a certificate or a domain registration must remain valid, in whole seconds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MinValidity(NonZeroU32);

impl MinValidity {
    /// Validates a duration and rounds it up to whole seconds. Zero disables the option.
    pub(super) fn check(
        field: &str,
        input: Option<Duration>,
        problems: &mut Problems,
    ) -> Option<Self> {
        let input = input?;
        if input > DURATION_MAX {
            let remedy = format!("use at most {}", duration::format(DURATION_MAX));
            problems.add(field, "the duration is too long", remedy);
            return None;
        }
        let seconds = input.as_secs() + u64::from(input.subsec_nanos() > 0);
        NonZeroU32::new(u32::try_from(seconds).ok()?).map(Self)
    }

    /// The field that plans and the audit log compare.
    pub(super) fn field(name: &'static str, value: Option<Self>) -> Field {
        Field::new(name, value.map(|it| it.to_string()).unwrap_or_default())
    }

    /// The required remaining validity.
    #[must_use]
    pub fn duration(self) -> Duration {
        Duration::from_secs(self.0.get().into())
    }

    /// The reason and the hint if the server's certificate expires too soon, or if there is none.
    #[must_use]
    pub fn certificate_failure(
        self,
        certificate: Option<&ServerCertificate>,
        now: Time,
    ) -> Option<(Reason, &'static str)> {
        let (text, hint) = match certificate {
            Some(certificate) => (
                format!(
                    "certificate {}",
                    self.shortfall(certificate.not_after, now)?
                ),
                "renew the certificate and reload the server, or lower --cert-min-validity",
            ),
            None => (
                format!("no readable certificate was received, but one must be valid for {self}"),
                "check that the target uses TLS, or remove --cert-min-validity",
            ),
        };
        Some((Reason::new(ReasonCode::TlsMinValidity, text), hint))
    }

    /// The reason and the hint if the registration of the domain `name` expires too soon.
    #[must_use]
    pub fn domain_failure(
        self,
        name: &str,
        expires_at: Time,
        now: Time,
    ) -> Option<(Reason, &'static str)> {
        let text = format!("{name} {}", self.shortfall(expires_at, now)?);
        let hint = "renew the domain at its registrar, or lower --min-validity";
        Some((Reason::new(ReasonCode::DomainMinValidity, text), hint))
    }

    fn shortfall(self, expires_at: Time, now: Time) -> Option<String> {
        (expires_at < now + self.duration()).then(|| {
            let (expires, date) = (expires_in(expires_at, now), expires_at.to_date());
            format!("{expires} ({date}), but must be valid for {self}")
        })
    }
}

impl fmt::Display for MinValidity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&duration::format(self.duration()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);
    const SECOND: Duration = Duration::from_secs(1);

    fn check(input: Duration) -> Result<Option<MinValidity>, Problems> {
        let mut problems = Problems::none();
        let checked = MinValidity::check("min_validity", Some(input), &mut problems);
        problems.or(checked)
    }

    #[test]
    fn a_duration_is_rounded_up_and_limited() {
        let duration = |input| check(input).unwrap().map(MinValidity::duration);
        assert_eq!(duration(Duration::ZERO), None);
        assert_eq!(duration(Duration::from_millis(1)), Some(SECOND));
        assert_eq!(duration(DURATION_MAX), Some(DURATION_MAX));
        let error = check(DURATION_MAX + SECOND).unwrap_err().to_string();
        assert!(error.contains("use at most 3650d"), "{error}");
    }

    #[test]
    fn exactly_the_minimum_is_sufficient() {
        let minimum = check(3 * DAY).unwrap().unwrap();
        let expires_at = Time::EPOCH + 10 * DAY;
        let text = |now| {
            let failure = minimum.domain_failure("example.com", expires_at, now);
            failure.map(|(reason, _)| reason.text)
        };
        assert_eq!(text(Time::EPOCH + 7 * DAY), None);
        assert_eq!(
            text(Time::EPOCH + 7 * DAY + SECOND).unwrap(),
            "example.com expires in 2 days (1970-01-11), but must be valid for 3d"
        );
    }
}
