use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use vigilmon_model::duration;
use vigilmon_model::id::SilenceId;
use vigilmon_model::name::Name;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::*;
use crate::notify::channel::{Channel, ChannelKind, check_fallback};
use crate::notify::route::RouteNames;
use crate::notify::zone::Zone;
use crate::references::{channel_users, override_users};
use crate::silence::SilenceDraft;

mod feed;
mod member_edit;
mod roster;

const WEEKLY: &str = "members=a+b,c,d;start=2027-01-04 09:00";

/// A project with the ordinary channels `a` to `f`. Rotations also have one-letter names.
#[derive(Clone, Default)]
struct Project {
    channels: BTreeMap<ChannelId, Channel>,
    overrides: BTreeMap<ChannelId, Overrides>,
}

fn id(name: &str) -> ChannelId {
    ChannelId::from_bytes([name.as_bytes()[0]; 16])
}

fn utc(text: &str) -> Time {
    parse_instant(text, &Zone::default()).unwrap()
}

fn channel(name: &str, kind: ChannelKind, zone: &str) -> Channel {
    Channel {
        id: id(name),
        name: Name::parse(name).unwrap(),
        kind,
        fallback: None,
        time_zone: Zone::parse(zone, &mut Problems::none()),
        disabled: None,
        created_at: Time::EPOCH,
        version: 1,
        project: Default::default(),
    }
}

impl RouteNames for Project {
    fn monitor(&self, _: &str) -> Option<Name> {
        None
    }

    fn channel(&self, name: &str) -> Option<ChannelId> {
        let mut channels = self.channels.values();
        channels.find(|it| it.name.as_str() == name).map(|it| it.id)
    }

    fn is_rotation(&self, id: ChannelId) -> bool {
        self.channels[&id].kind.is_rotation()
    }
}

impl Project {
    /// Adds the rotation `r`.
    fn new(settings: &str) -> Self {
        let mut project = Self::default();
        for name in ["a", "b", "c", "d", "e", "f"] {
            let channel = channel(name, ChannelKind::Inbox, "");
            project.channels.insert(channel.id, channel);
        }
        project.save("r", settings).unwrap();
        project
    }

    /// Saves a rotation with settings such as `members=a,b;shift=1h`.
    fn save(&mut self, name: &str, settings: &str) -> Result<(), Problems> {
        let (mut draft, mut zone) = (RotationDraft::default(), "");
        for (key, value) in settings.split(';').filter_map(|it| it.split_once('=')) {
            match key {
                "members" => {
                    draft.members = value.split_terminator(',').map(str::to_owned).collect()
                }
                "start" => draft.start = value.to_owned(),
                "shift" => draft.shift = Some(duration::parse(value).unwrap()),
                "hours" => draft.hours.push(value.to_owned()),
                "otherwise" => draft.otherwise = value.to_owned(),
                "tz" => zone = value,
                _ => panic!("unknown key {key}"),
            }
        }
        let find = |name: &str| self.channel(name);
        let rotation = draft.check(id(name), &find, &self.channels)?;
        let members = rotation.members.iter();
        let text = RotationDraft {
            members: members.map(|it| member_text(it, &self.channels)).collect(),
            start: rotation.start.map(format_time).unwrap_or_default(),
            shift: Some(rotation.shift),
            hours: rotation.hours.iter().map(Hours::to_string).collect(),
            otherwise: member_text(rotation.otherwise.as_slice(), &self.channels),
        };
        let again = text.check(id(name), &find, &self.channels);
        assert_eq!(again.as_ref(), Ok(&rotation));
        let kind = ChannelKind::Rotation(Box::new(rotation));
        self.channels.insert(id(name), channel(name, kind, zone));
        Ok(())
    }

    /// Adds an override to `r`.
    fn cover(&mut self, to: &str, from: Time, until: Time, now: Time) -> Result<u64, Problems> {
        let draft = OverrideDraft {
            to: vec![to.to_owned()],
            from: Some(from),
            until: Some(until),
        };
        let mut own = self.overrides.get(&id("r")).cloned().unwrap_or_default();
        let added = own.add(&draft, &|name| self.channel(name), &self.channels, now);
        self.overrides.insert(id("r"), own);
        added
    }

