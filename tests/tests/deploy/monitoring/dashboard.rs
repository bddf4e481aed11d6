//! The structure and the queries of the dashboard. Grafana itself is not run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::{Value, json};

use super::prometheus::Prometheus;
use super::shipped;

fn dashboard() -> Value {
    serde_json::from_slice(&fs::read(shipped("dashboard.json")).unwrap()).unwrap()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Resolves the variables as Grafana does, with `job` selected, and requires data from every query
/// that [`monitor_queries`] does not return.
pub(super) fn assert_daemon_queries_return_data(prometheus: &Prometheus, job: &str) {
    let dashboard = dashboard();
    let mut values = vec![("$__rate_interval".to_owned(), "1m".to_owned())];
    let variables = list(&dashboard["templating"]["list"]).iter();
    let variables = variables.filter(|variable| variable["type"] == "query");
    for variable in variables.filter(|variable| !is_per_monitor(&variable["query"])) {
        let options = options(prometheus, variable, &values);
        assert!(!options.is_empty(), "{variable} has no values");
        let value = variable["allValue"].as_str().unwrap_or_else(|| {
            assert!(options.iter().any(|option| option == job), "{options:?}");
            job
        });
        let name = variable["name"].as_str().unwrap();
        values.push((format!("${name}"), value.to_owned()));
    }
    for panel in list(&dashboard["panels"]) {
        let queries = list(&panel["targets"]).iter().map(|target| &target["expr"]);
        for query in queries.filter(|query| !is_per_monitor(query)) {
            prometheus.wait_for_data(&interpolate(query, &values));
        }
    }
}

/// The options of the `monitor` variable, and the query of each per-monitor panel by its title.
/// `monitor` is the variable's value.
pub(super) fn monitor_queries(
    prometheus: &Prometheus,
    monitor: &str,
) -> (Vec<String>, BTreeMap<String, String>) {
    let dashboard = dashboard();
    let variable = |name: &str| {
        let mut variables = list(&dashboard["templating"]["list"]).iter();
        variables.find(|variable| variable["name"] == name).unwrap()
    };
    let all = |name: &str| {
        let value = variable(name)["allValue"].as_str().unwrap();
        (format!("${name}"), value.to_owned())
    };
    let mut values = vec![all("cluster"), all("namespace")];
    let job = options(prometheus, variable("monitor_job"), &values).remove(0);
    values.push(("$monitor_job".to_owned(), job));
    let monitors = options(prometheus, variable("monitor"), &values);
    values.push(("$monitor".to_owned(), monitor.to_owned()));
    let mut queries = BTreeMap::new();
    for panel in list(&dashboard["panels"]) {
        let title = panel["title"].as_str().unwrap();
        let all = list(&panel["targets"]).iter().map(|target| &target["expr"]);
        for query in all.filter(|query| is_per_monitor(query)) {
            let previous = queries.insert(title.to_owned(), interpolate(query, &values));
            assert_eq!(previous, None, "{title} has several queries");
        }
    }
    (monitors, queries)
}

/// The text that the status panel shows for a value.
pub(super) fn status_text(value: f64) -> String {
    let dashboard = dashboard();
    let mut panels = list(&dashboard["panels"]).iter();
    let panel = panels.find(|panel| panel["title"] == "Status").unwrap();
    let mapping = &panel["fieldConfig"]["defaults"]["mappings"][0]["options"][value.to_string()];
    mapping["text"].as_str().unwrap().to_owned()
}

fn is_per_monitor(query: &Value) -> bool {
    let query = query.as_str().unwrap();
    query.contains("$monitor") || query.contains("vigilmon_monitor_status")
}

fn options(prometheus: &Prometheus, variable: &Value, values: &[(String, String)]) -> Vec<String> {
    let query = interpolate(&variable["query"], values);
    let arguments = query.strip_prefix("label_values(").unwrap();
    let (selector, label) = arguments.trim_end_matches(')').rsplit_once(", ").unwrap();
    prometheus.label_values(selector, label)
}

fn interpolate(query: &Value, values: &[(String, String)]) -> String {
    let mut query = query.as_str().unwrap().to_owned();
    for (name, value) in values {
        query = query.replace(name, value);
    }
    assert!(!query.contains('$'), "undefined variable in {query}");
    query
}

#[test]
fn the_dashboard_selects_its_data_source_with_a_variable() {
    let dashboard = dashboard();
    assert!(dashboard.get("__inputs").is_none());
    let (first, variables) = list(&dashboard["templating"]["list"])
        .split_first()
        .unwrap();
    assert_eq!(first["name"], "datasource");
    assert_eq!(first["type"], "datasource");
    let panels = list(&dashboard["panels"]).iter();
    let datasource = json!({"type": "prometheus", "uid": "${datasource}"});
    for user in panels
        .filter(|panel| panel["type"] != "row")
        .chain(variables)
    {
        assert_eq!(user["datasource"], datasource, "{user}");
    }
}

#[test]
fn panels_are_described_and_fill_the_grid_without_overlapping() {
    let dashboard = dashboard();
    let (mut ids, mut cells) = (BTreeSet::new(), BTreeSet::new());
    for panel in list(&dashboard["panels"]) {
        let title = panel["title"].as_str().unwrap();
        assert!(ids.insert(panel["id"].as_u64().unwrap()), "{title}");
        let [x, y, w, h] = ["x", "y", "w", "h"].map(|key| panel["gridPos"][key].as_u64().unwrap());
        assert!(x + w <= 24, "{title} is too wide");
        for cell in (y..y + h).flat_map(|y| (x..x + w).map(move |x| 24 * y + x)) {
            assert!(cells.insert(cell), "{title} overlaps another panel");
        }
        // The panels of a collapsed row are nested, where these tests would miss them.
        assert!(list(&panel["panels"]).is_empty(), "{title}");
        if panel["type"] != "row" {
            assert!(panel["description"].is_string(), "{title}");
            assert!(
                panel["fieldConfig"]["defaults"]["unit"].is_string(),
                "{title}"
            );
            assert!(!list(&panel["targets"]).is_empty(), "{title}");
        }
    }
    let size = cells.len() as u64;
    assert_eq!(cells.last(), Some(&(size - 1)), "the grid has a gap");
}
