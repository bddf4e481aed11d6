//! Tests of alternative value formats, lookalike characters, unrendered templates and empty files.

use super::*;

#[test]
fn alternative_value_formats_are_accepted() {
    let read = parse_valid(
        "
channels:
  name: hook
  slack: {url: '\"https://hooks.example.com/x\" '}
routes:
  - {name: all, match: {severity: CRITICAL, event: Opened, scope: Global}, to: hook, then: {after: 5 min, to: mail}}
monitors:
  - name: api
    http: {url: 'https://example.com', insecure: True, follow_redirects: '3', ip: '4', body: 3}
    failures: '2'
    successes: 3.0
    every: 30 s
    timeout: 5S
    severity: Warning
    quorum: Majority
heartbeats:
  - {name: nightly, every: 25 hours, post_only: 'yes', alarm_before_first_ping: off}
",
    );
    let spec = read.monitors[0].spec.clone().unwrap();
    assert_eq!((spec.failures, spec.successes), (Some(2), Some(3)));
    assert_eq!(spec.interval.unwrap().seconds, 30);
    assert_eq!(spec.timeout.unwrap().seconds, 5);
    assert_eq!(spec.severity(), v1::Severity::Warning);
    let http = http(&read);
    assert!(http.insecure);
    assert_eq!((http.follow_redirects, http.body.as_str()), (Some(3), "3"));
    let route = &read.routes[0];
    assert_eq!(route.severities, [v1::Severity::Critical as i32]);
    assert_eq!(route.events, ["opened"]);
    assert_eq!(route.scopes, [v1::Scope::Global as i32]);
    assert_eq!(route.then[0].after.unwrap().seconds, 300);
    let Some(v1::channel::Kind::Slack(slack)) = &read.channels[0].kind else {
        panic!("expected a Slack channel");
    };
    assert_eq!(slack.url, "https://hooks.example.com/x");
    let job = read.heartbeats[0].spec.clone().unwrap();
    assert!(job.post_only && !job.alarm_before_first_ping);
}

#[test]
fn a_map_of_names_is_rejected_in_place_of_a_list() {
    let errors = parse_errors("monitors:\n  api: {http: {url: x}}\n");
    let expected = "a.yaml:2:3: monitors: expected a list; start each item with `- name:`";
    assert_eq!(errors, [expected]);
}

#[test]
fn an_empty_secret_variable_is_rejected_and_errors_omit_secrets() {
    let read = read_texts(
        vec![file(
            "a.yaml",
            "monitors:
- {name: a, http: {url: x, bearer: '${EMPTY}'}}
- {name: b, http: {url: x, bearer: '${LINES}'}}
- {name: c, http: {url: x, bearer: '${ENDED}'}}
- {name: d, http: {url: x, bearer: ''}}
- {name: e, http: {url: x, header: {Authorization: 'Basic ${ENDED}'}}}
",
        )],
        &|name| {
            Some(match name {
                "EMPTY" => " \n".to_owned(),
                "LINES" => "hunter2\nhunter3".to_owned(),
                _ => "hunter2\r\n".to_owned(),
            })
        },
    );
    let errors = read.problems.lines();
    assert_eq!(errors.len(), 2, "{errors:?}");
    assert!(
        errors[0].contains("http.bearer: the environment variable is empty"),
        "{errors:?}"
    );
    assert!(
        errors[1].contains("http.bearer: contains multiple lines"),
        "{errors:?}"
    );
    assert!(!errors.concat().contains("hunter"), "{errors:?}");
    let http = |index: usize| match read.desired.monitors[index].spec.clone().unwrap().kind {
        Some(v1::monitor_spec::Kind::Http(http)) => http,
        other => panic!("{other:?}"),
    };
    assert_eq!(http(2).bearer, "hunter2");
    assert_eq!(http(4).headers[0].value, "Basic hunter2");
}

#[test]
fn a_lookalike_character_is_reported_with_its_location() {
    for (text, location, description, remedy) in [
        (
            "heartbeats:\n  - name:\u{a0}nightly\n    every: 25h\n",
            "2:10",
            "a no-break space (U+00A0)",
            "replace it with a regular space",
        ),
        (
            "heartbeats:\n\u{a0}\u{a0}- name: nightly\n",
            "2:1",
            "a no-break space (U+00A0)",
            "replace it with a regular space",
        ),
        (
            "heartbeats:\n  - name: a\n    every: 25h\u{200b}\n",
            "3:15",
            "a zero-width character (U+200B)",
            "remove it",
        ),
        (
            "heartbeats:\n  - name: a\n    \u{1b}[32mevery: 25h\n",
            "3:5",
            "a terminal escape character (U+001B)",
            "remove it",
        ),
        (
            "heartbeats:\n  - name: a\n    every：25h\n",
            "3:10",
            "a full-width character (U+FF1A)",
            "replace it with `:`",
        ),
        (
            "heartbeats:\n  - name: a\n    every: “25h”\n",
            "3:12",
            "a typographic quote (U+201C)",
            "replace it with `\"`",
        ),
        (
            "heartbeats:\n  – name: a\n",
            "2:3",
            "a typographic dash (U+2013)",
            "replace it with `-`",
        ),
    ] {
        let errors = parse_errors(text).join("\n");
        assert!(
            errors.contains(&format!("found {description} at {location}: {remedy}")),
            "{text:?}: {errors}"
        );
    }
    let errors = parse_errors("heartbeats:\n  - name: a # “nightly”\n    evry: 25h\n").join("\n");
    assert!(
        !errors.contains("quote"),
        "quotes in a comment are not reported: {errors}"
    );
    let errors = parse_errors("heartbeats:\n\t- name: a\n").join("\n");
    assert!(errors.contains("2:") && errors.contains("tab"), "{errors}");
}

