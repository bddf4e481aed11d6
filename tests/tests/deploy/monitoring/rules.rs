//! The rule file with its real durations, on synthetic series.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tempfile::TempDir;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::{docs, programs};

use super::{PAGE, shipped};

pub(super) fn text() -> String {
    fs::read_to_string(shipped("alerts.yml")).unwrap()
}

pub(super) fn names() -> BTreeSet<String> {
    let text = text();
    let lines = text.lines();
    let names = lines.filter_map(|line| line.trim().strip_prefix("- alert: "));
    names.map(str::to_owned).collect()
}

#[track_caller]
fn promtool(arguments: &[&str], file: &Path) -> String {
    let builder = ProcessBuilder::new("promtool").args(arguments).args([file]);
    let output = builder.command().output().unwrap();
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed).into_owned();
    assert!(output.status.success(), "{printed}");
    printed
}

#[test]
fn the_rules_are_valid_and_documented() {
    let printed = promtool(&["check", "rules", "--lint-fatal"], &shipped("alerts.yml"));
    let found = format!(" {} rules found", names().len());
    assert!(printed.contains(&found), "{printed}");
    let page = docs::page(PAGE);
    for name in names() {
        assert!(page.contains(&format!("| `{name}` |")), "{name}");
    }
}

#[test]
fn each_rule_fires_after_its_duration_and_not_in_normal_operation() {
    let cases = programs::tests().join("tests/deploy/monitoring/rule-tests.yml");
    promtool(&["test", "rules"], &cases);
    let cases = fs::read_to_string(cases).unwrap();
    for name in names() {
        let expected = format!("alertname=\"{name}\"");
        assert!(cases.contains(&expected), "{name} has no firing case");
    }
}

#[test]
fn the_documented_prometheus_configuration_loads_the_rules() {
    let directory = TempDir::new().unwrap();
    let rules = directory.path().join("vigilmon-alerts.yml");
    fs::write(rules, text()).unwrap();
    let config = directory.path().join("prometheus.yml");
    let mut blocks = docs::blocks(PAGE, "yaml");
    // The tests in `monitors` run this block, which needs a token.
    blocks.retain(|block| !block.contains("/api/v1/metrics"));
    fs::write(&config, blocks.concat()).unwrap();
    let printed = promtool(&["check", "config"], &config);
    assert!(printed.contains("1 rule files found"), "{printed}");
}
