use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::outcome::{OutcomeKind, Reason, ReasonCode};
use vigilmon_model::trace::{CheckTrace, ServerCertificate};

use super::*;
use crate::incident::{AgentEvidence, RegionEvidence, VoteState};

const NOW: Time = Time::from_secs(1_800_000_000);

type Check = (Option<Reason>, Option<CheckTrace>);

/// A complete HTTPS request to `192.0.2.HOST`.
fn trace(host: u8, certificate: u64, status: u16) -> CheckTrace {
    CheckTrace {
        address: Some(([192, 0, 2, host], 443).into()),
        certificate: Some(ServerCertificate {
            fingerprint: certificate,
            subject: "example.com".to_owned(),
            issuer: "Test CA".to_owned(),
            not_after: NOW,
        }),
        status: Some(status),
        redirects: 0,
        phase: Some(Phase::Transfer),
    }
}

fn healthy(host: u8, certificate: u64) -> Check {
    (None, Some(trace(host, certificate, 200)))
}

fn unavailable(host: u8, certificate: u64) -> Check {
    let reason = Reason::new(ReasonCode::HttpStatus, "503").with_status(503);
    (Some(reason), Some(trace(host, certificate, 503)))
}

fn failed(code: ReasonCode, phase: Phase, host: u8, certificate: Option<u64>) -> Check {
    let full = trace(host, certificate.unwrap_or_default(), 0);
    let trace = CheckTrace {
        address: full.address.filter(|_| phase != Phase::Dns),
        certificate: certificate.and(full.certificate),
        status: None,
        redirects: 0,
        phase: Some(phase),
    };
    (Some(Reason::new(code, "")), Some(trace))
}

fn timed_out(host: u8) -> Check {
    failed(ReasonCode::Timeout, Phase::Connect, host, None)
}

fn regions(checks: Vec<Check>) -> Vec<RegionEvidence> {
    let region = |(index, (reason, trace)): (usize, Check)| {
        let (vote_state, outcome) = match reason {
            Some(_) => (VoteState::Failing, OutcomeKind::Down),
            None => (VoteState::Passing, OutcomeKind::Up),
        };
        RegionEvidence {
            region: Region::parse(&format!("region-{index}")).unwrap(),
            vote_state,
            confirmed: false,
            no_vote_reason: String::new(),
            agents: vec![AgentEvidence {
                agent: AgentId::from_bytes([1; 16]),
                outcome: Some(outcome),
                reason,
                age: Duration::from_secs(1),
                streak_started_at: Some(NOW - Duration::from_secs(10)),
                streak_length: 2,
                trace: trace.map(Arc::new),
            }],
        }
    };
    checks.into_iter().enumerate().map(region).collect()
}

fn compared(regions: &[RegionEvidence]) -> Option<Comparison> {
    compare(Votes { at: NOW, regions }, Fact::Address)
}

fn texts(comparison: &Comparison, fact: Fact) -> Vec<&str> {
    let rows = comparison.rows.iter().filter(|row| row.fact == fact);
    let values = rows.flat_map(|row| &row.cells).flat_map(|it| &it.values);
    values.map(|value| value.text.as_str()).collect()
}

#[track_caller]
fn expect(checks: Vec<Check>, facts: &[Fact], conclusion: &str) -> Comparison {
    let comparison = compared(&regions(checks)).unwrap();
    let rows = comparison.rows.iter().filter(|row| row.differs());
    assert_eq!(rows.map(|row| row.fact).collect::<Vec<_>>(), facts);
    assert!(comparison.conclusion.contains(conclusion), "{comparison:?}");
    comparison
}

#[test]
fn each_kind_of_difference_is_highlighted_and_summarized() {
    let with_healthy = |check| vec![healthy(1, 1), check, healthy(1, 1)];
    let comparison = expect(
        with_healthy(unavailable(1, 1)),
        &[Fact::Status, Fact::Phase],
        "The failing region received a different status from the same address",
    );
    assert_eq!(texts(&comparison, Fact::Status), ["503", "200"]);
    assert_eq!(comparison.groups[1].regions.len(), 2);
    expect(
        with_healthy(unavailable(2, 2)),
        &[Fact::Address, Fact::Certificate, Fact::Status, Fact::Phase],
        "a different address than the healthy regions and received a different certificate",
    );
    expect(
        with_healthy(failed(ReasonCode::TlsUntrusted, Phase::Tls, 1, Some(2))),
        &[Fact::Certificate, Fact::Phase],
        "a different certificate from the same address",
    );
    let comparison = expect(
        with_healthy(timed_out(1)),
        &[Fact::Phase],
        "could not connect to the same address",
    );
    assert_eq!(texts(&comparison, Fact::Certificate)[0], "not reached");
    let comparison = expect(
        with_healthy(failed(ReasonCode::DnsNxdomain, Phase::Dns, 1, None)),
        &[Fact::Phase],
        "could not resolve",
    );
    assert_eq!(texts(&comparison, Fact::Address)[0], "not reached");
}

