//! Limits the requests of each key to a number per minute. A key's minute starts with its first
//! request, and rejected requests do not extend it.

use std::collections::HashMap;
use std::hash::Hash;
use std::num::NonZeroU32;
use std::time::Duration;

use crate::time::Time;

const WINDOW: Duration = Duration::from_secs(60);

/// Counts requests per key. It holds only the keys that were used in the last two minutes.
#[derive(Debug)]
pub struct RateLimiter<K> {
    limit: NonZeroU32,
    windows: HashMap<K, Window>,
    last_cleanup: Time,
}

/// A request exceeded the limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RateExceeded {
    /// The number of requests allowed per minute.
    pub limit: NonZeroU32,
    /// The time until the next request is allowed, rounded up: 1 to 60.
    pub retry_after_seconds: u64,
}

#[derive(Debug)]
struct Window {
    start: Time,
    requests: u32,
}

impl<K: Eq + Hash> RateLimiter<K> {
    /// Allows `limit` requests per key and minute.
    #[must_use]
    pub fn new(limit: NonZeroU32) -> Self {
        Self {
            limit,
            windows: HashMap::new(),
            last_cleanup: Time::EPOCH,
        }
    }

    /// Counts a request.
    ///
    /// # Errors
    /// The key has used up its requests for the current minute.
    pub fn admit(&mut self, key: K, now: Time) -> Result<(), RateExceeded> {
        // A window that starts in the future is over, or setting the clock back would lock keys out.
        // Concurrent requests can arrive slightly out of order, though.
        let is_open = |start: Time| now < start + WINDOW && start < now + Duration::from_secs(1);
        if !is_open(self.last_cleanup) {
            self.windows.retain(|_, window| is_open(window.start));
            self.last_cleanup = now;
        }
        let new = || Window {
            start: now,
            requests: 0,
        };
        let window = self.windows.entry(key).or_insert_with(new);
        if !is_open(window.start) {
            *window = new();
        }
        if window.requests < self.limit.get() {
            window.requests += 1;
            return Ok(());
        }
        let left = (window.start + WINDOW).since(now).min(WINDOW);
        Err(RateExceeded {
            limit: self.limit,
            retry_after_seconds: left.as_secs() + u64::from(left.subsec_nanos() > 0),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limiter() -> RateLimiter<&'static str> {
        RateLimiter::new(NonZeroU32::new(2).unwrap())
    }

    fn wait(limiter: &mut RateLimiter<&'static str>, key: &'static str, millis: i64) -> u64 {
        let result = limiter.admit(key, Time::from_millis(3_600_000 + millis));
        result.map_or_else(|exceeded| exceeded.retry_after_seconds, |()| 0)
    }

    #[test]
    fn each_key_has_its_own_minute_from_its_first_request() {
        let mut limiter = limiter();
        for (key, millis, expected) in [
            ("a", 0, 0),
            ("a", 0, 0),
            ("a", 0, 60),
            ("a", -5, 60),
            ("b", 30_000, 0),
            ("b", 30_500, 0),
            ("a", 30_500, 30),
            ("a", 59_999, 1),
            ("a", 60_000, 0),
            ("b", 60_000, 30),
            ("b", 90_000, 0),
        ] {
            assert_eq!(wait(&mut limiter, key, millis), expected, "{key} {millis}");
        }
    }

    #[test]
    fn setting_the_clock_back_locks_nobody_out() {
        let mut limiter = limiter();
        let waits = [0, 0, 0, -600_000].map(|millis| wait(&mut limiter, "a", millis));
        assert_eq!(waits, [0, 0, 60, 0]);
    }

    #[test]
    fn unused_keys_are_removed() {
        let mut limiter = limiter();
        wait(&mut limiter, "a", 0);
        wait(&mut limiter, "b", 120_000);
        assert_eq!(limiter.windows.keys().collect::<Vec<_>>(), [&"b"]);
    }
}
