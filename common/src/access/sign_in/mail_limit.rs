//! Limits the sign-up and password reset emails that anonymous visitors can trigger.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{AddressKey, address_key};

/// The number of emails per hour for all addresses together.
pub const MAILS_PER_HOUR: usize = 100;
/// The number of emails per hour to an address whose emails fail.
const ATTEMPTS_PER_ADDRESS: usize = 3;
const WINDOW: Duration = Duration::from_hours(1);

/// The emails of the last hour.
#[derive(Debug, Default)]
pub struct MailLimit {
    sent: Vec<Attempt>,
}

#[derive(Debug)]
struct Attempt {
    address: AddressKey,
    at: Time,
    has_failed: bool,
}

/// The limit that an email would exceed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MailLimited {
    /// One email per address and hour, or three if they fail.
    Address,
    /// [`MAILS_PER_HOUR`].
    Total,
}

impl MailLimit {
    /// Counts an email to a normalized address.
    ///
    /// # Errors
    /// The email must not be sent. It is not counted.
    pub fn admit(&mut self, address: &str, now: Time) -> Result<(), MailLimited> {
        self.sent.retain_mut(|Attempt { at, .. }| {
            // Setting the clock back must not extend the window.
            *at = now.min(*at);
            now.since(*at) < WINDOW
        });
        let key = address_key(address);
        let own = || self.sent.iter().filter(|it| it.address == key);
        if own().any(|it| !it.has_failed) || own().count() >= ATTEMPTS_PER_ADDRESS {
            return Err(MailLimited::Address);
        }
        if self.sent.len() >= MAILS_PER_HOUR {
            return Err(MailLimited::Total);
        }
        self.sent.push(Attempt {
            address: key,
            at: now,
            has_failed: false,
        });
        Ok(())
    }

    /// Allows another email to an address whose last one was not delivered. That one still counts
    /// toward the total.
    pub fn record_failure(&mut self, address: &str) {
        let key = address_key(address);
        if let Some(last) = self.sent.iter_mut().rfind(|it| it.address == key) {
            last.has_failed = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: Time = Time::from_secs(1_000_000);
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn an_address_gets_one_email_per_hour() {
        let mut limit = MailLimit::default();
        assert_eq!(limit.admit("a", T), Ok(()));
        assert_eq!(limit.admit("b", T), Ok(()));
        let early = T + WINDOW - SECOND;
        assert_eq!(limit.admit("a", early), Err(MailLimited::Address));
        assert_eq!(limit.admit("a", T + WINDOW), Ok(()));
    }

    #[test]
    fn a_failed_email_allows_another_up_to_three_and_counts_toward_the_total() {
        let mut limit = MailLimit::default();
        for _ in 0..3 {
            assert_eq!(limit.admit("a", T), Ok(()));
            limit.record_failure("b");
            assert_eq!(limit.admit("a", T), Err(MailLimited::Address));
            limit.record_failure("a");
        }
        assert_eq!(limit.admit("a", T), Err(MailLimited::Address));
        let admitted = (0..MAILS_PER_HOUR).filter(|n| limit.admit(&n.to_string(), T).is_ok());
        assert_eq!(admitted.count(), MAILS_PER_HOUR - 3);
    }

    #[test]
    fn the_total_applies_to_any_period_of_one_hour() {
        let mut limit = MailLimit::default();
        assert_eq!(limit.admit("first", T), Ok(()));
        for n in 1..MAILS_PER_HOUR {
            assert_eq!(limit.admit(&n.to_string(), T + SECOND), Ok(()));
        }
        assert_eq!(limit.admit("a", T + SECOND), Err(MailLimited::Total));
        assert_eq!(limit.admit("a", T + WINDOW), Ok(()));
        assert_eq!(limit.admit("b", T + WINDOW), Err(MailLimited::Total));
    }

    #[test]
    fn setting_the_clock_back_does_not_extend_the_window() {
        let mut limit = MailLimit::default();
        assert_eq!(limit.admit("a", T + 24 * WINDOW), Ok(()));
        assert_eq!(limit.admit("a", T), Err(MailLimited::Address));
        assert_eq!(limit.admit("a", T + WINDOW), Ok(()));
    }
}
