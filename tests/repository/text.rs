//! Text checks: no markers of unfinished work, machine-specific paths or untested fault points.

use crate::{assert_no_findings, files};

/// Markers of unfinished work.
const LEFTOVERS: &[&str] = &["TODO", "FIXME", "XXX", "HACK"];

/// Generated and third-party files, which are exempt.
const IGNORED: &[&str] = &["Cargo.lock", "LICENSE"];

#[test]
fn no_file_has_a_marker_of_unfinished_work() {
    let here = file!();
    assert_no_findings(
        "comments must not mark unfinished work:",
        &lines_with(|line| {
            LEFTOVERS.iter().any(|word| {
                line.split(|c: char| !c.is_alphanumeric())
                    .any(|part| part == *word)
            })
        })
        .filter(|finding| !finding.starts_with(here) && !finding.contains("LEFTOVERS"))
        .collect::<Vec<_>>(),
    );
}

#[test]
fn no_file_contains_a_machine_specific_path() {
    let prefixes = ["work", "root", "home"].map(|directory| format!("/{directory}/"));
    assert_no_findings(
        "use relative paths or system directories:",
        &lines_with(|line| {
            prefixes.iter().any(|prefix| {
                line.match_indices(prefix.as_str()).any(|(at, _)| {
                    let before = line[..at].chars().next_back();
                    before.is_none_or(|c| " \"'`=(:".contains(c))
                })
            })
        })
        .collect::<Vec<_>>(),
    );
}

#[test]
fn no_file_names_the_host_of_a_package_registry() {
    let hosts = [
        ["crates", "io"],
        ["pypi", "org"],
        ["debian", "org"],
        ["npmjs", "org"],
    ];
    let hosts = hosts.map(|parts| parts.join("."));
    assert_no_findings(
        "install packages by name, without a registry host:",
        &lines_with(|line| hosts.iter().any(|host| line.contains(host.as_str())))
            .collect::<Vec<_>>(),
    );
}

#[test]
fn every_fault_point_is_covered_by_a_test() {
    let named = |text: &str, before: &str| -> Vec<String> {
        let found = text.match_indices(before).filter_map(|(at, _)| {
            let rest = &text[at + before.len()..];
            rest.split_once('"').map(|(name, _)| name.to_owned())
        });
        found.collect()
    };
    let suites = ["operations/restarts.rs", "heartbeats/crashes.rs"];
    let suites = suites.map(|name| format!("tests/tests/e2e/{name}"));
    let suites = files::rust().filter(|file| suites.contains(&file.path));
    let suite: String = suites.map(|file| file.text).collect();
    let failover = files::rust().find(|file| file.path.ends_with("cluster/take_over.rs"));
    let failover = failover.expect("cluster/take_over.rs exists").text;
    let sources = files::rust().filter(|file| !file.path.starts_with("tests/"));
    let findings: Vec<String> = sources
        .flat_map(|file| named(&file.text, "fault::point(\""))
        .filter(|point| {
            !suite.contains(&format!(": \"{point}\" "))
                || !failover.contains(&format!(": \"{point}\","))
        })
        .collect();
    assert_no_findings(
        "restarts.rs and heartbeats/crashes.rs kill at every fault point, and so does cluster/take_over.rs:",
        &findings,
    );
}

/// `path:line: text` for each matching line.
fn lines_with(is_so: impl Fn(&str) -> bool) -> impl Iterator<Item = String> {
    let files = files::all()
        .into_iter()
        .filter(|file| !IGNORED.contains(&file.path.as_str()));
    files.flat_map(move |file| {
        let numbered = file.text.lines().enumerate();
        let found: Vec<String> = numbered
            .filter(|(_, line)| is_so(line))
            .map(|(at, line)| format!("{}:{}: {}", file.path, at + 1, line.trim()))
            .collect();
        found
    })
}
