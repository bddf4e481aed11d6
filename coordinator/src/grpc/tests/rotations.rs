//! Rotations, their shifts and their overrides.

use std::time::Duration;

use tokio_stream::StreamExt;
use tonic::Code;
use vigilmon_proto::convert::duration;
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel::Kind;
use vigilmon_proto::v1::channel_service_client::ChannelServiceClient;
use vigilmon_proto::v1::config_service_client::ConfigServiceClient;

use super::fixture::Fixture;

fn mail(name: &str) -> v1::Channel {
    let to = vec!["ops@example.com".to_owned()];
    v1::Channel {
        name: name.to_owned(),
        kind: Some(Kind::Email(v1::EmailChannel { to })),
        ..Default::default()
    }
}

fn rotation(name: &str, members: &[&str], otherwise: &str) -> v1::Channel {
    let hours = (!otherwise.is_empty()).then(|| "mon-fri 09:00-17:00".to_owned());
    v1::Channel {
        name: name.to_owned(),
        time_zone: "Europe/Berlin".to_owned(),
        kind: Some(Kind::Rotation(v1::RotationChannel {
            members: members.iter().map(|it| (*it).to_owned()).collect(),
            start: "2027-01-04 09:00".to_owned(),
            shift: None,
            hours: hours.into_iter().collect(),
            otherwise: otherwise.to_owned(),
            notify_shifts: None,
        })),
        ..Default::default()
    }
}

fn configuration(channels: Vec<v1::Channel>) -> v1::Configuration {
    v1::Configuration {
        channels,
        ..Default::default()
    }
}

async fn apply(fixture: &Fixture, channels: Vec<v1::Channel>) -> v1::ApplyResponse {
    let request = v1::ApplyRequest {
        configuration: Some(configuration(channels)),
        replace: true,
        ..Default::default()
    };
    let mut client = ConfigServiceClient::new(fixture.authorized());
    client.apply(request).await.unwrap().into_inner()
}

async fn problems(fixture: &Fixture, channels: Vec<v1::Channel>) -> Vec<String> {
    let request = v1::PlanRequest {
        configuration: Some(configuration(channels)),
        ..Default::default()
    };
    let mut client = ConfigServiceClient::new(fixture.authorized());
    let plan = client.plan(request).await.unwrap().into_inner();
    let mut fields: Vec<_> = plan.problems.into_iter().map(|it| it.field).collect();
    fields.sort();
    fields
}

#[tokio::test]
async fn rotations_apply_in_any_order_and_their_export_changes_nothing() {
    let fixture = Fixture::start().await;
    let channels = vec![
        rotation("support", &["a"], "primary"),
        rotation("primary", &["a+b", "b"], ""),
        mail("a"),
        mail("b"),
    ];
    assert_eq!(apply(&fixture, channels).await.steps.len(), 4);
    let mut client = ConfigServiceClient::new(fixture.authorized());
    let parts = client.export(v1::ExportRequest::default()).await.unwrap();
    let exported = parts.into_inner().next().await.unwrap().unwrap();
    assert_eq!(apply(&fixture, exported.channels).await.unchanged, 4);

    // Reversing a link passes through a cycle, which the final state does not have.
    let reversed = vec![
        rotation("primary", &["b"], "support"),
        rotation("support", &["a"], ""),
    ];
    apply(&fixture, reversed).await;
    let changed = apply(&fixture, vec![rotation("support", &["b"], "")]).await;
    let step = &changed.steps[0];
    assert!(step.advice.contains("on call now from a to b"), "{step:?}");
    let fields: Vec<_> = step.changes.iter().map(|it| &it.field).collect();
    assert_eq!(fields, ["rotation.members"]);
    fixture.stop().await;
}

#[tokio::test]
async fn a_request_that_omits_notify_shifts_keeps_it_unless_it_replaces() {
    let fixture = Fixture::start().await;
    let omitted = rotation("primary", &["a"], "");
    let mut enabled = omitted.clone();
    enabled.fill_notify_shifts(true);
    apply(&fixture, vec![mail("a"), enabled.clone()]).await;

    let request = v1::UpdateChannelRequest {
        r#ref: "primary".to_owned(),
        channel: Some(omitted.clone()),
        ..Default::default()
    };
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let updated = channels.update_channel(request).await.unwrap().into_inner();
    assert_eq!(updated.notify_shifts(), Some(true));
    let request = v1::ApplyRequest {
        configuration: Some(configuration(vec![omitted.clone()])),
        ..Default::default()
    };
    let mut client = ConfigServiceClient::new(fixture.authorized());
    let applied = client.apply(request).await.unwrap().into_inner();
    assert_eq!(applied.unchanged, 1);

    for (channel, to) in [(omitted.clone(), "false"), (enabled, "true")] {
        let steps = apply(&fixture, vec![channel]).await.steps;
        let changes = steps[0].changes.iter();
        let changes: Vec<_> = changes.map(|it| (&it.field[..], &it.to[..])).collect();
        assert_eq!(changes, [("rotation.notify_shifts", to)]);
    }
    // Another type loses the setting.
    apply(&fixture, vec![mail("primary")]).await;
    let steps = apply(&fixture, vec![omitted]).await.steps;
    assert!(
        steps[0]
            .changes
            .iter()
            .all(|it| !it.field.contains("notify"))
    );
    fixture.stop().await;
}

