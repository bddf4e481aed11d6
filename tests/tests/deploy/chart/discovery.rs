//! Runs the chart's discovery pod, with the chart's roles, against the real API server.

use std::net::SocketAddrV4;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use vigilmon_tests::docs;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::{Behaviour, Target};

use super::cluster::Cluster;
use super::installation::{FIRST, apply, column, private_networks};
use super::services::Proxy;
use super::{documented, items, text};

const REMOVE_AFTER: Duration = Duration::from_secs(6);
/// The name of a Service, which is all that resolves in the agent's pod.
const SHOP: &str = "shop.default.svc";
const BACKUP: &str = "kubernetes.default.backup";
const REPORT: &str = "kubernetes.default.report";
/// Runs the CLI in the coordinator's pod, with `kubectl proxy` on that pod's loopback address.
const WORKSTATION: &str = r#"
pod=vigilmon.vigilmon-coordinator-0
vigilmon() { podman exec "$pod" vigilmon "$@"; }
pid=$(podman inspect --format '{{.State.Pid}}' "$pod")
exec 3< <(exec nsenter --target "$pid" --net kubectl proxy)
trap "kill $!" EXIT
read -r _ <&3"#;

/// One test, because starting the cluster takes longer than any of its steps.
#[test]
fn discovered_objects_are_monitored_until_they_are_deleted() {
    let mut cluster = Cluster::start();
    let target = Target::start_at(cluster.kubelet.podman.test_address());
    let _controller = route_to(&mut cluster, &target);
    let mut values = private_networks();
    values["discovery"] = json!({
        "enabled": true,
        "every": "1s",
        "minAge": "0s",
        "removeAfter": format!("{}s", REMOVE_AFTER.as_secs()),
        "defaults": {"monitor": {"every": "5s", "timeout": "5s"}},
    });
    apply(&mut cluster, &values);
    let receiver = Receiver::start();
    let hook = cluster.kubelet.podman.expose(&receiver.url("alerts"));
    let secret = receiver::SECRET;
    let command = format!("channel add hook --webhook {hook} --secret {secret}");
    cluster.cli(FIRST, &command).unwrap();

    // Pings arrive although the public URL is on localhost. The cluster has no Gateway API yet.
    wait_until_up(&mut cluster, "heartbeat", "discovery-kubernetes");
    assert_eq!(permissions(&mut cluster, "default"), LIST_ONLY);

    // These fill the first page of the list.
    let others = (0..120).map(|index| ingress(&format!("other-{index}"), "other.test", &json!({})));
    let mut objects: Vec<_> = others.collect();
    objects.push(ingress("shop", SHOP, &json!({})));
    create(&mut cluster, &objects);
    let preview = example("--dry-run").replace("--dry-run", "--dry-run --min-age 0s");
    let preview = cluster.run(&format!("{WORKSTATION}\n{preview}"));
    assert!(preview.contains(SHOP), "{preview}");

    let invalid = ingress("invalid", "invalid.test", &json!({"vigilmon.evry": "1m"}));
    create(&mut cluster, &[invalid, cron_job()]);
    cluster.run(&example("kubectl annotate"));
    wait_until_up(&mut cluster, "monitor", SHOP);
    wait_for_monitors(&mut cluster, &[SHOP]);
    let logs = cluster.kubelet.logs();
    let reports = logs.lines().filter(|line| line.contains("vigilmon.evry"));
    assert_eq!(reports.count(), 1, "{logs}");

    target.behave(Behaviour::status(503));
    wait_for_events(&mut cluster, &receiver, SHOP, &["opened"]);

    // A yearly job whose last run has failed alerts without waiting for the next one.
    let mut report = cron_job();
    report["metadata"]["name"] = json!("report");
    report["spec"]["schedule"] = json!("@yearly");
    // Otherwise, the controller would start the run that was missed since then.
    report["spec"]["startingDeadlineSeconds"] = json!(10);
    create(&mut cluster, &[report]);
    let status = json!({"status": {"lastScheduleTime": "2021-01-01T00:00:00Z",
        "lastSuccessfulTime": "2020-01-01T00:01:00Z"}});
    cluster.run(&format!(
        "kubectl patch cronjob report --subresource status --type merge -p '{status}'"
    ));
    wait_for_events(&mut cluster, &receiver, REPORT, &["opened"]);

    // The job's pods can start only while their Secret exists.
    wait_for_events(&mut cluster, &receiver, BACKUP, &["opened"]);
    cluster.run("kubectl create secret generic backup --from-literal=key=value");
    wait_for_events(&mut cluster, &receiver, BACKUP, &["opened", "resolved"]);
    cluster.run("kubectl delete secret backup");

    let deleted = Instant::now();
    cluster.run("kubectl delete ingress shop");
    wait_for_monitors(&mut cluster, &[]);
    assert!(deleted.elapsed() >= REMOVE_AFTER);
    let events = ["opened", "resolved", "opened"];
    wait_for_events(&mut cluster, &receiver, BACKUP, &events);

    // The same with an editor token, and a role in one namespace.
    cluster.run(&documented("sh", "--label discovery"));
    values["discovery"]["existingSecret"] = json!("discovery");
    values["discovery"]["namespaces"] = json!(["default"]);
    apply(&mut cluster, &values);
    assert_eq!(permissions(&mut cluster, "default"), LIST_ONLY);
    assert!(permissions(&mut cluster, "vigilmon").is_empty());
    create(&mut cluster, &[http_route_definition()]);
    cluster.run("kubectl wait --for=condition=Established --timeout=3m -f objects.json");
    create(&mut cluster, &[http_route()]);
    wait_for_monitors(&mut cluster, &["shop.default.svc-api"]);

    assert_dry_run_accounts_for_every_object(&mut cluster);

    // A release without a coordinator, with the same name in another namespace.
    let remote = documented("yaml", "source: staging");
    let remote = remote.replace("grpc.vigilmon.example.com", "vigilmon.vigilmon.svc");
    cluster.plane.write("remote.yaml", remote);
    cluster.run(
        r#"kubectl create namespace staging
        read_key() { kubectl -n vigilmon get secret "$1" -o "jsonpath={.data.$2}" | base64 -d; }
        kubectl -n staging create secret generic discovery \
            --from-file=token=<(read_key discovery token) \
            --from-file=ca.pem=<(read_key vigilmon-keys 'ca\.pem')
        helm install vigilmon deploy/helm/vigilmon -n staging -f remote.yaml"#,
    );
    cluster.wait_until("the other release has created its heartbeat", |cluster| {
        let heartbeats = cluster.cli(FIRST, "heartbeat list").unwrap();
        column(&heartbeats, "name").contains(&"discovery-staging")
    });
    let logs = cluster.kubelet.logs();
    for secret in ["vtk_", "eyJhbGci"] {
        assert!(!logs.contains(secret), "{secret} is in the logs:\n{logs}");
    }
}

