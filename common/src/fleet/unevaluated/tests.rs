use super::*;
use crate::decide::Status;

fn region(id: &str, vote_state: VoteState, reason: Option<Reason>) -> RegionView {
    RegionView {
        region: Region::parse(id).unwrap(),
        vote_state,
        age: None,
        duration: None,
        declines: false,
        outcome: None,
        is_inconclusive: reason.is_some(),
        reason,
        no_vote_reason: "no vote yet".to_owned(),
    }
}

fn unknown(regions: Vec<RegionView>) -> View {
    View {
        status: Status::Unknown,
        since: at(0),
        reason: String::new(),
        required: 2,
        incident: None,
        failing_since: None,
        last_checked_at: None,
        regions,
        certificate_expires_at: None,
        certificate_name: String::new(),
        domain_expires_at: None,
        flap_hold: None,
        down_at: None,
    }
}

fn silent_resolver() -> Option<Reason> {
    let text = "the resolver does not answer";
    Some(Reason::new(ReasonCode::AgentResolver, text))
}

fn at(secs: i64) -> Time {
    Time::from_secs(secs)
}

fn found(monitors: &[(u8, &str, &str)]) -> BTreeMap<MonitorId, Unevaluated> {
    let entry = |&(id, name, reason): &(u8, &str, &str)| {
        let unevaluated = Unevaluated {
            name: name.to_owned(),
            reason: reason.to_owned(),
            report_delay: REPORT_DELAY,
        };
        (MonitorId::from_bytes([id; 16]), unevaluated)
    };
    monitors.iter().map(entry).collect()
}

#[test]
fn a_lost_region_does_not_cover_a_fault_in_another_region() {
    let view = unknown(vec![
        region("ap-south", VoteState::Passing, None),
        region("eu-west", VoteState::Abstaining, silent_resolver()),
        region("us-east", VoteState::Stale, None),
    ]);
    let interval = Duration::from_secs(30);
    let find = |lost: &str| Unevaluated::find("api", interval, &view, |it| it.as_str() != lost);
    assert_eq!(
        find("eu-west"),
        None,
        "a monitor that only lacks an agent is not reported"
    );
    for lost in ["us-east", "none"] {
        let found = find(lost).unwrap();
        assert_eq!(found.reason, "the resolver does not answer");
        assert_eq!(found.report_delay, FAULT_REPORTED_AFTER);
    }
}

#[test]
fn a_failed_domain_lookup_is_reported_with_its_reason_after_a_retry() {
    let reason = Reason::new(ReasonCode::DomainUnknown, "HTTP 429");
    let view = unknown(vec![region("eu-west", VoteState::Stale, Some(reason))]);
    let found = Unevaluated::find("shop", Duration::from_secs(30), &view, |_| true).unwrap();
    assert_eq!(found.reason, "HTTP 429");
    assert!(found.report_delay > rdap::RETRY_AFTER);
}

#[test]
fn an_inconclusive_result_is_reported_with_its_reason_at_any_interval() {
    use ReasonCode::{HttpStatus, ScriptUnavailable, ScriptUnknown};
    for code in [ScriptUnavailable, ScriptUnknown, HttpStatus] {
        let reason = Some(Reason::new(code, "cause"));
        let view = unknown(vec![region("db", VoteState::Abstaining, reason)]);
        let found = Unevaluated::find("disk", Duration::from_secs(3600), &view, |_| true).unwrap();
        assert_eq!(
            (&*found.reason, found.report_delay),
            ("cause", FAULT_REPORTED_AFTER)
        );
    }
}

#[test]
fn other_missing_votes_are_not_attributed_to_a_blind_region() {
    let silent = |id, code| region(id, VoteState::Abstaining, Some(Reason::new(code, "")));
    let view = unknown(vec![
        silent("ap-south", ReasonCode::AgentBlind),
        silent("eu-west", ReasonCode::AddressDenied),
        region("us-east", VoteState::Abstaining, None),
    ]);
    let blind = view.regions.iter().map(|r| is_blind_in(&view, &r.region));
    assert_eq!(blind.collect::<Vec<_>>(), [true, false, false]);
}

