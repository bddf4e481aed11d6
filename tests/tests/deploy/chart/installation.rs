//! Follows the manual on a cluster that runs the real images.

use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::{Behaviour, Target};

use super::cluster::Cluster;
use super::{documented, items, name, text, volumes};

pub(super) const FIRST: &str = "vigilmon-coordinator-0";
const SECOND: &str = "vigilmon-coordinator-1";
const LOCAL_AGENT: &str = "vigilmon-agent-local-0";

#[test]
fn a_default_release_gains_regions_alerts_and_survives_reinstallation() {
    let mut cluster = Cluster::start();
    let notes = cluster.run(&documented("sh", "--create-namespace --wait"));
    wait_for_agents(&mut cluster, FIRST, &[LOCAL_AGENT]);
    let regions = cluster.cli(FIRST, "region list").unwrap();
    assert_eq!(column(&regions, "region"), ["local"]);

    let sign_in = documented("sh", "vigilmon sign-in");
    assert!(notes.contains(&sign_in), "{notes}");
    assert!(notes.contains(&documented("sh", "port-forward")), "{notes}");
    let output = cluster.run(&sign_in);
    let link = output.lines().next().unwrap();
    let path = link.strip_prefix("http://localhost:8440/").unwrap();
    let url = format!("http://{}:8440/{path}", service_ip(&cluster, "vigilmon"));
    let page = background::request(reqwest::Method::GET, &url, &[("host", "localhost:8440")]);
    assert_eq!(page.unwrap().status, 200);

    // A new region adds its token to the Secret, and nothing else in it changes.
    let before = secret(&cluster, "vigilmon-keys");
    let mut values = private_networks();
    values["agents"]["regions"] = json!(["local", "zone-b"]);
    values["grpcService"] = json!({"enabled": true});
    apply(&mut cluster, &values);
    let mut after = secret(&cluster, "vigilmon-keys")["data"].clone();
    after.as_object_mut().unwrap().remove("zone-b.token");
    assert_eq!(after, before["data"]);
    let mut agents = vec![LOCAL_AGENT, "vigilmon-agent-zone-b-0"];
    wait_for_agents(&mut cluster, FIRST, &agents);
    assert_agents_have_only_their_token(&cluster);
    let logs = cluster.kubelet.logs();
    assert!(!logs.contains("ping checks are disabled"), "{logs}");
    assert!(logs.contains("local storage loaded"), "{logs}");

    let monitored = Monitored::add(&cluster, FIRST);
    monitored.break_and_receive_alert(&mut cluster);

    let host = format!("GRPC_HOST={}\n", service_ip(&cluster, "vigilmon-grpc"));
    cluster.run(&(host + &documented("sh", "agent token add")));
    cluster.run(&documented("sh", "coordinator.enabled=false"));
    agents.insert(0, "vigilmon-agent-frankfurt-0");
    wait_for_agents(&mut cluster, FIRST, &agents);

    cluster.run("helm uninstall vigilmon -n vigilmon-agents");
    uninstall(&mut cluster);
    // The Job replaces a token that was removed, and the kept volume accepts the new one.
    cluster.run(&documented("sh", "patch secret"));
    apply(&mut cluster, &private_networks());
    wait_for_agents(&mut cluster, FIRST, &[LOCAL_AGENT]);
    assert_has_monitor(&cluster, FIRST);
    assert_logs_have_no_secret(&cluster);
}

#[test]
fn a_restored_backup_moves_to_postgresql_and_alerts_after_a_failover() {
    let mut cluster = Cluster::start();
    let mut values = private_networks();
    apply(&mut cluster, &values);
    wait_for_agents(&mut cluster, FIRST, &[LOCAL_AGENT]);
    let monitored = Monitored::add(&cluster, FIRST);

    cluster.run(&documented("sh", "base64decode"));
    cluster.run(&documented("sh", "vigilmon backup -"));
    uninstall(&mut cluster);
    cluster.run(&documented("sh", "delete persistentvolumeclaims"));
    assert!(cluster.plane.list("persistentvolumeclaims").is_empty());
    cluster.run(&documented("sh", "vigilmon-coordinator restore"));
    apply(&mut cluster, &values);
    assert_has_monitor(&cluster, FIRST);

    let postgres = Postgres::start();
    let url = cluster.kubelet.podman.expose(&postgres.url());
    let variable = format!("DATABASE_URL='{url}?sslmode=disable'\n");
    cluster.run(&(variable.clone() + &documented("sh", "secret generic postgres")));
    cluster.run(&(variable + &documented("sh", "vigilmon-coordinator copy")));
    // The same keys in the operator's own Secret, so this upgrade runs no Job.
    cluster.run(&documented("sh", "cp -r"));
    cluster.run(&documented("sh", "--out own-keys"));
    values["existingSecret"] = json!("own-keys");
    values["coordinator"]["replicas"] = json!(2);
    values["postgres"] = json!({"existingSecret": "postgres"});
    apply(&mut cluster, &values);

    let members = cluster.cli(FIRST, "coordinator list").unwrap();
    assert_eq!(column(&members, "name"), [FIRST, SECOND]);
    let leads = |member: &Value| member["name"] == FIRST && member["role"] == "leader";
    let (leader, standby) = match items(&members).iter().any(leads) {
        true => (FIRST, SECOND),
        false => (SECOND, FIRST),
    };
    // The standby forwards these requests to the address that the leader advertises.
    assert_has_monitor(&cluster, standby);
    wait_for_agents(&mut cluster, standby, &[LOCAL_AGENT]);

    cluster.kubelet.kill(leader);
    monitored.break_and_receive_alert(&mut cluster);
    assert_logs_have_no_secret(&cluster);
}

