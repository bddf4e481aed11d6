//! Storage encoding of channels and routes.

use std::time::Duration;

use bytes::Bytes;
use vigilmon_common::id::{ChannelId, RouteId};
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route, Sealed, Step, StoredValue};
use vigilmon_common::notify::label_matchers::LabelMatchers;
use vigilmon_common::notify::service::{Service, URL};
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::rotation::Rotation;

use super::pb::channel::{Email, Inbox, Kind, Post, Setting, Webhook};
use super::pb::route;
use super::{Invalid, Stored, id, name, parse_field, pb, project, raw, required, time, zone};

impl Stored for Channel {
    type Message = pb::Channel;
    const NAME: &'static str = "channel";

    fn to_message(&self) -> pb::Channel {
        let kind = match &self.kind {
            ChannelKind::Webhook {
                shown,
                url,
                secret,
                template,
                headers,
            } => Kind::Webhook(Webhook {
                shown: shown.clone(),
                sealed_url: Bytes::copy_from_slice(&url.0),
                sealed_secret: Bytes::copy_from_slice(&secret.0),
                sealed_template: template.as_ref().map(|it| Bytes::copy_from_slice(&it.0)),
                headers: headers.iter().map(setting_message).collect(),
            }),
            ChannelKind::Post {
                service,
                shown,
                settings,
            } => {
                let (url, others): (Vec<_>, Vec<_>) = settings
                    .iter()
                    .map(setting_message)
                    .partition(|it| it.name == URL);
                let url = url.into_iter().find_map(|it| it.sealed).unwrap_or_default();
                let post = |service: &str| Post {
                    shown: shown.clone(),
                    sealed_url: url.clone(),
                    settings: others.clone(),
                    service: service.to_owned(),
                };
                match service.name {
                    "slack" => Kind::Slack(post("")),
                    "discord" => Kind::Discord(post("")),
                    name => Kind::Post(post(name)),
                }
            }
            ChannelKind::Email { to } => Kind::Email(Email { to: to.clone() }),
            ChannelKind::Inbox => Kind::Inbox(Inbox {}),
            ChannelKind::Rotation(it) => Kind::Rotation(it.to_message()),
        };
        pb::Channel {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            name: self.name.as_str().to_owned(),
            kind: Some(kind),
            fallback: self.fallback.map(|c| raw(c.as_bytes())),
            time_zone: self.time_zone.name().map(str::to_owned),
            disabled: self.disabled.clone(),
            created_ms: self.created_at.as_millis(),
            version: self.version,
        }
    }

    fn from_message(m: pb::Channel) -> Result<Self, Invalid> {
        let kind = match required(m.kind, "type that this version supports")? {
            Kind::Webhook(webhook) => ChannelKind::Webhook {
                shown: webhook.shown,
                url: Sealed(webhook.sealed_url.into()),
                secret: Sealed(webhook.sealed_secret.into()),
                template: webhook.sealed_template.map(|it| Sealed(it.into())),
                headers: webhook.headers.into_iter().map(setting).collect(),
            },
            Kind::Slack(slack) => post("slack", slack)?,
            Kind::Discord(discord) => post("discord", discord)?,
            Kind::Post(other) => post(&other.service.clone(), other)?,
            Kind::Email(email) => ChannelKind::Email { to: email.to },
            Kind::Inbox(Inbox {}) => ChannelKind::Inbox,
            Kind::Rotation(it) => ChannelKind::Rotation(Box::new(Rotation::from_message(it)?)),
        };
        zone::warn_if_unknown(
            m.time_zone.as_deref().unwrap_or_default(),
            format_args!("channel `{}`", m.name),
        );
        let fallback = m.fallback.map(|c| id(&c, ChannelId::from_bytes));
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, ChannelId::from_bytes)?,
            name: name(&m.name)?,
            kind,
            fallback: fallback.transpose()?,
            time_zone: Zone::from_stored(m.time_zone),
            disabled: m.disabled,
            created_at: time(m.created_ms),
            version: m.version,
        })
    }
}

impl Stored for Route {
    type Message = pb::Route;
    const NAME: &'static str = "route";

    fn to_message(&self) -> pb::Route {
        pb::Route {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            name: self.name.as_str().to_owned(),
            severity: self.severity.iter().map(ToString::to_string).collect(),
            labels: self.labels.equalities().into_iter().collect(),
            matchers: self.labels.others(),
            monitors: self.monitors.iter().map(ToString::to_string).collect(),
            events: self.events.clone(),
            scopes: self.scopes.iter().map(ToString::to_string).collect(),
            to: self.to.iter().map(|c| raw(c.as_bytes())).collect(),
            created_ms: self.created_at.as_millis(),
            version: self.version,
            then: self.then.iter().map(step_message).collect(),
            remind_ms: self
                .remind
                .and_then(|after| after.as_millis().try_into().ok()),
        }
    }

    fn from_message(m: pb::Route) -> Result<Self, Invalid> {
        let channel = |c: &Bytes| id(c, ChannelId::from_bytes);
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, RouteId::from_bytes)?,
            name: name(&m.name)?,
            severity: m
                .severity
                .iter()
                .map(|s| parse_field(s))
                .collect::<Result<_, _>>()?,
            labels: LabelMatchers::stored(&m.labels.into_iter().collect(), &m.matchers)
                .map_err(Invalid::new)?,
            monitors: m
                .monitors
                .iter()
                .map(|n| name(n))
                .collect::<Result<_, _>>()?,
            events: m.events,
            scopes: m
                .scopes
                .iter()
                .map(|s| parse_field(s))
                .collect::<Result<_, _>>()?,
            to: m.to.iter().map(channel).collect::<Result<_, _>>()?,
            remind: m.remind_ms.map(Duration::from_millis),
            then: m.then.iter().map(step).collect::<Result<_, _>>()?,
            created_at: time(m.created_ms),
            version: m.version,
        })
    }
}

fn post(service: &str, post: Post) -> Result<ChannelKind, Invalid> {
    let url = Some(post.sealed_url).filter(|url| !url.is_empty());
    let url = url.map(|url| (URL.to_owned(), StoredValue::Secret(Sealed(url.into()))));
    Ok(ChannelKind::Post {
        service: required(Service::named(service), "type that this version supports")?,
        shown: post.shown,
        settings: post.settings.into_iter().map(setting).chain(url).collect(),
    })
}

fn setting_message((name, value): (&String, &StoredValue)) -> Setting {
    let (plain, sealed) = match value {
        StoredValue::Plain(text) => (text.clone(), None),
        StoredValue::Secret(sealed) => (String::new(), Some(Bytes::copy_from_slice(&sealed.0))),
    };
    Setting {
        name: name.clone(),
        plain,
        sealed,
    }
}

fn setting(m: Setting) -> (String, StoredValue) {
    let secret = m.sealed.map(|it| StoredValue::Secret(Sealed(it.into())));
    (m.name, secret.unwrap_or(StoredValue::Plain(m.plain)))
}

fn step_message(step: &Step) -> route::Step {
    route::Step {
        after_ms: u64::try_from(step.after.as_millis()).unwrap_or(u64::MAX),
        to: step.to.iter().map(|c| raw(c.as_bytes())).collect(),
    }
}

fn step(m: &route::Step) -> Result<Step, Invalid> {
    let to = m.to.iter().map(|c| id(c, ChannelId::from_bytes));
    Ok(Step {
        after: Duration::from_millis(m.after_ms),
        to: to.collect::<Result<_, _>>()?,
    })
}
