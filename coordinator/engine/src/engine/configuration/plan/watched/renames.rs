//! Rejects a plan that prunes a monitor or heartbeat and creates its equivalent under another name.
//!
//! The new object would have no history, routes or ping URL. The plan does not rename the old one
//! instead: unrelated jobs often have equal settings, and the pings of a retired job would keep its
//! replacement up.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::Hash;
use std::rc::Rc;

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;
use vigilmon_common::shell::shell_word;
use vigilmon_common::text::abbreviated;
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
            "target",
            plan.removed_monitors.iter().map(|it| target(it)),
            created.map(|it| target(&it.after)),
        );
        let names = input.monitors.outlines.iter().map(|it| it.name.as_deref());
        self.problems.extend(problems("monitor", names, &renames));

        let created = plan.heartbeats.iter().filter(|it| {
            it.before.is_none() && !is_restored(ObjectKind::Heartbeat, &it.after.spec.name)
        });
        let pruned = plan.removed_heartbeats.iter().map(|it| &**it).collect();
        let renames = find_heartbeat_renames(pruned, created.map(|it| &*it.after).collect());
        let names = desired.heartbeats.iter().map(|it| it.name.as_deref());
        self.problems.extend(problems("heartbeat", names, &renames));
    }
}

/// The pruned objects that a created one may replace.
struct Rename {
    /// What they have in common.
    setting: &'static str,
    old: Rc<[Name]>,
    /// Whether no other object, pruned or created, has that setting.
    is_certain: bool,
}

/// A ping token identifies a job, so only the heartbeats that share none are paired by schedule.
fn find_heartbeat_renames(
    mut pruned: Vec<&Heartbeat>,
    mut created: Vec<&Heartbeat>,
) -> BTreeMap<Name, Rename> {
    let tokens = |all: &[&Heartbeat]| {
        let of_each = all.iter().flat_map(|it| {
            let digests = it.tokens.iter().map(|token| token.digest);
            digests.map(|digest| (it.spec.name.clone(), digest))
        });
        Vec::from_iter(of_each)
    };
    let mut renames = find_renames("ping token", tokens(&pruned), tokens(&created));
    let paired = BTreeSet::from_iter(renames.values().flat_map(|it| &*it.old));
    pruned.retain(|it| !paired.contains(&it.spec.name));
    created.retain(|it| !renames.contains_key(&it.spec.name));
    let schedule = |it: &Heartbeat| (it.spec.name.clone(), it.spec.schedule.to_string());
    let [pruned, created] = [pruned, created].map(|all| all.into_iter().map(schedule));
    renames.extend(find_renames("schedule", pruned, created));
    renames
}

/// Finds, by name, the created objects that have the key of a pruned one.
fn find_renames<K: Eq + Hash>(
    setting: &'static str,
    pruned: impl IntoIterator<Item = (Name, K)>,
    created: impl IntoIterator<Item = (Name, K)>,
) -> BTreeMap<Name, Rename> {
    let mut by_key: HashMap<K, (Vec<Name>, Vec<Name>)> = HashMap::new();
    for (name, key) in pruned {
        by_key.entry(key).or_default().0.push(name);
    }
    if by_key.is_empty() {
        return BTreeMap::new();
    }
    for (name, key) in created {
        by_key.entry(key).and_modify(|(_, new)| new.push(name));
    }
    let renames = by_key.into_values().flat_map(|(old, new)| {
        let is_certain = old.len() == 1 && new.len() == 1;
        let old = Rc::from(old);
        new.into_iter().map(move |name| {
            let rename = Rename {
                setting,
                old: Rc::clone(&old),
                is_certain,
            };
            (name, rename)
        })
    });
    renames.collect()
}

/// One problem for each rename. `names` are those of the definitions, in their order.
fn problems<'a>(
    kind: &str,
    names: impl Iterator<Item = Option<&'a str>>,
    renames: &BTreeMap<Name, Rename>,
) -> Problems {
    let mut problems = Problems::none();
    for (index, name) in names.enumerate() {
        let name = name.and_then(|it| Name::parse(it).ok());
        let Some((new, rename)) = name.and_then(|it| renames.get_key_value(&it)) else {
            continue;
        };
        let quoted = Vec::from_iter(rename.old.iter().map(|it| format!("`{it}`")));
        let listed = abbreviated(quoted.iter().map(String::as_str));
        let its = if quoted.len() == 1 { "its" } else { "their" };
        let message = format!(
            "`{new}` has the same {} as {listed}, which would be pruned with {its} history and routes",
            rename.setting
        );
        // A wrong pair would report the failures of one job under the name of another.
        let [old, new] = match rename.is_certain {
            true => [&rename.old[0], new].map(|it| shell_word(it.as_str()).to_string()),
            false => ["OLD", "NEW"].map(str::to_owned),
        };
        let remedy = format!(
            "to rename it, first run `vigilmon {kind} edit {old} --rename {new}`; \
             to replace it, first run `vigilmon {kind} remove {old}`"
        );
        problems.add(format!("{kind}s[{index}].name"), message, remedy);
    }
    problems
}
