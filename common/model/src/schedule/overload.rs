//! Detects that an agent lacks the capacity for its schedule. All times are monotonic.

use std::time::Duration;

/// A scheduled check that waits this long for its turn is delayed. The detection time allows for less.
pub(super) const DELAY_MIN: Duration = Duration::from_secs(2);
/// Delays must recur for this long, so that one burst is not reported.
const REPORT_AFTER: Duration = Duration::from_secs(10);
/// The overload ends after this long without a delay.
const CLEAR_AFTER: Duration = Duration::from_secs(60);

/// The first and the latest delay of the most recent series.
#[derive(Debug, Default)]
pub(super) struct Overload(Option<(Duration, Duration)>);

impl Overload {
    pub(super) fn record_delay(&mut self, now: Duration) {
        let first = self.current(now).map_or(now, |(first, _)| first);
        self.0 = Some((first, now));
    }

    pub(super) fn is_active(&self, now: Duration) -> bool {
        self.current(now)
            .is_some_and(|(first, latest)| latest >= first + REPORT_AFTER)
    }

    fn current(&self, now: Duration) -> Option<(Duration, Duration)> {
        self.0.filter(|&(_, latest)| now < latest + CLEAR_AFTER)
    }
}
