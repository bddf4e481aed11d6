//! Shell scripts that stand in for programs.

use std::path::Path;

use vigilmon_tests::process::ProcessBuilder;

/// Writes an executable script, and creates its directory if necessary.
#[track_caller]
pub(crate) fn write_script(path: &Path, script: &str) {
    // If this process wrote the file, a concurrent fork could inherit it and make it "busy".
    let write = r#"mkdir -p "${1%/*}" && printf '#!/bin/sh\n%s\n' "$0" >"$1" && chmod +x "$1""#;
    let builder = ProcessBuilder::new("sh")
        .args(["-c", write, script])
        .args([path]);
    let output = builder.command().output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
