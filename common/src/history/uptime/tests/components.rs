//! Compares the uptime of components with a second-by-second evaluation.

use std::borrow::Cow;

use super::*;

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
    ) {
        let flagged = |index: usize, flag: usize| {
            let (created, seconds) = &members[index];
            periods(seconds.iter().enumerate().map(|(second, it)| second >= *created && it[flag]))
        };
        let (mut log, mut queried, mut outages) = (UptimeLog::default(), Vec::new(), Spans::default());
        for (index, (created, _)) in members.iter().enumerate() {
            let id = MonitorId::from_bytes([index as u8; 16]);
            for (number, span) in flagged(index, 0).iter().enumerate() {
                let what = Marked::Down(id, IncidentId::from_bytes([(index * SECONDS + number) as u8; 16]));
                log.take(&Mark { what, from: span.from, to: Some(span.to) });
                outages.extend(flagged(index, 2).gaps(span));
            }
            for span in flagged(index, 1) {
                log.take(&Mark { what: Marked::Unjudged(id), from: span.from, to: Some(span.to) });
            }
            queried.push((id, at(*created as u64), Judged::Yes));
        }
        let maintenance = |id: MonitorId| flagged(id.as_bytes()[0].into(), 2);
        let log = UptimeAt::new(&log, Cow::Owned(periods(ran.iter().copied())), at(SECONDS as u64)).excluding(&maintenance);
        let found = log.of_component(&queried, 1).unwrap();

        let mut expected = [Duration::ZERO; 4];
        for (second, has_run) in ran.iter().enumerate() {
            let states = members.iter().filter(|it| second >= it.0).map(|it| match (it.1[second], has_run) {
                ([true, false, false], true) => 0,
                ([false, false, false], true) => 1,
                ([_, _, true], _) => 2,
                _ => 3,
            });
            expected[states.min().unwrap_or(3)] += secs(1);
        }
        for it in [found.daily.whole, found.daily.days[0], found.last_24_hours] {
            prop_assert_eq!(&[it.down, it.observed - it.down, it.maintenance], &expected[..3]);
        }
        let merged = found.periods.iter().map(|it| Span { from: it.first.1.from, to: it.last.1.to.unwrap() });
        prop_assert_eq!(Vec::from_iter(merged), Vec::from_iter(outages.iter()));
        prop_assert_eq!(found.daily.outages.iter().map(|it| it.down).sum::<Duration>(), outages.length());
    }
}
