//! Plans the changes to monitors and heartbeats, which share one namespace and can be pruned by
//! label.
//!
//! A monitor cannot become a heartbeat or vice versa, because history and incidents are specific to
//! the type. The existing object must be removed first.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use vigilmon_common::dependency::{Candidates, Scope};
use vigilmon_common::fleet::pending::DefaultRegions;
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatDraft, HeartbeatSpec, slug, slug_taken};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_common::monitor::{CompactMonitor, Monitor, MonitorSpec};
use vigilmon_common::name::{Name, Region, has_labels};
use vigilmon_store::tls::client_certificate;
use vigilmon_store::undo::{ObjectKind, Version};

use super::{Channels, Planner, Save};
use crate::engine::command::Object;
use crate::engine::configuration::{Configuration, DesiredConfiguration};
use crate::engine::round_trip;

mod renames;

/// Most unknown parents for which a plan suggests a name. Each suggestion compares all names.
const SUGGESTIONS_MAX: usize = 20;

/// The monitors and heartbeats that exist after the plan. New ones get their IDs before any draft is
/// validated, so that a dependent can precede its parent.
#[derive(Debug)]
pub(super) struct Watched {
    ids: BTreeMap<Name, MonitorId>,
    names: HashMap<MonitorId, Name>,
    suggested: Cell<usize>,
}

impl Watched {
    /// The name for a name or ID.
    pub(super) fn resolve(&self, reference: &str) -> Option<Name> {
        self.name(self.find(reference)?)
    }

    pub(super) fn id(&self, name: &Name) -> Option<MonitorId> {
        self.ids.get(name).copied()
    }

    /// The scope has no graph, because [`Planner::dependencies`] validates the final one.
    pub(super) fn dependency_scope(&self) -> Scope<'_> {
        Scope {
            candidates: self,
            graph: None,
            replaces: None,
        }
    }
}

impl Candidates for Watched {
    fn find(&self, reference: &str) -> Option<MonitorId> {
        let id = reference.parse().ok();
        id.filter(|id| self.names.contains_key(id))
            .or_else(|| self.id(&Name::parse(reference).ok()?))
    }

    fn name(&self, id: MonitorId) -> Option<Name> {
        self.names.get(&id).cloned()
    }

    fn suggestions(&self) -> Vec<&Name> {
        match self.suggested.replace(self.suggested.get() + 1) {
            0..SUGGESTIONS_MAX => self.ids.keys().collect(),
            _ => Vec::new(),
        }
    }
}

/// The names seen so far, each with the object type and path of its first use.
type Seen = BTreeMap<Name, (Object, String)>;

