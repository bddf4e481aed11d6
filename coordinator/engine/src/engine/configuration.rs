//! Declarative configuration: the current and the desired state of a project.
//!
//! A plan is computed outside the fleet owner, from a snapshot whose etag it records. The owner
//! applies it in one commit, or rejects it if the etag has changed. Applies therefore never
//! interleave, and validating thousands of drafts does not delay agents.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatDraft, PingToken};
use vigilmon_common::id::{ChannelId, MonitorId, ProjectId, RouteId, StatusPageId};
use vigilmon_common::monitor::draft::MonitorDraft;
use vigilmon_common::monitor::{CompactMonitor, Severity};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route};
use vigilmon_common::notify::default_alerts::former_members_warning;
use vigilmon_common::notify::gaps::Gaps;
use vigilmon_common::notify::rotation_gaps::{HORIZON, added_problems};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::unrouted::{self, Unrouted, Watched};
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::references::Updates;
use vigilmon_common::report::{ReportSettings, ReportUpdate, only_channels, save_warnings};
use vigilmon_common::rotation::{Calendar, Overrides, RotationDraft};
use vigilmon_common::silence::{Silence, SilenceDraft};
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::{StatusPage, StatusPageDraft};
use vigilmon_common::time::Time;
use vigilmon_store::RegionRecord;

use super::directory::Directory;

mod extras;
mod objectives;
mod plan;

pub use extras::PlanExtras;
pub use plan::{Plan, Save};
pub(crate) use plan::{PlanInput, plan};

/// A snapshot of a project's configuration. It shares its monitors with the directory.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// Changes whenever the configuration does.
    pub etag: String,
    pub monitors: BTreeMap<Name, Arc<CompactMonitor>>,
    /// Heartbeats share one namespace with monitors.
    pub heartbeats: BTreeMap<Name, Arc<Heartbeat>>,
    pub channels: BTreeMap<ChannelId, Channel>,
    pub reports: BTreeMap<ChannelId, ReportSettings>,
    /// The etag does not cover them, and a plan does not change them.
    pub overrides: BTreeMap<ChannelId, Overrides>,
    /// The rotations that have this setting.
    pub notify_shifts: BTreeSet<ChannelId>,
    pub routes: BTreeMap<RouteId, Route>,
    /// Silences and maintenance windows, including those that have ended. Oldest first.
    pub silences: Vec<Silence>,
    pub status_pages: BTreeMap<StatusPageId, StatusPage>,
    /// The website and footer of each status page, without its posts.
    pub page_details: BTreeMap<StatusPageId, PageDetails>,
    /// The project's own regions.
    pub regions: BTreeMap<Region, RegionRecord>,
    /// The regions of `default` that this project can use.
    pub shared_regions: Vec<Region>,
    pub project: ProjectId,
}

impl Configuration {
    /// Whether a monitor or heartbeat has this name.
    #[must_use]
    pub fn is_watched(&self, name: &Name) -> bool {
        self.monitors.contains_key(name) || self.heartbeats.contains_key(name)
    }

    /// The names of all monitors and heartbeats.
    #[must_use]
    pub fn watched_names(&self) -> HashMap<MonitorId, Name> {
        let monitors = self.monitors.values();
        let monitors = monitors.map(|one| (one.id, one.spec.name.clone()));
        let heartbeats = self.heartbeats.values();
        let heartbeats = heartbeats.map(|one| (one.id, one.spec.name.clone()));
        monitors.chain(heartbeats).collect()
    }

