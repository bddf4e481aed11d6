//! Converts a stored version to the definition that would apply it today.
//!
//! A definition has the secrets, and refers to other objects by their current names. It has no
//! etag, so two definitions of one object are equal exactly if their settings are.

use std::cell::RefCell;
use std::collections::HashMap;

use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::exclusion::NOBODY;
use vigilmon_common::status_page::PasswordHash;
use vigilmon_engine::engine::Configuration;
use vigilmon_proto::convert::channel::{channel_to_wire, report_to_wire, route_to_wire};
use vigilmon_proto::convert::heartbeat::heartbeat_to_wire;
use vigilmon_proto::convert::monitor::monitor_to_wire;
use vigilmon_proto::convert::objective::objective_to_wire;
use vigilmon_proto::convert::spec::kind_to_wire;
use vigilmon_proto::convert::status_page::status_page_to_wire;
use vigilmon_proto::v1;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::undo::Version;

use crate::api::Result;
use crate::api::config::export::reveal;

#[derive(PartialEq)]
pub(super) enum Definition {
    Monitor(Box<v1::Monitor>),
    Heartbeat(Box<v1::Heartbeat>),
    Channel(Box<v1::Channel>),
    Route(Box<v1::Route>),
    StatusPage(Box<v1::StatusPage>, Option<PasswordHash>),
    Objective(Box<v1::Objective>),
    /// Silences are never applied again.
    Silence,
}

/// The references of a version that no longer resolve.
#[derive(Default)]
pub(super) struct Missing {
    pub(super) channels: Vec<ChannelId>,
    /// Dropped from the definition. A matcher also knows their names.
    pub(super) watched: Vec<(Option<MonitorId>, Option<Name>)>,
    /// The names in a matcher that now refer to other objects.
    pub(super) replaced: Vec<Name>,
    /// Whether a matcher or status page has none of its monitors left.
    pub(super) is_emptied: bool,
    /// Whether a route to nobody would now select a channel of that name.
    pub(super) is_nobody_a_channel: bool,
}

/// The objects that definitions can refer to.
pub(super) struct Resolver<'a> {
    pub(super) current: &'a Configuration,
    pub(super) watched: HashMap<MonitorId, Name>,
    pub(super) key: &'a SecretKey,
}

