//! Inverted monitors, which are up when their target is not.
//!
//! The agent inverts each outcome, so votes, incidents and uptime need no special cases. Only a
//! failure that shows the target to be unavailable, or a failed assertion, becomes up.

use super::dns::Rcode;
use super::{Kind, ProxyProtocol};
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::phrase::{GRPC_ERROR, GRPC_SERVING_STATUS, INSTEAD_OF, UNEXPLAINED_PROXY_ERROR};
use crate::trace::{CheckTrace, Phase};

/// The capability to invert outcomes. An older agent would report the opposite.
pub const INVERT: &str = "invert";

/// A target as text output displays it.
#[must_use]
pub fn display_target(target: &str, invert: bool) -> String {
    let suffix = if invert { " (inverted)" } else { "" };
    format!("{target}{suffix}")
}

/// The first capability that a check needs and that is not in `capabilities`.
pub(crate) fn missing_capability(
    kind: &Kind,
    invert: bool,
    public_only: bool,
    capabilities: &[String],
) -> Option<&'static str> {
    let cannot_invert = invert && !capabilities.iter().any(|name| name == INVERT);
    let missing = kind.missing_capability(public_only, capabilities);
    missing.or(cannot_invert.then_some(INVERT))
}

impl Outcome {
    /// The outcome of an inverted monitor whose check had this outcome.
    #[must_use]
    pub fn inverted(self) -> Self {
        self.invert_by(Evidence::of_reason)
    }

    /// Like [`Self::inverted`], but also considers how far the check got.
    #[must_use]
    pub fn inverted_for(self, kind: &Kind, trace: &CheckTrace) -> Self {
        self.invert_by(|reason| Evidence::of_check(reason, kind, trace))
    }

    fn invert_by(self, evidence: impl FnOnce(&Reason) -> Evidence) -> Self {
        let text = match self {
            Self::Degraded(reason) if reason.code == ReasonCode::ScriptWarning => {
                format!("the target is up, but should be down ({reason})")
            }
            Self::Up | Self::Degraded(_) => "the target is up, but should be down".to_owned(),
            Self::Down(reason) => match evidence(&reason) {
                Evidence::Unavailable => return Self::Up,
                Evidence::Reachable => format!("the port is open, but should be closed ({reason})"),
                Evidence::Nothing => return Self::Inconclusive(reason),
                Evidence::SilentProxy => {
                    let text = format!("the proxy did not respond ({reason})");
                    return Self::Inconclusive(Reason::new(ReasonCode::ProxyFailed, text));
                }
            },
            Self::Inconclusive(_) => return self,
        };
        Self::Down(Reason::new(ReasonCode::UnexpectedlyUp, text))
    }
}

/// What a failure shows about the target.
#[derive(Clone, Copy)]
enum Evidence {
    /// The target cannot be reached, or its status or content is not the expected one.
    Unavailable,
    /// The target accepted the connection, and the check failed before any assertion.
    Reachable,
    /// The target may not have been contacted.
    Nothing,
    /// The failure could be that of the proxy or that of the target.
    SilentProxy,
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a new code or check type is not inverted to up until it is listed"
)]
impl Evidence {
    fn of_reason(reason: &Reason) -> Self {
        use ReasonCode as Code;
        let (text, status) = (reason.text.as_str(), reason.status_code);
        match reason.code {
            // These codes also cover an unexpected HTTP status.
            Code::WsHandshake if status.is_some_and(|status| status != 101) => Self::Unavailable,
            Code::HttpProtocol if status.is_some_and(|status| status >= 300) => Self::Unavailable,
            Code::GrpcStatus if is_grpc_unavailable(text) => Self::Unavailable,
            Code::DnsRcode if text.contains(&format!("{}{INSTEAD_OF}", Rcode::SERVFAIL)) => {
                Self::Nothing
            }
            Code::TcpUnreachable if text.contains(UNEXPLAINED_PROXY_ERROR) => Self::Nothing,
            Code::TcpRefused
            | Code::TcpReset
            | Code::TcpUnreachable
            | Code::UdpRefused
            | Code::Timeout
            | Code::PingLoss
            | Code::DnsNxdomain
            | Code::DnsRcode
            | Code::DnsAnswer
            | Code::HttpStatus
            | Code::HttpHeader
            | Code::HttpBody
            | Code::HttpBodyTruncated
            | Code::HttpJson
            | Code::HttpCapture
            | Code::Latency
            | Code::TcpExpect
            | Code::ReplyMismatch
            | Code::ScriptFailed
            | Code::DomainExpired
            | Code::DomainMinValidity
            | Code::DomainNotFound => Self::Unavailable,
            Code::AuthFailed
            | Code::HttpProtocol
            | Code::HttpHeadersTooLarge
            | Code::HttpRedirects
            | Code::GrpcStatus
            | Code::MailReply
            | Code::PostgresReply
            | Code::MysqlReply
            | Code::RedisReply
            | Code::MqttReply
            | Code::SshHandshake
            | Code::WsHandshake => Self::Reachable,
            code if code.as_str().starts_with("tls_") => Self::Reachable,
            // Failures of a resolver, proxy or token endpoint, and any code that is added later.
            _ => Self::Nothing,
        }
    }

