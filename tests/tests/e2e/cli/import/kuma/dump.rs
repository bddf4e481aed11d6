//! Dumps of a real MariaDB server.

use vigilmon_tests::mariadb::MariaDb;

use super::super::input::rejected;
use super::*;

/// Valid for both databases. `heartbeat` is history.
const CONFIGURATION: &str = r#"
    CREATE TABLE monitor (
        id INTEGER PRIMARY KEY, name VARCHAR(150), type VARCHAR(20), url TEXT, keyword VARCHAR(255), body TEXT,
        method TEXT, description TEXT, parent INTEGER, push_token VARCHAR(32), timeout DOUBLE DEFAULT 48,
        active BOOLEAN DEFAULT 1, `interval` INTEGER DEFAULT 60, conditions TEXT DEFAULT '[]'
    );
    INSERT INTO monitor (id, name, type, url, keyword, body, method, description, parent, push_token) VALUES
        (1, 'Shop 🙂', 'group', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
        (2, 'It''s "up"', 'keyword', 'https://example.com/', 'C:\dir);', '{"a": "b\\n"}', 'POST', 'Störung
INSERT INTO `tag` VALUES (1);
-- Dump completed', 1, NULL),
        (3, '123', 'http', 'https://example.com/?a=1', NULL, '', 'GET', 'NULL', 1, NULL),
        (4, 'backup', 'push', NULL, NULL, NULL, NULL, NULL, NULL, 'Abcde12345');
    UPDATE monitor SET timeout = 2.5, active = 0 WHERE id = 3;
    CREATE TABLE notification (id INTEGER PRIMARY KEY, name TEXT, active BOOLEAN, config LONGTEXT);
    INSERT INTO notification VALUES
        (1, 'team', 1, '{"type":"webhook","webhookURL":"https://hooks.example.com/canary","webhookContentType":"json"}');
    CREATE TABLE monitor_notification (id INTEGER PRIMARY KEY, monitor_id INTEGER, notification_id INTEGER);
    INSERT INTO monitor_notification VALUES (1, 1, 1), (2, 4, 1);
    CREATE TABLE status_page (id INTEGER PRIMARY KEY, slug VARCHAR(255), title TEXT, icon TEXT);
    INSERT INTO status_page VALUES (1, 'acme', 'Acme 🙂', '/icon.svg');
    CREATE TABLE `group` (id INTEGER PRIMARY KEY, name TEXT, public BOOLEAN, status_page_id INTEGER);
    INSERT INTO `group` VALUES (1, 'Services', 1, 1);
    CREATE TABLE monitor_group (id INTEGER PRIMARY KEY, monitor_id INTEGER, group_id INTEGER);
    INSERT INTO monitor_group VALUES (1, 2, 1);
    CREATE TABLE maintenance (
        id INTEGER PRIMARY KEY, title TEXT, active BOOLEAN, strategy TEXT, start_date DATETIME, end_date DATETIME,
        timezone TEXT
    );
    INSERT INTO maintenance VALUES (1, 'Move', 1, 'single', '2099-01-01 02:00:00', '2099-01-01 03:00:00', 'UTC');
    CREATE TABLE monitor_maintenance (id INTEGER PRIMARY KEY, monitor_id INTEGER, maintenance_id INTEGER);
    INSERT INTO monitor_maintenance VALUES (1, 2, 1);
    CREATE TABLE heartbeat (id INTEGER PRIMARY KEY, msg TEXT);
    INSERT INTO heartbeat VALUES (1, 'it''s down');"#;

#[test]
fn a_dump_converts_like_the_same_configuration_in_sqlite_or_is_rejected_with_the_cause() {
    let data = tempfile::tempdir().unwrap();
    let replaced = "DROP TABLE monitor; DROP TABLE notification; DROP TABLE monitor_notification; DROP TABLE heartbeat;";
    drop(Writer::start(
        data.path(),
        &format!("{replaced}{CONFIGURATION}"),
        "",
    ));
    let expected = import(data.path());
    for part in ["Acme 🙂", "Störung", "2099-01-01", "canary", "Abcde12345"] {
        assert!(expected.contains(part), "{part}: {expected}");
    }
    let server = MariaDb::start(&[]);
    // A backslash then has no special meaning, as in SQLite.
    server.sql(&format!(
        "SET NAMES utf8mb4; CREATE DATABASE kuma CHARACTER SET utf8mb4; USE kuma;
         SET sql_mode = 'NO_BACKSLASH_ESCAPES'; {CONFIGURATION}"
    ));
    let dump = |option: &str| server.dump(&["--single-transaction", option, "kuma"]);
    let usual = dump("--opt");
    for text in [
        usual.clone(),
        dump("--skip-extended-insert"),
        format!("\u{feff}{}", usual.replace('\n', "\r\n")),
    ] {
        let path = data.path().join("kuma.sql");
        fs::write(&path, text).unwrap();
        assert_eq!(import(&path), expected);
    }

    let utf16 = Vec::from_iter(
        format!("\u{feff}{usual}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes),
    );
    let truncated = &usual[..usual.rfind("-- Dump completed").unwrap()];
    for (content, cause) in [
        (utf16, "UTF-16"),
        (truncated.into(), "without `-- Dump completed`"),
        (usual.repeat(2).into(), "creates a table again"),
        (
            dump("--complete-insert").into(),
            "has unsupported syntax; dump one database with the default options",
        ),
        (dump("--replace").into(), "unsupported syntax"),
        (usual.replace('`', "\"").into(), "unsupported syntax"),
        (dump("--compact").into(), "dump with the default options"),
        (dump("--no-data").into(), "no monitors"),
    ] {
        let error = rejected("uptime-kuma", &content);
        assert!(
            error.contains(cause) && !error.contains("canary"),
            "{error}"
        );
    }
    assert!(rejected("gatus", usual.as_bytes()).contains("vigilmon import uptime-kuma input"));
}
