//! Renders warnings about slow responses, partial failures, Nagios plugins, certificates and
//! domains.

use vigilmon_model::certificate;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::rdap::AUTO_RENEWED;
use vigilmon_model::time::Time;

use super::{Marker, Message, Zone, shown_target, span};
use crate::notify::body::{Data, WarningPart};
use crate::warning::PartialFailure;

pub(super) fn of_warning(data: &Data, warning: &WarningPart, at: Time, zone: &Zone) -> Message {
    let target = shown_target(data);
    let reason = warning.reason.text.clone();
    let has_code = |code: ReasonCode| warning.reason.code == code.as_str();
    let is_domain = has_code(ReasonCode::DomainExpiring);
    let is_unpaid = is_domain && reason.contains(AUTO_RENEWED);
    if is_unpaid || has_code(ReasonCode::CertificateRevoked) {
        let what = if is_unpaid {
            "DOMAIN MAY BE UNPAID"
        } else {
            "CERTIFICATE REVOKED"
        };
        let mut message = Message::new(Marker::Yellow, format!("{what}: {target}"));
        message.add_fact("Reason", reason);
        return message;
    }
    if let Some(end) = warning.expires_at {
        let expires = certificate::expires_in(end, at).to_uppercase();
        let subject = match (&warning.certificate, &data.monitor) {
            (Some(name), Some(monitor)) => format!("{name} ({})", monitor.name),
            _ => target.clone(),
        };
        let what = if is_domain { "DOMAIN" } else { "CERTIFICATE" };
        let mut message = Message::new(Marker::Yellow, format!("{what} {expires}: {subject}"));
        if warning.certificate.is_some() {
            message.add_fact("Monitor", target);
        }
        let label = if end <= at { "Expired" } else { "Expires" };
        message.add_fact(label, zone.format(end));
        return message;
    }
    let is_partial = PartialFailure::ALL.iter().any(|it| has_code(it.code()));
    let (state, label) = match has_code(ReasonCode::Latency) {
        true => ("SLOW", "Slow for"),
        false if is_partial => ("DEGRADED", "Warning open for"),
        false => ("DEGRADED", "Degraded for"),
    };
    let Some(lasted) = warning.duration_seconds else {
        let mut message = Message::new(Marker::Yellow, format!("{state}: {target}"));
        message.add_fact("Reason", reason);
        // Partial failures begin long before their warning, and end long before it clears.
        let label = if is_partial { "Detected" } else { "Since" };
        message.add_fact(label, zone.format(at));
        return message;
    };
    let edits = [
        ReasonCode::MonitorPaused,
        ReasonCode::MonitorRemoved,
        ReasonCode::TargetChanged,
    ];
    let has_recovered = !edits.into_iter().any(has_code);
    let (marker, word) = match has_recovered {
        true => (Marker::Green, format!("NO LONGER {state}")),
        false => (Marker::Grey, "CLOSED".to_owned()),
    };
    let mut message = Message::new(marker, format!("{word}: {target}"));
    message.add_fact(label, span(lasted.0));
    if !has_recovered {
        message.add_fact("Closed", reason);
    }
    message
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use super::*;
    use crate::incident::{Scope, Subject};
    use crate::notify::body::Body;
    use crate::notify::testkit::{START, incident};
    use crate::warning::{Warning, WarningAbout};
    use vigilmon_model::id::WarningId;
    use vigilmon_model::monitor::Severity;
    use vigilmon_model::outcome::Reason;

    fn rendered_text(about: WarningAbout, reason: Reason) -> String {
        let Subject::Monitor(monitor) = incident(Scope::Global).subject else {
            unreachable!("the sample is about a monitor");
        };
        let warning = Warning {
            id: WarningId::from_bytes([9; 16]),
            seq: 1,
            certificate: None,
            about,
            severity: Severity::Warning,
            at: START,
            reason,
            monitor,
            notified: Vec::new(),
        };
        let body = Body::of_warning(&warning, "https://mon.example.org/");
        let again = Body::from_json(&body.to_json()).unwrap();
        assert_eq!(again, body, "the body round-trips through JSON");
        Message::render(&body, &BTreeMap::new(), None).to_text()
    }

    #[test]
    fn a_warning_shows_its_reason_and_start() {
        let threshold = Duration::from_millis(800);
        let slow = Reason::new(ReasonCode::Latency, "took 1.20 s, exceeding 800ms");
        assert_eq!(
            rendered_text(WarningAbout::Degraded { threshold }, slow),
            "\
SLOW: api.example.com/health (api)

Reason: took 1.20 s, exceeding 800ms
Since: 2026-03-01 10:02:03 UTC
Severity: warning
Labels: team=core

https://mon.example.org/monitors/01010101-0101-0101-0101-010101010101
"
        );
        let lasted = Duration::from_secs(731);
        let over = |code, text| {
            rendered_text(
                WarningAbout::DegradedCleared { lasted },
                Reason::new(code, text),
            )
        };
        let fast = over(ReasonCode::Latency, "response times are back to normal");
        assert!(
            fast.starts_with(
                "NO LONGER SLOW: api.example.com/health (api)\n\nSlow for: 12m 11s\nLabels: team=core\n\n"
            )
        );
        let paused = over(ReasonCode::MonitorPaused, "the monitor was paused");
        assert!(
            paused.contains("Degraded for: 12m 11s\nClosed: the monitor was paused\n"),
            "{paused}"
        );
    }

    #[test]
    fn only_a_latency_warning_is_described_as_slow() {
        for code in [ReasonCode::ScriptWarning, ReasonCode::Intermittent] {
            let reason = || Reason::new(code, "the cause");
            let (threshold, lasted) = (Duration::ZERO, Duration::from_secs(60));
            let raised = rendered_text(WarningAbout::Degraded { threshold }, reason());
            assert!(raised.starts_with("DEGRADED: ") && raised.contains("Reason: the cause"));
            let cleared = rendered_text(WarningAbout::DegradedCleared { lasted }, reason());
            assert!(cleared.starts_with("NO LONGER DEGRADED: "), "{cleared}");
            assert!(!(raised + &cleared).to_lowercase().contains("slow"));
        }
    }

    #[test]
    fn a_domain_warning_does_not_mention_a_certificate() {
        let about = WarningAbout::DomainExpiring {
            expires_at: START + Duration::from_hours(24 * 13 + 5),
            threshold: Duration::from_hours(24 * 14),
        };
        let text = rendered_text(about, Reason::new(ReasonCode::DomainExpiring, ""));
        assert!(text.starts_with("DOMAIN EXPIRES IN 13 DAYS: "), "{text}");
        assert!(text.contains("Expires: 2026-03-14 15:02:03 UTC"), "{text}");
        let text = rendered_text(about, Reason::new(ReasonCode::DomainExpiring, AUTO_RENEWED));
        assert!(text.starts_with("DOMAIN MAY BE UNPAID: "), "{text}");
    }

    #[test]
    fn a_certificate_warning_shows_the_remaining_validity() {
        let text_at = |hours: u32| {
            let about = WarningAbout::CertificateExpiring {
                expires_at: START + Duration::from_secs(3600) * hours,
                threshold: Duration::from_secs(14 * 86_400),
            };
            rendered_text(about, Reason::new(ReasonCode::CertificateExpiring, ""))
        };
        let weeks = text_at(24 * 13 + 5);
        let title = "CERTIFICATE EXPIRES IN 13 DAYS: api.example.com/health (api)";
        assert_eq!(weeks.lines().next(), Some(title));
        assert!(
            weeks.contains("Expires: 2026-03-14 15:02:03 UTC"),
            "{weeks}"
        );
        assert!(text_at(30).starts_with("CERTIFICATE EXPIRES IN 1 DAY: "));
        assert!(text_at(5).starts_with("CERTIFICATE EXPIRES WITHIN A DAY: "));
        assert!(text_at(0).starts_with("CERTIFICATE HAS EXPIRED: "));
    }
}
