//! Calculates the uptime and the error budget of an objective.

use std::cmp::Reverse;
use std::time::Duration;

use vigilmon_model::name::Name;
use vigilmon_model::time::Time;

use crate::report::Target;
use crate::uptime::{MemberHistory, Span, Spans, Uptime};

/// The most members that figures list with their downtime.
const LISTED_MAX: usize = 3;

/// A monitor or heartbeat that has the labels of an objective.
pub struct Member {
    pub name: Name,
    pub history: MemberHistory,
    /// False while it is paused or unknown.
    pub is_evaluated: bool,
}

/// The state of an objective in one period.
#[derive(Clone, Debug)]
pub struct Figures {
    /// Includes the rest of an open month, and the time before the members were created.
    pub period: Span,
    pub uptime: Uptime,
    /// `None` without observed time, so that a mistyped label does not look like a full budget.
    pub budget: Option<Budget>,
    /// The number of members that were created before the period's end.
    pub members: usize,
    /// Those without observed time. Unless the period has ended, also those that are not evaluated now.
    pub inactive_members: usize,
    /// The members with the most downtime, in descending order.
    pub most_downtime: Vec<(Name, Duration)>,
}

impl Figures {
    /// `ran` is when the engine ran.
    #[must_use]
    pub fn new(target: Target, period: Span, members: &[&Member], ran: &Spans, now: Time) -> Self {
        let has_ended = period.to < now;
        let (mut histories, mut inactive_members, mut affected) = (Vec::new(), 0, Vec::new());
        for member in members {
            if has_ended && member.history.created() >= period.to {
                continue;
            }
            let own = member.history.measure(ran, period);
            let is_active = !own.observed.is_zero() && (has_ended || member.is_evaluated);
            inactive_members += usize::from(!is_active);
            affected.extend((!own.down.is_zero()).then_some((Reverse(own.down), &member.name)));
            histories.push(&member.history);
        }
        affected.sort_unstable();
        let most_downtime = affected.into_iter().take(LISTED_MAX);
        let uptime = MemberHistory::measure_together(&histories, ran, period, now);
        Self {
            period,
            uptime,
            budget: Budget::new(target, &uptime, period.to.since(now)),
            members: histories.len(),
            inactive_members,
            most_downtime: most_downtime
                .map(|(Reverse(down), name)| (name.clone(), down))
                .collect(),
        }
    }
}

/// The downtime that a target allows in a period.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Budget {
    pub total: Duration,
    pub spent: Duration,
}

impl Budget {
    /// `future` is the part of the period that has not passed yet.
    fn new(target: Target, uptime: &Uptime, future: Duration) -> Option<Self> {
        (!uptime.observed.is_zero()).then(|| Self {
            total: target.allowed_downtime(uptime.observed + future),
            spent: uptime.down,
        })
    }

    /// The time that is left, or as an error the time by which the budget is exceeded.
    pub fn remaining(self) -> Result<Duration, Duration> {
        let remaining = self.total.checked_sub(self.spent);
        remaining.ok_or_else(|| self.spent - self.total)
    }
}
