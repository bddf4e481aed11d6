use std::time::Duration;

use vigilmon_common::heartbeat::PingToken;
use vigilmon_common::monitor::draft::HttpDraft;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::PendingId;

use super::*;
use crate::engine::configuration::plan::{PlanInput, plan};
use crate::engine::testkit::{Desired, Fixture, by};
use crate::engine::trust::TargetPolicy;

mod heartbeats;

fn monitor(name: &str) -> MonitorDraft {
    MonitorDraft {
        name: Some(name.to_owned()),
        kind: Some(
            HttpDraft {
                url: Some("https://example.com/health".to_owned()),
                ..HttpDraft::default()
            }
            .into(),
        ),
        ..MonitorDraft::default()
    }
}

fn mail(name: &str, fallback: &str) -> DesiredChannel {
    DesiredChannel {
        name: name.to_owned(),
        kind: Some(ChannelKind::Email {
            to: vec!["ops@example.com".to_owned()],
        }),
        fallback: fallback.to_owned(),
        time_zone: Default::default(),
    }
}

fn route(name: &str, to: &str) -> RouteDraft {
    RouteDraft {
        name: name.to_owned(),
        to: vec![to.to_owned()],
        ..RouteDraft::default()
    }
}

fn region(name: &str) -> DesiredRegion {
    DesiredRegion {
        name: name.to_owned(),
        ..DesiredRegion::default()
    }
}

fn new_token() -> PingToken {
    PingToken {
        digest: random::bytes(),
        sealed: Vec::new(),
        until: None,
    }
}

fn planned(
    current: &Configuration,
    desired: &Desired,
) -> Result<Plan, vigilmon_common::problem::Problems> {
    let (desired, monitors) = desired.split();
    let input = PlanInput {
        current,
        monitors: &monitors,
        extras: &PlanExtras::default(),
        is_foreign_token: &|_| false,
        addresses: TargetPolicy::of_default(None),
        pending_regions: Vec::new(),
        now: Time::EPOCH,
        public_url: "http://127.0.0.1:8440/",
        new_token: &new_token,
        project: &vigilmon_common::project::Project::default_project(),
        quota_problems: &|_| vigilmon_common::problem::Problems::none(),
    };
    plan(&input, &desired, vigilmon_common::problem::Problems::none())
}

fn fields(plan: Result<Plan, vigilmon_common::problem::Problems>) -> Vec<String> {
    let problems = plan.expect_err("planning fails");
    problems
        .as_slice()
        .iter()
        .map(|p| p.field.clone())
        .collect()
}

#[test]
fn new_objects_can_refer_to_each_other_in_any_order() {
    let mut api = monitor("api");
    api.notify = Some(vec!["second".to_owned()]);
    let desired = Desired {
        regions: vec![region("us-east")],
        channels: vec![mail("first", "second"), mail("second", "")],
        routes: vec![RouteDraft {
            monitors: vec!["api".to_owned()],
            ..route("all", "first")
        }],
        monitors: vec![api],
        ..Desired::default()
    };
    let plan = planned(&Configuration::default(), &desired).unwrap();
    assert_eq!(plan.monitors[0].after.spec.regions.len(), 1);
    assert_eq!(
        plan.channels[0].after.fallback,
        Some(plan.channels[1].after.id)
    );
    assert_eq!(plan.routes[0].after.to, [plan.channels[0].after.id]);
}

#[test]
fn objects_in_the_desired_state_are_unchanged() {
    let desired = Desired {
        regions: vec![region("us-east")],
        channels: vec![mail("first", "second"), mail("second", "")],
        routes: vec![route("all", "first")],
        monitors: vec![monitor("api"), monitor("web")],
        ..Desired::default()
    };
    let first = planned(&Configuration::default(), &desired).unwrap();
    let after = Configuration::default().with(&first);
    let second = planned(&after, &desired).unwrap();
    assert!(second.is_empty());
    assert_eq!(second.unchanged, 6);
}

