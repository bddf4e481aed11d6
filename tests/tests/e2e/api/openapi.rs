//! Public OpenAPI tools against a live coordinator. The scripts are in `apps/openapi`.

use std::time::Duration;

use tempfile::TempDir;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::{namespaces, programs};

/// Only ends a test that hangs.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Runs a script that starts its own coordinator. Generated input contains arbitrary hosts, so both
/// run in a network namespace without a route. The PID namespace ends them together.
fn run(script: &str) {
    let directory = TempDir::with_prefix("vigilmon-openapi-").unwrap();
    let script = programs::tests().join("apps/openapi").join(script);
    let namespaces = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
    let mut process = ProcessBuilder::new(programs::python("python"))
        .args([script, programs::vigilmon("vigilmon")])
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .directory(directory.path())
        .within(&namespaces::unshare(&namespaces))
        .start(&directory.path().join("log"));
    assert!(process.wait(TIMEOUT).success(), "{}", process.log());
}

#[test]
fn responses_to_examples_and_to_generated_input_match_the_document() {
    run("conformance.py");
}

#[test]
fn the_document_is_valid_and_a_generated_client_acknowledges_an_incident() {
    run("generated_client.py");
}
