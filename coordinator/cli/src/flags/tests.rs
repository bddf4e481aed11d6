use std::time::Duration;

use super::*;

/// Parses command-line arguments into flags.
fn try_flags<M: FromFlags>(args: &[&str]) -> Result<Flags<M>, clap::Error> {
    let command = Flags::<M>::augment_args(Command::new("add").no_binary_name(true));
    Flags::from_arg_matches(&command.try_get_matches_from(args)?)
}

fn read<M: FromFlags>(args: &[&str], empty: EmptyText) -> ParsedFlags<M> {
    try_flags(args).unwrap().read(M::default(), empty)
}

fn http(spec: &v1::MonitorSpec) -> &v1::HttpSpec {
    match &spec.kind {
        Some(v1::monitor_spec::Kind::Http(http)) => http,
        Some(v1::monitor_spec::Kind::Check(_)) | None => panic!("expected an HTTP monitor"),
    }
}

#[test]
fn the_update_mask_lists_only_specified_flags() {
    let args = ["--expect-status", "2xx", "--failures", "2"];
    let parsed = read::<v1::MonitorSpec>(&args, EmptyText::Kept);
    assert!(parsed.errors.is_empty());
    assert_eq!(parsed.mask, ["spec.failures", "spec.http.expect_status"]);
    let args = ["--every", "25h", "--post-only=false", "--notify", ""];
    let parsed = read::<v1::HeartbeatSpec>(&args, EmptyText::Clears);
    assert!(parsed.errors.is_empty());
    assert_eq!(parsed.mask, ["spec.every", "spec.post_only", "spec.notify"]);
    assert!(parsed.message.notify.is_empty());
}

