//! The examples of `docs/monitoring/quorum-and-incidents.md` and
//! `docs/reference/incident-rules.md`.

use vigilmon_model::duration::parse;

use super::*;

const PAGES: [&str; 2] = [
    include_str!("../../../../docs/monitoring/quorum-and-incidents.md"),
    include_str!("../../../../docs/reference/incident-rules.md"),
];

/// Returns the rows of each code block with this tag, split into words and without the header.
fn examples(tag: &str) -> Vec<Vec<Vec<&'static str>>> {
    let blocks = PAGES.into_iter().flat_map(|page| page.split("```"));
    let rows = |block: &'static str| {
        block
            .lines()
            .skip(2)
            .map(|row| row.split_whitespace().collect())
            .collect()
    };
    let found: Vec<_> = blocks
        .filter(|block| block.starts_with(tag))
        .map(rows)
        .collect();
    assert!(!found.is_empty());
    found
}

fn describe_transition(effect: Effect) -> Option<String> {
    let Effect::Transition(incident) = effect else {
        return None;
    };
    Some(
        match (incident.transitions.last()?.kind, incident.resolution) {
            (_, Some(resolution)) => resolution.to_string(),
            (TransitionKind::Opened, None) => format!("opened {}", incident.scope),
            (kind, None) => kind.to_string(),
        },
    )
}

#[test]
fn the_documented_timelines_are_accurate() {
    for rows in examples("timeline") {
        let mut world = World::up(monitor(3));
        for row in rows {
            let reporting = row[1..4]
                .iter()
                .enumerate()
                .filter(|(_, word)| **word != "-");
            let outcomes: Vec<_> = reporting
                .map(|(r, word)| (r, if *word == "up" { Outcome::Up } else { down() }))
                .collect();
            world.advance_with_regions(parse(row[0]).unwrap(), &outcomes);
            let transitions: Vec<_> = world
                .effects
                .drain(..)
                .filter_map(describe_transition)
                .collect();
            assert_eq!(
                (world.status().as_str(), transitions.join(", ")),
                (row[4], row[5..].join(" ")),
                "{row:?}"
            );
        }
    }
}

/// Otherwise, the backstop's requests would displace the confirmation checks of a starved agent.
#[test]
fn an_agent_considers_a_monitor_behind_before_the_backstop_requests_its_check() {
    for (interval, timeout) in [("1s", "1s"), ("30s", "10s"), ("5m", "1m"), ("1d", "100ms")] {
        let mut spec = monitor(1).spec;
        spec.interval = parse(interval).unwrap();
        spec.timeout = parse(timeout).unwrap();
        spec.failures = "1".parse().unwrap();
        let behind = vigilmon_model::schedule::behind_after(spec.interval, spec.timeout);
        assert!(behind < detection_bound(&spec, 1), "{interval} {timeout}");
    }
}

#[test]
fn the_documented_detection_times_are_accurate() {
    for row in examples("bounds").concat() {
        let mut spec = monitor(row[3].parse().unwrap()).spec;
        spec.interval = parse(row[0]).unwrap();
        spec.timeout = parse(row[1]).unwrap();
        spec.failures = row[2].parse().unwrap();
        assert_eq!(
            detection_bound(&spec, row[4].parse().unwrap()),
            parse(row[5]).unwrap()
        );
    }
}
