//! The keys and the message of TCP checks.

use vigilmon_common::monitor::{Escaped, OptionsDraft, TcpDraft, TcpSpec};

use super::shared::{address, expect, over_tls, send};
use super::{EXCHANGE, Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "tcp",
    "TCP",
    Family::Network,
    &KEYS,
    kind!(Tcp),
    "Connect to a TCP port, and optionally check the response",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a TCP check",
    keys: keys_with_tls![
        address(check!(Tcp, "tcp", address)).example("db.internal:5432")
            .flag_with_help("--tcp <HOST:PORT>", "TCP port to check"),
        send(check!(Tcp, "tcp", send)).example(r"PING\r\n").section(EXCHANGE),
        expect(check!(Tcp, "tcp", expect)).example("+PONG").section(EXCHANGE)
            .help("Text that the response must contain; supports the same escapes")
            .hint("Supports the same escapes. Leave empty to check only the connection."),
        over_tls(check!(Tcp, "tcp", over_tls)),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &TcpSpec) -> v1::CheckKind {
    let tcp = v1::TcpCheck {
        address: spec.address.to_string(),
        over_tls: spec.over_tls,
        send: Escaped::text(spec.send.as_ref()),
        expect: Escaped::text(spec.expect.as_ref()),
    };
    with_options(WireKind::Tcp(tcp), &spec.options)
}

pub(super) fn from_wire(wire: &v1::TcpCheck, options: OptionsDraft) -> TcpDraft {
    TcpDraft {
        address: text(&wire.address),
        over_tls: Some(wire.over_tls),
        send: text(&wire.send),
        expect: text(&wire.expect),
        options,
    }
}
