//! The keys and the message of ping checks.

use vigilmon_common::monitor::{OptionsDraft, PingDraft, PingSpec};

use super::{CONNECTION, Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::keys::Summary::Omitted;
use crate::keys::ValueType::{Count, Text};
use crate::keys::key;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "ping",
    "Ping",
    Family::Network,
    &KEYS,
    kind!(Ping),
    "Send ICMP echo requests",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a ping check",
    keys: keys_without_tls![
        key("host", Text(check!(Ping, "ping", host)), "Hostname or IP address to ping").required()
            .flag("--ping <HOST>")
            .example("router.example.com").hint(""),
        key("packets", Count(check!(Ping, "ping", packets)), "Number of packets to send, 1 to 20")
            .default(|_| "3")
            .flag("--packets <N>").summary(Omitted)
            .hint("").section(CONNECTION),
        key("max_loss", Text(check!(Ping, "ping", max_loss)), "Packet loss above which the check fails")
            .default(|_| "50%")
            .flag("--max-loss <PERCENT>").summary(Omitted).json_name("max_loss_percent")
            .label("Maximum packet loss").hint("").short().section(CONNECTION),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &PingSpec) -> v1::CheckKind {
    let ping = v1::PingCheck {
        host: spec.host.to_string(),
        packets: Some(spec.packets.into()),
        max_loss: spec.max_loss.to_string(),
    };
    with_options(WireKind::Ping(ping), &spec.options)
}

pub(super) fn from_wire(wire: &v1::PingCheck, options: OptionsDraft) -> PingDraft {
    PingDraft {
        host: text(&wire.host),
        packets: wire.packets,
        max_loss: text(&wire.max_loss),
        options,
    }
}
