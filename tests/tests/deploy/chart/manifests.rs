//! Validates the objects of every mode and option with the API server, without running pods.

use std::fs;
use std::net::Ipv4Addr;

use serde_json::{Value, json};
use vigilmon_tests::docs;
use vigilmon_tests::process::ProcessBuilder;

use super::control_plane::ControlPlane;
use super::{PAGE, container_port, deploy_directory, documented, has_labels, items, name, text};
use crate::images::podman::{finish, succeeded};

/// One test, because starting the API server takes longer than most of these checks.
#[test]
fn the_api_server_accepts_every_mode_and_option_at_the_restricted_level() {
    let mut plane = ControlPlane::start(Ipv4Addr::LOCALHOST, "10.202.0.0/24");
    define_operator_resources(&plane);
    invalid_pods_are_rejected(&plane);
    documented_values_are_valid(&plane);
    pod_options_reach_their_pods(&plane);
    agents_only_releases_have_no_coordinator_objects(&plane);
    ingress_follows_the_public_url(&plane);
    monitoring_objects_contain_the_shared_files(&plane);
    unusual_names_give_valid_and_distinct_pods(&mut plane);
    the_first_step_of_an_upgrade_restarts_only_coordinators(&plane);
}

/// Shows that `validate` detects both kinds of mistake.
fn invalid_pods_are_rejected(plane: &ControlPlane) {
    for (context, error) in [
        (json!({"allowPrivilegeEscalation": true}), "PodSecurity"),
        (json!({"readOnlyRoot": true}), "unknown field"),
    ] {
        let values = json!({"securityContext": context}).to_string();
        plane.write("values.yaml", values);
        let done = finish(
            plane
                .script(ProcessBuilder::new("bash"), &dry_run("vigilmon"))
                .command(),
        );
        assert!(done.code != 0 && done.err.contains(error), "{done:#?}");
    }
}

fn documented_values_are_valid(plane: &ControlPlane) {
    let examples = docs::blocks(PAGE, "yaml");
    let script = (0..examples.len()).map(|index| {
        plane.write(&format!("example{index}.yaml"), &examples[index]);
        format!("helm template example{index} {CHART} -f example{index}.yaml;")
    });
    let script: String = script.collect();
    run(plane, &format!("{{ {script} }} | {APPLY}"));
}

fn pod_options_reach_their_pods(plane: &ControlPlane) {
    let node_affinity = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "pool", "operator": "Exists"}]},
    ]}});
    let options = json!({
        "resources": {"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"memory": "2Gi"}},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "dedicated", "operator": "Exists"}],
        "affinity": {"nodeAffinity": node_affinity},
        "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": {}}],
        "priorityClassName": "high",
        "podLabels": {"team": "ops"},
        "podAnnotations": {"note": "true"},
        "extraEnv": [{"name": "VIGILMON_LOG_FORMAT", "value": "json"}],
        "extraEnvFrom": [{"secretRef": {"name": "settings"}}],
        "extraVolumes": [{"name": "extra", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "extra", "mountPath": "/extra"}],
    });
    let mut values = json!({
        "coordinator": options,
        "agents": options,
        "imagePullSecrets": [{"name": "login"}],
        "ipFamily": "IPv6",
        "postgres": {"existingSecret": "postgres"},
        "smtp": {"existingSecret": "mail", "key": "smtp", "from": "Vigilmon <alerts@example.com>"},
        "podSecurityContext": {"runAsUser": null},
        "grpcService": {"enabled": true, "port": 443, "nodePort": 30441, "loadBalancerSourceRanges": ["10.0.0.0/8"]},
    });
    values["coordinator"]["replicas"] = json!(3);
    values["agents"]["persistence"] = json!({"enabled": true, "storageClass": "-"});
    values["agents"]["regions"] =
        json!([{"name": "eu"}, {"name": "us", "nodeSelector": {"zone": "us"}, "replicas": 2}]);
    let objects = validate(plane, &values);
    let pod = |kind, name| &find(&objects, kind, name)["spec"]["template"];

    for name in ["vigilmon-coordinator", "vigilmon-agent-eu"] {
        let pod = pod("StatefulSet", name);
        let (spec, container) = (&pod["spec"], &pod["spec"]["containers"][0]);
        let last = |list: &Value| json!([items(list).last()]);
        let actual = json!({
            "resources": container["resources"],
            "nodeSelector": spec["nodeSelector"],
            "tolerations": spec["tolerations"],
            "affinity": spec["affinity"],
            "topologySpreadConstraints": spec["topologySpreadConstraints"],
            "priorityClassName": spec["priorityClassName"],
            "podLabels": {"team": pod["metadata"]["labels"]["team"]},
            "podAnnotations": pod["metadata"]["annotations"],
            "extraEnv": last(&container["env"]),
            "extraEnvFrom": container["envFrom"],
            "extraVolumes": last(&spec["volumes"]),
            "extraVolumeMounts": last(&container["volumeMounts"]),
        });
        assert_eq!(actual, options, "{name}");
        assert_eq!(spec["imagePullSecrets"], values["imagePullSecrets"]);
        assert!(spec["securityContext"]["runAsUser"].is_null());
    }
    let us = &pod("StatefulSet", "vigilmon-agent-us")["spec"];
    assert_eq!(us["nodeSelector"], json!({"zone": "us"}));
    let job = &pod("Job", "vigilmon-init")["spec"];
    for key in ["nodeSelector", "tolerations", "affinity"] {
        assert_eq!(job[key], options[key]);
    }
    assert_eq!(job["imagePullSecrets"], values["imagePullSecrets"]);

    let coordinator = &pod("StatefulSet", "vigilmon-coordinator")["spec"]["containers"][0];
    for variable in [
        json!({"name": "VIGILMON_ADVERTISE", "value": "[$(POD_IP)]:8441"}),
        json!({"name": "VIGILMON_SMTP_URL", "valueFrom": {"secretKeyRef": {"name": "mail", "key": "smtp"}}}),
        json!({"name": "VIGILMON_SMTP_FROM", "value": values["smtp"]["from"]}),
    ] {
        assert!(items(&coordinator["env"]).contains(&variable), "{variable}");
    }
    let budgets = names(&objects, "PodDisruptionBudget");
    assert_eq!(budgets, ["vigilmon-agent-us", "vigilmon-coordinator"]);
    assert!(names(&objects, "PersistentVolumeClaim").is_empty());
}

