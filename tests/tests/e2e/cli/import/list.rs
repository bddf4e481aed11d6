//! `vigilmon import list`: lists of targets, and tables as spreadsheets and UptimeRobot save them.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::cli::run_without_context;

use super::input::rejected;

const TABLE: &str = "Name,URL,Type,Interval,Keyword\n\
                     Störung,https://example.com/,HTTP,5m,Welcome\n\
                     ,db.example.com:5432,Port,60,\n";

/// The imported configuration, and standard error.
#[track_caller]
fn imported(content: impl AsRef<[u8]>) -> (Value, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("input"), content).unwrap();
    let done = run_without_context(directory.path(), &["import", "list", "input", "-o", "json"]);
    assert_eq!(done.code, 0, "{done:?}");
    (serde_json::from_str(&done.out).unwrap(), done.err)
}

#[track_caller]
fn assert_mentions(stderr: &str, phrases: &[&str]) {
    for phrase in phrases {
        assert!(stderr.contains(phrase), "{phrase}: {stderr}");
    }
}

#[test]
fn each_line_becomes_a_monitor_that_is_named_after_its_target() {
    let (output, stderr) = imported(
        "# Production\nhttps://a.example/x?key=s3cret\n\nhttps://a.example/y # API\n\
         db.example:5432\nnonsense\n[2001:db8::1]:22\nftp://ann:s3cret@a.example\n\
         https://a.example:99999/\nb.example\nicmp://192.0.2.1\ntls://c.example\n",
    );
    let expected = json!([
        {"name": "a.example-x", "http": {"url": "https://a.example/x?key=s3cret"}},
        {"name": "a.example-y", "http": {"url": "https://a.example/y"}},
        {"name": "db.example-5432", "tcp": {"address": "db.example:5432"}},
        {"name": "2001-db8-1-22", "tcp": {"address": "[2001:db8::1]:22"}},
        {"name": "b.example", "http": {"url": "https://b.example"}},
        {"name": "192.0.2.1", "ping": {"host": "192.0.2.1"}},
        {"name": "c.example-443", "tls": {"address": "c.example:443"}},
    ]);
    assert_eq!(output["monitors"], expected);
    assert_mentions(
        &stderr,
        &[
            "line 6: ",
            "line 8: ",
            "line 9: ",
            "https:// is assumed",
            "vigilmon diff",
        ],
    );
    assert!(!stderr.contains("s3cret"), "{stderr}");
}

#[test]
fn the_way_a_table_was_saved_does_not_change_the_result() {
    let expected = json!([
        {"name": "Störung", "http": {"url": "https://example.com/", "contains": "Welcome"}, "every": "5m"},
        {"name": "db.example.com-5432", "tcp": {"address": "db.example.com:5432"}, "every": "1m"},
    ]);
    let texts = [
        TABLE.to_owned(),
        TABLE.replace(',', ";"),
        TABLE.replace(',', "\t"),
        TABLE.replace(',', " , "),
        TABLE.replace('\n', "\r"),
        TABLE.replace('\n', "\r\n,,,,\r\n\r\n"),
        TABLE.replace("Name,URL", "NAME,\"url\""),
        format!("\u{feff}{TABLE}"),
        format!("sep=,\nWebsite\nOur sites, as of May; all\n\n{TABLE}"),
    ];
    let with_bom = format!("\u{feff}{TABLE}");
    let utf16 = with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in texts.map(String::into_bytes).into_iter().chain([utf16]) {
        let (output, stderr) = imported(&bytes);
        assert_eq!(output["monitors"], expected, "{stderr}");
        assert!(!stderr.contains("warning"), "{stderr}");
    }
}

