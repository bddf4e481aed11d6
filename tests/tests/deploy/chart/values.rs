//! Tests the validation and rendering of chart values, without a cluster.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_tests::cli::Done;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs;

use super::deploy_directory;
use crate::images::podman::{finish, succeeded};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn the_packaged_chart_renders_the_same_objects_as_the_checkout() {
    let package = programs::artifact(&format!("vigilmon-{VERSION}.tgz"));
    let values = json!({"prometheusRule": {"enabled": true}, "dashboard": {"enabled": true}});
    let packaged = helm(&["template", package.to_str().unwrap()], &values);
    assert_eq!(succeeded(packaged), succeeded(template(&values)));
}

#[test]
fn a_released_chart_is_a_conditional_dependency_that_refers_to_the_pushed_images() {
    let parent = TempDir::new().unwrap();
    let release = ProcessBuilder::new(deploy_directory().join("release"))
        .args(["chart", "--images", "registry.example:5000/acme", "--out"])
        .args([parent.path().join("charts")]);
    succeeded(finish(release.command()));
    fs::remove_file(parent.path().join("charts/SHA256SUMS")).unwrap();
    let chart = json!({
        "apiVersion": "v2",
        "name": "parent",
        "version": "1.0.0",
        "dependencies": [{"name": "vigilmon", "version": VERSION, "condition": "vigilmon.enabled"}],
    });
    fs::write(parent.path().join("Chart.yaml"), chart.to_string()).unwrap();
    let images = |enabled: bool| {
        let values = json!({"vigilmon": {"enabled": enabled}});
        let arguments = ["template", parent.path().to_str().unwrap()];
        let objects = succeeded(helm(&arguments, &values));
        let images = objects
            .lines()
            .filter_map(|it| it.trim().strip_prefix("image: "));
        images.map(str::to_owned).collect::<BTreeSet<_>>()
    };
    let pushed = ["vigilmon", "vigilmon-agent"]
        .map(|name| format!("\"registry.example:5000/acme/{name}:{VERSION}\""));
    assert_eq!(images(true), pushed.into());
    assert!(images(false).is_empty());
}

#[test]
fn the_chart_has_the_version_of_the_workspace_and_passes_lint() {
    let chart = succeeded(helm(&["show", "chart", "."], &Value::Null));
    for key in ["version", "appVersion"] {
        let expected = format!("{key}: {VERSION}");
        assert!(chart.lines().any(|line| line == expected), "{chart}");
    }
    succeeded(helm(&["lint", "--strict", "."], &Value::Null));
}

#[test]
fn misspelled_keys_and_wrong_types_are_all_reported() {
    let done = template(&json!({
        "ingres": {},
        "coordinator": {"replica": 2, "persistence": {"sise": "1Gi"}},
        "agents": {"replicas": "two", "regions": [{"name": "us", "secret": "us"}]},
    }));
    assert_ne!(done.code, 0);
    for expected in [
        "'ingres'",
        "'replica'",
        "'sise'",
        "'secret'",
        "/agents/replicas",
    ] {
        assert!(done.err.contains(expected), "{expected}: {}", done.err);
    }
}

#[test]
fn invalid_urls_images_and_region_names_are_explained() {
    let values = json!({
        "coordinator": {"publicUrl": "vigilmon.example.com", "image": {"repository": "localhost:5000/vigilmon"}},
        "ingress": {"enabled": true},
        "agents": {"image": {"repository": "vigilmon-agent:1"}, "regions": ["EU: {", {"name": "r".repeat(41)}, ""]},
    });
    assert_conflicts(
        &values,
        &[
            ("coordinator.publicUrl", "Use http:// or https://"),
            ("agents.regions[0] has the invalid name", "such as us-east"),
            ("agents.image.repository", "agents.image.tag"),
            ("agents.regions[1] has the invalid name", "1 to 40"),
            ("agents.regions[2] has the invalid name", "1 to 40"),
        ],
    );
}

