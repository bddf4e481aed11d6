//! Converts a plan to the steps of a response: the action on each object, and the fields that an
//! update changes.

use std::collections::{BTreeMap, HashMap};

use data_encoding::HEXLOWER;
use vigilmon_common::decide::all_advice;
use vigilmon_common::difference::{Field, difference};
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::matcher::label_texts;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, Route};
use vigilmon_common::objective::Objective;
use vigilmon_common::report::ReportSettings;
use vigilmon_common::silence::Silence;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::{Logo, StatusPage};
use vigilmon_common::{dependency, duration, heartbeat, monitor};
use vigilmon_engine::engine::{Configuration, Object, Plan, PlanExtras, Save};
use vigilmon_proto::convert::channel::{channel_to_wire, route_to_wire, service_from_wire};
use vigilmon_proto::convert::objective::objective_to_wire;
use vigilmon_proto::convert::status_page::status_page_to_wire;
use vigilmon_proto::v1;
use vigilmon_store::undo::{ObjectKind, Removal, Version};
use vigilmon_store::{RegionRecord, token};

/// The maximum length of an old or new value, in characters.
const TEXT_MAX: usize = 200;
/// The limit on all changes in one response, in bytes. Later steps are listed without changes.
const CHANGES_MAX: usize = 8 * 1024 * 1024;
/// The placeholder for a secret.
const HIDDEN: &str = "…";
const TOKEN_WARNING: &str = "the new ping token invalidates the current ping URL; to keep a rotated \
                             URL, remove `token` from the configuration";

/// Describes the changes of a plan, with IDs resolved to names.
pub(super) struct ChangeList {
    channels: BTreeMap<ChannelId, Name>,
    /// The reports before the plan.
    reports: BTreeMap<ChannelId, ReportSettings>,
    watched: HashMap<MonitorId, Name>,
    remaining_bytes: usize,
}

impl ChangeList {
    /// `current` is the configuration that the plan was computed on.
    pub(super) fn of(current: &Configuration, plan: &Plan) -> Self {
        let saved = plan.channels.iter().map(|save| &save.after);
        let all = current.channels.values().chain(saved);
        Self {
            channels: all.map(|c| (c.id, c.name.clone())).collect(),
            reports: current.reports.clone(),
            watched: current
                .watched_names()
                .into_iter()
                .chain(plan.saved_names())
                .collect(),
            remaining_bytes: CHANGES_MAX,
        }
    }

    /// Also resolves the IDs of removed objects.
    pub(super) fn with_removed(
        mut self,
        records: impl Iterator<Item = impl AsRef<Removal>>,
    ) -> Self {
        for record in records {
            let Removal { kind, id, name, .. } = record.as_ref();
            let Ok(name) = Name::parse(name) else {
                continue;
            };
            if kind.is_watched() {
                self.watched.insert(MonitorId::from_bytes(*id), name);
            } else if *kind == ObjectKind::Channel {
                self.channels.insert(ChannelId::from_bytes(*id), name);
            }
        }
        self
    }

