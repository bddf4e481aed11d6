//! Compares the field tables in `docs/reference/json-output.md` with what each command prints for
//! `-o json`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{TcpListener, UdpSocket};
use std::path::Path;

use http::HeaderMap;
use serde_json::Value;
use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::page;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

const PAGE: &str = "reference/json-output.md";
/// Types that have no field table.
const PRIMITIVE_TYPES: [&str; 5] = ["string", "number", "boolean", "time", "map"];

/// The tables of the page.
#[derive(Default)]
struct Documented {
    /// The output type of each command.
    commands: BTreeMap<String, String>,
    /// The types of the fields of each object.
    objects: BTreeMap<String, BTreeMap<String, String>>,
    /// The commands that have been checked so far.
    ran: BTreeSet<String>,
    seen: BTreeSet<String>,
    mismatches: BTreeSet<String>,
}

impl Documented {
    fn read() -> Self {
        let text = page(PAGE);
        let (_, text) = text
            .split_once("\n## Output by command")
            .expect("the JSON reference has the section `Output by command`");
        let mut all = Self::default();
        // Objects with the same fields share a row.
        let mut objects = Vec::new();
        for line in text.lines().filter(|line| line.starts_with('|')) {
            let line = line.replace("\\|", "/");
            let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
            match cells[..] {
                [commands, prints] if commands.starts_with('`') => {
                    let prints = prints
                        .split(',')
                        .next()
                        .expect("`split` yields at least one item");
                    for command in quoted(commands).flat_map(alternatives) {
                        all.commands.insert(command, prints.to_owned());
                    }
                }
                [name, fields, kind, _] if fields.starts_with('`') => {
                    if !name.is_empty() {
                        objects = name.split(", ").map(str::to_owned).collect();
                    }
                    let fields = quoted(fields).map(|field| (field.to_owned(), kind.to_owned()));
                    let fields: Vec<_> = fields.collect();
                    for object in &objects {
                        let known = all.objects.entry(object.clone()).or_default();
                        known.extend(fields.clone());
                    }
                }
                _ => {}
            }
        }
        all
    }

    /// Compares a command's output with its documentation. Uses the longest documented command
    /// whose words all appear in `line`, in order.
    fn check(&mut self, line: &[&str], printed: &Value) {
        let is_match = |command: &&String| {
            let mut words = line.iter();
            command.split(' ').all(|word| words.any(|one| *one == word))
        };
        let command = self
            .commands
            .keys()
            .filter(is_match)
            .max_by_key(|one| one.len());
        let Some(command) = command.cloned() else {
            self.mismatches.insert(format!(
                "what `{}` prints is not documented",
                line.join(" ")
            ));
            return;
        };
        let kind = self.commands[&command].clone();
        self.value(&command, &kind, printed);
        self.ran.insert(command);
    }

    fn value(&mut self, at: &str, kind: &str, value: &Value) {
        let (kind, optional) = match kind.strip_suffix('?') {
            Some(kind) => (kind, true),
            None => (kind, false),
        };
        if optional && value.is_null() {
            return;
        }
        let is_valid = match (kind, value) {
            ("string", Value::String(_))
            | ("number", Value::Number(_))
            | ("boolean", Value::Bool(_)) => true,
            ("time", Value::String(text)) => text.ends_with('Z') && text.find('T') == Some(10),
            ("map", Value::Object(_)) => true,
            (list, Value::Array(items)) if list.starts_with('[') => {
                let item_type = list.trim_matches(['[', ']']);
                for item in items {
                    self.value(at, item_type, item);
                }
                true
            }
            (object, Value::Object(fields)) if !PRIMITIVE_TYPES.contains(&object) => {
                self.object(object, fields);
                true
            }
            _ => false,
        };
        if !is_valid {
            self.mismatches
                .insert(format!("{at} is no {kind}: {value}"));
        }
    }

    fn object(&mut self, object: &str, fields: &serde_json::Map<String, Value>) {
        let Some(documented) = self.objects.get(object).cloned() else {
            self.mismatches.insert(format!("`{object}` has no table"));
            return;
        };
        self.seen.insert(object.to_owned());
        for (field, kind) in &documented {
            match fields.get(field) {
                Some(value) => self.value(&format!("{object}.{field}"), kind, value),
                None if kind.ends_with('?') => {}
                None => {
                    self.mismatches
                        .insert(format!("{object}.{field} is documented and missing"));
                }
            }
        }
        let unknown = fields
            .keys()
            .filter(|field| !documented.contains_key(*field));
        let unknown = unknown.map(|field| format!("{object}.{field} is not documented"));
        self.mismatches.extend(unknown);
    }

