//! Repository checks: tests that enforce the rules in `ARCHITECTURE.md`, `CONTRIBUTING.md` and
//! `deny.toml`.
//!
//! Each check reads the working tree and reports all violations in one run. No check starts
//! Vigilmon.

mod bans;
mod compilation;
mod determinism;
mod files;
mod layers;
mod links;
mod style;
mod text;

/// Fails if there are findings, and prints one per line.
#[track_caller]
fn assert_no_findings(rule: &str, findings: &[String]) {
    assert!(findings.is_empty(), "{rule}\n  {}\n", findings.join("\n  "));
}