    /// One step per created, updated or deleted object.
    pub(super) fn steps(mut self, plan: &Plan, extras: &PlanExtras) -> Vec<v1::ConfigStep> {
        let restored_pause = |kind, name: &Name, paused: bool| {
            (paused && extras.restored(kind, name.as_str()).is_some()).then(|| v1::ConfigChange {
                field: "paused".to_owned(),
                to: "true".to_owned(),
                ..Default::default()
            })
        };
        let mut steps = Vec::new();
        for save in &plan.regions {
            let changes = self.changes(save, Self::region);
            steps.push(step(Object::Region, &save.after.region, save, changes));
        }
        for save in &plan.channels {
            let mut changes = self.changes(save, Self::channel);
            let before = self.reports.get(&save.after.id).cloned();
            let update = plan
                .reports
                .get(&save.after.id)
                .cloned()
                .unwrap_or_default();
            let after = update.over(before.as_ref());
            let report = Save {
                before: save.before.as_ref().map(|_| before.as_ref()),
                after,
            };
            changes.extend(self.changes(&report, |_, it| report_fields(*it)));
            if let Some(&now) = plan.notify_shifts.get(&save.after.id) {
                let former = save.before.as_ref().map(|_| !now);
                changes.extend(self.changes(
                    &Save {
                        before: former,
                        after: now,
                    },
                    |_, it| vec![notify_shifts(*it)],
                ));
            }
            if let Some(former) = &save.before {
                add_channel_secret(&mut changes, former, &save.after);
            }
            steps.push(step(Object::Channel, &save.after.name, save, changes));
        }
        for save in &plan.routes {
            let changes = self.changes(save, Self::route);
            steps.push(step(Object::Route, &save.after.name, save, changes));
        }
        for save in &plan.monitors {
            let mut changes = self.changes(save, |list, it| list.monitor(it));
            let name = &save.after.spec.name;
            changes.extend(restored_pause(ObjectKind::Monitor, name, save.after.paused));
            steps.push(v1::ConfigStep {
                advice: all_advice(&save.after.spec.expand()),
                ..step(Object::Monitor, name, save, changes)
            });
        }
        let removal = |object, name: &Name| v1::ConfigStep {
            advice: plan
                .references
                .warnings
                .get(name)
                .cloned()
                .unwrap_or_default(),
            ..removal(object, name)
        };
        let removed = plan
            .removed_monitors
            .iter()
            .map(|removed| &removed.spec.name);
        steps.extend(removed.map(|name| removal(Object::Monitor, name)));
        for save in &plan.heartbeats {
            let mut changes = self.changes(save, |list, it| list.heartbeat(it));
            let name = &save.after.spec.name;
            changes.extend(restored_pause(
                ObjectKind::Heartbeat,
                name,
                save.after.paused,
            ));
            let mut step = step(Object::Heartbeat, name, save, changes);
            if save
                .before
                .as_ref()
                .is_some_and(|former| save.after.replaces_token_of(former))
            {
                TOKEN_WARNING.clone_into(&mut step.advice);
            }
            steps.push(step);
        }
        let removed = plan
            .removed_heartbeats
            .iter()
            .map(|removed| &removed.spec.name);
        steps.extend(removed.map(|name| removal(Object::Heartbeat, name)));
        for save in &plan.status_pages {
            let mut changes = self.changes(save, Self::status_page);
            if let Some(details) = plan.page_details.get(&save.after.id) {
                changes.extend(self.changes(details, |_, it| detail_fields(it)));
            }
            steps.push(step(Object::StatusPage, &save.after.slug, save, changes));
        }
        for save in &plan.silences {
            let changes = self.changes(save, Self::silence);
            steps.push(v1::ConfigStep {
                object: save.after.kind().to_owned(),
                ..step(Object::Silence, &save.after.name(), save, changes)
            });
        }
        for save in &extras.objectives {
            let changes = self.changes(save, |_, it| objective_fields(it));
            steps.push(step(Object::Objective, &save.after.name, save, changes));
        }
        steps
    }

    /// The fields that an edit changed, or those that an object had before its removal.
    pub(super) fn between(
        &mut self,
        before: &Version,
        after: Option<&Version>,
    ) -> Vec<v1::ConfigChange> {
        let (old, new) = (self.fields(before), after.map(|it| self.fields(it)));
        let mut changes = self.differences(&old, &new.unwrap_or_default());
        if let (Version::Monitor(_), None) = (before, after) {
            // The CLI shows only the first fields, so the check's settings precede the schedule.
            changes.sort_by_key(|it| !it.field.contains('.'));
        }
        if let (Version::Channel(before), Some(Version::Channel(after))) = (before, after) {
            add_channel_secret(&mut changes, &before.channel, &after.channel);
        }
        changes
    }

    fn fields(&self, version: &Version) -> Vec<Field> {
        match version {
            Version::Monitor(it) => self.monitor(it),
            Version::Heartbeat(it) => self.heartbeat(it),
            Version::Channel(it) => {
                let mut fields = self.channel(&it.channel);
                fields.extend(report_fields(it.report_settings()));
                fields.push(notify_shifts(it.notify_shifts));
                fields
            }
            Version::Route(it, _) => self.route(it),
            Version::StatusPage(page, details) => {
                [self.status_page(page), detail_fields(details)].concat()
            }
            Version::Silence(it) => self.silence(it),
            Version::Objective(it) => objective_fields(it),
        }
    }

    fn changes<T>(
        &mut self,
        save: &Save<T>,
        fields: impl Fn(&Self, &T) -> Vec<Field>,
    ) -> Vec<v1::ConfigChange> {
        let Some(former) = save.before.as_ref().filter(|_| self.remaining_bytes > 0) else {
            return Vec::new();
        };
        let (before, after) = (fields(self, former), fields(self, &save.after));
        self.differences(&before, &after)
    }

    fn differences(&mut self, before: &[Field], after: &[Field]) -> Vec<v1::ConfigChange> {
        let changes = difference(before, after);
        let cut = |text: &str| text.chars().take(TEXT_MAX).collect::<String>();
        let changes: Vec<_> = changes
            .into_iter()
            .map(|change| v1::ConfigChange {
                field: change.field.to_owned(),
                from: cut(&change.from),
                to: cut(&change.to),
            })
            .collect();
        let bytes: usize = changes.iter().map(prost::Message::encoded_len).sum();
        self.remaining_bytes = self.remaining_bytes.saturating_sub(bytes);
        changes
    }

