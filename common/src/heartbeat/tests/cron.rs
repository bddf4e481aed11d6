//! Tests the due times of cron expressions, and the diagnosis of invalid ones.

use proptest::prelude::*;

use super::*;

/// The next `n` due times after `after`.
fn due(expression: &str, time_zone: &str, after: &str, n: usize) -> Vec<String> {
    let cron = Cron::parse(expression, time_zone).unwrap();
    let mut settled = at(after);
    let mut times = Vec::new();
    for _ in 0..n {
        let expected = cron.expected_after(settled).unwrap();
        assert!(expected.opens > settled && expected.opens < expected.at);
        times.push(expected.at.to_rfc3339().replace(":00.000Z", "Z"));
        settled = expected.at;
    }
    times
}

fn parse_error(expression: &str) -> String {
    Cron::parse(expression, "UTC").unwrap_err().to_string()
}

#[test]
fn fields_have_standard_cron_semantics() {
    let from = "2026-11-25T10:00:00Z";
    assert_eq!(
        due("0 2 * * *", "Europe/Berlin", from, 2),
        ["2026-11-26T01:00Z", "2026-11-27T01:00Z"]
    );
    assert_eq!(
        due("*/20 9-17/4 * * MON-FRI", "UTC", from, 3),
        [
            "2026-11-25T13:00Z",
            "2026-11-25T13:20Z",
            "2026-11-25T13:40Z"
        ]
    );
    assert_eq!(
        due("5/30 12 1,15 jan,Dec *", "UTC", from, 3),
        [
            "2026-12-01T12:05Z",
            "2026-12-01T12:35Z",
            "2026-12-15T12:05Z"
        ]
    );
    // Either the day of the month or the weekday must match, or both if one starts with `*`.
    assert_eq!(
        due("0 0 13 * 5", "UTC", from, 3),
        [
            "2026-11-27T00:00Z",
            "2026-12-04T00:00Z",
            "2026-12-11T00:00Z"
        ]
    );
    assert_eq!(due("0 0 */1 * 7", "UTC", from, 1), ["2026-11-29T00:00Z"]);
    assert_eq!(due("0 0 * * 0", "UTC", from, 1), ["2026-11-29T00:00Z"]);
    assert_eq!(
        due("0 0 * * FRI-SUN", "UTC", from, 4),
        [
            "2026-11-27T00:00Z",
            "2026-11-28T00:00Z",
            "2026-11-29T00:00Z",
            "2026-12-04T00:00Z"
        ]
    );
}

#[test]
fn shortcuts_expand_to_expressions() {
    let from = "2026-11-25T10:30:00Z";
    for (name, first) in [
        ("@hourly", "2026-11-25T11:00Z"),
        ("@daily", "2026-11-26T00:00Z"),
        ("@midnight", "2026-11-26T00:00Z"),
        ("@weekly", "2026-11-29T00:00Z"),
        ("@monthly", "2026-12-01T00:00Z"),
        ("@yearly", "2027-01-01T00:00Z"),
        (" @Annually ", "2027-01-01T00:00Z"),
    ] {
        assert_eq!(due(name, "UTC", from, 1), [first], "{name}");
    }
    assert_eq!(
        Cron::parse("@daily", "utc").unwrap().expression(),
        "0 0 * * *"
    );
    assert!(parse_error("@often").contains("@hourly"));
}

#[test]
fn last_day_nth_weekday_and_nearest_weekday_are_supported() {
    assert_eq!(
        due("0 6 L * *", "UTC", "2026-11-01T00:00:00Z", 4),
        [
            "2026-11-30T06:00Z",
            "2026-12-31T06:00Z",
            "2027-01-31T06:00Z",
            "2027-02-28T06:00Z"
        ]
    );
    assert_eq!(
        due("0 6 31 * *", "UTC", "2026-11-01T00:00:00Z", 3),
        [
            "2026-12-31T06:00Z",
            "2027-01-31T06:00Z",
            "2027-03-31T06:00Z"
        ]
    );
    assert_eq!(
        due("0 6 * * 5L", "UTC", "2026-11-28T00:00:00Z", 2),
        ["2026-12-25T06:00Z", "2027-01-29T06:00Z"]
    );
    assert_eq!(
        due("0 6 * * TUE#2", "UTC", "2026-11-28T00:00:00Z", 2),
        ["2026-12-08T06:00Z", "2027-01-12T06:00Z"]
    );
    // The 1st is a Saturday in May 2027, the 31st of October 2027 a Sunday.
    assert_eq!(
        due("0 6 1W 5 *", "UTC", "2027-01-01T00:00:00Z", 1),
        ["2027-05-03T06:00Z"]
    );
    assert_eq!(
        due("0 6 31W 10 *", "UTC", "2027-01-01T00:00:00Z", 1),
        ["2027-10-29T06:00Z"]
    );
}

