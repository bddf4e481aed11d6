//! Token roles, their attribution in the audit log, and region names.

use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::fixture::{Fixture, HOOK};

/// Finds the row whose `field` has this value.
fn find_row<'a>(
    rows: &'a [serde_json::Value],
    field: &str,
    value: &str,
) -> Option<&'a serde_json::Value> {
    rows.iter().find(|row| row[field] == value)
}

/// Creates a token and returns its secret.
fn token(cli: &Cli, role: &str, name: &str) -> String {
    let created = cli.json(&["token", "add", "--role", role, "--label", name]);
    assert_eq!(
        (&created["role"], &created["name"]),
        (&role.into(), &name.into())
    );
    created["token"].as_str().unwrap().to_owned()
}

#[test]
fn a_token_has_the_permissions_of_its_role_until_it_is_revoked() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let secret = cli.ok(&["token", "add", "--role", "viewer", "--label", "wall"]);
    let viewer = secret.trim();
    assert!(viewer.starts_with("vtk_"), "the secret alone is on stdout");
    let editor = token(&cli, "editor", "deploy");
    let admin = token(&cli, "admin", "anna");

    let with_token =
        |secret: &str, words: &[&str]| cli.run(&[words, &["--token", secret]].concat());
    let add = ["monitor", "add", "site", "--http", "http://127.0.0.1:9/"];
    assert_eq!(with_token(viewer, &["monitor", "list"]).code, 0);
    let rejected = with_token(viewer, &add);
    assert_eq!(rejected.code, 5, "{rejected:#?}");
    let expected = "error: permission denied: the viewer role cannot make changes\n\
                hint: use a token with the admin or editor role\n";
    assert_eq!(rejected.err, expected);
    assert_eq!(with_token(&editor, &add).code, 0);
    for denied in [
        ["token", "list"],
        ["audit", "--no-color"],
        ["region", "add"],
    ] {
        let words = if denied[1] == "add" {
            vec!["region", "add", "x"]
        } else {
            denied.to_vec()
        };
        assert_eq!(with_token(&editor, &words).code, 5, "{words:?}");
    }

    let duplicate = cli.run(&["token", "add", "--role", "viewer", "--label", "wall"]);
    assert_eq!(
        (duplicate.code, duplicate.err.contains("already exists")),
        (1, true)
    );
    cli.ok(&["token", "revoke", "wall"]);
    assert_eq!(with_token(viewer, &["monitor", "list"]).code, 5);
    let tokens = cli.rows(&["token", "list"]);
    assert_eq!(
        find_row(&tokens, "name", "wall").unwrap()["state"],
        "revoked"
    );
    assert!(!tokens.iter().any(|row| row.to_string().contains("vtk_")));
    assert_eq!(cli.run(&["token", "revoke", "nobody"]).code, 3);

    cli.ok(&["token", "revoke", "local-admin"]);
    let last = with_token(&admin, &["token", "revoke", "anna"]);
    assert_eq!(last.code, 1, "{last:#?}");
    assert!(last.err.contains("last valid admin token"), "{last:#?}");
    assert!(
        last.err.contains("\nhint: create another one first"),
        "{last:#?}"
    );
    assert_eq!(with_token(&admin, &["token", "list"]).code, 0);
}

#[test]
fn the_token_list_fits_eighty_columns_and_its_ids_revoke_the_tokens() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    token(&cli, "editor", "deployment-pipeline-of-the-payments-team");
    for _ in 0..2 {
        cli.ok(&["token", "add", "--role", "viewer", "--ttl", "90d"]);
    }
    let table = cli.ok(&["token", "list"]);
    let is_narrow = |line: &str| line.chars().count() <= 80;
    assert!(table.lines().all(is_narrow), "{table}");
    for (line, listed) in table.lines().skip(1).zip(cli.rows(&["token", "list"])) {
        let id = line.split(' ').next().unwrap();
        assert_eq!(cli.run(&["token", "revoke", &id[..7]]).code, 3);
        if listed["role"] != "admin" {
            let revoked = cli.json(&["token", "revoke", id]);
            assert_eq!(revoked["id"], listed["id"]);
            assert_eq!(revoked["state"], "revoked");
        }
    }
}

