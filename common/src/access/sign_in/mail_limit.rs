//! Limits the sign-up and password reset emails that anonymous visitors can trigger.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{AddressKey, address_key};

/// The number of emails per hour for all addresses together. It applies only to sign-ups, because
/// password resets go only to existing accounts.
pub const MAILS_PER_HOUR: usize = 100;
/// The number of emails per hour to an address whose emails fail.
const ATTEMPTS_PER_ADDRESS: usize = 3;
const WINDOW: Duration = Duration::from_hours(1);

/// The emails of one kind in the last hour.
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

impl MailLimit {
    /// While [`MAILS_PER_HOUR`] is reached, the time until the oldest email expires.
    pub fn total_exhausted_for(&mut self, now: Time) -> Option<Duration> {
        self.expire(now);
        let oldest = self
            .sent
            .first()
            .filter(|_| self.sent.len() >= MAILS_PER_HOUR)?;
        Some((oldest.at + WINDOW).since(now))
    }

    /// Counts an email to a normalized address, and returns whether it may be sent. An address receives
    /// one per hour, or three if they fail.
    pub fn admit(&mut self, address: &str, now: Time) -> bool {
        self.expire(now);
        let key = address_key(address);
        let own = || self.sent.iter().filter(|it| it.address == key);
        if own().any(|it| !it.has_failed) || own().count() >= ATTEMPTS_PER_ADDRESS {
            return false;
        }
        self.sent.push(Attempt {
            address: key,
            at: now,
            has_failed: false,
        });
        true
    }

    /// Allows another email to an address whose last one was not delivered. That one still counts
    /// toward the total.
    pub fn record_failure(&mut self, address: &str) {
        let key = address_key(address);
        if let Some(last) = self.sent.iter_mut().rfind(|it| it.address == key) {
            last.has_failed = true;
        }
    }

    fn expire(&mut self, now: Time) {
        self.sent.retain_mut(|Attempt { at, .. }| {
            // Setting the clock back must not extend the window.
            *at = now.min(*at);
            now.since(*at) < WINDOW
        });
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
        assert!(limit.admit("a", T));
        assert!(limit.admit("b", T));
        let early = T + WINDOW - SECOND;
        assert!(!limit.admit("a", early));
        assert!(limit.admit("a", T + WINDOW));
    }

    #[test]
    fn a_failed_email_allows_another_up_to_three_and_counts_toward_the_total() {
        let mut limit = MailLimit::default();
        for _ in 0..3 {
            assert!(limit.admit("a", T));
            limit.record_failure("b");
            assert!(!limit.admit("a", T));
            limit.record_failure("a");
        }
        assert!(!limit.admit("a", T));
        let admitted = (0..MAILS_PER_HOUR)
            .filter(|n| limit.total_exhausted_for(T).is_none() && limit.admit(&n.to_string(), T));
        assert_eq!(admitted.count(), MAILS_PER_HOUR - 3);
    }

    #[test]
    fn the_total_applies_to_any_period_of_one_hour() {
        let mut limit = MailLimit::default();
        assert!(limit.admit("first", T));
        for n in 1..MAILS_PER_HOUR {
            assert!(limit.admit(&n.to_string(), T + SECOND));
        }
        assert_eq!(limit.total_exhausted_for(T + SECOND), Some(WINDOW - SECOND));
        assert_eq!(limit.total_exhausted_for(T + WINDOW), None);
        assert!(limit.admit("a", T + WINDOW));
        assert_eq!(limit.total_exhausted_for(T + WINDOW), Some(SECOND));
    }

    #[test]
    fn setting_the_clock_back_does_not_extend_the_window() {
        let mut limit = MailLimit::default();
        assert!(limit.admit("a", T + 24 * WINDOW));
        assert!(!limit.admit("a", T));
        assert!(limit.admit("a", T + WINDOW));
    }
}
