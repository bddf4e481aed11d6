//! A Prometheus server that evaluates the shipped rules with shorter durations.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use reqwest::Url;
use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::{background, ports, wait};

use super::{TIMEOUT, rules};

pub(super) struct Prometheus {
    // Declared first, so that it is dropped before the directory with its log.
    process: Process,
    port: u16,
    _directory: TempDir,
}

/// A scrape job: its name, its `cluster` label and the loopback ports of its targets.
pub(super) type Job<'a> = (&'a str, &'a str, &'a [u16]);

impl Prometheus {
    pub(super) fn start(jobs: &[Job<'_>]) -> Self {
        let scrape_config = |(index, (job, cluster, ports)): (usize, &Job<'_>)| {
            let targets = ports.iter().map(|port| format!("127.0.0.1:{port}"));
            json!({
                "job_name": format!("scrape-{index}"),
                "static_configs": [{
                    "targets": targets.collect::<Vec<_>>(),
                    "labels": {"job": job, "cluster": cluster, "namespace": "monitoring"},
                }],
            })
        };
        let config = json!({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yml"],
            "scrape_configs": jobs.iter().enumerate().map(scrape_config).collect::<Vec<_>>(),
        });
        Self::start_with_files(&[
            ("prometheus.yml", &config.to_string()),
            ("alerts.yml", &shorten(&rules::text())),
        ])
    }

    /// The files must include `prometheus.yml`.
    pub(super) fn start_with_files(files: &[(&str, &str)]) -> Self {
        let directory = TempDir::with_prefix("vigilmon-prometheus-").unwrap();
        let path = |name| directory.path().join(name);
        for (name, text) in files {
            fs::write(path(*name), text).unwrap();
        }
        let port = ports::free();
        let process = ProcessBuilder::new("prometheus")
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"])
            .args([format!("--web.listen-address=127.0.0.1:{port}")])
            .directory(directory.path())
            .start(&path("log"));
        let mut server = Self {
            process,
            port,
            _directory: directory,
        };
        let ready = format!("http://127.0.0.1:{port}/-/ready");
        wait::until_true("Prometheus is ready", TIMEOUT, || {
            server.process.must_run();
            background::get(&ready).is_some_and(|response| response.status == 200)
        });
        server
    }

    /// The `data` field of an API response.
    fn api(&self, path: &str, parameters: &[(&str, &str)]) -> Value {
        let url = format!("http://127.0.0.1:{}/api/v1/{path}", self.port);
        let url = Url::parse_with_params(&url, parameters).unwrap();
        let response = background::get(url.as_str()).expect("Prometheus responds");
        assert_eq!(response.status, 200, "{parameters:?}: {}", response.body);
        serde_json::from_str::<Value>(&response.body).unwrap()["data"].take()
    }

    /// Waits until the query returns a number. An empty histogram returns NaN.
    #[track_caller]
    pub(super) fn wait_for_data(&self, query: &str) {
        wait::until_true_slow(&format!("data from {query}"), TIMEOUT, || {
            let data = self.api("query", &[("query", query)]);
            let samples = data["result"].as_array().unwrap();
            samples.iter().any(|sample| sample["value"][1] != "NaN")
        });
    }

    /// The result of an instant query, by `MONITOR` or `MONITOR/REGION`. No key may repeat. Waits
    /// while the result is empty, as it is after a scrape that timed out.
    #[track_caller]
    pub(super) fn by_monitor(&self, query: &str) -> BTreeMap<String, f64> {
        let data = wait::until(&format!("data from {query}"), TIMEOUT, || {
            let data = self.api("query", &[("query", query)]);
            data["result"][0].is_object().then_some(data)
        });
        let mut values = BTreeMap::new();
        for sample in data["result"].as_array().unwrap() {
            let labels = ["monitor", "region"].map(|label| sample["metric"][label].as_str());
            let key = labels.into_iter().flatten().collect::<Vec<_>>().join("/");
            let value = sample["value"][1].as_str().unwrap().parse().unwrap();
            assert_eq!(values.insert(key, value), None, "{query}: {data}");
        }
        values
    }

    pub(super) fn label_values(&self, selector: &str, label: &str) -> Vec<String> {
        let values = self.api(&format!("label/{label}/values"), &[("match[]", selector)]);
        serde_json::from_value(values).unwrap()
    }

    /// Waits until exactly these alerts fire and no other is pending. Each is given by its name and
    /// its `cluster` label.
    #[track_caller]
    pub(super) fn wait_for_alerts(&self, expected: &[(&str, &str)]) {
        let expected: BTreeSet<String> = expected
            .iter()
            .map(|(name, cluster)| format!("{name} in {cluster:?} is firing"))
            .collect();
        let mut previous = BTreeSet::new();
        wait::until_true_slow(&format!("exactly {expected:?}"), TIMEOUT, || {
            let active = self.active_alerts();
            if active != previous {
                eprintln!("active alerts: {active:?}");
                previous = active;
            }
            previous == expected
        });
    }

    fn active_alerts(&self) -> BTreeSet<String> {
        let data = self.api("rules", &[]);
        let list = |value: &Value| value.as_array().unwrap().clone();
        let groups = list(&data["groups"]);
        let mut active = BTreeSet::new();
        for rule in groups.iter().flat_map(|group| list(&group["rules"])) {
            assert_ne!(rule["health"], "err", "{rule}");
            for alert in list(&rule["alerts"]) {
                let text = |pointer| alert.pointer(pointer).and_then(Value::as_str);
                for field in [
                    "/labels/severity",
                    "/annotations/summary",
                    "/annotations/description",
                ] {
                    // A failed template leaves `<error …>`, and a missing label leaves two spaces.
                    let is_complete = |text: &str| !text.contains('<') && !text.contains("  ");
                    assert!(text(field).is_some_and(is_complete), "{field}: {alert}");
                }
                let [name, cluster, state] = ["/labels/alertname", "/labels/cluster", "/state"]
                    .map(|field| text(field).unwrap_or_default());
                active.insert(format!("{name} in {cluster:?} is {state}"));
            }
        }
        active
    }
}

/// Sets every `for` to 2 seconds, and turns each minute of a range such as `[5m]` into 2 seconds.
fn shorten(rules: &str) -> String {
    let lines = rules.lines().map(|line| match line.split_once("for: ") {
        Some((indent, _)) if indent.trim().is_empty() => format!("{indent}for: 2s\n"),
        _ => format!("{line}\n"),
    });
    (1..60).fold(lines.collect(), |rules: String, minutes| {
        rules.replace(&format!("[{minutes}m]"), &format!("[{}s]", 2 * minutes))
    })
}
