use std::assert_matches;

use vigilmon_proto::keys::{CHANNEL, MONITOR, ROUTE, STATUS_PAGE};
use vigilmon_proto::v1;

use super::*;

const ID: &str = "0199f2c4-77a0-7d51-9b3e-6a1f0c2d4e58";

static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            fields: &[
                field_layout("name", "Name"),
                field_layout("http.url", "URL").example("https://"),
            ],
        },
        Group {
            title: "Tell",
            fields: &[
                field_layout("notify", "Also tell").channels(),
                field_layout("to", "Tell").channels(),
                field_layout("fallback", "Fallback").channels(),
            ],
        },
        Group {
            title: "Page",
            fields: &[
                field_layout("monitors", "What it shows").watched(),
                field_layout("accent", "Colour").color(),
                field_layout("language", "Language").option_labels(&[("de", "Deutsch")]),
            ],
        },
    ],
};

fn form<M: Default>(table: &'static Table<M>, kind: &'static str) -> Form<M> {
    Form {
        table,
        kind,
        layout: &LAYOUT,
    }
}

fn lists() -> FormOptions {
    let pair = |a: &str, b: &str| vec![(a.to_owned(), b.to_owned())];
    FormOptions {
        channels: pair(ID, "on-call"),
        regions: pair("eu-west", "EU-West"),
        watched: ["api", "shop", "nightly"].map(str::to_owned).to_vec(),
        ..FormOptions::default()
    }
}

/// Sample values that are difficult to round-trip.
fn sample<M>(key: &Key<M>) -> Vec<&'static str> {
    match &key.value {
        ValueType::Basic(_) => vec!["ann:a:b "],
        ValueType::Body(_) => vec!["\r\n{\r\n \"a\": 1 }\r\n"],
        ValueType::Word(words, _) => vec![
            words
                .all
                .last()
                .expect("the key has at least one allowed value")
                .0,
        ],
        ValueType::Words(words, _) => words.list(),
        ValueType::Events(_) => vec!["opened", "system"],
        ValueType::Duration(_) => vec!["1h30m"],
        ValueType::Durations(_) => vec!["500ms", "2s"],
        ValueType::Count(_) => vec!["3"],
        ValueType::Boolean(_) => vec!["true"],
        ValueType::Texts(_) => vec!["\"status\": \"ok\" ", "a, b", "two\r\nlines", " "],
        ValueType::Names(_) => vec![ID, "another"],
        ValueType::Regions(_) => vec!["eu-west", "gone"],
        ValueType::Labels(_) => vec!["a=b = c", "team=data"],
        ValueType::Matchers(_) => vec!["env!~dev|test", "team=data"],
        ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_) => {
            vec!["Accept: */*", "Authorization: …"]
        }
        ValueType::Steps(_) => vec!["5m=on-call, another", "1h=boss"],
        _ => vec!["200,302"],
    }
}

/// The values that a browser submits for an unchanged form.
fn submitted(values: &FormValues) -> FormValues {
    let pairs = values.pairs();
    let lines = |text: &str| form_values::normalize_line_endings(text).replace('\n', "\r\n");
    FormValues::from_pairs(
        pairs
            .into_iter()
            .map(|(name, text)| (name, lines(&text)))
            .collect(),
    )
}

fn every_key_comes_back<M: Default>(form: &Form<M>) {
    let leaves = form.leaves();
    assert!(leaves.len() > 2);
    let mut stored = M::default();
    for leaf in &leaves {
        let texts: Vec<String> = sample(leaf.key).into_iter().map(str::to_owned).collect();
        assert_eq!(leaf.key.read(&texts, &mut stored), [], "{}", leaf.path);
    }
    let values = submitted(&form.filled("a name", &stored, &lists()));
    let mut problems = Problems::none();
    let read = form.read(&values, Some(&stored), &mut problems);
    assert_eq!(problems.to_string(), "");
    assert_eq!(values.one("name"), "a name");
    for leaf in &leaves {
        assert_eq!(
            leaf.key.texts(&read),
            leaf.key.texts(&stored),
            "{}",
            leaf.path
        );
    }
    assert_eq!(form.changes(("a", &stored), ("a", &read), &lists()), []);
    let shown = form.fields(&values, &lists(), &problems).to_string();
    for leaf in &leaves {
        assert!(
            shown.contains(&format!("name=\"{}", leaf.path)),
            "{}",
            leaf.path
        );
    }
}

#[test]
fn every_key_round_trips_through_its_field() {
    every_key_comes_back(&form(&MONITOR, "http"));
    every_key_comes_back(&form(&ROUTE, ""));
    every_key_comes_back(&form(&STATUS_PAGE, ""));
    for kind in vigilmon_common::notify::channel::ChannelKind::choices() {
        every_key_comes_back(&form(&CHANNEL, kind));
    }
}

