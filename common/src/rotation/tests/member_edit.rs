use super::*;

const START: &str = "start=2027-01-04 09:00";
/// In the second weekly turn.
const NOW: &str = "2027-01-13 12:00";

/// Edits `r` as the dashboard does.
fn edit(before: &Project, settings: &str, now: Time) -> Project {
    let mut after = before.clone();
    after.save("r", settings).unwrap();
    let channel = &after.channels[&id("r")];
    let (edited, zone) = (channel.kind.rotation().unwrap(), &channel.time_zone);
    if let Some(start) = before
        .calendar()
        .start_after_member_edit(id("r"), edited, zone, now)
    {
        after
            .save("r", &format!("{settings};start={}", format_time(start)))
            .unwrap();
    }
    after
}

#[test]
fn the_current_or_next_remaining_member_has_the_turn() {
    for (old, new, current, next) in [
        ("a,b,c", "b,c", "b", "18 09:00 c"),
        ("a,b,c", "d,a,b,c", "b", "18 09:00 c"),
        ("a,b,c", "b,a,c", "b", "18 09:00 a"),
        ("a,b,c", "c,d,a", "c", "18 09:00 d"),
        ("a,b,c", "d,e", "d", "18 09:00 e"),
        ("a,b,c", "b+d,c", "b+d", "18 09:00 c"),
        ("a+f,b+f,c+f", "c+f,a+f", "c+f", "18 09:00 a+f"),
        ("a,b,c,b,d", "b,d,b,c", "b", "18 09:00 c"),
        ("a,b,b,c", "b,b,c", "b", "25 09:00 c"),
        ("a,b,c", "a,b,b,c", "b", "18 09:00 c"),
        ("a", "a,b", "a", "18 09:00 b"),
        ("a,b,c", "b,c;shift=14d", "b", "18 09:00 c"),
        ("a,b,c", "b,c;shift=1d", "b", "14 09:00 c"),
        ("a,b,c", "b,c;tz=Europe/Berlin", "b", "18 08:00 c"),
        // These edits are saved as entered.
        ("a,b,c", "b,c;start=2027-01-04 10:00", "c", "18 10:00 b"),
        ("a,b,c", "a,b,c;shift=14d", "a", "18 09:00 b"),
    ] {
        let before = Project::new(&format!("{START};members={old}"));
        let after = edit(&before, &format!("{START};members={new}"), utc(NOW));
        let shifts = after.shifts("r", NOW, "2027-01-26 00:00");
        let expected = format!("13 12:00 {current}, {next}");
        assert!(shifts.starts_with(&expected), "{old} to {new}: {shifts}");
    }
}

#[test]
fn a_single_member_without_a_start_begins_a_full_turn() {
    let before = Project::new("members=a");
    let mut edited = before.channels[&id("r")].kind.rotation().unwrap().clone();
    edited.members.insert(0, vec![id("b")]);
    let start =
        before
            .calendar()
            .start_after_member_edit(id("r"), &edited, &Zone::default(), utc(NOW));
    assert_eq!(format_time(start.unwrap()), "2027-01-06 12:00");
}

#[test]
fn an_unexpired_override_of_a_removed_member_causes_a_warning() {
    let (now, until) = (utc(NOW), utc("2027-01-14 12:00"));
    let mut before = Project::new(WEEKLY);
    before.cover("a+e", now, until, now).unwrap();
    let warning = |members: &str, at: Time| {
        let after = edit(&before, &format!("{START};members={members}"), at);
        after
            .calendar()
            .leftover_overrides_warning(id("r"), &before.calendar(), at)
    };
    assert!(
        warning("c,d", now)
            .unwrap()
            .contains("on call: a (override 1);")
    );
    assert_eq!(warning("c,d", until), None);
    assert_eq!(warning("a,c", now), None);
}

fn member_lists() -> impl Strategy<Value = Vec<&'static str>> {
    proptest::sample::subsequence(vec!["a", "b", "c", "d"], 2..=4).prop_shuffle()
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// The first shift is in the past or the future, at a time that clock changes skip or repeat.
    #[test]
    fn editing_members_keeps_the_turn_and_its_end(
        old in member_lists(),
        new in member_lists(),
        eve in proptest::sample::select(vec!["2027-03-27 20:00", "2027-10-30 20:00"]),
        minutes in 0..600_u64,
        shift in proptest::sample::select(vec!["1h", "8h", "1d", "7d"]),
        is_hidden in any::<bool>(),
    ) {
        let now = utc(eve) + Duration::from_mins(minutes);
        let settings = |members: &[&str]| {
            let members = members.join(",");
            format!("members={members};start=2027-06-06 02:30;shift={shift};tz=Europe/Berlin")
        };
        let mut before = Project::new(&settings(&old));
        let turn = before.calendar().on_duty(id("r"), now);
        if is_hidden {
            before.save("r", &(settings(&old) + ";hours=mon 09:00-17:00;otherwise=e")).unwrap();
            before.cover("f", now, now + SHIFT_MIN, now).unwrap();
        }
        let mut after = edit(&before, &settings(&new), now);
        after.overrides.clear();
        let mut order = old.iter().chain(&old).skip_while(|it| turn.channels != [id(it)]);
        let expected = order.find(|it| new.contains(it)).unwrap_or(&new[0]);
        let duty = after.calendar().on_duty(id("r"), now);
        prop_assert_eq!(duty.channels, [id(expected)]);
        // A skipped hour drops an hourly turn, so one of two members has consecutive turns.
        if shift != "1h" || old.len().min(new.len()) > 2 {
            prop_assert_eq!(duty.next, turn.next);
        }
    }
}
