//! Prometheus scrapes `/api/v1/metrics` from both coordinators of a cluster, with the documented job.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::time::Duration;

use rcgen::date_time_ymd;
use serde_json::json;
use tempfile::TempDir;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::tls_server::TlsServer;
use vigilmon_tests::up::Up;
use vigilmon_tests::{background, docs};

use super::prometheus::Prometheus;
use super::{PAGE, apply, dashboard};

const SHOP: &str = "Café 東京 v1.2";
const DELAY: Duration = Duration::from_millis(300);
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);
/// 2099-01-01T00:00:00Z.
const EXPIRY: f64 = 4_070_908_800.0;

#[test]
fn the_series_and_the_panels_match_the_state_of_each_monitor() {
    let (directory, authority) = (TempDir::new().unwrap(), Authority::new());
    let ca = directory.path().join("ca.pem");
    fs::write(&ca, authority.pem()).unwrap();
    let tls = TlsServer::start(&authority.issue(directory.path(), |certificate| {
        certificate.not_after = date_time_ymd(2099, 1, 1);
    }));
    let (shop, broken) = (Target::start(), Target::start());
    let slow = Behaviour {
        after: DELAY,
        ..Behaviour::healthy()
    };
    shop.behave_in("us", slow);
    broken.behave(Behaviour::status(500));

    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    for _ in 0..2 {
        // Two scrapes per second exceed the default limit.
        cluster.add(|options| options.args(&["--api-rate", "0"]));
    }
    let (leader, cli) = (&cluster.nodes[0], cluster.nodes[0].cli());
    let token = cli.ok(&["token", "add", "--role", "viewer", "--label", "prometheus"]);
    let prometheus = Prometheus::start_with_files(&[
        ("prometheus.yml", &documented_job(&cluster.nodes)),
        ("vigilmon-token", &token),
    ]);
    let _agents =
        ["eu", "us"].map(|region| Agent::start_with(leader, region, &[("SSL_CERT_FILE", &ca)]));
    let monitors = [
        (SHOP, "http", json!({"url": shop.url() + "?key=hunter2"})),
        ("broken", "http", json!({"url": broken.url()})),
        (
            "mail",
            "tls",
            json!({"address": format!("127.0.0.1:{}", tls.port())}),
        ),
    ];
    let timeout = format!("{}s", CHECK_TIMEOUT.as_secs());
    let monitors = monitors.map(
        |(name, kind, check)| json!({"name": name, kind: check, "every": "1h", "timeout": timeout}),
    );
    let heartbeats = [json!({"name": "idle", "every": "1h"})];
    apply(
        leader,
        &json!({"monitors": monitors, "heartbeats": heartbeats}),
    );
    let backup = cli.json(&["heartbeat", "add", "backup", "--every", "1h"]);
    let (_, ping_token) = backup["ping_url"]
        .as_str()
        .unwrap()
        .rsplit_once('/')
        .unwrap();
    let before_ping = prometheus.by_monitor("vector(time())")[""];
    let ping = background::get(&leader.url(&format!("/ping/{ping_token}")));
    assert_eq!(ping.unwrap().status, 200);
    let after_ping = prometheus.by_monitor("vector(time())")[""];

    // Each coordinator reports six votes, and three monitors or heartbeats that are up.
    prometheus.wait_for_data("count(vigilmon_monitor_region_up) == 12");
    prometheus.wait_for_data(r#"sum(vigilmon_monitor_status{status="up"}) == 6"#);
    prometheus.wait_for_data(r#"sum(vigilmon_monitor_status{status="down"}) == 2"#);
    let votes = prometheus
        .by_monitor(r#"max by (monitor, region) (vigilmon_monitor_region_up{project="default"})"#);
    let expected = [(SHOP, 1.0), ("broken", 0.0), ("mail", 1.0)].into_iter();
    let expected = expected
        .flat_map(|(name, vote)| ["eu", "us"].map(|region| (format!("{name}/{region}"), vote)));
    assert_eq!(votes, expected.collect());
    let expiry = "min by (monitor) (vigilmon_monitor_certificate_expiry_timestamp_seconds)";
    assert_eq!(
        prometheus.by_monitor(expiry),
        [("mail".into(), EXPIRY)].into()
    );
    let last_ping = "max by (monitor) (vigilmon_heartbeat_last_ping_timestamp_seconds)";
    let last_ping = only("backup", &prometheus.by_monitor(last_ping));
    // The clocks of Prometheus and Vigilmon round differently.
    let window = before_ping - 1.0..after_ping + 1.0;
    assert!(window.contains(&last_ping), "{last_ping} in {window:?}");

    let (options, queries) = dashboard::monitor_queries(&prometheus, ".*");
    assert_eq!(options, [SHOP, "backup", "broken", "idle", "mail"]);
    assert_eq!(queries.len(), 4, "every panel needs an assertion");
    let panel = |title: &str| prometheus.by_monitor(&queries[title]);
    let statuses = || Vec::from_iter(panel("Status").into_values().map(dashboard::status_text));
    assert_eq!(statuses(), ["up", "up", "down", "new", "up"]);
    let response_times = panel("Response time");
    assert!(response_times.keys().eq(votes.keys()), "{response_times:?}");
    let slow = Duration::from_secs_f64(response_times[&format!("{SHOP}/us")]);
    assert!((DELAY..CHECK_TIMEOUT).contains(&slow), "{slow:?}");
    let days = only("mail", &panel("Certificate expiry"));
    assert!(
        (days - (EXPIRY - last_ping) / 86_400.0).abs() < 1.0,
        "{days}"
    );
    let age = only("backup", &panel("Time since the last ping"));
    let now = prometheus.by_monitor("vector(time())")[""];
    assert!((0.0..now - last_ping + 1.0).contains(&age), "{age}");
    let (_, selected) = dashboard::monitor_queries(&prometheus, SHOP);
    let selected = prometheus.by_monitor(&Vec::from_iter(selected.into_values()).join(" or "));
    let expected = ["", "/eu", "/us"].map(|region| format!("{SHOP}{region}"));
    assert!(selected.keys().eq(&expected), "{selected:?}");

    cli.ok(&["heartbeat", "edit", "backup", "--label", "team=db"]);
    cli.ok(&["objective", "add", "db", "--label=team=db", "--target=99"]);
    let page = assert_promtool_accepts_the_page(&cluster.nodes[1], token.trim());
    assert_eq!(page.matches(r#"objective="db""#).count(), 4, "{page}");
    for secret in ["127.0.0.1", "hunter2", ping_token] {
        assert!(!page.contains(secret), "{secret} in {page}");
    }

    cli.ok(&["monitor", "remove", "broken"]);
    cli.ok(&["monitor", "pause", "mail"]);
    let paused = r#"sum(vigilmon_monitor_status{status="paused"}) == 2"#;
    let gone = r#"{monitor="broken"} or {monitor="mail", status=""}"#;
    prometheus.wait_for_data(&format!("{paused} unless on () ({gone})"));
    assert_eq!(statuses(), ["up", "up", "new", "paused"]);
}

/// The job from the manual, with these targets, plain HTTP and a short interval.
fn documented_job(coordinators: &[Up]) -> String {
    let mut blocks = docs::blocks(PAGE, "yaml").into_iter();
    let job = blocks.find(|block| block.contains("/api/v1/metrics"));
    let targets = coordinators
        .iter()
        .map(|up| up.url("").replace("http://", ""));
    job.unwrap()
        .replace(
            r#"["vigilmon.example.com"]"#,
            &json!(Vec::from_iter(targets)).to_string(),
        )
        .replace("scheme: https", "scheme: http")
        .replace("scrape_interval: 30s", "scrape_interval: 1s")
}

#[track_caller]
fn only(monitor: &str, values: &BTreeMap<String, f64>) -> f64 {
    assert!(values.keys().eq([monitor]), "{values:?}");
    values[monitor]
}

/// Returns the page. `promtool` reads the Prometheus text format, while the server requests
/// OpenMetrics.
fn assert_promtool_accepts_the_page(coordinator: &Up, token: &str) -> String {
    let (url, bearer) = (
        coordinator.url("/api/v1/metrics"),
        format!("Bearer {token}"),
    );
    let page = background::request(http::Method::GET, &url, &[("authorization", &bearer)]).unwrap();
    assert_eq!(page.body.matches("# TYPE ").count(), 11, "{page:?}");
    let file = coordinator.directory().join("metrics.txt");
    fs::write(&file, &page.body).unwrap();
    let mut promtool = ProcessBuilder::new("promtool")
        .args(["check", "metrics"])
        .command();
    let output = promtool.stdin(File::open(file).unwrap()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    page.body
}
