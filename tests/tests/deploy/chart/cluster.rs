//! A cluster that runs pods. Its node advances only while the test runs a script or waits.

use std::fs;

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::{programs, wait};

use super::control_plane::{ControlPlane, TIMEOUT};
use super::kubelet::Kubelet;
use super::services::Services;
use super::{name, namespace};
use crate::images::podman::Podman;

/// `kubectl exec` needs a real kubelet, so this passes it to Podman.
const KUBECTL_EXEC: &str = r#"
kubectl() {
    if [ "${3-}" != exec ]; then command kubectl "$@"; return; fi
    local namespace=$2 options=()
    shift 3
    if [ "$1" = -i ]; then options=(-i); shift; fi
    podman exec "${options[@]}" "$namespace.${1#statefulset/}-0" "${@:3}"
}"#;

pub(super) struct Cluster {
    pub(super) plane: ControlPlane,
    services: Services,
    pub(super) kubelet: Kubelet,
}

impl Cluster {
    pub(super) fn start() -> Self {
        let podman = Podman::start();
        let address = podman.test_address();
        let range = format!("10.202.{}.0/24", address.octets()[2]);
        Self {
            plane: ControlPlane::start(address, &range),
            services: Services::new(&range),
            kubelet: Kubelet::new(podman),
        }
    }

    /// Runs a shell script that must succeed, and returns its output.
    #[track_caller]
    pub(super) fn run(&mut self, script: &str) -> String {
        let coordinator = programs::vigilmon("vigilmon-coordinator");
        let binaries = coordinator.parent().unwrap().display();
        let full = format!("PATH='{binaries}':$PATH {KUBECTL_EXEC}\n{script}");
        let log = self.plane.directory().join("script.log");
        fs::write(&log, "").unwrap();
        let bash = self.kubelet.podman.plan("bash");
        let mut process = self.plane.script(bash, &full).start(&log);
        self.wait_until(script, |_| process.ended().is_some());
        assert!(process.wait(TIMEOUT).success(), "{script}");
        process.log()
    }

    /// Runs the CLI in a coordinator's pod of the namespace `vigilmon`, and returns its JSON output.
    /// `None` if it fails, as it does during a failover.
    pub(super) fn cli(&self, pod: &str, command: &str) -> Option<Value> {
        let container = format!("vigilmon.{pod}");
        let mut arguments = vec!["exec", &container, "vigilmon", "-o", "json"];
        arguments.extend(command.split_whitespace());
        let done = self.kubelet.podman.run(&arguments);
        eprint!("{}", done.err);
        (done.code == 0).then(|| serde_json::from_str(&done.out).unwrap())
    }

    #[track_caller]
    pub(super) fn wait_until(&mut self, what: &str, mut condition: impl FnMut(&Self) -> bool) {
        wait::until_true_slow(what, TIMEOUT, || {
            // The node also processes the changes that made the condition true.
            let holds = condition(self);
            self.sync();
            holds
        });
    }

    /// Does the work of the node, the storage driver and the load balancer.
    fn sync(&mut self) {
        for claim in self.plane.list("persistentvolumeclaims") {
            if claim["status"]["phase"] == "Pending" {
                self.set_status("persistentvolumeclaims", &claim, json!({"phase": "Bound"}));
            }
        }
        // Helm creates Services first, so this order finds the Services of every listed pod.
        let pods = self.plane.list("pods");
        let services = self.plane.list("services");
        for service in &services {
            let balancer = json!({"ingress": [{"ip": service["spec"]["clusterIP"]}]});
            let is_pending = service["status"]["loadBalancer"]["ingress"].is_null();
            if service["spec"]["type"] == "LoadBalancer" && is_pending {
                self.set_status("services", service, json!({"loadBalancer": balancer}));
            }
        }
        self.kubelet.sync(&self.plane, &pods, &services);
        self.services.update(&services, &self.kubelet.ready());
    }

    fn set_status(&self, resource: &str, object: &Value, status: Value) {
        let path = format!("{resource}/{}/status", name(object));
        let patch = Some(json!({"status": status}));
        self.plane
            .call(Method::PATCH, namespace(object), &path, patch);
    }
}
