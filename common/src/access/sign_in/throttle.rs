//! Limits guesses of passwords and one-time codes per email address.
//!
//! An attempt counts as a failure from the moment it is admitted, so concurrent attempts cannot
//! exceed the limit. Addresses without an account are throttled in the same way, so the limit does
//! not reveal which accounts exist.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use vigilmon_model::time::Time;

use super::{AddressKey, address_key};

/// The number of failures after which an address is throttled.
pub const FAILURES_MAX: u32 = 10;
/// The time between the attempts of a throttled address.
pub const THROTTLED_INTERVAL: Duration = Duration::from_mins(1);
/// An address's failures are forgotten this long after its last attempt.
pub const FORGET_AFTER: Duration = Duration::from_hours(24);
/// The number of tracked addresses that have no account.
pub const UNKNOWN_MAX: usize = 20_000;

/// Recent failures by address. It holds at most one entry per account, and [`UNKNOWN_MAX`] others.
/// An account's entry is never evicted, so guessing other addresses cannot reset its count.
#[derive(Debug, Default)]
pub struct Throttle {
    entries: HashMap<AddressKey, Entry>,
    /// The entries without an account, in eviction order: fewest failures, then oldest.
    evictable: BTreeSet<(u32, Time, AddressKey)>,
    last_cleanup: Time,
}

#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    failures: u32,
    last_attempt: Time,
    /// The last attempt was correct, so the next one need not wait.
    refunded: bool,
    has_account: bool,
}

impl Throttle {
    /// Admits an attempt for a normalized address, and counts it as a failure.
    ///
    /// # Errors
    /// The address is throttled for the returned time. A rejected attempt does not extend it.
    pub fn admit(&mut self, address: &str, has_account: bool, now: Time) -> Result<(), Duration> {
        self.clean_up(now);
        let key = address_key(address);
        let recent = self.remove(&key).filter(|entry| !entry.is_stale(now));
        let mut entry = recent.unwrap_or_default();
        entry.has_account = has_account;
        // Setting the clock back must not extend the wait.
        entry.last_attempt = entry.last_attempt.min(now);
        let wait = entry.wait(now);
        if wait.is_none() {
            entry.failures = entry.failures.saturating_add(1);
            entry.last_attempt = now;
            entry.refunded = false;
        }
        self.insert(key, entry);
        wait.map_or(Ok(()), Err)
    }

    /// How long an address is still throttled, if it is. This does not count as an attempt.
    #[must_use]
    pub fn wait(&self, address: &str, now: Time) -> Option<Duration> {
        let entry = self.entries.get(&address_key(address))?;
        // After the clock was set back, `admit` must run to correct the entry.
        entry.wait(now).filter(|_| entry.last_attempt <= now)
    }

    /// Takes back one admitted attempt that was not a wrong guess. Earlier failures still count, or
    /// knowing the password would allow unlimited guesses of the code.
    pub fn refund(&mut self, address: &str) {
        let key = address_key(address);
        if let Some(mut entry) = self.remove(&key) {
            entry.failures = entry.failures.saturating_sub(1);
            entry.refunded = true;
            self.insert(key, entry);
        }
    }

    /// Forgets an address's failures after a complete sign-in.
    pub fn reset(&mut self, address: &str) {
        self.remove(&address_key(address));
    }

    fn remove(&mut self, key: &AddressKey) -> Option<Entry> {
        let entry = self.entries.remove(key)?;
        self.evictable
            .remove(&(entry.failures, entry.last_attempt, *key));
        Some(entry)
    }

    fn insert(&mut self, key: AddressKey, entry: Entry) {
        if !entry.has_account {
            if self.evictable.len() >= UNKNOWN_MAX
                && let Some((_, _, evicted)) = self.evictable.pop_first()
            {
                self.entries.remove(&evicted);
            }
            self.evictable
                .insert((entry.failures, entry.last_attempt, key));
        }
        self.entries.insert(key, entry);
    }

    fn clean_up(&mut self, now: Time) {
        if now.since(self.last_cleanup) >= Duration::from_hours(1) {
            self.last_cleanup = now;
            self.entries.retain(|_, entry| !entry.is_stale(now));
            self.evictable
                .retain(|(_, _, key)| self.entries.contains_key(key));
        }
    }
}

