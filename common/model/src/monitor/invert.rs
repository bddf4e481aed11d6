//! Inverted monitors, which are up when their target is not.
//!
//! The agent inverts each outcome, so votes, incidents and uptime need no special cases.

use super::Kind;
use crate::outcome::{Outcome, Reason, ReasonCode};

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
        let text = match self {
            Self::Up | Self::Degraded(_) => "the target is up, but should be down".to_owned(),
            // A TLS failure requires an established connection.
            Self::Down(reason) if reason.code.as_str().starts_with("tls_") => {
                format!("the port is open, but should be closed ({reason})")
            }
            Self::Down(_) => return Self::Up,
            Self::Inconclusive(_) => return self,
        };
        Self::Down(Reason::new(ReasonCode::UnexpectedlyUp, text))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::monitor::{CAPABILITIES, Known, MonitorDraft, MonitorSpec, OptionsDraft, TcpDraft};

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
        draft.check(&Known::default()).unwrap()
    }

    #[test]
    fn up_and_down_are_swapped_except_for_tls_failures() {
        use ReasonCode::{AgentBlind, Latency, TcpRefused, Timeout, TlsExpired, TlsUnavailable};
        let reason = |code| Reason::new(code, "details");
        for up in [
            Outcome::Up,
            Outcome::Degraded(reason(Latency)),
            Outcome::Down(reason(TlsExpired)),
            Outcome::Down(reason(ReasonCode::TlsMinValidity)),
            Outcome::Down(reason(TlsUnavailable)),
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
    fn inverting_changes_the_check_hash_and_needs_a_newer_agent() {
        assert_ne!(monitor(true).meaning(), monitor(false).meaning());
        let current: Vec<String> = CAPABILITIES.iter().map(ToString::to_string).collect();
        let older = ["tcp".to_owned()];
        assert_eq!(monitor(false).missing_capability(false, &older), None);
        assert_eq!(
            monitor(true).missing_capability(false, &older),
            Some(INVERT)
        );
        assert_eq!(monitor(true).missing_capability(false, &current), None);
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