const LIST_ONLY: [&str; 4] = [
    "cronjobs.batch [] [] [list]",
    "httproutes.gateway.networking.k8s.io [] [] [list]",
    "ingresses.networking.k8s.io [] [] [list]",
    "ingressroutes.traefik.io [] [] [list]",
];

/// The annotated objects are paused, so that nothing checks their hosts.
fn assert_dry_run_accounts_for_every_object(cluster: &mut Cluster) {
    let mut definition = http_route_definition();
    definition["metadata"] = json!({"name": "ingressroutes.traefik.io"});
    definition["spec"]["group"] = json!("traefik.io");
    definition["spec"]["names"] = json!({"kind": "IngressRoute", "plural": "ingressroutes"});
    definition["spec"]["versions"][0]["name"] = json!("v1alpha1");
    create(cluster, &[definition]);
    cluster.run("kubectl wait --for=condition=Established --timeout=3m -f objects.json");

    let paused = json!({"vigilmon.paused": "true"});
    let pattern = |name: &str, path: &str, annotations: &Value| {
        let mut object = ingress(name, "paths.test", annotations);
        let entry = &mut object["spec"]["rules"][0]["http"]["paths"][0];
        entry["path"] = json!(path);
        entry["pathType"] = json!("ImplementationSpecific");
        object
    };
    let health = json!({"vigilmon.paused": "true", "vigilmon.path": "/api/health"});
    let traefik = json!({"traefik.ingress.kubernetes.io/router.tls": "true"});
    let alb = json!({"alb.ingress.kubernetes.io/listen-ports": r#"[{"HTTPS": 443}]"#});
    let route = json!({
        "apiVersion": "traefik.io/v1alpha1",
        "kind": "IngressRoute",
        "metadata": {"name": "route", "annotations": paused},
        "spec": {"entryPoints": ["https"], "routes": [{"match": "Host(`route.test`)"}]},
    });
    let mut job = cron_job();
    job["metadata"]["name"] = json!("zoned");
    job["spec"]["schedule"] = json!("22 * * * *");
    job["spec"]["suspend"] = json!(true);
    let objects = [
        ingress("a-root", "paths.test", &paused),
        pattern("api", "/api(/|$)(.*)", &health),
        pattern("orders", "/orders/*", &paused),
        ingress("traefik", "traefik.test", &traefik),
        ingress("alb", "alb.test", &alb),
        ingress("hostless", "", &json!({})),
        route,
        job,
    ];
    create(cluster, &objects);
    let status = json!({"status": {"lastScheduleTime": "2021-01-01T00:52:00Z"}});
    cluster.run(&format!(
        "kubectl patch cronjob zoned --subresource status --type merge -p '{status}'"
    ));
    // The chart's role allows listing IngressRoutes.
    wait_for_monitors(
        cluster,
        &["paths.test", "route.test", "shop.default.svc-api"],
    );

    let preview = example("--dry-run").replace("--source prod", "--source kubernetes --min-age 0s");
    let preview = preview.trim_end();
    // The conflict makes it exit with 1.
    let preview = cluster.run(&format!("{WORKSTATION}\n{preview} || true"));
    for expected in [
        "ingress default/api: monitor `paths.test` already exists",
        "ingress default/orders has no literal path on paths.test",
        "checks https://traefik.test/ for ingress default/traefik",
        "checks https://alb.test/ for ingress default/alb",
        "checks https://route.test/ for ingressroute default/route",
        "ingress default/hostless is skipped, because it has no host",
        "cronjob default/zoned has no spec.timeZone",
    ] {
        assert!(preview.contains(expected), "{expected}: {preview}");
    }
    cluster.run("kubectl delete -f objects.json");
}

/// The command on the page about discovery that contains `marker`.
fn example(marker: &str) -> String {
    let mut blocks = docs::blocks("monitoring/discovery.md", "sh").into_iter();
    blocks.find(|block| block.contains(marker)).expect(marker)
}

/// What discovery may do with resources, apart from what every account may do.
fn permissions(cluster: &mut Cluster, namespace: &str) -> Vec<String> {
    let table = cluster.run(&format!(
        "kubectl auth can-i --list --no-headers -n {namespace} \
         --as system:serviceaccount:vigilmon:vigilmon-discovery"
    ));
    let rows = table.lines();
    let rows = rows.filter(|row| !row.starts_with(' ') && !row.starts_with("selfsubject"));
    let rows = rows.map(|row| row.split_whitespace().collect::<Vec<_>>().join(" "));
    let mut rows: Vec<_> = rows.collect();
    rows.sort_unstable();
    rows
}

/// A substitute for an ingress controller: forwards port 80 of [`SHOP`] to the target.
fn route_to(cluster: &mut Cluster, target: &Target) -> Proxy {
    cluster.run("kubectl create service clusterip shop --tcp=8080");
    let service = cluster.plane.get("default", "services/shop").unwrap();
    let ip = text(&service["spec"]["clusterIP"]).parse().unwrap();
    let port = reqwest::Url::parse(&target.url()).unwrap().port().unwrap();
    let target = SocketAddrV4::new(cluster.kubelet.podman.test_address(), port);
    Proxy::to(SocketAddrV4::new(ip, 80), target)
}

#[track_caller]
fn create(cluster: &mut Cluster, objects: &[Value]) {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    cluster.plane.write("objects.json", list.to_string());
    cluster.run("kubectl create --validate=false -f objects.json");
}

#[track_caller]
fn wait_until_up(cluster: &mut Cluster, kind: &str, name: &str) {
    cluster.wait_until(&format!("{name} is up"), |cluster| {
        let rows = cluster.cli(FIRST, &format!("{kind} list")).unwrap();
        let is_up = |row: &Value| row["name"] == name && row["status"] == "up";
        items(&rows).iter().any(is_up)
    });
}

#[track_caller]
fn wait_for_monitors(cluster: &mut Cluster, expected: &[&str]) {
    cluster.wait_until(&format!("the monitors are {expected:?}"), |cluster| {
        column(&cluster.cli(FIRST, "monitor list").unwrap(), "name") == expected
    });
}

/// Waits until the incident notifications about a monitor start with these events.
#[track_caller]
fn wait_for_events(cluster: &mut Cluster, receiver: &Receiver, name: &str, expected: &[&str]) {
    cluster.wait_until(&format!("{name} has the events {expected:?}"), |_| {
        let alerts = receiver.messages("alerts");
        let alerts = alerts.iter();
        let alerts = alerts.filter(|alert| alert.body["data"]["monitor"]["name"] == name);
        let events = alerts.filter_map(|alert| alert.kind().strip_prefix("incident."));
        events.collect::<Vec<_>>().starts_with(expected)
    });
}

fn ingress(name: &str, host: &str, annotations: &Value) -> Value {
    let backend = json!({"service": {"name": "shop", "port": {"number": 8080}}});
    let paths = json!([{"path": "/", "pathType": "Prefix", "backend": backend}]);
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": name, "annotations": annotations},
        "spec": {"rules": [{"host": host, "http": {"paths": paths}}]},
    })
}

