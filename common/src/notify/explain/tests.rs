use std::collections::BTreeMap;

use vigilmon_model::id::MonitorId;
use vigilmon_model::monitor::draft::{HttpDraft, MonitorDraft, ValidationContext};
use vigilmon_model::name::Region;
use vigilmon_model::time::Time;

use super::*;
use crate::heartbeat::HeartbeatDraft;
use crate::notify::testkit::{channel_id, matchers, route, routing, then};

/// The critical monitor `api`, with three regions and the label `team=core`.
fn monitor(notify: &[u8]) -> Monitor {
    let regions: Vec<Region> = ["ap-southeast", "eu-west", "us-east"]
        .map(|id| Region::parse(id).unwrap())
        .to_vec();
    let draft = MonitorDraft {
        name: Some("api".to_owned()),
        kind: Some(
            HttpDraft {
                url: Some("https://api.example.com/health".to_owned()),
                ..HttpDraft::default()
            }
            .into(),
        ),
        severity: Some("critical".to_owned()),
        labels: Some(BTreeMap::from([("team".to_owned(), "core".to_owned())])),
        ..MonitorDraft::default()
    };
    let known = ValidationContext {
        regions: Some(&regions),
        ..ValidationContext::default()
    };
    let mut spec = draft.check(&known).unwrap();
    spec.notify = notify.iter().copied().map(channel_id).collect();
    Monitor {
        id: MonitorId::from_bytes([1; 16]),
        spec,
        paused: false,
        created_at: Time::EPOCH,
        updated_at: Time::EPOCH,
        version: 1,
        project: Default::default(),
    }
}

fn notified_channels(explanation: &Explanation) -> Vec<(u8, Option<u64>, Vec<SelectedBy>)> {
    let notified = explanation.selected.iter();
    notified
        .map(|h| {
            let after = h.after.map(|after| after.as_secs());
            (h.channel.as_bytes()[0], after, h.by.clone())
        })
        .collect()
}

fn route_id(n: u8) -> RouteId {
    RouteId::from_bytes([n; 16])
}

fn reasons(explanation: &Explanation) -> Vec<String> {
    let unmatched = explanation.passed.iter();
    unmatched
        .flat_map(|p| p.mismatches.iter())
        .map(|b| format!("{}: {}", b.matcher, b.text))
        .collect()
}

#[test]
fn default_routing_notifies_all_channels_of_global_incidents() {
    let all = explain(&monitor(&[]), &routing(&[1, 2], Vec::new()));
    let scopes: Vec<Scope> = all.iter().map(|e| e.scope).collect();
    assert_eq!(scopes, [Scope::Global, Scope::Regional]);
    let default = || vec![SelectedBy::Default];
    assert_eq!(
        notified_channels(&all[0]),
        [(1, None, default()), (2, None, default())]
    );
    assert_eq!(
        (notified_channels(&all[1]), all[1].severity),
        (vec![], Severity::Warning)
    );
}

#[test]
fn every_rule_that_selects_a_channel_is_listed() {
    let routes = vec![route(1, &[1]), route(2, &[1, 2])];
    let all = explain(&monitor(&[2]), &routing(&[1, 2], routes));
    let both = vec![
        SelectedBy::Route(route_id(1)),
        SelectedBy::Route(route_id(2)),
    ];
    let own = vec![SelectedBy::Route(route_id(2)), SelectedBy::Notify];
    assert_eq!(
        notified_channels(&all[0]),
        [(1, None, both), (2, None, own)]
    );
}

#[test]
fn a_step_is_shown_only_if_it_would_notify_a_channel() {
    let routes = vec![
        then(route(1, &[1]), &[(300, &[2]), (900, &[3])]),
        then(route(2, &[2]), &[(60, &[3])]),
    ];
    let all = explain(&monitor(&[]), &routing(&[1, 2, 3], routes));
    let expected = [
        (1, None, vec![SelectedBy::Route(route_id(1))]),
        (2, None, vec![SelectedBy::Route(route_id(2))]),
        (3, Some(60), vec![SelectedBy::Step(route_id(2), 1)]),
    ];
    assert_eq!(notified_channels(&all[0]), expected);
}