fn agents_only_releases_have_no_coordinator_objects(plane: &ControlPlane) {
    let values = json!({
        "coordinator": {"enabled": false},
        "agents": {"regions": [{"name": "eu", "existingSecret": "join", "key": "eu"}]},
        "prometheusRule": {"enabled": true},
    });
    let objects = validate(plane, &values);
    let kinds: Vec<_> = objects.iter().map(|object| text(&object["kind"])).collect();
    assert_eq!(kinds, ["StatefulSet", "PrometheusRule"]);
    let rules = objects[1]["spec"].to_string();
    assert!(rules.contains("VigilmonAgentDisconnected") && !rules.contains("VigilmonNoLeader"));
}

fn ingress_follows_the_public_url(plane: &ControlPlane) {
    let values = json!({
        "existingSecret": "own",
        "coordinator": {"publicUrl": " HTTPS://Example.com:8443/status/\n", "persistence": {"existingClaim": "old"}},
        "agents": {"regions": []},
        "ingress": {"enabled": true, "tlsSecret": "tls", "extraHosts": ["status.example.com"]},
    });
    let objects = validate(plane, &values);
    let kinds: Vec<_> = objects.iter().map(|object| text(&object["kind"])).collect();
    assert_eq!(kinds, ["Service", "StatefulSet", "Ingress"]);
    let ingress = &objects[2]["spec"];
    let route = |rule: &Value| json!([rule["host"], rule["http"]["paths"][0]["path"]]);
    let routes: Value = items(&ingress["rules"]).iter().map(route).collect();
    let hosts = ["example.com", "status.example.com"];
    assert_eq!(routes, json!([[hosts[0], "/status"], [hosts[1], "/"]]));
    assert_eq!(ingress["tls"][0]["hosts"], json!(hosts));
}

fn monitoring_objects_contain_the_shared_files(plane: &ControlPlane) {
    let enabled = json!({"enabled": true});
    let values = json!({"podMonitor": enabled, "prometheusRule": enabled, "dashboard": enabled});
    let objects = validate(plane, &values);
    let shared = |file| fs::read_to_string(deploy_directory().join("monitoring").join(file));

    let dashboard = &find(&objects, "ConfigMap", "vigilmon-dashboard")["data"]["vigilmon.json"];
    assert_eq!(text(dashboard), shared("dashboard.json").unwrap());

    let rules = &find(&objects, "PrometheusRule", "vigilmon")["spec"];
    plane.write("rules.json", rules.to_string());
    let checked = run(plane, "promtool check rules rules.json");
    let count = shared("alerts.yml").unwrap().matches("- alert:").count();
    assert!(checked.contains(&format!(" {count} rules")), "{checked}");

    let monitor = &find(&objects, "PodMonitor", "vigilmon")["spec"];
    for name in ["vigilmon-coordinator", "vigilmon-agent-local"] {
        let pod = &find(&objects, "StatefulSet", name)["spec"]["template"];
        assert!(has_labels(pod, &monitor["selector"]["matchLabels"]));
        let expression = &monitor["selector"]["matchExpressions"][0];
        let label = &pod["metadata"]["labels"][text(&expression["key"])];
        assert!(items(&expression["values"]).contains(label));
        let port = container_port(pod, &monitor["podMetricsEndpoints"][0]["port"]);
        let listener = json!({"name": "VIGILMON_METRICS", "value": format!("0.0.0.0:{port}")});
        assert!(items(&pod["spec"]["containers"][0]["env"]).contains(&listener));
    }
}

