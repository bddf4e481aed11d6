//! Exports the configuration in a form that `Apply` accepts, on this coordinator or on another one.
//!
//! References to removed objects are dropped. An object that would match or show nothing is omitted
//! and reported, because an empty matcher would match everything.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use prost::Message;
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::monitor::{self, CompactMonitor};
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route, Sealed, StoredValue};
use vigilmon_common::notify::service::URL;
use vigilmon_common::objective::Objective;
use vigilmon_common::plural::pluralize;
use vigilmon_common::references::existing;
use vigilmon_common::silence::Silence;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Configuration;
use vigilmon_proto::convert::channel::{self, channel_to_wire, report_to_wire, route_to_wire};
use vigilmon_proto::convert::heartbeat::heartbeat_to_wire;
use vigilmon_proto::convert::monitor::monitor_to_wire;
use vigilmon_proto::convert::objective::objective_to_wire;
use vigilmon_proto::convert::silence::definition_to_wire;
use vigilmon_proto::convert::spec::{self, kind_to_wire};
use vigilmon_proto::convert::status_page::status_page_to_wire;
use vigilmon_proto::limits::PAGE_BYTES;
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel::Kind;
use vigilmon_store::secret::SecretKey;

use crate::api::{Result, error};

pub(super) struct Export<'a> {
    pub(super) current: &'a Configuration,
    pub(super) objectives: &'a [Objective],
    pub(super) project: &'a str,
    pub(super) now: Time,
    /// Decrypts channel secrets. Without it, all secrets are redacted.
    pub(super) key: Option<&'a SecretKey>,
    /// Whether the caller's role is below editor.
    pub(super) is_for_viewer: bool,
}

