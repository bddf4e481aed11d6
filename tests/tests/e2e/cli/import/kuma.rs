//! Imports from a database that another process keeps open, as a running Uptime Kuma does.

mod clients;
mod directory;
mod dump;

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::json;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{ports, wait};

use super::import_paths;
use crate::fixture::WAIT_TIMEOUT;

const SCHEMA: &str = "
    PRAGMA journal_mode = WAL;
    CREATE TABLE monitor (
        id INTEGER PRIMARY KEY, name TEXT, type TEXT, url TEXT, parent INTEGER, keyword TEXT,
        json_path TEXT, expected_value TEXT, hostname TEXT, port INTEGER, push_token TEXT,
        active BOOLEAN DEFAULT 1, upside_down BOOLEAN DEFAULT 0, interval INTEGER DEFAULT 2
    );
    CREATE TABLE notification (id INTEGER PRIMARY KEY, name TEXT, active BOOLEAN, config TEXT);
    CREATE TABLE monitor_notification (monitor_id INTEGER, notification_id INTEGER);
    CREATE TABLE heartbeat (id INTEGER PRIMARY KEY, msg BLOB);";

/// Runs a script, and then repeats a second one until its standard input is closed.
const WRITER: &str = "
import select, sqlite3, sys
database = sqlite3.connect(sys.argv[1], timeout=60)
database.executescript(sys.argv[2])
print('ready', flush=True)
while not select.select([sys.stdin], [], [], 0.005)[0]:
    database.executescript(sys.argv[3])
";

struct Writer(Child);

impl Writer {
    fn start(directory: &Path, rows: &str, repeated: &str) -> Self {
        let child = Command::new(vigilmon_tests::programs::system("python3"))
            .args(["-c", WRITER])
            .arg(directory.join("kuma.db"))
            .args([&format!("{SCHEMA}{rows}"), repeated])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let mut writer = Self(child.unwrap());
        let mut lines = BufReader::new(writer.0.stdout.as_mut().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "ready");
        writer
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Waiting closes the standard input.
        let _ = self.0.wait();
    }
}

fn import(directory: &Path) -> String {
    import_paths("uptime-kuma", &[directory]).yaml
}

fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).unwrap();
    let paths = paths.map(|entry| entry.unwrap().path());
    paths
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect()
}

#[test]
fn imported_kuma_monitors_keep_their_verdicts_recipients_and_push_urls() {
    let (site, hooks) = (Target::start(), Target::start());
    site.behave(Behaviour::body(
        "{\n  \"ready\": true,\n  \"count\": \"3\",\n  \"message\": \"St\\u00f6rung\"\n}",
    ));
    let (url, closed) = (site.url(), ports::free());
    let stalled = ports::free();
    let padding = "x".repeat(2000);
    let location = format!("limit_rate_after 1k; limit_rate 1; return 200 {padding};");
    let _nginx = Nginx::start(stalled, &format!("location / {{ {location} }}"));
    let hook = |name: &str| {
        let url = format!("{}?{name}", hooks.url());
        json!({"type": "webhook", "webhookURL": url, "webhookContentType": "json"})
    };
    let (team, unused) = (hook("team"), hook("unused"));
    let rows = format!(
        r#"
        INSERT INTO monitor (id, name, type, url, parent, keyword, json_path, expected_value) VALUES
            (1, 'Shop', 'group', NULL, NULL, NULL, NULL, NULL),
            (2, 'ready', 'keyword', '{url}', 1, '"ready":true', NULL, NULL),
            (3, 'count', 'json-query', '{url}', 1, 'left over', 'count', '3'),
            (4, 'member', 'json-query', '{url}', 1, NULL, 'count', '4'),
            (5, 'silent', 'keyword', '{url}', NULL, 'absent', NULL, NULL),
            (6, 'escaped', 'keyword', '{url}', NULL, 'Störung', NULL, NULL),
            (7, 'stalled', 'http', 'http://127.0.0.1:{stalled}/', NULL, NULL, NULL, NULL);
        INSERT INTO monitor (name, type, hostname, port, upside_down, active) VALUES
            ('closed', 'port', '127.0.0.1', {closed}, 1, 1),
            ('disabled', 'port', '127.0.0.1', {closed}, 0, 0);
        INSERT INTO monitor (name, type, push_token, interval) VALUES
            ('backup', 'push', 'Abcde12345', 3600);
        INSERT INTO notification VALUES (1, 'team', 1, '{team}'), (2, 'unused', 1, '{unused}');
        INSERT INTO monitor_notification VALUES (1, 1);"#
    );
    let data = tempfile::tempdir().unwrap();
    let _kuma = Writer::start(data.path(), &rows, "");
    let before = contents(data.path());
    let yaml = import(data.path());
    assert!(contents(data.path()) == before, "the import changed a file");

    let up = Up::start(&Options::new());
    let cli = up.cli();
    let file = up.directory().join("imported.yaml");
    fs::write(&file, yaml).unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    Visitor::new(&up)
        .get("/api/push/Abcde12345?status=up&msg=OK&ping=")
        .expect(200);
    for (kind, name, status) in [
        ("monitor", "ready", "up"),
        ("monitor", "count", "up"),
        ("monitor", "closed", "up"),
        ("monitor", "escaped", "up"),
        ("monitor", "stalled", "down"),
        ("monitor", "member", "down"),
        ("monitor", "silent", "down"),
        ("monitor", "disabled", "paused"),
        ("heartbeat", "backup", "up"),
    ] {
        wait::until_true_slow(&format!("{name} is {status}"), WAIT_TIMEOUT, || {
            cli.json(&[kind, "show", name])["status"] == status
        });
    }
    wait::until_true("the group's notification", WAIT_TIMEOUT, || {
        !hooks.hits().is_empty()
    });
    let deliveries = |channel: &str| cli.ok(&["channel", "deliveries", channel, "-o", "json"]);
    let team = deliveries("team");
    assert!(
        team.contains("member") && !team.contains("silent"),
        "{team}"
    );
    assert!(cli.rows(&["channel", "deliveries", "unused"]).is_empty());
}

#[test]
fn a_kuma_database_is_read_consistently_during_writes_and_checkpoints() {
    let rows = "
        PRAGMA synchronous = OFF;
        PRAGMA wal_autocheckpoint = 2;
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200)
        INSERT INTO monitor (name, type, url, keyword)
            SELECT 'site ' || i, 'http', 'http://127.0.0.1/' || i, '' FROM n;";
    // Moves every row to other pages, without changing what is imported.
    let repeated = "
        UPDATE monitor SET keyword = hex(randomblob(abs(random()) % 400));
        REPLACE INTO heartbeat VALUES (1, randomblob(9000));";
    let data = tempfile::tempdir().unwrap();
    let _kuma = Writer::start(data.path(), rows, repeated);
    let first = import(data.path());
    assert_eq!(first.matches("http://127.0.0.1/").count(), 200);
    for _ in 0..4 {
        assert_eq!(import(data.path()), first);
    }
}
