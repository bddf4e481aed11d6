//! Join tokens and tokens that are bound to an agent name.

use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_common::join_token::JoinToken;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::words;
use vigilmon_tests::database::Database;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::network::Network;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::up::{self, Options, Up};
use vigilmon_tests::{programs, wait};

use crate::fixture::WAIT_TIMEOUT;

mod reverse_proxy;

const ADD: [&str; 5] = ["agent", "token", "add", "--region", "eu"];

fn add<'a>(flags: &[&'a str]) -> Vec<&'a str> {
    [&ADD[..], flags].concat()
}

/// An agent whose only setting is the token.
fn agent(token: &str) -> ProcessBuilder {
    ProcessBuilder::new(programs::vigilmon("vigilmon-agent")).env("VIGILMON_AGENT_TOKEN", token)
}

/// An agent with a plain token for the region `eu`.
pub(crate) fn start_named(up: &Up, token: &str, name: &str) -> Process {
    agent(token)
        .args(["--coordinator", &format!("https://{}", up.grpc())])
        .args(["--region", "eu", "--name", name])
        .args([Path::new("--ca-file"), &up.authority()])
        .start(&up.directory().join(format!("{name}.log")))
}

/// Waits until `count` agents of the region `eu` are connected, and returns them.
pub(crate) fn connected(cli: &Cli, count: usize) -> Vec<Value> {
    let mut agents = Vec::new();
    wait::until_true_slow("the agents are connected", WAIT_TIMEOUT, || {
        let listed = cli.run(&["agent", "list", "--region", "eu", "-o", "json"]);
        agents = serde_json::from_str(&listed.out).unwrap_or_default();
        agents.retain(|agent: &Value| agent["state"] == "connected");
        agents.len() == count
    });
    agents
}

#[test]
fn an_agent_joins_vigilmon_up_with_nothing_but_the_token() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    let added = cli.run(&add(&["--join", "--name", "eu-1"]));
    assert_eq!(added.out.lines().count(), 1, "{}", added.err);
    let token = added.out.trim_end();
    for expected in [
        format!("agents will connect to https://{}\n", up.grpc()).as_str(),
        "VIGILMON_AGENT_TOKEN=TOKEN vigilmon-agent",
        "docker run -d --name vigilmon-eu ",
        "warning: the coordinator listens only on the loopback address",
    ] {
        assert!(added.err.contains(expected), "{}", added.err);
    }

    let process = agent(&added.out).start(&up.directory().join("agent.log"));
    assert_eq!(connected(&cli, 1)[0]["name"], "eu-1");

    let as_api_token = cli.run(&["agent", "list", "--token", token]);
    assert_eq!(as_api_token.code, 5);
    assert!(as_api_token.err.contains("is a join token"));
    let as_id = cli.run(&["agent", "token", "revoke", token]).err
        + &cli.run(&["agent", "revoke", token]).err;
    assert_eq!(as_id.matches("expected the ID").count(), 2);
    let secret = JoinToken::parse(token).unwrap().secret().clone();
    let (audit, logs) = (cli.ok(&["audit"]), up.process().log() + &process.log());
    for text in [added.err, as_api_token.err, as_id, audit, logs] {
        assert!(!text.contains(&token[..20]) && !text.contains(secret.expose()));
    }
}

#[test]
fn the_documented_commands_add_an_agent_behind_an_address_that_no_certificate_lists() {
    let certificates = TempDir::new().unwrap();
    let [cert, key] = Authority::new().issue(certificates.path(), |_| {});
    let port = vigilmon_tests::ports::free();
    let options = Options::coordinator()
        .args(&["--grpc", &format!("0.0.0.0:{port}")])
        .args(&["--grpc-tls-cert-file", cert.to_str().unwrap()])
        .args(&["--grpc-tls-key-file", key.to_str().unwrap()]);
    let up = Up::start(&options);
    let page = docs::page("operations/deployment.md");
    let (_, section) = page.split_once("\n## Add an agent\n").unwrap();
    let blocks = section.split("```sh\n").skip(1);
    let blocks: Vec<_> = blocks.map(|b| b.split("\n```").next().unwrap()).collect();

    let reader = Reader::new();
    reader.link(&up.data(), "vigilmon-data");
    let create = blocks[0].replace("frankfurt", "eu");
    let token = reader.types(&format!("{create} --address 127.0.0.77"));
    let start = blocks[1].replace("vtj_…", token.trim());
    let _agent = reader
        .plan("sh")
        .args(["-c", &format!("exec env {start}")])
        .start(&up.directory().join("agent.log"));
    connected(&up.cli(), 1);
}

#[test]
fn default_addresses_are_reachable_from_another_host() {
    let directory = TempDir::new().unwrap();
    let at = |name: &str| directory.path().join(name);
    let network = Network::of(&["coordinator", "remote"], &at("network.log"));
    network.add_address("coordinator", "10.77.0.99/24");
    let (here, remote) = (network.enter("coordinator"), network.enter("remote"));
    let options = Options::coordinator().args(&["--grpc", "0.0.0.0:8441"]);
    let mut coordinator = up::launch_in(directory.path(), &options.within(&here));
    wait::until_true("the coordinator has started", WAIT_TIMEOUT, || {
        coordinator.must_run();
        coordinator.log().contains("coordinator started")
    });
    let context = Cli::new(&at("data/context.toml"), directory.path());
    let cli = context.within(&here);

    // As with `docker exec`: the CLI connects to localhost, and there is no public URL.
    let added = cli.run(&add(&["--join"]));
    let addresses = "to https://10.77.0.1:8441, https://10.77.0.99:8441\n";
    assert!(added.err.contains(addresses), "{}", added.err);
    assert!(added.err.contains("--address HOST[:PORT]"), "{}", added.err);
    let _agent = agent(&added.out).within(&remote).start(&at("agent.log"));
    connected(&cli, 1);

    // The address that a remote CLI uses is known to work.
    let endpoint = "https://10.77.0.99:8441";
    let added = cli
        .within(&remote)
        .json(&add(&["--join", "--endpoint", endpoint]));
    assert_eq!(added["addresses"], json!([endpoint]));
}