#[test]
fn leap_days_match_only_in_leap_years() {
    assert_eq!(
        due("0 0 29 2 *", "UTC", "2026-11-25T00:00:00Z", 2),
        ["2028-02-29T00:00Z", "2032-02-29T00:00Z"]
    );
    // 2100 is not a leap year. The second expression also requires a Tuesday.
    assert_eq!(
        due("0 0 29 2 */1", "UTC", "2096-03-01T00:00:00Z", 1),
        ["2104-02-29T00:00Z"]
    );
    let tuesday = Cron::parse("0 0 */29 2 2", "UTC").unwrap();
    let first = tuesday.expected_after(at("2026-02-28T00:00:00Z")).unwrap();
    assert_eq!(first.at, at("2028-02-01T00:00:00Z"));
}

#[test]
fn an_expression_that_never_matches_is_rejected() {
    for never in ["0 0 30 2 *", "0 0 31 2,4,6,9,11 *", "0 0 30 FEB *"] {
        assert!(parse_error(never).contains("never be due"), "{never}");
    }
}

#[test]
fn an_invalid_expression_gets_a_one_line_error() {
    for (bad, why) in [
        ("", "it has 0 fields instead of 5"),
        ("daily", "it has 1 field instead of 5"),
        ("0 0 2 * * *", "it has 6 fields instead of 5"),
        ("60 * * * *", "the minute `60` is not a number from 0 to 59"),
        ("0 24 * * *", "the hour `24`"),
        ("0 0 0 * *", "the day of the month `0`"),
        (
            "0 0 * 13 *",
            "the month `13` is not a name such as JAN or a number",
        ),
        ("0 0 * * 8", "the day of the week `8`"),
        ("H 2 * * *", "`H` is resolved by the job's scheduler"),
        ("0 5-2 * * *", "the hour range `5-2` is reversed"),
        ("*/0 * * * *", "the minute step `0`"),
        ("*/-5 * * * *", "the minute step `-5`"),
        ("1,,2 * * * *", "the minute ``"),
        ("* * * * 1#6", "the number after `#` `6`"),
        ("+5 * * * *", "the minute `+5`"),
    ] {
        let error = parse_error(bad);
        assert!(
            error.contains(why) && !error.contains('\n'),
            "{bad}: {error}"
        );
    }
    let zone = Cron::parse("0 0 * * *", "Europe/Nowhere").unwrap_err();
    assert_eq!(zone, InvalidSchedule::TimeZone("Europe/Nowhere".to_owned()));
}

#[test]
fn a_stored_schedule_keeps_the_name_of_an_unknown_zone_and_uses_utc() {
    let stored = Cron::from_stored("0 2 * * *", "Europe/Nowhere").unwrap();
    assert_eq!(stored.time_zone(), "Europe/Nowhere");
    assert_eq!(stored.times_after(Time::EPOCH, 1), [Time::from_secs(7200)]);
}

#[test]
fn an_invalid_zone_and_expression_are_both_reported() {
    let wrong = |expression: &str, zone: &str| {
        let known = vigilmon_model::monitor::draft::ValidationContext::default();
        let problems = cron(expression, zone).check(&known).unwrap_err();
        let fields = problems.as_slice().iter().map(|one| one.field.clone());
        fields.collect::<Vec<_>>()
    };
    assert_eq!(wrong("0 2 * *", "Europe/Nowhere"), ["cron", "tz"]);
    assert_eq!(wrong("0 2 * * *", "Europe/Nowhere"), ["tz"]);
    assert_eq!(wrong("0 2 * *", "Europe/Berlin"), ["cron"]);
}

