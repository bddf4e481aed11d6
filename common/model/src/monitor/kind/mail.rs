//! The settings of SMTP, IMAP and POP3 checks.

use super::address::tls_request::TlsRequest;
use super::address::{AddressUse, HostPort};
use super::check_address;
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;

/// The protocol of a mail check. Each is a check type.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum MailProtocol {
    /// `--smtp`.
    #[default]
    Smtp,
    /// `--imap`.
    Imap,
    /// `--pop3`.
    Pop3,
}

impl MailProtocol {
    const fn names(self) -> Names {
        match self {
            Self::Smtp => names!("smtp"),
            Self::Imap => names!("imap"),
            Self::Pop3 => names!("pop3"),
        }
    }

    /// The schemes that describe a check of this protocol.
    const fn schemes(self) -> &'static [&'static str] {
        match self {
            Self::Smtp => &[
                "tcp",
                "starttls",
                "smtp",
                "smtps",
                "ssmtp",
                "submission",
                "submissions",
            ],
            Self::Imap => &["tcp", "starttls", "imap", "imaps"],
            Self::Pop3 => &["tcp", "starttls", "pop3", "pop3s", "pop", "pops"],
        }
    }

    const fn usual_port(self, tls: MailTls) -> u16 {
        match (self, tls) {
            (Self::Smtp, MailTls::None) => 25,
            (Self::Smtp, MailTls::StartTls) => 587,
            (Self::Smtp, MailTls::Implicit) => 465,
            (Self::Imap, MailTls::None | MailTls::StartTls) => 143,
            (Self::Imap, MailTls::Implicit) => 993,
            (Self::Pop3, MailTls::None | MailTls::StartTls) => 110,
            (Self::Pop3, MailTls::Implicit) => 995,
        }
    }
}

/// When a mail check starts TLS.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MailTls {
    /// Never.
    None,
    /// After requesting the capabilities: `--starttls`.
    StartTls,
    /// Immediately after connecting: `--over-tls`.
    Implicit,
}

/// A mail check before validation.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct MailDraft {
    /// The check type.
    pub protocol: MailProtocol,
    /// `--smtp`, `--imap` or `--pop3 HOST:PORT`.
    pub address: Option<String>,
    pub starttls: Option<bool>,
    pub over_tls: Option<bool>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for MailDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address may be a URL with a password.
        f.debug_struct("MailDraft").finish_non_exhaustive()
    }
}

/// A session with a mail server, without a login.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct MailSpec {
    /// The check type.
    pub protocol: MailProtocol,
    pub address: HostPort,
    pub tls: MailTls,
    pub options: Options,
}

impl MailDraft {
    #[must_use]
    pub const fn type_name(&self) -> &'static str {
        self.protocol.names().check_type
    }

    /// Validates the draft.
    ///
    /// # Errors
    /// Every field that is malformed, contradictory, or a denied address.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<MailSpec, Problems> {
        let mut problems = Problems::none();
        let (starttls, over_tls) = self.requested_tls();
        let (tls, speaks_tls) = match (over_tls, starttls) {
            (true, _) => (MailTls::Implicit, UsesTls::Chosen),
            (false, true) => (MailTls::StartTls, UsesTls::Chosen),
            (false, false) => (
                MailTls::None,
                UsesTls::Disabled("add --starttls or --over-tls"),
            ),
        };
        let usage = AddressUse::tcp(tls != MailTls::None)
            .usual_port(self.protocol.usual_port(tls))
            .schemes(self.protocol.schemes());
        let address = self.address.as_deref();
        let address = check_address(address, usage, &self.options, policy, &mut problems);
        if starttls && over_tls {
            let remedy = format!(
                "use --over-tls for port {}, and --starttls for other ports, with a matching scheme \
                 or none; in an edit, set the other flag to false",
                self.protocol.usual_port(MailTls::Implicit)
            );
            problems.add(
                "starttls",
                "STARTTLS cannot be combined with implicit TLS",
                remedy,
            );
        }
        let options = self.options.check(speaks_tls, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(MailSpec {
            protocol: self.protocol,
            address,
            tls,
            options,
        })
    }

    /// Whether the flags or the address request STARTTLS, and whether they request implicit TLS.
    fn requested_tls(&self) -> (bool, bool) {
        let starttls = self.starttls.unwrap_or_default();
        let over_tls = self.over_tls.unwrap_or_default();
        let address = self.address.as_deref();
        match TlsRequest::of(address) {
            Some(TlsRequest::StartTls) => (true, over_tls),
            Some(TlsRequest::Implicit) => (starttls, true),
            // Libraries disagree on these words, so a flag or a standard port takes precedence.
            Some(request) if !starttls && !over_tls => {
                let server = HostPort::read("", address.unwrap_or_default(), &mut Problems::none());
                let is_implicit = match server.map(|server| server.port()) {
                    Some(465 | 993 | 995) => true,
                    Some(25 | 587 | 143 | 110) => false,
                    _ => request == TlsRequest::Ssl,
                };
                (!is_implicit, is_implicit)
            }
            Some(_) | None => (starttls, over_tls),
        }
    }
}

