//! Decides which definitions to apply and which stored monitors no object defines. It performs no
//! I/O.

mod accounting;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

use vigilmon_proto::keys::without_flags;
use vigilmon_proto::limits::CONFIGURATION_MAX;
use vigilmon_proto::v1;

use super::health::Heartbeat;
use super::mapping::{Definition, Desired, Owner};

/// The maximum size of all definitions. The rest of a request is far smaller than the difference.
const BYTES_MAX: usize = CONFIGURATION_MAX - 16 * 1024;

/// A monitor or heartbeat that has this source's labels.
#[derive(Debug)]
pub(super) struct Stored {
    pub(super) id: String,
    pub(super) etag: String,
    pub(super) owner: Owner,
    /// `None` for a monitor.
    pub(super) heartbeat: Option<Box<Heartbeat>>,
}

impl Stored {
    pub(super) fn is_heartbeat(&self) -> bool {
        self.heartbeat.is_some()
    }

    /// Whether a definition with its name may update or replace it. A replacement loses the history
    /// and any open incident, so another object must wait for the removal.
    fn accepts(&self, definition: &Definition) -> bool {
        self.is_heartbeat() == definition.is_heartbeat || self.owner == definition.owner
    }
}

/// By name.
pub(super) type Inventory = BTreeMap<String, Stored>;

