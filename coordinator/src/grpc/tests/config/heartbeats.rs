use std::sync::Arc;

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;
use vigilmon_store::PendingId;

use super::*;

fn every(seconds: i64) -> v1::heartbeat_spec::Schedule {
    v1::heartbeat_spec::Schedule::Every(prost_types::Duration { seconds, nanos: 0 })
}

fn heartbeat(name: &str) -> v1::Heartbeat {
    let spec = v1::HeartbeatSpec {
        schedule: Some(every(90_000)),
        labels: [("team".to_owned(), "web".to_owned())].into(),
        notify: vec!["hook".to_owned()],
        ..v1::HeartbeatSpec::default()
    };
    v1::Heartbeat {
        name: name.to_owned(),
        spec: Some(spec),
        ..v1::Heartbeat::default()
    }
}

fn with_heartbeats(heartbeats: Vec<v1::Heartbeat>) -> v1::Configuration {
    let mut configuration = full_configuration();
    configuration.routes[0].monitors = heartbeats.iter().map(|h| h.name.clone()).collect();
    configuration.heartbeats = heartbeats;
    configuration
}

fn stored(fixture: &Fixture) -> Vec<Arc<Heartbeat>> {
    let configuration = fixture.engine.configuration();
    configuration.heartbeats.into_values().collect()
}

/// Describes each heartbeat step, for example `create heartbeat nightly`.
fn describe_steps(steps: &[v1::ConfigStep]) -> Vec<String> {
    let line = |step: &v1::ConfigStep| {
        let action = step.action().as_str_name().to_lowercase();
        let action = action.trim_start_matches("config_action_").to_owned();
        let changes = step.changes.iter();
        let changes = changes.map(|c| format!(" {}: {} -> {}", c.field, c.from, c.to));
        let changes: String = changes.collect();
        format!("{action} {} {}{changes}", step.object, step.name)
    };
    let heartbeats = steps.iter().filter(|step| step.object == "heartbeat");
    heartbeats.map(line).collect()
}

#[tokio::test]
async fn heartbeats_are_created_once_and_keep_their_tokens() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let desired = || with_heartbeats(vec![heartbeat("nightly"), heartbeat("weekly")]);
    let first = client.apply(apply(desired())).await.unwrap().into_inner();
    assert_eq!(
        describe_steps(&first.steps),
        ["create heartbeat nightly", "create heartbeat weekly"]
    );
    let created = stored(&fixture);
    assert!(created.iter().all(|one| one.tokens.len() == 1));
    assert_ne!(created[0].tokens[0].digest, created[1].tokens[0].digest);

    let again = client.apply(apply(desired())).await.unwrap().into_inner();
    assert_eq!((again.steps.len(), again.unchanged), (0, 7));

    let mut changed = desired();
    let spec = changed.heartbeats[0].spec.as_mut().unwrap();
    spec.schedule = Some(every(3600));
    spec.post_only = true;
    let changed = client.apply(apply(changed)).await.unwrap().into_inner();
    assert_eq!(
        describe_steps(&changed.steps),
        ["update heartbeat nightly every: 25h -> 1h grace: 10m -> 6m post_only: false -> true"]
    );
    assert_eq!(stored(&fixture)[0].tokens, created[0].tokens);
    fixture.stop().await;
}

#[tokio::test]
async fn exported_heartbeats_omit_tokens_and_match_the_stored_ones() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let desired = with_heartbeats(vec![heartbeat("nightly")]);
    client.apply(apply(desired)).await.unwrap();
    let exported = exported(&mut client).await;
    let [nightly] = &exported.heartbeats[..] else {
        panic!("expected one heartbeat: {exported:?}");
    };
    assert_eq!(nightly.name, "nightly");
    assert_eq!(nightly.ping_url, "");
    assert_eq!(nightly.spec.as_ref().unwrap().notify, ["hook"]);
    let planned = client.plan(plan(exported)).await.unwrap().into_inner();
    assert_eq!((planned.steps, planned.problems), (vec![], vec![]));
    assert_eq!(planned.unchanged, 6);
    fixture.stop().await;
}

