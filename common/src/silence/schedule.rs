//! Computes the windows in which a silence is active.
//!
//! If a DST change skips or repeats a local time, the window covers both interpretations, because
//! the scheduler of the planned work may use either.

use std::fmt;
use std::time::Duration;

use jiff::civil::{self, DateTime};
use jiff::tz::TimeZone;
use vigilmon_model::duration;
use vigilmon_model::time::Time;

use crate::heartbeat::Cron;

/// Larger than any DST shift.
const CLOCK_CHANGE_MAX: Duration = Duration::from_hours(3);

/// The half-open interval `starts_at..ends_at`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Window {
    pub starts_at: Time,
    pub ends_at: Time,
}

/// A one-time or recurring schedule.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Schedule {
    /// One window.
    Once(Window),
    /// A window at each occurrence of a cron expression.
    Repeated {
        cron: Cron,
        /// No window starts before this time.
        from: Time,
        end: End,
    },
}

/// When a window ends.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum End {
    /// This long after the start.
    After(Duration),
    /// At the next occurrence of this local time.
    At(civil::Time),
}

impl End {
    /// The window that starts at a local time.
    pub(super) fn window(self, start: DateTime, zone: &TimeZone) -> Option<Window> {
        let (starts_at, later) = possible_instants(start, zone)?;
        let ends_at = match self {
            Self::After(span) => later + span,
            Self::At(time) if time > start.time() => {
                possible_instants(start.date().to_datetime(time), zone)?.1
            }
            Self::At(time) => {
                possible_instants(start.date().tomorrow().ok()?.to_datetime(time), zone)?.1
            }
        };
        Some(Window { starts_at, ends_at })
    }
}

impl Schedule {
    /// The windows that end after a time, in order.
    pub(crate) fn windows_after(&self, time: Time) -> impl Iterator<Item = Window> {
        let all: Box<dyn Iterator<Item = Window>> = match self {
            Self::Once(window) => Box::new(std::iter::once(*window)),
            Self::Repeated { cron, from, end } => {
                let longest = match end {
                    End::After(span) => *span,
                    End::At(_) => Duration::from_hours(24),
                };
                let starts = cron.local_times_after((time - longest).max(*from) - CLOCK_CHANGE_MAX);
                let windows = starts.map_while(|start| end.window(start, cron.zone()));
                Box::new(windows.filter(|window| window.starts_at >= *from))
            }
        };
        all.filter(move |window| window.ends_at > time)
    }

    /// The windows that end after `time` and start no later than `until`.
    pub(crate) fn windows_between(&self, time: Time, until: Time) -> impl Iterator<Item = Window> {
        // A window at a skipped local time can start before the window that precedes it.
        self.windows_after(time)
            .take_while(move |window| window.starts_at <= until + CLOCK_CHANGE_MAX)
            .filter(move |window| window.starts_at <= until)
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Repeated { cron, end, .. } = self else {
            return f.write_str("once");
        };
        write!(f, "{} ", cron.expression())?;
        match end {
            End::After(span) => write!(f, "for {}", duration::format(*span))?,
            End::At(time) => write!(f, "until {}", time.strftime("%H:%M"))?,
        }
        write!(f, ", {}", cron.time_zone())
    }
}

/// The earliest and latest instant that a local time can denote. They differ only at a DST change.
pub(super) fn possible_instants(local: DateTime, zone: &TimeZone) -> Option<(Time, Time)> {
    let ambiguous = zone.to_ambiguous_timestamp(local);
    let time = |stamp: jiff::Timestamp| Time::from_millis(stamp.as_millisecond());
    Some((
        time(ambiguous.earlier().ok()?),
        time(ambiguous.later().ok()?),
    ))
}