    fn calendar(&self) -> Calendar<'_> {
        Calendar::new(&self.channels, &self.overrides)
    }

    fn disable(&mut self, name: &str) {
        self.channels.get_mut(&id(name)).unwrap().disabled = Some("gone".to_owned());
    }

    /// Each shift as its start in UTC, without the year and month, and its channels.
    fn shifts(&self, name: &str, from: &str, until: &str) -> String {
        let shifts = self.calendar().shifts(id(name), utc(from), utc(until));
        let texts = shifts.iter().map(|shift| {
            let start = jiff::Timestamp::from_millisecond(shift.starts_at.as_millis()).unwrap();
            let start = format_time(jiff::tz::TimeZone::UTC.to_datetime(start));
            let channels = member_text(&shift.channels, &self.channels);
            format!("{} {channels}", &start[8..])
        });
        texts.collect::<Vec<_>>().join(", ")
    }
}

#[track_caller]
fn assert_problems<T: std::fmt::Debug>(result: Result<T, Problems>, expected: &[&str]) {
    let problems = result.unwrap_err();
    assert_eq!(problems.as_slice().len(), expected.len(), "{problems}");
    for (problem, expected) in problems.as_slice().iter().zip(expected) {
        assert!(problem.to_string().contains(expected), "{problem}");
        assert!(!problem.remedy.is_empty(), "{problem}");
    }
}

#[test]
fn hours_and_times_accept_variations_and_print_canonically() {
    for (text, expected) in [
        (" Mon - FRI  9:00 - 17:00 ", "mon-fri 09:00-17:00"),
        ("1-5 09:00:00–17:00", "mon-fri 09:00-17:00"),
        ("Saturday, sun 00:00-24:00", "sat,sun 00:00-24:00"),
        ("fri-mon 22:00-06:00", "mon,fri-sun 22:00-06:00"),
        ("*/2 22:00-0:00", "tue,thu,sat,sun 22:00-24:00"),
        ("0,7 08:30-08:29", "sun 08:30-08:29"),
        ("9:00-17:00", "mon-sun 09:00-17:00"),
    ] {
        let hours = Hours::parse(text).unwrap();
        assert_eq!(hours.to_string(), expected);
        assert_eq!(Hours::parse(expected), Ok(hours));
    }
    for text in [
        "",
        "mon-fri",
        "mon 9-17",
        "mo 09:00-17:00",
        "8 09:00-17:00",
        "mon, 09:00-17:00",
        "*/0 09:00-17:00",
        "mon 09:00-09:00",
        "mon 24:00-06:00",
        "mon 09:60-24:00",
        "mon 09:00-24:01",
    ] {
        assert!(Hours::parse(text).is_err(), "{text}");
    }
    for (text, expected) in [
        (" 2027-1-4  9:00 ", Some("2027-01-04 09:00")),
        ("2027-01-04T09:00:00", Some("2027-01-04 09:00")),
        ("0001-01-04t09:00:05", Some("0001-01-04 09:00:05")),
        ("2027-02-29 09:00", None),
        ("2027-01-04 24:00", None),
        ("2027-01-04T09:00Z", None),
        ("2027-01-04", None),
    ] {
        let printed = parse_time(text).ok().map(format_time);
        assert_eq!(printed.as_deref(), expected, "{text}");
    }
    assert_eq!(utc("2027-01-04T10:00:00+01:00"), utc("2027-01-04 09:00"));
}

#[test]
fn validation_lists_every_problem() {
    let mut project = Project::new(WEEKLY);
    assert_problems(project.save("s", ""), &["members: is empty"]);
    assert_problems(
        project.save("s", "members=a+b,b+a,x,c+c,d+,r;shift=59m;hours=mon"),
        &[
            "`x` does not exist",
            "lists `c` twice",
            "name is missing",
            "start: is required",
            "shift: 59m",
            "hours: `mon`",
            "otherwise: is required",
            "`r` is a rotation",
        ],
    );
    assert_problems(
        project.save("a", "members=a+b+c+d+e+f;start=now;shift=367d;otherwise=x"),
        &[
            "has 6 channels",
            "`now` is not a valid time",
            "out of range",
            "`x` does not exist",
            "without `hours`",
            "its own member",
        ],
    );
    let (members, hours) = ("a,".repeat(51), "hours=1:00-2:00;".repeat(15));
    let problems = project.save("s", &format!("members={members};{hours}"));
    let text = problems.unwrap_err().to_string();
    assert!(text.contains("51 members") && text.contains("15 periods"));
}