    fn name(&self, id: ChannelId) -> String {
        self.channels
            .get(&id)
            .map_or_else(|| id.to_string(), ToString::to_string)
    }

    fn parents(&self, parents: &[MonitorId]) -> Field {
        let names = parents.iter().filter_map(|id| self.watched.get(id));
        let names: Vec<&str> = names.map(Name::as_str).collect();
        Field::new(dependency::FIELD, names.join(","))
    }

    fn monitor(&self, monitor: &CompactMonitor) -> Vec<Field> {
        let mut fields = monitor::fields(&monitor.spec.expand(), &|id| self.name(id));
        fields.push(self.parents(&monitor.spec.depends_on));
        fields.push(Field::new("paused", monitor.paused.to_string()));
        fields
    }

    fn heartbeat(&self, heartbeat: &Heartbeat) -> Vec<Field> {
        let mut fields = heartbeat::fields(&heartbeat.spec, &|id| self.name(id));
        fields.push(self.parents(&heartbeat.spec.depends_on));
        fields.push(Field::new("paused", heartbeat.paused.to_string()));
        let digest = heartbeat.tokens.first().map(|it| it.digest);
        fields.push(Field::secret("token", format!("{digest:?}"), HIDDEN));
        fields
    }

    fn region(&self, region: &RegionRecord) -> Vec<Field> {
        let name = region.display_name.clone().unwrap_or_default();
        vec![Field::new("display_name", name)]
    }

    fn channel(&self, channel: &Channel) -> Vec<Field> {
        let wire = channel_to_wire(channel, "", &|id| self.channels.get(&id).cloned());
        let service = wire.kind.as_ref().and_then(service_from_wire);
        let settings = service
            .into_iter()
            .flat_map(|it| it.settings)
            .filter(|(_, value)| value != HIDDEN);
        let mut settings: Vec<String> = settings
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        if let Some(v1::channel::Kind::Webhook(hook)) = &wire.kind {
            settings.extend(
                hook.headers
                    .iter()
                    .map(|it| format!("{}: {}", it.name, it.value)),
            );
            settings.extend((!hook.template.is_empty()).then(|| "custom template".to_owned()));
        }
        settings.sort();
        let (target, rotation) = match wire.kind {
            Some(v1::channel::Kind::Rotation(rotation)) => (String::new(), rotation),
            _ => (wire.target, v1::RotationChannel::default()),
        };
        let shift = channel.kind.rotation().map(|it| duration::format(it.shift));
        vec![
            Field::new("kind", channel.kind.as_str()),
            Field::new("target", target),
            Field::new("rotation.members", rotation.members.join(", ")),
            Field::new("rotation.start", rotation.start),
            Field::new("rotation.shift", shift.unwrap_or_default()),
            Field::new("rotation.hours", rotation.hours.join("; ")),
            Field::new("rotation.otherwise", rotation.otherwise),
            Field::new("settings", settings.join(", ")),
            Field::new("fallback", wire.fallback),
            Field::new("tz", wire.time_zone),
        ]
    }

    fn status_page(&self, page: &StatusPage) -> Vec<Field> {
        let wire = status_page_to_wire(page, "", &|id| self.watched.get(&id).cloned());
        // The digest distinguishes different images.
        let describe_logo = |logo: &Logo| {
            let digest = token::digest(&wire.logo);
            let digest = HEXLOWER.encode(&digest[..4]);
            format!("{} {digest}", logo.kind.media_type())
        };
        vec![
            Field::new("title", wire.title.clone()),
            Field::new("monitors", wire.monitors.join(", ")),
            Field::new(
                "logo",
                page.logo.as_ref().map(describe_logo).unwrap_or_default(),
            ),
            Field::new("accent", wire.accent.clone()),
            Field::new("language", page.language.as_str()),
            Field::new("host", wire.host.clone()),
            match &page.password {
                Some(hash) => Field::secret("password", hash.expose(), HIDDEN),
                None => Field::new("password", ""),
            },
            Field::new(
                "subscriptions",
                if page.subscriptions { "on" } else { "off" },
            ),
            Field::new("notify_after", duration::format(page.notify_after)),
        ]
    }