#[test]
fn an_omitted_field_is_reset_to_its_default() {
    let mut slow = monitor("api");
    slow.every = Some(Duration::from_secs(300));
    let desired = |draft| Desired {
        regions: vec![region("us-east")],
        monitors: vec![draft],
        ..Desired::default()
    };
    let first = planned(&Configuration::default(), &desired(slow)).unwrap();
    let after = Configuration::default().with(&first);
    let second = planned(&after, &desired(monitor("api"))).unwrap();
    let save = &second.monitors[0];
    assert_eq!(save.after.spec.interval, Duration::from_secs(30));
    assert_eq!(
        (save.after.id, save.after.version),
        (first.monitors[0].after.id, 2)
    );
}

#[test]
fn all_problems_are_reported_together() {
    let mut quorum = monitor("web");
    quorum.quorum = Some("9".to_owned());
    quorum.notify = Some(vec!["nobody".to_owned()]);
    let desired = Desired {
        regions: vec![region("us-east"), region("US EAST")],
        channels: vec![mail("a", "b"), mail("b", "a"), mail("c", "z")],
        routes: vec![route("all", "nowhere"), route("a/b", "a")],
        monitors: vec![monitor("api"), quorum, monitor("api")],
        ..Desired::default()
    };
    assert_eq!(
        fields(planned(&Configuration::default(), &desired)),
        [
            "regions[1].name",
            "channels[2].fallback",
            "channels[0].fallback",
            "channels[1].fallback",
            "monitors[1].quorum",
            "monitors[1].notify",
            "monitors[2].name",
            "routes[0].to",
            "routes[1].name",
        ]
    );
}

#[test]
fn an_invalid_object_still_satisfies_references() {
    let mut broken = monitor("api");
    broken.every = Some(Duration::ZERO);
    let mut channel = mail("ops", "");
    channel.kind = None;
    let desired = Desired {
        regions: vec![region("us-east")],
        channels: vec![channel],
        routes: vec![RouteDraft {
            monitors: vec!["api".to_owned()],
            ..route("all", "ops")
        }],
        monitors: vec![broken],
        ..Desired::default()
    };
    let mut problems = vigilmon_common::problem::Problems::none();
    problems.add("channels[0].webhook.url", "is no URL", "");
    let current = Configuration::default();
    let (desired, monitors) = desired.split();
    let input = PlanInput {
        current: &current,
        monitors: &monitors,
        extras: &PlanExtras::default(),
        is_foreign_token: &|_| false,
        addresses: TargetPolicy::of_default(None),
        pending_regions: Vec::new(),
        now: Time::EPOCH,
        public_url: "http://127.0.0.1:8440/",
        new_token: &new_token,
        project: &vigilmon_common::project::Project::default_project(),
        quota_problems: &|_| vigilmon_common::problem::Problems::none(),
    };
    let reported = fields(plan(&input, &desired, problems));
    assert_eq!(reported, ["channels[0].webhook.url", "monitors[0].every"]);
}

#[test]
fn only_objects_with_matching_labels_are_pruned() {
    let labelled = |name: &str, team: &str| {
        let mut draft = monitor(name);
        draft.labels = Some(BTreeMap::from([("team".to_owned(), team.to_owned())]));
        draft
    };
    let desired = Desired {
        regions: vec![region("us-east")],
        monitors: vec![
            labelled("a", "web"),
            labelled("b", "web"),
            labelled("c", "db"),
            monitor("d"),
        ],
        ..Desired::default()
    };
    let first = planned(&Configuration::default(), &desired).unwrap();
    let after = Configuration::default().with(&first);
    let prune = BTreeMap::from([("team".to_owned(), "web".to_owned())]);
    let mut desired = Desired {
        monitors: vec![labelled("b", "web")],
        prune: Some(prune),
        ..Desired::default()
    };
    let gone = planned(&after, &desired).unwrap().removed_monitors;
    assert_eq!(gone.len(), 1);
    assert_eq!(gone[0].spec.name.as_str(), "a");

    desired.prune = Some(BTreeMap::new());
    assert_eq!(fields(planned(&after, &desired)), ["prune.labels"]);
}

