use std::assert_matches;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::name::Name;
use crate::problem::Problems;

fn id(number: usize) -> MonitorId {
    MonitorId::from_bytes((number as u128 + 1).to_be_bytes())
}

fn ids(numbers: impl IntoIterator<Item = usize>) -> Vec<MonitorId> {
    numbers.into_iter().map(id).collect()
}

/// Each number depends on the previous one.
fn chain(graph: &mut Graph, numbers: std::ops::Range<usize>) {
    for number in numbers.skip(1) {
        graph.set(id(number), &[id(number - 1)]);
    }
}

/// Monitors that are named `m0`, `m1` and so on.
#[derive(Debug)]
struct Numbered(Vec<Name>);

impl Candidates for Numbered {
    fn find(&self, reference: &str) -> Option<MonitorId> {
        let mut names = self.0.iter();
        names.position(|name| name.as_str() == reference).map(id)
    }

    fn name(&self, monitor_id: MonitorId) -> Option<Name> {
        let number = (0..self.0.len()).find(|number| id(*number) == monitor_id)?;
        Some(self.0[number].clone())
    }

    fn suggestions(&self) -> Vec<&Name> {
        self.0.iter().collect()
    }
}

fn check(graph: &Graph, own: &str, references: &[&str]) -> Result<Vec<MonitorId>, String> {
    let names = (0..20).map(|number| Name::parse(&format!("m{number}")).unwrap());
    let candidates = Numbered(names.collect());
    let scope = Scope {
        candidates: &candidates,
        graph: Some(graph),
        replaces: candidates.find(own),
    };
    let references: Vec<String> = references.iter().map(|text| (*text).to_owned()).collect();
    let (own, mut problems) = (Name::parse(own).unwrap(), Problems::none());
    let parents = check_parents(&references, Some(&own), Some(scope), &mut problems);
    problems.or(parents).map_err(|all| all.to_string())
}

#[test]
fn a_diamond_lists_each_relative_once_and_nearest_first() {
    let mut graph = Graph::default();
    graph.set(id(1), &ids([0]));
    graph.set(id(2), &ids([0]));
    graph.set(id(3), &ids([2, 1]));
    assert_eq!(graph.ancestors(id(3)), ids([2, 1, 0]));
    assert_eq!(graph.dependents(id(0)), ids([1, 2, 3]));
    let counts = |graph: &Graph| [0, 1, 3].map(|it| graph.dependent_count(id(it)));
    assert_eq!(counts(&graph), [3, 1, 0]);
    let mut wide = graph.clone();
    wide.set(id(4), &ids([0]));
    assert_eq!(counts(&wide), [4, 1, 0]);
    let causes = |down: &[usize]| {
        let down = ids(down.iter().copied());
        graph.root_causes(ids([0, 3]), &|it| down.contains(&it))
    };
    assert_eq!(causes(&[0, 1, 2, 3]), BTreeMap::from([(id(3), id(0))]));
    assert_eq!(causes(&[0]), BTreeMap::from([(id(3), id(0))]));
    assert_eq!(causes(&[1]), BTreeMap::from([(id(3), id(1))]));
    assert!(causes(&[3]).is_empty());

    graph.remove(id(2));
    assert_eq!(graph.ancestors(id(3)), ids([1, 0]));
    graph.remove(id(1));
    assert_eq!(graph, Graph::default());
}

#[test]
fn duplicates_blanks_and_commas_are_accepted() {
    let parents = check(&Graph::default(), "new", &[" m2 ", "", "m1, m2,"]);
    assert_eq!(parents, Ok(ids([2, 1])));
}

#[test]
fn all_problems_of_a_list_are_reported_together() {
    let mut graph = Graph::default();
    chain(&mut graph, 0..3);
    let error = check(&graph, "m0", &["M7", "zzz", "zzz", "m2"]).unwrap_err();
    let lines: Vec<&str> = error.lines().collect();
    assert_eq!(lines.len(), 3, "{error}");
    assert!(lines[0].ends_with("`M7` does not exist; did you mean `m7`?"));
    assert!(lines[1].contains("`zzz` does not exist; check the spelling"));
    assert!(lines[2].contains("dependency cycle: m0 -> m2 -> m1 -> m0;"));
}

#[test]
fn a_monitor_cannot_depend_on_itself() {
    for name in ["m0", "new"] {
        let error = check(&Graph::default(), name, &[name]).unwrap_err();
        assert!(error.contains(&format!(": {name} -> {name};")), "{error}");
    }
}

#[test]
fn ten_parents_are_the_limit() {
    let ten = "m0,m1,m2,m3,m4,m5,m6,m7,m8,m9";
    assert!(check(&Graph::default(), "new", &[ten, ten]).is_ok());
    let error = check(&Graph::default(), "new", &[ten, "m10"]).unwrap_err();
    assert!(error.contains("too many parents (11)"), "{error}");
}

