//! Logs rejected agent tokens. Anyone who can reach the port can cause a rejection, so all peers
//! share one rate limit.

use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;

/// The minimum time between two log lines.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct RejectionLog(Mutex<State>);

#[derive(Default)]
struct State {
    /// The monotonic time from which the next line is allowed.
    next_line: Duration,
    /// The number of rejections since the last line.
    suppressed: u64,
}

impl RejectionLog {
    /// `error` must not contain the token. `now` is monotonic.
    pub(super) fn record(&self, peer: Option<IpAddr>, error: &str, now: Duration) {
        if let Some(suppressed) = self.admit(now) {
            let peer = peer.map(tracing::field::display);
            tracing::warn!(peer, suppressed, error, "agent token rejected");
        }
    }

    /// If a line is allowed, returns the number of rejections that were suppressed before it.
    fn admit(&self, now: Duration) -> Option<u64> {
        let mut state = self.0.lock();
        if now < state.next_line {
            state.suppressed += 1;
            return None;
        }
        state.next_line = now + LOG_INTERVAL;
        Some(std::mem::take(&mut state.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_rejection_is_logged_every_ten_seconds_with_the_number_suppressed() {
        let log = RejectionLog::default();
        let times = [0, 0, 9_999, 10_000, 19_999, 60_000, 70_000];
        assert_eq!(
            times.map(|millis| log.admit(Duration::from_millis(millis))),
            [Some(0), None, None, Some(2), None, Some(1), Some(0)]
        );
    }
}
