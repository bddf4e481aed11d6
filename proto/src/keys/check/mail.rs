//! The keys and the message of SMTP, IMAP and POP3 checks.

use vigilmon_common::monitor::{MailDraft, MailProtocol, MailSpec, MailTls, OptionsDraft};

use super::shared::{address, over_tls};
use super::{Family, SpecField, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::keys::ValueType::Boolean;
use crate::keys::key;
use crate::v1;

/// The row and the key table of one protocol.
macro_rules! mail_type {
    ($case:ident, $name:literal, $title:literal, $what:literal, $example:literal) => {{
        static KEYS: SpecTable = SpecTable {
            noun: $what,
            keys: keys_with_tls![
                address(check!($case, $name, address))
                    .example($example)
                    .flag_with_help(
                        concat!("--", $name, " <HOST:PORT>"),
                        concat!($title, " server to check")
                    ),
                starttls(check!($case, $name, starttls)),
                over_tls(check!($case, $name, over_tls))
                    .label("Use implicit TLS")
                    .hint("For ports 465, 993 and 995."),
            ],
            one_of: None,
        };
        let help = concat!(
            "Open a session with the ",
            $title,
            " server, without logging in"
        );
        check_type($name, $title, Family::Mail, &KEYS, kind!($case), help)
    }};
}

pub(in crate::keys) const SMTP: SpecKey = mail_type!(
    Smtp,
    "smtp",
    "SMTP",
    "an SMTP check",
    "mail.example.com:587"
);
pub(in crate::keys) const IMAP: SpecKey = mail_type!(
    Imap,
    "imap",
    "IMAP",
    "an IMAP check",
    "mail.example.com:993"
);
pub(in crate::keys) const POP3: SpecKey =
    mail_type!(Pop3, "pop3", "POP3", "a POP3 check", "mail.example.com:995");

const fn starttls(field: SpecField<bool>) -> SpecKey {
    key(
        "starttls",
        Boolean(field),
        "Upgrade the connection with STARTTLS; fail if it is not offered",
    )
    .flag("--starttls <BOOL>")
    .label("Use STARTTLS")
    .hint("For ports 25, 587, 143 and 110.")
}

pub(super) fn to_wire(spec: &MailSpec) -> v1::CheckKind {
    let mail = v1::MailCheck {
        address: spec.address.to_string(),
        starttls: spec.tls == MailTls::StartTls,
        over_tls: spec.tls == MailTls::Implicit,
    };
    let kind = match spec.protocol {
        MailProtocol::Smtp => WireKind::Smtp(mail),
        MailProtocol::Imap => WireKind::Imap(mail),
        MailProtocol::Pop3 => WireKind::Pop3(mail),
    };
    with_options(kind, &spec.options)
}

pub(super) fn from_wire(
    protocol: MailProtocol,
    wire: &v1::MailCheck,
    options: OptionsDraft,
) -> MailDraft {
    MailDraft {
        protocol,
        address: text(&wire.address),
        starttls: Some(wire.starttls),
        over_tls: Some(wire.over_tls),
        options,
    }
}