#[test]
fn invalid_secret_names_sizes_and_networks_are_explained() {
    let values = json!({
        "coordinator": {"persistence": {"size": "10GB"}, "allowNet": "private,10.0.0.0/33"},
        "postgres": {"existingSecret": "postgres://user:hunter2@db/vigilmon"},
        "ingress": {"host": "vigilmon.example.com"},
        "agents": {
            "allowNet": ["privat"],
            "regions": ["eu", {"name": "us", "existingSecret": "vtj_hunter2", "allowNet": ["fd00:::/8", "10.0.0.256"]}],
        },
    });
    assert_conflicts(
        &values,
        &[
            ("agents.regions[1].existingSecret", "name of that Secret"),
            ("postgres.existingSecret", "name of that Secret"),
            ("ingress.host", "coordinator.publicUrl"),
            ("coordinator.persistence.size", "10Gi"),
            ("coordinator.allowNet contains \"10.0.0.0/33\"", "CIDR"),
            ("agents.allowNet contains \"privat\"", "Use private"),
            ("agents.regions[1].allowNet contains \"fd00:::/8\"", "CIDR"),
            ("agents.regions[1].allowNet contains \"10.0.0.256\"", "CIDR"),
        ],
    );
    assert!(!template(&values).err.contains("hunter2"));

    let networks =
        " Private, '0.0.0.0/0',192.168.1.255/32,::1,FD00::/8,::ffff:10.0.0.1,1:2:3:4:5:6:7:8/128,";
    succeeded(template(&json!({"agents": {"allowNet": networks}})));
}

#[test]
fn short_forms_render_the_same_objects() {
    let short = json!({"agents": {"regions": ["eu", "1e3"], "allowNet": "10.0.0.0/8,fd00::/8"}});
    let long = json!({"agents": {"regions": [{"name": "eu"}, {"name": "1e3"}], "allowNet": ["10.0.0.0/8", "fd00::/8"]}});
    assert_eq!(succeeded(template(&short)), succeeded(template(&long)));
}

#[test]
fn conflicts_with_a_coordinator_are_listed_in_one_error() {
    let values = json!({
        "coordinator": {
            "replicas": 3,
            "persistence": {"enabled": false, "existingClaim": "old"},
            "extraEnv": [{"name": "VIGILMON_PUBLIC_URL", "value": "https://example.com"}],
            "extraVolumes": [{"name": "data", "emptyDir": {}}],
            "podLabels": {"app.kubernetes.io/name": "other"},
        },
        "smtp": {"existingSecret": "smtp"},
        "ingress": {"enabled": true},
        "grpcService": {"enabled": true, "type": "ClusterIP", "nodePort": 30441, "loadBalancerSourceRanges": ["10.0.0.0/8"]},
        "agents": {
            "extraVolumeMounts": [{"name": "other", "mountPath": "/run/vigilmon/"}],
            "regions": [
                {"name": "eu"},
                {"name": "eu"},
                {"name": "us", "key": "us", "extraEnv": [{"name": "VIGILMON_REGION", "value": "eu"}]},
                {"name": "admin"},
            ],
        },
    });
    assert_conflicts(
        &values,
        &[
            ("coordinator.replicas is 3", "Set postgres.existingSecret"),
            ("coordinator.persistence.existingClaim", "enabled=true"),
            ("smtp.existingSecret", "Set smtp.from"),
            ("ingress.enabled", "Set coordinator.publicUrl"),
            ("grpcService.nodePort", "type=NodePort"),
            ("grpcService.loadBalancerSourceRanges", "type=LoadBalancer"),
            ("coordinator.extraEnv", "use coordinator.publicUrl"),
            ("coordinator.extraVolumes", "Rename"),
            ("coordinator.podLabels", "Remove it"),
            ("agents.extraVolumeMounts", "Use another path"),
            ("agents.regions lists the region eu", "replicas"),
            ("agents.regions[2].key", "agents.regions[2].existingSecret"),
            ("agents.regions[2].extraEnv", "use agents.regions"),
            ("The region admin", "Rename the region"),
        ],
    );
    let values = json!({
        "coordinator": {"publicUrl": "http://example.com", "persistence": {"existingClaim": "old"}},
        "postgres": {"existingSecret": "postgres"},
        "smtp": {"from": "vigilmon@example.com"},
        "ingress": {"enabled": true, "tlsSecret": "tls"},
    });
    assert_conflicts(
        &values,
        &[
            ("coordinator.persistence", "remove postgres.existingSecret"),
            ("smtp.from", "Set smtp.existingSecret"),
            ("ingress.tlsSecret", "Use https://"),
        ],
    );
}