impl Resolver<'_> {
    /// `version` under the name of `present`, whose password it also keeps. `includes_paused` selects whether
    /// it specifies its paused state.
    pub(super) fn define(
        &self,
        version: &Version,
        present: &Version,
        includes_paused: bool,
    ) -> Result<(Definition, Missing)> {
        let (name, missing) = (present.name(), RefCell::new(Missing::default()));
        let channel_name = |id| {
            let found = self.current.channels.get(&id).map(|it| it.name.clone());
            missing
                .borrow_mut()
                .channels
                .extend(found.is_none().then_some(id));
            found
        };
        let watched_name = |id: &MonitorId| {
            let found = self.watched.get(id);
            missing
                .borrow_mut()
                .watched
                .extend(found.is_none().then_some((Some(*id), None)));
            found
        };
        let parents = |ids: &[MonitorId]| {
            ids.iter()
                .filter_map(watched_name)
                .map(Name::to_string)
                .collect()
        };
        let definition = match version {
            Version::Monitor(it) => {
                let it = it.expand();
                let spec = v1::MonitorSpec {
                    kind: Some(kind_to_wire(&it.spec.kind)),
                    depends_on: parents(&it.spec.depends_on),
                    paused: includes_paused.then_some(it.paused),
                    ..monitor_to_wire(&it, "", None, &channel_name)
                        .spec
                        .unwrap_or_default()
                };
                Definition::Monitor(Box::new(v1::Monitor {
                    name,
                    spec: Some(spec),
                    ..Default::default()
                }))
            }
            Version::Heartbeat(it) => {
                let spec = v1::HeartbeatSpec {
                    depends_on: parents(&it.spec.depends_on),
                    paused: includes_paused.then_some(it.paused),
                    token: None,
                    ..heartbeat_to_wire(it, "", None, &channel_name)
                        .spec
                        .unwrap_or_default()
                };
                Definition::Heartbeat(Box::new(v1::Heartbeat {
                    name,
                    spec: Some(spec),
                    ..Default::default()
                }))
            }
            Version::Channel(it) => {
                let v1::Channel {
                    kind,
                    fallback,
                    time_zone,
                    ..
                } = channel_to_wire(&it.channel, "", &channel_name);
                // With an explicit `only`, the plan also removes the report of a limited channel.
                let off = || v1::ChannelReport {
                    only: Some(false),
                    ..v1::ChannelReport::off()
                };
                let report = Some(it.report_settings().map_or_else(off, report_to_wire));
                let mut wire = v1::Channel {
                    name,
                    kind,
                    fallback,
                    time_zone,
                    report,
                    ..Default::default()
                };
                wire.fill_notify_shifts(it.notify_shifts);
                if let Some(kind) = &mut wire.kind {
                    reveal(kind, &it.channel, self.key)?;
                }
                Definition::Channel(Box::new(wire))
            }
            Version::Route(route, ids) => {
                let monitors = self.matcher(&route.monitors, ids, &mut missing.borrow_mut());
                let mut channels = self.current.channels.values();
                missing.borrow_mut().is_nobody_a_channel =
                    route.is_to_nobody() && channels.any(|it| it.name.as_str() == NOBODY);
                let wire = route_to_wire(
                    &Route {
                        monitors,
                        ..Route::clone(route)
                    },
                    "",
                    &channel_name,
                );
                Definition::Route(Box::new(v1::Route {
                    name,
                    etag: String::new(),
                    ..wire
                }))
            }
            Version::StatusPage(stored, details) => {
                let mut page = stored.clone();
                let is_missing = |id: &MonitorId| !self.watched.contains_key(id);
                let lost = page.watched().into_iter().filter(is_missing);
                missing
                    .borrow_mut()
                    .watched
                    .extend(lost.map(|id| (Some(id), None)));
                page.remove_deleted(is_missing);
                missing.borrow_mut().is_emptied =
                    page.entries.is_empty() && !stored.entries.is_empty();
                let wire = v1::StatusPage {
                    name,
                    etag: String::new(),
                    password: None,
                    website: Some(details.website.clone()),
                    footer: Some(details.footer.clone()),
                    response_times: Some(details.response_times),
                    ..status_page_to_wire(&page, "", &|id| self.watched.get(&id).cloned())
                };
                let password = match present {
                    Version::StatusPage(present, _) => present.password.clone(),
                    _ => None,
                };
                Definition::StatusPage(Box::new(wire), password.or(page.password))
            }
            Version::Objective(it) => Definition::Objective(Box::new(v1::Objective {
                name,
                etag: String::new(),
                ..objective_to_wire(it, "")
            })),
            Version::Silence(_) => Definition::Silence,
        };
        Ok((definition, missing.into_inner()))
    }

    /// `version` with a matcher that has followed the renames and removals since, for comparing its fields.
    pub(super) fn with_current_names(&self, mut version: Version) -> Version {
        if let Version::Route(route, ids) = &mut version {
            route.monitors = self.matcher(&route.monitors, ids, &mut Missing::default());
        }
        version
    }

    /// Resolves each name by its ID first. If none remains, the names stay, because an empty matcher
    /// matches everything.
    fn matcher(
        &self,
        names: &[Name],
        ids: &[Option<MonitorId>],
        missing: &mut Missing,
    ) -> Vec<Name> {
        let mut resolved = Vec::new();
        for (name, id) in names.iter().zip(ids) {
            let by_id = id.and_then(|id| self.watched.get(&id));
            let by_name = self.current.is_watched(name).then_some(name);
            if id.is_some() && by_id.is_none() {
                missing.replaced.extend(by_name.cloned());
            }
            match by_id.or(by_name) {
                Some(name) if resolved.contains(name) => {}
                Some(name) => resolved.push(name.clone()),
                None => missing.watched.push((*id, Some(name.clone()))),
            }
        }
        missing.is_emptied = resolved.is_empty() && !names.is_empty();
        if missing.is_emptied {
            names.to_vec()
        } else {
            resolved
        }
    }
}
