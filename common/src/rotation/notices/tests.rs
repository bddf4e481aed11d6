use vigilmon_model::id::ProjectId;
use vigilmon_model::name::Name;

use super::*;
use crate::notify::channel::ChannelKind;
use crate::notify::zone::Zone;
use crate::rotation::{Override, RotationDraft};

/// 2027-01-04 00:00 UTC.
const MONDAY: i64 = 1_799_020_800;
const ROTATION: ChannelId = id(b'r');

const fn id(name: u8) -> ChannelId {
    ChannelId::from_bytes([name; 16])
}

fn minute(n: i64) -> Time {
    Time::from_secs(MONDAY + n * 60)
}

/// The channels `a` to `c`, and a rotation with hourly shifts from [`MONDAY`].
struct Team {
    channels: BTreeMap<ChannelId, Channel>,
    overrides: BTreeMap<ChannelId, Overrides>,
    record: ShiftNotices,
}

impl Team {
    fn new(members: &str) -> Self {
        Self::with(members, RotationDraft::default())
    }

    fn with(members: &str, draft: RotationDraft) -> Self {
        let channel = |name: u8| Channel {
            id: id(name),
            name: Name::parse(&char::from(name).to_string()).unwrap(),
            kind: ChannelKind::Inbox,
            fallback: None,
            time_zone: Zone::default(),
            disabled: None,
            created_at: Time::EPOCH,
            version: 1,
            project: ProjectId::DEFAULT,
        };
        let mut channels = BTreeMap::from(b"abcr".map(|it| (id(it), channel(it))));
        let draft = RotationDraft {
            members: members.split(',').map(str::to_owned).collect(),
            start: "2027-01-04 00:00".to_owned(),
            shift: Some(Duration::from_hours(1)),
            ..draft
        };
        let rotation = draft.check(ROTATION, &|name| name.bytes().next().map(id), &channels);
        channels.get_mut(&ROTATION).unwrap().kind =
            ChannelKind::Rotation(Box::new(rotation.unwrap()));
        Self {
            channels,
            overrides: BTreeMap::new(),
            record: ShiftNotices::default(),
        }
    }

    fn cover(&mut self, name: u8, from: i64, until: i64) {
        let list = &mut self.overrides.entry(ROTATION).or_default().list;
        list.push(Override {
            id: list.len() as u64 + 1,
            to: vec![id(name)],
            from: minute(from),
            until: minute(until),
        });
    }

    /// Reviews at each minute, and compares the notifications, as `a until 60`.
    #[track_caller]
    fn expect(&mut self, steps: &[(i64, &str)]) {
        for (at, expected) in steps {
            let review =
                (self.record).review(ROTATION, &self.channels, &self.overrides, minute(*at));
            let text = |(id, end): &(ChannelId, Option<Time>)| {
                let name = &self.channels[id].name;
                let end = end.map(|it| it.since(minute(0)).as_secs() / 60);
                end.map_or_else(|| name.to_string(), |it| format!("{name} until {it}"))
            };
            let started: Vec<_> = review.started.iter().map(text).collect();
            assert_eq!(started.join(", "), *expected, "at minute {at}");
            self.record = review.record;
        }
    }
}

#[test]
fn a_member_can_take_several_turns_and_consecutive_ones_are_one_shift() {
    Team::new("a,b,a,c,c").expect(&[
        (30, "a until 60"),
        (59, ""),
        (60, "b until 120"),
        (120, "a until 180"),
        (180, "c until 300"),
        (240, ""),
        (300, "a until 360"),
    ]);
}

#[test]
fn a_channel_that_members_share_is_notified_once() {
    Team::new("a+c,b+c").expect(&[(0, "a until 60, c"), (60, "b until 120")]);
}

#[test]
fn downtime_skips_missed_shifts_but_not_the_next_one_of_the_same_member() {
    Team::new("a,b").expect(&[(0, "a until 60"), (130, "a until 180"), (131, "")]);
}

#[test]
fn an_override_notifies_only_the_channels_that_it_adds() {
    let mut team = Team::new("a,b");
    team.expect(&[(0, "a until 60")]);
    team.cover(b'a', 10, 90);
    team.expect(&[(5, ""), (10, ""), (70, ""), (90, "b until 120")]);
    team.cover(b'c', 100, 110);
    team.expect(&[(100, "c until 110"), (110, "b until 120")]);
}

#[test]
fn hours_hand_over_to_otherwise_and_back() {
    let draft = RotationDraft {
        hours: vec!["mon-fri 01:00-03:00".to_owned()],
        otherwise: "c".to_owned(),
        ..RotationDraft::default()
    };
    Team::with("a", draft).expect(&[
        (0, "c until 60"),
        (60, "a until 180"),
        (180, "c until 1500"),
    ]);
}

#[test]
fn only_a_large_step_back_undoes_a_handoff() {
    let mut team = Team::new("a,b");
    team.expect(&[(60, "b until 120"), (58, ""), (60, "")]);
    team.expect(&[(30, "a until 60"), (60, "b until 120")]);
}

#[test]
fn a_disabled_channel_is_notified_once_it_is_enabled() {
    let mut team = Team::new("a,b");
    for (at, is_disabled, expected) in [
        (0, true, ""),
        (1, false, "a until 60"),
        (2, true, ""),
        (3, false, ""),
    ] {
        team.channels.get_mut(&id(b'a')).unwrap().disabled = is_disabled.then(String::new);
        team.expect(&[(at, expected)]);
    }
}
