//! Records whether a server requested a client certificate, and explains the failures that follow.
//!
//! Servers reject a client certificate in many ways: with a TLS alert, by closing the connection, or
//! with an HTTP status, as nginx does. Few of them state the cause, so the agent inspects the
//! certificate that it sent. A check that succeeds is never failed because of that certificate.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::sign::CertifiedKey;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::time::Time;
use vigilmon_runtime::clock::SystemClock;

use super::certificate::{ca_name, display_name, period, read};
use super::handshake_error::CERTIFICATE_REQUIRED;
use crate::probe::CheckOutput;

/// The statuses with which servers and proxies reject a client certificate.
const REJECTING_STATUSES: [u16; 5] = [400, 401, 403, 495, 496];

/// The client authentication of one handshake.
#[derive(Debug)]
pub(in crate::check) struct ClientAuth {
    identity: Option<Arc<CertifiedKey>>,
    after_redirect: bool,
    requested: AtomicBool,
}

impl ClientAuth {
    pub(super) const fn new(identity: Option<Arc<CertifiedKey>>, after_redirect: bool) -> Self {
        Self {
            identity,
            after_redirect,
            requested: AtomicBool::new(false),
        }
    }

    pub(super) fn was_requested(&self) -> bool {
        self.requested.load(Ordering::Relaxed)
    }

    /// Adds the state of the client certificate to a failure that it may have caused.
    pub(in crate::check) fn explain(&self, checked: &mut CheckOutput) {
        let (Outcome::Down(reason), Some(seen)) = (&mut checked.outcome, &mut checked.observation)
        else {
            return;
        };
        let may_be_rejection = match (reason.code, seen.status_code) {
            (ReasonCode::HttpStatus | ReasonCode::HttpProtocol, Some(status)) => {
                REJECTING_STATUSES.contains(&status)
            }
            // Excludes failures that the agent detected, such as an invalid signature.
            (ReasonCode::TlsHandshake, _) => {
                reason.text.contains("client certificate") || reason.text.contains("closed")
            }
            (ReasonCode::TcpReset | ReasonCode::HttpProtocol, None) => true,
            (ReasonCode::TcpExpect, _) => checked.phases.first_byte.is_none(),
            _ => false,
        };
        if !self.was_requested() || !may_be_rejection {
            return;
        }
        let is_alert = reason.text == CERTIFICATE_REQUIRED;
        let Some(identity) = &self.identity else {
            if is_alert || seen.hint.is_empty() {
                let fix = match self.after_redirect {
                    true => "--client-cert applies only to the monitor's own host",
                    false => "if it requires one, set --client-cert and --client-key",
                };
                seen.hint =
                    format!("the server requested a client certificate, and none was sent; {fix}");
            }
            return;
        };
        // A gRPC check loses the alert in its HTTP/2 layer, and suggests setting a certificate.
        let has_generic_hint =
            reason.code != ReasonCode::TlsHandshake && seen.hint.contains("--client-cert");
        if is_alert {
            "the server rejected the client certificate".clone_into(&mut reason.text);
        }
        if let Some((problem, fix)) = invalid_period(identity, SystemClock::shared().now()) {
            let observed = reason.text.trim_end_matches(" because it has expired");
            reason.text = Reason::new(reason.code, format!("{problem}: {observed}")).text;
            fix.clone_into(&mut seen.hint);
        } else if (is_alert || has_generic_hint || seen.hint.is_empty())
            && let Some(leaf) = identity.cert.first().and_then(read)
        {
            // Without the extension, a certificate is valid for every purpose.
            let usage = leaf.extended_key_usage().ok().flatten();
            seen.hint = match usage.is_some_and(|it| !it.value.client_auth) {
                true => "the client certificate lacks the extended key usage clientAuth; specify one that has it \
                         with --client-cert and --client-key".to_owned(),
                false => format!(
                    "the server requested a client certificate; check that it trusts the issuer {}, \
                     and that --client-cert includes any intermediate CAs",
                    display_name(leaf.issuer())
                ),
            };
        }
    }
}

/// Describes the first certificate of the identity that is outside its validity period, and the fix.
fn invalid_period(identity: &CertifiedKey, now: Time) -> Option<(String, &'static str)> {
    let chain = identity.cert.iter().filter_map(read);
    chain.enumerate().find_map(|(index, certificate)| {
        let name = match index {
            0 => "the monitor's client certificate".to_owned(),
            _ => format!("{} of the monitor's client certificate", ca_name(&certificate)),
        };
        let validity = period(&certificate);
        if now > validity.not_after {
            let problem = format!("{name} has expired (valid until {})", validity.not_after.to_date());
            Some((problem, "specify a new certificate with --client-cert and --client-key"))
        } else if now < validity.not_before {
            let problem = format!("{name} is not valid before {}", validity.not_before.to_date());
            Some((problem, "specify a currently valid certificate with --client-cert and --client-key, or check the agent's clock"))
        } else {
            None
        }
    })
}

impl ResolvesClientCert for ClientAuth {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.requested.store(true, Ordering::Relaxed);
        self.identity.clone()
    }

    fn has_certs(&self) -> bool {
        self.identity.is_some()
    }
}