    fn silence(&self, silence: &Silence) -> Vec<Field> {
        let list = |words: Vec<String>| words.join(",");
        let monitors = silence.monitors.iter().map(ToString::to_string);
        let severity = silence.severity.iter().map(ToString::to_string);
        let channels = silence.channels.iter().map(|id| self.name(*id));
        let schedule = silence.schedule_draft();
        vec![
            Field::new("type", silence.kind()),
            Field::new("state", silence.ended_at.map_or("scheduled", |_| "ended")),
            Field::new("monitor", list(monitors.collect())),
            Field::new("labels", label_list(&silence.labels)),
            Field::new("severity", list(severity.collect())),
            Field::new("channel", list(channels.collect())),
            Field::new("at", schedule.at),
            Field::new("every", schedule.every),
            Field::new("cron", schedule.cron),
            Field::new(
                "for",
                schedule.span.map(duration::format).unwrap_or_default(),
            ),
            Field::new("until", schedule.until),
            Field::new("tz", schedule.time_zone),
            Field::new("reason", silence.reason.clone()),
            Field::new("announce", silence.announcement.clone()),
        ]
    }

    fn route(&self, route: &Route) -> Vec<Field> {
        let wire = route_to_wire(route, "", &|id| self.channels.get(&id).cloned());
        let list = |words: Vec<String>| words.join(",");
        let severity = route.severity.iter().map(ToString::to_string).collect();
        let labels = route.labels.iter().map(ToString::to_string).collect();
        let scope = route.scopes.iter().map(ToString::to_string).collect();
        let then = route.then.iter().zip(&wire.then);
        let then = then.map(|(step, wire)| {
            let after = duration::format(step.after);
            format!("{after}={}", wire.to.join(","))
        });
        vec![
            Field::new("match.severity", list(severity)),
            Field::new("match.labels", list(labels)),
            Field::new("match.monitor", list(wire.monitors)),
            Field::new("match.event", list(wire.events)),
            Field::new("match.scope", list(scope)),
            Field::new("to", list(wire.to)),
            Field::new("then", then.collect::<Vec<_>>().join("; ")),
            Field::new(
                "remind",
                route.remind.map(duration::format).unwrap_or_default(),
            ),
        ]
    }
}

/// Reports a change of what a channel's fields mask. `changes` are those of its fields.
fn add_channel_secret(changes: &mut Vec<v1::ConfigChange>, former: &Channel, channel: &Channel) {
    let (before, after) = (&former.kind, &channel.kind);
    if (changes.is_empty() && before != after)
        || before.secrets() != after.secrets()
        || before.masked_headers() != after.masked_headers()
    {
        changes.push(v1::ConfigChange {
            field: "secret".to_owned(),
            from: HIDDEN.to_owned(),
            to: HIDDEN.to_owned(),
        });
    }
}

fn notify_shifts(is_enabled: bool) -> Field {
    Field::new("rotation.notify_shifts", is_enabled.to_string())
}

fn objective_fields(objective: &Objective) -> Vec<Field> {
    let wire = objective_to_wire(objective, "");
    vec![
        Field::new("labels", label_list(&objective.labels)),
        Field::new("target", wire.target),
        Field::new("window", wire.window),
        Field::new("tz", wire.time_zone),
    ]
}

fn label_list(labels: &BTreeMap<String, String>) -> String {
    label_texts(labels).join(",")
}

fn detail_fields(details: &PageDetails) -> Vec<Field> {
    vec![
        Field::new("website", details.website.clone()),
        Field::new("footer", details.footer.clone()),
        Field::new(
            "response_times",
            if details.response_times { "on" } else { "off" },
        ),
    ]
}

fn report_fields(report: Option<&ReportSettings>) -> Vec<Field> {
    let text = |of: fn(&ReportSettings) -> String| report.map(of).unwrap_or_default();
    let labels = text(|it| label_list(&it.labels));
    let target = text(|it| {
        it.target
            .map(|target| target.to_string())
            .unwrap_or_default()
    });
    vec![
        Field::new("report.every", report.map_or("off", |it| it.every.as_str())),
        Field::new("report.at", text(ReportSettings::at_text)),
        Field::new("report.labels", labels),
        Field::new("report.target", target),
        Field::new("report.only", report.is_some_and(|it| it.only).to_string()),
    ]
}

fn step<T>(
    object: Object,
    name: &impl ToString,
    save: &Save<T>,
    changes: Vec<v1::ConfigChange>,
) -> v1::ConfigStep {
    let action = if save.before.is_some() {
        v1::ConfigAction::Update
    } else {
        v1::ConfigAction::Create
    };
    v1::ConfigStep {
        action: action.into(),
        object: object.as_str().to_owned(),
        name: name.to_string(),
        changes,
        advice: String::new(),
    }
}

fn removal(object: Object, name: &Name) -> v1::ConfigStep {
    v1::ConfigStep {
        action: v1::ConfigAction::Delete.into(),
        object: object.as_str().to_owned(),
        name: name.to_string(),
        ..Default::default()
    }
}
