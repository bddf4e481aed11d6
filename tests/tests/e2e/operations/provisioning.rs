//! `vigilmon-coordinator init` and `--provision`.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, programs, wait};

mod volumes;

const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
const ADDRESS: &str = "monitor.example.org:8441";

fn coordinator() -> ProcessBuilder {
    ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
}

fn init_command(out: &Path, regions: &str, address: &str) -> Command {
    let arguments = ["init", "--regions", regions, "--address", address, "--out"];
    coordinator().args(arguments).args([out]).command()
}

#[track_caller]
fn init(out: &Path, regions: &str) -> Output {
    let output = init_command(out, regions, ADDRESS).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn contents(directory: &Path) -> BTreeMap<String, String> {
    let entries = fs::read_dir(directory).unwrap().map(Result::unwrap);
    entries
        .map(|entry| {
            let name = entry.file_name().into_string().unwrap();
            (name, fs::read_to_string(entry.path()).unwrap())
        })
        .collect()
}

fn provisioned(options: Options, keys: &Path) -> Options {
    let keys = keys.to_str().unwrap();
    options.args(&["--keys", keys, "--provision", keys])
}

/// The CLI of a coordinator, authenticated with the admin.token in a directory.
fn as_admin(up: &Up, keys: &Path) -> Cli {
    let token = fs::read_to_string(keys.join("admin.token")).unwrap();
    up.cli().env("VIGILMON_TOKEN", token.trim())
}

/// One field of every row of a list, sorted.
fn column(cli: &Cli, command: &[&str], field: &str) -> Vec<String> {
    let value = |row: &Value| row[field].as_str().unwrap_or_default().to_owned();
    let mut values: Vec<_> = cli.rows(command).iter().map(value).collect();
    values.sort();
    values
}

fn regions(cli: &Cli) -> Vec<String> {
    column(cli, &["region", "list"], "region")
}

#[track_caller]
fn assert_no_secret(text: &str) {
    let prefixes = ["vtj_", "vta_", "vtk_"];
    let is_token = |word: &str| word.len() > 20 && prefixes.iter().any(|it| word.contains(it));
    assert!(!text.split_whitespace().any(is_token), "{text}");
    assert!(!text.contains("PRIVATE KEY"), "{text}");
}

#[test]
fn init_creates_private_files_and_later_only_adds_missing_ones() {
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("new/keys");
    let report = text(&init(&out, "eu, us").stdout);
    assert_no_secret(&report);
    let first = contents(&out);
    let names = [
        "admin.token",
        "ca.key",
        "ca.pem",
        "eu.token",
        "secret.key",
        "us.token",
    ];
    assert_eq!(first.keys().collect::<Vec<_>>(), names);
    for name in names {
        let path = out.join(name);
        assert!(
            report.contains(&format!("created {}\n", path.display())),
            "{report}"
        );
        assert!(
            name == "ca.pem" || path.metadata().unwrap().mode() & 0o077 == 0,
            "{name}"
        );
    }

    let again = init_command(&out, "eu,ap", "other.example.org")
        .output()
        .unwrap();
    assert!(again.status.success(), "{again:?}");
    let (report, warning) = (text(&again.stdout), text(&again.stderr));
    assert_eq!(report.matches("created").count(), 1, "{report}");
    assert_eq!(report.matches("kept").count(), names.len(), "{report}");
    assert_eq!(warning.lines().count(), 1, "{warning}");
    for part in ["eu.token", ADDRESS, "other.example.org:8441", "`rm "] {
        assert!(warning.contains(part), "{part} in {warning}");
    }
    assert_no_secret(&warning);
    let mut second = contents(&out);
    assert!(second.remove("ap.token").unwrap().starts_with("vtj_"));
    assert_eq!(second, first);

    fs::remove_file(out.join("ca.key")).unwrap();
    let before = contents(&out);
    let failed = init_command(&out, "sa", ADDRESS).output().unwrap();
    assert_eq!(failed.status.code(), Some(1));
    assert!(
        text(&failed.stderr).contains("ca.key: is missing"),
        "{failed:?}"
    );
    assert_eq!(contents(&out), before);
}

#[test]
fn concurrent_runs_of_init_create_one_consistent_set() {
    let out = TempDir::new().unwrap();
    let start = |number| {
        let mut command = init_command(out.path(), &format!("shared,r{number}"), ADDRESS);
        command.stdout(Stdio::piped()).spawn().unwrap()
    };
    let runs: Vec<_> = (0..6).map(start).collect();
    let mut reports = String::new();
    for run in runs {
        let output = run.wait_with_output().unwrap();
        assert!(output.status.success(), "{output:?}");
        reports += &text(&output.stdout);
    }
    assert_eq!(contents(out.path()).len(), 11);
    assert_eq!(reports.matches("created").count(), 11, "{reports}");
    let check = coordinator()
        .args(["--check-config"])
        .env("VIGILMON_KEYS", out.path())
        .env("VIGILMON_PROVISION", out.path());
    assert!(check.command().status().unwrap().success());
}

#[test]
fn init_outside_a_pod_explains_how_to_create_the_secret() {
    let plan = coordinator().args(["init", "--kubernetes-secret", "keys"]);
    let output = plan
        .command()
        .env_remove("KUBERNETES_SERVICE_HOST")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let error = text(&output.stderr);
    assert!(
        error.contains("inside a pod") && error.contains("--out"),
        "{error}"
    );
}

#[test]
fn the_documented_commands_connect_an_agent_without_any_api_call() {
    let grpc = format!("127.0.0.1:{}", ports::free());
    let reader = Reader::new();
    let blocks = docs::blocks("operations/deployment.md", "sh");
    let init = blocks.iter().find(|block| block.contains(" init "));
    reader.types(&init.unwrap().replace(ADDRESS, &grpc));
    let keys = reader.directory().join("keys");
    let mut up = Up::start(&provisioned(Options::coordinator(), &keys).args(&["--grpc", &grpc]));
    let mut agent = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .env("VIGILMON_AGENT_TOKEN_FILE", keys.join("eu.token"))
        .env("VIGILMON_NAME", "eu-1")
        .start(&reader.directory().join("agent.log"));

    let cli = as_admin(&up, &keys);
    wait::until_true_slow("the agent connects", WAIT_TIMEOUT, || {
        agent.must_run();
        column(&cli, &["agent", "list"], "state") == ["connected"]
    });
    assert_eq!(regions(&cli), ["eu", "us"]);
    let audited = column(&cli, &["audit"], "name");
    for name in ["admin.token", "eu.token", "us.token"] {
        assert!(audited.iter().any(|it| it == name), "{name} in {audited:?}");
    }
    assert_no_secret(&up.process().log());
}

#[test]
fn revoked_tokens_and_removed_regions_do_not_return_after_a_restart() {
    let keys = TempDir::new().unwrap();
    let keys = keys.path();
    init(keys, "eu,us");
    let options = provisioned(Options::coordinator(), keys);
    let mut up = Up::start(&options);
    let cli = up.cli();
    let tokens = cli.rows(&["agent", "token", "list"]);
    let us = tokens.iter().find(|it| it["region"] == "us").unwrap();
    cli.ok(&["agent", "token", "revoke", us["id"].as_str().unwrap()]);
    cli.ok(&["region", "remove", "us"]);
    cli.ok(&["token", "revoke", "admin.token"]);

    up.start_again(&options);
    assert_eq!(regions(&cli), ["eu"]);
    assert_ne!(as_admin(&up, keys).run(&["region", "list"]).code, 0);

    // Replacing the files issues new tokens without a restart.
    fs::remove_file(keys.join("admin.token")).unwrap();
    fs::remove_file(keys.join("us.token")).unwrap();
    init(keys, "us");
    wait::until_true_slow("the region returns", WAIT_TIMEOUT, || {
        regions(&cli) == ["eu", "us"]
    });
    as_admin(&up, keys).ok(&["region", "list"]);
    let log = up.process().log();
    assert_eq!(log.matches("token provisioned").count(), 5, "{log}");
    assert_eq!(log.matches("stays invalid").count(), 2, "{log}");
}

#[test]
fn an_invalid_file_does_not_disturb_a_running_coordinator() {
    let tokens = TempDir::new().unwrap();
    let options = Options::coordinator().args(&["--provision", tokens.path().to_str().unwrap()]);
    let mut up = Up::start(&options);
    fs::create_dir(tokens.path().join("bad.token")).unwrap();
    let error = "cannot provision a token";
    wait::until_true(error, WAIT_TIMEOUT, || up.process().log().contains(error));

    let mut command = init_command(up.directory(), "eu", ADDRESS);
    let output = command.arg("--keys").arg(up.data()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(!up.directory().join("ca.key").exists());
    fs::rename(
        up.directory().join("eu.token"),
        tokens.path().join("eu.token"),
    )
    .unwrap();
    up.process().signal(Signal::HUP);
    wait::until_true(
        "the token is added and the reload succeeds",
        WAIT_TIMEOUT,
        || {
            let log = up.process().log();
            log.contains("token provisioned") && log.contains("reloaded")
        },
    );
    assert_eq!(regions(&up.cli()), ["eu"]);
    assert_eq!(up.process().log().matches(error).count(), 1);
    let http = up.url("").replace("http://", "");
    let health = coordinator().args(["--health", "--http", &http]);
    let mut health = health.env("VIGILMON_PROVISION", tokens.path()).command();
    assert!(health.status().unwrap().success());
}

#[test]
fn all_invalid_token_files_are_reported_before_startup() {
    let root = TempDir::new().unwrap();
    let path = |name: &str| -> PathBuf { root.path().join(name) };
    init(&path("keys"), "eu,us,good");
    init(&path("other"), "ap");
    let good = contents(&path("keys"));
    let plain = format!("vta_{}", "0".repeat(64));
    for (name, text) in [
        ("admin.token", &good["eu.token"][..]),
        ("eu.token", &good["eu.token"][..300]),
        ("sa.token", &good["us.token"]),
        ("US_1.token", &plain),
        ("empty.token", ""),
        ("one.token", &plain),
        ("two.token", &plain),
        (".#ignored.token", ""),
    ] {
        fs::write(path("keys").join(name), text).unwrap();
    }
    fs::copy(path("other/ap.token"), path("keys/ap.token")).unwrap();
    let run = |settings: &str, arguments: &[&str]| {
        fs::write(path("settings.toml"), settings).unwrap();
        let plan = coordinator()
            .args(["--config", "settings.toml"])
            .args(arguments);
        let output = plan.directory(root.path()).command().output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        text(&output.stderr)
    };
    let settings = "keys_dir = 'keys'\nprovision_dir = 'keys'";
    let error = run(settings, &["--check-config"]);
    for part in [
        "admin.token: does not contain an API token",
        "eu.token: the join token is truncated",
        "sa.token: contains a join token for region us",
        "US_1.token: `US_1` is not a valid region name",
        "empty.token: does not contain a join token",
        "two.token: contains the same token as one.token",
        "ap.token: belongs to a different CA",
        "found 7 problems",
    ] {
        assert!(error.contains(part), "{part} in {error}");
    }
    assert_no_secret(&error);
    assert_eq!(
        run(
            settings,
            &["--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0"]
        ),
        error
    );

    let error = run("provision_dir = 'other'", &["--check-config"]);
    assert!(error.contains("set --keys"), "{error}");
    let error = run("provision_dir = 'missing'", &["--check-config"]);
    assert!(error.contains("cannot read the directory"), "{error}");
}

#[test]
fn replicas_without_a_persistent_directory_share_tokens_and_add_none() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    let keys = cluster.keys();
    init(&keys, "eu");
    let provision = |options: Options| options.args(&["--provision", keys.to_str().unwrap()]);
    cluster.add(provision);
    cluster.add(provision);
    assert_eq!(regions(&as_admin(&cluster.nodes[1], &keys)), ["eu"]);

    cluster.nodes[0].stop();
    init(&keys, "us");
    cluster.leader_among(&[1]);
    let cli = cluster.nodes[1].cli();
    wait::until_true_slow("the new leader adds the region", WAIT_TIMEOUT, || {
        regions(&cli) == ["eu", "us"]
    });

    cluster.nodes[1].stop();
    cluster.add(provision);
    let cli = cluster.nodes[2].cli();
    assert_eq!(
        column(&cli, &["token", "list"], "name"),
        ["admin.token", "local-admin"]
    );
    assert_eq!(
        column(&cli, &["agent", "token", "list"], "label"),
        ["eu.token", "us.token"]
    );
}

#[test]
fn a_token_in_the_wrong_place_is_rejected_without_being_shown() {
    let directory = TempDir::new().unwrap();
    init(directory.path(), "eu");
    let files = contents(directory.path());
    for token in [files["eu.token"].trim(), files["admin.token"].trim()] {
        for (program, arguments) in [
            ("vigilmon-coordinator", "TOKEN"),
            ("vigilmon-coordinator", "--check-config|--provision| TOKEN"),
            ("vigilmon-coordinator", "--check-config|--data|TOKEN"),
            ("vigilmon-coordinator", "init|--out|.|--regions|TOKEN"),
            ("vigilmon-coordinator", "init|--out|TOKEN"),
            ("vigilmon-coordinator", "init|--kubernetes-secret|TOKEN"),
            ("vigilmon", "up|TOKEN"),
            ("vigilmon", "--context|TOKEN|monitor|list"),
            ("vigilmon-agent", "--check-config|TOKEN"),
        ] {
            let builder = ProcessBuilder::new(programs::vigilmon(program))
                .args(arguments.replace("TOKEN", token).split('|'));
            let output = builder
                .directory(directory.path())
                .command()
                .output()
                .unwrap();
            let shown = text(&[output.stdout, output.stderr].concat());
            assert!(!output.status.success(), "{arguments}: {shown}");
            assert_no_secret(&shown);
            assert_eq!(
                shown.contains("nothing was created"),
                arguments.starts_with("init"),
                "{shown}"
            );
        }
    }
}
