//! `shift.started` on the whole engine.

use vigilmon_common::notify::channel::ChannelOptions;

use super::*;

async fn set_notify_shifts(fixture: &Fixture, notify_shifts: Option<bool>) {
    let options = ChannelOptions {
        notify_shifts,
        ..ChannelOptions::default()
    };
    let engine = &fixture.engine;
    let updated = engine.update_channel(by(), "primary", None, None, options, None);
    updated.await.unwrap();
}

async fn has_record(fixture: &Fixture) -> bool {
    let stored = fixture.stores.state.load().await.unwrap();
    let records = stored.shift_notices;
    assert_eq!(&records, fixture.engine.directory.read().shift_notices());
    !records.is_empty()
}

#[tokio::test]
async fn each_shift_is_notified_once_across_edits_restarts_and_clock_steps() {
    let fixture = Fixture::start().await;
    let (primary, members) = team(&fixture, &["system"]).await;
    assert_eq!(counts(&fixture, &members).await, [0, 0, 0]);
    for setting in [Some(true), None, Some(true)] {
        set_notify_shifts(&fixture, setting).await;
        assert_eq!(counts(&fixture, &members).await, [1, 0, 0]);
    }
    assert_eq!(fixture.queued_for(&members[0]), ["shift.started"]);
    fixture.clock.advance(HOUR);
    assert_eq!(counts(&fixture, &members).await, [1, 1, 0]);
    for millis in [-2_000, 2_000] {
        fixture.clock.step(millis);
        assert_eq!(counts(&fixture, &members).await, [1, 1, 0]);
    }
    let fixture = fixture.crash_and_restart(secs(1)).await;
    assert_eq!(counts(&fixture, &members).await, [1, 1, 0]);
    let fixture = fixture.crash_and_restart(2 * HOUR).await;
    assert_eq!(counts(&fixture, &members).await, [2, 1, 0]);
    cover(&fixture, primary, members[2].id).await.unwrap();
    assert_eq!(counts(&fixture, &members).await, [2, 1, 1]);
    fixture.clock.advance(HOUR / 2);
    assert_eq!(counts(&fixture, &members).await, [3, 1, 1]);
    fixture.stop().await;
}

#[tokio::test]
async fn the_record_is_removed_with_the_setting_the_type_or_the_rotation() {
    let fixture = Fixture::start().await;
    let member = fixture.channel("first").await;
    fixture.channel("primary").await;
    for removal in ["setting", "type", "rotation"] {
        let converted = set_kind(&fixture, "primary", rotation(&[member.id])).await;
        converted.unwrap();
        set_notify_shifts(&fixture, Some(true)).await;
        fixture.dispatch_due().await;
        assert!(has_record(&fixture).await);
        match removal {
            "setting" => set_notify_shifts(&fixture, Some(false)).await,
            "type" => drop(set_kind(&fixture, "primary", ChannelKind::Inbox).await),
            _ => fixture
                .engine
                .remove_channel(by(), "primary")
                .await
                .unwrap(),
        }
        assert!(!has_record(&fixture).await, "{removal}");
    }
    fixture.stop().await;
}
