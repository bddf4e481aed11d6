//! Assumptions that let the builds compile less.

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

#[test]
fn the_dist_profile_reverts_the_exceptions_of_the_release_profile() {
    let manifest: toml::Table = include_str!("../../Cargo.toml").parse().unwrap();
    let packages = |profile: &str| manifest["profile"][profile]["package"].as_table().unwrap();
    let missing = packages("release")
        .keys()
        .filter(|name| *name != "libsqlite3-sys" && !packages("dist").contains_key(*name));
    assert_no_findings(
        "add these to [profile.dist.package]:",
        &Vec::from_iter(missing.cloned()),
    );
}
