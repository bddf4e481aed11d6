//! The settings of TCP checks: a connection, optionally with a request and an expected response.

use super::address::tls_request::TlsRequest;
use super::address::{AddressUse, HostPort};
use super::check_address;
use super::escaped::{Escaped, check_expect, check_send};
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;

const MYSQL_PORT: u16 = 3306;

/// An unvalidated `tcp` check. Empty strings count as absent.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct TcpDraft {
    /// `--tcp HOST:PORT`.
    pub address: Option<String>,
    pub over_tls: Option<bool>,
    pub send: Option<String>,
    pub expect: Option<String>,
    pub options: OptionsDraft,
}

impl std::fmt::Debug for TcpDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address and the payload may contain a password.
        f.debug_struct("TcpDraft").finish_non_exhaustive()
    }
}

/// A valid `tcp` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct TcpSpec {
    pub address: HostPort,
    pub over_tls: bool,
    /// The bytes to send after connecting.
    pub send: Option<Escaped>,
    /// The bytes that the response must contain. If unset, a connection is sufficient.
    pub expect: Option<Escaped>,
    pub options: Options,
}

impl TcpDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field below `tcp` that is malformed, out of range, or a denied address.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<TcpSpec, Problems> {
        let mut problems = Problems::none();
        let over_tls =
            self.over_tls.unwrap_or_default() || TlsRequest::is_immediate(self.address.as_deref());
        let address = check_address(
            self.address.as_deref(),
            AddressUse::tcp(over_tls),
            &self.options,
            policy,
            &mut problems,
        );
        let send = check_send(self.send.as_deref(), &mut problems);
        let expect = check_expect(self.expect.as_deref(), &mut problems);
        let tls = UsesTls::chosen(over_tls);
        let options = self.options.check(tls, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(TcpSpec {
            address,
            over_tls,
            send,
            expect,
            options,
        })
    }
}

impl ServerCheck for TcpSpec {
    fn names(&self) -> Names {
        names!("tcp")
    }

    fn server(&self) -> &HostPort {
        &self.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        self.over_tls
    }

    fn own_warnings(&self) -> Vec<String> {
        let warning = "MySQL and MariaDB count each connection without a login toward \
            max_connect_errors, and then block the agent's host; use --mysql instead of --tcp";
        let is_mysql = self.address.port() == MYSQL_PORT;
        is_mysql.then(|| warning.to_owned()).into_iter().collect()
    }

    fn update_own_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, &self.address.to_string());
        if self.over_tls {
            fields.put(17, &[1]);
        }
        if let Some(send) = &self.send {
            fields.put(18, send.as_bytes());
        }
        if let Some(expect) = &self.expect {
            fields.put(19, expect.as_bytes());
        }
    }

    fn own_fields(&self) -> Vec<Field> {
        vec![
            Field::new("tcp.address", self.address.to_string()),
            Field::new("tcp.over_tls", self.over_tls.to_string()),
            Field::new("tcp.send", Escaped::text(self.send.as_ref())),
            Field::new("tcp.expect", Escaped::text(self.expect.as_ref())),
        ]
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::monitor::{Check, CustomCertificatesDraft};

    fn draft(address: &str) -> TcpDraft {
        TcpDraft {
            address: Some(address.to_owned()),
            ..TcpDraft::default()
        }
    }

    #[test]
    fn all_problems_are_reported_together() {
        let invalid = TcpDraft {
            send: Some(r"a\q".to_owned()),
            expect: Some(r"\x".to_owned()),
            options: OptionsDraft {
                ip: Some("5".to_owned()),
                resolver: None,
                max_latency: Some(Duration::from_secs(1)),
                degraded_latency: Some(vec![Duration::from_secs(2)]),
                insecure: Some(true),
                connect_to: Some("192.0.2.1".to_owned()),
                cert_warn: Some(vec![Duration::from_secs(86_400)]),
                cert_min_validity: Some(Duration::from_hours(72)),
                certificates: CustomCertificatesDraft {
                    authorities: Some("-----BEGIN".to_owned()),
                    ..CustomCertificatesDraft::default()
                },
            },
            ..draft("db")
        };
        let problems = invalid.check(None).unwrap_err();
        let problems = problems.as_slice().iter();
        let fields: Vec<&str> = problems.map(|problem| problem.field.as_str()).collect();
        let expected = [
            "address",
            "send",
            "expect",
            "ip",
            "degraded_latency",
            "insecure",
            "connect_to",
            "cert_warn",
            "cert_min_validity",
            "tls_ca",
        ];
        assert_eq!(fields, expected);
        let error = invalid.check(None).unwrap_err().to_string();
        for flag in ["--insecure=false", "--cert-warn 0s", "--tls-ca ''"] {
            assert!(error.contains(flag), "{flag}: {error}");
        }
    }

    #[test]
    fn tls_options_require_tls() {
        let insecure = TcpDraft {
            options: OptionsDraft {
                insecure: Some(true),
                ..OptionsDraft::default()
            },
            ..draft("mail.example.com:465")
        };
        let error = insecure.check(None).unwrap_err().to_string();
        assert!(error.contains("--over-tls"), "{error}");
        let over_tls = TcpDraft {
            over_tls: Some(true),
            ..insecure
        };
        assert!(over_tls.check(None).unwrap().options.insecure);
        let without_warnings = TcpDraft {
            options: OptionsDraft {
                cert_warn: Some(vec![Duration::ZERO]),
                ..OptionsDraft::default()
            },
            ..draft("mail.example.com:25")
        };
        assert!(
            without_warnings.check(None).is_ok(),
            "an edit that removes the warnings is valid"
        );
    }

    #[test]
    fn a_denied_address_is_rejected_unless_connect_to_overrides_it() {
        let policy = AddressPolicy::default();
        for denied in ["localhost:5432", "10.0.0.1:22", "[::1]:22"] {
            let error = draft(denied).check(Some(&policy)).unwrap_err().to_string();
            assert!(error.contains("--allow-net"), "{error}");
        }
        let elsewhere = TcpDraft {
            over_tls: Some(true),
            options: OptionsDraft {
                connect_to: Some("1.1.1.1".to_owned()),
                ..OptionsDraft::default()
            },
            ..draft("localhost:5432")
        };
        let spec = elsewhere.check(Some(&policy)).unwrap();
        assert_eq!(Check::address(&spec), Some("1.1.1.1".parse().unwrap()));
    }

    #[test]
    fn only_the_mysql_port_causes_a_warning() {
        let warnings = |address| draft(address).check(None).unwrap().warnings();
        assert!(warnings("db:3306")[0].contains("max_connect_errors"));
        assert_eq!(warnings("db:5432"), [""; 0]);
    }

    #[test]
    fn a_tls_scheme_enables_tls() {
        for input in ["tls://cache:6379", "REDISS://:hunter2@cache/0"] {
            let spec = draft(input).check(None).unwrap();
            assert!(spec.over_tls, "{input}");
            assert_eq!(spec.target(), "cache:6379");
        }
        assert!(!draft("redis://cache").check(None).unwrap().over_tls);
    }
}
