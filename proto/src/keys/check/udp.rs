//! The keys and the message of UDP checks.

use vigilmon_common::monitor::{Escaped, OptionsDraft, UdpDraft, UdpSpec};

use super::shared::{address, expect, send};
use super::{Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "udp",
    "UDP",
    Family::Network,
    &KEYS,
    kind!(Udp),
    "Send a UDP datagram, and wait for a reply",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a UDP check",
    keys: keys_without_tls![
        address(check!(Udp, "udp", address)).example("game.example.com:27960")
            .flag_with_help("--udp <HOST:PORT>", "UDP port to check; requires --send"),
        send(check!(Udp, "udp", send)).required().example(r"status\n"),
        expect(check!(Udp, "udp", expect))
            .help("Text that a reply must contain; supports the same escapes")
            .hint("Supports the same escapes. Leave empty to accept any reply."),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &UdpSpec) -> v1::CheckKind {
    let udp = v1::UdpCheck {
        address: spec.address.to_string(),
        send: spec.send.to_string(),
        expect: Escaped::text(spec.expect.as_ref()),
    };
    with_options(WireKind::Udp(udp), &spec.options)
}

pub(super) fn from_wire(wire: &v1::UdpCheck, options: OptionsDraft) -> UdpDraft {
    UdpDraft {
        address: text(&wire.address),
        send: text(&wire.send),
        expect: text(&wire.expect),
        options,
    }
}