#[test]
fn a_window_opens_five_minutes_or_half_the_gap_before() {
    let early = |expression: &str, settled: &str| {
        let cron = Cron::parse(expression, "Europe/Berlin").unwrap();
        let expected = cron.expected_after(at(settled)).unwrap();
        expected.at.since(expected.opens)
    };
    assert_eq!(early("0 2 * * *", "2026-11-25T10:00:00Z"), mins(5));
    assert_eq!(early("*/10 * * * *", "2026-11-25T10:00:00Z"), mins(5));
    assert_eq!(early("*/4 * * * *", "2026-11-25T10:00:00Z"), mins(2));
    assert_eq!(early("* * * * *", "2026-11-25T10:00:00Z"), secs(30));
    assert_eq!(early("0,3 9 * * *", "2026-11-25T07:58:00Z"), secs(90));
    // Across the DST change the gap is still ten minutes, although local times differ by more.
    assert_eq!(early("*/10 * * * *", "2026-03-29T00:55:00Z"), mins(5));
    assert_eq!(early("58 1 * * *", "2026-03-29T00:55:00Z"), mins(5));
}

/// The next due time according to `cronexpr`, an independent parser. Its `L` is wrong in December.
fn oracle(expression: &str, after: Time) -> Option<Time> {
    let crontab = cronexpr::parse_crontab(&format!("{expression} UTC")).unwrap();
    let after = jiff::Timestamp::from_millisecond(after.as_millis()).unwrap();
    let next = crontab.find_next(after).ok()?;
    Some(Time::from_millis(next.timestamp().as_millisecond()))
}

/// Generates a field. `N/step` is omitted for weekdays, because parsers disagree on where that
/// range ends.
fn field(min: u8, max: u8) -> impl Strategy<Value = String> {
    let value = min..=max;
    prop_oneof![
        4 => Just("*".to_owned()),
        2 => value.clone().prop_map(|v| v.to_string()),
        1 => (value.clone(), value.clone())
            .prop_map(|(a, b)| format!("{}-{}", a.min(b), a.max(b))),
        1 => (1..=max).prop_map(|step| format!("*/{step}")),
        1 => (value.clone(), 1..=max).prop_map(move |(a, step)| match max {
            6 => a.to_string(),
            _ => format!("{a}/{step}"),
        }),
        1 => (value.clone(), value).prop_map(|(a, b)| format!("{a},{b}")),
    ]
}

proptest! {
    #[test]
    fn due_times_agree_with_an_independent_cron_parser(
        minute in field(0, 59), hour in field(0, 23), day in field(1, 28),
        month in field(1, 12), weekday in field(0, 6),
        after in 1_700_000_000_i64..1_900_000_000,
    ) {
        let expression = format!("{minute} {hour} {day} {month} {weekday}");
        let after = Time::from_secs(after);
        // Both search from the next minute, but only our parser skips a time whose early window has
        // already opened.
        if let Ok(cron) = Cron::parse(&expression, "UTC") {
            let theirs = oracle(&expression, after);
            let ours = cron.expected_after(after).map(|expected| expected.at);
            let skipped = theirs.is_some_and(|theirs| theirs - mins(5) <= after);
            if !skipped {
                prop_assert!(theirs.is_none() || ours == theirs, "{expression}: {ours:?} {theirs:?}");
            }
        }
    }

    #[test]
    fn arbitrary_input_never_panics(text in "[-0-9A-Za-zä*/,#@?='\" ]{0,30}", after in any::<i64>()) {
        if let Ok(cron) = Cron::parse(&text, "Europe/Berlin") {
            let kept = Cron::parse(cron.expression(), cron.time_zone());
            prop_assert_eq!(kept.as_ref(), Ok(&cron));
            let _ = cron.expected_after(Time::from_millis(after));
        }
    }
}

#[test]
fn an_oversized_step_matches_only_the_first_value() {
    let from = "2026-11-25T10:30:00Z";
    for (input, same) in [
        ("*/60 * * * *", "0 * * * *"),
        ("*/90 * * * *", "0 * * * *"),
        ("*/1440 * * * *", "0 * * * *"),
        ("5/60 * * * *", "5 * * * *"),
        ("0 */24 * * *", "0 0 * * *"),
        ("0 8-18/24 * * *", "0 8 * * *"),
        ("0 2 ? * MON", "0 2 * * MON"),
        ("0 2 1 * ?", "0 2 1 * *"),
    ] {
        assert_eq!(
            due(input, "UTC", from, 3),
            due(same, "UTC", from, 3),
            "{input}"
        );
    }
    assert_eq!(
        Cron::parse("0 2 ? * MON", "UTC").unwrap().expression(),
        "0 2 * * MON"
    );
}

/// Returns why an expression is rejected, and the suggested flags.
fn diagnose(expression: &str) -> (String, String) {
    match Cron::parse(expression, "UTC").unwrap_err() {
        InvalidSchedule::Expression {
            cause, spelling, ..
        } => (
            cause,
            spelling.map(|one| one.to_string()).unwrap_or_default(),
        ),
        error => panic!("{error}"),
    }
}

