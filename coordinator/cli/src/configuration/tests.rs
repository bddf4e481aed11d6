use vigilmon_proto::keys::{
    CHANNEL, HEARTBEAT, Key, MONITOR, OBJECTIVE, ROUTE, STATUS_PAGE, STEP, Table, ValueType,
};

use super::files::File;
use super::*;

mod heartbeats;
mod spellings;
mod status_pages;

fn file(name: &str, text: &str) -> File {
    File {
        name: name.to_owned(),
        directory: PathBuf::new(),
        text: Ok(text.to_owned()),
    }
}

fn texts(files: &[(&str, &str)]) -> ParsedFiles {
    let files = files.iter().map(|(name, text)| file(name, text)).collect();
    read_texts(files, &|name| {
        (name == "TOKEN").then(|| "hunter2".to_owned())
    })
}

fn parse_errors(text: &str) -> Vec<String> {
    texts(&[("a.yaml", text)]).problems.lines()
}

fn parse_valid(text: &str) -> v1::Configuration {
    let read = texts(&[("a.yaml", text)]);
    assert_eq!(read.problems.lines(), Vec::<String>::new());
    read.desired
}

fn http(configuration: &v1::Configuration) -> v1::HttpSpec {
    let spec = configuration.monitors[0].spec.clone().unwrap();
    match spec.kind {
        Some(v1::monitor_spec::Kind::Http(http)) => http,
        _ => panic!("expected an HTTP monitor"),
    }
}

#[test]
fn a_whole_configuration_is_read() {
    let read = parse_valid(
        "
regions: [{name: us-east, display_name: New York}]
channels:
  - {name: hook, webhook: {url: 'https://example.com/hook', secret: keep}, fallback: mail}
  - {name: mail, email: {to: ops@example.com}}
routes:
  - {name: critical, match: {severity: critical, labels: {team: web}, scope: [global]}, to: hook,
     then: [{after: 5m, to: mail}]}
monitors:
  - name: api
    http:
      url: https://api.example.com/health
      expect_status: 200
      json: ['$.status == \"ok\"']
      header: ['X-Api-Key: keep', 'Accept: text/html']
      bearer: ${TOKEN}
      degraded_latency: [500ms, 3s]
    every: 1m
    quorum: 2
    regions: [us-east]
    label: [team=web]
",
    );
    assert_eq!(read.regions[0].display_name, "New York");
    let Some(v1::channel::Kind::Webhook(hook)) = &read.channels[0].kind else {
        panic!("expected a webhook channel");
    };
    assert_eq!(
        hook.secret, "…",
        "`keep` is parsed as the mask for the stored secret"
    );
    assert_eq!(read.routes[0].to, ["hook"]);
    assert_eq!(read.routes[0].labels["team"], "web");
    let step = &read.routes[0].then[0];
    assert_eq!(
        (step.after.unwrap().seconds, &step.to[..]),
        (300, &["mail".to_owned()][..])
    );
    let spec = read.monitors[0].spec.clone().unwrap();
    assert_eq!(
        (spec.quorum.as_str(), spec.interval.unwrap().seconds),
        ("2", 60)
    );
    assert_eq!(spec.labels["team"], "web");
    let http = http(&read);
    assert_eq!(
        (http.expect_status.as_str(), http.bearer.as_str()),
        ("200", "hunter2")
    );
    assert_eq!(
        (
            http.headers[0].value.as_str(),
            http.headers[1].value.as_str()
        ),
        ("…", "text/html")
    );
    assert_eq!(http.degraded_latency.len(), 2);
}

