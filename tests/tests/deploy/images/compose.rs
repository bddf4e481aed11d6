//! The Compose file, run by Docker Compose against Podman's API.

use std::fs;

use vigilmon_tests::process::Process;
use vigilmon_tests::{programs, wait};

use super::host::{Host, TIMEOUT, documented};
use super::podman::{AGENT_IMAGE, IMAGE};

const COORDINATOR: &str = "vigilmon-coordinator-1";
const REGIONS: [&str; 3] = ["ap-southeast", "eu-west", "us-east"];
const AGENTS: [&str; 3] = ["ap-southeast-1", "eu-west-1", "us-east-1"];

/// Copies the Compose file to the host, and starts the API server that Compose uses.
fn prepare(host: &Host) -> Process {
    let directory = host.podman.directory();
    let file = programs::tests().join("../deploy/docker/compose.yaml");
    fs::copy(file, directory.join("compose.yaml")).unwrap();
    host.start_api()
}

/// Runs a script that waits for the coordinator's health check, and returns its output.
#[track_caller]
fn up(host: &Host, script: &str) -> String {
    let mut process = host
        .script(script)
        .start(&host.podman.directory().join("compose.log"));
    wait::until_true_slow("Compose has started the services", TIMEOUT, || {
        host.is_healthy(COORDINATOR);
        process.ended().is_some()
    });
    assert!(process.wait(TIMEOUT).success());
    process.log()
}

/// Runs the manual's commands after the shell commands in `setup`, and returns the sign-in link.
#[track_caller]
fn follow_manual(host: &Host, setup: &str) -> String {
    let output = up(host, &format!("{setup}\n{}", documented("Compose")));
    let link = output.lines().find(|line| line.contains("/sign-in/"));
    link.expect(&output).to_owned()
}

#[test]
fn one_command_starts_three_regions_that_alert_and_keep_their_data() {
    let host = Host::start();
    let _api = prepare(&host);

    let link = follow_manual(&host, "echo VIGILMON_ALLOW_NET=private >.env");
    host.wait_for_agents(COORDINATOR, &AGENTS);
    assert_eq!(host.column(COORDINATOR, "region list", "region"), REGIONS);
    host.assert_alerts(COORDINATOR, &REGIONS);
    assert!(host.sign_in(&link).contains("shop"));

    for region in REGIONS {
        let agent = format!("vigilmon-{region}-1");
        host.wait_until_healthy(&agent);
        let mounts = host
            .podman
            .inspect(&agent, "{{range .Mounts}}{{.Name}} {{end}}");
        let mut mounts: Vec<&str> = mounts.split(' ').collect();
        mounts.sort_unstable();
        assert_eq!(
            mounts,
            ["state", "token"].map(|kind| format!("vigilmon_{region}-{kind}"))
        );
        assert_eq!(
            host.podman.ok(&["exec", &agent, "ls", "/token"]),
            "agent.token\nca.pem"
        );
        assert!(
            !host
                .podman
                .logs(&agent)
                .contains("ping checks are disabled")
        );
    }
    for container in host.podman.containers() {
        let restrictions = "{{.HostConfig.ReadonlyRootfs}} {{.EffectiveCaps}}";
        assert_eq!(host.podman.inspect(&container, restrictions), "true []");
    }
    host.assert_no_secrets_in_logs();

    let tokens = host.column(COORDINATOR, "agent token list", "id");
    for recreate in [false, true] {
        if recreate {
            host.sh("docker compose down");
        }
        up(&host, "docker compose up -d");
        host.wait_for_agents(COORDINATOR, &AGENTS);
        assert_eq!(host.column(COORDINATOR, "monitor list", "name"), ["shop"]);
        assert_eq!(host.column(COORDINATOR, "agent token list", "id"), tokens);
    }
}

#[test]
fn regions_can_be_renamed_and_added() {
    let host = Host::start();
    let _api = prepare(&host);
    let path = host.podman.directory().join("compose.yaml");
    let file = fs::read_to_string(&path).unwrap();
    let file = file.replace("ap-southeast", "asia");
    let file = file.replace("eu-west,asia", "eu-west,asia,sa-east");
    fs::write(&path, &file).unwrap();
    host.sh("! docker compose up -d");
    let output = host.podman.logs("vigilmon-init-1");
    assert!(output.contains("mount one at /tokens/4"), "{output}");

    let service = file.split("\n\n").find(|it| it.starts_with("  eu-west:"));
    let service = service.unwrap().replace("eu-west", "sa-east");
    let volumes = format!("\n{service}\n\nvolumes:\n  sa-east-token:\n  sa-east-state:\n");
    let mounts = ":/tokens/3\n      - sa-east-token:/tokens/4\n";
    let file = file.replace("\nvolumes:\n", &volumes);
    fs::write(&path, file.replace(":/tokens/3\n", mounts)).unwrap();
    up(&host, "docker compose up -d --remove-orphans");
    host.wait_for_agents(
        COORDINATOR,
        &["asia-1", "eu-west-1", "sa-east-1", "us-east-1"],
    );

    // Podman makes every new volume writable, but Docker copies the owner of the mount point.
    let owners = format!("docker exec {COORDINATOR} stat -c %u /tokens/1 /tokens/4 /tokens/32");
    assert_eq!(host.sh(&owners), "10001\n10001\n10001");
}

/// Before the `init` service existed, the coordinator created its own keys, and a script wrote plain
/// agent tokens and the CA certificate to a volume that all agents mounted.
#[test]
fn volumes_with_plain_agent_tokens_keep_their_data_and_agents() {
    let host = Host::start();
    let _api = prepare(&host);
    let agents = "--volume=vigilmon_agents:/agents";
    let data = "--volume=vigilmon_data:/var/lib/vigilmon";
    host.podman.start_container(
        "coordinator",
        &[data, agents, IMAGE, "vigilmon-coordinator"],
    );
    wait::until_true("the coordinator has started", TIMEOUT, || {
        host.podman
            .logs("coordinator")
            .contains("coordinator started")
    });
    host.sh("docker exec coordinator sh -euc '
        umask 077
        for region in us-east eu-west ap-southeast; do
            vigilmon agent token add --region $region >/agents/$region.token
        done
        cp /var/lib/vigilmon/ca.pem /agents/ca.pem
        vigilmon heartbeat add nightly --every 1d'");
    let agent = [
        agents,
        AGENT_IMAGE,
        "--coordinator=https://coordinator:8441",
        "--region=us-east",
        "--name=us-east-1",
        "--ca-file=/agents/ca.pem",
        "--token-file=/agents/us-east.token",
    ];
    host.podman.start_container("agent", &agent);
    host.wait_for_agents("coordinator", &["us-east-1"]);
    let tokens = host.column("coordinator", "agent token list", "id");
    host.sh("docker rm -f agent coordinator");

    let settings = "export PUBLISH_HTTP=9000 VIGILMON_PUBLIC_URL=http://status.localhost:9000";
    let link = follow_manual(&host, settings);

    host.wait_for_agents(COORDINATOR, &AGENTS);
    assert_eq!(host.column(COORDINATOR, "agent token list", "id"), tokens);
    assert_eq!(
        host.column(COORDINATOR, "heartbeat list", "name"),
        ["nightly"]
    );
    assert!(link.starts_with("http://status.localhost:9000/"), "{link}");
    assert!(host.sign_in(&link).contains("Sign out"));
    host.assert_no_secrets_in_logs();
}
