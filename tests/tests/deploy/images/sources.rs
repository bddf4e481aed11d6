//! Static checks of the Dockerfile's compile stage, which needs a registry to run, and of the names
//! of optional settings.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use tempfile::TempDir;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::{docs, programs};

use super::host::PAGE;
use super::podman::{finish, succeeded};

fn path(name: &str) -> PathBuf {
    programs::tests().join("..").join(name)
}

fn read(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap()
}

fn variables(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("VIGILMON_")).collect()
}

#[test]
fn the_compile_stage_has_the_whole_workspace_and_its_rust_version() {
    let dockerfile = read("deploy/docker/Dockerfile");
    let copies = dockerfile
        .lines()
        .filter_map(|line| line.strip_prefix("COPY "));
    let copied: BTreeSet<&str> = copies
        .filter(|arguments| !arguments.starts_with("--from="))
        .flat_map(|arguments| arguments.split(' ').rev().skip(1))
        .collect();
    let ignore = read("deploy/docker/Dockerfile.dockerignore");
    let sent = ignore.lines().filter_map(|line| line.strip_prefix('!'));
    assert_eq!(copied, sent.collect());
    for source in &copied {
        assert!(path(source).exists(), "COPY {source}");
    }

    let manifest: toml::Table = read("Cargo.toml").parse().unwrap();
    for member in manifest["workspace"]["members"].as_array().unwrap() {
        let directory = member.as_str().unwrap().split('/').next().unwrap();
        assert!(copied.contains(directory), "cargo needs {member}");
    }
    let rust = manifest["workspace"]["package"]["rust-version"]
        .as_str()
        .unwrap();
    assert!(dockerfile.contains(&format!("FROM rust:{rust}-bookworm AS sources\n")));
    assert!(dockerfile.contains("\nARG PROFILE=release\n"));
}

#[test]
fn the_agent_image_needs_only_the_agent() {
    let dockerfile = read("deploy/docker/Dockerfile");
    let stage = |name: &str| {
        let (_, rest) = dockerfile.split_once(&format!(" AS {name}\n")).unwrap();
        rest.split("\nFROM ").next().unwrap()
    };
    for name in ["build-agent", "build-coordinator"] {
        assert!(stage(name).starts_with("ARG CARGO_BUILD_JOBS=default\nARG PROFILE\n"));
    }
    assert!(!stage("base").contains("--from="));
    let mut copies = stage("agent").split("--from=").skip(1);
    assert!(copies.all(|it| it.starts_with("build-agent ")));
    assert_eq!(stage("build-agent").matches("--package=").count(), 1);

    let directory = TempDir::new().unwrap();
    let (binaries, out) = (directory.path(), directory.path().join("files"));
    let agent = programs::vigilmon("vigilmon-agent");
    symlink(agent, binaries.join("vigilmon-agent")).unwrap();
    let builder = ProcessBuilder::new(path("deploy/docker/assemble-files"))
        .args([binaries, &out])
        .args(["agent"]);
    succeeded(finish(builder.command()));
    assert!(out.join("agent/bin/vigilmon-agent").exists());
}

#[test]
fn scripts_keep_their_line_endings_in_a_windows_checkout() {
    assert!(read(".gitattributes").contains("\n* text=auto eol=lf\n"));
}

#[test]
fn the_binaries_know_every_variable_of_the_images_and_the_manual() {
    let commands: [(&str, &[&str]); 3] = [
        ("vigilmon", &["up", "--help"]),
        ("vigilmon-coordinator", &["--help"]),
        ("vigilmon-agent", &["--help"]),
    ];
    let help = commands.map(|(program, arguments)| {
        let builder = ProcessBuilder::new(programs::vigilmon(program)).args(arguments);
        succeeded(finish(builder.command()))
    });
    // The help does not list the variables of the CLI's global options.
    let help = help.join("\n") + "\nVIGILMON_CONTEXT";
    let files = ["Dockerfile", "compose.yaml", "entrypoint"];
    let used = files.map(|name| read(&format!("deploy/docker/{name}")));
    let used = used.join("\n") + &docs::page(PAGE);
    let unknown = &variables(&used) - &variables(&help);
    assert!(unknown.is_empty(), "{unknown:?}");
}
