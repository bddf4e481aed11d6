//! The key tables of channels and regions.

use vigilmon_common::notify::service::{self as services, Service, Setting, discord, slack};
use vigilmon_common::with_services;

use crate::v1;
use crate::v1::channel::Kind as ChannelKind;

use super::ValueType::{
    Boolean, Duration, Kind, Labels, Map, Name, Names, RequestHeaders, Secret, SecretBody, Text,
    Texts, TimeZone, Word,
};
use super::text::NO_DEFAULT;
use super::{Case, Field, Key, OneOf, Table, Words, key, name};

macro_rules! kind {
    ($kind:ident) => {
        case!(v1::Channel, kind: ChannelKind::$kind)
    };
    ($kind:ident, $part:literal, $name:ident) => {
        field!(v1::Channel, kind: ChannelKind::$kind, $part, $name)
    };
}

macro_rules! report {
    ($name:ident) => {
        Field::<v1::Channel, _> {
            path: concat!("report.", stringify!($name)),
            get: |channel| {
                channel
                    .report
                    .as_ref()
                    .and_then(|it| Option::from(&it.$name))
            },
            set: |channel, value| channel.report.get_or_insert_default().$name = value.into(),
        }
    };
}

/// The key of a service. A [`Field`] consists of plain functions, so each setting needs its own. They
/// are generated for a fixed number of settings, and the table uses as many as the service has.
macro_rules! service_key {
    ($service:expr) => {
        service_key!($service, [0, 1, 2, 3, 4, 5])
    };
    ($service:expr, [$($n:literal),+]) => {{
        static KEYS: [Key<v1::Channel>; [$($n),+].len()] = [$(setting(nth(&$service, $n), Field {
            path: $service.name,
            get: |it| get(it, &$service, nth(&$service, $n).name),
            set: |it, value| set(it, &$service, Some((nth(&$service, $n).name, value))),
        })),+];
        static TABLE: Table<v1::Channel> = Table {
            noun: $service.what,
            keys: KEYS.split_at($service.settings.len()).0,
            one_of: None,
        };
        service(&$service, &TABLE, Case {
            is: |it| service_of(it, &$service).is_some(),
            choose: |it| set(it, &$service, None),
        })
    }};
}

/// Slack and Discord are listed explicitly, because they have their own messages in the API.
macro_rules! channel_table {
    (slack::SLACK, discord::DISCORD, $($module:ident::$service:ident,)+) => {
        Table {
            noun: "a channel",
            keys: &[
                name(),
                service(&slack::SLACK, &SLACK, kind!(Slack)),
                service(&discord::DISCORD, &DISCORD, kind!(Discord)),
                $(service_key!(services::$module::$service),)+
                key("webhook", Kind(&WEBHOOK, kind!(Webhook)), "An HTTP endpoint that receives signed Standard Webhooks requests"),
                key("email", Kind(&EMAIL, kind!(Email)), "Email through the coordinator's SMTP server"),
                key("rotation", Kind(&ROTATION, kind!(Rotation)), "An on-call rotation, which notifies the channels that are on call"),
                key("inbox", Kind(&INBOX, kind!(Inbox)), "The inbox of the demo; an existing one is kept, but none can be created"),
                key("fallback", Text(field!(v1::Channel, fallback)),
                    "Channel that receives a copy of the notifications that this channel cannot deliver")
                    .flag("--fallback <CHANNEL>"),
                key("tz", TimeZone(field!(v1::Channel, time_zone)), "IANA time zone of notifications and shifts, such as Europe/Berlin")
                    .default(|_| "UTC")
                    .flag("--tz <ZONE>"),
                key("report", Map(&REPORT), "Scheduled uptime report"),
            ],
            one_of: Some(OneOf::kind({
                static TYPES: &[&str] =
                    &["slack", "discord", $(services::$module::$service.name,)+ "webhook", "email", "rotation", "inbox"];
                TYPES
            })),
        }
    };
}

pub static CHANNEL: Table<v1::Channel> = with_services!(channel_table);

#[rustfmt::skip] // one or two lines per key
static SLACK: Table<v1::Channel> = Table {
    noun: slack::SLACK.what,
    keys: &[
        setting(&slack::SLACK.settings[0], kind!(Slack, "slack", url)),
    ],
    one_of: None,
};

#[rustfmt::skip] // one or two lines per key
static DISCORD: Table<v1::Channel> = Table {
    noun: discord::DISCORD.what,
    keys: &[
        setting(&discord::DISCORD.settings[0], kind!(Discord, "discord", url)),
    ],
    one_of: None,
};

