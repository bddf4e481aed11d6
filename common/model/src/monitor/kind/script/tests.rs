use super::*;
use crate::monitor::{Kind, MonitorDraft, MovedSecrets, ValidationContext};
use crate::outcome::{Outcome, OutcomeKind, REASON_TEXT_MAX};
use crate::result::EXCERPT_MAX;

const SECOND: Duration = Duration::from_secs(1);

fn draft(name: &str, params: &[(&str, &str)]) -> ScriptDraft {
    let params = params
        .iter()
        .map(|&(key, value)| (key.into(), value.into()));
    ScriptDraft {
        name: Some(name.to_owned()),
        params: params.collect(),
        ..ScriptDraft::default()
    }
}

fn spec(change: impl FnOnce(&mut ScriptDraft)) -> ScriptSpec {
    let mut draft = draft("disk", &[]);
    change(&mut draft);
    draft.check(None).unwrap()
}

/// The outcome and the excerpt of a run that took one second.
fn run(spec: &ScriptSpec, exit: Exit, stdout: &[u8], stderr: &[u8]) -> (Outcome, String) {
    let [stdout, stderr] = [stdout, stderr].map(|bytes| {
        let mut output = Output::default();
        bytes.chunks(1000).for_each(|chunk| output.push(chunk));
        output
    });
    let (outcome, observation) = spec.evaluate(exit, SECOND, &stdout, &stderr);
    (outcome, observation.unwrap_or_default().body_excerpt)
}

#[test]
fn a_name_is_a_plain_file_name() {
    for valid in ["disk", "0", "Check_disk-2.js", &"a".repeat(64)] {
        assert_eq!(draft(valid, &[]).check(None).unwrap().name(), valid);
    }
    let long = "a".repeat(65);
    for invalid in ["", ".", "..", "-x", "a/b", "a b", "a\0", "é", &long] {
        assert!(draft(invalid, &[]).check(None).is_err(), "{invalid}");
    }
}

#[test]
fn parameters_are_limited_and_become_prefixed_variables() {
    let long = "x".repeat(VALUE_MAX + 1);
    for invalid in [("A", ""), ("1", ""), ("a=b", ""), ("a", "\0"), ("a", &long)] {
        assert!(draft("a", &[invalid]).check(None).is_err(), "{invalid:?}");
    }
    let mut many = draft("a", &[]);
    many.params = (0..=PARAMS_MAX)
        .map(|n| (format!("p{n}"), String::new()))
        .collect();
    assert!(many.check(None).is_err());

    let spec = draft("a", &[("path_2", " a,b=c")]).check(None).unwrap();
    let variables = spec.environment(&"lab".parse().unwrap(), Duration::from_millis(1001));
    let variables: Vec<_> = variables.iter().map(|(k, v)| format!("{k}={v}")).collect();
    let expected = ["CHECK_REGION=lab", "CHECK_TIMEOUT=2", "PARAM_PATH_2= a,b=c"];
    assert_eq!(variables, expected);
}

#[test]
fn exit_codes_follow_the_nagios_convention_only_on_request() {
    for (exit, plain, nagios) in [
        (Exit::Code(0), "up", "up"),
        (
            Exit::Code(1),
            "down script_failed",
            "degraded script_warning",
        ),
        (Exit::Code(2), "down script_failed", "down script_failed"),
        (
            Exit::Code(3),
            "down script_failed",
            "inconclusive script_unknown",
        ),
        (Exit::Signal(1), "down script_failed", "down script_failed"),
        (Exit::Timeout(SECOND), "down timeout", "down timeout"),
    ] {
        for (is_nagios, expected) in [(false, plain), (true, nagios)] {
            let (outcome, _) = run(&spec(|it| it.nagios = is_nagios), exit, b"", b"");
            let code = outcome.reason().map_or("", |it| it.code.as_str());
            assert_eq!(format!("{} {code}", outcome.kind()).trim(), expected);
        }
    }
}

#[test]
fn the_latency_limit_applies_to_a_success_and_to_a_warning() {
    let limited = spec(|it| {
        it.nagios = true;
        it.options.max_latency = Some(SECOND / 2);
    });
    for (code, expected) in [(0, "latency"), (1, "latency"), (2, "script_failed")] {
        let (outcome, _) = run(&limited, Exit::Code(code), b"", b"");
        assert_eq!(outcome.kind(), OutcomeKind::Down);
        assert_eq!(outcome.reason().unwrap().code.as_str(), expected);
    }
}

#[test]
fn the_reason_is_the_first_printable_line_and_the_last_line_of_stderr() {
    let cases: [(bool, &[u8], &[u8], &str); 11] = [
        (false, b"\n \r\na | b\nc", b"d", "a | b; d"),
        (false, b"", b"Traceback\n x\nError\n \n", "Traceback; Error"),
        (true, b"", b"Traceback\n x\nError\n", "Traceback; Error"),
        (true, b"CRITICAL\n", b"noise\n", "CRITICAL"),
        (false, b"", b"error\n", "error"),
        (false, b"error\n", b"error\n", "error"),
        (true, b"DISK CRITICAL| /=1MB\n", b"", "DISK CRITICAL"),
        (true, b"|a=1\n", b"\nerror\n", "error"),
        (false, b"\x1b[1;31mred\x1b(B\x1b[m\0\n", b"", "red"),
        (false, b"\x1b]8;;u\x1b\\link\x1b]8;;\x07", b"", "link"),
        (false, b"a\xff\rb", b"", "a\u{fffd}"),
    ];
    for (nagios, stdout, stderr, line) in cases {
        let (outcome, _) = run(
            &spec(|it| it.nagios = nagios),
            Exit::Code(2),
            stdout,
            stderr,
        );
        assert_eq!(
            outcome.reason().unwrap().text,
            format!("exit code 2: {line}")
        );
    }
}

