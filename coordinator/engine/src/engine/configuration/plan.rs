//! Computes the saves and removals that produce the desired configuration.
//!
//! References are validated against the final state, so objects can be listed in any order. An
//! invalid object still counts as existing, so that a typo in a channel's URL does not also
//! invalidate its routes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::heartbeat::{Heartbeat, PingToken};
use vigilmon_common::id::{ChannelId, MonitorId, RouteId, SilenceId, StatusPageId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::{Name, Region, composed};
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route, check_fallback};
use vigilmon_common::notify::exclusion;
use vigilmon_common::notify::route::{RouteDraft, RouteNames};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Project;
use vigilmon_common::references::{Updates, WithStoredNames, existing};
use vigilmon_common::report::{ReportUpdate, check_channel_type};
use vigilmon_common::silence::Silence;
use vigilmon_common::status_page::StatusPage;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::text::excerpt;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::RegionRecord;
use vigilmon_store::undo::{ObjectKind, Version};

use self::watched::Watched;
use super::{
    Configuration, DesiredChannel, DesiredConfiguration, DesiredMonitors, DesiredRegion, PlanExtras,
};
use crate::engine::trust::TargetPolicy;

mod dependencies;
mod ping_tokens;
mod references;
mod rotations;
mod silences;
mod status_pages;
mod watched;

/// Maximum length of a region's display name, in characters.
const DISPLAY_NAME_MAX: usize = 100;

/// A planned creation or update.
#[derive(Clone, Debug)]
pub struct Save<T> {
    /// The stored value, or `None` for a new object.
    pub before: Option<T>,
    /// The new value.
    pub after: T,
}

/// The changes to apply. Unchanged objects are only counted.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The etag of the configuration that the plan is based on.
    pub etag: String,
    pub regions: Vec<Save<RegionRecord>>,
    pub channels: Vec<Save<Channel>>,
    /// The reports that change. Their channels are in `channels`.
    pub reports: BTreeMap<ChannelId, ReportUpdate>,
    /// The new setting of each channel in which it changes. These are also in `channels`.
    pub notify_shifts: BTreeMap<ChannelId, bool>,
    pub routes: Vec<Save<Route>>,
    pub monitors: Vec<Save<Arc<CompactMonitor>>>,
    /// Monitors to remove.
    pub removed_monitors: Vec<Arc<CompactMonitor>>,
    pub heartbeats: Vec<Save<Arc<Heartbeat>>>,
    /// Heartbeats to remove.
    pub removed_heartbeats: Vec<Arc<Heartbeat>>,
    pub status_pages: Vec<Save<StatusPage>>,
    /// Those of `status_pages` whose details change. Applying the plan adds the posts.
    pub page_details: BTreeMap<StatusPageId, Save<PageDetails>>,
    /// Silences and maintenance windows to save.
    pub silences: Vec<Save<Silence>>,
    /// Records of past silences to delete, to stay within the limit.
    pub evicted_silences: Vec<SilenceId>,
    /// Notes for the user about entries that have no effect.
    pub notes: Vec<String>,
    /// Updates to other objects that refer to the removed and restored ones.
    pub references: Updates,
    /// The number of listed objects that need no change.
    pub unchanged: usize,
    /// The detail of its audit entries. Defaults to `apply`.
    pub audit_detail: Option<String>,
}

impl Plan {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.regions.is_empty()
            && self.channels.is_empty()
            && self.routes.is_empty()
            && self.monitors.is_empty()
            && self.removed_monitors.is_empty()
            && self.heartbeats.is_empty()
            && self.removed_heartbeats.is_empty()
            && self.status_pages.is_empty()
            && self.silences.is_empty()
    }

    /// The monitors and heartbeats that it saves, with their names.
    pub fn saved_names(&self) -> impl Iterator<Item = (MonitorId, Name)> {
        let monitors = self.monitors.iter().map(|save| &save.after);
        let monitors = monitors.map(|one| (one.id, one.spec.name.clone()));
        let heartbeats = self.heartbeats.iter().map(|save| &save.after);
        let heartbeats = heartbeats.map(|one| (one.id, one.spec.name.clone()));
        monitors.chain(heartbeats)
    }

    /// The monitors and heartbeats that it removes, with their names.
    pub(crate) fn removed_names(&self) -> BTreeMap<MonitorId, Name> {
        let monitors = self
            .removed_monitors
            .iter()
            .map(|one| (one.id, one.spec.name.clone()));
        let heartbeats = self.removed_heartbeats.iter();
        let heartbeats = heartbeats.map(|one| (one.id, one.spec.name.clone()));
        monitors.chain(heartbeats).collect()
    }
}