#[test]
fn chains_are_limited_from_both_ends_and_have_no_cycles() {
    let mut project = Project::new(WEEKLY);
    let link = |to: &str| format!("members=a;hours=9:00-17:00;otherwise={to}");
    for (name, to) in [("s", "r"), ("t", "s"), ("u", "t"), ("v", "b"), ("r", "b")] {
        project.save(name, &link(to)).unwrap();
    }
    assert_problems(project.save("w", &link("u")), &["chain of 5"]);
    assert_problems(project.save("r", &link("v")), &["chain of 5"]);
    assert_problems(project.save("b", "members=c"), &["chain of 5"]);
    assert_problems(project.save("r", &link("u")), &["cycle"]);
    assert_problems(project.save("r", &link("r")), &["cycle"]);
}

#[test]
fn turns_follow_the_wall_clock_in_both_directions() {
    let weekly = Project::new(&format!("{WEEKLY};tz=Europe/Berlin"));
    assert_eq!(
        weekly.shifts("r", "2026-12-25 00:00", "2027-01-12 00:00"),
        "25 00:00 c, 28 08:00 d, 04 08:00 a+b, 11 08:00 c"
    );
    assert_eq!(
        weekly.shifts("r", "2027-03-22 08:00", "2027-03-30 00:00"),
        "22 08:00 d, 29 07:00 a+b"
    );
    let hourly = Project::new("members=a,b,c;start=0001-01-01 00:30;shift=1h;tz=Europe/Berlin");
    // The turn of `c` at 02:30 is skipped in spring, and lasts two hours in autumn.
    assert_eq!(
        hourly.shifts("r", "2027-03-28 00:00", "2027-03-28 03:00"),
        "28 00:00 a, 28 00:30 b, 28 01:30 a, 28 02:30 b"
    );
    assert_eq!(
        hourly.shifts("r", "2027-10-31 00:00", "2027-10-31 03:00"),
        "31 00:00 b, 31 00:30 c, 31 02:30 a"
    );
    let calendar = hourly.calendar();
    let year = calendar.shifts(id("r"), Time::EPOCH, Time::FAR_FUTURE);
    assert_eq!(year.last().unwrap().ends_at, Time::EPOCH + PERIOD_MAX);
    for at in [Time::from_millis(i64::MIN), Time::FAR_FUTURE] {
        let duty = calendar.on_duty(id("r"), at);
        assert!(duty.channels.len() == 1 && duty.next.is_none_or(|next| next > at));
    }
    assert!(check_period(Time::EPOCH, Time::EPOCH + PERIOD_MAX).is_ok());
    assert!(check_period(Time::EPOCH, Time::FAR_FUTURE).is_err());
    assert!(check_period(Time::EPOCH, Time::EPOCH).is_err());
}

#[test]
fn the_newest_override_wins_and_applies_through_otherwise() {
    let mut project = Project::new(WEEKLY);
    let hours = "hours=fri 09:00-17:00;hours=fri 16:00-06:00";
    let settings = format!("members=f;{hours};otherwise=r");
    project.save("s", &settings).unwrap();
    let day = |day: u8| utc(&format!("2027-01-{day} 00:00"));
    assert_eq!(project.cover("d", day(8), day(11), day(1)), Ok(1));
    assert_eq!(project.cover("e", day(9), day(10), day(1)), Ok(2));
    assert_eq!(
        project.shifts("s", "2027-01-07 00:00", "2027-01-12 00:00"),
        "07 00:00 a+b, 08 00:00 d, 08 09:00 f, 09 06:00 e, 10 00:00 d, 11 00:00 a+b, 11 09:00 c"
    );
    let applied = |name| project.calendar().on_duty(id(name), day(10)).override_id;
    assert_eq!([applied("r"), applied("s")], [Some(1), None]);
}

#[test]
fn overrides_are_validated_limited_and_pruned() {
    let mut project = Project::new(WEEKLY);
    let [one, two, three] = [1, 2, 3].map(Time::from_secs);
    assert_problems(
        project.cover("x+r", one, two, two),
        &["`x` does not exist", "`r` is a rotation", "in the past"],
    );
    assert_problems(project.cover("", two, two, one), &["missing", "not after"]);
    for _ in 0..OVERRIDES_MAX {
        project.cover("e", one, two, one).unwrap();
    }
    assert_problems(project.cover("e", one, two, one), &["100 overrides"]);
    assert_eq!(project.cover("e", two, three, two), Ok(101));
    let own = project.overrides.get_mut(&id("r")).unwrap();
    assert!(own.remove(100).is_none() && own.remove(101).is_some());
    assert!(own.list.is_empty());
}

