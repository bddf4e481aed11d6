//! `vigilmon import`: helpers for the tests of each tool.

mod blackbox;
mod gatus;
mod input;
mod kuma;
mod kuma_webhooks;
mod list;
mod recipes;
mod unconverted;
mod upptime;

use std::path::{Path, PathBuf};

use vigilmon_tests::cli::run_without_context;

/// The output of a successful import.
struct Imported {
    yaml: String,
    stderr: String,
}

impl Imported {
    fn warnings(&self) -> Vec<&str> {
        let lines = self.stderr.lines();
        lines.filter(|line| line.starts_with("warning: ")).collect()
    }
}

/// Imports files that are given by name and content.
fn import(tool: &str, files: &[(&str, &str)]) -> Imported {
    let directory = tempfile::tempdir().unwrap();
    let write = |(name, content): &(&str, &str)| {
        let path = directory.path().join(name);
        std::fs::write(&path, content).unwrap();
        path
    };
    let paths: Vec<PathBuf> = files.iter().map(write).collect();
    let paths: Vec<&Path> = paths.iter().map(PathBuf::as_path).collect();
    import_paths(tool, &paths)
}

fn import_paths(tool: &str, paths: &[&Path]) -> Imported {
    let directory = tempfile::tempdir().unwrap();
    let mut arguments = vec!["import", tool];
    arguments.extend(paths.iter().map(|path| path.to_str().unwrap()));
    let done = run_without_context(directory.path(), &arguments);
    assert_eq!(done.code, 0, "{}: {}", done.line, done.err);
    Imported {
        yaml: done.out,
        stderr: done.err,
    }
}
