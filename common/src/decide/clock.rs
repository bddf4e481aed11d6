//! Shifts a monitor's timestamps after a wall clock step.
//!
//! Every struct is destructured without `..`, so a new field does not compile until it is listed.

use vigilmon_model::time::Time;

use super::durable::CompactDurable;
use super::{LastStatus, MonitorState};
use crate::incident::IncidentLogOf;
use crate::uptime::ClockJump;
use crate::warning::{DegradedWarning, WarningHistory};

impl MonitorState {
    /// Splits the open incident's outage at a large step. Call it before [`Self::clock_set`], which
    /// schedules the commit.
    pub fn split_incident_at(&mut self, jump: ClockJump) {
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.split_at(jump);
            self.unsaved = true;
        }
    }

    /// Shifts all timestamps after a wall clock step (negative if backward), so that the step
    /// neither ages nor renews votes, and fires no timer early. The open incident keeps its
    /// published times.
    pub fn clock_set(&mut self, by_millis: i64) {
        let Self {
            facts: _,
            rules: _,
            check_hash: _,
            activity: _,
            regions,
            voters,
            quarantined: _,
            declining: _,
            // This is derived from the regions below.
            outvoted: _,
            count: _,
            durable,
            decided_until,
            is_replaying: _,
            is_in_maintenance: _,
            has_global_only_recipient: _,
            // The next input limits it to the current time.
            silenced_until: _,
            unsaved,
            reason_changes,
            pending_change,
            round,
            recovery,
            verification,
            backstop,
            downtime,
            votes_reset_at,
            nonce_counter: _,
            down_polled_at,
            refuted_since,
            failing_since,
            status: _,
            since,
            status_before_restart,
            created_at,
            was_stored: _,
            has_requested_votes: _,
            wake,
            steady: _,
            fast_since,
            partial,
            last_checked_at,
        } = self;
        for voter in voters {
            voter.clock_set(by_millis);
        }
        for region in regions {
            region.clock_set(by_millis);
        }
        for round in round.iter_mut().chain(recovery) {
            round.clock_set(by_millis);
        }
        if let Some(verification) = verification {
            verification.clock_set(by_millis);
        }
        let times = [
            decided_until,
            down_polled_at,
            since,
            created_at,
            wake,
            reason_changes.time(),
        ];
        let optional = [
            refuted_since,
            failing_since,
            fast_since,
            votes_reset_at,
            last_checked_at,
        ];
        let times = times
            .into_iter()
            .chain(optional.into_iter().flatten())
            .chain(pending_change.as_mut().map(|it| it.time()))
            .chain(backstop.times())
            .chain(partial.times())
            .chain(downtime.as_mut().map(|it| it.time()))
            .chain(status_before_restart.as_mut().map(LastStatus::time));
        for at in times {
            *at = at.moved(by_millis);
        }
        *unsaved |= durable.clock_set(by_millis);
        self.outvoted = self.find_outvoted();
        // Store the shifted times immediately. A healthy monitor may not be evaluated for minutes,
        // and a restart would load the old times. A replay ends with its own evaluation.
        if self.unsaved && !self.is_replaying {
            self.wake = Time::EPOCH;
        }
    }
}

impl CompactDurable {
    /// Returns whether a shifted time must be stored immediately.
    fn clock_set(&mut self, by_millis: i64) -> bool {
        let Self {
            incidents,
            muted_until_not_down: _,
            recovered: _,
            last_status,
            muted_regions: _,
            warned,
            flapping,
            pending,
        } = self;
        let IncidentLogOf {
            generation: _,
            open,
            last_ended_at,
        } = incidents;
        if let Some(incident) = open {
            incident.scheduled.dependencies.clock_set(by_millis);
        }
        let WarningHistory {
            degraded,
            // These are calendar dates.
            certificates: _,
        } = &mut **warned;
        let degraded_since = degraded.as_mut().map(|warning| {
            let DegradedWarning {
                id: _,
                seq: _,
                since,
                severity: _,
                notified: _,
            } = warning;
            since
        });
        let times = last_ended_at.iter_mut().chain(degraded_since);
        for at in times.chain(last_status.as_mut().map(LastStatus::time)) {
            *at = at.moved(by_millis);
        }
        let mut has_timers = false;
        for at in flapping
            .times()
            .chain(pending.iter_mut().flat_map(|it| it.times()))
        {
            *at = at.moved(by_millis);
            has_timers = true;
        }
        has_timers
    }
}

impl LastStatus {
    const fn time(&mut self) -> &mut Time {
        let Self { status: _, since } = self;
        since
    }
}