impl Export<'_> {
    /// The configuration in parts that fit the message size limit of any client. Monitors and
    /// heartbeats are converted only as the parts are read, which bounds the memory.
    pub(super) fn parts(&self) -> Result<impl Iterator<Item = v1::Configuration> + use<>> {
        let regions = self.current.regions.values().map(|region| v1::Region {
            id: region.region.to_string(),
            display_name: region.display_name.clone().unwrap_or_default(),
            private: region.private,
            ..v1::Region::default()
        });
        let mut parts = Parts::of(v1::Configuration {
            regions: regions.collect(),
            ..v1::Configuration::default()
        });
        self.channels(&mut parts)?;
        self.routes(&mut parts);
        self.status_pages(&mut parts);
        self.silences(&mut parts);
        self.objectives(&mut parts);
        let channels = self.current.channels.values();
        Ok(PartStream {
            parts: Some(parts),
            monitors: self.current.monitors.values().cloned().collect(),
            heartbeats: self.current.heartbeats.values().cloned().collect(),
            project: self.project.to_owned(),
            channels: channels.map(|it| (it.id, it.name.clone())).collect(),
            watched: self.current.watched_names(),
            show_secrets: self.key.is_some(),
            is_for_viewer: self.is_for_viewer,
        })
    }

    fn channel_name(&self, id: ChannelId) -> Option<Name> {
        self.current
            .channels
            .get(&id)
            .map(|channel| channel.name.clone())
    }

    fn channels(&self, parts: &mut Parts) -> Result<()> {
        let mut channels: Vec<&Channel> = self.current.channels.values().collect();
        channels.sort_by(|a, b| a.name.cmp(&b.name));
        for channel in channels {
            let mut wire = channel_to_wire(channel, self.project, &|id| self.channel_name(id));
            wire.report = self.current.reports.get(&channel.id).map(report_to_wire);
            wire.fill_notify_shifts(self.current.notify_shifts.contains(&channel.id));
            if let (Some(key), Some(kind)) = (self.key, &mut wire.kind) {
                reveal(kind, channel, key)?;
            }
            if self.is_for_viewer {
                channel::mask_for_viewer(&mut wire);
            }
            let has_secrets = matches!(
                channel.kind,
                ChannelKind::Webhook { .. } | ChannelKind::Post { .. }
            );
            let part = parts.part_for(&wire);
            part.redacted |= has_secrets && self.key.is_none();
            part.channels.push(wire);
        }
        Ok(())
    }

    fn routes(&self, parts: &mut Parts) {
        let mut routes: Vec<&Route> = self.current.routes.values().collect();
        routes.sort_by(|a, b| a.name.cmp(&b.name));
        let mut exported = 0;
        for &route in &routes {
            let Some(monitors) = existing(&route.monitors, |name| self.current.is_watched(name))
            else {
                parts.omit(format!("route {}: its monitors were removed", route.name));
                continue;
            };
            let route = Route {
                monitors,
                ..route.clone()
            };
            let wire = route_to_wire(&route, self.project, &|id| self.channel_name(id));
            parts.part_for(&wire).routes.push(wire);
            exported += usize::from(!route.is_to_nobody());
        }
        if exported == 0 && routes.iter().any(|it| !it.is_to_nobody()) {
            parts
                .omit("all routes: a coordinator without routes notifies every channel".to_owned());
        }
    }

    fn status_pages(&self, parts: &mut Parts) {
        let watched = self.current.watched_names();
        let mut pages: Vec<_> = self.current.status_pages.values().collect();
        pages.sort_by(|a, b| a.slug.cmp(&b.slug));
        for page in pages {
            if page.entries.is_empty() {
                parts.omit(format!(
                    "status page {}: its monitors were removed",
                    page.slug
                ));
                continue;
            }
            let mut wire = status_page_to_wire(page, self.project, &|id| watched.get(&id).cloned());
            if let Some(details) = self.current.page_details.get(&page.id) {
                wire.website = Some(details.website.clone());
                wire.footer = Some(details.footer.clone());
                wire.response_times = Some(details.response_times);
            }
            parts.part_for(&wire).status_pages.push(wire);
        }
    }

    fn objectives(&self, parts: &mut Parts) {
        let mut objectives = Vec::from_iter(self.objectives);
        objectives.sort_by_key(|it| &it.name);
        for objective in objectives {
            let wire = objective_to_wire(objective, self.project);
            parts.part_for(&wire).objectives.push(wire);
        }
    }

    fn silences(&self, parts: &mut Parts) {
        let current = self
            .current
            .silences
            .iter()
            .filter(|one| !one.is_over(self.now));
        let (ad_hoc, mut silences): (Vec<&Silence>, Vec<&Silence>) =
            current.partition(|one| one.is_ad_hoc());
        silences.sort_by_cached_key(|one| one.name());
        for silence in silences {
            let monitors = existing(&silence.monitors, |name| self.current.is_watched(name));
            let channels = existing(&silence.channels, |id| {
                self.current.channels.contains_key(id)
            });
            let removed = if monitors.is_none() {
                "monitors"
            } else {
                "channels"
            };
            let (Some(monitors), Some(channels)) = (monitors, channels) else {
                parts.omit(format!(
                    "{} {}: its {removed} were removed",
                    silence.kind(),
                    silence.name()
                ));
                continue;
            };
            let silence = Silence {
                monitors,
                channels,
                ..silence.clone()
            };
            let wire = definition_to_wire(&silence, &|id| self.channel_name(id));
            let part = parts.part_for(&wire);
            match silence.maintenance {
                Some(_) => part.maintenance.push(wire),
                None => part.silences.push(wire),
            }
        }
        if !ad_hoc.is_empty() {
            let count = pluralize(ad_hoc.len(), "one-time silence");
            parts.omit(format!("{count}: see `vigilmon silence list`"));
        }
    }
}

