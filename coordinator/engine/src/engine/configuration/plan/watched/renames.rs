//! Rejects a plan that prunes a monitor or heartbeat and creates its equivalent under another name.
//!
//! The new object would have no history, routes or ping URL. The plan does not rename the old one
//! instead: unrelated jobs often have equal settings, and the pings of a retired job would keep its
//! replacement up.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;
use vigilmon_common::shell::shell_word;
use vigilmon_store::undo::ObjectKind;

use crate::engine::configuration::DesiredConfiguration;
use crate::engine::configuration::plan::Planner;

impl Planner<'_> {
    pub(super) fn reject_renames(&mut self, desired: &DesiredConfiguration) {
        let (plan, input) = (&self.out, self.input);
        let is_restored = |kind, name: &Name| input.extras.restored(kind, name.as_str()).is_some();

        let target = |it: &CompactMonitor| {
            let hash = it.spec.kind.expand().target_hash(it.spec.invert);
            (it.spec.name.clone(), hash)
        };
        let created = plan.monitors.iter().filter(|it| {
            it.before.is_none() && !is_restored(ObjectKind::Monitor, &it.after.spec.name)
        });
        let renames = find_renames(
            plan.removed_monitors.iter().map(|it| target(it)),
            created.map(|it| target(&it.after)),
        );
        let names = input.monitors.outlines.iter().map(|it| it.name.as_deref());
        self.problems
            .extend(problems("monitor", "target", names, &renames));

        let schedule = |it: &Heartbeat| (it.spec.name.clone(), it.spec.schedule.to_string());
        let created = plan.heartbeats.iter().filter(|it| {
            it.before.is_none() && !is_restored(ObjectKind::Heartbeat, &it.after.spec.name)
        });
        let renames = find_renames(
            plan.removed_heartbeats.iter().map(|it| schedule(it)),
            created.map(|it| schedule(&it.after)),
        );
        let names = desired.heartbeats.iter().map(|it| it.name.as_deref());
        self.problems
            .extend(problems("heartbeat", "schedule", names, &renames));
    }
}

/// Maps the name of each created object to that of the first pruned one with the same key.
fn find_renames<K: Eq + Hash>(
    pruned: impl Iterator<Item = (Name, K)>,
    created: impl Iterator<Item = (Name, K)>,
) -> BTreeMap<Name, Name> {
    let mut by_key = HashMap::new();
    for (name, key) in pruned {
        by_key.entry(key).or_insert(name);
    }
    if by_key.is_empty() {
        return BTreeMap::new();
    }
    created
        .filter_map(|(name, key)| Some((name, by_key.get(&key)?.clone())))
        .collect()
}

/// One problem for each rename. `names` are those of the definitions, in their order.
fn problems<'a>(
    kind: &str,
    setting: &str,
    names: impl Iterator<Item = Option<&'a str>>,
    renames: &BTreeMap<Name, Name>,
) -> Problems {
    let mut problems = Problems::none();
    for (index, name) in names.enumerate() {
        let name = name.and_then(|it| Name::parse(it).ok());
        let Some((new, old)) = name.and_then(|it| renames.get_key_value(&it)) else {
            continue;
        };
        let message = format!(
            "`{new}` has the same {setting} as `{old}`, which would be pruned with its history and routes"
        );
        let (new, old) = (shell_word(new.as_str()), shell_word(old.as_str()));
        let remedy = format!(
            "to rename it, first run `vigilmon {kind} edit {old} --rename {new}`; \
             to replace it, first run `vigilmon {kind} remove {old}`"
        );
        problems.add(format!("{kind}s[{index}].name"), message, remedy);
    }
    problems
}