#[test]
fn a_token_from_a_standby_lists_every_coordinator_and_survives_a_failover() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    for _ in 0..2 {
        cluster.add(|options| options.env("VIGILMON_PUBLIC_URL", "http://localhost"));
    }
    let cli = cluster.nodes[1].cli();
    wait::until_true_slow("both coordinators are listed", WAIT_TIMEOUT, || {
        cli.run(&["coordinator", "list"]).out.contains("standby")
    });
    let added = cli.json(&add(&["--join"]));
    let addresses = cluster
        .nodes
        .iter()
        .map(|node| format!("https://{}", node.grpc()));
    assert_eq!(added["addresses"], addresses.collect::<Value>());

    cluster.nodes[0].stop();
    let log = cluster.nodes[1].directory().join("agent.log");
    let _agent = agent(added["token"].as_str().unwrap()).start(&log);
    connected(&cli, 1);
}

#[test]
fn invalid_options_are_reported_together_and_create_nothing() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let bad = words("--address 0.0.0.0 --address http://a.test --name a/b");
    let rejected = cli.run(&add(&[&["--join"], &bad[..]].concat()));
    assert_eq!((rejected.code, rejected.out.as_str()), (1, ""));
    for expected in [
        "--name: is not a valid agent name",
        "--address: `0.0.0.0` is not the address of a single host",
        "--address: `http://a.test` must use https",
    ] {
        assert!(rejected.err.contains(expected), "{}", rejected.err);
    }
    let without_join = cli.run(&add(&["--address", "a.test"]));
    assert!(without_join.code == 2 && without_join.err.contains("--join"));
    let without_address = cli.run(&add(&["--join", "--system-ca"]));
    assert!(without_address.code == 2 && without_address.err.contains("--address"));
    assert!(cli.rows(&["agent", "token", "list"]).is_empty());
    assert!(cli.rows(&["region", "list"]).is_empty());

    let good = words("--join --address a.test,b.test:443 --address fd00::1");
    let port = up.grpc().replace("127.0.0.1", "");
    let expected = json!([
        format!("https://a.test{port}"),
        "https://b.test:443",
        format!("https://[fd00::1]{port}"),
    ]);
    assert_eq!(cli.json(&add(&good))["addresses"], expected);
    let proxied = cli.json(&add(&["--join", "--system-ca", "--address", "a.test"]));
    assert_eq!(proxied["addresses"], json!(["https://a.test:443"]));
}

#[test]
fn only_a_token_with_a_lifetime_gets_a_note_about_reconnections() {
    let up = Up::start(&Options::coordinator());
    let has_note = |flags| up.cli().run(&add(flags)).err.contains("every reconnection");
    assert!(has_note(&["--ttl", "1d"]));
    assert!(has_note(&["--ttl", "1d", "--join", "-o", "json"]));
    assert!(!has_note(&["--join"]));
}

#[test]
fn a_bound_token_admits_only_its_agent_name_even_after_a_restart() {
    let mut up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let token = cli.ok(&add(&["--name", "eu-1"]));
    up.start_again(&Options::coordinator());
    assert_eq!(
        cli.rows(&["agent", "token", "list"])[0]["agent_name"],
        "eu-1"
    );
    assert!(cli.ok(&["agent", "token", "list"]).contains(" eu-1 "));

    let other = start_named(&up, &token, "eu-2");
    wait::until_true("the other name is rejected", WAIT_TIMEOUT, || {
        other.log().contains("start the agent with --name eu-1")
    });
    assert!(cli.rows(&["agent", "list"]).is_empty());
    let _named = start_named(&up, &token, "eu-1");
    assert_eq!(connected(&cli, 1)[0]["name"], "eu-1");
    let revoked = cli.run(&["agent", "revoke", "eu-1"]);
    assert!(
        revoked.err.contains("no other agent name"),
        "{}",
        revoked.err
    );
}

#[test]
fn revoking_an_agent_reports_its_token_for_as_long_as_that_is_valid() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let added = cli.json(&add(&[]));
    let id = added["id"].as_str().unwrap();
    let _agent = start_named(&up, added["token"].as_str().unwrap(), "eu-1");
    connected(&cli, 1);
    let notes = cli.run(&["agent", "revoke", "eu-1"]).err;
    assert!(notes.contains("still valid"), "{notes}");
    assert!(
        notes.contains(&format!("`vigilmon agent token revoke {id}`")),
        "{notes}"
    );
    cli.ok(&["agent", "token", "revoke", id]);
    let again = cli.run(&["agent", "revoke", "eu-1"]);
    assert_eq!((again.code, again.err.as_str()), (0, ""));
}