#[test]
fn a_crontab_line_is_split_into_its_schedule_and_extra_parts() {
    for (line, why, flags) in [
        (
            "15 0 * * * root /usr/local/bin/job",
            "`root /usr/local/bin/job` is a user and a command",
            "--cron '15 0 * * *'",
        ),
        (
            "0 2 * * * /usr/bin/job --all",
            "`/usr/bin/job --all` is a command",
            "--cron '0 2 * * *'",
        ),
        (
            "0 2 * * * python3 /srv/job.py",
            "`python3 /srv/job.py` is a command",
            "--cron '0 2 * * *'",
        ),
        (
            "@daily /usr/bin/job",
            "`/usr/bin/job` is a command",
            "--cron '0 0 * * *'",
        ),
        (
            "0 2 * * * # nightly",
            "`#` starts a comment",
            "--cron '0 2 * * *'",
        ),
        (
            "CRON_TZ=Europe/Berlin 0 2 * * *",
            "`CRON_TZ=` sets a time zone",
            "--cron '0 2 * * *' --tz Europe/Berlin",
        ),
        (
            "TZ=\"Asia/Tokyo\" @hourly",
            "`TZ=` sets a time zone",
            "--cron '0 * * * *' --tz Asia/Tokyo",
        ),
        ("@every 5m", "`@every` specifies an interval", "--every 5m"),
        (
            "'0 2 * * *'",
            "it must not include quotes",
            "--cron '0 2 * * *'",
        ),
    ] {
        assert_eq!(diagnose(line), (why.to_owned(), flags.to_owned()), "{line}");
    }
}

#[test]
fn seconds_and_year_fields_are_identified() {
    let seconds = "it has 6 fields instead of 5: the first field is seconds";
    let years = "it has 6 fields instead of 5: the last field is the year";
    for (input, why, flags) in [
        ("0 0 12 ? * MON-FRI", seconds, "--cron '0 12 * * MON-FRI'"),
        ("0 30 2 * * *", seconds, "--cron '30 2 * * *'"),
        ("0 10 * * ? *", years, "--cron '0 10 * * *'"),
        ("0 10 ? * MON 2027", years, "--cron '0 10 * * MON'"),
        (
            "0 0 12 1 1 ? 2027",
            "it has 7 fields instead of 5: the first field is seconds and the last is the year",
            "--cron '0 12 1 1 *'",
        ),
    ] {
        assert_eq!(
            diagnose(input),
            (why.to_owned(), flags.to_owned()),
            "{input}"
        );
    }
}

#[test]
fn six_ambiguous_fields_get_two_suggestions() {
    let why =
        "it has 6 fields instead of 5: either the last `*` is extra or the first field is seconds";
    for (input, flags) in [
        ("0 2 * * * *", "--cron '0 2 * * *', or --cron '2 * * * *'"),
        ("*/10 * * * * *", "--cron '*/10 * * * *', or --every 10s"),
        (
            "TZ=Asia/Tokyo 0 2 * * * *",
            "--cron '0 2 * * *' --tz Asia/Tokyo, or --cron '2 * * * *' --tz Asia/Tokyo",
        ),
    ] {
        let (cause, suggestion) = diagnose(input);
        assert!(cause.ends_with(why), "{input}: {cause}");
        assert_eq!(suggestion, flags, "{input}");
    }
}

#[test]
fn crontabs_and_foreign_syntax_are_diagnosed() {
    for (input, why, flags) in [
        (
            "# every night\n0 2 * * *\n",
            "`#` starts a comment",
            "--cron '0 2 * * *'",
        ),
        ("#0 2 * * *", "`#` starts a comment", "--cron '0 2 * * *'"),
        (
            "CRON_TZ=Europe/Berlin\n0 2 * * *",
            "`CRON_TZ=` sets a time zone",
            "--cron '0 2 * * *' --tz Europe/Berlin",
        ),
        (
            "0 2 * * *\n0 3 * * *",
            "it has multiple lines, and each schedule needs its own heartbeat",
            "--cron '0 2 * * *'",
        ),
        (
            "cron(0 2 * * ? *)",
            "`cron(…)` is Amazon EventBridge syntax",
            "--cron '0 2 * * *'",
        ),
        (
            "rate(5 minutes)",
            "`rate(…)` specifies an interval",
            "--every 5m",
        ),
        (
            "OnCalendar=*-*-* 02:00:00",
            "`OnCalendar=` is systemd timer syntax",
            "--cron '0 2 * * *'",
        ),
        (
            "@reboot",
            "`@reboot` has no fixed time, so a ping would never be due",
            "",
        ),
        (
            "0~30 2 * * *",
            "the minute `0~30` is chosen at random by the job's scheduler: specify the start of \
             the range and a grace period that covers the rest",
            "--cron '0 2 * * *'",
        ),
    ] {
        assert_eq!(
            diagnose(input),
            (why.to_owned(), flags.to_owned()),
            "{input}"
        );
    }
    let (why, _) = diagnose(&format!("0 2 * * * /bin/job {}", "x".repeat(100)));
    assert!(why.contains("xx…` is a command"), "{why}");
}

