//! The keys of routes.

use crate::v1;

use super::ValueType::{Duration, Events, Map, Matchers, Names, Steps, Words as AnyOf};
use super::{MatcherFields, SEVERITIES, Table, Words, key, name};

macro_rules! route {
    ($name:ident) => {
        field!(v1::Route, $name)
    };
}

#[rustfmt::skip] // one or two lines per key
pub static ROUTE: Table<v1::Route> = Table {
    noun: "a route",
    keys: &[
        name(),
        key("match", Map(&MATCH), "Conditions that must all match"),
        key("to", Names(route!(to)), "Channels to notify, or `nobody` to exclude what the route matches").required()
            .flag("--to <CHANNEL>"),
        key("then", Steps(route!(then)), "Escalation steps for an incident that nobody acknowledges")
            .flag_with_help("--then <5m=CHANNEL>",
                "Escalation step: notify these channels if the incident is still unacknowledged after this delay, \
                as 5m=CHANNEL,CHANNEL"),
        key("remind", Duration(route!(remind)),
            "Delay before the first reminder of an unacknowledged incident; later reminders are less frequent, \
            and 0s disables them")
            .default_text("no reminders")
            .flag("--remind <DURATION>"),
    ],
    one_of: None,
};

/// The match conditions of a route.
#[rustfmt::skip] // one or two lines per key
pub static MATCH: Table<v1::Route> = Table {
    noun: "a route matcher",
    keys: &[
        key("severity", AnyOf(&SEVERITIES, route!(severities)), "Severities to match: critical, warning, info")
            .default_text("all")
            .flag("--severity <SEVERITY>"),
        key("labels", Matchers(MatcherFields { labels: route!(labels), others: route!(matchers) }),
            "Labels that the monitor, heartbeat or incoming alert must have; strings also accept !=, =~ and !~")
            .also("label")
            .flag_with_help("--label <MATCHER>", "Label to match, as key=value, key!=value, key=~regex or key!~regex"),
        key("monitor", Names(route!(monitors)), "Monitors and heartbeats to match, by name").also("monitors")
            .default_text("all")
            .flag("--monitor <MONITOR>"),
        key("event", Events(route!(events)),
            "Events to match: opened, updated, resolved, degraded, certificate_expiring, domain_expiring, system")
            .default_text("all except system")
            .flag("--event <EVENT>"),
        key("scope", AnyOf(&SCOPES, route!(scopes)), "Incident scopes to match: global, regional")
            .default_text("global")
            .flag("--scope <SCOPE>"),
    ],
    one_of: None,
};

/// An escalation step of a route.
#[rustfmt::skip] // one or two lines per key
pub static STEP: Table<v1::RouteStep> = Table {
    noun: "an escalation step",
    keys: &[
        key("after", Duration(field!(v1::RouteStep, after)),
            "Delay after the incident opened or became global: 1s to 7d, and longer than in the previous step")
            .required(),
        key("to", Names(field!(v1::RouteStep, to)), "Channels to notify; they must not appear earlier in the route")
            .required(),
    ],
    one_of: None,
};

static SCOPES: Words = Words {
    noun: "scope",
    all: &[
        ("global", v1::Scope::Global as i32),
        ("regional", v1::Scope::Regional as i32),
    ],
    // Routes select system incidents by event, but the first release also accepted this scope.
    unlisted: &[("system", v1::Scope::System as i32)],
    remedy: Some("use global or regional"),
};
