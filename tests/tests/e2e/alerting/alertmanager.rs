//! The documented monitor for a Prometheus alerting rule, against a real Alertmanager.

use serde_json::json;
use vigilmon_tests::alertmanager::Alertmanager;
use vigilmon_tests::docs::{Reader, blocks};

use crate::fixture::Fixture;

const MONITOR: &str = "disk-full";
const PAST: &str = "2020-01-01T00:00:00Z";
const FUTURE: &str = "2094-01-01T00:00:00Z";

#[test]
fn the_documented_monitor_is_down_while_its_rule_fires_or_alertmanager_is_stopped() {
    let (fixture, reader) = (Fixture::start(), Reader::new());
    reader.link(&fixture.up.data(), "vigilmon-data");
    let alertmanager = Alertmanager::start();
    let fire = |rule: &str| {
        let alerts = json!([{"labels": {"alertname": rule}, "startsAt": PAST, "endsAt": FUTURE}]);
        alertmanager.post("/api/v2/alerts", &alerts);
    };
    let mut recipes = blocks("alerting/on-call.md", "sh").into_iter();
    let recipe = recipes.find(|it| it.contains("alertmanager")).unwrap();
    let recipe = recipe.replace("http://alertmanager:9093", &alertmanager.url(""));
    reader.types(&format!("{} --every 1s --timeout 1s", recipe.trim_end()));
    fixture.wait_for_status(MONITOR, "up");

    fire("DiskFull");
    let opened = fixture.wait_for("incident.opened", MONITOR);
    assert_eq!(opened.body["data"]["reason"]["code"], "http_json");

    // The filter excludes this rule, so it must not prevent the recovery.
    fire("HighLoad");
    let silence = json!({
        "matchers": [{"name": "alertname", "value": "DiskFull", "isRegex": false}],
        "startsAt": PAST, "endsAt": FUTURE, "createdBy": "test", "comment": "test",
    });
    alertmanager.post("/api/v2/silences", &silence);
    fixture.wait_for("incident.resolved", MONITOR);
    fixture.wait_for_status(MONITOR, "up");

    drop(alertmanager);
    fixture.wait_for_status(MONITOR, "down");
}
