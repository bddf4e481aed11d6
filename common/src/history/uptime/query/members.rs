//! Histories that are copied from the log, so that many can be combined without locking it.

use std::time::Duration;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::components::combined;
use super::{MonitorView, UptimeAt};
use crate::uptime::{Evaluable, Span, Spans, Uptime};

/// The history of a monitor or heartbeat. Its methods need the [`UptimeAt::running_time`].
pub struct MemberHistory(MonitorView);

impl UptimeAt<'_> {
    #[must_use]
    pub fn history(&self, id: MonitorId, created: Time, evaluation: Evaluable) -> MemberHistory {
        MemberHistory(self.monitor_view(id, created, evaluation))
    }

    /// When the engine ran.
    #[must_use]
    pub fn running_time(&self) -> &Spans {
        &self.ran
    }
}

impl MemberHistory {
    pub(crate) const fn created(&self) -> Time {
        self.0.created
    }

    pub(crate) fn measure(&self, ran: &Spans, span: Span) -> Uptime {
        self.0.measure(ran, span)
    }

    /// The time in which the engine ran, but the member was paused, unknown or muted outside maintenance.
    pub(crate) fn unevaluated(&self, ran: &Spans, span: Span) -> Duration {
        let parts = self.0.unevaluated.within(self.0.clip_to_lifetime(span));
        let parts = parts.flat_map(|it| self.0.maintenance.gaps(it));
        parts.map(|it| ran.covered(it)).sum()
    }

    /// The uptime of a status page component with these members.
    pub(crate) fn measure_together(all: &[&Self], ran: &Spans, span: Span, now: Time) -> Uptime {
        match all {
            [only] => only.measure(ran, span),
            all => {
                combined(&Vec::from_iter(all.iter().map(|it| &it.0)), ran, now).measure(ran, span)
            }
        }
    }
}
