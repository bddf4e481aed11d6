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
fn debug_assertions_are_used_only_where_they_are_enabled() {
    let allowed = ["common/model/", "common/runtime/", file!()];
    let findings = files::rust().filter(|file| {
        file.text.contains("debug_assert") && !allowed.iter().any(|it| file.path.starts_with(it))
    });
    assert_no_findings(
        "these crates have no debug assertions; use `vigilmon_runtime::IS_DEV_BUILD`:",
        &Vec::from_iter(findings.map(|file| file.path)),
    );
}

/// The external crates of a build, each with its features.
fn features(selection: &[&str]) -> BTreeSet<String> {
    let arguments = ["tree", "--locked", "--prefix=none", "--format={p} {f}"];
    let tree = files::cargo(&[&arguments, selection].concat());
    let lines = tree
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with("vigilmon"));
    lines.map(|line| line.replace(" (*)", "")).collect()
}

#[test]
fn the_demo_and_the_tests_share_every_dependency() {
    let demo = features(&["--package=vigilmon", "--edges=normal"]);
    assert!(demo.len() > 100, "{demo:?}");
    assert_no_findings(
        "the tests enable more features of these, so they are compiled twice; enable the same in Cargo.toml:",
        &Vec::from_iter(&demo - &features(&["--workspace"])),
    );
}

#[test]
fn the_test_runner_enables_the_same_features_as_the_workspace() {
    let missing = &features(&["--workspace"]) - &features(&["--package=vigilmon-test-runner"]);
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