    fn of_check(reason: &Reason, kind: &Kind, trace: &CheckTrace) -> Self {
        use ReasonCode as Code;
        let awaits_message = match kind {
            Kind::Ws(ws) => ws.expect.is_some(),
            Kind::Mqtt(mqtt) => mqtt.subscription.is_some(),
            _ => false,
        };
        // A SOCKS5 proxy responds before it contacts the target, so its silence is detected.
        let has_http_proxy = kind
            .proxy()
            .is_some_and(|proxy| proxy.protocol == ProxyProtocol::Http);
        let is_transfer = trace.phase == Some(Phase::Transfer);
        let has_replied = is_transfer || trace.status.is_some() || trace.certificate.is_some();
        let is_connected = matches!(trace.phase, Some(Phase::Tls | Phase::FirstByte));
        match reason.code {
            // The target responded with a redirect, and only its destination failed.
            Code::TcpRefused
            | Code::TcpReset
            | Code::TcpUnreachable
            | Code::Timeout
            | Code::DnsNxdomain
            | Code::DnsFailure
                if trace.redirects > 0 =>
            {
                Self::Reachable
            }
            // A message that does not arrive is a failed assertion.
            Code::Timeout if awaits_message && is_transfer => Self::Unavailable,
            Code::Timeout | Code::TcpReset if has_replied => Self::Reachable,
            Code::Timeout | Code::TcpReset | Code::HttpProtocol
                if has_http_proxy && !has_replied =>
            {
                Self::SilentProxy
            }
            Code::TcpReset if is_connected => Self::Reachable,
            _ => Self::of_reason(reason),
        }
    }
}

