//! Rotations, their overrides and their shift notices.

use std::time::Duration;

use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::rotation::{Hours, MEMBERS_MAX, Override, Overrides, Rotation, ShiftNotices};
use vigilmon_common::time::Time;

use super::on_every_engine;
use crate::Change;
use crate::tests::fixture::Fixture;
use crate::tests::samples::{self, channel_id};

on_every_engine! {
    a_rotation_beyond_the_input_limits_is_readable
    overrides_are_kept_until_they_or_their_rotation_are_removed
    shift_notices_are_kept_until_they_or_their_rotation_are_removed
}

async fn a_rotation_beyond_the_input_limits_is_readable(fixture: &mut Fixture) {
    let hours = ["mon-fri 09:00-17:00", "fri,sun 22:00-06:00", "00:00-24:00"];
    let rotation = Rotation {
        members: vec![vec![channel_id(3), channel_id(2)]; MEMBERS_MAX + 1],
        start: Some("2027-01-04T09:00:30".parse().unwrap()),
        shift: Duration::from_secs(1),
        hours: hours.map(|it| Hours::parse(it).unwrap()).into(),
        otherwise: Some(channel_id(4)),
    };
    let channel = Channel {
        kind: ChannelKind::Rotation(Box::new(rotation)),
        ..samples::channel(1)
    };
    let put = vec![Change::PutChannel(Box::new(channel.clone()))];
    fixture.stores.state.commit(put).await.unwrap();
    fixture.reopen().await;
    let state = fixture.stores.state.load().await.unwrap();
    assert_eq!(state.channels[&channel.id], channel);
}

async fn overrides_are_kept_until_they_or_their_rotation_are_removed(fixture: &mut Fixture) {
    let entry = |id| Override {
        id,
        to: vec![channel_id(id), channel_id(9)],
        from: Time::from_millis(1_000),
        until: Time::from_millis(2_001),
    };
    let overrides = Overrides {
        issued: 7,
        list: vec![entry(2), entry(5)],
    };
    let ids = [1, 2, 3].map(|n| ChannelId::from_bytes([n; 16]));
    let puts = ids.map(|id| Change::PutOverrides(id, Box::new(overrides.clone())));
    fixture.stores.state.commit(puts.into()).await.unwrap();
    let removals = vec![
        Change::RemoveOverrides(ids[1]),
        Change::RemoveChannel(ids[2]),
    ];
    fixture.stores.state.commit(removals).await.unwrap();
    fixture.reopen().await;
    let loaded = fixture.stores.state.load().await.unwrap();
    assert_eq!(loaded.overrides, [(ids[0], overrides)].into());
    assert_eq!(fixture.exported().await.overrides, loaded.overrides);
}

async fn shift_notices_are_kept_until_they_or_their_rotation_are_removed(fixture: &mut Fixture) {
    let at = |millis| Some(Time::from_millis(millis));
    let notices = ShiftNotices {
        notified: [(channel_id(8), at(2_001)), (channel_id(9), None)].into(),
        changed_at: at(1_000),
    };
    let ids = [1, 2, 3, 4].map(|n| ChannelId::from_bytes([n; 16]));
    let puts = ids.map(|id| Change::PutShiftNotices(id, Box::new(notices.clone())));
    fixture.stores.state.commit(puts.into()).await.unwrap();
    let changes = vec![
        // Its encoding is empty.
        Change::PutShiftNotices(ids[1], Box::default()),
        Change::RemoveShiftNotices(ids[2]),
        Change::RemoveChannel(ids[3]),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
    fixture.reopen().await;
    let loaded = fixture.stores.state.load().await.unwrap();
    let expected = [(ids[0], notices), (ids[1], ShiftNotices::default())].into();
    assert_eq!(loaded.shift_notices, expected);
    assert_eq!(fixture.exported().await.shift_notices, expected);
}
