//! The keys of channels, and of the regions beside them.

use vigilmon_common::notify::service::{Setting, discord, ntfy, pagerduty, slack, teams, telegram};

use crate::v1;
use crate::v1::channel::Kind as ChannelKind;

use super::ValueType::{Kind, Name, Names, RequestHeaders, Secret, SecretBody, Text, TimeZone};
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
        key("slack", Kind(&SLACK, kind!(Slack)), "A Slack incoming webhook, or a compatible service"),
        key("discord", Kind(&DISCORD, kind!(Discord)), "A Discord webhook"),
        service!(pagerduty::PAGERDUTY, "a PagerDuty channel", [0, 1]),
        service!(telegram::TELEGRAM, "a Telegram channel", [0, 1, 2, 3]),
        service!(teams::TEAMS, "a Teams channel", [0, 1]),
        service!(ntfy::NTFY, "an ntfy channel", [0]),
        key("webhook", Kind(&WEBHOOK, kind!(Webhook)), "An HTTP endpoint that receives signed Standard Webhooks requests"),
        key("email", Kind(&EMAIL, kind!(Email)), "Email through the coordinator's SMTP server"),
        key("inbox", Kind(&INBOX, kind!(Inbox)), "The inbox of the demo; an existing one is kept, but none can be created"),
        key("fallback", Text(field!(v1::Channel, fallback)),
            "Channel that receives a copy of the notifications that this channel cannot deliver")
            .flag("--fallback <CHANNEL>"),
        key("tz", TimeZone(field!(v1::Channel, time_zone)), "IANA time zone of the times in notifications, such as Europe/Berlin")
            .default(|_| "UTC")
            .flag("--tz <ZONE>"),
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
    what: "a webhook channel",
    keys: &[
        key("url", Secret(kind!(Webhook, "webhook", url)), "HTTP or HTTPS URL of the endpoint").needed()
            .flag_with_help("--webhook <URL>", "URL that receives signed webhooks; accepts @FILE or env:NAME"),
        key("secret", Secret(kind!(Webhook, "webhook", secret)), "Signing secret, starting with whsec_")
            .default_text("generated")
            .flag_with_help("--secret <whsec_…>", "Signing secret; accepts @FILE or env:NAME"),
        key("template", SecretBody(kind!(Webhook, "webhook", template)), "MiniJinja template for the request body")
            .flag("--template <@FILE>"),
        key("header", RequestHeaders(kind!(Webhook, "webhook", headers)), "Additional request headers")
            .flag_with_help("--header <K: V>", "Additional request header; the value accepts @FILE or env:NAME"),
    ],
    one_of: None,
};

/// The kind `email` of a channel.
#[rustfmt::skip] // a row or two a key
pub static EMAIL: Table<v1::Channel> = Table {
    what: "an email channel",
    keys: &[
        key("to", Names(kind!(Email, "email", to)), "Recipient email addresses").needed()
            .flag("--email <ADDR[,ADDR]>"),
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
        key("name", Name, "Region ID, such as us-east").needed(),
        key("display_name", Text(field!(v1::Region, display_name)), "Name shown in notifications and on pages")
            .default_text("derived from the ID, such as US-East"),
    ],
    one_of: None,
};

const fn setting(setting: &Setting, field: Field<v1::Channel, String>) -> Key<v1::Channel> {
    let value = if setting.is_secret {
        Secret(field)
    } else {
        Text(field)
    };
    let mut key =
        key(setting.name, value, setting.help).flag_with_help(setting.flag, setting.flag_help);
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
