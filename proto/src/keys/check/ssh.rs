//! The keys and the message of SSH checks.

use vigilmon_common::monitor::{Escaped, OptionsDraft, SshDraft, SshSpec};

use super::shared::{address, expect};
use super::{Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "ssh",
    "SSH",
    Family::Network,
    &KEYS,
    kind!(Ssh),
    "Exchange identification strings with an SSH server, without logging in",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "an SSH check",
    keys: keys_without_tls![
        address(check!(Ssh, "ssh", address)).example("bastion.example.com:22")
            .flag_with_help("--ssh <HOST:PORT>", "SSH server to check"),
        expect(check!(Ssh, "ssh", expect)).example("OpenSSH")
            .help("Text that the server's identification string must contain")
            .label("Identification contains").assertion("identification contains").hint(""),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &SshSpec) -> v1::CheckKind {
    let ssh = v1::SshCheck {
        address: spec.address.to_string(),
        expect: Escaped::text(spec.expect.as_ref()),
    };
    with_options(WireKind::Ssh(ssh), &spec.options)
}

pub(super) fn from_wire(wire: &v1::SshCheck, options: OptionsDraft) -> SshDraft {
    SshDraft {
        address: text(&wire.address),
        expect: text(&wire.expect),
        options,
    }
}
