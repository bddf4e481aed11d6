//! The keys of silences and maintenance windows. They are named like the flags of `silence add`.

use crate::v1;

use super::ValueType::{Duration, Labels, Name, Names, Text, TimeZone, Words};
use super::{SEVERITIES, Table, key, name};

macro_rules! silence {
    ($name:ident) => {
        field!(v1::SilenceDefinition, $name)
    };
}

#[rustfmt::skip] // one or two lines per key
macro_rules! table {
    ($what:literal, $name:expr, $announce:literal) => {
        Table {
            noun: $what,
            keys: &[
                $name,
                key("monitor", Names(silence!(monitors)), "Monitors and heartbeats to match, by name").also("monitors")
                    .default_text("all"),
                key("labels", Labels(silence!(labels)), "Labels that the monitor, heartbeat or incoming alert must have").also("label"),
                key("severity", Words(&SEVERITIES, silence!(severities)), "Severities to match: critical, warning, info")
                    .default_text("all"),
                key("channel", Names(silence!(channels)), "Channels whose notifications are held").also("channels")
                    .default_text("all"),
                key("at", Text(silence!(at)), "Start time, such as '2027-03-28 02:30'; the date is optional with `every: daily`"),
                key("every", Text(silence!(every)), "Recurrence of the start time: daily or weekly"),
                key("cron", Text(silence!(cron)), "Cron expression for recurring start times, instead of `at` and `every`"),
                key("for", Duration(silence!(duration)), "Length of each window, at most 30d"),
                key("until", Text(silence!(until)), "End time, such as '07:00', instead of `for`"),
                key("tz", TimeZone(silence!(time_zone)), "IANA time zone of `at`, `cron` and `until`; a zone name in `at` overrides the default")
                    .default_text("UTC"),
                key("reason", Text(silence!(reason)), "Reason, shown with the notifications that are held"),
                key("announce", Text(silence!(announce)), $announce),
            ],
            one_of: None,
        }
    };
}

pub static SILENCE: Table<v1::SilenceDefinition> = table!(
    "a silence",
    key(
        "name",
        Name,
        "Unique name. Without one, the silence is identified by its matchers"
    ),
    "Not allowed: only maintenance windows appear on status pages"
);

pub static MAINTENANCE: Table<v1::SilenceDefinition> = table!(
    "a maintenance window",
    name(),
    "Text for status pages, at most 1,000 characters. The name and the reason stay private"
);
