//! Discovery against Podman's Docker API, with the Compose example and the examples of the manual.

use std::fs;

use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::{docs, programs, wait};

use super::host::{Host, TIMEOUT, documented};

const PAGE: &str = "monitoring/discovery.md";
const DISCOVERY: &str = "vigilmon-discovery-discovery-1";
const SHOP: &str = "shop.example.com";
const WORKER: &str = "docker.app-worker-1";
const FLAKY: &str = "docker.flaky";
const ROUTE: &str = "docker.paths.test-api";
const OWN: &str = "discovery-docker";

/// The tests have no registry, so this system's nginx replaces the proxy's image.
const PROXY: &str = "
services:
  discovery:
    volumes: [./defaults.yaml:/defaults.yaml:ro]
  socket-proxy:
    image: vigilmon
    user: '0'
    healthcheck: {disable: true}
    volumes: [/usr/sbin/nginx:/usr/local/bin/nginx:ro, /usr/lib:/usr/lib:ro]
";

const WORKLOADS: &str = "
services:
  shop:
    image: vigilmon
    entrypoint: [sh, -c, 'echo Welcome >/tmp/health && exec httpd -f -h /tmp']
    user: '0'
    network_mode: host
    stop_signal: SIGKILL
    healthcheck: {disable: true}
    labels:
      vigilmon.timeout: 1s
LABELS
  worker:
    image: vigilmon
    entrypoint: [sh, -c, 'trap \"exit 3\" TERM; sleep 600 & wait']
    network_mode: none
    healthcheck: {test: [CMD, test, '!', -e, /tmp/broken], retries: 1, start_period: 1ms}
";

/// Only `api` is selected, and its HTTP monitor is paused.
const NEIGHBORS: &str = "
x-idle: &idle
  image: vigilmon
  entrypoint: [sh, -c, 'sleep 600']
  network_mode: none
  stop_signal: SIGKILL
  healthcheck: {disable: true}
services:
  migrate:
    <<: *idle
    entrypoint: [sh, -c, 'exit 0']
  front:
    <<: *idle
    depends_on: {migrate: {condition: service_completed_successfully}}
    labels:
      traefik.http.routers.front.rule: Host(`paths.test`)
      traefik.http.routers.front.entrypoints: https
  api:
    <<: *idle
    labels:
      traefik.http.routers.api.rule: Host(`paths.test`) && PathPrefix(`/api`)
      vigilmon.paused: 'true'
";