/// Narrows the desired definitions down to those that the coordinator accepts.
pub(super) struct Selection<'a> {
    desired: &'a Desired,
    stored: &'a Inventory,
    /// Whether heartbeats may change.
    heartbeats: bool,
    invalid: HashSet<&'a Owner>,
    /// The objects that have an outage. None of their monitors is removed or replaced.
    failing: HashSet<&'a Owner>,
    /// The names of monitors and heartbeats that this source does not manage.
    foreign: HashSet<&'a str>,
    /// The objects that define a name that is in use. None of their monitors is removed.
    conflicting: HashSet<&'a Owner>,
    /// Valid definitions whose stored counterpart has the other type, and must be removed first.
    pub(super) replacing: BTreeMap<&'a str, &'a Definition>,
    /// The number of monitors that the project's quota still allows, once it has been reached.
    pub(super) room: Option<usize>,
    pub(super) problems: BTreeSet<String>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(desired: &'a Desired, stored: &'a Inventory, heartbeats: bool) -> Self {
        let mut selection = Self {
            desired,
            stored,
            heartbeats,
            invalid: HashSet::new(),
            failing: desired.failing.iter().collect(),
            foreign: HashSet::new(),
            conflicting: HashSet::new(),
            replacing: BTreeMap::new(),
            room: None,
            problems: BTreeSet::new(),
        };
        for (owner, problem) in &desired.invalid {
            selection.reject(owner, problem);
        }
        // A request that is too large would block all objects.
        let size = |it: &Definition| it.encoded.len();
        let mut by_size: Vec<&Definition> = desired.definitions.iter().collect();
        let mut total: usize = desired.definitions.iter().map(size).sum();
        if total > BYTES_MAX {
            by_size.sort_by_key(|it| size(it));
        }
        while total > BYTES_MAX
            && let Some(largest) = by_size.pop()
        {
            total -= size(largest);
            let problem = "the configuration is too large; split it between several sources";
            selection.reject(&largest.owner, problem);
        }
        selection
    }

    /// The definition with the highest precedence for each name, monitors first.
    pub(super) fn chosen(&self) -> Vec<&'a Definition> {
        let mut names = HashSet::new();
        let mut room = self.room.unwrap_or(usize::MAX);
        let mut chosen = Vec::new();
        for one in &self.desired.definitions {
            let stored = self.stored.get(&one.name);
            let applies = match stored {
                Some(stored) if self.is_frozen(stored) || !stored.accepts(one) => false,
                Some(stored) if stored.is_heartbeat() == one.is_heartbeat => true,
                Some(_) => one.may_create() && !self.failing.contains(&one.owner),
                None => one.may_create() && !self.foreign.contains(&*one.name),
            };
            if !applies || self.invalid.contains(&one.owner) || !names.insert(&one.name) {
                continue;
            }
            if self.replacing.contains_key(&*one.name) || stored.is_none() && room == 0 {
                continue;
            }
            room -= usize::from(stored.is_none());
            chosen.push(one);
        }
        chosen.sort_by_key(|one| one.is_heartbeat);
        chosen
    }

    /// Excludes the definitions that the plan rejects, or that would overwrite an unmanaged monitor.
    /// Returns whether it excluded any.
    pub(super) fn exclude(&mut self, chosen: &[&'a Definition], plan: &v1::PlanResponse) -> bool {
        let (monitors, heartbeats) = chosen.split_at(chosen.partition_point(|it| !it.is_heartbeat));
        let mut excluded = false;
        for problem in &plan.problems {
            let find = || {
                let (list, rest) = problem.field.split_once('[')?;
                let (index, key) = rest.split_once(']')?;
                let list = if list == "monitors" {
                    monitors
                } else {
                    heartbeats
                };
                let one = *list.get(index.parse::<usize>().ok()?)?;
                Some((one, key.trim_start_matches('.')))
            };
            let Some((one, key)) = find() else { continue };
            excluded = true;
            let stored = self.stored.get(&one.name);
            if key == "name" && stored.is_some_and(|it| it.is_heartbeat() != one.is_heartbeat) {
                self.replacing.insert(&one.name, one);
            } else {
                let problem = format!("{}: {}", one.field(key), describe(problem));
                self.reject(&one.owner, &problem);
            }
        }
        self.replacing
            .retain(|_, one| !self.invalid.contains(&one.owner));
        let steps = plan.steps.iter();
        let updates = steps.filter(|step| step.action() == v1::ConfigAction::Update);
        let foreign = updates.filter(|step| !self.stored.contains_key(&step.name));
        let foreign: HashSet<&String> = foreign.map(|step| &step.name).collect();
        for one in chosen
            .iter()
            .copied()
            .filter(|it| foreign.contains(&it.name))
        {
            excluded = true;
            self.foreign.insert(&one.name);
        }
        excluded
    }

    /// Reports the definitions whose name belongs to an unmanaged monitor or to another target.
    pub(super) fn find_conflicts(&mut self, chosen: &[&'a Definition]) {
        let winners: HashMap<_, _> = chosen.iter().map(|&it| (&it.name, it)).collect();
        for one in &self.desired.definitions {
            let (owner, name) = (&one.owner, &one.name);
            let stored = self.stored.get(name).filter(|it| !it.accepts(one));
            let belongs = |owner: &Owner| format!("belongs to {owner}");
            let (is_heartbeat, reason) = match (winners.get(name), stored) {
                _ if self.invalid.contains(owner) => continue,
                (Some(it), _) if !it.covers(one) => (it.is_heartbeat, belongs(&it.owner)),
                (None, Some(it)) => (it.is_heartbeat(), belongs(&it.owner)),
                (None, None) if self.foreign.contains(&**name) => {
                    (one.is_heartbeat, "is not managed by this source".to_owned())
                }
                _ => continue,
            };
            let kind = if is_heartbeat { "heartbeat" } else { "monitor" };
            self.conflicting.insert(owner);
            self.problems.insert(format!(
                "{owner}: {kind} `{name}` already exists and {reason}; use a unique vigilmon.name"
            ));
        }
    }

    /// The stored monitors that no object defines, and whether their object opted out.
    pub(super) fn undefined(&self) -> Vec<(&'a str, bool)> {
        let definitions = self.desired.definitions.iter();
        let accepted =
            |one: &&Definition| self.stored.get(&one.name).is_some_and(|it| it.accepts(one));
        let names = definitions.filter(accepted).map(|one| &one.name);
        let defined: HashSet<&String> = names.chain(&self.desired.retained).collect();
        let disabled: HashSet<&Owner> = self.desired.disabled.iter().collect();
        let stored = self.stored.iter();
        stored
            .filter(|(name, it)| !defined.contains(name) && !self.is_frozen(it))
            .filter(|(_, it)| !self.conflicting.contains(&it.owner))
            .filter(|(_, it)| !self.failing.contains(&it.owner))
            .map(|(name, it)| (name.as_str(), disabled.contains(&it.owner)))
            .collect()
    }

    fn reject(&mut self, owner: &'a Owner, problem: &str) {
        self.invalid.insert(owner);
        self.problems.insert(format!("{owner}: {problem}"));
    }

    /// Whether it must be neither updated nor removed.
    fn is_frozen(&self, stored: &Stored) -> bool {
        self.invalid.contains(&stored.owner) || stored.is_heartbeat() && !self.heartbeats
    }
}

/// The time since which each stored monitor has been undefined, and whether it is a heartbeat. It is
/// kept only in memory, so a restart can delay a removal but never hasten it.
#[derive(Default)]
pub(super) struct Absences(HashMap<String, (Instant, bool)>);

impl Absences {
    /// Ends the absence of the defined names, even if the rest of the pass fails.
    pub(super) fn observe(&mut self, desired: &Desired) {
        for one in &desired.definitions {
            let absence = self.0.get(&one.name);
            if absence.is_some_and(|&(_, is_heartbeat)| is_heartbeat == one.is_heartbeat) {
                self.0.remove(&one.name);
            }
        }
    }

    /// Records the result of [`Selection::undefined`], and returns the names to remove now.
    pub(super) fn expired<'a>(
        &mut self,
        undefined: &[(&'a str, bool)],
        stored: &Inventory,
        grace: Duration,
        now: Instant,
    ) -> Vec<&'a str> {
        let earlier = std::mem::take(&mut self.0);
        let mut expired = Vec::new();
        for &(name, is_disabled) in undefined {
            let since = earlier.get(name).map_or(now, |&(since, _)| since);
            self.0
                .insert(name.to_owned(), (since, stored[name].is_heartbeat()));
            if is_disabled || now.duration_since(since) >= grace {
                expired.push(name);
            }
        }
        expired
    }
}

pub(super) fn describe(problem: &v1::ConfigProblem) -> String {
    match problem.remedy.as_str() {
        "" => problem.message.clone(),
        remedy => format!("{}; {}", problem.message, without_flags(remedy)),
    }
}
