//! The keys of channels, and of the regions beside them.

use vigilmon_common::notify::service::{Setting, discord, ntfy, pagerduty, slack, teams, telegram};

use crate::v1;
use crate::v1::channel::Kind as ChannelKind;

use super::ValueType::{Kind, Name, Names, RequestHeaders, Secret, SecretBody, Text};
use super::{Case, Field, Key, OneOf, Table, key, name};

macro_rules! kind {
    ($kind:ident) => {
        case!(v1::Channel, kind: ChannelKind::$kind)
    };
    ($kind:ident, $part:literal, $name:ident) => {
        field!(v1::Channel, kind: ChannelKind::$kind, $part, $name)
    };
}

/// The key of a service. The numbers count its settings: a field is reached by plain functions, one
/// for each.
macro_rules! service {
    ($service:path, $what:literal, [$($n:literal),+]) => {{
        static TABLE: Table<v1::Channel> = Table {
            what: $what,
            keys: &[$(setting(&$service.settings[$n], Field {
                path: $service.name,
                get: |it| service_of(it, $service.name)?.settings.get($service.settings[$n].name),
                set: |it, value| set(it, $service.name, Some(($service.settings[$n].name, value))),
            })),+],
            one_of: None,
        };
        let case = Case {
            is: |it| service_of(it, $service.name).is_some(),
            choose: |it| set(it, $service.name, None),
        };
        key($service.name, Kind(&TABLE, case), $service.about)
    }};
}

/// Channels.
#[rustfmt::skip] // a row or two a key
pub static CHANNEL: Table<v1::Channel> = Table {
    what: "a channel",
    keys: &[
        name(),
        key("slack", Kind(&SLACK, kind!(Slack)), "A Slack incoming webhook, or a service that takes the same"),
        key("discord", Kind(&DISCORD, kind!(Discord)), "A Discord webhook"),
        service!(pagerduty::PAGERDUTY, "a PagerDuty channel", [0, 1]),
        service!(telegram::TELEGRAM, "a Telegram channel", [0, 1, 2]),
        service!(teams::TEAMS, "a Teams channel", [0, 1]),
        service!(ntfy::NTFY, "an ntfy channel", [0]),
        key("webhook", Kind(&WEBHOOK, kind!(Webhook)), "Standard Webhooks"),
        key("email", Kind(&EMAIL, kind!(Email)), "Mail by the operator's relay"),
        key("inbox", Kind(&INBOX, kind!(Inbox)), "The inbox of the demonstration; only kept, never made"),
        key("fallback", Text(field!(v1::Channel, fallback)), "The channel that gets what this one cannot deliver")
            .flag("--fallback <CHANNEL>", "The channel that gets a copy of what this one cannot deliver"),
    ],
    one_of: Some(OneOf::kind(&["slack", "discord", "pagerduty", "telegram", "teams", "ntfy", "webhook", "email", "inbox"])),
};

/// The kind `slack` of a channel.
#[rustfmt::skip] // a row or two a key
pub static SLACK: Table<v1::Channel> = Table {
    what: "a Slack channel",
    keys: &[
        setting(&slack::SLACK.settings[0], kind!(Slack, "slack", url)),
    ],
    one_of: None,
};

/// The kind `discord` of a channel.
#[rustfmt::skip] // a row or two a key
pub static DISCORD: Table<v1::Channel> = Table {
    what: "a Discord channel",
    keys: &[
        setting(&discord::DISCORD.settings[0], kind!(Discord, "discord", url)),
    ],
    one_of: None,
};

/// The kind `webhook` of a channel.
#[rustfmt::skip] // a row or two a key
pub static WEBHOOK: Table<v1::Channel> = Table {
    what: "a webhook",
    keys: &[
        key("url", Secret(kind!(Webhook, "webhook", url)), "An http or https URL").needed()
            .flag("--webhook <URL>", "Standard Webhooks are sent to this URL; @FILE or env:NAME"),
        key("secret", Secret(kind!(Webhook, "webhook", secret)),
            "The signing secret, whsec_…; one is made when there is none")
            .flag("--secret <whsec_…>", "The webhook's signing secret, whsec_…; made when absent; @FILE or env:NAME"),
        key("template", SecretBody(kind!(Webhook, "webhook", template)), "A minijinja template that makes the body")
            .flag("--template <@FILE>", "A minijinja template that makes the webhook's body"),
        key("header", RequestHeaders(kind!(Webhook, "webhook", headers)), "Further headers")
            .flag("--header <K: V>", "A further header of the webhook; the value may be @FILE or env:NAME"),
    ],
    one_of: None,
};

/// The kind `email` of a channel.
#[rustfmt::skip] // a row or two a key
pub static EMAIL: Table<v1::Channel> = Table {
    what: "an email channel",
    keys: &[
        key("to", Names(kind!(Email, "email", to)), "Addresses").needed()
            .flag("--email <ADDR[,ADDR]>", "Mail goes to these addresses"),
    ],
    one_of: None,
};

static INBOX: Table<v1::Channel> = Table {
    what: "an inbox",
    keys: &[],
    one_of: None,
};

/// Regions.
#[rustfmt::skip] // a row or two a key
pub static REGION: Table<v1::Region> = Table {
    what: "a region",
    keys: &[
        key("name", Name, "Its id, such as us-east").needed(),
        key("display_name", Text(field!(v1::Region, display_name)), "Its name for people; by default made of the id"),
    ],
    one_of: None,
};

const fn setting(setting: &Setting, field: Field<v1::Channel, String>) -> Key<v1::Channel> {
    let value = if setting.is_secret {
        Secret(field)
    } else {
        Text(field)
    };
    let mut key = key(setting.name, value, setting.help).flag(setting.flag, setting.flag_help);
    key.required = setting.is_required;
    // The numbers of Telegram's groups are negative.
    if setting.is_secret {
        key
    } else {
        key.allow_hyphen()
    }
}

fn service_of<'a>(channel: &'a v1::Channel, name: &str) -> Option<&'a v1::ServiceChannel> {
    match &channel.kind {
        Some(ChannelKind::Service(service)) if service.name == name => Some(service),
        _ => None,
    }
}

/// Makes the channel one of this service, with one more setting.
fn set(channel: &mut v1::Channel, name: &str, setting: Option<(&str, String)>) {
    let mut service = service_of(channel, name).cloned().unwrap_or_default();
    name.clone_into(&mut service.name);
    service
        .settings
        .extend(setting.map(|(name, value)| (name.to_owned(), value)));
    channel.kind = Some(ChannelKind::Service(service));
}

#[cfg(test)]
mod tests {
    use vigilmon_common::notify::SERVICES;

    use super::*;

    #[test]
    fn every_setting_of_every_service_has_its_key() {
        for service in SERVICES {
            assert!(
                CHANNEL
                    .one_of
                    .as_ref()
                    .unwrap()
                    .keys
                    .contains(&service.name)
            );
            for setting in service.settings {
                let path = format!("{}.{}", service.name, setting.name);
                assert!(CHANNEL.flag(&path).is_some(), "{path}");
            }
        }
    }
}