#[test]
fn conflicts_without_a_coordinator_are_listed_in_one_error() {
    let values = json!({
        "coordinator": {"enabled": false},
        "ingress": {"enabled": true},
        "postgres": {"existingSecret": "postgres"},
        "agents": {"regions": [
            {"name": "eu", "existingSecret": "join"},
            {"name": "us", "existingSecret": "join"},
            {"name": "ap"},
        ]},
    });
    assert_conflicts(
        &values,
        &[
            ("ingress.enabled", "coordinator.enabled=true"),
            ("postgres.existingSecret", "coordinator.enabled=true"),
            ("The regions eu and us", "agents.regions[1].key"),
            ("The region ap has no join token", "--region ap --join"),
        ],
    );
    let values = json!({"coordinator": {"enabled": false}, "agents": {"regions": []}});
    assert_conflicts(&values, &[("coordinator.enabled", "Add a region")]);
}

#[test]
fn discovery_conflicts_are_listed_in_one_error() {
    let values = json!({"discovery": {
        "enabled": true,
        "existingSecret": "vtk_hunter2",
        "every": "often",
        "endpoint": "https://example.com:8441",
        "extraEnv": [{"name": "VIGILMON_TOKEN", "value": "token"}],
    }});
    assert_conflicts(
        &values,
        &[
            ("discovery.existingSecret", "name of that Secret"),
            ("discovery.every", "such as 5m"),
            ("discovery.endpoint", "coordinator.enabled=false"),
            ("discovery.extraEnv", "use discovery.existingSecret"),
        ],
    );
    let values = json!({
        "coordinator": {"enabled": false},
        "agents": {"regions": []},
        "discovery": {"enabled": true},
    });
    assert_conflicts(
        &values,
        &[
            ("discovery.endpoint", "gRPC URL"),
            ("discovery.existingSecret", "ca.pem"),
            ("discovery.source", "no other cluster"),
        ],
    );
}

/// Requires exactly these conflicts, each given by the start of its cause and a part of its fix.
#[track_caller]
fn assert_conflicts(values: &Value, expected: &[(&str, &str)]) {
    let Done { code, err, .. } = template(values);
    assert_ne!(code, 0);
    assert_eq!(err.matches("Error:").count(), 1, "{err}");
    let lines = err.lines().filter_map(|line| line.strip_prefix("- "));
    let lines: Vec<&str> = lines.collect();
    assert_eq!(lines.len(), expected.len(), "{err}");
    for (line, (cause, fix)) in lines.iter().zip(expected) {
        assert!(line.starts_with(cause) && line.contains(fix), "{line}");
    }
}

fn template(values: &Value) -> Done {
    helm(&["template", "."], values)
}

/// Runs Helm in the chart's directory.
fn helm(arguments: &[&str], values: &Value) -> Done {
    let home = TempDir::new().unwrap();
    let mut builder = ProcessBuilder::new("helm")
        .args(arguments)
        .directory(deploy_directory().join("helm/vigilmon"))
        .env("HOME", home.path())
        .env("KUBECONFIG", home.path().join("none"));
    if !values.is_null() {
        let file = home.path().join("values.json");
        fs::write(&file, values.to_string()).unwrap();
        builder = builder.args(["--values"]).args([file]);
    }
    finish(builder.command())
}