#[test]
fn outstanding_results_extend_the_reporting_delay() {
    let before = Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable");
    let view = unknown(vec![
        RegionView {
            is_inconclusive: false,
            ..region("eu-west", VoteState::Stale, Some(before))
        },
        region("us-east", VoteState::Abstaining, None),
    ]);
    let hour = Duration::from_secs(3600);
    let found = Unevaluated::find("api", hour, &view, |_| true).unwrap();
    assert_eq!(found.reason, "no vote yet");
    assert_eq!(found.report_delay, REPORT_DELAY + hour * 2);
}

#[test]
fn a_rejection_is_the_regions_reason_unless_another_agent_votes() {
    let reject = Reject {
        monitor: MonitorId::from_bytes([1; 16]),
        reason: MonitorRejectionReason::AddressDenied,
        text: "10.0.0.7 is private".to_owned(),
    };
    let mut view = unknown(vec![
        region("eu-west", VoteState::Passing, None),
        region("us-east", VoteState::Abstaining, None),
    ]);
    for id in ["eu-west", "us-east"] {
        note_reject(&mut view, &Region::parse(id).unwrap(), &reject);
    }
    assert_eq!(view.regions[0].reason, None);
    let reason = view.regions[1].reason.as_ref().unwrap();
    assert_eq!(reason.code, ReasonCode::AddressDenied);
    assert!(
        view.regions[1]
            .no_vote_reason
            .contains("10.0.0.7 is private")
    );
}

#[test]
fn a_monitor_is_due_after_five_minutes_without_a_verdict() {
    let mut watch = Watch::new(at(0));
    let api = found(&[(1, "api", "the resolver does not answer")]);
    let both = found(&[
        (1, "api", "the resolver does not answer"),
        (2, "cam", "10.0.0.7 is private"),
    ]);
    assert!(watch.due(&api, at(1000)).is_empty());
    assert!(watch.due(&both, at(1299)).is_empty());
    let due = watch.due(&both, at(1300));
    let cause = watch.cause(&due, &both, at(1300));
    assert_eq!(cause.key(), "monitors_unjudged:monitors");
    assert_eq!(cause.since, at(1000));
    assert_eq!(cause.affected, ["api"]);
    assert_eq!(watch.due(&both, at(1598)), due);
    let due = watch.due(&both, at(1599));
    let cause = watch.cause(&due, &both, at(1599));
    assert_eq!(cause.since, at(1000));
    assert_eq!(cause.affected, ["api", "cam"]);
    assert_eq!(
        cause.summary,
        "2 monitors cannot be evaluated although agents are connected: 10.0.0.7 is private \
             (cam); the resolver does not answer (api)"
    );
    assert!(watch.due(&found(&[]), at(1600)).is_empty());
    assert!(watch.due(&api, at(1601)).is_empty(), "the delay restarts");
}

#[test]
fn a_reconnect_without_results_keeps_the_monitor_listed() {
    let mut watch = Watch::new(at(0));
    let mut api = found(&[(1, "api", "10.0.0.7 is private")]);
    watch.due(&api, at(1000));
    assert_eq!(watch.due(&api, at(1300)).len(), 1);
    for entry in api.values_mut() {
        entry.reason = "no vote yet".to_owned();
        entry.report_delay = Duration::from_secs(7200);
    }
    assert_eq!(watch.due(&api, at(1310)).len(), 1);
}

#[test]
fn the_reporting_delay_also_runs_during_the_warm_up() {
    let mut watch = Watch::new(at(0));
    let api = found(&[(1, "api", "the resolver does not answer")]);
    assert!(watch.is_starting(at(1)) && !watch.is_starting(at(90)));
    assert!(watch.due(&api, at(20)).is_empty());
    assert!(watch.due(&api, at(319)).is_empty());
    assert_eq!(watch.due(&api, at(320)).len(), 1);
}

#[test]
fn a_long_summary_is_abbreviated() {
    let names: Vec<_> = (0..200).map(|n| format!("monitor-{n:03}")).collect();
    let reasons: Vec<_> = (0..10).map(|n| format!("{n}{}", "x".repeat(300))).collect();
    let many = names.iter().enumerate().map(|(n, name)| Unevaluated {
        name: name.clone(),
        reason: reasons[n % 10].clone(),
        report_delay: REPORT_DELAY,
    });
    let many: Vec<_> = many.collect();
    let text = summary(many.iter());
    assert!(
        text.starts_with("200 monitors cannot be evaluated"),
        "{text}"
    );
    assert!(text.contains("and 15 more)") && text.ends_with("other reasons (140 more)"));
    assert!(text.len() < 1000);
}
