//! Reads the repository's files, Rust syntax trees and Cargo metadata.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Generated and third-party directories.
const IGNORED: &[&str] = &[".git", "target", "vigilmon-data", ".venv", "__pycache__"];

/// The repository's root.
pub(crate) fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// A text file of the repository.
pub(crate) struct File {
    /// Relative to the repository root, with `/` separators.
    pub(crate) path: String,
    pub(crate) text: String,
}

/// All text files of the repository, sorted by path.
pub(crate) fn all() -> Vec<File> {
    let mut found = Vec::new();
    walk(root(), &mut found);
    let mut files: Vec<File> = found
        .into_iter()
        .filter_map(|path| {
            let text = fs::read_to_string(&path).ok()?;
            let path = path
                .strip_prefix(root())
                .expect("the path is inside the repository");
            let path = path.to_str().expect("file names are UTF-8").to_owned();
            Some(File { path, text })
        })
        .collect();
    files.sort_by(|a, b| a.path.cmp(&b.path));
    files
}

fn walk(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).expect("the repository can be read") {
        let entry = entry.expect("the repository can be read");
        let kind = entry.file_type().expect("the repository can be read");
        if IGNORED.iter().any(|name| entry.file_name() == *name) {
            continue;
        }
        if kind.is_dir() {
            walk(&entry.path(), found);
        } else if kind.is_file() {
            found.push(entry.path());
        }
    }
}

/// All Rust files.
pub(crate) fn rust() -> impl Iterator<Item = File> {
    all().into_iter().filter(|file| file.path.ends_with(".rs"))
}

impl File {
    /// Whether the whole file is test code.
    pub(crate) fn is_test(&self) -> bool {
        self.path.ends_with("/tests.rs")
            || self.path.ends_with("/testkit.rs")
            || self.path.contains("/tests/")
            || self.path.starts_with("tests/repository/")
            || self.path.starts_with("tests/sim/")
            || self.path.contains("/benches/")
    }

    pub(crate) fn parse(&self) -> syn::File {
        syn::parse_file(&self.text).unwrap_or_else(|e| panic!("{}: {e}", self.path))
    }
}

/// Whether the attributes include `#[cfg(test)]`.
pub(crate) fn is_for_tests(attributes: &[syn::Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute
                .meta
                .require_list()
                .is_ok_and(|list| list.tokens.to_string() == "test")
    })
}

/// Runs a Cargo command in the repository and returns its stdout.
pub(crate) fn cargo(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO"))
        .args(arguments)
        .current_dir(root())
        .output()
        .expect("cargo can be started");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "cargo {arguments:?}: {stderr}");
    String::from_utf8(output.stdout).expect("cargo prints UTF-8")
}

/// `cargo metadata` for this machine's platform.
pub(crate) fn metadata() -> serde_json::Value {
    let host = host();
    let output = cargo(&[
        "metadata",
        "--format-version=1",
        "--locked",
        "--filter-platform",
        &host,
    ]);
    serde_json::from_str(&output).expect("cargo metadata prints JSON")
}

fn host() -> String {
    let output = Command::new("rustc")
        .arg("-vV")
        .output()
        .expect("rustc can be started");
    let output = String::from_utf8(output.stdout).expect("rustc prints UTF-8");
    let host = output.lines().find_map(|line| line.strip_prefix("host: "));
    host.expect("rustc prints its host triple").to_owned()
}
