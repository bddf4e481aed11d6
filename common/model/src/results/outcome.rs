//! Check outcomes and their reason codes.

use std::fmt;
use std::str::FromStr;

use crate::text::truncate;

/// The outcome of one check.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// The response satisfied all assertions.
    Up,
    /// The target is slow or close to expiry. Counts as up.
    Degraded(Reason),
    /// The target or the network path to it failed. Counts as a down vote.
    Down(Reason),
    /// The agent itself failed: no file descriptors, no local resolver, overload. Never a vote.
    Inconclusive(Reason),
}

impl Outcome {
    #[must_use]
    pub const fn kind(&self) -> OutcomeKind {
        match self {
            Self::Up => OutcomeKind::Up,
            Self::Degraded(_) => OutcomeKind::Degraded,
            Self::Down(_) => OutcomeKind::Down,
            Self::Inconclusive(_) => OutcomeKind::Inconclusive,
        }
    }

    /// `None` for `Up`.
    #[must_use]
    pub const fn reason(&self) -> Option<&Reason> {
        match self {
            Self::Up => None,
            Self::Degraded(reason) | Self::Down(reason) | Self::Inconclusive(reason) => {
                Some(reason)
            }
        }
    }

    /// Whether the outcome can count as a vote.
    #[must_use]
    pub const fn is_conclusive(&self) -> bool {
        !matches!(self, Self::Inconclusive(_))
    }

    /// Whether the target failed.
    #[must_use]
    pub const fn is_down(&self) -> bool {
        matches!(self, Self::Down(_))
    }
}

crate::keyword_enum! {
    /// An [`Outcome`] without its reason, for metrics, tables and JSON.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum OutcomeKind {
        /// See [`Outcome::Up`].
        Up = "up";
        /// See [`Outcome::Degraded`].
        Degraded = "degraded";
        /// See [`Outcome::Down`].
        Down = "down";
        /// See [`Outcome::Inconclusive`].
        Inconclusive = "inconclusive";
    }
}

/// The maximum length of a reason's text, in bytes. Longer text is truncated.
pub const REASON_TEXT_MAX: usize = 300;

/// The cause of an outcome, transition or decision: a stable code and a human-readable line.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Reason {
    pub code: ReasonCode,
    /// One line, such as `503 Service Unavailable`; carries no secret.
    pub text: String,
    /// The HTTP status, where there was one.
    pub status_code: Option<u16>,
}

impl Reason {
    /// Whether the agent did not run the check, because of its address policy or its capabilities.
    #[must_use]
    pub const fn is_decline(&self) -> bool {
        matches!(
            self.code,
            ReasonCode::AddressDenied | ReasonCode::AgentCapability
        )
    }

    /// Truncates `text` to one line of at most [`REASON_TEXT_MAX`] bytes.
    #[must_use]
    pub fn new(code: ReasonCode, text: impl Into<String>) -> Self {
        let mut text: String = text.into();
        if let Some(end) = text.find(['\n', '\r']) {
            text.truncate(end);
        }
        if text.len() > REASON_TEXT_MAX {
            text = truncate(&text, REASON_TEXT_MAX).into_owned();
        }
        Self {
            code,
            text,
            status_code: None,
        }
    }

    #[must_use]
    pub fn with_status(mut self, status: u16) -> Self {
        self.status_code = Some(status);
        self
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.text.is_empty() {
            f.write_str(self.code.as_str())
        } else {
            f.write_str(&self.text)
        }
    }
}

/// A reason code that this version does not know.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("reason code `{0}` is unknown to this version")]
pub struct UnknownReasonCode(String);