#[test]
fn a_shared_flag_sets_the_field_of_the_selected_type() {
    let mask = |args: &[&str]| read::<v1::MonitorSpec>(args, EmptyText::Kept).mask;
    let latency = ["--max-latency", "2s"];
    let of = |kind: [&'static str; 2]| mask(&[&latency[..], &kind].concat());
    assert_eq!(
        of(["--http", "https://example.com"]),
        ["spec.http.url", "spec.http.max_latency"]
    );
    assert_eq!(
        of(["--tcp", "db:5432"]),
        ["spec.check.tcp.address", "spec.check.max_latency"]
    );
    // Without a type flag, the existing message determines the check type.
    let flags = try_flags::<v1::MonitorSpec>(&latency).unwrap();
    let tls = of_kind::<v1::MonitorSpec>("tls").unwrap();
    let parsed = flags.read(tls, EmptyText::Clears);
    assert_eq!(parsed.mask, ["spec.check.max_latency"]);
    assert!(flags.has_type_specific_flag() && flags.kind().is_none());
    assert!(of_kind::<v1::MonitorSpec>("telepathy").is_none());
}

#[test]
fn a_flag_of_another_type_is_reported_with_all_other_errors() {
    let args = [
        "--tcp",
        "db:5432",
        "--method",
        "GET",
        "--service",
        "a",
        "--label",
        "b",
    ];
    let parsed = read::<v1::MonitorSpec>(&args, EmptyText::Kept);
    let failure = parsed.errors.or(()).unwrap_err();
    let expected = [
        "--label: `b` has no `=`",
        "--method: not an option of a TCP check",
        "--service: not an option of a TCP check",
    ];
    assert_eq!(failure.messages, expected);
    assert_eq!(failure.remedies[1], "remove it; it applies only to --http");
}

#[test]
fn a_flag_of_another_check_type_suggests_its_equivalent() {
    #[rustfmt::skip] // one case per row
    let cases = [
        (["--postgres", "db", "--expect=1"], "use --expect-value instead"),
        (["--ws", "ws://chat", "--contains=a"], "use --expect instead"),
        (["--redis", "db", "--over-tls"], "remove it, and enable TLS in the URL"),
    ];
    for (args, remedy) in cases {
        let parsed = read::<v1::MonitorSpec>(&args, EmptyText::Kept);
        assert_eq!(parsed.errors.or(()).unwrap_err().remedies, [remedy]);
    }
}

/// clap defines each flag once, even if several check types share it.
#[test]
fn types_that_share_a_flag_parse_it_identically() {
    for (key, flag) in flags::<v1::MonitorSpec>() {
        for kind in kinds::<v1::MonitorSpec>() {
            let Some(other) = kind.key(flag.id()) else {
                continue;
            };
            let is_same =
                std::mem::discriminant(&key.value) == std::mem::discriminant(&other.value);
            assert!(is_same, "{} of {}", flag.name(), kind.name);
            let help = other.flag.as_ref().map(|flag| flag.help);
            assert_eq!(help, Some(flag.help), "{}", flag.name());
        }
    }
}

#[test]
fn an_empty_string_clears_a_list_in_an_edit() {
    let args = ["--contains", "", "--json", "", "--json", "$.a == 1"];
    let parsed = read::<v1::MonitorSpec>(&args, EmptyText::Clears);
    let http = http(&parsed.message);
    assert!(http.contains.is_empty());
    assert_eq!(
        http.json.len(),
        2,
        "an empty value among others is kept, so that validation rejects it"
    );
    assert_eq!(parsed.mask, ["spec.http.contains", "spec.http.json"]);
}

#[test]
fn a_route_skips_empty_strings() {
    let args = ["--severity", "", "--to", "a,,b", "--then", "5m=ops"];
    let parsed = read::<v1::Route>(&args, EmptyText::Skipped);
    assert_eq!(parsed.mask, ["severities", "to", "then"]);
    assert!(parsed.message.severities.is_empty() && parsed.message.then.len() == 1);
    assert_eq!(parsed.message.to, ["a", "b"]);
}

#[test]
fn status_page_entries_are_comma_separated() {
    let args = [
        "--title",
        "Acme",
        "--monitors",
        "Core/api=Public API,shop",
        "--language",
        "DE",
        "--accent",
        "",
    ];
    let parsed = read::<v1::StatusPage>(&args, EmptyText::Clears);
    assert!(parsed.errors.is_empty());
    assert_eq!(parsed.mask, ["title", "monitors", "accent", "language"]);
    assert_eq!(
        parsed.message.monitors,
        ["Core/api=Public API".to_owned(), "shop".to_owned()]
    );
    assert_eq!(parsed.message.language(), v1::Language::De);
    let invalid = ["--language", "it", "--logo", "missing.png"];
    let failure = read::<v1::StatusPage>(&invalid, EmptyText::Kept).errors;
    let messages = failure.or(()).unwrap_err().messages;
    assert!(
        messages[0].starts_with("--logo: missing.png cannot be read: "),
        "{messages:?}"
    );
    assert_eq!(messages[1..], ["--language: `it` is not a valid language"]);
}

#[test]
fn secrets_are_not_printed() {
    let flags = try_flags::<v1::MonitorSpec>(&["--bearer", "hunter2"]).unwrap();
    assert!(!format!("{flags:?}").contains("hunter2"));
}

#[test]
fn a_label_is_a_key_value_pair() {
    assert_eq!(labels(&["a=b=c".to_owned()]).unwrap()["a"], "b=c");
    let bad = ["ab", "c=d", "ef"].map(str::to_owned);
    let failure = labels(&bad).unwrap_err();
    assert_eq!((failure.code, failure.messages.len()), (2, 2));
}

#[test]
fn an_escalation_step_has_a_delay_and_channels() {
    let read = step("--then", "1h30m=ops, on-call").unwrap();
    let after = convert::duration(Duration::from_secs(5_400));
    assert_eq!(read.after, Some(after));
    assert_eq!(read.to, ["ops", "on-call"]);
    for invalid in ["5m", "soon=ops", "=ops"] {
        let failure = step("--then", invalid).unwrap_err();
        assert_eq!(failure.code, exit::USAGE, "{invalid}");
    }
}

#[test]
fn all_parse_errors_are_reported_together() {
    let args = [
        ["--severity", "foo"],
        ["--label", "bad"],
        ["--header", "a"],
        ["--header", "b"],
        ["--basic", "nobody"],
    ];
    let parsed = read::<v1::MonitorSpec>(&args.concat(), EmptyText::Kept);
    let failure = parsed.errors.or(()).unwrap_err();
    assert_eq!(failure.code, 1);
    let flags = failure.messages.iter();
    let flags: Vec<&str> = flags
        .filter_map(|message| Some(message.split_once(':')?.0))
        .collect();
    assert_eq!(
        flags,
        ["--severity", "--label", "--header", "--header", "--basic"]
    );
}

#[test]
fn a_boolean_flag_does_not_consume_the_next_argument() {
    let read = |args: &[&str]| {
        let command = Command::new("add")
            .no_binary_name(true)
            .arg(Arg::new("name"));
        let command = Flags::<v1::HeartbeatSpec>::augment_args(command);
        let matches = command.try_get_matches_from(args)?;
        let parsed = Flags::<v1::HeartbeatSpec>::from_arg_matches(&matches)?
            .read(Default::default(), EmptyText::Kept);
        let spec: v1::HeartbeatSpec = parsed.message;
        let name = matches.get_one::<String>("name").cloned();
        let values = (spec.alarm_before_first_ping, spec.post_only);
        Ok::<_, clap::Error>((name.unwrap(), parsed.mask.len(), values))
    };
    let both = read(&["--alarm-before-first-ping", "--post-only", "nightly"]);
    assert_eq!(both.unwrap(), ("nightly".to_owned(), 2, (true, true)));
    let off = read(&["--post-only=false", "nightly"]);
    assert_eq!(off.unwrap(), ("nightly".to_owned(), 1, (false, false)));
    assert!(read(&["nightly", "--post-only", "false"]).is_err());
}

#[test]
fn cron_expression_and_time_zone_change_independently() {
    let stored =
        read::<v1::HeartbeatSpec>(&["--cron", "0 2 * * *", "--tz", "UTC"], EmptyText::Kept);
    let edit = |args: &[&str]| {
        let flags = try_flags::<v1::HeartbeatSpec>(args).unwrap();
        let parsed = flags.read(stored.message.clone(), EmptyText::Clears);
        let Some(v1::heartbeat_spec::Schedule::Cron(cron)) = parsed.message.schedule else {
            panic!("expected a cron schedule");
        };
        (parsed.mask, cron.expression, cron.time_zone)
    };
    let (mask, expression, zone) = edit(&["--cron", "@daily"]);
    assert_eq!(mask, ["spec.cron.expression"]);
    assert_eq!((expression.as_str(), zone.as_str()), ("@daily", "UTC"));
    let (mask, expression, zone) = edit(&["--tz", "Europe/Berlin"]);
    assert_eq!(mask, ["spec.cron.time_zone"]);
    assert_eq!(
        (expression.as_str(), zone.as_str()),
        ("0 2 * * *", "Europe/Berlin")
    );
}

#[test]
fn tcp_check_strings_may_start_with_a_hyphen() {
    let args = ["--send", "-x", "--expect", "-ERR", "--tcp", "cache:6379"];
    let flags = try_flags::<v1::MonitorSpec>(&args).unwrap();
    assert_eq!(flags.text("send"), Some("-x"));
    assert_eq!(flags.text("expect"), Some("-ERR"));
    assert_eq!(flags.text("tcp"), Some("cache:6379"));
}

fn help_of<M: FromFlags>(command: &'static str) -> String {
    let command = Command::new(command).term_width(usize::MAX);
    Flags::<M>::augment_args(command).render_help().to_string()
}

#[test]
fn help_groups_flags_by_check_type() {
    let help = help_of::<v1::MonitorSpec>("add");
    let heading_of = |flag: &str| {
        let (before, _) = help.split_once(&format!("  {flag} <")).unwrap();
        before
            .lines()
            .rfind(|line| line.ends_with(':') && !line.starts_with(' '))
            .unwrap()
    };
    assert_eq!(heading_of("--every"), "Options:");
    assert_eq!(heading_of("--max-latency"), "Latency and network options:");
    assert_eq!(heading_of("--http"), "Options for HTTP checks:");
    assert_eq!(heading_of("--expect-status"), "Options for HTTP checks:");
    assert_eq!(heading_of("--rcode"), "Options for DNS checks:");
    assert_eq!(heading_of("--tls-ca"), "TLS options:");
}

#[test]
fn help_shows_defaults_except_for_an_edit() {
    let add = help_of::<v1::MonitorSpec>("add");
    assert!(
        add.contains("[default: 2xx]") && add.contains("[default: 30s]"),
        "{add}"
    );
    let edit = help_of::<v1::MonitorSpec>("edit");
    assert!(!edit.contains("[default:"), "{edit}");
}

#[test]
fn interval_is_an_alias_of_every() {
    let every = read::<v1::MonitorSpec>(&["--every", "1m"], EmptyText::Kept);
    let interval = read::<v1::MonitorSpec>(&["--interval", "1m"], EmptyText::Kept);
    assert_eq!(
        (interval.message, interval.mask),
        (every.message, every.mask)
    );
    let heartbeat = read::<v1::HeartbeatSpec>(&["--interval", "25h"], EmptyText::Kept);
    assert_eq!(heartbeat.mask, ["spec.every"]);
}
