use proptest::prelude::*;

use super::*;

fn signal(query: &str) -> Option<Signal> {
    Report::of_query(query).signal
}

fn warnings(query: &str) -> Vec<String> {
    let unclear = Report::of_query(query).unclear;
    unclear.iter().map(ToString::to_string).collect()
}

const FORM: &str = "application/x-www-form-urlencoded";

#[test]
fn queries_of_other_services_keep_their_meaning() {
    for (query, expected) in [
        // Uptime Kuma, whose older URLs use `true`
        ("status=up&msg=OK&ping=", Some(Signal::Success)),
        ("status=true&msg=OK&ping=", Some(Signal::Success)),
        ("status=down&msg=disk%20full&ping=12", Some(Signal::Fail)),
        // Cronitor
        ("state=run&series=a1", Some(Signal::Start)),
        (
            "state=complete&metric=count:7&metric=error_count:0",
            Some(Signal::Success),
        ),
        ("state=complete&status_code=0", Some(Signal::Exit(0))),
        ("state=fail&status_code=3&message=no", Some(Signal::Exit(3))),
        ("state=ok", Some(Signal::Success)),
        // Dead Man's Snitch
        ("m=took+4s", None),
        ("s=0", Some(Signal::Exit(0))),
        ("s=&m=fine", None),
        ("s=127", Some(Signal::Exit(127))),
        // Sentry
        (
            "status=in_progress&check_in_id=83a7c03e",
            Some(Signal::Start),
        ),
        ("status=error&environment=production", Some(Signal::Fail)),
    ] {
        let report = Report::of_query(query);
        assert_eq!(report.signal, expected, "{query}");
        assert_eq!(report.unclear, [], "{query}");
    }
}

#[test]
fn case_whitespace_and_paste_artifacts_are_ignored() {
    for query in [
        "STATUS=Down",
        "status=%20down%0D%0A",
        "status=%22down%22",
        "msg=x&amp;status=down",
        "status=down%C2%A0",
        "success=False",
        "success=0",
        "success=no",
        "exit_code=+1+",
    ] {
        let signal = signal(query).unwrap_or(Signal::Log);
        assert!(signal.is_failure(), "{query}: {signal}");
    }
    assert_eq!(signal("success=True"), Some(Signal::Success));
    assert_eq!(signal("success=1"), Some(Signal::Success));
}

#[test]
fn every_nonzero_exit_code_is_a_failure() {
    for (code, expected) in [
        ("0", Signal::Exit(0)),
        ("255", Signal::Exit(255)),
        ("256", Signal::Fail),
        ("-9", Signal::Fail),
        ("3221225786", Signal::Fail),
    ] {
        assert_eq!(
            signal(&format!("exit_code={code}")),
            Some(expected),
            "{code}"
        );
    }
}

#[test]
fn the_worst_of_several_parameters_wins() {
    assert_eq!(signal("status=up&exit_code=2"), Some(Signal::Exit(2)));
    assert_eq!(signal("exit_code=2&status=down"), Some(Signal::Exit(2)));
    assert_eq!(signal("status=down&exit_code=0"), Some(Signal::Fail));
    assert_eq!(signal("success=false&status=up"), Some(Signal::Fail));
    assert_eq!(signal("state=run&exit_code=0"), Some(Signal::Start));
}

#[test]
fn an_invalid_value_is_reported_once_with_the_valid_ones() {
    let state = "counted unrecognized status as a failure: use up, down or start";
    assert_eq!(warnings("status=purple&status=green"), [state]);
    // A number is ambiguous: 1 means failure as an exit code, but success as a boolean.
    assert_eq!(warnings("status=1"), [state]);
    assert_eq!(
        warnings("exit_code=many&success=perhaps"),
        [
            "counted unrecognized exit_code as a failure: use an integer",
            "counted unrecognized success as a failure: use true or false"
        ]
    );
    for nothing in [
        "",
        "rid=&msg=",
        "s=",
        "colour=purple",
        "ping=fast&duration=x",
    ] {
        assert_eq!(Report::of_query(nothing), Report::default(), "{nothing}");
    }
}

