//! When a monitor was up, down or unobserved in a window of time.

use vigilmon_model::id::IncidentId;

use super::{Span, Spans};

/// The worst state observed in a span.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Observed {
    /// The coordinator was not running, or the monitor could not be evaluated.
    Nothing,
    /// The monitor was not down.
    Up,
    /// This incident was global.
    Down(IncidentId),
}

/// The part of an [`super::UptimeLog`] that covers one monitor and one window.
#[derive(Clone, Debug)]
pub struct Timeline {
    pub(super) ran: Spans,
    pub(super) unevaluated: Spans,
    pub(super) outages: Vec<(IncidentId, Span)>,
}

impl Timeline {
    /// The incident of each outage in the window.
    pub fn incidents(&self) -> impl Iterator<Item = IncidentId> {
        self.outages.iter().map(|(incident, _)| *incident)
    }

    /// What was observed in a span within the window.
    #[must_use]
    pub fn during(&self, span: Span) -> Observed {
        let is_observed = |span: Span| {
            let mut ran = self.ran.within(span);
            ran.any(|part| self.unevaluated.covered(part) < part.length())
        };
        let mut outages = self.outages.iter();
        match outages.rfind(|(_, outage)| is_observed(outage.clipped(span))) {
            Some((incident, _)) => Observed::Down(*incident),
            None if is_observed(span) => Observed::Up,
            None => Observed::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::uptime::{Evaluable, MarkState, UptimeLog, UptimeMark};
    use vigilmon_model::id::MonitorId;
    use vigilmon_model::time::Time;

    #[test]
    fn a_span_has_the_worst_state_that_was_observed_in_it() {
        let (id, incident) = (
            MonitorId::from_bytes([1; 16]),
            IncidentId::from_bytes([2; 16]),
        );
        let at = Time::from_secs;
        let span = |from, to| Span {
            from: at(from),
            to: at(to),
        };
        let mut log = UptimeLog::default();
        for (state, from, to) in [
            (MarkState::Running, 0, 50),
            (MarkState::Running, 60, 80),
            (MarkState::Unevaluated(id), 20, 35),
            (MarkState::Down(id, incident), 49, 70),
        ] {
            let (from, to) = (at(from), Some(at(to)));
            log.take(&UptimeMark { state, from, to });
        }
        let timeline = log
            .at(at(80))
            .timeline(id, at(10), Evaluable::Yes, span(0, 80));
        let observed =
            [0, 10, 20, 30, 40, 50, 60, 70].map(|from| timeline.during(span(from, from + 10)));
        let (nothing, up, down) = (Observed::Nothing, Observed::Up, Observed::Down(incident));
        assert_eq!(
            observed,
            [nothing, up, nothing, up, down, nothing, down, up]
        );
    }
}
