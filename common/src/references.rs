//! Keeps references to monitors, heartbeats and channels valid when they are renamed or removed.
//!
//! | Reference | Stored as | Rename | Removal |
//! |---|---|---|---|
//! | Route or silence to monitor | Name | Rewritten | Dropped, unless no other monitor remains |
//! | Status page to monitor | ID | Unaffected | Dropped |
//! | Dependent to parent | ID | Unaffected | Dropped |
//! | Silence to channel | ID | Unaffected | Dropped; the silence ends with its last channel |
//! | Route, step, `notify` or fallback to channel | ID | Unaffected | Rejected ([`channel_users`]) |
//! | Rotation or unexpired override to channel | ID | Unaffected | Rejected |
//!
//! An empty matcher matches everything, so a removal never empties one. The last names stay, and
//! match nothing until a monitor or heartbeat has one of them again.
//!
//! A removal records what it drops, so that [`restore`] can add it again.
//!
//! The caller commits the [`Updates`] together with the edit. To add a kind of referrer, add it to
//! [`Referrers`] and [`Updates`], and implement `Referrer` for it.

use std::collections::{BTreeMap, HashSet};
use std::hash::Hash;
use std::sync::Arc;

use vigilmon_model::id::{ChannelId, MonitorId};
use vigilmon_model::monitor::Monitor;
use vigilmon_model::name::Name;
use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use crate::heartbeat::Heartbeat;
use crate::notify::channel::{Channel, Route};
use crate::notify::route::RouteNames;
use crate::rotation::Overrides;
use crate::silence::Silence;
use crate::status_page::StatusPage;

pub mod restore;

/// The most objects that a note or warning lists by name.
const NAMED_MAX: usize = 10;

/// An edit that can invalidate references.
#[derive(Clone, Debug)]
pub enum Edit {
    Rename {
        from: Name,
        to: Name,
    },
    /// Monitors and heartbeats are removed.
    Remove(BTreeMap<MonitorId, Name>),
    RemoveChannel(ChannelId),
}

/// The objects whose references follow an [`Edit`].
pub struct Referrers<'a> {
    pub routes: Vec<&'a Route>,
    /// All silences, including those that have ended.
    pub silences: &'a [Silence],
    pub status_pages: Vec<&'a StatusPage>,
    /// At least the monitors that depend directly on a removed monitor or heartbeat.
    pub monitors: Vec<&'a Arc<Monitor>>,
    /// At least the heartbeats that depend directly on a removed monitor or heartbeat.
    pub heartbeats: Vec<&'a Arc<Heartbeat>>,
    /// Whether a monitor or heartbeat has this name, ignoring the edit.
    pub exists: &'a dyn Fn(&Name) -> bool,
}

/// The objects that an [`Edit`] affects.
#[derive(Clone, Debug, Default)]
pub struct Updates {
    /// The routes to save.
    pub routes: Vec<Route>,
    /// The silences to save.
    pub silences: Vec<Silence>,
    /// The status pages to save.
    pub status_pages: Vec<StatusPage>,
    /// The monitors to save, which lose a parent.
    pub monitors: Vec<Arc<Monitor>>,
    /// The heartbeats to save, which lose a parent.
    pub heartbeats: Vec<Arc<Heartbeat>>,
    /// One sentence for users about each object that a removal affects.
    pub notes: Vec<String>,
    /// For each removed parent, one sentence for users about the dependents that lose it.
    pub warnings: BTreeMap<Name, String>,
}

impl Updates {
    /// Adds updates that were computed after these. They replace those of the same objects.
    pub fn merge(&mut self, later: Self) {
        fn merge<T, K: Eq + Hash>(all: &mut Vec<T>, later: Vec<T>, id: impl Fn(&T) -> K) {
            let replaced: HashSet<K> = later.iter().map(&id).collect();
            all.retain(|it| !replaced.contains(&id(it)));
            all.extend(later);
        }
        merge(&mut self.routes, later.routes, |it| it.id);
        merge(&mut self.silences, later.silences, |it| it.id);
        merge(&mut self.status_pages, later.status_pages, |it| it.id);
        merge(&mut self.monitors, later.monitors, |it| it.id);
        merge(&mut self.heartbeats, later.heartbeats, |it| it.id);
        self.notes.extend(later.notes);
        self.warnings.extend(later.warnings);
    }
}