    /// All mismatches, plus documented commands and objects that were never checked. List items and
    /// optional objects are exempt.
    fn problems(&self) -> Vec<String> {
        let commands = self.commands.keys();
        let not_run = commands.filter(|one| !self.ran.contains(*one));
        let not_run = not_run.map(|one| format!("`{one}` is documented and was not run"));
        let kinds = self.objects.values().flat_map(BTreeMap::values);
        let required: BTreeSet<&String> = kinds
            .filter(|kind| !kind.ends_with('?') && !kind.starts_with('['))
            .filter(|kind| !PRIMITIVE_TYPES.contains(&kind.as_str()))
            .collect();
        let unseen = required
            .into_iter()
            .filter(|kind| !self.seen.contains(*kind));
        let unseen = unseen.map(|kind| format!("no `{kind}` was printed"));
        self.mismatches
            .iter()
            .cloned()
            .chain(not_run)
            .chain(unseen)
            .collect()
    }
}

/// The texts in backquotes.
fn quoted(cell: &str) -> impl Iterator<Item = &str> {
    cell.split('`').skip(1).step_by(2)
}

/// `channel add/remove` as `channel add` and `channel remove`.
fn alternatives(command: &str) -> Vec<String> {
    command
        .split(' ')
        .fold(vec![String::new()], |prefixes, words| {
            let longer = |prefix: &String| -> Vec<String> {
                let each = words.split('/');
                each.map(|word| format!("{prefix} {word}").trim().to_owned())
                    .collect()
            };
            prefixes.iter().flat_map(longer).collect()
        })
}