/// Whether the status is `UNAVAILABLE` or `NOT_SERVING`. The server's own message is ignored.
fn is_grpc_unavailable(text: &str) -> bool {
    match text.strip_prefix(GRPC_ERROR) {
        Some(error) => error.split(':').next() == Some("Unavailable"),
        None => text.ends_with(&format!("{GRPC_SERVING_STATUS}NOT_SERVING")),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::monitor::{
        CAPABILITIES, MonitorDraft, MonitorSpec, OptionsDraft, TcpDraft, ValidationContext,
    };
    use crate::outcome::OutcomeKind;

    fn monitor(invert: bool) -> MonitorSpec {
        let tcp = TcpDraft {
            address: Some("db.example:3306".to_owned()),
            over_tls: Some(true),
            options: OptionsDraft {
                degraded_latency: Some(vec![Duration::from_secs(1)]),
                ..OptionsDraft::default()
            },
            ..TcpDraft::default()
        };
        let draft = MonitorDraft {
            name: Some("db".to_owned()),
            kind: Some(tcp.into()),
            invert: Some(invert),
            regions: Some(vec!["us-east".to_owned()]),
            ..MonitorDraft::default()
        };
        draft.check(&ValidationContext::default()).unwrap()
    }

    #[test]
    fn up_and_down_are_swapped_unless_the_port_is_open() {
        use ReasonCode::{AgentBlind, Latency, TcpRefused, Timeout, TlsExpired, TlsUnavailable};
        let reason = |code| Reason::new(code, "details");
        for up in [
            Outcome::Up,
            Outcome::Degraded(reason(Latency)),
            Outcome::Down(reason(TlsExpired)),
            Outcome::Down(reason(ReasonCode::TlsMinValidity)),
            Outcome::Down(reason(TlsUnavailable)),
            Outcome::Down(reason(ReasonCode::AuthFailed)),
            Outcome::Down(reason(ReasonCode::MailReply)),
            Outcome::Down(reason(ReasonCode::SshHandshake)),
            Outcome::Down(reason(ReasonCode::GrpcStatus)),
            Outcome::Down(reason(ReasonCode::WsHandshake).with_status(101)),
        ] {
            let inverted = up.inverted();
            assert!(inverted.is_down());
            assert_eq!(inverted.reason().unwrap().code, ReasonCode::UnexpectedlyUp);
        }
        for code in [TcpRefused, Timeout] {
            assert_eq!(Outcome::Down(reason(code)).inverted(), Outcome::Up);
        }
        let blind = Outcome::Inconclusive(reason(AgentBlind));
        assert_eq!(blind.clone().inverted(), blind);
    }

    #[test]
    fn an_inverted_nagios_warning_keeps_its_text() {
        let warning = Outcome::Degraded(Reason::new(ReasonCode::ScriptWarning, "15% free"));
        let inverted = warning.inverted();
        assert!(inverted.is_down());
        assert!(inverted.reason().unwrap().text.ends_with("(15% free)"));
    }

    #[test]
    fn a_failure_that_shows_nothing_about_the_target_is_inconclusive() {
        for reason in [
            Reason::new(ReasonCode::DnsFailure, ""),
            Reason::new(ReasonCode::DnsRcode, "a.test: SERVFAIL instead of NOERROR"),
            Reason::new(ReasonCode::OauthToken, ""),
            Reason::new(ReasonCode::ProxyFailed, ""),
        ] {
            let inverted = Outcome::Down(reason.clone()).inverted();
            assert_eq!(inverted, Outcome::Inconclusive(reason));
        }
    }

    #[test]
    fn a_network_failure_is_up_only_if_the_target_did_not_respond() {
        use OutcomeKind::{Down, Up};
        for (code, phase, redirects, expected) in [
            (ReasonCode::Timeout, Phase::Connect, 0, Up),
            (ReasonCode::Timeout, Phase::FirstByte, 0, Up),
            (ReasonCode::Timeout, Phase::Transfer, 0, Down),
            (ReasonCode::TcpReset, Phase::Connect, 0, Up),
            (ReasonCode::TcpReset, Phase::FirstByte, 0, Down),
            (ReasonCode::TcpRefused, Phase::Connect, 1, Down),
            (ReasonCode::HttpStatus, Phase::Transfer, 1, Up),
        ] {
            let trace = CheckTrace {
                phase: Some(phase),
                redirects,
                ..CheckTrace::default()
            };
            let failed = Outcome::Down(Reason::new(code, ""));
            let inverted = failed.inverted_for(&monitor(true).kind, &trace);
            assert_eq!(inverted.kind(), expected, "{code} in {phase:?}");
        }
    }

    #[test]
    fn inverting_changes_the_check_hash_and_needs_a_newer_agent() {
        assert_ne!(monitor(true).check_hash(), monitor(false).check_hash());
        let current: Vec<String> = CAPABILITIES.iter().map(ToString::to_string).collect();
        let older = ["tcp".to_owned()];
        let missing = |invert, has| missing_capability(&monitor(invert).kind, invert, false, has);
        assert_eq!(missing(false, &older), None);
        assert_eq!(missing(true, &older), Some(INVERT));
        assert_eq!(missing(true, &current), None);
    }

    #[test]
    fn an_inverted_monitor_has_no_latency_or_certificate_warnings() {
        let (plain, inverted) = (monitor(false), monitor(true));
        assert!(plain.degraded_latency().is_some() && plain.expiry_warnings().is_some());
        assert!(inverted.degraded_latency().is_none() && inverted.expiry_warnings().is_none());
        assert!(plain.check_warnings()[0].contains("--mysql"));
        assert_eq!(
            inverted.check_warnings(),
            ["an inverted monitor is never degraded; remove --degraded-latency"]
        );
    }
}
