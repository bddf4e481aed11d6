use serde_json::{Value, json};

use crate::import::testing::{self, Finished};

fn imported(yaml: &str) -> Finished {
    testing::finish(super::import(&testing::source(yaml)).unwrap())
}

/// Imports one site named `a`, and returns its monitor and the warnings about it.
fn site(keys: &str) -> (Value, Vec<String>) {
    let finished = imported(&format!("sites:\n  - {{name: a, {keys}}}"));
    let monitor = finished.object("monitors", "a").clone();
    let mut warnings = finished.warnings;
    warnings.retain(|warning| warning.starts_with("monitor \"a\""));
    (monitor, warnings)
}

#[track_caller]
fn exact(keys: &str) -> Value {
    let (monitor, warnings) = site(keys);
    assert_eq!(warnings, [""; 0]);
    monitor
}

#[test]
fn defaults_are_written_explicitly() {
    let expected = json!({
        "name": "a",
        "http": {
            "url": "http://example.com",
            "expect_status": ["200-208", 226, "300-308"],
            "follow_redirects": 3,
            "max_latency": "1m",
        },
        "every": "5m",
        "timeout": "1m",
        "failures": 1,
    });
    assert_eq!(exact("url: example.com"), expected);
    let url = &exact("url: 'a.test/?to=https://b.test'")["http"]["url"];
    assert_eq!(url, "http://a.test/?to=https://b.test");
}

#[test]
fn request_settings_and_assertions_are_imported() {
    let monitor = exact(
        "url: 'https://example.com', method: put, body: 'a=1', maxRedirects: 0, tags: [edge], \
         headers: ['X-A: 1', 'x-a: 2', 'Accept:', 'content-length: 3', 'Connection: close', \
         {X-B: 'b:c'}], requestTimeout: 20, \
         expectedStatusCodes: [200, '999'], maxResponseTime: 1500, __dangerous__body_down: oops, \
         __dangerous__body_down_if_text_missing: fine, __dangerous__disable_verify_host: true",
    );
    let expected = json!({
        "url": "https://example.com",
        "method": "PUT",
        "header": {
            "X-A": "1, 2",
            "X-B": "b:c",
            "Content-Type": "application/x-www-form-urlencoded",
        },
        "body": "a=1",
        "expect_status": [200, 999],
        "contains": ["fine"],
        "not_contains": ["oops"],
        "max_latency": "20s",
        "degraded_latency": ["1s500ms"],
        "follow_redirects": 0,
        "insecure": true,
    });
    assert_eq!(monitor["http"], expected);
    assert_eq!(monitor["timeout"], "20s");
    assert_eq!(monitor["labels"], json!({"edge": ""}));
}

#[test]
fn only_upper_case_names_are_variables() {
    let monitor = exact(
        "url: '$BASE/a?$top=1', method: PUT, body: '$KEY_2. ${X} $5 $', \
         __dangerous__body_down: $WORD",
    );
    assert_eq!(monitor["http"]["not_contains"], json!(["${WORD}"]));
    assert_eq!(monitor["http"]["url"], "${BASE}/a?$top=1");
    assert_eq!(monitor["http"]["body"], "${KEY_2}. $${X} $5 $");
}

#[test]
fn other_check_types_are_imported() {
    let tcp = |keys: &str| exact(&format!("check: tcp-ping, {keys}"))["tcp"].clone();
    let expected = json!({"address": "example.com:25", "ip": 4});
    assert_eq!(tcp("url: example.com, port: 25"), expected);
    let expected = json!({"address": "[2001:db8::1]:80", "ip": 6});
    assert_eq!(tcp("url: '2001:db8::1', ipv6: true"), expected);
    let expected = json!({"address": "${HOST}:${PORT}"});
    assert_eq!(tcp("url: $HOST, port: $PORT"), expected);

    let expected =
        json!({"address": "example.com:443", "insecure": true, "cert_min_validity": "7d"});
    assert_eq!(exact("check: ssl, url: example.com")["tls"], expected);
    let socket = exact("check: ws, url: 'https://example.com/live', body: hi");
    assert_eq!(socket["ws"], json!({"url": "wss://example.com/live"}));
}

