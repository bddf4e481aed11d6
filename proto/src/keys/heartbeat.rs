//! The keys of heartbeats.

use crate::v1;
use crate::v1::heartbeat_spec::Schedule;
use vigilmon_common::heartbeat::TIME_ZONE_DEFAULT;

use super::ValueType::{Duration, Labels, Names, Text, TimeZone, Truth, Word};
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

/// Heartbeats.
#[rustfmt::skip] // a row or two a key
pub static HEARTBEAT: Table<v1::HeartbeatSpec> = Table {
    what: "a heartbeat",
    keys: &[
        name(),
        key("every", Duration(EVERY), "The job pings at least this often, such as 25h")
            .flag("--every <DURATION>", "A ping at least this often, such as 25h"),
        key("cron", Text(cron!(expression)),
            "The job runs at these times: minute hour day-of-month month day-of-week, or @daily and the like")
            .flag("--cron <EXPRESSION>", "A ping at each of these times, such as '0 2 * * *': \
                minute hour day-of-month month day-of-week; or a name such as @daily"),
        key("tz", TimeZone(cron!(time_zone)), "The time zone of cron, such as Europe/Berlin; default UTC")
            .default(|_| TIME_ZONE_DEFAULT)
            .flag("--tz <ZONE>", "The time zone of --cron, such as Europe/Berlin; UTC when absent"),
        key("grace", Duration(spec!(grace)), "How much later a ping may come; default 0s with every, 10m with cron")
            .default(|spec| if matches!(spec.schedule, Some(Schedule::Cron(_))) { "10m" } else { "0s" })
            .flag("--grace <DURATION>", "How much later a ping may come; 0s with --every, 10m with --cron when absent"),
        key("max_run", Duration(spec!(max_run)),
            "How long a run may take from its start ping to its end; by default as long as it likes")
            .default(|_| "0s")
            .flag("--max-run <DURATION>",
                "How long a run may take from its start ping to its end; 0s: as long as it likes"),
        key("alarm_before_first_ping", Truth(spec!(alarm_before_first_ping)),
            "Silence alarms although it was never pinged")
            .flag("--alarm-before-first-ping <BOOL>",
                "Silence alarms although it was never pinged; =false: it does not"),
        key("post_only", Truth(spec!(post_only)), "Only POST counts as a ping")
            .flag("--post-only <BOOL>", "Only POST counts as a ping; =false: GET, HEAD and PUT too"),
        key("severity", Word(&SEVERITIES, spec!(severity)), "How bad it is when a ping is missing; default critical")
            .default(|_| "critical")
            .flag("--severity <WORD>", "critical, warning or info"),
        key("labels", Labels(spec!(labels)), "Labels").also("label")
            .flag("--label <K=V>", "A label, key=value; may be repeated"),
        key("notify", Names(spec!(notify)), "Channels beside those that routes pick")
            .flag("--notify <CHANNEL>", "Channels beside those that routes pick, with commas between"),
    ],
    one_of: Some(OneOf {
        keys: &["every", "cron"],
        noun: "schedule",
        remedy: "leave one of them out",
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
