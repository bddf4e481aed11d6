//! The documented webhook receivers accept each signed request once, and reject all others.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use serde_json::Value;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::process::Process;
use vigilmon_tests::receiver::{Delivery, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::{background, ports, wait};

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

const PAGE: &str = "reference/webhooks.md";
const OTHER_SECRET: &str = "whsec_YW5vdGhlciBzZWNyZXQgb2YgdGhlIHRlc3RzLCBsb25n";

/// A running example receiver from the documentation.
struct ExampleReceiver {
    process: Process,
    url: String,
}

impl ExampleReceiver {
    fn python(reader: &Reader, port: u16, secrets: &str) -> Self {
        reader.write("receive.py", &blocks(PAGE, "python").concat());
        Self::start(reader, port, "python", "receive.py", secrets)
    }

    fn node(reader: &Reader, port: u16, secrets: &str) -> Self {
        reader.write("receive.mjs", &blocks(PAGE, "js").concat());
        Self::start(reader, port, "node", "receive.mjs", secrets)
    }

    fn start(reader: &Reader, port: u16, program: &str, file: &str, secrets: &str) -> Self {
        let plan = reader.plan(program).args([file, &port.to_string()]);
        let plan = plan.env("WEBHOOK_SECRETS", secrets);
        let log = reader.directory().join(format!("log-{file}-{port}"));
        let mut process = plan.start(&log);
        wait::until_true(&format!("{file} listens"), WAIT_TIMEOUT, || {
            process.must_run();
            TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        let url = format!("http://127.0.0.1:{port}/vigilmon");
        Self { process, url }
    }

    /// Counts how often the receiver has logged an event.
    fn handled(&self, event: &str) -> usize {
        let log = self.process.log();
        log.lines().filter(|line| *line == event).count()
    }

    #[track_caller]
    fn wait_for(&self, event: &str) {
        wait::until_true(event, WAIT_TIMEOUT, || self.handled(event) == 1);
    }
}

#[test]
fn the_python_receiver_accepts_webhooks_during_secret_rotation() {
    let fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    let reader = Reader::new();
    reader.link(&fixture.up.data(), "vigilmon-data");
    let port = ports::free();
    let url = format!("http://127.0.0.1:{port}/vigilmon");
    let mut lines = blocks(PAGE, "sh").into_iter();

    let commands = lines.next().unwrap();
    let commands = commands.replace("https://tickets.example.com/vigilmon", &url);
    let (add, test) = commands.trim().split_once('\n').unwrap();
    let printed = reader.types(add);
    let secret = printed
        .split_whitespace()
        .find(|word| word.starts_with("whsec_"));
    let secret = secret.unwrap_or_else(|| panic!("the secret is printed once: {printed}"));
    let both = format!("{OTHER_SECRET} {secret}");
    let example = ExampleReceiver::python(&reader, port, &both);
    reader.types(test);
    example.wait_for("test -");
    target.behave(Behaviour::status(503));
    example.wait_for("incident.opened site");

    let replaced = lines
        .next()
        .unwrap()
        .replace("whsec_YOUR_NEW_SECRET", OTHER_SECRET);
    drop(example);
    let example = ExampleReceiver::python(&reader, port, OTHER_SECRET);
    let before = reader.run("sh", &["-euc", test]);
    assert_ne!(
        before.code, 0,
        "a signature made with the old secret is rejected: {before:#?}"
    );
    reader.types(&replaced);
    assert_eq!(example.handled("test -"), 2);
    target.behave(Behaviour::healthy());
    example.wait_for("incident.resolved site");
}

#[test]
fn receivers_deduplicate_and_reject_tampered_stale_and_wrongly_signed_requests() {
    let (_fixture, _target, opened) = open_incident();
    let reader = Reader::new();
    let both = format!("{OTHER_SECRET} {SECRET}");
    for example in [
        ExampleReceiver::python(&reader, ports::free(), &both),
        ExampleReceiver::node(&reader, ports::free(), &both),
    ] {
        let send = |headers: &HeaderMap, body: &[u8]| {
            background::post(&example.url, headers, body)
                .unwrap()
                .status
        };
        let genuine = opened.headers.clone();
        let mut changed = opened.raw.to_vec();
        changed[0] = b'[';
        assert_eq!(send(&genuine, &changed), 401, "a modified body is rejected");
        for (name, secret, age) in [
            ("stale", SECRET, 600),
            ("a stranger's", "whsec_c3RyYW5nZXI=", 0),
        ] {
            let headers = signed(&opened, secret, age);
            assert_eq!(send(&headers, &opened.raw), 401, "{name}");
        }
        assert_eq!(
            send(&HeaderMap::new(), &opened.raw),
            401,
            "an unsigned request is rejected"
        );
        assert_eq!(example.handled("incident.opened site"), 0);

        assert_eq!(send(&genuine, &opened.raw), 204);
        assert_eq!(
            send(&genuine, &opened.raw),
            204,
            "a duplicate delivery is acknowledged"
        );
        assert_eq!(example.handled("incident.opened site"), 1);
        let new = signed(&opened, OTHER_SECRET, 0);
        assert_eq!(
            send(&new, &opened.raw),
            204,
            "a signature made with either secret is accepted"
        );
    }
}

#[test]
fn a_signature_is_verified_in_a_shell() {
    let (_fixture, _target, opened) = open_incident();
    let reader = Reader::new();
    reader.write("verify.sh", &blocks(PAGE, "bash").concat());
    let header = |name: &str| opened.headers[name].to_str().unwrap();
    let verify = |body: &str| {
        reader.write("body", body);
        let [id, timestamp] = ["webhook-id", "webhook-timestamp"].map(header);
        let signature = header("webhook-signature");
        let line = format!("sh verify.sh {SECRET} {id} {timestamp} {signature} <body");
        reader.run("sh", &["-euc", &line])
    };
    let body = std::str::from_utf8(&opened.raw).unwrap();
    let genuine = verify(body);
    assert_eq!(genuine.code, 0, "{genuine:#?}");
    assert_eq!(genuine.out.trim(), header("webhook-signature"));
    let changed = verify(&body.replacen('{', "[", 1));
    assert_eq!(changed.code, 1, "{changed:#?}");
}

#[test]
fn payloads_have_the_documented_shape() {
    let (fixture, target, opened) = open_incident();
    fixture
        .cli
        .ok(&["incident", "ack", opened.incident(), "--note", "on it"]);
    let updated = fixture.wait_for("incident.updated", "site");
    fixture.cli.ok(&["channel", "test", HOOK]);
    let is_test = |delivery: &Delivery| delivery.kind() == "test";
    let test = fixture
        .receiver
        .wait_for(HOOK, "the test notification", WAIT_TIMEOUT, is_test);
    target.behave(Behaviour::healthy());
    let resolved = fixture.wait_for("incident.resolved", "site");
    let add = ["heartbeat", "add", "nightly_cleanup", "--every", "1s"];
    let url = fixture.cli.ok(&add).trim().to_owned();
    assert_eq!(background::get(&url).unwrap().status, 200);
    let missed = fixture.wait_for("incident.opened", "nightly_cleanup");

    let slow = Target::start();
    slow.behave(Behaviour {
        after: Duration::from_secs(1),
        ..Behaviour::healthy()
    });
    let labelled = ["--label", "team=web", "--degraded-latency", "20ms"];
    let add = ["monitor", "add", "slow", "--every", "2s", "--http"];
    fixture
        .cli
        .ok(&[&add[..], &[&slow.url()], &labelled].concat());
    let degraded = fixture.wait_for("monitor.degraded", "slow");

    let sent = [opened, updated, resolved, missed, test, degraded];
    let documented: Vec<Value> = blocks(PAGE, "json")
        .iter()
        .map(|block| serde_json::from_str(block).unwrap())
        .collect();
    assert_eq!(documented.len(), sent.len());
    for (documented, sent) in documented.iter().zip(&sent) {
        let mut shapes = [documented, &sent.body].map(|body| {
            let mut shape = BTreeMap::new();
            describe(body, String::new(), &mut shape);
            shape
        });
        // The region lists vary between runs and may be empty, so compare only the counts.
        for shape in &mut shapes {
            shape.retain(|path, _| !path.starts_with(".data.regions.") || path.ends_with("ed"));
        }
        assert_eq!(shapes[0], shapes[1], "{}", sent.kind());
        assert_eq!(documented["type"], sent.kind());
    }
}

/// Records the JSON type at each path of a document.
fn describe(value: &Value, path: String, shape: &mut BTreeMap<String, &'static str>) {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "text",
        Value::Array(_) => "list",
        Value::Object(entries) => {
            // Whether `not_rechecked` is present depends on the order of the checks.
            for (name, value) in entries.iter().filter(|(name, _)| *name != "not_rechecked") {
                describe(value, format!("{path}.{name}"), shape);
            }
            "object"
        }
    };
    shape.insert(path, kind);
}

/// Opens an incident for a labeled monitor, and returns its notification.
fn open_incident() -> (Fixture, Target, Delivery) {
    let fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &["--label", "team=web"]);
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    (fixture, target, opened)
}

/// Builds the headers of a notification that was signed with `secret`, `age` seconds ago.
fn signed(message: &Delivery, secret: &str, age: i64) -> HeaderMap {
    let now = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .unwrap();
    let at = i64::try_from(now.as_secs()).unwrap() - age;
    let signer = standardwebhooks::Webhook::new(secret).unwrap();
    // Use a new ID, so that the request is not a duplicate. The signature covers the ID.
    let id = format!("{}-{at}-{}", message.id, secret.len());
    let signature = signer.sign(&id, at, &message.raw).unwrap();
    [
        ("webhook-id", id),
        ("webhook-timestamp", at.to_string()),
        ("webhook-signature", signature),
    ]
    .into_iter()
    .map(|(name, value)| {
        (
            name.parse().unwrap(),
            HeaderValue::from_str(&value).unwrap(),
        )
    })
    .collect()
}
