//! Assumptions that let `tests/run` compile less.

use std::collections::BTreeSet;

use crate::{assert_no_findings, files};

#[test]
fn there_are_no_doctests() {
    let mut findings = Vec::new();
    for file in files::rust() {
        let comments = file.text.lines().filter_map(|line| {
            let line = line.trim_start();
            line.strip_prefix("///").or(line.strip_prefix("//!"))
        });
        let fences = comments.filter_map(|comment| comment.trim().strip_prefix("```"));
        if fences.step_by(2).any(|language| language != "text") {
            findings.push(file.path);
        }
    }
    assert_no_findings(
        "doctests are not run; write a unit test, or mark the code block as `text`:",
        &findings,
    );
}

#[test]
fn the_test_runner_enables_the_same_features_as_the_workspace() {
    let features = |selection: &str| -> BTreeSet<String> {
        let tree = files::cargo(&[
            "tree",
            "--locked",
            selection,
            "--prefix=none",
            "--format={p} {f}",
        ]);
        let lines = tree
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with("vigilmon"));
        lines.map(|line| line.replace(" (*)", "")).collect()
    };
    let missing = &features("--workspace") - &features("--package=vigilmon-test-runner");
    assert_no_findings(
        "add these to the dev-dependencies in tests/runner/Cargo.toml:",
        &Vec::from_iter(missing),
    );
}
