//! The keys of objectives.

use crate::v1;

use super::ValueType::{Labels, Text, TimeZone};
use super::{Table, key, name};

#[rustfmt::skip] // one or two lines per key
pub static OBJECTIVE: Table<v1::Objective> = Table {
    noun: "an objective",
    keys: &[
        name(),
        key("labels", Labels(field!(v1::Objective, labels)), "Labels that select the monitors and heartbeats; a member has all of them")
            .required().also("label")
            .flag_with_help("--label <K=V>", "Label that the monitors and heartbeats must have, as key=value"),
        key("target", Text(field!(v1::Objective, target)), "Uptime target in percent, such as 99.9").required()
            .flag("--target <PERCENT>").allow_hyphen(),
        key("window", Text(field!(v1::Objective, window)), "Period: the last 1d to 90d, or the calendar month as `month`")
            .default(|_| "30d")
            .flag("--window <WINDOW>"),
        key("tz", TimeZone(field!(v1::Objective, time_zone)), "IANA time zone of months, such as Europe/Berlin")
            .default(|_| "UTC")
            .flag("--tz <ZONE>"),
    ],
    one_of: None,
};