/// A target with a monitor, and the webhook that its alerts are sent to.
struct Monitored {
    target: Target,
    receiver: Receiver,
}

impl Monitored {
    fn add(cluster: &Cluster, pod: &str) -> Self {
        let (target, receiver) = (Target::start(), Receiver::start());
        let podman = &cluster.kubelet.podman;
        let hook = podman.expose(&receiver.url("alerts"));
        let (url, secret) = (podman.expose(&target.url()), receiver::SECRET);
        for command in [
            format!("channel add hook --webhook {hook} --secret {secret}"),
            format!("monitor add site --http {url} --every 5s --timeout 5s"),
        ] {
            cluster.cli(pod, &command).expect(&command);
        }
        Self { target, receiver }
    }

    fn break_and_receive_alert(&self, cluster: &mut Cluster) {
        self.target.behave(Behaviour::status(503));
        cluster.wait_until("the alert for status 503 arrives", |_| {
            self.receiver.messages("alerts").iter().any(|alert| {
                alert.kind() == "incident.opened"
                    && alert.body["data"]["reason"]["status_code"] == 503
            })
        });
    }
}

pub(super) fn private_networks() -> Value {
    json!({"coordinator": {"allowNet": ["private"]}, "agents": {"allowNet": ["private"]}})
}

#[track_caller]
pub(super) fn apply(cluster: &mut Cluster, values: &Value) {
    cluster.plane.write("values.yaml", values.to_string());
    cluster.run(&documented("sh", "helm upgrade --install"));
}

#[track_caller]
fn uninstall(cluster: &mut Cluster) {
    cluster.run(&documented("sh", "helm uninstall"));
    cluster.wait_until("all pods are deleted", |cluster| {
        cluster.plane.list("pods").is_empty()
    });
}

#[track_caller]
fn wait_for_agents(cluster: &mut Cluster, pod: &str, expected: &[&str]) {
    cluster.wait_until(&format!("{expected:?} are connected"), |cluster| {
        cluster.cli(pod, "agent list").is_some_and(|mut agents| {
            let rows = agents.as_array_mut().unwrap();
            rows.retain(|agent| agent["state"] == "connected");
            column(&agents, "name") == expected
        })
    });
}

#[track_caller]
fn assert_has_monitor(cluster: &Cluster, pod: &str) {
    let monitors = cluster.cli(pod, "monitor list").unwrap();
    assert_eq!(column(&monitors, "name"), ["site"]);
}

fn assert_agents_have_only_their_token(cluster: &Cluster) {
    for (pod, _) in cluster.kubelet.ready() {
        let volumes = items(&pod["spec"]["volumes"]);
        let names: Vec<_> = volumes.iter().map(|volume| text(&volume["name"])).collect();
        assert_eq!(names, ["data", "credentials"], "no service account token");
        if pod["spec"]["containers"][0]["name"] == "agent" {
            let container = format!("vigilmon.{}", name(pod));
            let list = ["exec", &container, "ls", "/run/vigilmon"];
            assert_eq!(cluster.kubelet.podman.ok(&list), "token");
        }
    }
}

fn assert_logs_have_no_secret(cluster: &Cluster) {
    let logs = cluster.kubelet.logs();
    assert!(logs.contains("session established"), "{logs}");
    let admin = volumes::secret_value(&secret(cluster, "vigilmon-keys"), "admin.token").unwrap();
    let admin = String::from_utf8(admin).unwrap();
    // `eyJ` starts the service account's token.
    for secret in [
        admin.trim(),
        "vta_",
        "vtj_",
        "/sign-in/",
        "PRIVATE KEY",
        "eyJhbGci",
    ] {
        assert!(!logs.contains(secret), "{secret} is in the logs:\n{logs}");
    }
}

fn secret(cluster: &Cluster, name: &str) -> Value {
    let secret = cluster.plane.get("vigilmon", &format!("secrets/{name}"));
    secret.expect("the Secret exists")
}

fn service_ip(cluster: &Cluster, name: &str) -> String {
    let service = cluster.plane.get("vigilmon", &format!("services/{name}"));
    text(&service.expect("the Service exists")["spec"]["clusterIP"]).to_owned()
}

/// The sorted values of one field in the output of a list command.
pub(super) fn column<'a>(rows: &'a Value, field: &str) -> Vec<&'a str> {
    let mut values: Vec<_> = items(rows).iter().map(|row| text(&row[field])).collect();
    values.sort_unstable();
    values
}