#[test]
fn every_error_is_reported_with_its_location() {
    let errors = parse_errors(
        "channels:
  - {name: hook, webhook: {url: https://x.example}, email: {to: [a@b.c]}}
monitors:
  - name: api
    http:
      url: https://example.com
      expect_statuz: 200
      follow_redirects: many
      insecure: maybe
    every: 30
    severity: bad
  - name: api
    htpp: {url: https://example.com}
  - http: [1]
    labels: 3
colour: red
routes: x
",
    );
    assert_eq!(
        errors,
        [
            "a.yaml:2:53: channel hook: email: a channel can have only one type, and `webhook` is already specified at a.yaml:2:18; define a separate entry for each",
            "a.yaml:7:7: monitor api: http.expect_statuz: unknown HTTP check key `expect_statuz`; did you mean `expect_status`?",
            "a.yaml:8:25: monitor api: http.follow_redirects: expected a whole number, found `many`",
            "a.yaml:9:17: monitor api: http.insecure: expected true or false, found `maybe`",
            "a.yaml:10:12: monitor api: every: `30` has no unit; use 30s, 30m, 30h or 30d",
            "a.yaml:11:15: monitor api: severity: `bad` is not one of critical, warning, info",
            "a.yaml:12:11: monitor api: duplicate name; first defined at a.yaml:4:11",
            "a.yaml:13:5: monitor api: htpp: unknown monitor key `htpp`; did you mean `http`?",
            "a.yaml:14:5: monitor: name: is required for a monitor",
            "a.yaml:14:11: monitor: http: expected a map, found a list",
            "a.yaml:15:13: monitor: labels: `3` has no `=`; use key=value",
            "a.yaml:16:1: unknown top-level key `colour`; valid keys are regions, channels, routes, monitors, heartbeats, status_pages, silences, maintenance, objectives",
            "a.yaml:17:9: routes: expected a list",
        ]
    );
}

#[test]
fn errors_of_all_files_are_reported_together() {
    let read = texts(&[
        (
            "a.yaml",
            "monitors: [{name: a, http: {url: x}}]\n---\nmonitors: [{name: b, http: {}}]",
        ),
        (
            "b.yaml",
            "monitors:\n- {name: a, http: {url: y}}\n- \"unclosed",
        ),
    ]);
    let lines = read.problems.lines();
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert_eq!(
        lines[0],
        "a.yaml:3:28: monitor b: http.url: is required for an HTTP check"
    );
    assert!(lines[1].starts_with("b.yaml:"), "{lines:?}");
    assert!(lines[1].contains("invalid YAML"), "{lines:?}");
}

#[test]
fn coordinator_errors_are_mapped_to_source_locations() {
    let mut read = texts(&[(
        "a.yaml",
        "monitors:
  - name: api
    http: {url: 'ftp://x'}
    regions: [us-east, eu-wset]
routes:
  - name: all
    match: {monitor: [web]}
    to: [nobody]
",
    )]);
    let problem = |field: &str, message: &str| v1::ConfigProblem {
        field: field.to_owned(),
        message: message.to_owned(),
        remedy: String::new(),
    };
    read.problems.add_from_coordinator(vec![
        problem(
            "monitors[0].http.url",
            "`ftp://x` is not an HTTP or HTTPS URL",
        ),
        problem("monitors[0].regions", "region `eu-wset` does not exist"),
        problem(
            "monitors[0].quorum",
            "a quorum of 9 exceeds the number of regions (2)",
        ),
        problem("routes[0].monitor", "monitor `web` does not exist"),
        problem("routes[0].to", "channel `nobody` does not exist"),
        problem("prune.labels", "no label says what may go"),
    ]);
    assert_eq!(
        read.problems.lines(),
        [
            "prune.labels: no label says what may go",
            "a.yaml:2:5: monitor api: quorum: a quorum of 9 exceeds the number of regions (2)",
            "a.yaml:3:17: monitor api: http.url: `ftp://x` is not an HTTP or HTTPS URL",
            "a.yaml:4:24: monitor api: regions: region `eu-wset` does not exist",
            "a.yaml:7:23: route all: monitor: monitor `web` does not exist",
            "a.yaml:8:10: route all: to: channel `nobody` does not exist",
        ]
    );
}

#[test]
fn cascading_errors_are_suppressed() {
    let mut read = texts(&[("a.yaml", "monitors:\n  - {name: api, htpp: {}}\n")]);
    assert_eq!(read.problems.lines().len(), 1);
    read.problems.add_from_coordinator(vec![v1::ConfigProblem {
        field: "monitors[0].http".to_owned(),
        message: "a monitor needs a check type".to_owned(),
        remedy: String::new(),
    }]);
    assert_eq!(read.problems.lines().len(), 1);
}

#[test]
fn an_unset_variable_is_reported_with_its_location() {
    let errors =
        parse_errors("monitors:\n  - name: api\n    http: {url: x, bearer: '${MISSING}'}\n");
    assert_eq!(
        errors,
        ["a.yaml:3:28: environment variable MISSING is not set"]
    );
}

#[test]
fn a_variable_cannot_inject_yaml() {
    let read = read_texts(
        vec![file(
            "a.yaml",
            "monitors: [{name: api, http: {url: x, body: '${BODY}'}}]",
        )],
        &|_| Some("x'}}, {name: evil, http: {url: y}}]".to_owned()),
    );
    assert_eq!(read.desired.monitors.len(), 1);
    assert!(http(&read.desired).body.contains("evil"));
}

#[test]
fn json_is_read_as_yaml() {
    let read =
        parse_valid(r#"{"monitors": [{"name": "api", "http": {"url": "https://example.com"}}]}"#);
    assert_eq!(http(&read).url, "https://example.com");
}

#[test]
fn anchors_and_merge_keys_are_resolved() {
    let read = parse_valid(
        "
x-usual: &usual
  every: 1m
  labels: {team: web}
monitors:
  - {<<: *usual, name: a, http: {url: 'https://a.example'}}
  - {<<: *usual, name: b, every: 5m, http: {url: 'https://b.example'}}
",
    );
    let every = |n: usize| {
        read.monitors[n]
            .spec
            .clone()
            .unwrap()
            .interval
            .unwrap()
            .seconds
    };
    assert_eq!((every(0), every(1)), (60, 300));
}

#[test]
fn excessive_alias_expansion_is_rejected() {
    let mut text = "x-a: &a [1,1,1,1,1,1,1,1,1]\n".to_owned();
    for (from, to) in ["a", "b", "c", "d", "e", "f", "g", "h"]
        .iter()
        .zip(["b", "c", "d", "e", "f", "g", "h", "i"])
    {
        let list = vec![format!("*{from}"); 9].join(",");
        text.push_str(&format!("x-{to}: &{to} [{list}]\n"));
    }
    let errors = parse_errors(&text);
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert!(errors[0].contains("use fewer aliases"), "{errors:?}");
}

#[track_caller]
fn assert_too_large(read: &ParsedFiles) {
    let errors = read.problems.lines();
    assert_eq!(errors.len(), 1);
    assert!(errors[0].contains("more than 64 MiB"), "{errors:?}");
}

/// A document that repeats an anchored value.
fn aliased(value: &str, times: usize) -> String {
    format!("x-a: &a {value}\nx-b: [{}]\n", vec!["*a"; times].join(","))
}

#[test]
fn aliases_of_long_strings_count_toward_the_size_limit() {
    let long = "x".repeat(100_000);
    for value in [
        long.clone(),
        format!("[{long}]"),
        format!("{{key: {long}}}"),
        format!("{{? {long} : value}}"),
    ] {
        parse_valid(&aliased(&value, 600));
        assert_too_large(&texts(&[("a.yaml", &aliased(&value, 700))]));
    }
}

#[test]
fn the_size_limit_applies_to_all_documents_and_files_together() {
    let text = aliased(&"x".repeat(100_000), 400);
    assert_too_large(&texts(&[("a.yaml", &format!("{text}---\n{text}"))]));
    assert_too_large(&texts(&[
        ("a.yaml", &text),
        ("b.yaml", &text),
        ("c.yaml", &text),
    ]));
}

#[test]
fn variables_count_toward_the_size_limit() {
    let repeated = format!("x-a: '{}'\n", "${LONG}".repeat(700));
    for text in [repeated, aliased("'${LONG}'", 700)] {
        let env = |_: &str| Some("x".repeat(100_000));
        assert_too_large(&read_texts(vec![file("a.yaml", &text)], &env));
    }
}

#[test]
fn a_long_json_list_is_rejected_before_it_is_parsed() {
    let errors = parse_errors(&format!("monitors: [{}", "1,".repeat(2_000_000)));
    assert_eq!(errors.len(), 1);
    assert!(errors[0].contains("has more than 2000000"), "{errors:?}");
}

#[test]
fn deep_nesting_is_rejected() {
    for text in [
        "[".repeat(100_000),
        "- ".repeat(100_000),
        (0..50).map(|n| format!("{}a:\n", " ".repeat(n))).collect(),
        "{a: ".repeat(90_000),
    ] {
        let errors = parse_errors(&text);
        assert_eq!(errors.len(), 1, "{:?}", errors.first());
        assert!(errors[0].starts_with("a.yaml:"), "{errors:?}");
    }
}

#[test]
fn a_duplicate_key_is_rejected() {
    let errors = parse_errors("monitors: []\nmonitors: []\n");
    assert_eq!(
        errors,
        ["a.yaml:2:1: duplicate key `monitors`; first defined on line 1"]
    );
}

#[test]
fn no_input_causes_a_panic() {
    let parts = [
        "monitors:",
        "- name: a",
        "  http: {url: x}",
        "[",
        "]",
        "{",
        "}",
        "&a",
        "*a",
        "<<:",
        "'",
        "\"",
        ": ",
        "\t",
        "---",
        "!!x",
        "${A}",
        "\u{feff}",
        "- ",
        "#",
    ];
    let mut seed = 1_u64;
    for _ in 0..20_000 {
        let mut text = String::new();
        for _ in 0..12 {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let part = usize::try_from(seed >> 33).unwrap() % parts.len();
            text.push_str(parts[part]);
            if seed & (1 << 40) != 0 {
                text.push('\n');
            }
        }
        texts(&[("a.yaml", &text)]).problems.lines();
    }
}

#[test]
fn an_export_round_trips() {
    let original = parse_valid(
        "
regions: [{name: us-east, display_name: New York}, {name: eu-west}]
channels:
  - {name: hook, webhook: {url: keep, secret: keep}, fallback: mail}
  - {name: mail, email: {to: [ops@example.com, b@example.com]}}
  - {name: chat, slack: {url: keep}}
  - {name: talk, discord: {url: 'https://discord.example/x'}}
routes:
  - {name: all, match: {severity: [info], monitor: api, event: [opened], scope: [regional]}, to: [hook],
     then: [{after: 90s, to: [mail, chat]}, {after: 1h, to: [talk]}]}
monitors:
  - name: api
    http:
      {url: 'https://example.com/?q=$${x}', method: HEAD, header: ['Cookie: keep'], body: 'a: 1', basic: 'u:keep',
       bearer: keep, contains: ['on'], matches: ['^1$'], max_latency: 5s, degraded_latency: [1s, 2s],
       follow_redirects: 3, insecure: true, ip: 6, expect_header: {A: b},
       connect_to: '[2001:db8::10]:8443'}
    every: 1m
    timeout: 2s
    regions: [us-east]
    quorum: any
    failures: 2
    successes: 3
    regional_after: 0s
    severity: info
    labels: {a: '1', b: 'true'}
    notify: [mail]
",
    );
    let text = serde_saphyr::to_string(&document(&original)).unwrap();
    let again = texts(&[("export.yaml", &text)]);
    assert_eq!(again.problems.lines(), Vec::<String>::new(), "{text}");
    assert_eq!(again.desired, original, "{text}");
    let json = serde_json::to_string(&document(&original)).unwrap();
    assert_eq!(parse_valid(&json), original);
}

/// Flags that have no configuration key of the same name.
const WITHOUT_KEY: &[&str] = &["http", "ping-token"];

/// The keys of a table and its nested maps, including aliases.
fn keys_of<M>(table: &Table<M>) -> Vec<&'static str> {
    let inner = |key: &Key<M>| match &key.value {
        ValueType::Map(inner) | ValueType::Kind(inner, _) => keys_of(inner),
        ValueType::Steps(_) => keys_of(&STEP),
        _ => Vec::new(),
    };
    let keys = table.keys.iter();
    keys.flat_map(|key| [vec![key.name], key.also.into_iter().collect(), inner(key)].concat())
        .collect()
}

#[test]
fn every_flag_has_its_key() {
    use clap::CommandFactory;
    let command = crate::Arguments::command();
    let at = |path: &[&str]| {
        path.iter().fold(command.clone(), |command, name| {
            command.find_subcommand(name).unwrap().clone()
        })
    };
    let objects: [(&[&str], Vec<&str>); 6] = [
        (&["monitor", "add"], keys_of(&MONITOR)),
        (&["heartbeat", "add"], keys_of(&HEARTBEAT)),
        (&["channel", "add"], keys_of(&CHANNEL)),
        (&["route", "add"], keys_of(&ROUTE)),
        (&["objective", "add"], keys_of(&OBJECTIVE)),
        (&["status-page", "add"], keys_of(&STATUS_PAGE)),
    ];
    for (path, keys) in objects {
        for flag in at(path).get_arguments().filter_map(clap::Arg::get_long) {
            let name = match flag.strip_prefix("report-") {
                Some("label") => "labels".to_owned(),
                key => key.unwrap_or(flag).replace('-', "_"),
            };
            let global = command
                .get_arguments()
                .any(|arg| arg.get_long() == Some(flag));
            assert!(
                keys.contains(&name.as_str())
                    || global
                    || flag == "help"
                    || flag == "version"
                    || WITHOUT_KEY.contains(&flag),
                "{path:?} --{flag} has no key"
            );
        }
    }
}

#[test]
fn interval_is_an_alias_of_every() {
    let file = "monitors:\n- {name: a, tcp: {address: 'db:1'}, every: 1m}\nheartbeats:\n- {name: b, every: 25h}\n";
    assert_eq!(
        parse_valid(&file.replace("every", "interval")),
        parse_valid(file)
    );
}

proptest::proptest! {
    /// YAML misinterprets `no`, `1e3`, `- a`, `# b` and whitespace unless they are quoted.
    #[test]
    fn any_exported_string_round_trips(text in "([ -~]|[\\n\\t]|\\PC|\\$\\{|\\$|: |- |#|null|~|no|1e3){1,12}") {
        let http = v1::HttpSpec {
            url: "https://example.com".to_owned(),
            body: text.clone(),
            contains: vec![text.clone(), "x".to_owned()],
            ..v1::HttpSpec::default()
        };
        let spec = v1::MonitorSpec {
            kind: Some(v1::monitor_spec::Kind::Http(http)),
            labels: [("label".to_owned(), text.clone())].into(),
            ..v1::MonitorSpec::default()
        };
        let original = v1::Configuration {
            monitors: vec![v1::Monitor {
                name: "api".to_owned(),
                spec: Some(spec),
                ..v1::Monitor::default()
            }],
            ..v1::Configuration::default()
        };
        for written in [
            serde_saphyr::to_string(&document(&original)).unwrap(),
            serde_json::to_string(&document(&original)).unwrap(),
        ] {
            let read = texts(&[("a.yaml", &written)]);
            proptest::prop_assert_eq!(read.problems.lines(), Vec::<String>::new(), "{}", &written);
            let http = self::http(&read.desired);
            proptest::prop_assert_eq!(&http.body, &text, "{}", &written);
            proptest::prop_assert_eq!(&http.contains[0], &text, "{}", &written);
            let labels = &read.desired.monitors[0].spec.as_ref().unwrap().labels;
            proptest::prop_assert_eq!(&labels["label"], &text, "{}", &written);
        }
    }
}