#[test]
fn every_field_that_a_command_prints_is_documented_and_every_documented_one_is_printed() {
    let fixture = Fixture::with_email_and(|options, _| options.args(&["--demo"]));
    let mut documented = Documented::read();
    let mut run = |line: &[&str]| {
        let printed = fixture.cli.json(line);
        documented.check(line, &printed);
        printed
    };
    let file = |name: &str| {
        fixture
            .up
            .directory()
            .join(name)
            .to_str()
            .unwrap()
            .to_owned()
    };
    let id = |value: &Value| value["id"].as_str().unwrap().to_owned();

    let target = Target::start();
    let url = target.url();
    let add = ["monitor", "add", "site", "--http", &url, "--every", "1s"];
    run(&[&add[..], &["--label", "team=web", "--notify", HOOK]].concat());
    let port = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = port.local_addr().unwrap().to_string();
    let name_server = UdpSocket::bind("127.0.0.1:0").unwrap();
    let name_server = name_server.local_addr().unwrap().to_string();
    std::fs::write(file("steps.yaml"), "- url: /").unwrap();
    let steps = format!("--steps=@{}", file("steps.yaml"));
    for kind in [
        &["--tcp", &port][..],
        &["--tls", &port],
        &["--udp", &name_server, "--send", "x"],
        &["--ssh", &port],
        &["--smtp", &port],
        &["--imap", &port],
        &["--pop3", &port],
        &["--ping", "127.0.0.1"],
        &["--dns", "example.com", "--server", &name_server],
        &[
            "--domain",
            "example.com",
            "--rdap-url",
            &format!("http://{port}/"),
        ],
        &["--grpc", &port],
        &["--postgres", &port],
        &["--mysql", &port],
        &["--redis", &port],
        &["--mqtt", &port],
        &["--multistep", &url, &steps],
        &["--script=disk", "--regions", vigilmon_tests::up::REGIONS[0]],
        &["--ws", &format!("ws://{port}/")],
    ] {
        run(&[&["monitor", "add", "other"], kind].concat());
        run(&["monitor", "remove", "other"]);
    }
    fixture.wait_for_status("site", "up");
    for line in [
        "monitor show site",
        "monitor edit site --failures 1",
        "monitor pause site",
        "monitor resume site",
        "monitor check site",
        "heartbeat add job --every 1h --label team=web",
        "heartbeat edit job --max-run 1h",
        "heartbeat pause job",
        "heartbeat resume job",
        "heartbeat rotate job",
        "heartbeat key",
        "heartbeat show job --snippets",
        "route add web --severity critical --to hook --then 5m=mail",
        "route show web",
        "route edit web --label team=web",
        "route explain site",
        "route list",
        "route test site",
        "objective add web --label team=web --target 99.9",
        "objective edit web --window month",
        "objective show web",
        "objective list",
        "silence add --monitor job --at 2099-01-01 --for 1h --reason later",
        "maintenance add one --at 2099-01-01 --for 1h",
        "maintenance add two --at 2099-01-01 --for 1h",
        "silence edit one --reason upgrade",
        "maintenance edit two --reason upgrade",
        "silence list",
        "maintenance list",
        "silence remove one",
        "maintenance remove two",
        "status-page add acme --title Acme --monitors site,job",
        "status-page edit acme --language de --website https://example.com --subscriptions on --response-times on",
        "status-page list",
        "status-page post acme --title Orders --status resolved --text well",
        "status-page show acme",
        "status-page post acme --edit 1 --text fine",
        "status-page post acme --remove 1",
        "channel show hook",
        "channel add primary --rotation hook",
        "on-call override primary --to mail --for 1h",
        "on-call list",
        "on-call show primary",
        "on-call override primary --remove 1",
        "channel list",
        "channel remove primary",
        "region add sa-east",
        "region set sa-east --display-name South",
        "region list",
        "region assign sa-east --dry-run",
        "region unassign sa-east",
        "region replace us-east sa-east --dry-run",
        "project add acme --plan free",
        "project set acme --max-monitors 7",
        "project list",
        "project show acme",
        "project remove acme",
        "incoming url",
        "coordinator list",
        "settings show",
        "settings set --sign-up=false",
        "settings test-email ops@example.com",
        "token add --role viewer --label wall",
        "token list",
        "token revoke wall",
        "sign-in",
        "demo break --region us-east",
        "demo fix",
    ] {
        run(&words(line));
    }
    let invitation = run(&["member", "invite", "dev@example.com", "--role", "editor"]);
    Visitor::join(&fixture.up, invitation["url"].as_str().unwrap());
    for line in [
        "member set dev@example.com --role viewer",
        "member list",
        "user list",
        "user reset dev@example.com",
        "member remove dev@example.com",
        "user remove dev@example.com",
    ] {
        run(&words(line));
    }
    let job = fixture.cli.json(&["heartbeat", "show", "job"]);
    let ping = format!("{}/start?rid=1", job["ping_url"].as_str().unwrap());
    let response = background::post(&ping, &HeaderMap::new(), b"begun");
    assert_eq!(response.unwrap().status, 200);
    for line in [
        "heartbeat show job",
        "heartbeat list",
        "heartbeat pings job",
        "heartbeat body job 1",
    ] {
        run(&words(line));
    }

    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let incident = opened.incident();
    run(&["monitor", "list"]);
    run(&["monitor", "results", "site"]);
    run(&["incident", "list"]);
    run(&["incident", "list", "--summary"]);
    run(&["uptime"]);
    run(&["policy", "simulate", "site"]);
    run(&["incident", "ack", incident, "--note", "on it"]);
    run(&["incident", "comment", incident, "still"]);
    run(&["incident", "show", incident]);
    run(&["incident", "why", incident]);
    run(&["incident", "resolve", incident, "--force"]);
    run(&["incident", "exclude", incident]);

    run(&[
        "channel",
        "add",
        "spare",
        "--webhook",
        &fixture.receiver.url("spare"),
    ]);
    run(&["channel", "test", HOOK]);
    let sent = || {
        let all = fixture.cli.rows(&["channel", "deliveries", HOOK]);
        all.into_iter().find(|one| one["can_resend"] == true)
    };
    let sent = wait::until("a delivery can be resent", WAIT_TIMEOUT, sent);
    run(&["channel", "deliveries", HOOK]);
    run(&["channel", "deliveries", HOOK, "--resend", &id(&sent)]);

    let token = run(&[
        "agent", "token", "add", "--region", "sa-east", "--label", "rack", "--join", "--name",
        "sa-1",
    ]);
    run(&["agent", "token", "list"]);
    run(&["agent", "token", "revoke", &id(&token)]);
    let agents = run(&["agent", "list"]);
    run(&["agent", "show", &id(&agents[0])]);
    run(&["agent", "revoke", &id(&agents[0])]);

    let reader = "reader@example.com";
    Visitor::new(&fixture.up)
        .post("/status/acme/subscribe", &[("email", reader)])
        .expect(200);
    run(&["status-page", "subscribers", "acme"]);
    run(&["status-page", "subscribers", "acme", "--remove", reader]);
    run(&["status-page", "edit", "acme", "--subscriptions", "off"]);
    run(&["status-page", "subscribers", "acme", "--add", reader]);

    let config_path = file("wanted.yaml");
    let yaml = format!("monitors:\n  - {{name: applied, http: {{url: \"{url}\"}}}}\n");
    std::fs::write(&config_path, yaml).unwrap();
    run(&["diff", "-f", &config_path]);
    run(&["apply", "-f", &config_path]);
    let changes = run(&["changes"]);
    run(&["undo", changes[0]["id"].as_str().unwrap(), "--dry-run"]);
    run(&["backup", &file("state.backup")]);
    run(&["man", &file("man")]);
    run(&["audit"]);
    for line in [
        "monitor remove applied",
        "heartbeat remove job",
        "status-page remove acme",
        "route remove web",
        "objective remove web",
        "channel edit spare --tz Asia/Tokyo --report daily --report-target 99.9",
        "channel remove spare",
        "region remove sa-east",
    ] {
        run(&words(line));
    }
    // `doctor` exits with 1 if it finds a problem, such as a nearly full disk.
    let doctor = fixture.cli.run(&["doctor", "-o", "json"]);
    let findings = serde_json::from_str(&doctor.out).unwrap();
    documented.check(&["doctor"], &findings);
    let event = first_event(&fixture, Path::new(&file("watch")));
    documented.check(&["watch"], &event);

    let problems = documented.problems();
    assert!(problems.is_empty(), "docs/{PAGE}: {problems:#?}");
}

fn first_event(fixture: &Fixture, out: &Path) -> Value {
    let watch = ["watch", "-o", "json", "--since-cursor", "oldest"];
    let watch = fixture.cli.start(&watch, out);
    wait::until("an event is printed", WAIT_TIMEOUT, || {
        let log = watch.log();
        serde_json::from_str(log.lines().find(|line| line.starts_with('{'))?).ok()
    })
}