    /// The configuration after applying `plan`. The etag is not updated.
    #[must_use]
    pub fn with(&self, plan: &Plan) -> Self {
        let mut after = self.clone();
        for save in &plan.regions {
            let region = save.after.region.clone();
            after.regions.insert(region, save.after.clone());
        }
        for save in &plan.channels {
            after.channels.insert(save.after.id, save.after.clone());
        }
        for (id, update) in &plan.reports {
            match update.over(self.reports.get(id)) {
                Some(settings) => after.reports.insert(*id, settings.clone()),
                None => after.reports.remove(id),
            };
        }
        for (id, is_enabled) in &plan.notify_shifts {
            match is_enabled {
                true => after.notify_shifts.insert(*id),
                false => after.notify_shifts.remove(id),
            };
        }
        for save in &plan.routes {
            after.routes.insert(save.after.id, save.after.clone());
        }
        for save in &plan.status_pages {
            after.status_pages.insert(save.after.id, save.after.clone());
        }
        for (id, save) in &plan.page_details {
            after.page_details.insert(*id, save.after.without_posts());
        }
        let is_replaced = |id| {
            plan.evicted_silences.contains(&id)
                || plan.silences.iter().any(|save| save.after.id == id)
        };
        after.silences.retain(|one| !is_replaced(one.id));
        after
            .silences
            .extend(plan.silences.iter().map(|save| save.after.clone()));
        for removed in &plan.removed_monitors {
            after.monitors.remove(&removed.spec.name);
        }
        for save in &plan.monitors {
            let name = save.after.spec.name.clone();
            after.monitors.insert(name, Arc::clone(&save.after));
        }
        for removed in &plan.removed_heartbeats {
            after.heartbeats.remove(&removed.spec.name);
        }
        for save in &plan.heartbeats {
            let name = save.after.spec.name.clone();
            after.heartbeats.insert(name, Arc::clone(&save.after));
        }
        after.put_references(&plan.references);
        after
    }

    fn put_references(&mut self, updates: &Updates) {
        self.routes
            .extend(updates.routes.iter().map(|it| (it.id, it.clone())));
        self.status_pages
            .extend(updates.status_pages.iter().map(|it| (it.id, it.clone())));
        let monitors = updates.monitors.iter();
        self.monitors
            .extend(monitors.map(|it| (it.spec.name.clone(), CompactMonitor::shared(it))));
        let heartbeats = updates.heartbeats.iter();
        self.heartbeats
            .extend(heartbeats.map(|it| (it.spec.name.clone(), Arc::clone(it))));
        for stored in &mut self.silences {
            if let Some(updated) = updates.silences.iter().find(|it| it.id == stored.id) {
                stored.clone_from(updated);
            }
        }
    }

    /// The monitors and heartbeats that become unrouted in `after`.
    #[must_use]
    pub fn silenced_by(&self, after: &Self) -> Unrouted {
        let now = (after.watched(), &after.routing());
        unrouted::silenced((self.watched(), &self.routing()), now)
    }

    /// The monitors and heartbeats that become unrouted if `channel` is disabled.
    #[must_use]
    pub fn silenced_without(&self, channel: ChannelId) -> Unrouted {
        let with = |disabled: Option<String>| {
            let mut routing = self.routing();
            if let Some(channel) = routing.channels.get_mut(&channel) {
                channel.disabled = disabled;
            }
            routing
        };
        let (on, off) = (with(None), with(Some("it fails".to_owned())));
        unrouted::silenced((self.watched(), &on), (self.watched(), &off))
    }

    pub fn gaps(&self, now: Time) -> Gaps {
        self.gaps_at_least(Severity::Info, &self.routing(), now)
    }

    /// The problems in upcoming shifts that `before` does not have, each with its remedy.
    #[must_use]
    pub fn added_shift_problems(&self, before: &Self, now: Time) -> Vec<(String, &'static str)> {
        let (former, routing) = (before.routing(), self.routing());
        added_problems(
            (&former, &before.overrides),
            (&routing, &self.overrides),
            now..now + HORIZON,
            now,
        )
    }

    /// Like [`Self::gaps`], but omits the monitors and heartbeats with a lower severity.
    #[must_use]
    pub fn gaps_at_least(&self, severity: Severity, routing: &Routing, now: Time) -> Gaps {
        let monitors = self.monitors.values().map(AsRef::as_ref);
        let heartbeats = self.heartbeats.values().map(AsRef::as_ref);
        Gaps::find(
            monitors,
            heartbeats,
            severity,
            routing,
            &self.overrides,
            now,
        )
    }