fn write(host: &Host, name: &str, text: &str) {
    let path = host.podman.directory().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Starts Vigilmon and discovery as the manual describes, with short intervals.
fn install(host: &Host, receiver: &Receiver) {
    let address = host.podman.host_address();
    let run = format!("docker run -e VIGILMON_ALLOW_NET=private --add-host {SHOP}:{address}");
    host.sh(&documented("Run").replace("docker run", &run));
    wait::until_true_slow("Vigilmon is ready", TIMEOUT, || {
        host.podman.logs("vigilmon").contains("Vigilmon is ready")
    });
    for name in ["chat", "pager"] {
        let webhook = host.podman.expose(&receiver.url(name));
        host.sh(&format!(
            "docker exec vigilmon vigilmon channel add {name} --webhook {webhook} --secret {SECRET}"
        ));
    }

    let example = programs::tests().join("../deploy/docker/discovery/compose.yaml");
    let flags = "- docker
      - --every=2s
      - --remove-after=8s
      - --defaults=/defaults.yaml\n";
    let example = fs::read_to_string(example).unwrap();
    let example = example.replace("- docker\n", flags);
    write(host, "discovery/compose.yaml", &example);
    write(host, "discovery/compose.override.yaml", PROXY);
    let defaults = &docs::blocks(PAGE, "yaml")[2];
    write(host, "discovery/defaults.yaml", defaults);
    let commands = &docs::blocks(PAGE, "sh")[2];
    host.sh(&format!(
        "export DOCKER_SOCKET=${{DOCKER_HOST#unix://}}\ncd discovery\n{commands}"
    ));
}

fn deploy(host: &Host) {
    let examples = docs::blocks(PAGE, "yaml");
    let labels = examples[1].replace("every: 1m", "every: 1s");
    let labels = labels.replace("vigilmon.", "      vigilmon.");
    write(host, "app/compose.yaml", &examples[0]);
    let workloads = WORKLOADS.replace("LABELS", &labels);
    write(host, "app/compose.override.yaml", &workloads);
    host.sh("cd app && docker compose up -d && docker compose run -d worker");
}

#[track_caller]
fn wait_for_names(host: &Host, resource: &str, names: &[&str]) {
    wait::until_true_slow(&format!("the {resource}s are {names:?}"), TIMEOUT, || {
        host.column("vigilmon", &format!("{resource} list"), "name") == names
    });
}

/// Waits for the `count`th event about a monitor or heartbeat, and returns its body.
#[track_caller]
fn wait_for_event(receiver: &Receiver, name: &str, event: &str, count: usize) -> String {
    wait::until(&format!("{event} {count} of {name}"), TIMEOUT, || {
        let deliveries = receiver.messages("chat").into_iter();
        let mut matching = deliveries.filter(|it| it.kind() == event && it.monitor() == name);
        matching.nth(count - 1).map(|it| it.body.to_string())
    })
}

#[track_caller]
fn assert_proxy_only_lists(host: &Host) {
    let volume = "docker volume inspect --format {{.Mountpoint}} vigilmon-discovery_proxy";
    let curl =
        format!("curl -so /dev/null -w %{{http_code}} --unix-socket $({volume})/docker.sock");
    for (method, path, status) in [
        ("GET", "containers/json", "200"),
        ("POST", "containers/json", "403"),
        ("GET", "containers/app-shop-1/json", "403"),
        ("POST", "containers/app-shop-1/stop", "403"),
    ] {
        let request = format!("{curl} -X {method} http://localhost/v1.41/{path}");
        assert_eq!(host.sh(&request), status, "{method} {path}");
    }
}

#[test]
fn containers_are_discovered_alert_when_they_break_and_are_removed_after_the_grace_period() {
    let (host, receiver) = (Host::start(), Receiver::start());
    let _api = host.start_api();
    install(&host, &receiver);
    deploy(&host);
    wait_for_names(&host, "monitor", &[SHOP]);
    wait_for_names(&host, "heartbeat", &[OWN, WORKER]);
    wait::until_true_slow("the shop is up", TIMEOUT, || {
        host.column("vigilmon", "monitor list", "status") == ["up"]
    });
    let shop = &host.rows("vigilmon", "monitor list")[0];
    assert_eq!(shop["target"], format!("http://{SHOP}/health"));
    assert_eq!(shop["labels"]["team"], "web");
    let severities = host.column("vigilmon", "heartbeat list", "severity");
    assert!(severities.contains(&"warning".to_owned()), "{severities:?}");
    assert_proxy_only_lists(&host);

    host.sh("docker exec app-shop-1 rm /tmp/health && docker exec app-worker-1 touch /tmp/broken");
    assert!(!host.is_healthy("app-worker-1"));
    wait_for_event(&receiver, SHOP, "incident.opened", 1);
    let alert = wait_for_event(&receiver, WORKER, "incident.opened", 1);
    assert!(alert.contains("unhealthy"), "{alert}");

    // Recreated containers keep their monitors, and so resolve their incidents.
    host.sh("cd app && docker compose up -d --force-recreate");
    wait_for_event(&receiver, SHOP, "incident.resolved", 1);
    wait_for_event(&receiver, WORKER, "incident.resolved", 1);

    // Podman restarts this container immediately, so almost every listing shows it as running.
    host.sh(
        "docker run -d --name flaky --label vigilmon.enable=true --restart always --network none \
         --no-healthcheck --entrypoint sh vigilmon -c 'sleep 3; exit 1'",
    );
    host.sh("docker stop --time 60 app-worker-1 && docker rm -f app-shop-1");
    wait_for_event(&receiver, SHOP, "incident.opened", 2);
    let alert = wait_for_event(&receiver, WORKER, "incident.opened", 2);
    assert!(alert.contains("exit code 3"), "{alert}");
    wait_for_names(&host, "monitor", &[]);
    // A stopped container keeps its heartbeat beyond the grace period.
    wait_for_names(&host, "heartbeat", &[OWN, WORKER, FLAKY]);
    wait_for_event(&receiver, FLAKY, "incident.opened", 1);
    host.sh("docker rm -f --time 0 flaky");

    write(&host, "paths/compose.yaml", NEIGHBORS);
    host.sh("cd paths && docker compose up -d");
    wait::until_true_slow("the route has a heartbeat", TIMEOUT, || {
        let names = host.column("vigilmon", "heartbeat list", "name");
        names.iter().any(|name| name == ROUTE)
    });
    host.sh("docker stop paths-api-1");
    wait_for_event(&receiver, ROUTE, "incident.opened", 1);

    // Without the proxy, and for the containers without labels.
    let preview = host.sh(&format!(
        "docker run -d --name command --network none --no-healthcheck --stop-signal KILL \
         --entrypoint sh vigilmon -c 'sleep 600'
         . discovery/.env; {} discover docker --source docker --all --dry-run \
         --api-url $DOCKER_HOST --endpoint https://localhost:8441 --ca discovery/ca.pem \
         --token $VIGILMON_TOKEN 2>&1",
        programs::vigilmon("vigilmon").display()
    ));
    for expected in [
        "checks https://paths.test/ for container paths-front-1",
        "paths-migrate-1 is skipped, because another Compose service waits",
        "is skipped, because it belongs to `docker compose run`",
        "does not get docker.command until it is two minutes old",
    ] {
        assert!(preview.contains(expected), "{expected}: {preview}");
    }
    assert!(!preview.contains("docker.app-worker-run"), "{preview}");

    host.podman.ok(&["stop", "--time", "60", DISCOVERY]);
    assert_eq!(host.podman.inspect(DISCOVERY, "{{.State.ExitCode}}"), "0");
    host.assert_no_secrets_in_logs();

    let uninstall = &docs::blocks(PAGE, "sh")[3];
    host.sh(&uninstall.replace("vigilmon", "docker exec -i vigilmon vigilmon"));
    wait_for_names(&host, "heartbeat", &[]);
}
