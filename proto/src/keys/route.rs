//! The keys of routes.

use crate::v1;

use super::ValueType::{Duration, Events, Labels, Map, Names, Steps, Words as AnyOf};
use super::{SEVERITIES, Table, Words, key, name};

macro_rules! route {
    ($name:ident) => {
        field!(v1::Route, $name)
    };
}

/// Routes.
#[rustfmt::skip] // a row or two a key
pub static ROUTE: Table<v1::Route> = Table {
    what: "a route",
    keys: &[
        name(),
        key("match", Map(&MATCH), "What it takes; an absent matcher matches all"),
        key("to", Names(route!(to)), "The channels that it leads to").needed()
            .flag("--to <CHANNEL>", "The channels that it leads to"),
        key("then", Steps(route!(then)), "Who hears of it later, unless somebody acknowledges it")
            .flag("--then <5m=CHANNEL>",
                "Who hears of it later, unless somebody acknowledges it: 5m=CHANNEL,CHANNEL; may be repeated"),
        key("remind", Duration(route!(remind)), "When its channels are first reminded of what nobody acknowledges")
            .flag("--remind <DURATION>",
                "Remind its channels after so long, then ever more rarely, until somebody acknowledges; 0s: never"),
    ],
    one_of: None,
};

/// What a route takes.
#[rustfmt::skip] // a row or two a key
pub static MATCH: Table<v1::Route> = Table {
    what: "a matcher",
    keys: &[
        key("severity", AnyOf(&SEVERITIES, route!(severities)), "Severities that it takes")
            .flag("--severity <WORD>", "Severities that it takes: critical, warning, info"),
        key("labels", Labels(route!(labels)), "Labels that the monitor or heartbeat must have").also("label")
            .flag("--label <K=V>", "A label that the monitor must have; may be repeated"),
        key("monitor", Names(route!(monitors)), "Monitors and heartbeats that it takes").also("monitors")
            .flag("--monitor <MONITOR>", "A monitor that it takes; may be repeated"),
        key("event", Events(route!(events)), "Events that it takes; by default all but system")
            .flag("--event <EVENT>",
                "Events that it takes: opened, updated, resolved, system; when absent all but system"),
        key("scope", AnyOf(&SCOPES, route!(scopes)), "Scopes that it takes; by default global")
            .flag("--scope <SCOPE>", "Scopes that it takes: global (when absent), regional"),
    ],
    one_of: None,
};

/// Steps of a route.
#[rustfmt::skip] // a row or two a key
pub static STEP: Table<v1::RouteStep> = Table {
    what: "a step",
    keys: &[
        key("after", Duration(field!(v1::RouteStep, after)),
            "How long after the incident opened, or became global: 1s to 7d, each later than the one before")
            .needed(),
        key("to", Names(field!(v1::RouteStep, to)), "The channels that it leads to, none of them told before")
            .needed(),
    ],
    one_of: None,
};

static SCOPES: Words = Words {
    noun: "scope",
    all: &[
        ("global", v1::Scope::Global as i32),
        ("regional", v1::Scope::Regional as i32),
    ],
    // Routes of system incidents are told by their events; the first release took this too.
    unlisted: &[("system", v1::Scope::System as i32)],
    remedy: Some("use global or regional"),
};