#[test]
fn an_invalid_value_is_kept_and_reported_at_its_field() {
    let form = form(&MONITOR, "http");
    let pairs = [
        ("name", "x"),
        ("every", "<soon>"),
        ("failures", "some"),
        ("labels", "a=1\r\nb"),
    ];
    let pairs = pairs.map(|(name, text)| (name.to_owned(), text.to_owned()));
    let values = FormValues::from_pairs(pairs.to_vec());
    let mut problems = Problems::none();
    let spec = form.read(&values, None, &mut problems);
    assert_matches!(spec.kind, Some(v1::monitor_spec::Kind::Http(_)));
    problems.add("http.json", "is wrong", "use --json '$.a == 1'");
    problems.add("spec", "is too long", "");
    let fields = form.fields(&values, &lists(), &problems);
    assert_eq!(fields.others, ["spec: is too long"]);
    let shown = fields.to_string();
    for expected in [
        "id=\"every-wrong\"",
        "id=\"failures-wrong\"",
        "id=\"labels-wrong\"",
        "is wrong; use json &#39;$.a == 1&#39;",
    ] {
        assert!(shown.contains(expected), "{expected}: {shown}");
    }
    assert!(shown.contains("value=\"&#60;soon&#62;\""), "{shown}");
    assert_eq!(shown.matches("autofocus").count(), 1);
}

#[test]
fn form_errors_mention_no_cli_flags_or_commands() {
    let form = form(&ROUTE, "");
    let pairs = [("then.after", "soon"), ("then.to.0", "boss")];
    let pairs = pairs.map(|(name, text)| (name.to_owned(), text.to_owned()));
    let values = FormValues::from_pairs(pairs.to_vec());
    let mut problems = Problems::none();
    form.read(&values, None, &mut problems);
    let remedy = "add it first with `vigilmon channel add`";
    problems.add("to", "channel `boss` does not exist", remedy);
    let shown = form.fields(&values, &lists(), &problems).to_string();
    assert!(shown.contains("enter a delay such as 15m"), "{shown}");
    assert!(shown.contains("add it first under Alerts"), "{shown}");
    assert!(!shown.contains("CHANNEL") && !shown.contains("vigilmon"));
}

#[test]
fn unlisted_names_are_suggested() {
    let entries = ["Core/api=Public API", " shop "].map(str::to_owned);
    let offered = offered_names(&entries, &lists().watched);
    let names: Vec<(&str, bool)> = offered
        .names
        .iter()
        .map(|(a, b)| (a.as_str(), *b))
        .collect();
    assert_eq!(names, [("nightly", false), ("api", true), ("shop", true)]);
    assert_eq!((offered.others(), offered.more), (1, 0));
    let many: Vec<String> = (0..SUGGESTED_NAMES_MAX + 7)
        .map(|n| n.to_string())
        .collect();
    let offered = offered_names(&entries, &many);
    assert_eq!((offered.others(), offered.more), (SUGGESTED_NAMES_MAX, 7));
}

#[test]
fn a_changed_image_is_listed_without_its_data() {
    let form = form(&STATUS_PAGE, "");
    let page = |logo: &str| v1::StatusPage {
        logo: logo.to_owned(),
        ..v1::StatusPage::default()
    };
    let summary = |from: &str, to: &str| {
        let changes = form.changes(("a", &page(from)), ("a", &page(to)), &lists());
        let changes = changes.into_iter();
        changes.map(|one| (one.from, one.to)).collect::<Vec<_>>()
    };
    let pair = |a: &str, b: &str| vec![(a.to_owned(), b.to_owned())];
    assert_eq!(
        summary("data:1", "data:2"),
        pair("current image", "new image")
    );
    assert_eq!(summary("data:1", ""), pair("current image", "–"));
    assert_eq!(summary("data:1", "data:1"), []);
}

#[test]
fn an_empty_form_uses_and_shows_the_defaults() {
    let form = form(&MONITOR, "http");
    let mut problems = Problems::none();
    let spec = form.read(&FormValues::default(), None, &mut problems);
    assert!(problems.is_empty());
    assert_eq!((spec.failures, spec.quorum.as_str()), (None, ""));
    let shown = form.fields(&FormValues::default(), &lists(), &problems);
    assert!(
        !shown.groups.iter().skip(1).any(|group| group.open),
        "optional groups start collapsed"
    );
    let shown = shown.to_string();
    assert!(shown.contains("placeholder=\"majority\""), "{shown}");
    assert!(
        shown.contains("<option value=\"critical\" selected>"),
        "{shown}"
    );
}

#[test]
fn changes_are_listed_with_names_and_without_secrets() {
    let form = form(&CHANNEL, "slack");
    let channel = |url: &str, fallback: &str| v1::Channel {
        kind: Some(v1::channel::Kind::Slack(v1::SlackChannel {
            url: url.to_owned(),
        })),
        fallback: fallback.to_owned(),
        ..v1::Channel::default()
    };
    let (stored, edited) = (channel("…", ""), channel("https://hunter2", ID));
    let changes = form.changes(("a", &stored), ("b", &edited), &lists());
    let summary: Vec<String> = changes
        .iter()
        .map(|one| format!("{}: {} → {}", one.field, one.from, one.to))
        .collect();
    assert_eq!(
        summary,
        ["Name: a → b", "Url: … → new value", "Fallback: – → on-call"]
    );
}