#[test]
fn the_next_enabled_member_replaces_disabled_channels() {
    let mut project = Project::new(WEEKLY);
    let settings = "members=f;hours=sun 09:00-17:00;otherwise=r";
    project.save("s", settings).unwrap();
    let now = utc("2027-01-05 00:00");
    for (disabled, expected) in [
        ("a", "a+b"),
        ("b", "a+b+c"),
        ("c", "a+b+d"),
        ("d", "a+b+f"),
        ("f", "a+b"),
    ] {
        project.disable(disabled);
        let duty = project.calendar().recipients(id("s"), now);
        assert_eq!(member_text(&duty.channels, &project.channels), expected);
    }

    let mut project = Project::new(WEEKLY);
    project.cover("e", now, now + SHIFT_MAX, now).unwrap();
    project.disable("e");
    let duty = project.calendar().recipients(id("r"), now);
    assert_eq!(member_text(&duty.channels, &project.channels), "e+a+b");
    assert_eq!(duty.next, Some(utc("2027-01-11 09:00")));
}

#[test]
fn a_failing_member_stays_and_the_next_working_one_is_added() {
    for (disabled, failing, expected) in [
        ("", "a", "a+b"),
        ("", "a b", "a+b+c"),
        ("a", "b c", "a+b+d"),
        ("c", "a b", "a+b+d"),
        ("", "a b c d", "a+b"),
        ("a b", "c d", "a+b+c"),
    ] {
        let mut project = Project::new(WEEKLY);
        for name in disabled.split_whitespace() {
            project.disable(name);
        }
        let failing = failing.split(' ').map(id).collect();
        let calendar = project.calendar().with_failing(&failing);
        let duty = calendar.recipients(id("r"), utc("2027-01-05 00:00"));
        assert_eq!(member_text(&duty.channels, &project.channels), expected);
    }
}

#[test]
fn an_edit_warns_only_if_it_changes_who_is_on_call() {
    let before = Project::new(WEEKLY);
    let warning = |members: &str| {
        let after = Project::new(&format!("{WEEKLY};members={members}"));
        let now = utc("2027-01-05 00:00");
        handoff_warning(id("r"), &before.calendar(), &after.calendar(), now)
    };
    assert_eq!(warning("b+a,e"), None);
    assert!(warning("c,d").unwrap().ends_with("from a+b to c"));
}

#[test]
fn the_handoff_warning_has_a_start_that_keeps_the_member_on_call() {
    const FOUR: &str = "members=a,b,c,d;start=2027-01-04 09:00;tz=Europe/Berlin";
    for (former, now, edit, expected) in [
        ("", "2027-04-28 12:00", "members=a,b,c", "2027-04-26 09:00"),
        (
            "",
            "2027-04-28 12:00",
            "members=a,b,c,d,e",
            "2027-04-26 09:00",
        ),
        // The turn of `d` began after the clock change, and the new start is before it.
        (
            "",
            "2027-04-20 12:00",
            "members=e,a,b,c,f,d",
            "2027-03-15 09:00",
        ),
        ("", "2026-12-30 12:00", "members=d,a", "2026-12-28 09:00"),
        ("", "2027-04-29 12:00", "shift=1d", "2027-04-29 09:00"),
        (
            "members=b",
            "2027-01-05 12:00",
            "members=a,b",
            "2026-12-28 09:00",
        ),
    ] {
        let (before, now) = (Project::new(&format!("{FOUR};{former}")), utc(now));
        let warning = |edit: &str| {
            let after = Project::new(&format!("{FOUR};{edit}"));
            handoff_warning(id("r"), &before.calendar(), &after.calendar(), now)
        };
        let text = warning(edit).unwrap();
        assert!(text.ends_with(&format!("start to {expected}")), "{text}");
        assert_eq!(warning(&format!("{edit};start={expected}")), None);
    }
    let before = Project::new(FOUR);
    let after = Project::new(&format!("{FOUR};hours=sat 9:00-17:00;otherwise=e"));
    let now = utc("2027-01-05 12:00");
    let warning = handoff_warning(id("r"), &before.calendar(), &after.calendar(), now);
    assert!(warning.unwrap().ends_with("from a to e"));
}