#[test]
fn a_route_cannot_refer_to_a_pruned_monitor() {
    let mut old = monitor("old");
    let labels = BTreeMap::from([("team".to_owned(), "web".to_owned())]);
    old.labels = Some(labels.clone());
    let desired = Desired {
        regions: vec![region("us-east")],
        channels: vec![mail("ops", "")],
        monitors: vec![old],
        ..Desired::default()
    };
    let first = planned(&Configuration::default(), &desired).unwrap();
    let after = Configuration::default().with(&first);
    let desired = Desired {
        routes: vec![RouteDraft {
            monitors: vec!["old".to_owned()],
            ..route("all", "ops")
        }],
        prune: Some(labels),
        ..Desired::default()
    };
    assert_eq!(fields(planned(&after, &desired)), ["routes[0].monitor"]);
}

#[test]
fn a_plan_lists_the_monitors_that_it_leaves_unrouted() {
    let first = Desired {
        regions: vec![region("us-east")],
        channels: vec![mail("ops", "")],
        monitors: vec![monitor("api"), monitor("shop")],
        ..Desired::default()
    };
    let current = Configuration::default();
    let plan = planned(&current, &first).unwrap();
    let after = current.with(&plan);
    assert!(
        current.silenced_by(&after).names.is_empty(),
        "without routes, no monitor becomes unrouted"
    );
    let narrow = Desired {
        routes: vec![RouteDraft {
            monitors: vec!["api".to_owned()],
            ..route("api", "ops")
        }],
        monitors: vec![monitor("web")],
        ..Desired::default()
    };
    let plan = planned(&after, &narrow).unwrap();
    let silenced = after.silenced_by(&after.with(&plan));
    let names: Vec<&str> = silenced.names.iter().map(Name::as_str).collect();
    assert_eq!(names, ["shop", "web"]);

    let all = after.with(&plan);
    let ops = all.channels.keys().next().copied().unwrap();
    let only_by_ops = all.silenced_without(ops).names;
    assert_eq!(only_by_ops, [Name::parse("api").unwrap()]);
}

#[tokio::test]
async fn a_plan_of_several_parts_is_one_commit_with_its_audit_entries_in_order() {
    let fixture = Fixture::start().await;
    let engine = &fixture.engine;
    let names: Vec<String> = (0..700).map(|n| format!("m{n:03}")).collect();
    let desired = Desired {
        regions: vec![region("eu-west")],
        monitors: names.iter().map(|name| monitor(name)).collect(),
        ..Desired::default()
    };
    let plan_on = |current: &Configuration| {
        let earlier = vigilmon_common::problem::Problems::none();
        let ((desired, monitors), extras) = (desired.split(), PlanExtras::default());
        let plan = engine.plan(current, &desired, &monitors, &extras, earlier, &new_token);
        plan.unwrap()
    };
    let before = engine.configuration();
    let plan = plan_on(&before);
    let expected = before.with(&plan).monitors;
    engine
        .apply(by(), plan, PlanExtras::default())
        .await
        .unwrap();
    assert_eq!(engine.configuration().monitors, expected);
    assert!(plan_on(&engine.configuration()).is_empty());

    let end = (fixture.now() + Duration::from_secs(1), PendingId::START);
    let mut entries = fixture
        .stores
        .audit(ProjectId::DEFAULT, end, 1000)
        .await
        .unwrap();
    entries.retain(|entry| entry.action == "monitor.create");
    assert!(entries.iter().rev().map(|entry| &entry.name).eq(&names));
    let commit = entries[0].place.commit;
    assert!(entries.iter().all(|entry| entry.place.commit == commit));
    fixture.stop().await;
}