#[test]
fn both_lines_fit_into_the_reason() {
    let plain = spec(|_| {});
    let (long, other) = ("é".repeat(400), "ü".repeat(400));
    for (first, last, start, middle) in [
        (long.as_str(), "error", "é", "é…; error"),
        ("start", other.as_str(), "start", "start; ü"),
        (long.as_str(), other.as_str(), "é", "é…; ü"),
    ] {
        let (outcome, _) = run(&plain, Exit::Code(1), first.as_bytes(), last.as_bytes());
        let text = &outcome.reason().unwrap().text;
        assert!(text.starts_with(&format!("exit code 1: {start}")), "{text}");
        assert!(text.contains(middle), "{text}");
        assert!(text.len() >= REASON_TEXT_MAX - 1, "{text}");
    }
}

#[test]
fn an_encoded_password_is_masked_in_stderr() {
    let spec = spec(|it| it.password = Some("hunter/2".into()));
    for (stderr, shown) in [
        ("?p=hunter%2F2", "?p=…"),
        (r#""hunter\/2""#, r#""…""#),
        // `al:hunter/2`, `ann:hunter/2` and `anna:hunter/2`
        ("Basic YWw6aHVudGVyLzI=", "Basic YWw6…="),
        ("Basic YW5uOmh1bnRlci8y", "Basic YW5uOm…"),
        ("Basic YW5uYTpodW50ZXIvMg==", "Basic YW5uYTp…=="),
    ] {
        let (outcome, excerpt) = run(&spec, Exit::Code(1), b"a", stderr.as_bytes());
        let text = &outcome.reason().unwrap().text;
        assert_eq!(*text, format!("exit code 1: a; {shown}"));
        assert_eq!(excerpt, format!("a\n{shown}"));
    }
}

#[test]
fn the_excerpt_is_the_end_of_the_output() {
    let stdout = format!("first\n{}last\n", "é\n".repeat(100_000));
    let (outcome, excerpt) = run(&spec(|_| {}), Exit::Code(1), stdout.as_bytes(), b"error\n");
    assert_eq!(outcome.reason().unwrap().text, "exit code 1: first; error");
    assert!(excerpt.len() <= EXCERPT_MAX && excerpt.ends_with("é\nlast\nerror"));
}

#[test]
fn no_part_of_the_password_survives_truncation() {
    let password = format!("Q{}|Q", "Z".repeat(200));
    let spec = spec(|it| {
        it.nagios = true;
        it.password = Some(password.as_str().into());
    });
    for stdout in [
        password.repeat(100),
        format!("{}{password}", "x".repeat(280)),
        format!("{password}{}", "x".repeat(1000)),
        format!("{}{}", " ".repeat(8100), password.repeat(100)),
        password.replace('|', "\u{1b}[0m|"),
    ] {
        let (outcome, excerpt) = run(&spec, Exit::Code(2), stdout.as_bytes(), b"");
        let (from_stderr, _) = run(&spec, Exit::Code(2), b"", format!("a\n{stdout}").as_bytes());
        let [first, last] = [&outcome, &from_stderr].map(|it| &it.reason().unwrap().text);
        let shown = format!("{first} {last} {excerpt}");
        assert!(!shown.contains(['Q', 'Z']), "{shown}");
    }
}

#[test]
fn the_name_and_every_parameter_determine_who_receives_the_password() {
    let kind = |name, params| Kind::Script(Box::new(draft(name, params).check(None).unwrap()));
    let stored = kind("login", &[("a", "1")]);
    for (updated, is_moved) in [
        (kind("login", &[("a", "1")]), false),
        (kind("Login", &[("a", "1")]), true),
        (kind("login", &[("a", "2")]), true),
        (kind("login", &[("a", "1"), ("b", "")]), true),
        (kind("login", &[]), true),
    ] {
        let moved = MovedSecrets::find(&stored, &updated, vec!["password"]);
        assert_eq!(moved.is_some(), is_moved, "{updated:?}");
    }
}

#[test]
fn only_a_saved_monitor_must_list_regions() {
    let regions = ["lab".parse().unwrap()];
    let known = ValidationContext {
        regions: Some(&regions),
        ..ValidationContext::default()
    };
    let mut monitor = MonitorDraft {
        name: Some("disk".to_owned()),
        kind: Some(draft("disk", &[]).into()),
        ..MonitorDraft::default()
    };
    assert!(monitor.check(&known).is_ok() && monitor.check_to_save(&known).is_err());
    monitor.regions = Some(vec!["lab".to_owned()]);
    assert!(monitor.check_to_save(&known).is_ok());
}
