//! Combines the histories of the members of a status page component or an objective.
//!
//! Each moment counts as the first of these that applies to any member: down, up, maintenance and
//! unobserved. In an average, healthy members would hide outages.

use std::collections::HashMap;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::{MonitorView, UptimeAt, last_days};
use crate::uptime::{DAY, Daily, Evaluable, OutagePeriod, Span, Spans, Uptime};

#[derive(Debug)]
pub struct ComponentUptime {
    pub daily: Daily,
    pub last_24_hours: Uptime,
    /// Oldest first.
    pub periods: Vec<CombinedPeriod>,
}

/// An uninterrupted time in which any member was down.
#[derive(Clone, Copy, Debug)]
pub struct CombinedPeriod {
    /// The member's period that began first, and the one that ends last.
    pub first: (MonitorId, OutagePeriod),
    pub last: (MonitorId, OutagePeriod),
}

impl UptimeAt<'_> {
    /// The uptime on each of the last `days` days up to today, for members with their creation times
    /// and evaluation states.
    #[must_use]
    pub fn of_component(
        &self,
        members: &[(MonitorId, Time, Evaluable)],
        days: u32,
    ) -> Option<ComponentUptime> {
        let (mut views, mut periods) = (Vec::new(), Vec::new());
        for &(id, created, evaluation) in members {
            let view = self.monitor_view(id, created, evaluation);
            let own = view.periods(last_days(self.now, days)).into_iter();
            periods.extend(own.map(|it| CombinedPeriod {
                first: (id, it),
                last: (id, it),
            }));
            views.push(view);
        }
        let view = match views.len() {
            0 | 1 => views.pop()?,
            _ => {
                merge(&mut periods);
                combined(&Vec::from_iter(&views), &self.ran, self.now)
            }
        };
        Some(ComponentUptime {
            daily: view.daily(&self.ran, days),
            last_24_hours: view.measure(
                &self.ran,
                Span {
                    from: self.now - DAY,
                    to: self.now,
                },
            ),
            periods,
        })
    }
}

pub(super) fn combined(members: &[&MonitorView], ran: &Spans, now: Time) -> MonitorView {
    let since = |from| Span { from, to: now };
    let evaluated = union(members, &|it| {
        it.unevaluated.gaps(since(it.created)).collect()
    });
    let maintenance = union(members, &|it| {
        it.maintenance.within(since(it.created)).collect()
    });
    let mut down = Vec::new();
    for member in members {
        for span in member.unevaluated.gaps(since(member.created)) {
            down.extend(member.down.within(span));
        }
    }
    let observed: Spans = evaluated.iter().flat_map(|it| ran.within(it)).collect();
    let created = members.iter().map(|it| it.created).fold(now, Time::min);
    MonitorView {
        now,
        created,
        unevaluated: evaluated.gaps(since(created)).collect(),
        maintenance: maintenance
            .into_iter()
            .flat_map(|it| observed.gaps(it))
            .collect(),
        down: down.into_iter().collect(),
        periods: by_outage(members),
    }
}

/// Merges the members' spans by halves, so that those they share, such as the occurrences of a
/// maintenance window, collapse early. Adding one member at a time would be quadratic.
fn union(members: &[&MonitorView], spans_of: &dyn Fn(&MonitorView) -> Spans) -> Spans {
    match members {
        [] => Spans::default(),
        [only] => spans_of(only),
        _ => {
            let (left, right) = members.split_at(members.len() / 2);
            let (left, right) = (union(left, spans_of), union(right, spans_of));
            left.into_iter().chain(right).collect()
        }
    }
}

fn end(period: &OutagePeriod) -> Time {
    period.to.unwrap_or(Time::FAR_FUTURE)
}

fn merge(periods: &mut Vec<CombinedPeriod>) {
    periods.sort_by_key(|it| (it.first.1.from, it.first.0));
    periods.dedup_by(|later, earlier| {
        let overlaps = later.first.1.from <= end(&earlier.last.1);
        if overlaps && end(&later.last.1) > end(&earlier.last.1) {
            earlier.last = later.last;
        }
        overlaps
    });
}

/// The members' periods. Those of overlapping incidents get the ID of the first, and so count as one outage.
fn by_outage(members: &[&MonitorView]) -> Vec<OutagePeriod> {
    let mut periods: Vec<_> = members.iter().flat_map(|it| &it.periods).copied().collect();
    periods.sort_by_key(|it| it.from);
    let ends: HashMap<_, _> = periods.iter().map(|it| (it.incident, end(it))).collect();
    let mut current = None;
    for period in &mut periods {
        current.take_if(|(_, until)| *until < period.from);
        let (first, until) = current.get_or_insert((period.incident, period.from));
        *until = ends[&period.incident].max(*until);
        period.incident = *first;
    }
    periods
}
