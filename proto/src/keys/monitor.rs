//! The keys of monitors. Those of each check type are in [`super::check`].

use vigilmon_common::monitor::CHECK_TYPES;

use super::ValueType::{Boolean, Count, Duration, Labels, Names, Regions, Text, Word};
use super::{OneOf, SEVERITIES, Table, check, key, name};
use crate::v1;

macro_rules! spec {
    ($name:ident) => {
        field!(v1::MonitorSpec, $name)
    };
}

#[rustfmt::skip] // one or two lines per key
pub static MONITOR: Table<v1::MonitorSpec> = Table {
    noun: "a monitor",
    keys: with_alerting_keys![
        name(),
        check::http::TYPE,
        check::ws::TYPE,
        check::tcp::TYPE,
        check::tls::TYPE,
        check::udp::TYPE,
        check::ssh::TYPE,
        check::mail::SMTP,
        check::mail::IMAP,
        check::mail::POP3,
        check::ping::TYPE,
        check::dns::TYPE,
        check::domain::TYPE,
        check::grpc::TYPE,
        check::sql::POSTGRES,
        check::sql::MYSQL,
        check::redis::TYPE,
        check::mqtt::TYPE,
        check::script::TYPE,
        check::multistep::TYPE,
        key("every", Duration(spec!(interval)), "Interval between checks in each region, at least 1s").also("interval")
            .default_text("30s")
            .flag("--every <DURATION>"),
        key("invert", Boolean(spec!(invert)), "Invert the result, so that the monitor is down while the check succeeds")
            .flag("--invert <BOOL>"),
        key("timeout", Duration(spec!(timeout)), "Timeout for the entire check, from 100ms up to the interval")
            .default_text("10s, or the interval if shorter")
            .flag("--timeout <DURATION>"),
        key("regions", Regions(spec!(regions)), "Regions that run the check")
            .default_text("all existing regions")
            .flag("--regions <A,B,C>"),
        key("quorum", Text(spec!(quorum)),
            "Regions that must agree that the target is down: majority, any, all or a number")
            .default(|_| "majority")
            .flag("--quorum <RULE>"),
        key("down_after", Duration(spec!(down_after)), "How long an outage must last before an incident opens, up to 24h")
            .default(|_| "0s")
            .flag("--down-after <DURATION>"),
        key("failures", Count(spec!(failures)),
            "Consecutive failures before a region votes down; these checks are 1s apart, whatever the interval")
            .default(|_| "1")
            .flag("--failures <N>"),
        key("successes", Count(spec!(successes)), "Consecutive successes before a region votes up again")
            .default(|_| "1")
            .flag("--successes <N>"),
        key("regional_after", Duration(spec!(regional_after)),
            "How long a region must fail without a quorum before a regional incident opens; 0s disables this")
            .default(|_| "5m")
            .flag("--regional-after <DURATION>");
        key("paused", Boolean(spec!(paused)), "Whether checks are paused; without this key, the current state is kept")
            .not_in_forms(),
    ],
    one_of: Some(OneOf::kind(CHECK_TYPES)),
};
