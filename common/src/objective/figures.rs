//! Calculates the uptime and the error budget of an objective.

use std::cmp::Reverse;
use std::time::Duration;

use vigilmon_model::name::Name;
use vigilmon_model::time::Time;

use crate::report::Target;
use crate::uptime::{MemberHistory, Percent, Span, Spans, Uptime};

/// The most members that figures list with their downtime.
const LISTED_MAX: usize = 3;
/// The percentage points of coverage that a member must lack to be listed as the least observed.
const SHORTFALL_MIN: u32 = 1;

/// A monitor or heartbeat that has the labels of an objective.
pub struct Member {
    pub name: Name,
    pub history: MemberHistory,
    /// False while it is paused, unknown or muted.
    pub is_evaluated: bool,
}

/// The state of an objective in one period.
#[derive(Clone, Debug)]
pub struct ObjectiveStats {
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
    /// The member with the lowest coverage, if that is clearly below the objective's. One observed
    /// member makes the objective observed, so the objective's coverage would hide it.
    pub least_observed: Option<(Name, Percent)>,
}

impl ObjectiveStats {
    /// `ran` is when the engine ran.
    #[must_use]
    pub fn new(target: Target, period: Span, members: &[&Member], ran: &Spans, now: Time) -> Self {
        let has_ended = period.to < now;
        let (mut histories, mut inactive_members, mut affected) = (Vec::new(), 0, Vec::new());
        let mut poorly_observed = Vec::new();
        for member in members {
            if has_ended && member.history.created() >= period.to {
                continue;
            }
            let own = member.history.measure(ran, period);
            let is_active = !own.observed.is_zero() && (has_ended || member.is_evaluated);
            inactive_members += usize::from(!is_active);
            affected.extend((!own.down.is_zero()).then_some((Reverse(own.down), &member.name)));
            let coverage = own.coverage().filter(|_| has_own_gaps(member, &own, ran));
            poorly_observed.extend(coverage.map(|it| (it, &member.name)));
            histories.push(&member.history);
        }
        affected.sort_unstable();
        let most_downtime = affected.into_iter().take(LISTED_MAX);
        let uptime = MemberHistory::measure_together(&histories, ran, period, now);
        let is_below = |own: Percent| {
            uptime
                .coverage()
                .is_some_and(|it| own.is_below(it, SHORTFALL_MIN))
        };
        let least_observed = poorly_observed
            .into_iter()
            .min()
            .filter(|it| is_below(it.0));
        Self {
            period,
            uptime,
            budget: Budget::new(target, &uptime, period.to.since(now)),
            members: histories.len(),
            inactive_members,
            most_downtime: most_downtime
                .map(|(Reverse(down), name)| (name.clone(), down))
                .collect(),
            least_observed: least_observed.map(|(coverage, name)| (name.clone(), coverage)),
        }
    }
}

/// Whether a member with observed time lacks coverage for another reason than coordinator downtime.
/// That affects all members, but is a larger share of a member that is young or often in maintenance.
fn has_own_gaps(member: &Member, own: &Uptime, ran: &Spans) -> bool {
    let expected = own.span.length().saturating_sub(own.maintenance);
    !own.observed.is_zero()
        && member.history.unevaluated(ran, own.span) * 100 >= expected * SHORTFALL_MIN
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