impl Referrers<'_> {
    /// Returns the updates that keep all references valid after `edit`.
    #[must_use]
    pub fn follow(&self, edit: &Edit, now: Time) -> Updates {
        let context = Context {
            edit,
            exists: self.exists,
            now,
        };
        let mut notes = Vec::new();
        let mut updates = Updates {
            routes: context.update(self.routes.iter().copied(), &mut notes),
            silences: context.update(self.silences.iter(), &mut notes),
            status_pages: context.update(self.status_pages.iter().copied(), &mut notes),
            notes,
            ..Updates::default()
        };
        if let Edit::Remove(removed) = edit {
            self.drop_parents(removed, now, &mut updates);
        }
        updates
    }

    /// Adds one warning per removed parent, because it can have thousands of dependents.
    fn drop_parents(&self, removed: &BTreeMap<MonitorId, Name>, now: Time, updates: &mut Updates) {
        let mut dependents: BTreeMap<&Name, Vec<Name>> = BTreeMap::new();
        let mut remaining = |id: MonitorId, name: &Name, parents: &[MonitorId]| {
            if removed.contains_key(&id) {
                return None;
            }
            let mut kept = Vec::new();
            for parent in parents {
                match removed.get(parent) {
                    Some(lost) => dependents.entry(lost).or_default().push(name.clone()),
                    None => kept.push(*parent),
                }
            }
            (kept.len() < parents.len()).then_some(kept)
        };
        for one in &self.monitors {
            if let Some(parents) = remaining(one.id, &one.spec.name, &one.spec.depends_on) {
                let mut saved = one.saved_again(now);
                saved.spec.depends_on = parents;
                updates.monitors.push(Arc::new(saved));
            }
        }
        for one in &self.heartbeats {
            if let Some(parents) = remaining(one.id, &one.spec.name, &one.spec.depends_on) {
                let mut saved = one.saved_again(now);
                saved.spec.depends_on = parents;
                updates.heartbeats.push(Arc::new(saved));
            }
        }
        for (parent, names) in dependents {
            let warning = lost_parent_warning(parent, names);
            updates.warnings.insert(parent.clone(), warning);
        }
    }
}

fn lost_parent_warning(parent: &Name, mut dependents: Vec<Name>) -> String {
    dependents.sort();
    let list = name_list(&dependents);
    match dependents.len() {
        1 => format!("{list} no longer depends on {parent}"),
        _ => format!("{list} no longer depend on {parent}"),
    }
}

/// Lists the first ten names, and counts the others.
#[must_use]
pub fn name_list(names: &[impl ToString]) -> String {
    let named = names.iter().take(NAMED_MAX).map(ToString::to_string);
    let list = named.collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMED_MAX) {
        0 => list,
        others => format!("{list} and {}", pluralize(others, "other")),
    }
}

/// Describes the objects that deliver to a channel. `monitors` has the names of the monitors that
/// do. Any of them prevents its removal, because dropping the reference would lose notifications.
pub fn channel_users<'a>(
    id: ChannelId,
    routes: impl Iterator<Item = &'a Route>,
    monitors: impl Iterator<Item = &'a Name>,
    heartbeats: impl Iterator<Item = &'a Arc<Heartbeat>>,
    channels: impl Iterator<Item = &'a Channel>,
) -> Vec<String> {
    let routes = routes.filter(|r| r.to.contains(&id) || r.then.iter().any(|s| s.to.contains(&id)));
    let heartbeats = heartbeats.filter(|h| h.spec.notify.contains(&id));
    let channels = channels.filter_map(|c| match c.kind.rotation() {
        Some(rotation) => rotation
            .refers_to(id)
            .then(|| format!("rotation `{}`", c.name)),
        None => (c.fallback == Some(id)).then(|| format!("channel `{}`", c.name)),
    });
    routes
        .map(|r| format!("route `{}`", r.name))
        .chain(monitors.map(|name| format!("monitor `{name}`")))
        .chain(heartbeats.map(|h| format!("heartbeat `{}`", h.spec.name)))
        .chain(channels)
        .collect()
}

/// Describes the unexpired overrides that deliver to a channel. They also prevent its removal.
#[must_use]
pub fn override_users(
    id: ChannelId,
    channels: &BTreeMap<ChannelId, Channel>,
    overrides: &BTreeMap<ChannelId, Overrides>,
    now: Time,
) -> Vec<String> {
    let mut users = Vec::new();
    for (rotation, overrides) in overrides {
        let Some(rotation) = channels.get(rotation).filter(|c| c.kind.is_rotation()) else {
            continue;
        };
        let uses = overrides.unexpired(now).filter(|it| it.to.contains(&id));
        users.extend(uses.map(|it| format!("override {} of rotation `{}`", it.id, rotation.name)));
    }
    users
}

/// Also resolves the names that a stored route already has, so that the route can be edited after
/// its monitors were removed.
pub struct WithStoredNames<'a, N> {
    /// The objects that exist.
    pub names: &'a N,
    /// The route's monitor matcher.
    pub stored: &'a [Name],
    /// The labels that it requires.
    pub labels: BTreeMap<String, String>,
}

impl<N: RouteNames> RouteNames for WithStoredNames<'_, N> {
    fn monitor(&self, reference: &str) -> Option<Name> {
        let stored = || {
            Name::parse(reference)
                .ok()
                .filter(|name| self.stored.contains(name))
        };
        self.names.monitor(reference).or_else(stored)
    }

    fn channel(&self, reference: &str) -> Option<ChannelId> {
        self.names.channel(reference)
    }

    fn is_rotation(&self, channel: ChannelId) -> bool {
        self.names.is_rotation(channel)
    }

    fn stored_labels(&self) -> BTreeMap<String, String> {
        self.labels.clone()
    }
}