impl Entry {
    fn wait(&self, now: Time) -> Option<Duration> {
        let wait = (self.last_attempt + THROTTLED_INTERVAL).since(now);
        (self.failures >= FAILURES_MAX && !self.refunded && !wait.is_zero()).then_some(wait)
    }

    fn is_stale(&self, now: Time) -> bool {
        now.since(self.last_attempt) >= FORGET_AFTER
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: Time = Time::from_secs(1_000_000);
    const SECOND: Duration = Duration::from_secs(1);
    const MINUTE: Duration = THROTTLED_INTERVAL;

    /// The number of attempts that are admitted at one instant.
    fn exhaust(throttle: &mut Throttle, address: &str, has_account: bool, now: Time) -> usize {
        let admitted = (0..100).filter(|_| throttle.admit(address, has_account, now).is_ok());
        admitted.count()
    }

    #[test]
    fn ten_failures_leave_one_attempt_per_minute_with_or_without_an_account() {
        for has_account in [true, false] {
            let mut throttle = Throttle::default();
            assert_eq!(exhaust(&mut throttle, "a", has_account, T), 10);
            assert_eq!(throttle.admit("b", has_account, T), Ok(()));
            let early = T + MINUTE - SECOND;
            assert_eq!(throttle.wait("a", early), Some(SECOND));
            assert_eq!(throttle.wait("b", early), None);
            assert_eq!(throttle.admit("a", has_account, early), Err(SECOND));
            assert_eq!(exhaust(&mut throttle, "a", has_account, T + MINUTE), 1);
            let later = T + 120 * MINUTE;
            assert_eq!(exhaust(&mut throttle, "a", has_account, later), 1);
            let forgotten = later + FORGET_AFTER;
            assert_eq!(exhaust(&mut throttle, "a", has_account, forgotten), 10);
        }
    }

    #[test]
    fn a_correct_password_allows_one_code_and_a_sign_in_resets_the_count() {
        let mut throttle = Throttle::default();
        exhaust(&mut throttle, "a", true, T);
        assert_eq!(throttle.admit("a", true, T + MINUTE), Ok(()));
        throttle.refund("a");
        assert_eq!(exhaust(&mut throttle, "a", true, T + MINUTE), 1);
        throttle.reset("a");
        assert_eq!(exhaust(&mut throttle, "a", true, T + MINUTE), 10);
    }

    #[test]
    fn correct_passwords_between_wrong_codes_gain_no_attempts() {
        let mut throttle = Throttle::default();
        let mut codes = 0;
        while codes < 100 && throttle.admit("a", true, T).is_ok() {
            throttle.refund("a");
            codes += usize::from(throttle.admit("a", true, T).is_ok());
        }
        assert_eq!(codes, 10);
    }

    #[test]
    fn a_flood_of_addresses_is_bounded_and_frees_no_throttled_address() {
        let mut throttle = Throttle::default();
        assert_eq!(throttle.admit("account", true, T), Ok(()));
        exhaust(&mut throttle, "unknown", false, T);
        for n in 0..UNKNOWN_MAX + 10 {
            assert_eq!(throttle.admit(&n.to_string(), false, T + SECOND), Ok(()));
        }
        assert_eq!(throttle.entries.len(), UNKNOWN_MAX + 1);
        assert_eq!(exhaust(&mut throttle, "account", true, T + SECOND), 9);
        assert_eq!(exhaust(&mut throttle, "unknown", false, T + SECOND), 0);

        assert_eq!(throttle.admit("a", false, T + 2 * FORGET_AFTER), Ok(()));
        assert_eq!((throttle.entries.len(), throttle.evictable.len()), (1, 1));
    }

    #[test]
    fn setting_the_clock_back_does_not_extend_the_wait() {
        let mut throttle = Throttle::default();
        exhaust(&mut throttle, "a", true, T + 60 * MINUTE);
        assert_eq!(throttle.admit("a", true, T), Err(MINUTE));
        assert_eq!(throttle.admit("a", true, T + MINUTE), Ok(()));
    }
}