/// Replaces the placeholders of a channel with its decrypted secrets.
pub(super) fn reveal(wire: &mut Kind, channel: &Channel, key: &SecretKey) -> Result<()> {
    let decrypt = |sealed: &Sealed| match key.unseal_text(&sealed.0) {
        Ok(text) => Ok(String::clone(&text)),
        Err(cause) => {
            let name = &channel.name;
            Err(error::rejected(
                format!("cannot decrypt the secrets of channel `{name}`: {cause}"),
                "",
            ))
        }
    };
    let fill = |text: &mut String, stored: Option<&StoredValue>| -> Result<()> {
        match stored {
            Some(StoredValue::Secret(sealed)) => *text = decrypt(sealed)?,
            Some(StoredValue::Plain(plain)) => text.clone_from(plain),
            None => {}
        }
        Ok(())
    };
    match (wire, &channel.kind) {
        (
            Kind::Webhook(wire),
            ChannelKind::Webhook {
                url,
                secret,
                template,
                headers,
                ..
            },
        ) => {
            wire.url = decrypt(url)?;
            wire.secret = decrypt(secret)?;
            if let Some(template) = template {
                wire.template = decrypt(template)?;
            }
            for header in &mut wire.headers {
                fill(&mut header.value, headers.get(&header.name))?;
            }
        }
        (Kind::Slack(wire), ChannelKind::Post { settings, .. }) => {
            fill(&mut wire.url, settings.get(URL))?
        }
        (Kind::Discord(wire), ChannelKind::Post { settings, .. }) => {
            fill(&mut wire.url, settings.get(URL))?
        }
        (Kind::Service(wire), ChannelKind::Post { settings, .. }) => {
            for (name, value) in &mut wire.settings {
                fill(value, settings.get(name))?;
            }
        }
        // The other types have no secrets.
        _ => {}
    }
    Ok(())
}

/// Adds the remaining monitors and heartbeats until the next part is full.
struct PartStream {
    /// `None` after the last part.
    parts: Option<Parts>,
    monitors: VecDeque<Arc<CompactMonitor>>,
    heartbeats: VecDeque<Arc<Heartbeat>>,
    project: String,
    channels: HashMap<ChannelId, Name>,
    watched: HashMap<MonitorId, Name>,
    show_secrets: bool,
    is_for_viewer: bool,
}

impl Iterator for PartStream {
    type Item = v1::Configuration;

    fn next(&mut self) -> Option<v1::Configuration> {
        let channel_name = |id| self.channels.get(&id).cloned();
        let parent_names = |parents: &[MonitorId]| -> Vec<String> {
            let found = parents.iter().filter_map(|id| self.watched.get(id));
            found.map(ToString::to_string).collect()
        };
        let parts = self.parts.as_mut()?;
        while parts.full.is_empty() {
            if let Some(monitor) = self.monitors.pop_front() {
                let monitor = monitor.expand();
                let mut wire = monitor_to_wire(&monitor, &self.project, None, &channel_name);
                let complete = Some(kind_to_wire(&monitor.spec.kind));
                let spec = wire.spec.get_or_insert_default();
                spec.depends_on = parent_names(&monitor.spec.depends_on);
                if self.is_for_viewer {
                    spec::mask_for_viewer(spec);
                    if matches!(monitor.spec.kind, monitor::Kind::Multistep(_)) {
                        let name = &monitor.spec.name;
                        parts.omit(format!("the steps of monitor {name}: export as an editor"));
                    }
                }
                let redacted = !self.show_secrets && spec.kind != complete;
                if self.show_secrets {
                    spec.kind = complete;
                }
                let part = parts.part_for(&wire);
                part.redacted |= redacted;
                part.monitors.push(wire);
            } else if let Some(heartbeat) = self.heartbeats.pop_front() {
                let mut wire = heartbeat_to_wire(&heartbeat, &self.project, None, &channel_name);
                wire.spec.get_or_insert_default().depends_on =
                    parent_names(&heartbeat.spec.depends_on);
                parts.part_for(&wire).heartbeats.push(wire);
            } else {
                return self.parts.take().map(|parts| parts.last);
            }
        }
        parts.full.pop_front()
    }
}

/// Splits an export into parts of about `PAGE_BYTES`.
struct Parts {
    full: VecDeque<v1::Configuration>,
    last: v1::Configuration,
    bytes: usize,
}

impl Parts {
    fn of(first: v1::Configuration) -> Self {
        Self {
            full: VecDeque::new(),
            bytes: first.encoded_len(),
            last: first,
        }
    }

    fn omit(&mut self, description: String) {
        self.part_for(&description).omitted.push(description);
    }

    /// Returns the part to add `object` to, starting a new one if the last is full.
    fn part_for(&mut self, object: &impl Message) -> &mut v1::Configuration {
        let bytes = object.encoded_len();
        self.bytes += bytes;
        if self.bytes > PAGE_BYTES {
            self.full.push_back(std::mem::take(&mut self.last));
            self.bytes = bytes;
        }
        &mut self.last
    }
}