#[test]
fn every_value_of_an_uptimerobot_export_is_used_or_reported() {
    let (output, stderr) = imported(
        "ID,Type,Status,Friendly Name,URL/IP,Keyword Type,Keyword Value,Port,Interval,Owner\n\
         1,HTTP(s),Paused,Shop,https://a.example/,,,,300,ann\n\
         2,Keyword,Up,Shop,https://b.example/,Exists,Error,,,\n\
         3,Keyword,Down,Blog,https://c.example/,Not Exists,\"Hi, you\",,,\n\
         4,Port,Up,Mail,mail.example,,,25,,\n\
         5,Ping,Up,Router,192.0.2.1,,,80,,\n\
         6,Heartbeat,Up,Backup,https://heartbeat.example/m1,,,,86400,\n",
    );
    let expected = json!([
        {"name": "Shop", "http": {"url": "https://a.example/"}, "every": "5m", "paused": true},
        {"name": "Shop-2", "http": {"url": "https://b.example/", "not_contains": "Error"}},
        {"name": "Blog", "http": {"url": "https://c.example/", "contains": "Hi, you"}},
        {"name": "Mail", "tcp": {"address": "mail.example:25"}},
        {"name": "Router", "ping": {"host": "192.0.2.1"}},
    ]);
    assert_eq!(output["monitors"], expected);
    assert_eq!(
        output["heartbeats"],
        json!([{"name": "Backup", "every": "1d", "alarm_before_first_ping": true}])
    );
    assert_mentions(
        &stderr,
        &["`Owner`", "`ID`", "the port does not", "new ping URL"],
    );
}

#[test]
fn a_bad_row_is_reported_with_its_line_and_does_not_stop_the_rest() {
    let (output, stderr) = imported(
        "name,url,interval (min),notes\n\n\
         a,https://a.example/,5,\"two\nlines\"\n\
         \"b,https://b.example/,5\n\
         c,https://c.example/,soon\n\n\
         d,https://d.example/,5,x,y\n\
         e,,5\n\
         \"f\",https://f.example/,0.5\n",
    );
    let expected = json!([
        {"name": "a", "http": {"url": "https://a.example/"}, "every": "5m", "description": "two\nlines"},
        {"name": "f", "http": {"url": "https://f.example/"}, "every": "30s"},
    ]);
    assert_eq!(output["monitors"], expected);
    let reasons = [
        "line 5: it has an unclosed quote",
        "line 6: invalid interval",
        "line 8: it has more columns",
        "line 9: it has no URL",
    ];
    assert_mentions(&stderr, &reasons);
}

#[test]
fn an_ambiguous_file_is_an_error_that_states_the_cause() {
    for (content, cause) in [
        ("Shop,https://a.example/\n", "no header has a `URL` column"),
        ("http://a/,Shop\nhttp://b/,Blog\n", "several columns"),
        ("url,target\na.example,b.example\n", "`url` and `target`"),
        ("url,interval\nhttps://a.example/,5\n", "seconds or minutes"),
        ("sites:\n  - url: https://a.example/\n", "import upptime"),
        ("", "no checks"),
    ] {
        assert_mentions(&rejected("list", content.as_bytes()), &[cause]);
    }
}

#[test]
fn a_spreadsheet_is_distinguished_from_an_archive() {
    let zip = |entry: &str| format!("PK\x03\x04{}{entry}", "\0".repeat(26)).into_bytes();
    for (content, advice) in [
        (zip("[Content_Types].xml"), "save the sheet as CSV"),
        (zip("mimetype"), "save the sheet as CSV"),
        (b"\xd0\xcf\x11\xe0".to_vec(), "save the sheet as CSV"),
        (zip("sites.csv"), "extract it first"),
    ] {
        assert_mentions(&rejected("list", &content), &[advice]);
    }
}

#[test]
fn an_interval_that_may_be_in_milliseconds_is_not_imported_as_seconds() {
    let (output, stderr) = imported(
        "name,url,type,interval\na,https://a.test/,http,60000\nb,https://b.test/,http,45500\n\
         c,https://c.test/,http,86400\nd,https://d.test/,http,29999\ne,,heartbeat,90500\n",
    );
    let names = |kind: &str| {
        let all = output[kind].as_array().unwrap().iter();
        Vec::from_iter(all.map(|it| it["name"].as_str().unwrap()))
    };
    assert_eq!(
        [names("monitors"), names("heartbeats")],
        [vec!["c", "d"], vec!["e"]]
    );
    assert_mentions(
        &stderr,
        &["write `60000s` or `60s`", "write `45500s` or `45500ms`"],
    );
    let (output, _) = imported("url,interval\nhttps://a.test/,45500ms\n");
    assert_eq!(output["monitors"].as_array().unwrap().len(), 1);
}

#[test]
fn an_interval_can_be_a_fraction_with_its_own_unit() {
    let rows =
        "name,url,interval (min)\na,https://a.example/,1.5 min\nb,https://b.example/,\"0,5h\"\n";
    let yaml = super::import("list", &[("list.csv", rows)]).yaml;
    assert!(
        yaml.contains("every: 1m30s") && yaml.contains("every: 30m"),
        "{yaml}"
    );
}
