//! Figures: how much of a span was observed, and how much of that was up.

use std::fmt;
use std::time::Duration;

use super::{Span, Spans};
use crate::id::IncidentId;
use crate::time::Time;

/// How much of a span was observed, and how much of that was down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Uptime {
    /// What it is about.
    pub span: Span,
    /// How much of the span was observed.
    pub observed: Duration,
    /// How much of that was down.
    pub down: Duration,
    /// The time in maintenance windows, which is never part of `observed`.
    pub maintenance: Duration,
    /// Incidents that were global at some time in the span outside maintenance, observed or not.
    pub outages: usize,
}

impl Uptime {
    /// Measures a span: what was observed is what ran and could be judged. All sums are of whole
    /// milliseconds, so that no figure is above 100 % or below 0. `unjudged` includes `maintenance`.
    pub(super) fn measure(
        span: Span,
        ran: &Spans,
        unjudged: &Spans,
        maintenance: &Spans,
        down: &Spans,
        outages: usize,
    ) -> Self {
        // Lists ask for this in each row. Of what ran there is a span a restart, of the others few.
        let unobserved: Duration = unjudged.within(span).map(|one| ran.covered(one)).sum();
        let down = down.within(span).flat_map(|one| ran.within(one));
        let judged = |span: Span| span.length() - unjudged.covered(span);
        Self {
            span,
            observed: ran.covered(span) - unobserved,
            down: down.map(judged).sum(),
            maintenance: maintenance.covered(span),
            outages,
        }
    }

    /// The share of what was observed in which it was not down; `None` where nothing was.
    #[must_use]
    pub fn uptime(&self) -> Option<Percent> {
        Percent::of(self.observed.saturating_sub(self.down), self.observed)
    }

    /// The observed share of the time outside maintenance, or `None` if there was no such time.
    #[must_use]
    pub fn coverage(&self) -> Option<Percent> {
        let expected = self.span.length().saturating_sub(self.maintenance);
        Percent::of(self.observed, expected)
    }
}

/// How a monitor or heartbeat fared day by day.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Daily {
    /// All days together.
    pub whole: Uptime,
    /// Each day by UTC, the oldest first. One from before it existed is empty.
    pub days: Vec<Uptime>,
    /// When it was down, the newest first.
    pub outages: Vec<Outage>,
    /// The uninterrupted periods of those outages, oldest first.
    pub periods: Vec<OutagePeriod>,
}

/// A period in which an incident was global outside maintenance. An incident has several if it narrows
/// and widens again, or outlasts a window that began during it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OutagePeriod {
    /// The incident.
    pub incident: IncidentId,
    /// Its position among the periods of the incident, from 1.
    pub number: usize,
    /// The start.
    pub from: Time,
    /// The end, or `None` while the period lasts.
    pub to: Option<Time>,
    /// Whether it ended only because a maintenance window began.
    pub is_interrupted: bool,
}

impl Daily {
    /// The share of the last so many days in which it was up, today among them; `None` where nothing was
    /// observed.
    #[must_use]
    pub fn uptime(&self, days: usize) -> Option<Percent> {
        let days = || self.days.iter().rev().take(days);
        let observed: Duration = days().map(|day| day.observed).sum();
        let down: Duration = days().map(|day| day.down).sum();
        Percent::of(observed.saturating_sub(down), observed)
    }
}

/// A time in which something was down, as one incident says.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Outage {
    /// The incident.
    pub incident: IncidentId,
    /// When it began.
    pub from: Time,
    /// When it ended; `None` while it lasts.
    pub to: Option<Time>,
    /// How long it was down, observed or not, as its incident says.
    pub down: Duration,
}

/// A share in hundredths of a percent, rounded down: what was down for a moment was never up for
/// 100 %.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Percent(u16);

impl Percent {
    /// All of it.
    pub const ALL: Self = Self(10_000);

    pub(super) fn of(part: Duration, whole: Duration) -> Option<Self> {
        let parts = (part.as_millis() * u128::from(Self::ALL.0)).checked_div(whole.as_millis())?;
        Some(u16::try_from(parts).map_or(Self::ALL, |parts| Self(parts).min(Self::ALL)))
    }

    /// As a number, such as `99.95`.
    #[must_use]
    pub fn as_f64(self) -> f64 {
        f64::from(self.0) / 100.0
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::ALL => f.pad("100%"),
            Self(parts) => f.pad(&format!("{}.{:02}%", parts / 100, parts % 100)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_rounded_down_and_none_of_nothing() {
        let percent = |part, whole| {
            let millis = Duration::from_millis;
            Percent::of(millis(part), millis(whole)).map(|share| share.to_string())
        };
        assert_eq!(percent(99_996, 100_000).as_deref(), Some("99.99%"));
        assert_eq!(
            percent(7_776_000_000 - 1, 7_776_000_000).as_deref(),
            Some("99.99%"),
            "one millisecond of 90 days"
        );
        assert_eq!(percent(5, 5).as_deref(), Some("100%"));
        assert_eq!(percent(1, 100_000).as_deref(), Some("0.00%"));
        assert_eq!(percent(0, 0), None);
        let written = Percent(9_995).as_f64().to_string();
        assert_eq!(written, "99.95");
    }
}