#[test]
fn a_rejection_by_the_server_is_not_a_network_problem() {
    use ReasonCode::{AuthFailed, MqttReply, MysqlReply, PostgresReply, RedisReply, WsHandshake};
    for code in [
        AuthFailed,
        MqttReply,
        MysqlReply,
        PostgresReply,
        RedisReply,
        WsHandshake,
    ] {
        let rejected = failed(code, Phase::Transfer, 1, Some(1));
        let comparison = compared(&regions(vec![rejected, healthy(1, 1)])).unwrap();
        let conclusion = comparison.conclusion;
        assert!(
            conclusion.contains("rather than with connectivity"),
            "{code}: {conclusion}"
        );
    }
}

#[test]
fn a_slow_response_does_not_rule_out_the_network() {
    let slow = (Some(Reason::new(ReasonCode::Latency, "")), healthy(1, 1).1);
    expect(
        vec![slow, healthy(1, 1)],
        &[Fact::Phase],
        "exceeded the latency limit, but the healthy region did not",
    );
}

#[test]
fn values_that_vary_by_region_are_not_the_explanation() {
    let comparison = expect(
        vec![healthy(1, 1), healthy(2, 2), unavailable(3, 3)],
        &[Fact::Status, Fact::Phase],
        "received a different status, which",
    );
    assert_eq!(texts(&comparison, Fact::Address).len(), 3);
    expect(
        vec![healthy(1, 1), timed_out(2), timed_out(3)],
        &[Fact::Phase],
        "The failing regions could not connect, but the healthy region could.",
    );
    let expired = failed(ReasonCode::TlsExpired, Phase::Tls, 3, Some(3));
    expect(
        vec![healthy(1, 1), healthy(2, 2), expired],
        &[Fact::Certificate, Fact::Phase],
        "a different certificate, which",
    );
}

#[test]
fn servers_at_different_points_of_a_redirect_chain_are_not_compared() {
    let redirected = CheckTrace {
        redirects: 1,
        ..trace(2, 2, 200)
    };
    expect(
        vec![unavailable(1, 1), (None, Some(redirected))],
        &[Fact::Redirects, Fact::Status, Fact::Phase],
        "received a different status, which",
    );
}

#[test]
fn failing_regions_disagree_only_if_their_causes_differ() {
    let same_cause = regions(vec![unavailable(1, 1), unavailable(2, 2)]);
    assert_eq!(compared(&same_cause), None);
    let unknown_phase = regions(vec![timed_out(1), (timed_out(1).0, None)]);
    assert_eq!(compared(&unknown_phase), None);
    expect(
        vec![unavailable(1, 1), timed_out(1)],
        &[Fact::Phase],
        "All compared regions failed, but in different ways.",
    );
    let refused = failed(ReasonCode::TcpRefused, Phase::Connect, 1, None);
    expect(vec![refused, timed_out(1)], &[Fact::Result], "ways");
}

#[test]
fn a_healthy_check_from_before_the_failure_is_omitted() {
    let mut regions = regions(vec![timed_out(1), healthy(1, 1), healthy(1, 1)]);
    regions[1].agents[0].age = Duration::from_secs(11);
    let omitted = compared(&regions).unwrap().omitted;
    assert_eq!(omitted, [regions[1].region.clone()]);
    regions[2].vote_state = VoteState::Stale;
    assert_eq!(compared(&regions), None);
}

#[test]
fn votes_without_traces_show_what_is_known() {
    let comparison = expect(
        vec![(unavailable(1, 1).0, None), (None, None)],
        &[Fact::Phase],
        "received a different response, which",
    );
    assert_eq!(texts(&comparison, Fact::Status), ["503", "not recorded"]);
    assert!(texts(&comparison, Fact::Address).is_empty());
}