crate::keyword_enum! {
    /// The stable reason codes.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum ReasonCode {
        /// The status was not one of those expected.
        HttpStatus = "http_status";
        /// A header was not as expected.
        HttpHeader = "http_header";
        /// A body assertion failed.
        HttpBody = "http_body";
        /// A JSON assertion did not hold.
        HttpJson = "http_json";
        /// The body exceeded the read limit, and an assertion failed on the part that was read.
        HttpBodyTruncated = "http_body_truncated";
        /// The headers exceeded the read limit.
        HttpHeadersTooLarge = "http_headers_too_large";
        /// The response was not valid HTTP.
        HttpProtocol = "http_protocol";
        /// Too many redirects, or an invalid one.
        HttpRedirects = "http_redirects";
        /// Slower than the monitor's limit.
        Latency = "latency";
        /// The timeout passed; the text names the phase.
        Timeout = "timeout";
        /// The name does not exist.
        DnsNxdomain = "dns_nxdomain";
        /// The name server returned an unexpected response code.
        DnsRcode = "dns_rcode";
        /// A record is missing.
        DnsAnswer = "dns_answer";
        /// The name could not be resolved.
        DnsFailure = "dns_failure";
        /// Packet loss exceeded the limit.
        PingLoss = "ping_loss";
        TcpRefused = "tcp_refused";
        TcpReset = "tcp_reset";
        /// No route to the address.
        TcpUnreachable = "tcp_unreachable";
        /// The server did not send the expected response.
        TcpExpect = "tcp_expect";
        /// The gRPC server reported a status other than serving, or none.
        GrpcStatus = "grpc_status";
        /// The server rejected the login.
        AuthFailed = "auth_failed";
        /// The server does not offer the required TLS upgrade.
        TlsUnavailable = "tls_unavailable";
        /// The reply does not have the expected text or value.
        ReplyMismatch = "reply_mismatch";
        /// A mail server sent a negative or malformed reply.
        MailReply = "mail_reply";
        /// A PostgreSQL server sent an error or a malformed reply.
        PostgresReply = "postgres_reply";
        /// A MySQL server sent an error or a malformed reply.
        MysqlReply = "mysql_reply";
        /// A Redis server sent an error or a malformed reply.
        RedisReply = "redis_reply";
        /// An MQTT broker refused the connection or the subscription, or sent a malformed packet.
        MqttReply = "mqtt_reply";
        /// The server sent no SSH identification string.
        SshHandshake = "ssh_handshake";
        /// The server did not upgrade the connection to WebSocket.
        WsHandshake = "ws_handshake";
        /// The host answered a datagram with ICMP port unreachable.
        UdpRefused = "udp_refused";
        /// The OAuth2 token request failed.
        OauthToken = "oauth_token";
        /// The proxy is unreachable or rejected the login.
        ProxyFailed = "proxy_failed";
        /// The script exited with an error, or was killed by a signal.
        ScriptFailed = "script_failed";
        /// A Nagios plugin returned WARNING.
        ScriptWarning = "script_warning";
        /// A Nagios plugin returned UNKNOWN.
        ScriptUnknown = "script_unknown";
        /// The agent cannot start the script.
        ScriptUnavailable = "script_unavailable";
        /// A step of a multi-step check could not capture or use a variable.
        HttpCapture = "http_capture";
        /// The target of an inverted check is up.
        UnexpectedlyUp = "unexpectedly_up";
        /// The domain registration has expired or is suspended.
        DomainExpired = "domain_expired";
        /// The domain registration expires sooner than `min_validity`.
        DomainMinValidity = "domain_min_validity";
        /// The domain registration expires soon.
        DomainExpiring = "domain_expiring";
        /// The domain is not registered.
        DomainNotFound = "domain_not_found";
        /// The domain's expiration date is not available.
        DomainUnknown = "domain_unknown";
        /// The certificate was not issued by a trusted CA.
        TlsUntrusted = "tls_untrusted";
        /// The certificate has expired.
        TlsExpired = "tls_expired";
        /// The certificate expires sooner than `cert_min_validity`, or there is none.
        TlsMinValidity = "tls_min_validity";
        /// The certificate is not valid yet.
        TlsNotYetValid = "tls_not_yet_valid";
        /// The certificate is for other names.
        TlsWrongHost = "tls_wrong_host";
        /// The TLS handshake failed otherwise.
        TlsHandshake = "tls_handshake";
        /// The certificate expires soon.
        CertificateExpiring = "certificate_expiring";
        /// The CA has revoked the certificate. It is never the reason of an outcome.
        CertificateRevoked = "certificate_revoked";
        /// The agent's policy denies the address, so it was not checked.
        AddressDenied = "address_denied";
        /// No ping came in time.
        HeartbeatMissed = "heartbeat_missed";
        /// The job reported a failure.
        HeartbeatFailed = "heartbeat_failed";
        /// A run took longer than allowed.
        HeartbeatOverrun = "heartbeat_overrun";
        MonitorRemoved = "monitor_removed";
        MonitorPaused = "monitor_paused";
        /// The agent has no file descriptors left.
        AgentDescriptors = "agent_descriptors";
        /// The agent has no route to the target, or its host blocks the connection.
        AgentRoute = "agent_route";
        /// The agent's resolver does not answer.
        AgentResolver = "agent_resolver";
        /// The agent has no local ports left.
        AgentPorts = "agent_ports";
        /// The agent's clock jumped.
        AgentClock = "agent_clock";
        /// The agent started the check too late, stalled during it, or ran out of memory.
        AgentOverload = "agent_overload";
        /// The agent does not support this check type.
        AgentCapability = "agent_capability";
        /// Neither the target nor any of the agent's reference targets responded.
        AgentBlind = "agent_blind";
        /// A region with monitors has no agent.
        RegionLost = "region_lost";
        /// A region is blind, or sees many monitors down that the others see up.
        RegionQuarantined = "region_quarantined";
        /// Monitors lack a verdict though agents are connected.
        MonitorsUnjudged = "monitors_unjudged";
        ChannelFailing = "channel_failing";
        StoreFailing = "store_failing";
        /// A clock is off.
        ClockOff = "clock_off";
        /// Pings were due during coordinator downtime.
        CoordinatorDowntime = "own_downtime";
        /// A share of the checks keeps failing. Never the reason of an outcome, because older
        /// versions reject unknown codes there.
        Intermittent = "intermittent";
        /// Ends a warning about the previous target. Never the reason of an outcome.
        TargetChanged = "target_changed";
        /// One of the target's addresses fails. Never the reason of an outcome.
        AddressFailing = "address_failing";
        /// The coordinator keeps restarting. Never the reason of an outcome.
        CrashLoop = "crash_loop";
        /// Heartbeats still wait for their first ping. Never the reason of an outcome.
        NeverPinged = "never_pinged";
        /// An incoming alert is firing. Never the reason of an outcome.
        AlertFiring = "alert_firing";
        /// Incoming alerts were rejected or have no recipient. Never the reason of an outcome.
        AlertsUnreported = "alerts_unreported";
        /// Automatic backups fail, and none is recent. Never the reason of an outcome.
        BackupFailing = "backup_failing";
        /// `vigilmon up` could not apply its files. Never the reason of an outcome.
        ConfigurationRejected = "configuration_rejected";
        /// The SMTP server fails for the emails of other projects. Never the reason of an outcome.
        SmtpFailing = "smtp_failing";
    }
}

