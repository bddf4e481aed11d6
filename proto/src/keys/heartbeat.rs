//! The keys of heartbeats.

use crate::v1;
use crate::v1::heartbeat_spec::Schedule;
use vigilmon_common::heartbeat::TIME_ZONE_DEFAULT;

use super::ValueType::{Boolean, Duration, Labels, Names, Secret, Text, TimeZone, Word};
use super::{Field, OneOf, SEVERITIES, Table, key, name};

macro_rules! spec {
    ($name:ident) => {
        field!(v1::HeartbeatSpec, $name)
    };
}

macro_rules! cron {
    ($name:ident) => {
        field!(v1::HeartbeatSpec, schedule: Schedule::Cron, "cron", $name)
    };
}

#[rustfmt::skip] // one or two lines per key
pub static HEARTBEAT: Table<v1::HeartbeatSpec> = Table {
    noun: "a heartbeat",
    keys: with_alerting_keys![
        name(),
        key("every", Duration(EVERY), "Maximum time between pings, 1s to 400d").also("interval")
            .flag("--every <DURATION>"),
        key("cron", Text(cron!(expression)),
            "Cron schedule of the job: five fields (minute, hour, day of month, month, day of week), \
            or a name such as @daily")
            .flag("--cron <EXPRESSION>"),
        key("tz", TimeZone(cron!(time_zone)), "IANA time zone of the cron schedule, such as Europe/Berlin")
            .default(|_| TIME_ZONE_DEFAULT)
            .flag("--tz <ZONE>"),
        key("grace", Duration(spec!(grace)), "Grace period: how late a ping may be before an incident opens")
            // Exports always have an interval's grace period, because older versions assume 0s.
            .default(|spec| if matches!(spec.schedule, Some(Schedule::Cron(_))) { "10m" } else { "" })
            .default_text("a tenth of the interval, from 1m to 10m; half of an interval below 2m; 10m with a cron schedule")
            .flag("--grace <DURATION>"),
        key("max_run", Duration(spec!(max_run)),
            "Maximum duration of a run, from its start ping to its final ping; 0s means no limit")
            .default(|_| "0s")
            .flag("--max-run <DURATION>"),
        key("alarm_before_first_ping", Boolean(spec!(alarm_before_first_ping)),
            "Open an incident for a missed ping even if the job has never pinged")
            .flag("--alarm-before-first-ping <BOOL>"),
        key("post_only", Boolean(spec!(post_only)), "Accept only POST requests as pings, not GET, HEAD or PUT")
            .flag("--post-only <BOOL>");
        key("paused", Boolean(spec!(paused)), "Whether alerts are paused; without this key, the current state is kept")
            .not_in_forms(),
        key("token", Secret(spec!(token)),
            "Token in the ping URL, 8 to 128 characters; without this key, the current or a random token is used")
            .flag_with_help("--ping-token <TOKEN>",
                "Token for the ping URL, such as an Uptime Kuma push token. Accepts @FILE and env:NAME")
            .not_in_forms(),
    ],
    one_of: Some(OneOf {
        keys: &["every", "cron"],
        noun: "schedule",
        remedy: "remove one of them",
        parts: &[("tz", "cron")],
    }),
};

const EVERY: Field<v1::HeartbeatSpec, prost_types::Duration> = Field {
    path: "every",
    get: |spec| match &spec.schedule {
        Some(Schedule::Every(every)) => Some(every),
        _ => None,
    },
    set: |spec, every| spec.schedule = Some(Schedule::Every(every)),
};