#[test]
fn the_last_member_stays_on_call_if_the_start_is_the_end_of_their_shift() {
    const FOUR: &str = "members=a,b,c,d;start=2027-01-04 09:00;tz=Europe/Berlin";
    // The turn of `d` includes a clock change.
    let (before, now) = (Project::new(FOUR), utc("2027-03-22 08:00"));
    for members in ["a,c,d", "b,d", "a,b,c,e,d"] {
        let after = Project::new(&format!("{FOUR};members={members};start=2027-03-29 09:00"));
        let warning = handoff_warning(id("r"), &before.calendar(), &after.calendar(), now);
        assert_eq!(warning, None, "{members}");
    }
}

#[test]
fn an_edit_outside_the_hours_warns_about_the_current_turn() {
    const OFFICE: &str = "start=2027-01-04 09:00;hours=mon-fri 09:00-17:00;otherwise=f";
    let before = Project::new(&format!("{OFFICE};members=a,b,c,d"));
    let warning = |edit: &str| {
        let after = Project::new(&format!("{OFFICE};members=a,b,c;{edit}"));
        let night = utc("2027-04-28 02:00");
        handoff_warning(id("r"), &before.calendar(), &after.calendar(), night)
    };
    let expected = "turn of a to b; to keep it, set the start to 2027-04-26 09:00";
    assert!(warning("").unwrap().ends_with(expected));
    assert_eq!(warning("start=2027-04-26 09:00"), None);
}

#[test]
fn members_whose_turns_are_all_outside_the_hours_cause_a_warning() {
    const OFFICE: &str = "start=2027-01-04 09:00;hours=mon-fri 09:00-17:00;otherwise=f";
    for (settings, expected) in [
        ("members=a,b,c,d,e,a+b,c+d;shift=1d", Some("a+b, c+d")),
        ("members=a,b,c,d,e,a+b;shift=1d", None),
        ("members=a,b,c,d,e,a+b,c+d;shift=7d", None),
        ("members=a,b,c;shift=8h", Some("b, c")),
        ("members=a,b;shift=12h;hours=sun 20:00-21:01", None),
        ("members=a,f;shift=12h", None),
    ] {
        let project = Project::new(&format!("{OFFICE};{settings}"));
        let warning = project.calendar().unused_members_warning(id("r"));
        let names = warning.as_deref().map(|text| {
            let rest = text.strip_prefix("all turns of ").unwrap();
            rest.split_once(" are outside").unwrap().0
        });
        assert_eq!(names, expected, "{settings}");
    }
}

#[test]
fn an_override_warns_only_if_it_extends_beyond_the_hours() {
    let project =
        Project::new("members=a;hours=mon-fri 9:00-12:00;hours=mon-fri 12:00-17:00;otherwise=b");
    let warning = |from: &str, until: &str| {
        let added = Override {
            id: 1,
            to: vec![id("c")],
            from: utc(from),
            until: utc(until),
        };
        let calendar = project.calendar();
        calendar.outside_hours_warning(id("r"), &added, Time::EPOCH)
    };
    assert_eq!(warning("2027-01-04 09:00", "2027-01-04 17:00"), None);
    let week = warning("2027-01-04 09:00", "2027-01-08 17:00").unwrap();
    assert!(week.contains("first at 2027-01-04 17:00"), "{week}");
    assert!(warning("2027-01-09 10:00", "2027-01-09 11:00").is_some());
}

#[test]
fn whole_days_of_a_period_are_counted_on_the_wall_clock() {
    let zone = Zone::parse("Europe/Berlin", &mut Problems::none());
    let local = |text: &str| parse_instant(text, &zone).unwrap();
    for (from, hours, expected) in [
        ("2027-10-25 09:00", 7 * 24, "2027-11-01 09:00"),
        ("2027-03-27 09:00", 24, "2027-03-28 09:00"),
        ("2027-10-30 09:00", 26, "2027-10-31 11:00"),
        ("2027-10-31 00:00", 8, "2027-10-31 07:00"),
    ] {
        let end = zone.end_of_period(local(from), Duration::from_hours(hours));
        assert_eq!(end, local(expected), "{from}");
    }
    assert!(zone.end_of_period(Time::EPOCH, Duration::MAX) > clock::LATEST);
}

