//! Extracts code blocks from the documentation, and runs them verbatim in a temporary directory.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use tempfile::TempDir;

use crate::cli::Done;
use crate::process::ProcessBuilder;
use crate::{namespaces, programs};

/// A page's code blocks in one language, in order.
///
/// # Panics
/// The page does not exist or has no such block.
#[must_use]
pub fn blocks(page: &str, language: &str) -> Vec<String> {
    let found = fenced(&self::page(page), language);
    assert!(!found.is_empty(), "{page} has no block of {language}");
    found
}

/// The text of a page.
///
/// # Panics
/// There is no such page.
#[must_use]
pub fn page(name: &str) -> String {
    let path = root().join("docs").join(name);
    fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

fn fenced(text: &str, language: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut open: Option<(bool, String)> = None;
    for line in text.lines() {
        match (&mut open, line.strip_prefix("```")) {
            (None, Some(tag)) => open = Some((tag.trim() == language, String::new())),
            (Some((true, block)), None) => {
                block.push_str(line);
                block.push('\n');
            }
            (Some(_), Some(_)) => found.extend(open.take().filter(|(is_match, _)| *is_match)),
            (None | Some((false, _)), None) => {}
        }
    }
    found.into_iter().map(|(_, block)| block).collect()
}

/// A reader's working directory. It contains the checkout's `proto`, and has Vigilmon and the
/// Python environment in `PATH`.
pub struct Reader {
    directory: TempDir,
}

impl Reader {
    #[must_use]
    pub fn new() -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-reader-").expect("a temporary directory can be created");
        symlink(root().join("proto"), directory.path().join("proto"))
            .expect("the symlink can be created");
        Self { directory }
    }

    /// The working directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Writes a file in the working directory.
    pub fn write(&self, name: &str, text: &str) {
        let path = self.directory().join(name);
        let directory = path.parent().expect("the path has a parent directory");
        fs::create_dir_all(directory).expect("the directory is writable");
        fs::write(path, text).expect("the directory is writable");
    }

    /// Creates a symlink in the working directory.
    pub fn link(&self, target: &Path, name: &str) {
        symlink(target, self.directory().join(name)).expect("the symlink can be created");
    }

    /// Prepares a program to run in the reader's environment.
    #[must_use]
    pub fn plan(&self, program: &str) -> ProcessBuilder {
        let directory = |path: std::path::PathBuf| {
            path.parent()
                .expect("the path has a parent directory")
                .to_owned()
        };
        let own = [
            directory(programs::vigilmon("vigilmon")),
            programs::python_directory(),
            programs::tests().join("apps/integrators"),
        ];
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let all = own.into_iter().chain(std::env::split_paths(&inherited));
        let all: OsString =
            std::env::join_paths(all).expect("no directory in PATH contains a colon");
        let client = self.directory().join("client");
        ProcessBuilder::new(program)
            .env("PATH", all)
            .env("PYTHONPATH", client)
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .directory(self.directory())
            .within(&namespaces::without_installation(self.directory()))
    }

    /// Runs a program to completion.
    #[must_use]
    pub fn run(&self, program: &str, arguments: &[&str]) -> Done {
        let mut command = self.plan(program).args(arguments).command();
        let output = command.output();
        let line = [&[program], arguments].concat();
        Done::new(&line, &output.expect("the program can be started"))
    }

    /// Runs shell commands that must all succeed, and returns their stdout.
    #[track_caller]
    pub fn types(&self, lines: &str) -> String {
        self.must("sh", &["-euc", lines])
    }

    /// Runs a program that must succeed, and returns its stdout.
    #[track_caller]
    pub fn must(&self, program: &str, arguments: &[&str]) -> String {
        let output = self.run(program, arguments);
        assert_eq!(
            output.code, 0,
            "{}\n{}\n{}",
            output.line, output.out, output.err
        );
        output.out
    }
}

impl Default for Reader {
    fn default() -> Self {
        Self::new()
    }
}

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_blocks_of_one_language_are_returned_in_order() {
        let page = "Text.\n\n```sh\na\nb\n```\n\n```console\n$ c\n```\n\n```sh\nd\n```\n";
        assert_eq!(fenced(page, "sh"), ["a\nb\n", "d\n"]);
        assert_eq!(fenced(page, "console"), ["$ c\n"]);
        assert!(fenced(page, "python").is_empty());
    }
}