#[rustfmt::skip] // one or two lines per key
static WEBHOOK: Table<v1::Channel> = Table {
    noun: "a webhook channel",
    keys: &[
        key("url", Secret(kind!(Webhook, "webhook", url)), "HTTP or HTTPS URL of the endpoint").required()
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

#[rustfmt::skip] // one or two lines per key
static EMAIL: Table<v1::Channel> = Table {
    noun: "an email channel",
    keys: &[
        key("to", Names(kind!(Email, "email", to)), "Recipient email addresses").required()
            .flag("--email <ADDR[,ADDR]>"),
    ],
    one_of: None,
};

#[rustfmt::skip] // one or two lines per key
static ROTATION: Table<v1::Channel> = Table {
    noun: "a rotation",
    keys: &[
        key("members", Names(kind!(Rotation, "rotation", members)), "Channels in shift order; A+B is one member with two channels")
            .required()
            .flag("--rotation <A+B,C>"),
        key("start", Text(kind!(Rotation, "rotation", start)), "Start of the first shift, as YYYY-MM-DD HH:MM; required for several members")
            .flag("--start <TIME>"),
        key("shift", Duration(kind!(Rotation, "rotation", shift)), "Length of a shift: 1h to 366d")
            .default(|_| "7d")
            .flag("--shift <DURATION>"),
        key("hours", Texts(kind!(Rotation, "rotation", hours)), "When members are on call, such as mon-fri 09:00-17:00")
            .default_text("always")
            .flag("--hours <HOURS>"),
        key("otherwise", Text(kind!(Rotation, "rotation", otherwise)), "Channel or rotation that is on call outside those hours")
            .flag("--otherwise <CHANNEL>"),
        key("notify_shifts", Boolean(kind!(Rotation, "rotation", notify_shifts)), "Notify channels when their shift starts")
            .flag("--notify-shifts <BOOL>"),
    ],
    one_of: None,
};

#[rustfmt::skip] // one or two lines per key
pub static REPORT: Table<v1::Channel> = Table {
    noun: "a report",
    keys: &[
        key("every", Word(&FREQUENCIES, report!(every)), "Report period: daily, weekly, monthly or off").required()
            .default(|_| "off")
            .flag("--report <PERIOD>").heading("Uptime report"),
        key("at", Text(report!(at)), "Time of the report, in the channel's time zone")
            .default(|_| "08:00")
            .flag("--report-at <HH:MM>").heading("Uptime report"),
        key("labels", Labels(report!(labels)), "Labels that reported monitors must have")
            .flag("--report-label <K=V>").heading("Uptime report"),
        key("target", Text(report!(target)), "Uptime target, such as 99.9")
            .flag("--report-target <PERCENT>").allow_hyphen().heading("Uptime report"),
        key("only", Boolean(report!(only)), "Send no alerts, except as a fallback or if a route or monitor lists the channel; required with labels")
            .default(|it| if it.report.as_ref().is_some_and(|it| !it.labels.is_empty()) { NO_DEFAULT } else { "" })
            .flag("--report-only <BOOL>").heading("Uptime report"),
    ],
    one_of: None,
};

static FREQUENCIES: Words = Words {
    noun: "report period",
    all: &[
        ("off", v1::ReportFrequency::Off as i32),
        ("daily", v1::ReportFrequency::Daily as i32),
        ("weekly", v1::ReportFrequency::Weekly as i32),
        ("monthly", v1::ReportFrequency::Monthly as i32),
    ],
    unlisted: &[],
    remedy: Some("use daily, weekly, monthly or off"),
};

static INBOX: Table<v1::Channel> = Table {
    noun: "an inbox",
    keys: &[],
    one_of: None,
};

#[rustfmt::skip] // one or two lines per key
pub static REGION: Table<v1::Region> = Table {
    noun: "a region",
    keys: &[
        key("name", Name, "Region ID, such as us-east").required(),
        key("display_name", Text(field!(v1::Region, display_name)), "Name shown in notifications and on pages")
            .default_text("derived from the ID, such as US-East"),
        key("private", Boolean(field!(v1::Region, private)), "Hide a new region of `default` from other projects; an existing region cannot be changed"),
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
    key.also = hyphenated(setting.name, setting.flag);
    // Telegram group IDs are negative.
    if setting.is_secret {
        key
    } else {
        key.allow_hyphen()
    }
}

const fn service(
    service: &Service,
    table: &'static Table<v1::Channel>,
    case: Case<v1::Channel>,
) -> Key<v1::Channel> {
    let mut key = key(service.name, Kind(table, case), service.about);
    key.also = hyphenated(service.name, service.settings[0].flag);
    key
}

/// The setting at `index`. Beyond the last setting, the result is only a placeholder.
const fn nth(service: &Service, index: usize) -> &'static Setting {
    &service.settings[index % service.settings.len()]
}

/// `user-key` for the key `user_key` with the flag `--user-key <KEY>`. Files accept both spellings.
const fn hyphenated(name: &str, flag: &'static str) -> Option<&'static str> {
    let (name, id) = (name.as_bytes(), flag.split_at("--".len()).1);
    let mut index = 0;
    while index < name.len() && index < id.len() {
        if name[index] == b'_' && id.as_bytes()[index] == b'-' && name.len() <= id.len() {
            return Some(id.split_at(name.len()).0);
        }
        index += 1;
    }
    None
}

fn service_of<'a>(
    channel: &'a v1::Channel,
    definition: &Service,
) -> Option<&'a v1::ServiceChannel> {
    match &channel.kind {
        Some(ChannelKind::Service(service)) if service.name == definition.name => Some(service),
        _ => None,
    }
}

fn get<'a>(channel: &'a v1::Channel, definition: &Service, setting: &str) -> Option<&'a String> {
    service_of(channel, definition)?.settings.get(setting)
}

/// Changes the channel's type to this service, and sets a setting.
fn set(channel: &mut v1::Channel, definition: &Service, setting: Option<(&str, String)>) {
    let mut service = service_of(channel, definition).cloned().unwrap_or_default();
    definition.name.clone_into(&mut service.name);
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
                let hyphenated = path.replace('_', "-");
                assert!(CHANNEL.flag(&hyphenated).is_some(), "{hyphenated}");
            }
        }
    }
}