/// Some limits apply only to the pods that the StatefulSet controller creates.
fn unusual_names_give_valid_and_distinct_pods(plane: &mut ControlPlane) {
    let long = "r".repeat(39);
    let regions = [&format!("{long}1"), &format!("{long}2"), "1", "null", "1e3"];
    let values = json!({
        "agents": {"regions": regions.map(|name| json!({"name": name})), "persistence": {"enabled": true}},
        "grpcService": {"enabled": true},
        "dashboard": {"enabled": true},
    });
    plane.write("values.yaml", values.to_string());
    let long = "a".repeat(52);
    let releases = [&format!("{long}1"), &format!("{long}2"), "1.0", "1-0"];
    for release in releases {
        let install = format!("helm install {release} {CHART} -f values.yaml --no-hooks");
        run(plane, &format!("{} && {install}", dry_run(release)));
    }
    plane.wait_until("every StatefulSet has a pod", |plane| {
        plane.list("pods").len() == releases.len() * (regions.len() + 1)
    });
}

/// The API server also rejects the upgrade if it changes an immutable field.
fn the_first_step_of_an_upgrade_restarts_only_coordinators(plane: &ControlPlane) {
    let templates = |component: &str| {
        let labels = format!("app.kubernetes.io/component={component}");
        let output = "jsonpath={.items[*].spec.template}";
        let list = format!("kubectl get statefulsets -A -l {labels} -o '{output}'");
        run(plane, &list)
    };
    let (coordinators, agents) = (templates("coordinator"), templates("agent"));
    assert!(agents.contains("vigilmon-agent:"), "{agents}");

    let upgrade = documented("sh", "OLD_TAG")
        .replace(
            &format!("vigilmon {CHART} -n vigilmon"),
            "1.0 vigilmon-99.0.0+test.tgz",
        )
        .replace("--wait", "--no-hooks");
    let script = format!(
        "helm package {CHART} --version 99.0.0+test --app-version 99.0.0
         OLD_TAG={}
         {upgrade}",
        env!("CARGO_PKG_VERSION")
    );
    run(plane, &script);
    assert_ne!(templates("coordinator"), coordinators);
    assert_eq!(templates("agent"), agents);
}

const CHART: &str = "deploy/helm/vigilmon";
const APPLY: &str = "kubectl create --dry-run=server --warnings-as-errors -o json -f -";

fn dry_run(release: &str) -> String {
    format!("helm template {release} {CHART} -f values.yaml | {APPLY}")
}

/// The objects of a release, as the API server would store them.
#[track_caller]
fn validate(plane: &ControlPlane, values: &Value) -> Vec<Value> {
    plane.write("values.yaml", values.to_string());
    let output = run(plane, &dry_run("vigilmon"));
    let objects = serde_json::Deserializer::from_str(&output).into_iter();
    objects.map(Result::unwrap).collect()
}

#[track_caller]
fn run(plane: &ControlPlane, script: &str) -> String {
    succeeded(finish(
        plane.script(ProcessBuilder::new("bash"), script).command(),
    ))
}

#[track_caller]
fn find<'a>(objects: &'a [Value], kind: &str, object_name: &str) -> &'a Value {
    let mut objects = objects.iter();
    let found = objects.find(|object| object["kind"] == kind && name(object) == object_name);
    found.unwrap_or_else(|| panic!("no {kind} {object_name}"))
}

fn names<'a>(objects: &'a [Value], kind: &str) -> Vec<&'a str> {
    let of_kind = objects.iter().filter(|object| object["kind"] == kind);
    of_kind.map(name).collect()
}

/// Substitutes for the Prometheus Operator's CRDs, which accept any fields.
fn define_operator_resources(plane: &ControlPlane) {
    let definitions = ["PodMonitor", "PrometheusRule"].map(|kind| {
        let plural = format!("{}s", kind.to_lowercase());
        let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("{plural}.monitoring.coreos.com")},
            "spec": {
                "group": "monitoring.coreos.com",
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": plural},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
            },
        })
    });
    let list = json!({"apiVersion": "v1", "kind": "List", "items": definitions});
    plane.write("crds.json", list.to_string());
    run(plane, "kubectl create -f crds.json");
    run(
        plane,
        "kubectl wait --for=condition=Established --timeout=3m -f crds.json",
    );
}
