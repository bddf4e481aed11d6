//! Rate-limits log warnings about unreachable coordinators.

use std::collections::HashMap;
use std::time::Duration;

/// The minimum interval between identical warnings. Connections are retried about every second.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// The last warning and its time, per coordinator, because each may fail differently.
#[derive(Debug, Default)]
pub(super) struct Warnings(HashMap<String, (String, Duration)>);

impl Warnings {
    /// Returns true, and records the warning, unless it was logged within [`REPEAT_INTERVAL`].
    pub(super) fn should_log(&mut self, coordinator: &str, error: &str, now: Duration) -> bool {
        let last = self.0.get(coordinator);
        let is_repeat = last.is_some_and(|(last_error, at)| {
            last_error == error && now.saturating_sub(*at) < REPEAT_INTERVAL
        });
        if !is_repeat {
            let warning = (error.to_owned(), now);
            self.0.insert(coordinator.to_owned(), warning);
        }
        !is_repeat
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_rate_limited_per_coordinator() {
        let mut warnings = Warnings::default();
        let mut logged = |second| {
            let now = Duration::from_secs(second);
            [("a", "refused"), ("b", "no such name")]
                .map(|(coordinator, error)| warnings.should_log(coordinator, error, now))
        };
        assert_eq!(logged(0), [true, true]);
        assert_eq!(logged(1), [false, false]);
        assert_eq!(logged(59), [false, false]);
        assert_eq!(logged(60), [true, true]);
        assert!(warnings.should_log("a", "timed out", Duration::from_secs(61)));
    }
}
