//! The keys and the message of TLS checks.

use vigilmon_common::monitor::{OptionsDraft, TlsDraft, TlsSpec};

use super::shared::address;
use super::{Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "tls",
    "TLS",
    Family::Network,
    &KEYS,
    kind!(Tls),
    "Perform a TLS handshake and verify the certificate",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a TLS check",
    keys: keys_with_tls![
        address(check!(Tls, "tls", address)).example("mail.example.com:465")
            .flag_with_help("--tls <HOST:PORT>", "TLS server to check"),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &TlsSpec) -> v1::CheckKind {
    let tls = v1::TlsCheck {
        address: spec.address.to_string(),
    };
    with_options(WireKind::Tls(tls), &spec.options)
}

pub(super) fn from_wire(wire: &v1::TlsCheck, options: OptionsDraft) -> TlsDraft {
    TlsDraft {
        address: text(&wire.address),
        options,
    }
}