impl FromStr for ReasonCode {
    type Err = UnknownReasonCode;
    fn from_str(text: &str) -> Result<Self, UnknownReasonCode> {
        Self::from_name(text).ok_or_else(|| UnknownReasonCode(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_codes_round_trip_through_text() {
        for code in ReasonCode::ALL {
            assert_eq!(code.as_str().parse(), Ok(code));
        }
        assert!("no_such_code".parse::<ReasonCode>().is_err());
    }

    #[test]
    fn every_reason_code_is_documented_once() {
        let page = include_str!("../../../../docs/reference/reason-codes.md");
        let rows = page.lines().filter_map(|line| line.strip_prefix("| `"));
        let first_cells = rows.filter_map(|row| row.split(" |").next());
        let codes = first_cells.flat_map(|cell| cell.split(", "));
        let mut explained: Vec<&str> = codes.map(|code| code.trim_matches('`')).collect();
        let mut known: Vec<&str> = ReasonCode::ALL.iter().map(|code| code.as_str()).collect();
        explained.sort_unstable();
        known.sort_unstable();
        assert_eq!(explained, known);
    }

    #[test]
    fn a_reason_is_one_bounded_line() {
        let reason = Reason::new(ReasonCode::HttpBody, format!("{}\nsecond", "ä".repeat(400)));
        assert!(reason.text.len() <= REASON_TEXT_MAX && !reason.text.contains("second"));
        assert!(reason.text.ends_with('…'));
    }
}