#[test]
fn eight_levels_are_the_limit_wherever_a_chain_grows() {
    let mut graph = Graph::default();
    chain(&mut graph, 0..8);
    chain(&mut graph, 10..14);
    assert!(check(&graph, "new", &["m6"]).is_ok());
    assert!(check(&graph, "m10", &["m3"]).is_ok());
    for (own, parent, shown) in [
        ("new", "m7", ": new -> m7 -> m6"),
        ("m0", "m19", "m1 -> m0 -> m19;"),
        ("m10", "m4", "m11 -> m10 -> m4"),
    ] {
        let error = check(&graph, own, &[parent]).unwrap_err();
        assert!(error.contains("more than 8 levels"), "{error}");
        assert!(error.contains(shown), "{error}");
    }
}

#[test]
fn separate_cycles_are_all_reported_even_if_one_depends_on_the_other() {
    let mut graph = Graph::default();
    graph.set(id(0), &ids([2, 1]));
    graph.set(id(1), &ids([0]));
    graph.set(id(2), &ids([3]));
    graph.set(id(3), &ids([2]));
    let expected = [
        (id(0), Violation::Cycle(ids([0, 1]))),
        (id(3), Violation::Cycle(ids([3, 2]))),
    ];
    assert_eq!(graph.violations(&ids([0, 3])), BTreeMap::from(expected));
}

/// Enumerating the 10^7 paths from each leaf, or recursing along the chain, would not finish.
#[test]
fn large_and_dense_graphs_are_validated_without_enumerating_paths() {
    let all = ids(0..10_000);
    let mut graph = Graph::default();
    for number in 10..10_000 {
        let above = (number / 10).min(7) * 10;
        graph.set(id(number), &ids(above - 10..above));
    }
    assert!(graph.violations(&all).is_empty());
    let violation = graph.check_edit(id(0), &[id(10_000)]);
    assert_matches!(violation, Some(Violation::TooDeep(_)));

    chain(&mut graph, 0..10_000);
    assert_eq!(graph.violations(&all).len(), 1);
    graph.set(id(0), &[id(9_999)]);
    let cycle = &graph.violations(&all)[&id(0)];
    let message = cycle.problem(|_| "m".to_owned()).message;
    assert!(message.ends_with("m -> (9980 more) -> m"), "{message}");
}

/// The model: follows every path, and gives up on one that exceeds the limit, as a cycle does.
fn is_valid(graph: &Graph) -> bool {
    fn fits(graph: &Graph, id: MonitorId, levels: usize) -> bool {
        let mut parents = graph.parents(id).iter();
        levels > 0 && parents.all(|parent| fits(graph, *parent, levels - 1))
    }
    graph.parents.keys().all(|id| fits(graph, *id, LEVELS_MAX))
}

fn assert_is_real(graph: &Graph, culprit: MonitorId, violation: &Violation) {
    let path = match violation {
        Violation::Cycle(cycle) => [cycle.as_slice(), &[culprit]].concat(),
        Violation::TooDeep(chain) => {
            assert_eq!(chain.len(), LEVELS_MAX + 1);
            chain.clone()
        }
    };
    assert!(path[..path.len() - 1].contains(&culprit));
    for pair in path.windows(2) {
        assert!(graph.parents(pair[0]).contains(&pair[1]), "{violation:?}");
    }
}

/// Mostly depends on a close predecessor, so that long chains form.
fn edit() -> impl Strategy<Value = (MonitorId, Vec<MonitorId>)> {
    let distance = prop_oneof![8 => Just(1usize), 1 => 0..14usize];
    (0..14usize, prop::collection::btree_set(distance, 1..3)).prop_map(|(number, distances)| {
        let parents = distances.into_iter().map(|it| (number + 14 - it) % 14);
        (id(number), ids(parents))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn validation_agrees_with_following_every_path(
        batches in prop::collection::vec(prop::collection::vec(edit(), 1..4), 1..40),
    ) {
        let mut graph = Graph::default();
        for batch in batches {
            let mut after = graph.clone();
            for (id, parents) in &batch {
                after.set(*id, parents);
            }
            let changed: Vec<MonitorId> = batch.iter().map(|(id, _)| *id).collect();
            let violations = after.violations(&changed);
            prop_assert_eq!(violations.is_empty(), is_valid(&after));
            for (culprit, violation) in &violations {
                prop_assert!(changed.contains(culprit));
                assert_is_real(&after, *culprit, violation);
            }
            if let [(id, parents)] = batch.as_slice() {
                let violation = graph.check_edit(*id, parents);
                prop_assert_eq!(violation.is_none(), violations.is_empty());
                if let Some(violation) = violation {
                    assert_is_real(&after, *id, &violation);
                }
            }
            if violations.is_empty() {
                graph = after;
            }
        }
    }
}