#[test]
fn passwords_and_keys_that_were_typed_are_not_repeated_as_changes() {
    let form = form(&MONITOR, "http");
    let spec = |pairs: &[(&str, &str)]| {
        let pairs = pairs
            .iter()
            .map(|(a, b)| ((*a).to_owned(), (*b).to_owned()));
        form.read(
            &FormValues::from_pairs(pairs.collect()),
            None,
            &mut Problems::none(),
        )
    };
    let stored = spec(&[("http.basic", "ann:…"), ("http.header", "X-Api-Key: …")]);
    let edited = spec(&[
        ("http.basic", "ann:hunter2"),
        ("http.header", "X-Api-Key: hunter2\nAccept: */*"),
    ]);
    let changes = form.changes(("a", &stored), ("a", &edited), &lists());
    let summary: Vec<&str> = changes.iter().map(|one| one.to.as_str()).collect();
    assert_eq!(
        summary,
        ["X-Api-Key: new value, Accept: */*", "ann:new value"]
    );
}

#[test]
fn label_values_are_trimmed_but_script_parameters_are_literal() {
    let form = form(&MONITOR, "script");
    let mut values = FormValues::default();
    values.set("labels", " team = data ");
    values.set("script.param", " prefix = a, b ");
    let spec = form.read(&values, None, &mut Problems::none());
    assert_eq!(spec.labels["team"], "data");
    let leaves = form.leaves();
    let param = leaves.iter().find(|leaf| leaf.path == "script.param");
    assert_eq!(param.unwrap().key.texts(&spec), ["prefix= a, b "]);
}

#[test]
fn the_placeholder_is_never_stored_as_part_of_a_secret() {
    fn errors<M: Default>(form: &Form<M>, path: &str, stored: &str, typed: &str) -> usize {
        let read = |text: &str, stored: Option<&M>, problems: &mut Problems| {
            let values = FormValues::from_pairs(vec![(path.to_owned(), text.to_owned())]);
            form.read(&values, stored, problems)
        };
        let mut problems = Problems::none();
        let stored = read(stored, None, &mut Problems::none());
        read(typed, Some(&stored), &mut problems);
        let all = problems.as_slice().iter();
        all.filter(|it| it.field == path && it.remedy.contains(MASK))
            .count()
    }
    let (pager, http) = (form(&CHANNEL, "pushover"), form(&MONITOR, "http"));
    for (typed, expected) in [("…new", 1), ("new…", 1), ("… ", 0), ("…", 0), ("n…w", 1)] {
        assert_eq!(
            errors(&pager, "pushover.token", "…", typed),
            expected,
            "{typed}"
        );
    }
    for (path, stored, typed, expected) in [
        ("http.basic", "ci:…", "ci:…new", 1),
        ("http.basic", "ci:…", "build:…", 0),
        ("http.basic", "ci:…", "ci: …new", 1),
        ("http.header", "cookie: …", "cookie: session=…; lang=de", 1),
        ("http.header", "x-a: …", "x-a: a…b", 1),
        ("http.header", "x-a: a…b", "x-a: a…b\nx-b: 1", 0),
        ("http.body", "…", r#"{"password":"a…b"}"#, 1),
        ("http.header", "X-Api-Key: …", "X-Api-Key:…new", 1),
        ("http.header", "X-Verify: …", "X-Verify: …new", 1),
        ("http.body", "…", "…{}", 1),
        ("http.body", "…", r#"{"password":"new"}…"#, 1),
        ("http.body", "…", "wait…", 1),
        ("http.body", "plain", "wait…", 0),
        (
            "http.header",
            "X-Api-Key: …",
            "X-Api-Key: …\nX-Note: wait…",
            1,
        ),
        (
            "http.url",
            "https://a.test/?key=…",
            "https://a.test/?key=…new&a=1",
            1,
        ),
        (
            "http.url",
            "https://a.test/?key=…",
            "https://b.test/?key=…&a=1",
            0,
        ),
    ] {
        assert_eq!(errors(&http, path, stored, typed), expected, "{typed}");
    }
}

#[test]
fn whitespace_around_the_placeholder_keeps_the_stored_secret() {
    for (kind, path, typed, expected) in [
        ("redis", "redis.password", "… ", "…"),
        ("redis", "redis.password", "\u{a0}…", "…"),
        ("redis", "redis.password", " new ", " new "),
        ("http", "http.basic", "ci: … ", "ci:…"),
        ("http", "http.basic", "ci: new ", "ci: new "),
        ("http", "http.body", " …\n", "…"),
        ("multistep", "multistep.secret", "key= … ", "key=…"),
    ] {
        let form = form(&MONITOR, kind);
        let (mut values, mut problems) = (FormValues::default(), Problems::none());
        values.set(path, typed);
        let stored = v1::MonitorSpec::default();
        let spec = form.read(&values, Some(&stored), &mut problems);
        let leaf = form.leaves().into_iter().find(|leaf| leaf.path == path);
        assert_eq!(leaf.unwrap().key.texts(&spec), [expected]);
        assert_eq!(problems.to_string(), "");
    }
}
