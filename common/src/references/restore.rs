//! Records the references that a removal drops, and adds them again when the object is restored.
//!
//! They are added to the current version of each referrer, so its later edits survive. A reference
//! never narrows an empty matcher, which matches everything, and never publishes an entry that was
//! behind a password.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::Hash;
use std::sync::Arc;

use vigilmon_model::id::{ChannelId, MonitorId, RouteId, SilenceId, StatusPageId};
use vigilmon_model::name::Name;
use vigilmon_model::time::Time;

use super::{Referrers, Updates, name_list};
use crate::dependency::{Graph, PARENTS_MAX};
use crate::notify::channel::Route;
use crate::status_page::{ENTRIES_MAX, PageEntry, StatusPage};

/// The referrers that lost one object, each with the position in its list.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RemovedReferences {
    pub routes: Vec<(RouteId, usize)>,
    pub silences: Vec<(SilenceId, usize)>,
    pub dependents: Vec<(MonitorId, usize)>,
    /// The object's own entries, and the other members of a component that left with it.
    pub entries: Vec<LostEntry>,
}

/// An entry that a status page lost.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LostEntry {
    pub page: StatusPageId,
    pub position: usize,
    pub had_password: bool,
    pub entry: PageEntry,
}

impl RemovedReferences {
    /// What each `removed` monitor or heartbeat loses. `before` has the previous version of each
    /// object in `after`, in the same order.
    ///
    /// Each of the previous `routes` that lists the name counts, even if it keeps the name, because
    /// another object can take it away. A silence that keeps the name does not count, so that it stays
    /// with the monitor that it is moved to.
    #[must_use]
    pub fn of_watched<'a>(
        removed: &BTreeMap<Name, MonitorId>,
        routes: impl IntoIterator<Item = &'a Route>,
        before: &Updates,
        after: &Updates,
    ) -> HashMap<MonitorId, Self> {
        let mut all = HashMap::<MonitorId, Self>::new();
        let id = |(at, name): (usize, &Name)| Some((*removed.get(name)?, at));
        for route in routes {
            for (id, at) in route.monitors.iter().enumerate().filter_map(id) {
                all.entry(id).or_default().routes.push((route.id, at));
            }
        }
        for (before, after) in before.silences.iter().zip(&after.silences) {
            for (id, at) in dropped(&before.monitors, &after.monitors).filter_map(id) {
                all.entry(id).or_default().silences.push((before.id, at));
            }
        }
        for ((child, before), (_, after)) in parents(before).zip(parents(after)) {
            for (at, parent) in dropped(before, after) {
                all.entry(*parent).or_default().dependents.push((child, at));
            }
        }
        for (page, after) in before.status_pages.iter().zip(&after.status_pages) {
            let lost = Vec::from_iter(dropped(&page.entries, &after.entries));
            for &(position, entry) in &lost {
                let members = lost
                    .iter()
                    .filter(|(_, it)| (&it.group, &it.name) == (&entry.group, &entry.name));
                for (_, member) in members {
                    all.entry(member.watched)
                        .or_default()
                        .entries
                        .push(LostEntry {
                            page: page.id,
                            position,
                            had_password: page.password.is_some(),
                            entry: entry.clone(),
                        });
                }
            }
        }
        all
    }

    /// What a removed channel loses. `before` and `after` are as in [`Self::of_watched`].
    #[must_use]
    pub fn of_channel(before: &Updates, after: &Updates) -> Self {
        let silences = before.silences.iter().zip(&after.silences);
        let silences = silences.flat_map(|(before, after)| {
            dropped(&before.channels, &after.channels).map(|(at, _)| (before.id, at))
        });
        Self {
            silences: silences.collect(),
            ..Self::default()
        }
    }
}

fn dropped<'a, T: PartialEq>(
    before: &'a [T],
    after: &'a [T],
) -> impl Iterator<Item = (usize, &'a T)> {
    before
        .iter()
        .enumerate()
        .filter(|(_, it)| !after.contains(it))
}

fn parents(updates: &Updates) -> impl Iterator<Item = (MonitorId, &[MonitorId])> {
    let monitors = updates
        .monitors
        .iter()
        .map(|it| (it.id, &*it.spec.depends_on));
    monitors.chain(
        updates
            .heartbeats
            .iter()
            .map(|it| (it.id, &*it.spec.depends_on)),
    )
}

/// A restored object that others can refer to.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    Watched(MonitorId, &'a Name),
    Channel(ChannelId),
}

/// A restored object and its lost references.
#[derive(Clone, Copy, Debug)]
pub struct Restored<'a> {
    pub target: Target<'a>,
    pub lost: &'a RemovedReferences,
    /// Is higher for a later removal.
    pub order: u64,
}