#[tokio::test]
async fn a_plan_lists_every_problem_of_its_rotations() {
    let fixture = Fixture::start().await;
    let with_fallback = |channel, fallback: &str| v1::Channel {
        fallback: fallback.to_owned(),
        ..channel
    };
    let channels = vec![
        rotation("one", &["a"], "two"),
        rotation("two", &["nobody"], "one"),
        with_fallback(rotation("three", &["one"], ""), "b"),
        with_fallback(mail("a"), "one"),
        mail("b"),
    ];
    let expected = [
        "channels[0].rotation.otherwise",
        "channels[1].rotation.members",
        "channels[1].rotation.otherwise",
        "channels[2].fallback",
        "channels[2].rotation.members",
        "channels[3].fallback",
    ];
    assert_eq!(problems(&fixture, channels).await, expected);

    let stored = vec![
        mail("a"),
        mail("b"),
        rotation("r1", &["a"], "r2"),
        rotation("r2", &["a"], "r3"),
        rotation("r3", &["a"], "r4"),
        rotation("r4", &["b"], ""),
    ];
    apply(&fixture, stored).await;
    let longer = vec![rotation("r4", &["a"], "r5"), rotation("r5", &["a"], "")];
    let found = problems(&fixture, longer).await;
    assert_eq!(found, ["channels[0].rotation.otherwise"]);
    let found = problems(&fixture, vec![rotation("b", &["a"], "")]).await;
    assert_eq!(found, ["channels[0].rotation"]);
    fixture.stop().await;
}

#[tokio::test]
async fn an_override_survives_edits_and_follows_renames() {
    let fixture = Fixture::start().await;
    let primary = |member| rotation("primary", &[member], "");
    apply(&fixture, vec![mail("a"), mail("b"), primary("a")]).await;
    let mut channels = ChannelServiceClient::new(fixture.authorized());
    let update = |reference: &str, channel| v1::UpdateChannelRequest {
        r#ref: reference.to_owned(),
        channel: Some(channel),
        ..Default::default()
    };
    let edited = channels.update_channel(update("primary", primary("b")));
    let edited = edited.await.unwrap().into_inner();
    assert!(edited.warnings[0].contains("from a to b"), "{edited:?}");
    assert_eq!(edited.on_call.unwrap().channels, ["b"]);

    let cover = |to: &str, at: &str| v1::CreateOverrideRequest {
        r#ref: "primary".to_owned(),
        to: vec![to.to_owned()],
        at: at.to_owned(),
        duration: Some(duration(Duration::from_hours(48))),
        ..Default::default()
    };
    let rejected = channels.create_override(cover("nobody", "soon"));
    let rejected = rejected.await.unwrap_err();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    let message = rejected.message();
    assert!(message.contains("`soon`") && message.contains("`nobody`"));
    let created = channels.create_override(cover("b", "2100-01-02 00:00"));
    let created = created.await.unwrap().into_inner();
    // 2100-01-01 23:00 UTC.
    assert_eq!(created.start_time.unwrap().seconds, 4_102_527_600);

    apply(&fixture, vec![primary("a")]).await;
    let found = problems(&fixture, vec![rotation("b", &["a"], "")]).await;
    assert_eq!(found, ["channels[0].rotation"]);
    let renamed = channels.update_channel(update("b", mail("c")));
    renamed.await.unwrap();
    let request = v1::ListShiftsRequest {
        r#ref: "primary".to_owned(),
        at: "2100-01-01 00:00".to_owned(),
        ..Default::default()
    };
    let listed = channels.list_shifts(request).await.unwrap().into_inner();
    let shifts = listed.shifts.iter();
    let shifts: Vec<_> = shifts
        .map(|it| (it.channels[0].as_str(), it.override_id))
        .collect();
    assert_eq!(shifts, [("a", None), ("c", Some(created.id)), ("a", None)]);

    let request = v1::DeleteOverrideRequest {
        r#ref: "primary".to_owned(),
        id: created.id,
        ..Default::default()
    };
    channels.delete_override(request).await.unwrap();
    let request = v1::ListOverridesRequest {
        r#ref: "primary".to_owned(),
        ..Default::default()
    };
    let listed = channels.list_overrides(request).await.unwrap().into_inner();
    assert!(listed.overrides.is_empty());
    fixture.stop().await;
}
