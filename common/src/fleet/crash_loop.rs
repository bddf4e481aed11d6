//! Detects that the coordinator keeps crashing. Each start resets timers such as [`WARM_UP`], so lost
//! regions and monitors without a verdict may never be reported.

use std::time::Duration;

use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::presence::WARM_UP;
use super::stages::ThresholdStatus;
use crate::storage::disk::Level;

/// How long an unclean start counts.
pub const WINDOW: Duration = Duration::from_mins(15);
/// Two power losses must not count as a loop.
const STARTS_MIN: usize = 3;

/// The times of the recent starts that followed an unclean shutdown, oldest first.
#[derive(Debug)]
pub struct UncleanStarts(Vec<Time>);

impl UncleanStarts {
    /// Adds a start to the times in `text`, and drops the lines that are invalid or outside the window.
    #[must_use]
    pub fn with(text: &str, start: Time) -> Self {
        let earlier = text.lines().filter_map(|it| Time::parse_rfc3339(it).ok());
        let recent = earlier.filter(|&at| at < start && start.since(at) < WINDOW);
        let mut starts = Vec::from_iter(recent.chain([start]));
        starts.sort_unstable();
        Self(starts)
    }

    /// One time per line.
    #[must_use]
    pub fn to_text(&self) -> String {
        self.0.iter().map(|at| at.to_rfc3339() + "\n").collect()
    }

    /// A quick series of kills is no loop, because it delays no report for long.
    #[must_use]
    pub fn is_loop(&self) -> bool {
        self.0.len() >= STARTS_MIN && self.0[self.0.len() - 1].since(self.0[0]) > WARM_UP
    }
}

/// The `crash_loop` incident, which is open during a loop.
#[must_use]
pub fn stage(is_loop: bool) -> ThresholdStatus {
    let summary = "the coordinator keeps restarting after unclean shutdowns, so alerts can be late or \
                   missing; check its system logs";
    ThresholdStatus {
        code: ReasonCode::CrashLoop,
        resource: "coordinator".to_owned(),
        level: match is_loop {
            true => Level::Low(summary.to_owned()),
            false => Level::Sufficient,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loop_needs_three_starts_within_the_window_that_span_the_warm_up() {
        for (seconds, expected) in [
            (&[0, 60, 120][..], true),
            (&[0, 400, 899], true),
            (&[0, 10, 20, 30, 91], true),
            (&[0, 10, 20, 30, 90], false),
            (&[0, 600], false),
            (&[0, 500, 900], false),
            // The same process becomes the leader again.
            (&[0, 120, 120], false),
            // The clock was set back.
            (&[600, 700, 0], false),
        ] {
            let (mut text, mut is_loop) = ("not a time\n".to_owned(), false);
            for second in seconds {
                let starts = UncleanStarts::with(&text, Time::from_secs(1_800_000_000 + second));
                (text, is_loop) = (starts.to_text(), starts.is_loop());
            }
            assert_eq!(is_loop, expected, "{seconds:?}");
        }
    }
}
