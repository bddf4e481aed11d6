//! Accumulates the outages that are too short for `down_after`.
//!
//! Every recovery restarts the [wait](super::pending), so a crash loop would never open an incident.
//! A counter therefore rises while the quorum is met, and otherwise falls at the same rate to zero.
//! The wait ends early when the counter reaches a multiple of `down_after`.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::MonitorState;

/// The counter, represented by the time at which it is zero.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum DowntimeCounter {
    Rising { from: Time },
    Falling { until: Time },
}

impl DowntimeCounter {
    fn value(self, now: Time) -> Duration {
        match self {
            Self::Rising { from } => now.since(from),
            Self::Falling { until } => until.since(now),
        }
    }

    pub(super) const fn time(&mut self) -> &mut Time {
        match self {
            Self::Rising { from: at } | Self::Falling { until: at } => at,
        }
    }
}

impl MonitorState {
    /// Sets the direction of the counter from the votes, or resets it unless an outage `can_wait`.
    /// Returns whether [`Self::downtime_limit_at`] has changed.
    pub(super) fn update_downtime(&mut self, can_wait: bool, now: Time) -> bool {
        let before = self.downtime_limit_at();
        let value = self.downtime.as_deref().map(|it| it.value(now));
        let value = value.unwrap_or_default();
        let downtime = match self.rules.quorum.is_met(self.count.down) {
            _ if !can_wait || self.is_in_maintenance => None,
            true => Some(DowntimeCounter::Rising { from: now - value }),
            false if value.is_zero() => None,
            false => Some(DowntimeCounter::Falling { until: now + value }),
        };
        if self.downtime.as_deref() != downtime.as_ref() {
            self.downtime = downtime.map(Box::new);
        }
        self.downtime_limit_at() != before
    }

    /// When the rising counter reaches its limit.
    pub(super) fn downtime_limit_at(&self) -> Option<Time> {
        match self.downtime.as_deref()? {
            DowntimeCounter::Rising { from } => Some(*from + self.downtime_limit()),
            DowntimeCounter::Falling { .. } => None,
        }
    }

    pub(super) fn downtime_limit(&self) -> Duration {
        self.rules.down_after * self.rules.constants.down_after_factor
    }
}
