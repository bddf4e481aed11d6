//! Access, filters, formats and the size limit of `/api/v1/metrics`. `tests/deploy/monitoring` checks
//! the values with a real Prometheus server.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};

/// A coordinator without agents, so that no monitor is ever checked.
fn start(monitors: Vec<Value>, heartbeats: Vec<Value>) -> (Up, Rest) {
    let up = Up::start(&Options::coordinator().embedded());
    let regions = [json!({"name": "eu"})];
    let file = up.directory().join("vigilmon.yaml");
    let config = json!({"regions": regions, "monitors": monitors, "heartbeats": heartbeats});
    fs::write(&file, config.to_string()).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
    let viewer = Rest::admin(&up).with_role("viewer");
    (up, viewer)
}

fn monitor(name: &str, labels: &Value) -> Value {
    json!({"name": name, "http": {"url": "http://127.0.0.1:1/"}, "every": "1h", "labels": labels})
}

fn heartbeat(name: &str, labels: &Value) -> Value {
    json!({"name": name, "every": "1h", "labels": labels})
}

/// `NAME STATUS` for each monitor. Nothing has been measured, so there may be no other metric.
#[track_caller]
fn statuses(rest: &Rest, query: &str) -> Vec<String> {
    let response = rest.get(&format!("/metrics?{query}"));
    let text = response.text();
    assert_eq!(response.status, 200, "{text}");
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    let samples = samples.map(|line| {
        let rest = line.strip_prefix(r#"vigilmon_monitor_status{project="default",monitor=""#);
        rest.unwrap_or_else(|| panic!("unexpected series {line}"))
    });
    let current = samples.filter_map(|sample| sample.strip_suffix(r#""} 1"#));
    Vec::from_iter(current.map(|labels| labels.replace(r#"",status=""#, " ")))
}

#[test]
fn a_viewer_selects_series_by_label_and_the_format_by_accept() {
    let (web, prod) = (
        json!({"team": "web"}),
        json!({"team": "web", "env": "prod"}),
    );
    let (_up, rest) = start(
        vec![monitor("blog", &web), monitor("shop", &prod)],
        vec![heartbeat("backup", &json!({})), heartbeat("sync", &prod)],
    );
    let all = ["blog unknown", "shop unknown", "backup new", "sync new"];
    assert_eq!(statuses(&rest, ""), all);
    assert_eq!(statuses(&rest, "project=default"), all);
    assert_eq!(statuses(&rest, "labels=team%3Dweb").len(), 3);
    let both = statuses(&rest, "labels=team=web&labels=env=prod");
    assert_eq!(both, ["shop unknown", "sync new"]);
    assert!(statuses(&rest, "labels=team=db").is_empty());

    for (accept, has_eof) in [
        ("application/openmetrics-text", true),
        ("text/plain", false),
    ] {
        let response = rest.send("GET", "/metrics", &[("accept", accept)], "");
        let content_type = response.headers["content-type"].to_str().unwrap();
        assert!(content_type.starts_with(accept), "{content_type}");
        assert_eq!(response.text().ends_with("# EOF\n"), has_eof);
    }

    rest.with_token("").get("/metrics").error(401);
    rest.get("/metrics?project=other").error(403);
    rest.post("/metrics", &json!({})).error(405);
    let invalid = rest.get("/metrics?labels=team&page=2&page_size=1&skip=1&statuses=up");
    let keys = ["labels", "page", "page_size", "skip", "statuses"];
    assert_eq!(invalid.invalid_keys(), keys);
}

#[test]
fn the_limit_counts_the_monitors_and_heartbeats_that_match() {
    let labels = json!({"team": "web"});
    // Each list has more than one page.
    let monitors = (0..1001).map(|n| monitor(&format!("site-{n:04}"), &labels));
    let heartbeats = (0..8999).map(|n| heartbeat(&format!("job-{n:04}"), &labels));
    let unlabeled = heartbeat("other", &json!({}));
    let (_up, rest) = start(monitors.collect(), heartbeats.chain([unlabeled]).collect());

    let rejected = rest.get("/metrics");
    assert_eq!(rejected.invalid_keys(), ["labels"]);
    assert!(rejected.error(422).contains("10001"), "{rejected:?}");
    let monitors = (0..1001).map(|n| format!("site-{n:04} unknown"));
    let heartbeats = (0..8999).map(|n| format!("job-{n:04} new"));
    let exported = statuses(&rest, "labels=team=web");
    assert!(exported.into_iter().eq(monitors.chain(heartbeats)));
}