impl Planner<'_> {
    /// Plans the monitors and heartbeats.
    pub(super) fn watched(
        &mut self,
        desired: &DesiredConfiguration,
        regions: &[Region],
        channels: &Channels,
    ) -> Watched {
        let watched = self.final_names(desired);
        let known = ValidationContext {
            dependencies: Some(watched.dependency_scope()),
            regions: Some(regions),
            channels: Some(&channels.names),
            addresses: None,
            client_certificates: Some(client_certificate::check),
        };
        let mut seen = Seen::new();
        self.monitors(desired, &known, &watched, &mut seen);
        self.heartbeats(desired, &known, &watched, &mut seen);
        self.slugs(&desired.heartbeats);
        if desired.prune.is_some() {
            self.reject_renames(desired);
        }
        watched
    }

    /// Plans the removals, and assigns IDs to the new names.
    fn final_names(&mut self, desired: &DesiredConfiguration) -> Watched {
        let monitors = self.input.monitors.outlines.iter().map(|it| &it.name);
        let listed: BTreeSet<Name> = monitors
            .chain(desired.heartbeats.iter().map(|draft| &draft.name))
            .filter_map(|name| Name::parse(name.as_deref()?).ok())
            .collect();
        self.remove(desired.prune.as_ref(), &listed);
        let stored = self.input.current.watched_names().into_iter();
        let mut ids: BTreeMap<Name, MonitorId> = stored.map(|(id, name)| (name, id)).collect();
        for name in self.out.removed_names().values() {
            ids.remove(name);
        }
        for name in listed {
            let restored = |kind| self.restored(kind, name.as_str());
            let restored =
                restored(ObjectKind::Monitor).or_else(|| restored(ObjectKind::Heartbeat));
            let id = || {
                restored.map_or_else(
                    || self.new_id(MonitorId::new),
                    |it| MonitorId::from_bytes(it.id()),
                )
            };
            ids.entry(name).or_insert_with(id);
        }
        Watched {
            names: ids.iter().map(|(name, id)| (*id, name.clone())).collect(),
            ids,
            suggested: Cell::new(0),
        }
    }

    fn monitors(
        &mut self,
        desired: &DesiredConfiguration,
        known: &ValidationContext<'_>,
        watched: &Watched,
        seen: &mut Seen,
    ) {
        let existing = &self.input.current.monitors;
        let regions = known.regions.unwrap_or_default().iter().cloned();
        let (pending, established) =
            regions.partition(|it| self.input.pending_regions.contains(it));
        let defaults = DefaultRegions {
            established,
            pending,
        };
        for index in 0..self.input.monitors.outlines.len() {
            let draft = &(self.input.monitors.draft)(index);
            let path = format!("monitors[{index}]");
            self.claim_name(Object::Monitor, &path, draft.name.as_deref(), seen);
            let name = draft
                .name
                .as_deref()
                .and_then(|name| Name::parse(name).ok());
            let stored = name.and_then(|name| existing.get(&name));
            let stored = stored.map(|it| it.spec.expand());
            let stored = stored.as_ref();
            let draft = &*defaults.apply(draft, stored.map_or(&[][..], |it| &it.regions));
            let known = ValidationContext {
                addresses: self.input.addresses.of(draft),
                ..*known
            };
            let project = self.input.project;
            let checked = project.check_monitor(draft, stored, |draft| {
                let spec = draft.check_to_save(&known)?;
                if stored.is_none_or(|stored| stored.kind != spec.kind) {
                    round_trip::check(&spec.kind)?;
                }
                Ok(spec)
            });
            match checked {
                Ok(mut spec) => {
                    if let (Some(stored), None) = (stored, &draft.depends_on) {
                        spec.depends_on.clone_from(&stored.depends_on);
                    }
                    let is_edited = stored != Some(&spec);
                    self.save_monitor(spec, is_edited, desired, watched);
                }
                Err(nested) => self.add_nested_problems(&path, nested),
            }
        }
    }

    fn heartbeats(
        &mut self,
        desired: &DesiredConfiguration,
        known: &ValidationContext<'_>,
        watched: &Watched,
        seen: &mut Seen,
    ) {
        let existing = &self.input.current.heartbeats;
        for (index, draft) in desired.heartbeats.iter().enumerate() {
            let path = format!("heartbeats[{index}]");
            self.claim_name(Object::Heartbeat, &path, draft.name.as_deref(), seen);
            let name = draft.name.as_deref().and_then(|it| Name::parse(it).ok());
            let stored = name.and_then(|name| existing.get(&name));
            match draft.check_over(stored.map(|it| &it.spec), known) {
                Ok(mut spec) => {
                    if let (Some(stored), None) = (stored, &draft.depends_on) {
                        spec.depends_on.clone_from(&stored.spec.depends_on);
                    }
                    self.save_heartbeat(stored, spec, desired, watched);
                }
                Err(nested) => self.add_nested_problems(&path, nested),
            }
        }
    }

    /// Records a name, and reports a conflict with another entry or a stored object. Invalid names
    /// are left to the draft's validation.
    fn claim_name(&mut self, kind: Object, path: &str, raw_name: Option<&str>, seen: &mut Seen) {
        let Some(name) = raw_name.and_then(|raw_name| Name::parse(raw_name).ok()) else {
            return;
        };
        let field = format!("{path}.name");
        if let Some((other, first)) = seen.get(&name) {
            if *other == kind {
                return self.report_duplicate(path, name.as_str());
            }
            let message = format!("`{name}` is already used by {first}");
            let remedy = "use a name that is unique across monitors and heartbeats";
            return self.problems.add(field, message, remedy);
        }
        if let Some(other) = other_kind(self.input.current, kind, &name) {
            let (kind, other) = (kind.as_str(), other.as_str());
            let message = format!("`{name}` is an existing {other} and cannot become a {kind}");
            let remedy = format!("use a different name, or remove the {other} first");
            self.problems.add(field, message, remedy);
        }
        seen.insert(name, (kind, path.to_owned()));
    }

    /// Checks that new heartbeats have unique slugs. Existing duplicates are tolerated.
    fn slugs(&mut self, drafts: &[HeartbeatDraft]) {
        let existing = &self.input.current.heartbeats;
        let removed: BTreeSet<MonitorId> =
            self.out.removed_heartbeats.iter().map(|h| h.id).collect();
        let remaining = existing.values().filter(|h| !removed.contains(&h.id));
        let mut taken: HashMap<String, Name> = remaining
            .map(|h| (slug(h.spec.name.as_str()), h.spec.name.clone()))
            .collect();
        for (index, draft) in drafts.iter().enumerate() {
            let name = draft.name.as_deref().map(Name::parse);
            let Some(Ok(name)) =
                name.filter(|name| name.as_ref().is_ok_and(|name| !existing.contains_key(name)))
            else {
                continue;
            };
            let other = taken.entry(slug(name.as_str())).or_insert(name.clone());
            // A duplicate name has already been reported.
            if *other != name {
                let mut nested = slug_taken(name.as_str(), other.as_str());
                // Under another name, it would be a new heartbeat without its routes.
                let restored = self.restored(ObjectKind::Heartbeat, name.as_str());
                if restored.is_some() && existing.contains_key(other) {
                    nested.remedy =
                        format!("to restore `{name}`, remove heartbeat `{other}` and try again");
                }
                let path = format!("heartbeats[{index}]");
                self.problems.extend_with_prefix(&path, nested.into());
            }
        }
    }

    fn save_monitor(
        &mut self,
        spec: MonitorSpec,
        is_edited: bool,
        desired: &DesiredConfiguration,
        watched: &Watched,
    ) {
        let former = self.input.current.monitors.get(&spec.name);
        let paused = desired.paused.get(&spec.name).copied();
        let paused = paused.unwrap_or_else(|| former.is_some_and(|former| former.paused));
        if !is_edited && former.is_some_and(|former| former.paused == paused) {
            self.out.unchanged += 1;
            return;
        }
        let now = self.input.now;
        let restored = match self.restored(ObjectKind::Monitor, spec.name.as_str()) {
            Some(Version::Monitor(it)) => Some(it),
            _ => None,
        };
        let monitor = match former.or(restored) {
            Some(former) => Monitor {
                spec,
                paused,
                ..former.expand().saved_again(now)
            },
            None => Monitor {
                paused,
                project: self.input.current.project,
                ..Monitor::new(watched.ids[&spec.name], spec, now)
            },
        };
        self.out.monitors.push(Save {
            before: former.cloned(),
            after: CompactMonitor::shared(&monitor),
        });
    }

    fn save_heartbeat(
        &mut self,
        former: Option<&Arc<Heartbeat>>,
        spec: HeartbeatSpec,
        desired: &DesiredConfiguration,
        watched: &Watched,
    ) {
        let paused = desired.paused.get(&spec.name).copied();
        let token = desired.ping_tokens.get(&spec.name).cloned();
        let now = self.input.now;
        let heartbeat = match (
            former,
            self.restored(ObjectKind::Heartbeat, spec.name.as_str()),
        ) {
            (Some(former), _) => former.edited(spec, paused, token, now),
            (None, Some(Version::Heartbeat(restored))) => {
                let mut heartbeat = Heartbeat {
                    spec,
                    paused: paused.unwrap_or_default(),
                    ..restored.saved_again(now)
                };
                if let Some(token) = token.filter(|it| !restored.is_current_token(it)) {
                    heartbeat.tokens = vec![token];
                }
                Some(heartbeat)
            }
            (None, _) => {
                let token = token.unwrap_or_else(self.input.new_token);
                Some(Heartbeat {
                    paused: paused.unwrap_or_default(),
                    project: self.input.current.project,
                    ..Heartbeat::new(watched.ids[&spec.name], spec, token, now)
                })
            }
        };
        let Some(heartbeat) = heartbeat else {
            self.out.unchanged += 1;
            return;
        };
        self.out.heartbeats.push(Save {
            before: former.cloned(),
            after: Arc::new(heartbeat),
        });
    }

    /// Removes the unlisted monitors and heartbeats that have all labels of `prune`, or are removed by ID.
    fn remove(&mut self, prune: Option<&BTreeMap<String, String>>, listed: &BTreeSet<Name>) {
        if prune.is_some_and(BTreeMap::is_empty) {
            let remedy = "specify at least one label";
            self.problems
                .add("prune.labels", "no label selects what to prune", remedy);
            return;
        }
        let removals = &self.input.extras.removals;
        let is_removed = |id: &MonitorId, name: &Name, labels: &BTreeMap<String, String>| {
            (removals.contains(id) || prune.is_some_and(|it| has_labels(labels, it)))
                && !listed.contains(name)
        };
        let current = self.input.current;
        let monitors = current.monitors.values();
        let monitors = monitors.filter(|m| is_removed(&m.id, &m.spec.name, &m.spec.labels));
        self.out.removed_monitors.extend(monitors.cloned());
        let heartbeats = current.heartbeats.values();
        let heartbeats = heartbeats.filter(|h| is_removed(&h.id, &h.spec.name, &h.spec.labels));
        self.out.removed_heartbeats.extend(heartbeats.cloned());
    }
}

/// The type of the stored object with this name, if it differs from `kind`.
fn other_kind(current: &Configuration, kind: Object, name: &Name) -> Option<Object> {
    match kind {
        Object::Heartbeat => current
            .monitors
            .contains_key(name)
            .then_some(Object::Monitor),
        _ => current
            .heartbeats
            .contains_key(name)
            .then_some(Object::Heartbeat),
    }
}
