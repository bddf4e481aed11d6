//! Migration to PostgreSQL and back, as described in `docs/operations/high-availability.md`.

use std::assert_matches;
use std::path::Path;

use rustix::process::Signal;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::database::Database;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, wait};

use super::connecting::assert_startup_fails;
use super::{assert_contains_all, curl};
use crate::alerting::annotations;
use crate::alerting::comparison::{compared_incident, fail_in_two_regions};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

const PAGE: &str = "operations/high-availability.md";

/// The digest in the output of `copy`. Source and target must have the same one.
#[track_caller]
fn digest(output: &str) -> &str {
    let digests: Vec<&str> = output
        .lines()
        .filter_map(|line| line.strip_prefix("  digest "))
        .collect();
    assert_matches!(digests[..], [source, target] if source == target, "{output}");
    digests[0]
}

#[test]
fn the_documented_migration_to_three_coordinators_and_back_works() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    fixture.add_monitor("site", &site.url(), &annotations::FLAGS);
    fail_in_two_regions(&site);
    let opened = fixture.wait_for("incident.opened", "site");
    compared_incident(&fixture.cli, "site");
    site.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");
    fixture.cli.ok(&["monitor", "pause", "site"]);
    fixture.wait_for_checks(3);
    fixture.cli.ok(&["monitor", "remove", "witness"]);
    let past = |cli: &Cli| {
        [
            cli.ok(&["incident", "why", opened.incident()]),
            cli.ok(&["monitor", "results", "site", "-o", "json"]),
            cli.ok(&["export"]),
        ]
    };
    // Output contains links, so use the documented public URL throughout.
    fixture.up.stop();
    let public = Options::coordinator().args(&["--public-url", "https://vigilmon.example.com"]);
    fixture.up.start_again(&public);
    let before = past(&fixture.cli);
    assert_contains_all(&before[0], &["Region comparison", "Description", "Runbook"]);
    fixture.up.stop();

    let (postgres, reader, back) = (
        Postgres::start(),
        Reader::new(),
        tempfile::tempdir().unwrap(),
    );
    postgres.sql(&docs::blocks(PAGE, "sql")[0]);
    let [copy_in, keys, start, inspect, copy_out] = &docs::blocks(PAGE, "sh")[..] else {
        panic!("unexpected code blocks");
    };
    let here = |block: &str, data: &Path| {
        format!("{}\n{block}", copy_in.lines().next().unwrap())
            .replace("db.internal", &format!("127.0.0.1:{}", postgres.port()))
            .replace(
                "/var/lib/vigilmon-new",
                &back.path().join("data").to_string_lossy(),
            )
            .replace("/var/lib/vigilmon", &data.to_string_lossy())
            .replace("/etc/vigilmon", &reader.directory().to_string_lossy())
    };
    let directories = [
        fixture.up.data(),
        reader.directory().join("b"),
        reader.directory().join("c"),
    ];
    digest(&reader.types(&here(copy_in, &directories[0])));
    reader.types(&here(keys, &directories[0]));
    let nodes = directories.each_ref().map(|data| {
        let [http, grpc] = [(); 2].map(|()| format!("127.0.0.1:{}", ports::free()));
        // The webhook is on this machine, and `doctor` fails if it cannot be reached.
        let start = format!("exec {} --allow-net 127.0.0.0/8", start.trim_end());
        let line = here(&start, data)
            .replace("0.0.0.0:8440", &http)
            .replace("0.0.0.0:8441", &grpc);
        let node = reader
            .plan("sh")
            .args(["-c", &line])
            .start(&data.with_extension("log"));
        wait::until_true_slow("the coordinator is ready", WAIT_TIMEOUT, || {
            curl(&[&format!("http://{http}/health/ready")]).contains("\"ready\"")
        });
        node
    });
    for data in &directories {
        assert_contains_all(
            &reader.types(&here(inspect, data)),
            &["leader", "standby", "cluster"],
        );
        assert_eq!(
            past(&Cli::new(&data.join("context.toml"), reader.directory())),
            before
        );
    }
    let copy_out = here(copy_out, &directories[0]);
    assert_contains_all(&reader.run("sh", &["-c", &copy_out]).err, &["is in use"]);
    for mut node in nodes.into_iter().rev() {
        node.signal(Signal::TERM);
        assert!(node.wait(WAIT_TIMEOUT).success());
    }
    let copied = reader.types(&copy_out);
    digest(&copied);
    // The key directory has no `agents.toml`.
    assert_contains_all(&copied, &["regions: ap-southeast, eu-west, us-east"]);
    let agents = std::fs::read_to_string(back.path().join("data/agents.toml")).unwrap();
    assert_contains_all(&agents, &["ap-southeast,eu-west,us-east"]);
    assert_eq!(past(&Up::start_in(back, &public).cli()), before);
}

#[test]
fn a_copy_overwrites_nothing_and_leaves_one_side_that_starts() {
    let (database, reader) = (Database::create(), Reader::new());
    let [mut up, mut other] = [(); 2].map(|()| Up::start(&Options::coordinator()));
    let [data, others] = [&up, &other].map(|up| up.data().display().to_string());
    let url = database.url();
    let copy = |from: &str, to: &str, keys: &str, code: i32| {
        let done = reader.run(
            "vigilmon-coordinator",
            &["copy", "--from", from, "--to", to, "--keys", keys],
        );
        assert_eq!(done.code, code, "{}", done.err);
        done.out + &done.err
    };

    assert_contains_all(&copy(&data, &url, &data, 1), &["in use"]);
    assert_contains_all(&copy("none", &url, &data, 1), &["contains no store"]);
    assert_contains_all(&copy(&url, "new", &data, 1), &["contains no store"]);
    assert_contains_all(
        &copy(&data, "new", &data, 2),
        &["one data directory and one"],
    );
    assert_eq!(database.sql("SELECT to_regnamespace('vigilmon')"), "");
    up.stop();
    other.stop();
    assert_startup_fails(
        up.directory(),
        &["--store", &url],
        1,
        &["vigilmon-coordinator copy"],
    );

    // Simulates a copy that was interrupted just before it completed.
    copy(&others, &url, &others, 0);
    assert_contains_all(&copy(&data, &url, &data, 1), &["is not empty"]);
    database.sql("UPDATE vigilmon.leader SET status = 'copying'");
    assert_startup_fails(other.directory(), &["--store", &url], 1, &["run it again"]);
    copy(&others, &url, &others, 0);
    database.sql("UPDATE vigilmon.leader SET status = 'copying'");
    assert_startup_fails(
        up.directory(),
        &["--keys", "mistyped"],
        1,
        &["secret.key, ca.pem or ca.key is missing"],
    );

    let first_copy = copy(&data, &url, &data, 0);
    assert_startup_fails(up.directory(), &[], 1, &["start with --store"]);
    assert_startup_fails(
        up.directory(),
        &["--store", &Database::create().url()],
        1,
        &["it is empty"],
    );
    assert_contains_all(&copy(&url, &others, &data, 1), &["is not empty"]);
    assert_contains_all(
        &copy(&url, "new", &others, 1),
        &["does not contain the keys"],
    );
    assert_eq!(digest(&copy(&url, "new", &data, 0)), digest(&first_copy));
    assert_startup_fails(
        up.directory(),
        &["--store", &url],
        1,
        &["was copied to a data directory"],
    );
}
