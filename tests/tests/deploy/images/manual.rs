//! The `docker run` commands of the README and the manual, as written.

use vigilmon_tests::target::Target;
use vigilmon_tests::{docs, wait};

use super::host::{Host, TIMEOUT, documented};
use super::podman::finish;

/// A documented `docker run` command, with the option from "Private targets".
fn with_private_targets(heading: &str) -> String {
    documented(heading).replace("docker run", "docker run -e VIGILMON_ALLOW_NET=private")
}

/// Runs a container and waits for its built-in agent, by which time the CLI works.
fn run(host: &Host, command: &str) {
    host.sh(command);
    wait::until_true_slow("Vigilmon is ready", TIMEOUT, || {
        host.podman.logs("vigilmon").contains("Vigilmon is ready")
    });
}

#[test]
fn the_commands_in_the_readme_print_a_working_setup_code() {
    let blocks = docs::blocks("../README.md", "sh");
    let block = blocks.iter().find(|block| block.contains("docker run"));
    let (build, commands) = block.unwrap().split_once('\n').unwrap();
    // The build needs a registry, so the test uses the loaded image.
    assert!(build.starts_with("docker build "), "{build}");

    let host = Host::start();
    run(&host, commands);
    let log = host.podman.logs("vigilmon");
    let (_, rest) = log.split_once("Setup code").expect(&log);
    let code = rest.split_whitespace().next().unwrap();
    let dashboard = host.sh(&format!(
        "curl -fsSL --cookie-jar cookies --header 'Origin: http://localhost:8440' \
         --data 'setup_code={code}&email=me@example.org&password=a+long+password' \
         http://localhost:8440/account/setup"
    ));
    assert!(dashboard.contains("Sign out"), "{dashboard}");
}

#[test]
fn a_new_user_signs_in_adds_a_region_is_alerted_and_upgrades() {
    let (host, target) = (Host::start(), Target::start());
    let site = host.podman.expose(&target.url());

    host.sh(&with_private_targets("Run"));
    let link = host.sh(&documented("Sign in"));
    assert!(link.starts_with("http://localhost:8440/"), "{link}");
    host.sh(&documented("Add a monitor").replace("https://example.com/", &site));
    wait::until_true_slow("the monitor is up", TIMEOUT, || {
        host.column("vigilmon", "monitor list", "status") == ["up"]
    });
    let dashboard = host.sign_in(&link);
    assert!(dashboard.contains(&site), "{dashboard}");
    let log = host.podman.logs("vigilmon");
    assert!(log.contains("vigilmon sign-in"), "{log}");
    assert!(host.is_healthy("vigilmon"));

    let address = host.podman.host_address().to_string();
    host.sh(&with_private_targets("Add a region").replace("vigilmon.example.org", &address));
    host.wait_for_agents("vigilmon", &["eu-1", "local-1"]);
    host.assert_alerts("vigilmon", &["eu", "local"]);
    host.assert_no_secrets_in_logs();

    host.sh(&documented("Upgrade"));
    assert!(
        host.is_healthy("vigilmon-eu"),
        "an outage must not restart agents"
    );
    // The output of a container with a terminal is a log too.
    run(
        &host,
        &with_private_targets("Run").replace(" -d ", " -d -t "),
    );
    let old_agent = host.podman.inspect("vigilmon-eu", "{{.Id}}");
    host.sh(&with_private_targets("Upgrade an agent"));
    assert_ne!(host.podman.inspect("vigilmon-eu", "{{.Id}}"), old_agent);
    host.wait_for_agents("vigilmon", &["eu-1", "local-1"]);
    assert_eq!(
        host.column("vigilmon", "monitor list", "name"),
        ["shop", "site"]
    );

    for container in ["vigilmon-eu", "vigilmon"] {
        host.podman.ok(&["stop", "--time", "60", container]);
        assert_eq!(host.podman.inspect(container, "{{.State.ExitCode}}"), "0");
    }
    // The token of a stopped container cannot be read, so the container must be kept.
    let upgrade = finish(host.script(&documented("Upgrade an agent")).command());
    assert_ne!(upgrade.code, 0);
    assert_eq!(host.podman.containers().len(), 2);

    host.assert_no_secrets_in_logs();
    host.sh(&documented("Remove"));
    assert_eq!(host.sh("docker ps -aq; docker volume ls -q"), "");
}

#[test]
fn a_backup_is_restored_into_a_new_volume() {
    let host = Host::start();
    run(&host, &documented("Run"));
    host.sh("docker exec vigilmon vigilmon heartbeat add nightly --every 1d");
    let ca = "docker exec vigilmon cat /var/lib/vigilmon/ca.pem";
    let original_ca = host.sh(ca);

    host.sh(&documented("Backup"));
    host.sh(&documented("Restore"));
    host.sh("docker rm -f vigilmon");
    run(
        &host,
        &documented("Run").replace("vigilmon-data", "vigilmon-restored"),
    );

    assert_eq!(
        host.column("vigilmon", "heartbeat list", "name"),
        ["nightly"]
    );
    assert_eq!(host.sh(ca), original_ca);
}

#[test]
fn the_backup_of_an_upgrade_is_restored_from_the_old_volume_and_from_a_copy() {
    let host = Host::start();
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/format-29/data.tar.gz");
    host.sh(&format!(
        "docker run --rm -i -v vigilmon-data:/var/lib/vigilmon vigilmon \
         sh -c 'tar -xzo -C /var/lib/vigilmon --strip-components 1' <{sample}"
    ));
    run(&host, &documented("Run"));
    let heartbeats = host.column("vigilmon", "heartbeat list", "name");
    assert!(!heartbeats.is_empty());
    host.sh("docker cp vigilmon:/var/lib/vigilmon/auto-backups .");

    let blocks = docs::blocks("operations/docker.md", "sh");
    let from_copy = blocks.iter().find(|it| it.contains("tar -c auto-backups"));
    for command in [
        documented("Downgrade").replace("OLD_IMAGE", "vigilmon"),
        from_copy.unwrap().replace("monday", "before-upgrade"),
    ] {
        host.sh("docker rm -f vigilmon && docker volume rm -f vigilmon-restored");
        host.sh(&command);
        run(
            &host,
            &documented("Run").replace("vigilmon-data", "vigilmon-restored"),
        );
        assert_eq!(
            host.column("vigilmon", "heartbeat list", "name"),
            heartbeats
        );
    }
}

#[test]
fn the_demo_runs_three_regions_on_loopback_only() {
    let host = Host::start();
    host.sh(&documented("Demo"));
    let serves = |address: &str| {
        let request = format!("curl -fsS -H 'Host: 127.0.0.1:8440' http://{address}:8440/demo");
        finish(host.script(&request).command()).code == 0
    };
    wait::until_true_slow("the demo page is served", TIMEOUT, || serves("127.0.0.1"));
    assert!(!serves(&host.podman.host_address().to_string()));
    host.wait_for_agents(
        "vigilmon-demo",
        &["ap-southeast-1", "eu-west-1", "us-east-1"],
    );
    assert!(host.is_healthy("vigilmon-demo"));
}