#[test]
fn a_reversed_range_is_suggested_as_two_ranges() {
    for (input, flags) in [
        ("0 22-6 * * *", "--cron '0 22-23,0-6 * * *'"),
        ("0 22-0 * * *", "--cron '0 22-23,0 * * *'"),
        ("0 20-6/4 * * *", "--cron '0 0,4,20 * * *'"),
        ("0 2 * * fri-mon", "--cron '0 2 * * FRI-SAT,SUN-MON'"),
        ("0 2 * * 7-2", "--cron '0 2 * * 0-2'"),
        ("0 2 * nov-jan,6 *", "--cron '0 2 * NOV-DEC,JAN,6 *'"),
        ("0 22-6 * * * root /bin/job", "--cron '0 22-23,0-6 * * *'"),
    ] {
        let (why, suggestion) = diagnose(input);
        assert_eq!(suggestion, flags, "{input}");
        assert!(why.contains("is reversed"), "{input}: {why}");
    }
}

#[test]
fn an_unfixable_expression_lists_all_errors_without_a_suggestion() {
    let (why, flags) = diagnose("0 25 * * * root /bin/job");
    assert!(why.contains("a user and a command; the hour `25`"), "{why}");
    assert_eq!(flags, "");
    assert_eq!(diagnose("@reboot /bin/job").1, "");
    assert_eq!(diagnose("@every now").1, "");
}

#[test]
fn a_suggestion_is_formatted_as_flags_keys_and_form_fields() {
    let known = vigilmon_model::monitor::draft::ValidationContext::default();
    let remedy = |expression: &str| {
        let problems = cron(expression, "UTC").check(&known).unwrap_err();
        problems.as_slice()[0].remedy.clone()
    };
    let spellings = |remedy: &str| {
        let spelling = SuggestedSchedule::of_remedy(remedy).unwrap();
        (spelling.keys(), spelling.fields())
    };
    let line = remedy("CRON_TZ=Europe/Berlin 0 2 * * * root /bin/job");
    assert_eq!(line, "use --cron '0 2 * * *' --tz Europe/Berlin");
    let keys = "`cron: '0 2 * * *'` and `tz: Europe/Berlin`";
    let fields = "0 2 * * * with the time zone Europe/Berlin";
    assert_eq!(spellings(&line), (keys.to_owned(), fields.to_owned()));
    let either = remedy("0 2 * * * *");
    let keys = "`cron: '0 2 * * *'`, or `cron: '2 * * * *'`";
    let fields = "0 2 * * *, or 2 * * * *";
    assert_eq!(spellings(&either), (keys.to_owned(), fields.to_owned()));
    let every = remedy("@every 5m");
    assert_eq!(
        spellings(&every),
        ("`every: 5m`".to_owned(), "an interval of 5m".to_owned())
    );
    assert_eq!(SuggestedSchedule::of_remedy(&remedy("never")), None);
}

#[test]
fn the_preview_includes_an_imminent_due_time() {
    let cron = Cron::parse("0 2 * * *", "UTC").unwrap();
    let times = cron.times_after(at("2026-11-25T01:59:00Z"), 2);
    assert_eq!(
        times,
        [at("2026-11-25T02:00:00Z"), at("2026-11-26T02:00:00Z")]
    );
    let times = cron.times_after(at("2026-11-25T02:00:00Z"), 1);
    assert_eq!(times, [at("2026-11-26T02:00:00Z")]);
    let minutes = Cron::parse("* * * * *", "UTC").unwrap();
    let times = minutes.times_after(at("2026-11-25T02:00:10Z"), 2);
    assert_eq!(
        times,
        [at("2026-11-25T02:01:00Z"), at("2026-11-25T02:02:00Z")]
    );
}
