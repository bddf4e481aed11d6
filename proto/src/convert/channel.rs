//! Converts channels and routes to API responses. Incoming channels are validated and encrypted by
//! the coordinator, which has the key.

use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route, StoredValue};
use vigilmon_common::notify::discord::DISCORD;
use vigilmon_common::notify::exclusion::NOBODY;
use vigilmon_common::notify::service::{Service, URL};
use vigilmon_common::notify::slack::SLACK;
use vigilmon_common::problem::Problems;
use vigilmon_common::report::{Frequency, ReportDraft, ReportSettings, ReportUpdate};
use vigilmon_common::rotation::{RotationDraft, format_time};

use super::spec::MASK;
use super::{duration, span, timestamp};
use crate::v1;
use crate::v1::channel::Kind;

/// A channel for a response: secrets masked, the fallback by name.
#[must_use]
pub fn channel_to_wire(
    channel: &Channel,
    project: &str,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::Channel {
    let kind = kind_to_wire(&channel.kind, channel_name);
    let target = match &kind {
        Kind::Rotation(rotation) => rotation.members.join(", "),
        _ => channel.kind.target(),
    };
    v1::Channel {
        id: channel.id.to_string(),
        name: channel.name.to_string(),
        project: project.to_owned(),
        etag: channel.version.to_string(),
        kind: Some(kind),
        fallback: channel
            .fallback
            .map(|id| name_of(id, channel_name))
            .unwrap_or_default(),
        time_zone: channel.time_zone.name().unwrap_or_default().to_owned(),
        target,
        disabled: channel.disabled.clone().unwrap_or_default(),
        create_time: Some(timestamp(channel.created_at)),
        report: None,
        warnings: Vec::new(),
        on_call: None,
    }
}

/// The unvalidated settings of a rotation.
pub fn rotation_from_wire(wire: &v1::RotationChannel, problems: &mut Problems) -> RotationDraft {
    let shift = wire.shift.as_ref().and_then(span);
    if wire.shift.is_some() && shift.is_none() {
        problems.add("rotation.shift", "must be positive", "use 1h to 366d");
    }
    RotationDraft {
        members: wire.members.clone(),
        start: wire.start.clone(),
        shift,
        hours: wire.hours.clone(),
        otherwise: wire.otherwise.clone(),
    }
}

/// The settings of a report, without its next time.
#[must_use]
pub fn report_to_wire(settings: &ReportSettings) -> v1::ChannelReport {
    let every = match settings.every {
        Frequency::Daily => v1::ReportFrequency::Daily,
        Frequency::Weekly => v1::ReportFrequency::Weekly,
        Frequency::Monthly => v1::ReportFrequency::Monthly,
    };
    let target = settings.target.map(|it| it.as_f64().to_string());
    v1::ChannelReport {
        every: every.into(),
        at: settings.at_text(),
        labels: settings.labels.clone().into_iter().collect(),
        target: target.unwrap_or_default(),
        only: Some(settings.only),
        next_time: None,
    }
}

/// Validates the report of a request. An absent or invalid one keeps the stored report.
/// [`ReportUpdate::resolve_only`] completes the result.
pub fn report_from_wire(wire: Option<v1::ChannelReport>, problems: &mut Problems) -> ReportUpdate {
    let Some(wire) = wire else {
        return ReportUpdate::Keep;
    };
    let every = match wire.every() {
        v1::ReportFrequency::Off => return ReportUpdate::Remove,
        v1::ReportFrequency::Unspecified => None,
        v1::ReportFrequency::Daily => Some(Frequency::Daily),
        v1::ReportFrequency::Weekly => Some(Frequency::Weekly),
        v1::ReportFrequency::Monthly => Some(Frequency::Monthly),
    };
    let draft = ReportDraft {
        every,
        at: wire.at,
        labels: wire.labels.into_iter().collect(),
        target: wire.target,
        only: wire.only.unwrap_or_default(),
    };
    match draft.check() {
        Ok(settings) => ReportUpdate::Set(settings),
        Err(found) => {
            problems.extend(found);
            ReportUpdate::Keep
        }
    }
}

impl v1::Channel {
    /// The `notify_shifts` of a rotation, if it is specified.
    #[must_use]
    pub const fn notify_shifts(&self) -> Option<bool> {
        match &self.kind {
            Some(Kind::Rotation(rotation)) => rotation.notify_shifts,
            _ => None,
        }
    }

    /// Sets `notify_shifts` in a rotation that does not specify it.
    pub fn fill_notify_shifts(&mut self, is_enabled: bool) {
        if let Some(Kind::Rotation(rotation)) = &mut self.kind {
            rotation.notify_shifts.get_or_insert(is_enabled);
        }
    }
}

impl v1::ChannelReport {
    /// The value that removes a report.
    #[must_use]
    pub fn off() -> Self {
        Self {
            every: v1::ReportFrequency::Off.into(),
            ..Self::default()
        }
    }
}

/// Masks the headers of a webhook like those of a monitor.
pub fn mask_for_viewer(channel: &mut v1::Channel) {
    if let Some(Kind::Webhook(webhook)) = &mut channel.kind {
        super::spec::secrets::mask_custom_headers(&mut webhook.headers);
    }
}

fn kind_to_wire(kind: &ChannelKind, channel_name: &dyn Fn(ChannelId) -> Option<Name>) -> Kind {
    let masked = || MASK.to_owned();
    match kind {
        ChannelKind::Webhook {
            template, headers, ..
        } => Kind::Webhook(v1::WebhookChannel {
            url: masked(),
            secret: masked(),
            template: template.as_ref().map(|_| masked()).unwrap_or_default(),
            headers: headers
                .iter()
                .map(|(name, value)| v1::Header {
                    name: name.clone(),
                    value: match value.is_masked_header(name) {
                        true => masked(),
                        false => masked_value(value),
                    },
                })
                .collect(),
        }),
        ChannelKind::Post {
            service, settings, ..
        } => post_to_wire(service, masked()).unwrap_or_else(|| {
            let settings = settings
                .iter()
                .map(|(name, value)| (name.clone(), masked_value(value)));
            Kind::Service(v1::ServiceChannel {
                name: service.name.to_owned(),
                settings: settings.collect(),
            })
        }),
        ChannelKind::Email { to } => Kind::Email(v1::EmailChannel { to: to.clone() }),
        ChannelKind::Inbox => Kind::Inbox(v1::InboxChannel {}),
        ChannelKind::Rotation(rotation) => {
            let joined = |ids: &[ChannelId]| names_of(ids, channel_name).join("+");
            Kind::Rotation(v1::RotationChannel {
                members: rotation.members.iter().map(|it| joined(it)).collect(),
                start: rotation.start.map(format_time).unwrap_or_default(),
                shift: Some(duration(rotation.shift)),
                hours: rotation.hours.iter().map(ToString::to_string).collect(),
                otherwise: joined(rotation.otherwise.as_slice()),
                notify_shifts: None,
            })
        }
    }
}

fn masked_value(value: &StoredValue) -> String {
    match value {
        StoredValue::Plain(text) => text.clone(),
        StoredValue::Secret(_) => MASK.to_owned(),
    }
}

/// Converts any service channel, including Slack and Discord, to the generic message.
#[must_use]
pub fn service_from_wire(kind: &Kind) -> Option<v1::ServiceChannel> {
    if let Kind::Service(service) = kind {
        return Some(service.clone());
    }
    let (service, url) = post_from_wire(kind)?;
    Some(v1::ServiceChannel {
        name: service.name.to_owned(),
        settings: [(URL.to_owned(), url.to_owned())].into(),
    })
}

/// The wire type of a service that has a dedicated field.
#[must_use]
pub fn post_to_wire(service: &Service, url: String) -> Option<Kind> {
    match service.name {
        "slack" => Some(Kind::Slack(v1::SlackChannel { url })),
        "discord" => Some(Kind::Discord(v1::DiscordChannel { url })),
        _ => None,
    }
}

/// The service and URL of a channel type whose only setting is a URL.
#[must_use]
pub fn post_from_wire(kind: &Kind) -> Option<(&'static Service, &str)> {
    match kind {
        Kind::Slack(slack) => Some((&SLACK, &slack.url)),
        Kind::Discord(discord) => Some((&DISCORD, &discord.url)),
        Kind::Webhook(_)
        | Kind::Email(_)
        | Kind::Service(_)
        | Kind::Inbox(_)
        | Kind::Rotation(_) => None,
    }
}

/// A route for a response, with channels by name.
#[must_use]
pub fn route_to_wire(
    route: &Route,
    project: &str,
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> v1::Route {
    v1::Route {
        id: route.id.to_string(),
        name: route.name.to_string(),
        project: project.to_owned(),
        etag: route.version.to_string(),
        severities: route
            .severity
            .iter()
            .map(|one| v1::Severity::from(*one).into())
            .collect(),
        labels: route.labels.equalities().into_iter().collect(),
        matchers: route.labels.others(),
        monitors: route.monitors.iter().map(ToString::to_string).collect(),
        events: route.events.clone(),
        scopes: route
            .scopes
            .iter()
            .map(|one| v1::Scope::from(*one).into())
            .collect(),
        to: match route.is_to_nobody() {
            true => vec![NOBODY.to_owned()],
            false => names_of(&route.to, channel_name),
        },
        create_time: Some(timestamp(route.created_at)),
        remind: route.remind.map(duration),
        missing_monitors: Vec::new(),
        then: route
            .then
            .iter()
            .map(|step| v1::RouteStep {
                after: Some(duration(step.after)),
                to: names_of(&step.to, channel_name),
            })
            .collect(),
        unheard: None,
        warnings: Vec::new(),
    }
}

/// The channels' names, or the ID for a deleted channel.
pub(super) fn names_of(
    channels: &[ChannelId],
    channel_name: &dyn Fn(ChannelId) -> Option<Name>,
) -> Vec<String> {
    let channels = channels.iter();
    channels.map(|id| name_of(*id, channel_name)).collect()
}

fn name_of(id: ChannelId, channel_name: &dyn Fn(ChannelId) -> Option<Name>) -> String {
    channel_name(id).map_or_else(|| id.to_string(), |name| name.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slack_and_discord_keep_their_fields() {
        for service in [&SLACK, &DISCORD] {
            let kind =
                post_to_wire(service, "x".to_owned()).expect("the service has its own field");
            assert_eq!(post_from_wire(&kind), Some((service, "x")));
        }
    }
}