/// The state in which references are restored.
pub struct Context<'a> {
    /// Whether the configuration that is being applied defines the object of this type and name.
    pub is_defined: &'a dyn Fn(ReferrerType, &str) -> bool,
    /// Whether a monitor or heartbeat has this ID.
    pub exists: &'a dyn Fn(MonitorId) -> bool,
    pub dependencies: Graph,
    pub now: Time,
}

/// The types of referrers that have their own namespace.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum ReferrerType {
    Route,
    Silence,
    StatusPage,
    Watched,
}

/// Why a referrer does not get its reference back.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Skip {
    Defined,
    Ended,
    MatchesAll,
    NoPassword,
    Invalid,
}

impl Skip {
    const fn reason(self) -> &'static str {
        match self {
            Self::Defined => "the configuration defines it without them",
            Self::Ended => "it has ended",
            Self::MatchesAll => "it now matches everything",
            Self::NoPassword => "it no longer has a password",
            Self::Invalid => "it would become invalid",
        }
    }
}

/// The values to insert into one list. Undoing the latest removal first, each from the start of the
/// list, restores the original order.
struct Insertions<T>(Vec<((Reverse<u64>, usize), T)>);

impl<T> Default for Insertions<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Clone + PartialEq> Insertions<T> {
    fn add<K: Eq + Hash>(
        all: &mut HashMap<K, Self>,
        (referrer, position): (K, usize),
        order: u64,
        value: T,
    ) {
        all.entry(referrer)
            .or_default()
            .0
            .push(((Reverse(order), position), value));
    }

    /// The list with the values, or `None` if it has them already.
    fn into_list(mut self, list: &[T]) -> Option<Vec<T>> {
        self.0.sort_by_key(|(place, _)| *place);
        let mut extended = list.to_vec();
        for ((_, position), value) in self.0 {
            if !extended.contains(&value) {
                extended.insert(position.min(extended.len()), value);
            }
        }
        (extended.len() > list.len()).then_some(extended)
    }
}

/// The lost references, by referrer.
#[derive(Default)]
struct Pending {
    routes: HashMap<RouteId, Insertions<Name>>,
    silences: HashMap<SilenceId, Insertions<Name>>,
    silence_channels: HashMap<SilenceId, Insertions<ChannelId>>,
    parents: HashMap<MonitorId, Insertions<MonitorId>>,
    entries: HashMap<StatusPageId, Insertions<PageEntry>>,
    /// The pages that had a password when they lost an entry.
    private_pages: BTreeSet<StatusPageId>,
}

impl Pending {
    fn of(restored: &[Restored<'_>], context: &Context<'_>) -> Self {
        let mut all = Self::default();
        for &Restored {
            target,
            lost,
            order,
        } in restored
        {
            let (id, name) = match target {
                Target::Watched(id, name) => (id, name),
                Target::Channel(id) => {
                    for &at in &lost.silences {
                        Insertions::add(&mut all.silence_channels, at, order, id);
                    }
                    continue;
                }
            };
            for &at in &lost.routes {
                Insertions::add(&mut all.routes, at, order, name.clone());
            }
            for &at in &lost.silences {
                Insertions::add(&mut all.silences, at, order, name.clone());
            }
            for &at in &lost.dependents {
                Insertions::add(&mut all.parents, at, order, id);
            }
            for it in lost
                .entries
                .iter()
                .filter(|it| (context.exists)(it.entry.watched))
            {
                Insertions::add(
                    &mut all.entries,
                    (it.page, it.position),
                    order,
                    it.entry.clone(),
                );
                all.private_pages.extend(it.had_password.then_some(it.page));
            }
        }
        all
    }
}

/// The referrers that are changed and skipped, for the notes.
#[derive(Default)]
struct Outcomes(BTreeMap<Option<Skip>, Vec<String>>);

impl Outcomes {
    /// Records the first reason that applies, and returns whether none does.
    fn admit(&mut self, referrer: String, reasons: &[(bool, Skip)]) -> bool {
        let skip = reasons
            .iter()
            .find(|(applies, _)| *applies)
            .map(|(_, it)| *it);
        self.0.entry(skip).or_default().push(referrer);
        skip.is_none()
    }

