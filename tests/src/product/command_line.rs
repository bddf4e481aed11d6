//! CLI commands written as one line, for arguments that contain no whitespace.

use serde_json::Value;

use crate::cli::{Cli, Done};

/// Splits a line at whitespace. `''` is an empty argument.
#[must_use]
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace()
        .map(|word| if word == "''" { "" } else { word })
        .collect()
}

/// Runs a command, whatever its exit code.
#[must_use]
pub fn run(cli: &Cli, line: &str) -> Done {
    cli.run(&words(line))
}

/// Runs a command that must succeed, and returns its output.
#[track_caller]
pub fn ok(cli: &Cli, line: &str) -> String {
    cli.ok(&words(line))
}

/// Runs a command that must succeed with `-o json`, and parses its output.
#[track_caller]
#[must_use]
pub fn json(cli: &Cli, line: &str) -> Value {
    cli.json(&words(line))
}

/// Runs a command that must fail with this exit code, and returns its error output.
#[track_caller]
pub fn fails(cli: &Cli, line: &str, code: i32) -> String {
    let done = run(cli, line);
    assert_eq!(done.code, code, "{done:#?}");
    done.err
}

/// Creates a project with the flags of `project add`. Returns an admin token of it, named `admin`.
#[track_caller]
#[must_use]
pub fn add_project(operator: &Cli, name: &str, flags: &str) -> String {
    ok(operator, &format!("project add {name} {flags}"));
    let add = format!("--project {name} token add --role admin --label admin");
    let created = json(operator, &add);
    assert_eq!(created["project"], name);
    let token = created["token"].as_str().expect("the token is printed");
    token.to_owned()
}