    #[must_use]
    pub const fn calendar(&self) -> Calendar<'_> {
        Calendar::new(&self.channels, &self.overrides)
    }

    /// The warning about channels that were in the rotation `former`, and are now in none.
    #[must_use]
    pub fn former_members_warning(&self, former: &Channel) -> Option<String> {
        // A plan can have thousands of channels, and `routing` copies all of them.
        former.kind.rotation()?;
        former_members_warning(former, &self.routing())
    }

    /// The warnings about reports after saving `channel`, whose report was `former`.
    #[must_use]
    pub fn report_warnings(
        &self,
        channel: ChannelId,
        former: Option<&ReportSettings>,
    ) -> Vec<String> {
        let labels = self.watched().map(|it| it.labels);
        save_warnings(channel, former, &self.channels, &self.reports, labels)
    }

    pub fn watched(&self) -> impl Iterator<Item = Watched<'_>> {
        let monitors = self.monitors.values().map(|one| Watched::from(&**one));
        let heartbeats = self.heartbeats.values().map(|one| Watched::from(&**one));
        monitors.chain(heartbeats)
    }

    /// A routing with only the channels and routes.
    #[must_use]
    pub fn routing(&self) -> Routing {
        Routing {
            channels: self.channels.clone(),
            report_only: only_channels(&self.reports),
            with_report: self.reports.keys().copied().collect(),
            routes: self.routes.clone(),
            ..Routing::default()
        }
    }
}

/// The desired configuration: complete objects, identified by name. Unlisted objects are kept
/// unless `prune` matches them. The monitors are in [`DesiredMonitors`].
#[derive(Debug, Default)]
pub struct DesiredConfiguration {
    pub regions: Vec<DesiredRegion>,
    pub channels: Vec<DesiredChannel>,
    /// The reports of `channels`, by name. The other channels keep theirs.
    pub reports: BTreeMap<Name, ReportUpdate>,
    /// The settings of those `channels` that are rotations, by name. They replace the channel's `kind`.
    pub rotations: BTreeMap<Name, RotationDraft>,
    /// The setting of the rotations that specify it. The others keep theirs.
    pub notify_shifts: BTreeMap<Name, bool>,
    pub routes: Vec<RouteDraft>,
    /// Heartbeats. One without `depends_on` keeps its stored parents.
    pub heartbeats: Vec<HeartbeatDraft>,
    /// The paused state of the monitors and heartbeats that specify one. The others keep theirs.
    pub paused: BTreeMap<Name, bool>,
    /// The ping tokens of the heartbeats that specify one. No other project may use them.
    pub ping_tokens: BTreeMap<Name, PingToken>,
    pub status_pages: Vec<StatusPageDraft>,
    pub silences: Vec<SilenceDraft>,
    /// Maintenance windows.
    pub maintenance: Vec<SilenceDraft>,
    /// Unlisted monitors and heartbeats with all of these labels are removed.
    pub prune: Option<BTreeMap<String, String>>,
}

/// The desired monitors. One without `depends_on` keeps its stored parents. Their drafts would take
/// more memory than the monitors, so each is created only while it is validated.
pub struct DesiredMonitors<'a> {
    pub outlines: Vec<MonitorOutline>,
    /// Creates the draft with this index.
    pub draft: Box<dyn Fn(usize) -> MonitorDraft + 'a>,
}

/// The fields of a draft that relate it to other monitors and heartbeats.
pub struct MonitorOutline {
    name: Option<String>,
    depends_on: Option<Vec<String>>,
}

impl MonitorOutline {
    #[must_use]
    pub fn of(draft: &MonitorDraft) -> Self {
        Self {
            name: draft.name.clone(),
            depends_on: draft.depends_on.clone(),
        }
    }
}

/// The desired state of a region.
#[derive(Clone, Debug, Default)]
pub struct DesiredRegion {
    /// The region ID.
    pub name: String,
    /// If empty, the display name is derived from the ID.
    pub display_name: String,
    /// Marks the region as private if the plan creates or changes it. `false` keeps the stored value.
    pub private: bool,
}

