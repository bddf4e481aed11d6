//! The placeholders of forms, and the values that the monitor form completes.

use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

fn start() -> (Up, Visitor) {
    let up = Up::start(&Options::coordinator());
    ok(&up.cli(), "region add eu");
    let user = Visitor::operator(&up);
    (up, user)
}

#[track_caller]
fn placeholder<'a>(page: &'a str, field: &str) -> &'a str {
    let (_, tag) = page.split_once(&format!(" name=\"{field}\"")).expect(field);
    let (_, text) = tag.split_once(" placeholder=\"").unwrap();
    text.split('"').next().unwrap()
}

#[test]
fn a_bare_value_in_a_placeholder_is_the_default() {
    let (_up, user) = start();
    for (path, field, expected) in [
        ("/new/monitor/http", "every", "30s"),
        (
            "/new/monitor/http",
            "timeout",
            "10s, or the interval if shorter",
        ),
        ("/new/monitor/http", "http.cert_warn", "30d,14d,7d"),
        ("/new/monitor/http", "http.max_latency", "e.g. 5s"),
        ("/new/monitor/http", "http.degraded_latency", "e.g. 500ms"),
        ("/new/monitor/http", "name", "e.g. my-site"),
        ("/new/monitor/postgres", "postgres.query", "SELECT 1"),
        ("/new/route", "remind", "no reminders"),
        ("/new/silence", "at", "now"),
        ("/heartbeats/new", "grace", "automatic"),
        ("/heartbeats/new", "max_run", "no limit"),
        ("/heartbeats/new", "every", "e.g. 24h"),
        (
            "/new/channel/telegram",
            "telegram.url",
            "https://api.telegram.org",
        ),
        ("/settings/tokens", "label", "e.g. deploy pipeline"),
    ] {
        let page = user.get(path).expect(200);
        assert_eq!(placeholder(&page.body, field), expected, "{path} {field}");
    }
}

#[test]
fn a_hostname_gets_the_scheme_or_port_of_its_check_type() {
    let (up, user) = start();
    let target = |name: &str| json(&up.cli(), &format!("monitor show {name}"))["target"].clone();
    for (kind, field, typed, expected) in [
        (
            "http",
            "http.url",
            " www.example.com ",
            "https://www.example.com/",
        ),
        (
            "http",
            "http.url",
            "localhost/health",
            "https://localhost/health",
        ),
        (
            "ssh",
            "ssh.address",
            "bastion.example.com",
            "bastion.example.com:22",
        ),
        (
            "ssh",
            "ssh.address",
            "git.example.com:2222",
            "git.example.com:2222",
        ),
        (
            "tls",
            "tls.address",
            "mail.example.com ",
            "mail.example.com:443",
        ),
    ] {
        let path = format!("/new/monitor/{kind}");
        user.post(&path, &[("name", "one"), (field, typed)])
            .expect(303);
        assert_eq!(target("one"), expected);
        ok(&up.cli(), "monitor remove one");
    }

    let add = |urls| user.post("/new/monitor/http", &[("http.url", urls)]);
    for rejected in [
        "https//example.com",
        "https://example.com/my report.pdf",
        "example.com:8080",
        "intranet",
    ] {
        add(rejected).expect(422);
    }
    add("a.example.com\r\nhttp://b.example.com\r\n\r\nc.example.com/up").expect(303);
    let monitors = up.cli().rows(&["monitor", "list"]);
    let targets = Vec::from_iter(monitors.iter().map(|it| it["target"].as_str().unwrap()));
    let expected = [
        "https://a.example.com/",
        "http://b.example.com/",
        "https://c.example.com/up",
    ];
    assert_eq!(targets, expected);
}

#[test]
fn a_field_that_selects_by_label_lists_the_labels_of_the_project() {
    let (up, user) = start();
    let assert_hints = |expected: &str| {
        for path in [
            "/new/objective",
            "/new/silence",
            "/new/maintenance",
            "/new/route",
            "/new/channel/webhook",
        ] {
            let page = user.get(path).expect(200).body;
            let (_, hint) = page.split_once("labels-hint\">").expect(path);
            let (hint, _) = hint.split_once("</p>").unwrap();
            assert!(hint.ends_with(expected), "{path}: {hint}");
        }
    };
    let cli = up.cli();
    ok(&cli, "project add other");
    let add = "heartbeat add job --every 25h";
    ok(&cli, &format!("--project other {add} --label foreign=yes"));
    assert_hints("No monitor has a label yet. Select monitors on the overview, and then “Label”.");

    ok(&cli, &format!("{add} --label team=<web>"));
    let monitor = "monitor add shop --http http://127.0.0.1:1 --regions eu";
    ok(&cli, &format!("{monitor} --label service=shop"));
    assert_hints("In use: service=shop, team=&#60;web&#62;");

    let labels: String = (0..9).map(|n| format!(" --label k{n}=v")).collect();
    ok(&cli, &format!("heartbeat add more --every 25h{labels}"));
    assert_hints("k8=v, service=shop, …");
}

#[test]
fn every_form_reads_quotes_commas_and_spaces_in_labels() {
    let (up, user) = start();
    let cli = up.cli();
    ok(&cli, "channel add hook --webhook http://127.0.0.1:1/");
    let labels = ("labels", "squad=\"net\"\r\nteam=web, env=prod\r\ntier = 1");
    let expected = serde_json::json!({"squad": "net", "team": "web", "env": "prod", "tier": "1"});
    for (resource, path, field) in [
        (
            "monitor",
            "/new/monitor/http",
            ("http.url", "http://127.0.0.1:1/"),
        ),
        ("heartbeat", "/heartbeats/new", ("every", "25h")),
        ("route", "/new/route", ("to", "hook")),
        ("silence", "/new/silence", ("for", "1h")),
    ] {
        user.post(path, &[("name", resource), field, labels])
            .expect(303);
        let stored = cli.rows(&[resource, "list"]).remove(0);
        assert_eq!(stored["labels"], expected, "{resource}");
    }
}
