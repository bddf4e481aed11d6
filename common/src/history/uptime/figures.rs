//! Uptime statistics: observed time, downtime, percentages and outages.

use std::fmt;
use std::time::Duration;

use vigilmon_model::id::IncidentId;
use vigilmon_model::time::Time;

use super::{Span, Spans};

/// The uptime statistics of one period.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Uptime {
    pub span: Span,
    /// How much of the span was observed.
    pub observed: Duration,
    /// The observed downtime.
    pub down: Duration,
    /// The time in maintenance windows, which is never part of `observed`.
    pub maintenance: Duration,
    /// Incidents that were global at some time in the span outside maintenance, observed or not.
    pub outages: usize,
}

impl Uptime {
    /// Time is observed if the engine ran and the monitor could be evaluated. Sums use whole
    /// milliseconds, so percentages stay within 0 to 100. `unevaluated` includes `maintenance`.
    pub(super) fn measure(
        span: Span,
        ran: &Spans,
        unevaluated: &Spans,
        maintenance: &Spans,
        down: &Spans,
        outages: usize,
    ) -> Self {
        // Lists call this for every row. `ran` has one span per restart, so iterate over the
        // smaller sets.
        let unobserved: Duration = unevaluated.within(span).map(|part| ran.covered(part)).sum();
        let down = down.within(span).flat_map(|part| ran.within(part));
        let evaluated_time = |span: Span| span.length() - unevaluated.covered(span);
        Self {
            span,
            observed: ran.covered(span) - unobserved,
            down: down.map(evaluated_time).sum(),
            maintenance: maintenance.covered(span),
            outages,
        }
    }

    /// The share of the observed time that was not down. `None` if nothing was observed.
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

/// The daily uptime of a monitor or heartbeat.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Daily {
    /// All days together.
    pub whole: Uptime,
    /// One entry per UTC day, oldest first. Days before the monitor's creation are empty.
    pub days: Vec<Uptime>,
    /// Newest first.
    pub outages: Vec<Outage>,
}

/// A period in which an incident was global outside maintenance. An incident has several if it narrows
/// and widens again, or outlasts a window that began during it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OutagePeriod {
    pub incident: IncidentId,
    /// Its position among the periods of the incident, from 1.
    pub number: usize,
    pub from: Time,
    /// The end, or `None` while the period lasts.
    pub to: Option<Time>,
    /// Whether it ended only because a maintenance window began.
    pub is_interrupted: bool,
}

impl Daily {
    /// The uptime over the last `days` days, including today. `None` if nothing was observed.
    #[must_use]
    pub fn uptime(&self, days: usize) -> Option<Percent> {
        let days = || self.days.iter().rev().take(days);
        let observed: Duration = days().map(|day| day.observed).sum();
        let down: Duration = days().map(|day| day.down).sum();
        Percent::of(observed.saturating_sub(down), observed)
    }
}

/// The downtime of one incident.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Outage {
    pub incident: IncidentId,
    pub from: Time,
    /// `None` while ongoing.
    pub to: Option<Time>,
    /// The incident's downtime, including unobserved time.
    pub down: Duration,
}

/// A percentage in hundredths, rounded down so that any downtime yields less than 100%.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Percent(u16);

impl Percent {
    /// 100%.
    pub const ALL: Self = Self(10_000);

    pub(super) fn of(part: Duration, whole: Duration) -> Option<Self> {
        let parts = (part.as_millis() * u128::from(Self::ALL.0)).checked_div(whole.as_millis())?;
        Some(u16::try_from(parts).map_or(Self::ALL, |parts| Self(parts).min(Self::ALL)))
    }

    /// Whether it is at least this many percentage points below `other`.
    pub(crate) fn is_below(self, other: Self, points: u32) -> bool {
        u32::from(self.0) + points * 100 <= u32::from(other.0)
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
    fn a_percentage_is_rounded_down_and_undefined_for_a_zero_total() {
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
