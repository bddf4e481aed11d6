//! Static checks of the artifacts, and the command line of `deploy/release`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Output;

use tempfile::TempDir;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs;

use crate::scripts::write_script;

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn release_script() -> PathBuf {
    programs::tests().join("../deploy/release")
}

fn release(directory: &Path, arguments: &[&str]) -> ProcessBuilder {
    ProcessBuilder::new(release_script())
        .args(arguments)
        .env("CARGO_TARGET_DIR", directory.join("target"))
        .directory(directory)
}

/// Runs a program that must exit with `code`, and returns its standard output and error.
#[track_caller]
fn exits_with(code: i32, builder: ProcessBuilder) -> String {
    let Output {
        status,
        stdout,
        stderr,
    } = builder.command().output().unwrap();
    let text = String::from_utf8([stdout, stderr].concat()).unwrap();
    assert_eq!(status.code(), Some(code), "{text}");
    text
}

fn shell(directory: &Path, script: &str) -> ProcessBuilder {
    ProcessBuilder::new("sh")
        .args(["-ec", script])
        .directory(directory)
}

#[test]
fn lintian_has_no_errors_or_warnings() {
    // The spelling check of binaries is informational, and takes most of the time.
    let lintian = "lintian --fail-on error,warning --dont-check-part binaries/spelling *.deb";
    exits_with(0, shell(&programs::artifact(""), lintian));
}

#[test]
fn the_checksums_cover_every_artifact() {
    let artifacts = programs::artifact("");
    let verified = exits_with(0, shell(&artifacts, "sha256sum --strict -c SHA256SUMS"));
    let files = exits_with(0, shell(&artifacts, "LC_ALL=C ls -d vigilmon*"));
    assert_eq!(verified.replace(": OK", ""), files);
}

#[test]
fn release_lists_all_usage_errors_and_writes_nothing() {
    let directory = TempDir::new().unwrap();
    let directory = directory.path();
    let error = exits_with(2, release(directory, &[]));
    assert!(error.contains("no part specified"), "{error}");

    write_script(&directory.join("vigilmon"), "echo vigilmon 0.0.1");
    write_script(&directory.join("vigilmon-agent"), "exit 126");
    let arguments = ["tarball", "rpms", "--from=.", "--fast", "--out"];
    let error = exits_with(2, release(directory, &arguments));
    for expected in [
        "6 problems",
        "unknown part \"rpms\"",
        "unknown option \"--fast\"",
        "--out requires a directory",
        "vigilmon is \"vigilmon 0.0.1\"",
        "vigilmon-coordinator is missing",
        "vigilmon-agent does not run on this host",
    ] {
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert!(!directory.join("target").exists());
}

#[test]
fn release_lists_the_packages_of_missing_tools() {
    let directory = TempDir::new().unwrap();
    let directory = directory.path();
    for tool in ["bash", "dirname", "realpath", "sed", "uname"] {
        symlink(Path::new("/usr/bin").join(tool), directory.join(tool)).unwrap();
    }
    let builder = ProcessBuilder::new("env")
        .args([format!("PATH={}", directory.display())])
        .args([release_script()])
        .args(["debs", "images", "chart"]);
    let error = exits_with(2, builder);
    for fix in ["Rust", "binutils", "debhelper", "buildah", "Helm"] {
        assert!(error.contains(fix), "{fix}: {error}");
    }
}

#[test]
fn a_portable_release_rejects_binaries_that_require_a_newer_glibc() {
    let directory = TempDir::new().unwrap();
    let directory = directory.path();
    let symbols = "echo '(GLIBC_2.4) a'; echo '(GLIBC_2.39) b'; echo '(GLIBC_2.2.5) c'";
    write_script(&directory.join("objdump"), symbols);
    let path = format!("{}:/usr/bin:/bin", directory.display());
    let plan = release(directory, &["tarball", "--portable", "--from"])
        .args(programs::vigilmon("vigilmon").parent())
        .env("PATH", path);
    let error = exits_with(1, plan);
    assert!(error.contains("require glibc 2.39"), "{error}");
}

#[test]
fn release_replaces_other_versions_only_in_its_default_directory() {
    let directory = TempDir::with_prefix("vigilmon release ").unwrap();
    let directory = directory.path();
    let chart = format!("vigilmon-{VERSION}.tgz");
    let (old, current) = (
        "vigilmon_0.0.1_all.deb",
        &format!("vigilmon_{VERSION}_all.deb"),
    );
    for (out, arguments, keeps_old) in [
        ("target/deploy", &["chart"][..], false),
        ("my releases", &["chart", "--out", "my releases"], true),
    ] {
        let out = directory.join(out);
        fs::create_dir_all(&out).unwrap();
        fs::write(out.join(old), "").unwrap();
        fs::write(out.join(current), "").unwrap();
        exits_with(0, release(directory, arguments));
        let verified = exits_with(0, shell(&out, "sha256sum -c SHA256SUMS"));
        assert!(verified.contains(&chart), "{verified}");
        assert!(verified.contains(current), "{verified}");
        assert_eq!(out.join(old).exists(), keeps_old);
    }
}