    fn notes(self) -> Vec<String> {
        let note = |(skip, referrers): (Option<Skip>, Vec<String>)| match skip {
            None => format!("references are restored in {}", name_list(&referrers)),
            Some(skip) => format!(
                "references are not restored in {}: {}",
                name_list(&referrers),
                skip.reason()
            ),
        };
        self.0.into_iter().map(note).collect()
    }
}

impl Referrers<'_> {
    /// Returns the updates that add the lost references again. `monitors` and `heartbeats` must
    /// include the former dependents.
    #[must_use]
    pub fn restore(&self, restored: &[Restored<'_>], mut context: Context<'_>) -> Updates {
        let mut pending = Pending::of(restored, &context);
        let (mut updates, mut outcomes) = (Updates::default(), Outcomes::default());
        let is_defined = context.is_defined;
        let defined = |kind, name: &str| (is_defined(kind, name), Skip::Defined);
        for &route in &self.routes {
            let names = pending.routes.remove(&route.id);
            let Some(monitors) = names.and_then(|it| it.into_list(&route.monitors)) else {
                continue;
            };
            let reasons = [
                (route.monitors.is_empty(), Skip::MatchesAll),
                defined(ReferrerType::Route, route.name.as_str()),
            ];
            if outcomes.admit(format!("route {}", route.name), &reasons) {
                let mut route = route.clone();
                (route.monitors, route.version) = (monitors, route.version + 1);
                updates.routes.push(route);
            }
        }
        for silence in self.silences {
            let names = pending.silences.remove(&silence.id);
            let monitors = names.and_then(|it| it.into_list(&silence.monitors));
            let ids = pending.silence_channels.remove(&silence.id);
            let channels = ids.and_then(|it| it.into_list(&silence.channels));
            if monitors.is_none() && channels.is_none() {
                continue;
            }
            let narrows = (monitors.is_some() && silence.monitors.is_empty())
                || (channels.is_some() && silence.channels.is_empty());
            let reasons = [
                (silence.is_over(context.now), Skip::Ended),
                (narrows, Skip::MatchesAll),
                defined(ReferrerType::Silence, &silence.name()),
            ];
            if outcomes.admit(format!("{} {}", silence.kind(), silence.name()), &reasons) {
                let mut silence = silence.clone();
                silence.monitors = monitors.unwrap_or(silence.monitors);
                silence.channels = channels.unwrap_or(silence.channels);
                updates.silences.push(silence);
            }
        }
        for &page in &self.status_pages {
            let entries = pending.entries.remove(&page.id);
            let Some(entries) = entries.and_then(|it| it.into_list(&page.entries)) else {
                continue;
            };
            let page = StatusPage {
                entries,
                version: page.version + 1,
                ..page.clone()
            };
            let was_private = pending.private_pages.contains(&page.id);
            let is_valid = page.entries.len() <= ENTRIES_MAX
                && page.components().iter().all(|it| !it.keys.is_empty());
            let reasons = [
                defined(ReferrerType::StatusPage, page.slug.as_str()),
                (was_private && page.password.is_none(), Skip::NoPassword),
                (!is_valid, Skip::Invalid),
            ];
            if outcomes.admit(format!("status page {}", page.slug), &reasons) {
                updates.status_pages.push(page);
            }
        }
        self.restore_parents(pending.parents, &mut context, &mut updates, &mut outcomes);
        updates.notes = outcomes.notes();
        updates
    }

    fn restore_parents(
        &self,
        mut pending: HashMap<MonitorId, Insertions<MonitorId>>,
        context: &mut Context<'_>,
        updates: &mut Updates,
        outcomes: &mut Outcomes,
    ) {
        let monitors = self
            .monitors
            .iter()
            .map(|it| (it.id, ("monitor", &it.spec.name), &*it.spec.depends_on));
        let heartbeats = self
            .heartbeats
            .iter()
            .map(|it| (it.id, ("heartbeat", &it.spec.name), &*it.spec.depends_on));
        let graph = &mut context.dependencies;
        let (mut candidates, mut accepted) = (Vec::new(), BTreeMap::new());
        for (id, (kind, name), former) in monitors.chain(heartbeats) {
            let Some(parents) = pending.remove(&id).and_then(|it| it.into_list(former)) else {
                continue;
            };
            let is_defined = (context.is_defined)(ReferrerType::Watched, name.as_str());
            if !is_defined && parents.len() <= PARENTS_MAX {
                graph.set(id, &parents);
                accepted.insert(id, former);
            }
            candidates.push((id, format!("{kind} {name}"), is_defined));
        }
        // One cycle can hide another, so repeat until none is left.
        loop {
            let violations = graph.violations(&Vec::from_iter(accepted.keys().copied()));
            let rejected = violations.keys().filter_map(|id| accepted.remove_entry(id));
            if rejected.map(|(id, former)| graph.set(id, former)).count() == 0 {
                break;
            }
        }
        for (id, referrer, is_defined) in candidates {
            let is_invalid = !accepted.contains_key(&id);
            outcomes.admit(
                referrer,
                &[(is_defined, Skip::Defined), (is_invalid, Skip::Invalid)],
            );
        }
        for one in self
            .monitors
            .iter()
            .filter(|it| accepted.contains_key(&it.id))
        {
            let mut saved = one.saved_again(context.now);
            saved.spec.depends_on = graph.parents(one.id).to_vec();
            updates.monitors.push(Arc::new(saved));
        }
        for one in self
            .heartbeats
            .iter()
            .filter(|it| accepted.contains_key(&it.id))
        {
            let mut saved = one.saved_again(context.now);
            saved.spec.depends_on = graph.parents(one.id).to_vec();
            updates.heartbeats.push(Arc::new(saved));
        }
    }
}
