//! The REST guide: its examples work as shown, and it covers every route and every CLI command.

use std::collections::BTreeSet;
use std::mem::discriminant;

use serde_json::{Deserializer, Value};
use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

const PAGE: &str = "reference/rest.md";
/// The commands that do not call a coordinator.
const LOCAL_COMMANDS: [&str; 5] = ["up", "completion", "import", "man", "schema"];
/// Makes every curl call print its status to stderr, including calls in pipelines and loops.
const RECORD_STATUS: &str =
    r#"curl() { command curl -q "$@" -w '\n%{stderr}status %{http_code}\n'; }"#;
/// History is written asynchronously. An example that contains the text needs a row in the list.
const NEEDS_HISTORY: [(&str, &str); 3] = [
    ("/pings/1/body", "/heartbeats/backup/pings"),
    ("/acknowledge", "/heartbeats/backup/incidents"),
    ("/resend", "/channels/tickets/deliveries"),
];

/// A `sh` block, and the output in the `json` block that follows it.
struct Example {
    script: String,
    output: Option<Value>,
}

#[test]
fn the_examples_work_in_order_and_print_what_is_shown() {
    let (server, dns, mail) = (Target::start(), Dnsmasq::start(&[]), MailServer::start());
    let options = Options::new()
        .default_region()
        .args(&["--api-rate", "0", "--smtp-url", &mail.url()])
        .args(&["--smtp-from", "vigilmon@example.com"]);
    let up = Up::start(&options);
    let rest = Rest::admin(&up);
    wait_for_row(&rest, "/agents");
    let reader = Reader::new();
    reader.link(&up.data(), "vigilmon-data");
    reader.write("logo.svg", r#"<svg xmlns="http://www.w3.org/2000/svg"/>"#);

    let mut examples = examples(&local_page(&up, &server, &dns)).into_iter();
    let setup = examples.next().unwrap().script;
    for Example { script, output } in examples {
        for (_, list) in NEEDS_HISTORY.iter().filter(|it| script.contains(it.0)) {
            wait_for_row(&rest, list);
        }
        let all = format!("{RECORD_STATUS}\n{setup}{script}");
        let done = reader.run("bash", &["-euo", "pipefail", "-c", &all]);
        let context = format!("{script}\n{}\n{}", done.out, done.err);
        let is_error = output.as_ref().is_some_and(|it| it["errors"].is_object());
        let expected = if is_error { "status 422" } else { "status 2" };
        let statuses = done.err.lines().filter(|it| it.starts_with("status "));
        let statuses: Vec<_> = statuses.map(|it| it.starts_with(expected)).collect();
        assert!(
            !statuses.is_empty() && !statuses.contains(&false),
            "{context}"
        );
        assert_eq!(done.code != 0, is_error, "{context}");
        // `jq -r` prints this for a key that does not exist.
        assert!(!done.out.lines().any(|it| it == "null"), "{context}");
        if let Some(shown) = output {
            let printed = Deserializer::from_str(&done.out).into_iter::<Value>();
            let printed = printed.last().unwrap().unwrap();
            assert!(has_same_shape(&shown, &printed), "{shown}\n{context}");
        }
    }

    assert!(reader.directory().join("vigilmon.backup").exists());
    // Only the loop that tests routed channels notifies this one, which is in an escalation step.
    wait_for_row(&rest, "/channels/phone/deliveries");
    assert_eq!(listed_routes(), openapi_routes(&up));
}

#[test]
fn the_table_lists_every_command_that_calls_a_coordinator() {
    let reference = docs::page("reference/commands.md");
    let headings = reference.lines().filter(|line| line.starts_with('#'));
    let commands: Vec<_> = headings
        .filter_map(|line| Some(line.split_once("# vigilmon ")?.1))
        .collect();
    let is_group = |name: &str| {
        commands
            .iter()
            .any(|it| it.starts_with(&format!("{name} ")))
    };
    let expected = commands
        .iter()
        .filter(|name| !is_group(name) && !LOCAL_COMMANDS.contains(name))
        .map(|name| (*name).to_owned());
    assert_eq!(table_column(1), expected.collect::<BTreeSet<_>>());
}

#[track_caller]
fn wait_for_row(rest: &Rest, list: &str) {
    wait::until_true(list, WAIT_TIMEOUT, || {
        !rest.get(list).data(200)[0].is_null()
    });
}

/// The guide, with every host that the coordinator would contact replaced by a local server.
fn local_page(up: &Up, server: &Target, dns: &Dnsmasq) -> String {
    let url = server.url().replace("/health", "");
    let address = url.replace("http://", "");
    let with_url = |key| format!(r#""settings": {{"url": "{url}", "{key}""#);
    let mut page = docs::page(PAGE);
    for (from, to) in [
        ("http://127.0.0.1:8440", up.url("")),
        ("cache.example.com:6379", address.clone()),
        ("ldap.example.com:636", address.clone()),
        ("cart.example.com:50051", address),
        ("gateway.example.com", "127.0.0.1".to_owned()),
        ("192.0.2.53", dns.address().to_string()),
        // PagerDuty and Telegram have default URLs.
        (r#""settings": {"key""#, with_url("key")),
        (r#""settings": {"token""#, with_url("token")),
        // The event stream does not end, so read only its headers.
        ("--no-buffer", "--head".to_owned()),
    ] {
        assert!(page.contains(from), "the guide no longer contains {from}");
        page = page.replace(from, &to);
    }
    while let Some(start) = page.find("https://") {
        let host = start + "https://".len();
        let end = host + page[host..].find(['/', '"']).unwrap();
        page.replace_range(start..end, &url);
    }
    page
}

fn examples(page: &str) -> Vec<Example> {
    let mut examples: Vec<Example> = Vec::new();
    for block in page.split("\n```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("sh", script) => examples.push(Example {
                script: format!("{script}\n"),
                output: None,
            }),
            // The MCP configuration has its own test.
            ("json", text) if text.contains("mcpServers") => {}
            ("json", text) => examples.last_mut().unwrap().output = Some(text.parse().unwrap()),
            (language, _) => assert_eq!(language, "text", "this block would not be tested"),
        }
    }
    examples
}

/// Whether two values have the same keys and types.
fn has_same_shape(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Object(a), Value::Object(b)) => {
            let matches =
                |(key, a): (&String, &Value)| b.get(key).is_some_and(|b| has_same_shape(a, b));
            a.len() == b.len() && a.iter().all(matches)
        }
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| has_same_shape(a, b))
        }
        _ => discriminant(a) == discriminant(b),
    }
}

/// The code spans in a column of the table of commands and routes, counted from 1.
fn table_column(column: usize) -> BTreeSet<String> {
    let page = docs::page(PAGE);
    let (_, table) = page.split_once("## Commands and routes").unwrap();
    let cells = table.lines().filter_map(|row| row.split('|').nth(column));
    let spans = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    spans.map(str::to_owned).collect()
}

fn listed_routes() -> BTreeSet<String> {
    let spans = table_column(2).into_iter();
    spans.filter(|span| span.contains(" /")).collect()
}

fn openapi_routes(up: &Up) -> BTreeSet<String> {
    let document = background::get(&up.url("/api/openapi.json")).unwrap();
    let document: Value = document.body.parse().unwrap();
    let mut routes = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        let operations = item.as_object().unwrap().iter();
        let operations = operations.filter(|(_, it)| it["operationId"].is_string());
        routes.extend(operations.map(|(method, _)| format!("{} {path}", method.to_uppercase())));
    }
    routes
}