#[test]
fn only_a_value_that_may_mean_a_failure_is_unrecognized() {
    let first = Report::of_query("status=Cancelled&exit_code=KILL").unrecognized;
    assert_eq!(first.as_deref(), Some("status=Cancelled"));
    let harmless = HARMLESS_VALUES.map(|it| format!("status={}", it.to_uppercase()));
    let others = ["s=newsletter", "exit_code=ok", "success=done"];
    for text in harmless.iter().map(String::as_str).chain(others) {
        assert_eq!(Report::of_query(text), Report::default(), "{text}");
        let body = Report::of_body(FORM, text.as_bytes());
        assert_eq!(body, Report::default(), "{text}");
    }
    for text in [
        "status=firing",
        "state=Alerting",
        "state=ready",
        "success=42",
    ] {
        assert!(Report::of_query(text).unrecognized.is_some(), "{text}");
        let body = Report::of_body(FORM, text.as_bytes());
        assert_eq!(body, Report::default(), "{text}");
    }
}

#[test]
fn a_result_is_read_from_any_body_whatever_its_content_type() {
    let (failure, success) = (Ok(Signal::Fail), Ok(Signal::Success));
    for (body, expected) in [
        (r#"{"status": "timed-out"}"#, Err("status=timed-out")),
        (r#"{"status": 500}"#, Err("status=500")),
        (r#"{"success": -1}"#, Err("success=-1")),
        (r#"{"exit_code": "SIGKILL"}"#, Err("exit_code=SIGKILL")),
        (r#"{"status": "ok then=no"}"#, Err("status=ok then=no")),
        (r#"{"status": "failed", "msg": "no "shop""}"#, failure),
        (r#"{"msg": "no [a] "b"", "status": "failed"}"#, failure),
        (r#"{"a": "b"c", "status": "failed", "d": "e"f"}"#, failure),
        (r#"{"status": "ok", "msg": "a "b", state: odd"}"#, success),
        (r#"{"status": "fail",}"#, failure),
        (r#"{"status": "fai"#, Err("status=fai")),
        (r#"{\"status\":\"failed\"}"#, failure),
        ("{'job': 'a', 'Status': 'failed'}", failure),
        ("{'error': '[Errno 2] a', 'status': 'failed'}", failure),
        ("{'status': 'done in part'}", Err("status=done in part")),
        ("{'success': True, 'exit_code': null}", success),
        ("{“status”: “failed”}", failure),
        ("'{status:failed}'", failure),
        ("{\r\n  exit_code: 3\r\n}", Ok(Signal::Exit(3))),
        ("status=failed", failure),
        ("status=failed&msg=cp a && rm b", failure),
        ("status=ok&msg=cp a && rm b", success),
        ("status=ok duration=3s", success),
        ("status=ok, duration=3s", success),
        ("status=ok ; n=1", success),
        ("status=\"ok\"\tduration=3s", success),
        ("STATUS=ok\r\n3 files copied", success),
        ("status=done with errors", Err("status=done with errors")),
        ("status=done in part n=3", Err("status=done in part")),
    ] {
        for content_type in ["application/json", FORM, "text/plain", ""] {
            let report = Report::of_body(content_type, body.as_bytes());
            let unrecognized = report.unrecognized.as_deref().unwrap_or_default();
            let found = report.signal.ok_or(unrecognized);
            assert_eq!(found, expected, "{content_type} {body}");
        }
    }
}

#[test]
fn an_empty_value_is_reported() {
    assert_eq!(
        warnings("exit_code="),
        ["ignored empty exit_code (possibly an unset variable): use an integer"]
    );
    assert_eq!(
        warnings("status=%22%22&success"),
        [
            "ignored empty status (possibly an unset variable): use up, down or start",
            "ignored empty success (possibly an unset variable): use true or false"
        ]
    );
    for body in ["exit_code=", "status= duration=3s", "exit_code=\n3 files"] {
        let form = Report::of_body(FORM, body.as_bytes());
        assert_eq!((form.signal, form.unclear.len()), (None, 1), "{body}");
        assert_eq!(form.unrecognized, None, "{body}");
    }
}

#[test]
fn malformed_json_without_a_readable_result_is_reported() {
    let diagnose = |content_type: &str, body: &str| {
        let report = Report::of_body(content_type, body.as_bytes());
        assert_eq!(report.signal, None, "{body}");
        let unclear = report.unclear.iter().map(ToString::to_string);
        unclear.collect::<Vec<_>>()
    };
    let broken = ["ignored the parameters in the body: invalid JSON"];
    for body in ["{'last': {'status': 'fail'}}", "{'a': [1], 'exit_code': 3}"] {
        for content_type in ["application/json", FORM, ""] {
            assert_eq!(
                diagnose(content_type, body),
                broken,
                "{content_type} {body}"
            );
        }
    }
    assert_eq!(diagnose("application/json", "job=a&status=fail"), broken);
    for log in [
        "{'files': 3}",
        "{3 files, status unknown}",
        "{\"a\": 1}\n{\"a\": 2}",
    ] {
        assert_eq!(diagnose("text/plain", log), [""; 0], "{log}");
    }
    assert_eq!(diagnose("application/json", ""), [""; 0]);
    let long = format!(
        r#"{{"status": "fail", "log": "{}"#,
        "x".repeat(BODY_KEPT_MAX)
    );
    let cut = Report::of_body("application/json", long.as_bytes());
    assert_eq!((cut.signal, cut.unclear), (Some(Signal::Fail), Vec::new()));
}

#[test]
fn run_id_parameters_of_other_services_are_accepted() {
    let rid = |query: &str| Report::of_query(query).rid.map(String::from);
    for query in [
        "rid=a-1.b_2",
        "series=a-1.b_2",
        "check_in_id=a-1.b_2%0D",
        "rid=&series=a-1.b_2",
    ] {
        assert_eq!(rid(query).as_deref(), Some("a-1.b_2"), "{query}");
        assert_eq!(warnings(query), Vec::<String>::new(), "{query}");
    }
    let bad = "ignored invalid rid: use 1 to 64 characters from A-Z a-z 0-9 . _ -";
    assert_eq!(
        (rid("rid=a%20b"), warnings("rid=a%20b")),
        (None, vec![bad.to_owned()])
    );
    assert_eq!(warnings("rid=a%20b&rid=c"), Vec::<String>::new());
}

#[test]
fn a_message_is_kept_unless_it_only_says_ok() {
    let message = |query: &str| Report::of_query(query).message;
    assert_eq!(message("msg=disk+full").as_deref(), Some("disk full"));
    assert_eq!(message("message=&m=a%0Ab").as_deref(), Some("a\nb"));
    assert_eq!(message("status=up&msg=OK&ping="), None);
}

#[test]
fn a_report_body_is_parsed_despite_a_wrong_content_type() {
    let parts = "--x1\r\nContent-Disposition: form-data; name=\"status\"\r\n\r\ndown\r\n--x1\r\n\
                 Content-Disposition: form-data; name=\"msg\"\r\n\r\ndisk full\r\n--x1--\r\n";
    for (content_type, body) in [
        (
            "application/json",
            r#"{"status": "down", "msg": "disk full"}"#,
        ),
        (FORM, r#"{"status": "down", "msg": "disk full"}"#),
        (
            "text/plain;charset=UTF-8",
            "\u{feff}{\"success\": false, \"msg\": \"disk full\"}\n",
        ),
        (
            "application/json",
            r#"{"check_in": {"status": "error"}, "message": "disk full"}"#,
        ),
        (FORM, "status=down&msg=disk full"),
        (
            "Application/X-WWW-Form-Urlencoded; charset=utf-8",
            "msg=disk+full&status=down\n",
        ),
        ("multipart/form-data; boundary=x1", parts),
    ] {
        let report = Report::of_body(content_type, body.as_bytes());
        assert_eq!(report.signal, Some(Signal::Fail), "{body}");
        assert_eq!(report.message.as_deref(), Some("disk full"), "{body}");
    }
    let code = |body: &str| Report::of_body("application/json", body.as_bytes()).signal;
    assert_eq!(code(r#"{"exit_code": 3}"#), Some(Signal::Exit(3)));
    assert_eq!(
        code(r#"{"exit_code": "0", "rid": "a"}"#),
        Some(Signal::Exit(0))
    );
}

#[test]
fn a_log_body_is_not_parsed_as_a_report() {
    for (content_type, body) in [
        (
            "application/json",
            r#"{"jobs": [{"status": "failed"}], "last": {"status": "down"}}"#,
        ),
        (
            "application/json",
            r#"{"status_code": 500, "s": 3, "series": "cpu", "status": null}"#,
        ),
        (
            "application/json",
            "{\"status\": \"failed\"}\n{\"status\": \"ok\"}",
        ),
        ("application/json", r#"[{"status": "failed"}]"#),
        (FORM, "GET /jobs?all=1&status=down&page=2 HTTP/1.1"),
        (FORM, "3 files\nexit_code=1&status=down"),
        ("text/plain", "job=a status=down"),
        ("multipart/form-data; boundary=x", "not parts"),
    ] {
        let report = Report::of_body(content_type, body.as_bytes());
        assert_eq!(report, Report::default(), "{body}");
    }
    assert_eq!(Report::of_body(FORM, b"status=\xff").signal, None);
}

#[test]
fn a_status_is_found_next_to_a_log_that_is_cut_or_not_utf_8() {
    let signal = |body: &[u8]| Report::of_body("", body).signal;
    assert_eq!(
        signal(b"{\"log\": \"gr\xfcn\", \"status\": \"failed\"}"),
        Some(Signal::Fail)
    );
    let rows = r#"{"status": "failed", "n": 1}, "#.repeat(1_000);
    let cut = |before: &str, after: &str| {
        format!(r#"{{{before}"rows": [{rows}{{"sta{rows}{{}}]{after}}}"#).into_bytes()
    };
    assert_eq!(
        signal(&cut(r#""job": 1, "exit_code": 3, "#, "")),
        Some(Signal::Exit(3))
    );
    assert_eq!(
        signal(&cut("", r#", "exit_code": 4, "job": 1"#)),
        Some(Signal::Exit(4))
    );
    assert_eq!(
        signal(&cut("", "")),
        None,
        "nested members are not parameters"
    );
    let lines = "{\"status\": \"failed\", \"n\": 1}\n".repeat(1_000);
    assert_eq!(signal(lines.as_bytes()), None);
}

#[test]
fn the_docs_list_every_parameter_and_status() {
    let manual = include_str!("../../../../docs/monitoring/heartbeats.md");
    let section = manual.split("\n## Ping parameters\n").nth(1);
    let table = section.unwrap().split("\n## ").next().unwrap();
    let rows = |expected: &str| -> String {
        let rows = table.lines().filter(|line| line.contains(expected));
        rows.collect()
    };
    for (word, signal) in WORDS {
        let expected = match signal {
            Signal::Success => "| Success",
            Signal::Start => "| Start",
            Signal::Fail | Signal::Exit(_) | Signal::Log => "| Failure",
        };
        assert!(rows(expected).contains(&format!("`{word}`")), "{word}");
    }
    let harmless = HARMLESS_VALUES.into_iter().chain(HARMLESS_IN_BODY);
    for name in PARAMETERS.map(|it| it.0).into_iter().chain(harmless) {
        assert!(table.contains(&format!("`{name}`")), "{name}");
    }
}

proptest! {
    #[test]
    fn arbitrary_input_never_panics(query in ".{0,60}", start in "--x|[{]|a=b&|state=|[{]state:", rest in ".{0,60}") {
        let _ = Report::of_query(&query);
        for content_type in [FORM, "multipart/form-data", ""] {
            let _ = Report::of_body(content_type, format!("{start}{rest}").as_bytes());
        }
    }
}
