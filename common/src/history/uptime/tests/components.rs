//! Compares the uptime of components and objectives with a second-by-second evaluation.

use std::borrow::Cow;
use std::ops::Range;

use vigilmon_model::name::Name;

use super::*;
use crate::objective::{Member, ObjectiveStats};
use crate::report::Target;

const SECONDS: usize = 40;

/// The periods in which a flag is set.
fn periods(flags: impl Iterator<Item = bool>) -> Spans {
    let set = (0..).zip(flags).filter(|(_, is_set)| *is_set);
    set.map(|(second, _)| Span {
        from: at(second),
        to: at(second + 1),
    })
    .collect()
}

proptest! {
    #[test]
    fn a_component_is_down_up_in_maintenance_or_unobserved_in_this_order(
        ran in prop::collection::vec(prop::bool::weighted(0.8), SECONDS),
        // The creation, and whether each second is down, unevaluated and in maintenance.
        members in prop::collection::vec((0..20_usize, prop::collection::vec(prop::array::uniform3(prop::bool::weighted(0.3)), SECONDS)), 1..4),
        // An objective's period, which may have ended or reach into the future.
        (start, length, percent) in (0..SECONDS, 1..SECONDS, 0..100_u32),
    ) {
        let flagged = |index: usize, flag: usize| {
            let (created, seconds) = &members[index];
            periods(seconds.iter().enumerate().map(|(second, it)| second >= *created && it[flag]))
        };
        let (mut log, mut queried, mut outages) = (UptimeLog::default(), Vec::new(), Spans::default());
        for (index, (created, _)) in members.iter().enumerate() {
            let id = MonitorId::from_bytes([index as u8; 16]);
            for (number, span) in flagged(index, 0).iter().enumerate() {
                let state = MarkState::Down(id, IncidentId::from_bytes([(index * SECONDS + number) as u8; 16]));
                log.take(&UptimeMark { state, from: span.from, to: Some(span.to) });
                outages.extend(flagged(index, 2).gaps(span));
            }
            for span in flagged(index, 1) {
                log.take(&UptimeMark { state: MarkState::Unevaluated(id), from: span.from, to: Some(span.to) });
            }
            queried.push((id, at(*created as u64), Evaluable::Yes));
        }
        let maintenance = |id: MonitorId| flagged(id.as_bytes()[0].into(), 2);
        let log = UptimeAt::new(&log, Cow::Owned(periods(ran.iter().copied())), at(SECONDS as u64)).excluding(&maintenance);
        let found = log.of_component(&queried, 1).unwrap();

        // The time that is down, up, in maintenance and unobserved.
        let evaluate = |members: &[(usize, Vec<[bool; 3]>)], seconds: Range<usize>| {
            let mut totals = [Duration::ZERO; 4];
            for second in seconds {
                let states = members.iter().filter(|it| second >= it.0).map(|it| match (it.1[second], ran[second]) {
                    ([true, false, false], true) => 0,
                    ([false, false, false], true) => 1,
                    ([_, _, true], _) => 2,
                    _ => 3,
                });
                totals[states.min().unwrap_or(3)] += secs(1);
            }
            totals
        };
        let expected = evaluate(&members, 0..SECONDS);
        for it in [found.daily.whole, found.daily.days[0], found.last_24_hours] {
            prop_assert_eq!(&[it.down, it.observed - it.down, it.maintenance], &expected[..3]);
        }
        let merged = found.periods.iter().map(|it| Span { from: it.first.1.from, to: it.last.1.to.unwrap() });
        prop_assert_eq!(Vec::from_iter(merged), Vec::from_iter(outages.iter()));
        prop_assert_eq!(found.daily.outages.iter().map(|it| it.down).sum::<Duration>(), outages.length());

        let copies = Vec::from_iter(queried.iter().map(|&(id, created, evaluation)| Member {
            name: Name::parse("member").unwrap(),
            history: log.history(id, created, evaluation),
            is_evaluated: true,
        }));
        let target = Target::parse(&percent.to_string()).unwrap();
        let figures = |span| ObjectiveStats::new(target, span, &Vec::from_iter(&copies), log.running_time(), at(SECONDS as u64));
        prop_assert_eq!(figures(found.daily.whole.span).uptime, found.daily.whole);

        let (end, period) = (start + length, Span { from: at(start as u64), to: at((start + length) as u64) });
        let (figures, elapsed) = (figures(period), start..end.min(SECONDS));
        let [down, up, maintenance, _] = evaluate(&members, elapsed.clone());
        let uptime = figures.uptime;
        prop_assert_eq!([uptime.down, uptime.observed, uptime.maintenance], [down, down + up, maintenance]);
        let future = secs(end.saturating_sub(SECONDS) as u64);
        let total = (down + up + future) * (100 - percent) / 100;
        let budget = figures.budget.map(|it| (it.total, it.spent));
        prop_assert_eq!(budget, (!(down + up).is_zero()).then_some((total, down)));
        if let Some(budget) = figures.budget.filter(|_| future.is_zero()) {
            prop_assert_eq!(budget.remaining().is_ok(), target.is_met(up, down + up));
        }
        let each = members.chunks(1).filter(|it| it[0].0 < end).map(|it| evaluate(it, elapsed.clone()));
        let each = Vec::from_iter(each);
        let inactive = each.iter().filter(|[down, up, ..]| (*down + *up).is_zero()).count();
        prop_assert_eq!((figures.members, figures.inactive_members), (each.len(), inactive));
        let worst = each.iter().map(|it| it[0]).max().filter(|it| !it.is_zero());
        prop_assert_eq!(figures.most_downtime.first().map(|it| it.1), worst);
        if let [(id, created, evaluation)] = queried[..] && created < period.to {
            prop_assert_eq!([uptime], log.of(id, created, evaluation, [period]));
        }
    }
}
