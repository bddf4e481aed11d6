//! Plans the updates of the objects that refer to restored and removed ones.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use vigilmon_common::dependency::{Candidates, Graph};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Name;
use vigilmon_common::references::restore::{Context, ReferrerType, Restored, Target};
use vigilmon_common::references::{Edit, Referrers, Updates};
use vigilmon_store::undo::{Restoration, Version};

use super::{Planner, Watched};
use crate::engine::configuration::{Configuration, DesiredConfiguration};

impl Planner<'_> {
    /// Restorations come first, so that a removal leaves the restored names in a matcher.
    pub(super) fn update_references(
        &mut self,
        desired: &DesiredConfiguration,
        watched: &Watched,
        dependencies: Graph,
    ) {
        let (removed, now) = (self.out.removed_names(), self.input.now);
        let restored = Vec::from_iter(self.input.extras.restorations().filter_map(restored));
        if removed.is_empty() && restored.is_empty() {
            return;
        }
        let mut after = self.input.current.with(&self.out);
        if !restored.is_empty() {
            let dependents = restored.iter().flat_map(|it| &it.lost.dependents);
            let dependents: HashSet<MonitorId> = dependents.map(|(id, _)| *id).collect();
            let defined = self.defined(desired);
            let is_defined = |kind, name: &str| defined.contains(&(kind, name.to_owned()));
            let context = Context {
                is_defined: &is_defined,
                exists: &|id| watched.name(id).is_some(),
                dependencies,
                now,
            };
            let restore = |it: Referrers<'_>| it.restore(&restored, context);
            self.out.references = with_referrers(&after, |it| dependents.contains(&it.id), restore);
            after.put_references(&self.out.references);
        }
        if !removed.is_empty() {
            let is_dependent =
                |it: &CompactMonitor| it.spec.depends_on.iter().any(|id| removed.contains_key(id));
            let edit = Edit::Remove(removed.clone());
            let updates = with_referrers(&after, is_dependent, |it| it.follow(&edit, now));
            self.out.references.merge(updates);
        }
    }

    /// The referrers whose references the configuration specifies.
    fn defined(&self, desired: &DesiredConfiguration) -> BTreeSet<(ReferrerType, String)> {
        let monitors = self
            .input
            .monitors
            .outlines
            .iter()
            .map(|it| (&it.name, &it.depends_on));
        let heartbeats = desired
            .heartbeats
            .iter()
            .map(|it| (&it.name, &it.depends_on));
        let watched = monitors
            .chain(heartbeats)
            .filter(|(_, parents)| parents.is_some());
        let watched = watched.map(|(name, _)| (ReferrerType::Watched, name.as_deref()));
        let routes = desired
            .routes
            .iter()
            .map(|it| (ReferrerType::Route, Some(it.name.as_str())));
        let pages = desired
            .status_pages
            .iter()
            .map(|it| (ReferrerType::StatusPage, Some(it.slug.as_str())));
        let silences = desired.silences.iter().chain(&desired.maintenance);
        let silences = silences.map(|it| {
            (
                ReferrerType::Silence,
                it.maintenance.as_deref().or(it.name.as_deref()),
            )
        });
        let all = watched.chain(routes).chain(pages).chain(silences);
        // A slug need not be a valid name.
        let normalize =
            |text: &str| Name::parse(text).map_or(text.trim().to_owned(), |it| it.to_string());
        all.filter_map(|(kind, name)| Some((kind, normalize(name?))))
            .collect()
    }
}

fn restored(Restoration { record, removed }: &Restoration) -> Option<Restored<'_>> {
    let target = match &removed.version {
        Version::Channel(it) => Target::Channel(it.channel.id),
        version => version
            .watched()
            .map(|(id, name)| Target::Watched(id, name))?,
    };
    Some(Restored {
        target,
        lost: &removed.lost,
        order: record.change.0,
    })
}

/// Only the monitors that `is_dependent` selects are expanded.
fn with_referrers(
    configuration: &Configuration,
    is_dependent: impl Fn(&CompactMonitor) -> bool,
    update: impl FnOnce(Referrers<'_>) -> Updates,
) -> Updates {
    let dependents = configuration
        .monitors
        .values()
        .filter(|it| is_dependent(it));
    let dependents = Vec::from_iter(dependents.map(|it| Arc::new(it.expand())));
    update(Referrers {
        routes: configuration.routes.values().collect(),
        silences: &configuration.silences,
        status_pages: configuration.status_pages.values().collect(),
        monitors: dependents.iter().collect(),
        heartbeats: configuration.heartbeats.values().collect(),
        exists: &|name| configuration.is_watched(name),
    })
}