#[test]
fn the_audit_log_records_the_acting_token_across_a_restart() {
    let mut fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    let editor = token(&fixture.cli, "editor", "night shift");
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let id = opened.incident();
    fixture.cli.ok(&["incident", "ack", id, "--token", &editor]);
    let shown = fixture.cli.json(&["incident", "show", id]);
    assert_eq!(shown["acknowledged_by"], "night shift");
    let by_prefix = fixture.cli.json(&["incident", "show", &id[..6]]);
    assert_eq!(by_prefix["id"], *id, "an ID prefix identifies the incident");
    assert_eq!(fixture.cli.run(&["incident", "show", &id[..3]]).code, 3);

    let entries = fixture.cli.rows(&["audit"]);
    let ack = find_row(&entries, "action", "incident.acknowledge").unwrap();
    assert_eq!(ack["actor"], "night shift");
    assert_eq!(ack["object"], format!("incident {id}"));
    assert_eq!(
        find_row(&entries, "action", "token.create").unwrap()["actor"],
        "local-admin"
    );
    let times: Vec<&str> = entries
        .iter()
        .map(|row| row["at"].as_str().unwrap())
        .collect();
    assert!(times.is_sorted_by(|a, b| a >= b), "newest first: {times:?}");
    assert!(fixture.cli.rows(&["audit", "--since", "1ms"]).is_empty());

    fixture.restart();
    let after = fixture.cli.rows(&["audit", "--since", "1h"]);
    assert_eq!(
        find_row(&after, "action", "incident.acknowledge"),
        Some(ack)
    );
    let table = fixture.cli.ok(&["audit"]);
    assert!(
        table.lines().all(|line| line.chars().count() <= 80),
        "{table}"
    );
    let yaml = fixture.cli.ok(&["audit", "-o", "yaml"]);
    assert!(yaml.contains("actor: night shift"), "{yaml}");
}

#[test]
fn a_region_shows_its_display_name_and_cannot_be_removed_while_in_use() {
    let up = Up::start(&Options::new().args(&["--regions", "us-east"]));
    let cli = up.cli();
    let receiver = Receiver::start();
    cli.ok(&["channel", "add", HOOK, "--webhook", &receiver.url(HOOK)]);
    cli.ok(&["region", "add", "eu-north", "--display-name", "Stockholm"]);
    let regions = cli.rows(&["region", "list"]);
    assert_eq!(
        find_row(&regions, "region", "eu-north").unwrap()["display_name"],
        "Stockholm"
    );
    assert_eq!(cli.run(&["region", "add", "eu-north"]).code, 1);
    let invalid = cli.run(&["region", "add", "EU North"]);
    assert!(
        invalid.code == 1 && invalid.err.contains("lowercase letters"),
        "{invalid:#?}"
    );
    cli.ok(&["region", "set", "eu-north", "--display-name", ""]);
    let regions = cli.rows(&["region", "list"]);
    assert_eq!(
        find_row(&regions, "region", "eu-north").unwrap()["display_name"],
        "EU-North"
    );
    assert_eq!(
        cli.run(&["region", "set", "nowhere", "--display-name", "x"])
            .code,
        3
    );

    cli.ok(&words(
        "monitor add site --http http://127.0.0.1:9/ --regions eu-north",
    ));
    let used = cli.run(&["region", "remove", "eu-north"]);
    assert_eq!(used.code, 1, "{used:#?}");
    assert!(used.err.contains("in use by monitor site"), "{used:#?}");
    cli.ok(&["monitor", "remove", "site"]);
    cli.ok(&["region", "remove", "eu-north"]);
    assert_eq!(cli.run(&["region", "remove", "eu-north"]).code, 3);
    let agents = cli.run(&["region", "remove", "us-east"]);
    assert!(agents.err.contains("by agent us-east-1"), "{agents:#?}");
    assert!(agents.err.contains("agent revoke"), "{agents:#?}");
    cli.ok(&["agent", "revoke", "us-east-1"]);
    assert_eq!(
        cli.json(&["agent", "show", "us-east-1"])["state"],
        "revoked"
    );
    let tokens = cli.run(&["region", "remove", "us-east"]);
    assert!(tokens.err.contains("in use by agent token "), "{tokens:#?}");
    let tokens = cli.rows(&["agent", "token", "list"]);
    cli.ok(&[
        "agent",
        "token",
        "revoke",
        tokens[0]["id"].as_str().unwrap(),
    ]);
    cli.ok(&["region", "remove", "us-east"]);
    assert!(cli.rows(&["region", "list"]).is_empty());
}