impl ServerCheck for MailSpec {
    fn names(&self) -> Names {
        self.protocol.names()
    }

    fn server(&self) -> &HostPort {
        &self.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        self.tls != MailTls::None
    }

    fn own_warnings(&self) -> Vec<String> {
        let port = self.protocol.usual_port(MailTls::Implicit);
        if self.address.port() != port || self.tls == MailTls::Implicit {
            return Vec::new();
        }
        vec![format!(
            "port {port} usually requires TLS from the start; set --over-tls"
        )]
    }

    fn update_own_hash(&self, hasher: &mut CheckHasher) {
        hasher.text(16, &self.address.to_string());
        match self.tls {
            MailTls::None => {}
            MailTls::Implicit => hasher.put(17, &[1]),
            MailTls::StartTls => hasher.put(18, &[1]),
        }
    }

    fn own_fields(&self) -> Vec<Field> {
        let [address, starttls, over_tls] = match self.protocol {
            MailProtocol::Smtp => ["smtp.address", "smtp.starttls", "smtp.over_tls"],
            MailProtocol::Imap => ["imap.address", "imap.starttls", "imap.over_tls"],
            MailProtocol::Pop3 => ["pop3.address", "pop3.starttls", "pop3.over_tls"],
        };
        vec![
            Field::new(address, self.address.to_string()),
            Field::new(starttls, (self.tls == MailTls::StartTls).to_string()),
            Field::new(over_tls, (self.tls == MailTls::Implicit).to_string()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::MailProtocol::{Imap, Pop3, Smtp};
    use super::*;
    use crate::monitor::Check;

    fn draft(protocol: MailProtocol, address: &str, flags: &str) -> MailDraft {
        MailDraft {
            protocol,
            address: Some(address.to_owned()),
            starttls: Some(flags.contains("starttls")),
            over_tls: Some(flags.contains("over_tls")),
            options: OptionsDraft {
                insecure: Some(flags.contains("insecure")),
                ..OptionsDraft::default()
            },
        }
    }

    #[test]
    fn errors_include_the_fix() {
        for (draft, fix) in [
            (draft(Smtp, "mx", ""), "such as mx:25"),
            (draft(Smtp, "mx", "starttls"), "such as mx:587"),
            (draft(Pop3, "mx", "over_tls"), "such as mx:995"),
            (draft(Imap, "imaps://mx", "starttls"), "matching scheme"),
            (draft(Imap, "mx:143", "starttls over_tls"), "port 993"),
            (
                draft(Smtp, "mx:587", "insecure"),
                "add --starttls or --over-tls",
            ),
            (draft(Smtp, "10.0.0.1:25", ""), "--allow-net"),
        ] {
            let error = draft.check(Some(&AddressPolicy::default())).unwrap_err();
            assert!(error.to_string().contains(fix), "{error}");
        }
    }

    #[test]
    fn each_protocol_is_a_capability_and_warns_of_expiry_only_with_tls() {
        for (protocol, name) in [(Smtp, "smtp"), (Imap, "imap"), (Pop3, "pop3")] {
            for flags in ["", "starttls", "over_tls"] {
                let spec = draft(protocol, "mx:1", flags).check(None).unwrap();
                assert_eq!(spec.required_capabilities(), [name]);
                assert_eq!(spec.expiry_warnings().is_none(), flags.is_empty());
            }
        }
    }

    #[test]
    fn an_implicit_tls_port_without_that_flag_gets_a_warning() {
        let warnings = |flags| {
            draft(Imap, "mx:993", flags)
                .check(None)
                .unwrap()
                .warnings()
                .len()
        };
        assert_eq!(["", "starttls", "over_tls"].map(warnings), [1, 1, 0]);
    }
}