/// Returns the part of a matcher that exists, or `None` if the matcher can no longer match.
pub fn existing<T: Clone>(matcher: &[T], exists: impl Fn(&T) -> bool) -> Option<Vec<T>> {
    let remaining: Vec<T> = matcher.iter().filter(|one| exists(one)).cloned().collect();
    (matcher.is_empty() || !remaining.is_empty()).then_some(remaining)
}

struct Context<'a> {
    edit: &'a Edit,
    exists: &'a dyn Fn(&Name) -> bool,
    now: Time,
}

trait Referrer: Clone + PartialEq {
    /// Updates the references. Returns a note if a removal affects the object.
    fn follow(&mut self, context: &Context<'_>) -> Option<String>;

    /// Invalidates etags, so that a form that was opened earlier cannot restore the old references.
    fn bump_version(&mut self) {}
}

impl Context<'_> {
    fn update<'a, T: Referrer + 'a>(
        &self,
        objects: impl Iterator<Item = &'a T>,
        notes: &mut Vec<String>,
    ) -> Vec<T> {
        let mut changed = Vec::new();
        for before in objects {
            let mut after = before.clone();
            notes.extend(after.follow(self));
            if after != *before {
                after.bump_version();
                changed.push(after);
            }
        }
        changed
    }

    /// Updates a monitor matcher. Returns the effect of a removal.
    fn update_matcher(&self, matcher: &mut Vec<Name>) -> Option<String> {
        match self.edit {
            Edit::Rename { from, to } => {
                if matcher.contains(from) {
                    // The new name may remain from a removed monitor.
                    matcher.retain(|name| name != to);
                    for name in matcher.iter_mut().filter(|name| *name == from) {
                        name.clone_from(to);
                    }
                }
                None
            }
            Edit::Remove(removed) => {
                let is_removed = |name: &Name| removed.values().any(|one| one == name);
                let lost = matcher.iter().filter(|name| is_removed(name));
                let lost = lost.map(Name::as_str).collect::<Vec<_>>().join(", ");
                if lost.is_empty() {
                    return None;
                }
                if matcher
                    .iter()
                    .any(|name| (self.exists)(name) && !is_removed(name))
                {
                    matcher.retain(|name| !is_removed(name));
                    Some(format!("no longer matches {lost}"))
                } else {
                    Some(format!("matches nothing without {lost}; edit or remove it"))
                }
            }
            Edit::RemoveChannel(_) => None,
        }
    }
}

impl Referrer for Route {
    fn follow(&mut self, context: &Context<'_>) -> Option<String> {
        let effect = context.update_matcher(&mut self.monitors)?;
        Some(format!("route {} {effect}", self.name))
    }

    fn bump_version(&mut self) {
        self.version += 1;
    }
}

impl Referrer for Silence {
    fn follow(&mut self, context: &Context<'_>) -> Option<String> {
        // A past silence still determines the escalation delays of open incidents.
        if !matches!(context.edit, Edit::Rename { .. }) && self.is_over(context.now) {
            return None;
        }
        let effect = match context.edit {
            Edit::Rename { .. } | Edit::Remove(_) => context.update_matcher(&mut self.monitors)?,
            Edit::RemoveChannel(id) if !self.channels.contains(id) => return None,
            Edit::RemoveChannel(id) if self.channels == [*id] => {
                // A new channel has a new ID, so this silence could never match again.
                self.ended_at = Some(context.now);
                "ended, because it applied only to this channel".to_owned()
            }
            Edit::RemoveChannel(id) => {
                self.channels.retain(|channel| channel != id);
                "no longer applies to this channel".to_owned()
            }
        };
        Some(format!("{} {} {effect}", self.kind(), self.name()))
    }
}

impl Referrer for StatusPage {
    fn follow(&mut self, context: &Context<'_>) -> Option<String> {
        let Edit::Remove(removed) = context.edit else {
            return None;
        };
        let lost = self
            .entries
            .iter()
            .filter_map(|entry| removed.get(&entry.watched));
        let mut seen = HashSet::new();
        let mut lost: Vec<_> = lost
            .map(Name::to_string)
            .filter(|it| seen.insert(it.clone()))
            .collect();
        if lost.is_empty() {
            return None;
        }
        let components = self.remove_deleted(|id| removed.contains_key(id));
        lost.extend(
            components
                .iter()
                .map(|name| format!("the entire component {name}")),
        );
        let lost = lost.join(", ");
        Some(match self.entries.is_empty() {
            true => format!(
                "status page {} is empty without {lost}; edit or remove it",
                self.slug
            ),
            false => format!("status page {} no longer shows {lost}", self.slug),
        })
    }

    fn bump_version(&mut self) {
        self.version += 1;
    }
}

#[cfg(test)]
mod tests;