#[test]
fn each_failed_matcher_is_listed_with_the_actual_value() {
    let mut other = route(1, &[1]);
    other.severity = vec![Severity::Info, Severity::Warning];
    other.labels = matchers("team=web, team!~c.*, tier=1, zone!=a");
    other.monitors = vec![vigilmon_model::name::Name::parse("shop").unwrap()];
    other.scopes = vec![Scope::Regional];
    other.events = vec!["system".to_owned()];
    let all = explain(&monitor(&[]), &routing(&[1], vec![other]));
    let expected = [
        "event: matches only system incidents",
        "scope: matches only regional (not global)",
        "severity: matches only info, warning (not critical)",
        "monitor: matches only shop",
        "label: requires team=web, but the monitor has team=core",
        "label: requires team!~c.*, but the monitor has team=core",
        "label: requires tier=1, but the monitor has no tier label",
    ];
    assert_eq!(reasons(&all[0]), expected);
    assert!(all[0].selected.is_empty());
}

#[test]
fn a_quorum_of_one_has_no_regional_incidents() {
    let mut lone = monitor(&[]);
    lone.spec.regions.truncate(1);
    let all = explain(&lone, &routing(&[1], Vec::new()));
    assert_eq!(all.len(), 1);
}

#[test]
fn a_heartbeat_has_only_global_incidents() {
    let draft = HeartbeatDraft {
        name: Some("nightly".to_owned()),
        every: Some(Duration::from_secs(60)),
        severity: Some("warning".to_owned()),
        ..HeartbeatDraft::default()
    };
    let mut spec = draft.check(&ValidationContext::default()).unwrap();
    spec.notify = vec![channel_id(2)];
    let heartbeat = Heartbeat {
        id: MonitorId::from_bytes([1; 16]),
        spec,
        paused: false,
        created_at: Time::EPOCH,
        updated_at: Time::EPOCH,
        version: 1,
        tokens: Vec::new(),
        project: Default::default(),
    };
    let all = explain_heartbeat(&heartbeat, &routing(&[1, 2], vec![route(1, &[1])]));
    assert_eq!(all.len(), 1);
    assert_eq!(
        (all[0].scope, all[0].severity),
        (Scope::Global, Severity::Warning)
    );
    let route = vec![SelectedBy::Route(route_id(1))];
    assert_eq!(
        notified_channels(&all[0]),
        [(1, None, route), (2, None, vec![SelectedBy::Notify])]
    );
}

#[test]
fn only_warnings_that_a_monitor_can_raise_are_explained() {
    let mut critical = route(1, &[1]);
    critical.severity = vec![Severity::Critical];
    let slow = HttpDraft {
        url: Some("https://api.example.com/".to_owned()),
        degraded_latency: Some(vec![std::time::Duration::from_secs(1)]),
        ..HttpDraft::default()
    };
    let mut watched = monitor(&[]);
    watched.spec.kind = vigilmon_model::monitor::KindDraft::from(slow)
        .check(None)
        .unwrap();
    let routing = routing(&[1, 2], vec![critical, then(route(2, &[2]), &[(60, &[1])])]);
    let all = explain_warnings(&watched, &routing);
    let words: Vec<_> = all.iter().map(|one| one.warning).collect();
    assert_eq!(words, [Some("degraded"), Some("certificate_expiring")]);
    for one in &all {
        // Warnings are not escalated.
        assert_eq!(
            notified_channels(one),
            [(2, None, vec![SelectedBy::Route(route_id(2))])]
        );
        assert_eq!(
            reasons(one),
            ["severity: matches only critical (not warning)"]
        );
    }
    watched.spec.kind = monitor(&[]).spec.kind;
    assert_eq!(explain_warnings(&watched, &routing).len(), 1);
}

#[test]
fn a_route_for_degraded_is_explained_without_a_latency_threshold() {
    let mut degraded = route(1, &[1]);
    degraded.events = vec!["degraded".to_owned()];
    let all = explain_warnings(&monitor(&[]), &routing(&[1], vec![degraded]));
    assert_eq!(all[0].warning, Some("degraded"));
    assert_eq!(
        notified_channels(&all[0]),
        [(1, None, vec![SelectedBy::Route(route_id(1))])]
    );
}

#[test]
fn an_ancestors_escalation_holds_only_escalation_steps() {
    let channel = |number| ChannelId::from_bytes([number; 16]);
    let selected = |number, after| SelectedChannel {
        channel: channel(number),
        after,
        by: Vec::new(),
        events: Vec::new(),
    };
    let step = Some(Duration::from_secs(60));
    let explanation = Explanation {
        note: None,
        scope: Scope::Global,
        severity: Severity::Critical,
        warning: None,
        selected: vec![
            selected(1, None),
            selected(2, None),
            selected(3, step),
            selected(4, step),
        ],
        passed: Vec::new(),
    };
    let held = explanation.held_by(&[1, 9].map(channel).into(), &[2, 3].map(channel).into());
    assert_eq!(held, [1, 3].map(channel));
}