pub(crate) struct PlanInput<'a> {
    pub(crate) current: &'a Configuration,
    pub(crate) monitors: &'a DesiredMonitors<'a>,
    pub(crate) extras: &'a PlanExtras,
    /// Whether another project uses the ping token with this digest.
    pub(crate) is_foreign_token: &'a dyn Fn(&[u8; 32]) -> bool,
    /// The addresses that agents may check.
    pub(crate) addresses: TargetPolicy<'a>,
    /// The regions that the default regions omit.
    pub(crate) pending_regions: Vec<Region>,
    pub(crate) now: Time,
    pub(crate) public_url: &'a str,
    /// Generates the ping token of a new heartbeat.
    pub(crate) new_token: &'a dyn Fn() -> PingToken,
    /// The project, for its minimum interval.
    pub(crate) project: &'a Project,
    /// Lists the quotas that a plan would exceed.
    pub(crate) quota_problems: &'a dyn Fn(&Plan) -> Problems,
}

/// Computes the plan, or returns all problems, with paths such as `list[index].field`. They include
/// `earlier`, the problems that the caller has already found.
pub(crate) fn plan(
    input: &PlanInput<'_>,
    desired: &DesiredConfiguration,
    earlier: Problems,
) -> Result<Plan, Problems> {
    let mut planner = Planner {
        input,
        out: Plan {
            etag: input.current.etag.clone(),
            ..Plan::default()
        },
        invalid_fields: earlier.as_slice().iter().map(|p| p.field.clone()).collect(),
        problems: earlier,
    };
    let regions = planner.regions(&desired.regions);
    let channels = planner.channels(desired);
    let watched = planner.watched(desired, &regions, &channels);
    planner.ping_tokens(desired, &watched);
    let dependencies = planner.dependencies(desired, &watched);
    planner.routes(&desired.routes, &channels, &watched);
    planner.status_pages(&desired.status_pages, &watched);
    planner.silences(desired, &channels, &watched);
    planner.conversions(desired);
    planner.update_references(desired, &watched, dependencies);
    planner
        .problems
        .extend((input.quota_problems)(&planner.out));
    planner.problems.or(planner.out)
}

struct Planner<'a> {
    input: &'a PlanInput<'a>,
    out: Plan,
    problems: Problems,
    /// Fields already reported as invalid. Follow-up errors for them are suppressed.
    invalid_fields: BTreeSet<String>,
}

/// The channels after the plan, by name for lookups and by ID for fallback chains.
struct Channels {
    names: BTreeMap<Name, ChannelId>,
    all: BTreeMap<ChannelId, Channel>,
}

/// Names that routes may use.
struct Names<'a> {
    channels: &'a Channels,
    watched: &'a Watched,
}

impl RouteNames for Names<'_> {
    fn is_rotation(&self, id: ChannelId) -> bool {
        let channel = self.channels.all.get(&id);
        channel.is_some_and(|it| it.kind.is_rotation())
    }

    fn monitor(&self, reference: &str) -> Option<Name> {
        self.watched.resolve(reference)
    }

    fn channel(&self, reference: &str) -> Option<ChannelId> {
        self.channels.find(reference)
    }
}

impl Channels {
    fn find(&self, reference: &str) -> Option<ChannelId> {
        let id = reference.parse().ok();
        id.filter(|id| self.all.contains_key(id))
            .or_else(|| self.names.get(&Name::parse(reference).ok()?).copied())
    }
}