fn cron_job() -> Value {
    let pod = json!({
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": 10001, "runAsGroup": 10001, "fsGroup": 10001,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [{
            "name": "backup",
            "image": "vigilmon",
            "command": ["sh", "-c", "exit 0"],
            "env": [{"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "backup", "key": "key"}}}],
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        }],
    });
    json!({
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "backup", "annotations": {"vigilmon.grace": "1s"}},
        "spec": {
            "schedule": "@every 5s",
            "concurrencyPolicy": "Forbid",
            "jobTemplate": {"spec": {"template": {"spec": pod}}},
        },
    })
}

/// A substitute for the CRD of a Gateway API release before 1.0, which has no `v1`.
fn http_route_definition() -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": "httproutes.gateway.networking.k8s.io",
            "annotations": {"api-approved.kubernetes.io": "unapproved, for tests"},
        },
        "spec": {
            "group": "gateway.networking.k8s.io",
            "scope": "Namespaced",
            "names": {"kind": "HTTPRoute", "plural": "httproutes"},
            "versions": [{"name": "v1beta1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    })
}

fn http_route() -> Value {
    json!({
        "apiVersion": "gateway.networking.k8s.io/v1beta1",
        "kind": "HTTPRoute",
        "metadata": {"name": "api", "annotations": {"vigilmon.enable": "true"}},
        "spec": {
            "hostnames": [SHOP],
            "rules": [{"matches": [{"path": {"type": "PathPrefix", "value": "/api"}}]}],
        },
    })
}
