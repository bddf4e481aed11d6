//! The keys of channels, and of the regions beside them.

use crate::v1;
use crate::v1::channel::Kind as ChannelKind;

use super::ValueType::{Kind, Name, Names, Secret, Text};
use super::{OneOf, Table, key, name};

macro_rules! kind {
    ($kind:ident) => {
        case!(v1::Channel, kind: ChannelKind::$kind)
    };
    ($kind:ident, $part:literal, $name:ident) => {
        field!(v1::Channel, kind: ChannelKind::$kind, $part, $name)
    };
}

/// Channels.
#[rustfmt::skip] // a row or two a key
pub static CHANNEL: Table<v1::Channel> = Table {
    what: "a channel",
    keys: &[
        name(),
        key("slack", Kind(&SLACK, kind!(Slack)), "A Slack incoming webhook, or a service that takes the same"),
        key("discord", Kind(&DISCORD, kind!(Discord)), "A Discord webhook"),
        key("webhook", Kind(&WEBHOOK, kind!(Webhook)), "Standard Webhooks"),
        key("email", Kind(&EMAIL, kind!(Email)), "Mail by the operator's relay"),
        key("inbox", Kind(&INBOX, kind!(Inbox)), "The inbox of the demonstration; only kept, never made"),
        key("fallback", Text(field!(v1::Channel, fallback)), "The channel that gets what this one cannot deliver")
            .flag("--fallback <CHANNEL>", "The channel that gets a copy of what this one cannot deliver"),
    ],
    one_of: Some(OneOf::kind(&["slack", "discord", "webhook", "email", "inbox"])),
};

/// The kind `slack` of a channel.
#[rustfmt::skip] // a row or two a key
pub static SLACK: Table<v1::Channel> = Table {
    what: "a Slack channel",
    keys: &[
        key("url", Secret(kind!(Slack, "slack", url)), "The webhook's URL").needed()
            .flag("--slack <URL>", "A Slack incoming webhook, or a service that takes the same; @FILE or env:NAME"),
    ],
    one_of: None,
};

/// The kind `discord` of a channel.
#[rustfmt::skip] // a row or two a key
pub static DISCORD: Table<v1::Channel> = Table {
    what: "a Discord channel",
    keys: &[
        key("url", Secret(kind!(Discord, "discord", url)), "The webhook's URL").needed()
            .flag("--discord <URL>", "A Discord webhook; @FILE or env:NAME"),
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