impl<'a> Planner<'a> {
    /// The removed version that supplies the identity of the object with this name.
    fn restored(&self, kind: ObjectKind, name: &str) -> Option<&'a Version> {
        Some(&self.input.extras.restored(kind, name)?.version)
    }

    fn regions(&mut self, desired: &[DesiredRegion]) -> Vec<Region> {
        let existing = &self.input.current.regions;
        let mut known: BTreeSet<Region> = existing.keys().cloned().collect();
        known.extend(self.input.current.shared_regions.iter().cloned());
        let mut seen = BTreeSet::new();
        for (index, one) in desired.iter().enumerate() {
            let path = format!("regions[{index}]");
            let region = match Region::parse(&one.name) {
                Ok(region) => region,
                Err(error) => {
                    let message = format!("`{}` is not a valid region name", excerpt(&one.name));
                    self.problems
                        .add(format!("{path}.name"), message, error.to_string());
                    continue;
                }
            };
            if one.display_name.chars().count() > DISPLAY_NAME_MAX
                || one.display_name.chars().any(char::is_control)
            {
                let remedy = format!("use at most {DISPLAY_NAME_MAX} characters on one line");
                let field = format!("{path}.display_name");
                self.problems
                    .add(field, "is not a valid display name", remedy);
            }
            known.insert(region.clone());
            if !seen.insert(region.clone()) {
                self.report_duplicate(&path, region.as_str());
                continue;
            }
            if self.input.current.shared_regions.contains(&region) {
                self.out.unchanged += 1;
                continue;
            }
            let former = existing.get(&region).cloned();
            let mut record = RegionRecord {
                region,
                display_name: Some(composed(&one.display_name).into_owned())
                    .filter(|name| !name.is_empty()),
                created_at: former.as_ref().map_or(self.input.now, |f| f.created_at),
                project: self.input.current.project,
                private: former.as_ref().is_some_and(|f| f.private),
            };
            if former.as_ref() == Some(&record) {
                self.out.unchanged += 1;
            } else {
                record.private |= one.private;
                self.out.regions.push(Save {
                    before: former,
                    after: record,
                });
            }
        }
        known.into_iter().collect()
    }

    fn channels(&mut self, desired: &DesiredConfiguration) -> Channels {
        let existing = &self.input.current.channels;
        let mut channels = Channels {
            names: existing.values().map(|c| (c.name.clone(), c.id)).collect(),
            all: existing.clone(),
        };
        let mut seen = BTreeSet::new();
        let mut drafts: Vec<(usize, ChannelId)> = Vec::new();
        for (index, one) in desired.channels.iter().enumerate() {
            let path = format!("channels[{index}]");
            let Some(name) = self.name(&path, &one.name) else {
                continue;
            };
            if !seen.insert(name.clone()) {
                self.report_duplicate(&path, name.as_str());
                continue;
            }
            let routes = self.input.current.routes.values();
            let reserved = exclusion::name_problem(name.as_str(), routes);
            self.problems.extend_with_prefix(&path, reserved);
            let restored = match self.restored(ObjectKind::Channel, name.as_str()) {
                Some(Version::Channel(it)) => Some(&it.channel),
                _ => None,
            };
            let id = channels
                .names
                .get(&name)
                .copied()
                .or(restored.map(|it| it.id));
            let id = id.unwrap_or_else(|| self.new_id(ChannelId::new));
            let former = existing.get(&id);
            let channel = Channel {
                id,
                name: name.clone(),
                // A placeholder for a rotation, or for an invalid channel, which is never saved.
                kind: one.kind.clone().unwrap_or(ChannelKind::Inbox),
                fallback: None,
                time_zone: one.time_zone.clone(),
                disabled: former.and_then(|f| f.disabled.clone()),
                created_at: former.or(restored).map_or(self.input.now, |f| f.created_at),
                version: former
                    .map(|f| f.version)
                    .or(restored.map(|it| it.version + 1))
                    .unwrap_or(1),
                project: self.input.current.project,
            };
            channels.names.insert(name, id);
            channels.all.insert(id, channel);
            drafts.push((index, id));
        }
        self.rotations(desired, &drafts, &mut channels);
        for (index, id) in &drafts {
            let channel = &channels.all[id];
            let update = desired
                .reports
                .get(&channel.name)
                .cloned()
                .unwrap_or_default();
            self.channel_report(&format!("channels[{index}]"), channel, update);
            self.notify_shifts(desired, channel);
        }
        self.fallbacks(&desired.channels, &drafts, &mut channels);
        for (_, id) in drafts {
            self.save_channel(channels.all.get_mut(&id));
        }
        channels
    }

    fn channel_report(&mut self, path: &str, channel: &Channel, update: ReportUpdate) {
        let input = self.input;
        let former = input.current.reports.get(&channel.id);
        let report = update.over(former);
        if report.is_some()
            && let Err(nested) = check_channel_type(&channel.kind)
        {
            self.problems.extend_with_prefix(path, nested);
        }
        if report != former {
            self.out.reports.insert(channel.id, update);
        }
    }

    /// Resolves fallbacks once all names are known, and validates the chains once all are set.
    fn fallbacks(
        &mut self,
        desired: &[DesiredChannel],
        drafts: &[(usize, ChannelId)],
        channels: &mut Channels,
    ) {
        for &(index, id) in drafts {
            let reference = desired[index].fallback.as_str();
            let found = channels.find(reference);
            if !reference.is_empty() && found.is_none() {
                self.problems.add_dangling(
                    format!("channels[{index}].fallback"),
                    format!("channel `{}` does not exist", excerpt(reference)),
                    "specify an existing channel, or define it in the configuration",
                );
            }
            if let Some(channel) = channels.all.get_mut(&id) {
                channel.fallback = found;
            }
        }
        for &(index, id) in drafts {
            let fallback = channels.all.get(&id).and_then(|c| c.fallback);
            let invalid = fallback.and_then(|f| check_fallback(id, f, &channels.all).err());
            if let Some(nested) = invalid {
                self.problems
                    .extend_with_prefix(&format!("channels[{index}]"), nested);
            }
        }
    }

    fn save_channel(&mut self, channel: Option<&mut Channel>) {
        let Some(channel) = channel else { return };
        let former = self.input.current.channels.get(&channel.id).cloned();
        if former.as_ref() == Some(channel)
            && !self.out.reports.contains_key(&channel.id)
            && !self.out.notify_shifts.contains_key(&channel.id)
        {
            self.out.unchanged += 1;
            return;
        }
        if let Some(former) = &former {
            channel.version = former.version + 1;
            // Any edit re-enables a disabled channel.
            channel.disabled = None;
        }
        self.out.channels.push(Save {
            before: former,
            after: channel.clone(),
        });
    }

    fn routes(&mut self, desired: &[RouteDraft], channels: &Channels, watched: &Watched) {
        let names = Names { channels, watched };
        let current = self.input.current;
        let stored: BTreeMap<&Name, &Route> =
            current.routes.values().map(|it| (&it.name, it)).collect();
        let mut seen = BTreeSet::new();
        for (index, draft) in desired.iter().enumerate() {
            let path = format!("routes[{index}]");
            let former = Name::parse(&draft.name)
                .ok()
                .and_then(|name| stored.get(&name).copied());
            let labels = former.map(|it| it.labels.equalities());
            let names = self.with_stored_labels(&names, &draft.labels, labels);
            let budget = self.input.project.check_route_patterns(draft, former);
            let mut route = match budget.and_then(|()| draft.check(&names)) {
                Ok(route) => route,
                Err(nested) => {
                    self.add_nested_problems(&path, nested);
                    continue;
                }
            };
            if !seen.insert(route.name.clone()) {
                self.report_duplicate(&path, route.name.as_str());
                continue;
            }
            route.project = self.input.current.project;
            let former = former.cloned();
            if let Some(former) = &former {
                route.id = former.id;
                route.created_at = former.created_at;
                route.version = former.version;
            } else if let Some(Version::Route(restored, _)) =
                self.restored(ObjectKind::Route, route.name.as_str())
            {
                route.id = restored.id;
                route.created_at = restored.created_at;
                route.version = restored.version + 1;
            } else {
                route.id = self.new_id(RouteId::new);
                route.created_at = self.input.now;
                route.version = 1;
            }
            let is_unchanged = former.as_ref().is_some_and(|former| {
                let monitors = self.without_stale(&former.monitors, watched);
                route
                    == Route {
                        monitors,
                        ..former.clone()
                    }
            });
            if is_unchanged {
                self.out.unchanged += 1;
                continue;
            }
            route.version += u64::from(former.is_some());
            self.out.routes.push(Save {
                before: former,
                after: route,
            });
        }
    }

    /// Exempts the `stored` labels of a route or silence from the rules for new ones. In an undo, the
    /// `desired` labels are exempt.
    fn with_stored_labels<'n, N>(
        &self,
        names: &'n N,
        desired: &BTreeMap<String, String>,
        stored: Option<BTreeMap<String, String>>,
    ) -> WithStoredNames<'n, N> {
        let labels = match self.input.extras.is_undo {
            true => desired.clone(),
            false => stored.unwrap_or_default(),
        };
        WithStoredNames {
            names,
            stored: &[],
            labels,
        }
    }

    /// A stored matcher without the names that exist neither before nor after the plan. `export`
    /// omits those, and their absence is not a change.
    fn without_stale(&self, matcher: &[Name], watched: &Watched) -> Vec<Name> {
        let exists =
            |name: &Name| self.input.current.is_watched(name) || watched.id(name).is_some();
        existing(matcher, exists).unwrap_or_else(|| matcher.to_vec())
    }

    fn name(&mut self, path: &str, text: &str) -> Option<Name> {
        match Name::parse(text) {
            Ok(name) => Some(name),
            Err(error) => {
                let message = format!("`{}` is not a valid name", excerpt(text));
                self.problems
                    .add(format!("{path}.name"), message, error.to_string());
                None
            }
        }
    }

    fn add_nested_problems(&mut self, path: &str, nested: Problems) {
        let mut all = Problems::none();
        all.extend_with_prefix(path, nested);
        for problem in all.as_slice() {
            if !self.invalid_fields.contains(&problem.field) {
                self.problems.extend(problem.clone().into());
            }
        }
    }

    fn report_duplicate(&mut self, path: &str, name: &str) {
        let message = format!("duplicate name `{name}`");
        self.problems
            .add(format!("{path}.name"), message, "use each name only once");
    }

    fn new_id<I>(&self, make: impl FnOnce(Time, [u8; 10]) -> I) -> I {
        let (at, random) = random::for_id(self.input.now);
        make(at, random)
    }
}