#[test]
fn a_site_that_must_not_respond_is_inverted() {
    let (monitor, warnings) = site("url: example.com, expectedStatusCodes: [0]");
    assert_eq!(monitor["invert"], true);
    assert_eq!(monitor["http"]["expect_status"], json!(["100-999"]));
    assert_eq!(warnings.len(), 1, "{warnings:?}");
}

#[test]
fn each_difference_is_one_warning() {
    for (keys, expected) in [
        ("expectedStatusCodes: [200, 0]", "includes 0"),
        ("expectedStatusCodes: [200, 1000]", "`1000`"),
        ("expectedStatusCodes: []", "no usable code"),
        ("__dangerous__body_degraded: slow", "stays up"),
        ("__dangerous__body_degraded_if_text_missing: x", "stays up"),
        ("__dangerous__body_down: [a, b]", "not a string"),
        ("headers: [no colon]", "header is not sent"),
        ("headers: [$AUTH_HEADER]", "credentials"),
        ("headers: ['X: $DYNAMIC_RANDOM_NUMBER']", "constant"),
        ("method: POST", "continues with GET"),
        ("headers: ['X-Api-Key: k']", "credentials"),
        ("headers: ['X-JWT: k']", "credentials"),
        ("connectTimeout: 2", "`connectTimeout`"),
        ("type: globalping", "Globalping"),
        ("check: tcp", "`check: tcp`"),
        ("check: icmp", "`check: icmp`"),
        ("check: tcp-ping", "bare hostname"),
    ] {
        let (_, warnings) = site(&format!("url: 'https://example.com', {keys}"));
        assert_eq!(warnings.len(), 1, "{keys}: {warnings:?}");
        assert!(warnings[0].contains(expected), "{keys}: {warnings:?}");
    }
}

#[test]
fn the_workflow_schedule_becomes_the_interval() {
    for (cron, every, is_warned) in [
        ("*/7 * * * *", "7m", false),
        ("15,45 * * * *", "30m", false),
        ("0 */6 * * *", "6h", false),
        ("*/10 8-17 * * *", "10m", true),
        ("often", "5m", true),
    ] {
        let finished = imported(&format!(
            "{{sites: [{{name: a, url: example.com}}], workflowSchedule: {{uptime: '{cron}'}}}}"
        ));
        assert_eq!(finished.object("monitors", "a")["every"], every, "{cron}");
        let warnings = finished.warnings.join("\n");
        assert_eq!(warnings.contains("workflowSchedule"), is_warned, "{cron}");
    }
}

#[test]
fn the_status_website_lists_every_imported_site() {
    let sites = "sites: [{name: a, url: a.example}, {name: broken}, {url: b.example}]";
    let website = "status-website: {name: Acme, cname: 'https://Status.example.com/'}";
    let finished = imported(&format!("{sites}\n{website}"));
    let page = finished.object("status_pages", "status");
    assert_eq!(page["title"], "Acme");
    assert_eq!(page["host"], "status.example.com");
    assert_eq!(page["monitors"], json!(["a", "Site 3"]));
    let warnings = finished.warnings.join("\n");
    assert!(warnings.contains("it has no `url`"), "{warnings}");
    assert!(warnings.contains("no channel is configured"), "{warnings}");

    for private in ["", "status-website: {publish: false}"] {
        let finished = imported(&format!("{sites}\n{private}"));
        assert!(finished.json["status_pages"].is_null(), "{private}");
    }
}

#[test]
fn a_file_without_a_list_of_sites_is_an_error() {
    for yaml in ["owner: acme", "sites: many"] {
        assert!(super::import(&testing::source(yaml)).is_err(), "{yaml}");
    }
}