#[test]
fn an_unrendered_template_is_reported() {
    for text in [
        "heartbeats:\n  - name: {{ s }}\n    every: 25h\n",
        "heartbeats:\n  {% for s in all %}\n  - name: a\n    every: 25h\n",
        "heartbeats:\n  - name: a\n    every: \"{{ every }}\"\n",
    ] {
        let errors = parse_errors(text).join("\n");
        let expected = "looks like an unrendered template: render it first";
        assert!(errors.contains(expected), "{text:?}: {errors}");
    }
    let errors = parse_errors("heartbeats:\n  - name: a # {{ s }}\n    evry: 25h\n").join("\n");
    assert!(!errors.contains("template"), "{errors}");
}

/// The errors that are reported when the coordinator rejects this monitor URL.
fn url_errors(url: &str, message: &str, remedy: &str) -> Vec<String> {
    let text = format!("monitors:\n  - name: a\n    http: {{url: {url}}}\n");
    let mut read = texts(&[("a.yaml", &text)]);
    read.problems.add_from_coordinator(vec![v1::ConfigProblem {
        field: "monitors[0].http.url".to_owned(),
        message: message.to_owned(),
        remedy: remedy.to_owned(),
    }]);
    read.problems.lines()
}

#[test]
fn an_unset_variable_is_reported_once() {
    let errors = url_errors(
        "\"${SHOP_URL}\"",
        "`${SHOP_URL}` is not a valid URL",
        "use https://…",
    );
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert!(
        errors[0].contains("environment variable SHOP_URL is not set"),
        "{errors:?}"
    );
    let errors = url_errors("\"$${x}\"", "`${x}` is not a valid URL", "use https://…");
    assert!(
        errors.len() == 1 && errors[0].contains("is not a valid URL"),
        "{errors:?}"
    );
}

#[test]
fn a_character_quoted_in_an_error_gets_no_second_hint() {
    let errors = url_errors("Ana’s", "wrong", "remove `’`");
    assert!(
        errors.len() == 1 && !errors[0].contains("U+2019"),
        "{errors:?}"
    );
}

#[test]
fn prune_rejects_files_that_define_nothing() {
    let refused = |files: &[(&str, &str)]| {
        let mut read = texts(files);
        read.reject_empty_files();
        read.problems.lines()
    };
    let one = "monitors: [{name: a, http: {url: x}}]";
    for empty in [
        "",
        " \n",
        "# monitors: []\n",
        "---\n",
        "null",
        "{}",
        "monitors:\n",
        "x-a: 1",
    ] {
        let lines = refused(&[("a.yaml", empty)]);
        assert_eq!(lines.len(), 1, "{empty:?}: {lines:?}");
        assert!(
            lines[0].starts_with("a.yaml: ") && lines[0].contains("`monitors: []`"),
            "{lines:?}"
        );
        let combined = refused(&[("a.yaml", one), ("b.yaml", empty)]);
        assert_eq!(combined.len(), 1, "{empty:?}: {combined:?}");
        assert!(combined[0].starts_with("b.yaml: "), "{combined:?}");
    }
    assert_eq!(
        refused(&[("a.yaml", "regions: [{name: us-east}]")]).len(),
        1
    );
    for lines in [one, "monitors: []", "heartbeats: []", "{\"monitors\": []}"] {
        assert_eq!(refused(&[("a.yaml", lines)]), [""; 0], "{lines}");
    }
}

#[test]
fn objects_in_an_unparsable_file_are_not_reported_as_missing() {
    let files = [
        ("a.yaml", "channels:\n- {name: ops\n- ["),
        ("b.yaml", "routes: [{name: all, to: [ops]}]"),
    ];
    let mut read = texts(&files);
    let before = read.problems.lines();
    read.problems.add_from_coordinator(vec![v1::ConfigProblem {
        field: "routes[0].to".to_owned(),
        message: "channel `ops` does not exist".to_owned(),
        remedy: String::new(),
    }]);
    assert_eq!(read.problems.lines(), before);
}