/// The desired state of a channel.
#[derive(Clone, Debug)]
pub struct DesiredChannel {
    pub name: String,
    /// The validated settings with encrypted secrets. `None` if they are invalid, in which case the
    /// problems are already recorded.
    pub kind: Option<ChannelKind>,
    /// The name or ID of the fallback channel, or empty.
    pub fallback: String,
    /// The time zone of its notifications.
    pub time_zone: Zone,
}

impl Directory {
    #[must_use]
    pub fn configuration(&self) -> Configuration {
        let monitors = self.monitors();
        let heartbeats = self.heartbeats();
        Configuration {
            etag: self.configuration_etag(),
            monitors: monitors
                .map(|m| (m.spec.name.clone(), Arc::clone(m)))
                .collect(),
            heartbeats: heartbeats
                .map(|h| (h.spec.name.clone(), Arc::clone(h)))
                .collect(),
            channels: self.channels().clone(),
            reports: self
                .report_settings()
                .map(|(id, it)| (*id, it.clone()))
                .collect(),
            overrides: self.overrides().clone(),
            notify_shifts: self.shift_notices().keys().copied().collect(),
            routes: self.routes().clone(),
            silences: self.silences().to_vec(),
            status_pages: self
                .status_pages()
                .values()
                .map(|one| (one.page.id, one.page.clone()))
                .collect(),
            page_details: self
                .status_pages()
                .keys()
                .map(|id| (*id, self.page_details(*id).without_posts()))
                .collect(),
            regions: self.regions().clone(),
            shared_regions: self.shared_region_ids(),
            project: self.project(),
        }
    }

    /// The monitors and heartbeats that are not paused.
    pub(crate) fn active_watched(&self) -> BTreeSet<MonitorId> {
        let monitors = self.monitors().map(|it| (it.id, it.paused));
        let all = monitors.chain(self.heartbeats().map(|it| (it.id, it.paused)));
        all.filter(|(_, paused)| !paused)
            .map(|(id, _)| id)
            .collect()
    }

    /// The current etag. It is a hash of IDs and versions, so it is stable across restarts.
    #[must_use]
    pub fn configuration_etag(&self) -> String {
        let mut hash = Sha256::new();
        let mut enter = |kind: u8, id: &[u8], version: u64| {
            hash.update([kind]);
            hash.update((id.len() as u64).to_be_bytes());
            hash.update(id);
            hash.update(version.to_be_bytes());
        };
        for one in self.monitors() {
            enter(b'm', one.id.as_bytes(), one.version);
        }
        for one in self.heartbeats() {
            enter(b'h', one.id.as_bytes(), one.version);
        }
        for one in self.channels().values() {
            enter(b'c', one.id.as_bytes(), one.version);
        }
        for one in self.routes().values() {
            enter(b'r', one.id.as_bytes(), one.version);
        }
        for one in self.status_pages().values() {
            enter(b's', one.page.id.as_bytes(), one.page.version);
        }
        for one in self.objectives().values() {
            enter(b'o', one.id.as_bytes(), one.version);
        }
        // Silences have no version. The sort makes the result independent of the creation order.
        let mut silences: Vec<&Silence> = self.silences().iter().collect();
        silences.sort_by_key(|one| one.id);
        for one in silences {
            enter(b'q', format!("{one:?}").as_bytes(), 0);
        }
        for one in self.regions().values() {
            enter(b'g', one.region.as_str().as_bytes(), one.private.into());
            let shown = one.display_name.as_deref().unwrap_or_default();
            enter(b'd', shown.as_bytes(), 0);
        }
        for region in self.shared_region_ids() {
            enter(b'u', region.as_str().as_bytes(), 0);
        }
        if !self.project().is_default() {
            enter(b'p', self.project().as_bytes(), 0);
        }
        let digest = hash.finalize();
        HEXLOWER.encode(&digest[..8])
    }
}

#[cfg(test)]
mod tests;