#[tokio::test]
async fn thousands_of_heartbeats_are_exported_in_parts() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let all = (0..3000).map(|n| {
        let mut one = heartbeat(&format!("job-{n:04}"));
        let spec = one.spec.as_mut().unwrap();
        let label = |n| (format!("label-{n}"), "x".repeat(200));
        spec.labels.extend((0..10).map(label));
        one
    });
    let mut configuration = full_configuration();
    configuration.heartbeats = all.collect();
    client.apply(apply(configuration)).await.unwrap();
    let parts = client.export(v1::ExportRequest::default()).await.unwrap();
    let parts: Vec<_> = parts.into_inner().collect().await;
    assert!(parts.len() > 1);
    let exported = exported(&mut client).await;
    assert_eq!(
        (exported.monitors.len(), exported.heartbeats.len()),
        (2, 3000)
    );
    fixture.stop().await;
}

#[tokio::test]
async fn an_invalid_heartbeat_changes_nothing() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let mut none = heartbeat("none");
    none.spec.as_mut().unwrap().schedule = None;
    let configuration = with_heartbeats(vec![heartbeat("nightly"), none, heartbeat("api")]);
    let rejected = client.apply(apply(configuration.clone())).await;
    assert_eq!(rejected.unwrap_err().code(), Code::InvalidArgument);
    let planned = client.plan(plan(configuration)).await.unwrap().into_inner();
    let fields: Vec<&str> = planned.problems.iter().map(|p| p.field.as_str()).collect();
    assert_eq!(fields, ["heartbeats[1].every", "heartbeats[2].name"]);
    assert_eq!(exported(&mut client).await, v1::Configuration::default());
    fixture.stop().await;
}

#[tokio::test]
async fn a_heartbeat_change_invalidates_a_plan() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    client.apply(apply(full_configuration())).await.unwrap();
    let etag = client
        .plan(plan(full_configuration()))
        .await
        .unwrap()
        .into_inner()
        .etag;
    let other = apply(with_heartbeats(vec![heartbeat("nightly")]));
    client.apply(other).await.unwrap();
    let late = v1::ApplyRequest {
        etag,
        ..apply(with_heartbeats(vec![heartbeat("weekly")]))
    };
    let rejected = client.apply(late).await.unwrap_err();
    assert_eq!(rejected.code(), Code::Aborted);
    assert_eq!(stored(&fixture).len(), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn heartbeats_are_pruned_by_label_and_each_change_is_audited() {
    let fixture = Fixture::start().await;
    let mut client = client(&fixture);
    let both = with_heartbeats(vec![heartbeat("nightly"), heartbeat("weekly")]);
    client.apply(apply(both)).await.unwrap();
    let prune = v1::ApplyRequest {
        prune: Some(v1::Prune {
            labels: [("team".to_owned(), "web".to_owned())].into(),
        }),
        ..apply(with_heartbeats(vec![heartbeat("weekly")]))
    };
    let done = client.apply(prune).await.unwrap().into_inner();
    assert_eq!(describe_steps(&done.steps), ["delete heartbeat nightly"]);
    let left = stored(&fixture);
    assert_eq!(left.len(), 1);
    assert_eq!(left[0].spec.name.as_str(), "weekly");
    let audit = fixture
        .engine
        .stores()
        .audit(ProjectId::DEFAULT, (Time::FAR_FUTURE, PendingId::START), 99)
        .await;
    let entries = audit.unwrap();
    let of_nightly = entries.iter().rev().filter(|entry| entry.name == "nightly");
    let actual: Vec<(&str, &str)> = of_nightly
        .map(|entry| (entry.action.as_str(), entry.detail.as_str()))
        .collect();
    assert_eq!(
        actual,
        [("heartbeat.create", "apply"), ("heartbeat.remove", "apply")]
    );
    fixture.stop().await;
}