#[test]
fn references_prevent_removal_and_conversion() {
    let mut project = Project::new("members=a;hours=9:00-17:00;otherwise=b");
    let [now, later] = [1, 2].map(Time::from_secs);
    project.cover("c", now, later, now).unwrap();
    project.channels.get_mut(&id("f")).unwrap().fallback = Some(id("d"));
    let silence = |name: &str| {
        let draft = SilenceDraft {
            channels: vec![name.to_owned()],
            span: Some(SHIFT_MIN),
            ..SilenceDraft::default()
        };
        draft.check(&project, SilenceId::from_bytes([1; 16]), "admin", now)
    };
    assert_problems(silence("r"), &["`r` is a rotation"]);
    let silences = [silence("e").unwrap()];
    let (channels, overrides) = (&project.channels, &project.overrides);
    let convert = |name, at| check_conversion(id(name), channels, overrides, &silences, at);
    for (name, usage) in [
        ("a", "a member"),
        ("c", "an override"),
        ("d", "the fallback"),
        ("e", "matched by"),
    ] {
        assert_problems(convert(name, now).or(()), &[usage]);
    }
    assert!(convert("b", now).is_empty() && convert("c", later).is_empty());

    for name in ["a", "b"] {
        let users = channel_users(id(name), [].iter(), [].iter(), [].iter(), channels.values());
        assert_eq!(users, ["rotation `r`"]);
    }
    let users = |at| override_users(id("c"), channels, overrides, at);
    assert_eq!(users(now), ["override 1 of rotation `r`"]);
    assert!(users(later).is_empty());
    assert_problems(check_fallback(id("a"), id("r"), channels), &["a rotation"]);
    assert_problems(check_options(true, true).or(()), &["fallback", "reports"]);
}

/// Zones with the day of a clock change, by 30 minutes, one hour, two hours or a whole day.
const CLOCK_CHANGES: [(&str, &str); 9] = [
    ("Europe/Berlin", "2026-03-29"),
    ("Europe/Berlin", "2026-10-25"),
    ("America/Santiago", "2026-04-05"),
    ("America/Santiago", "2026-09-06"),
    ("Australia/Lord_Howe", "2026-04-05"),
    ("Australia/Lord_Howe", "2026-10-04"),
    ("Antarctica/Troll", "2026-03-29"),
    ("Antarctica/Troll", "2026-10-25"),
    ("Pacific/Apia", "2011-12-30"),
];

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 96,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// All boundaries are multiples of 30 minutes, so the samples miss no shift.
    #[test]
    fn somebody_is_always_on_duty_until_exactly_the_end_of_the_shift(
        change in 0..CLOCK_CHANGES.len(),
        start in 0..48_u64,
        shift in prop_oneof![2..5_u64, 2..50_u64],
        hours in proptest::option::of((0..7_u64, 0..48_u64, 1..48_u64)),
        covers in proptest::collection::vec((0..150_u64, 1..40_u64), 0..4),
    ) {
        let (zone, day) = CLOCK_CHANGES[change];
        let slots = |count: u64| Duration::from_mins(30 * count);
        let time = |slot: u64| format!("{}:{:02}", slot % 48 / 2, slot % 2 * 30);
        let turns = format!("tz={zone};start={day} {};shift={}m", time(start), shift * 30);
        let mut project = Project::new(&format!("members=a,b+c,c;{turns}"));
        if let Some((first, from, length)) = hours {
            project.save("s", &format!("members=c,d;{turns}")).unwrap();
            let hours = format!("{first}-7 {}-{}", time(from), time(from + length));
            let settings = format!("members=a,b+c,c;{turns};hours={hours};otherwise=s");
            project.save("r", &settings).unwrap();
        }
        let from = utc(&format!("{day} 00:00")) - slots(96);
        let until = from + slots(192);
        for (offset, length) in covers {
            project.cover("a", from + slots(offset), from + slots(offset + length), from).unwrap();
        }

        let calendar = project.calendar();
        let mut at = from;
        for shift in calendar.shifts(id("r"), from, until) {
            prop_assert_eq!(shift.starts_at, at);
            prop_assert!(shift.ends_at > at && !shift.channels.is_empty());
            while at < shift.ends_at {
                for sample in [at, (at + slots(1)).moved(-1)] {
                    let duty = calendar.on_duty(id("r"), sample);
                    prop_assert_eq!(&duty.channels, &shift.channels);
                    prop_assert_eq!(duty.override_id, shift.override_id);
                    prop_assert_eq!(duty.next.map(|next| next.min(until)), Some(shift.ends_at));
                }
                at = at + slots(1);
            }
        }
        prop_assert_eq!(at, until);
    }
}
