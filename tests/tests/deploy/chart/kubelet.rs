//! A substitute for the kubelet: runs the API server's pods in Podman, probes them and reports their
//! status. It does not restart containers. One that exits fails the test, unless it completes a Job.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::background;

use super::control_plane::ControlPlane;
use super::{container_port, items, name, namespace, text, volumes};
use crate::images::podman::Podman;

pub(super) struct Kubelet {
    pub(super) podman: Podman,
    /// By the pod's UID.
    containers: BTreeMap<String, Container>,
    last_host: u8,
    removed_logs: String,
}

struct Container {
    /// `NAMESPACE.POD`
    name: String,
    ip: Ipv4Addr,
    pod: Value,
    state: State,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    NotReady,
    Ready,
    Succeeded,
    Killed,
}

impl Kubelet {
    pub(super) fn new(podman: Podman) -> Self {
        Self {
            podman,
            containers: BTreeMap::new(),
            last_host: 1,
            removed_logs: String::new(),
        }
    }

    /// Stops the containers of deleted pods, starts those of new ones, and probes the others.
    pub(super) fn sync(&mut self, plane: &ControlPlane, pods: &[Value], services: &[Value]) {
        let uid = |pod: &Value| text(&pod["metadata"]["uid"]).to_owned();
        for (id, container) in std::mem::take(&mut self.containers) {
            if pods.iter().any(|pod| uid(pod) == id) {
                self.containers.insert(id, container);
            } else {
                self.remove(&container);
            }
        }
        for pod in pods {
            let known = self.containers.remove(&uid(pod));
            if let Some(mut container) = known.or_else(|| self.start(plane, pod, services)) {
                container.state = self.observe(&container);
                report(plane, pod, &container);
                self.containers.insert(uid(pod), container);
            }
        }
    }

    /// The ready pods and their addresses.
    pub(super) fn ready(&self) -> Vec<(&Value, Ipv4Addr)> {
        let containers = self.containers.values();
        let ready = containers.filter(|container| container.state == State::Ready);
        ready.map(|ready| (&ready.pod, ready.ip)).collect()
    }

    /// Kills a pod's container and leaves it stopped, as the failure of a node would.
    pub(super) fn kill(&mut self, pod: &str) {
        let mut containers = self.containers.values_mut();
        let container = containers.find(|container| name(&container.pod) == pod);
        let container = container.expect("the pod is running");
        self.podman.ok(&["kill", &container.name]);
        container.state = State::Killed;
    }

    /// The logs of all containers so far.
    pub(super) fn logs(&self) -> String {
        let containers = self.containers.values();
        let logs = containers.map(|container| self.podman.logs(&container.name));
        self.removed_logs.clone() + &logs.collect::<String>()
    }

    /// `None` while the pod waits for a Secret or a claim.
    fn start(
        &mut self,
        plane: &ControlPlane,
        pod: &Value,
        services: &[Value],
    ) -> Option<Container> {
        let spec = &pod["spec"];
        let [container] = items(&spec["containers"]) else {
            panic!("{} does not have exactly one container", name(pod));
        };
        let network = self.podman.test_address().octets()[2];
        let ip = Ipv4Addr::new(10, 201, network, self.last_host + 1);
        let security = &spec["securityContext"];
        let mut arguments = vec![
            format!("--ip={ip}"),
            format!("--hostname={}", name(pod)),
            format!(
                "--user={}:{}",
                security["runAsUser"], security["runAsGroup"]
            ),
            format!("--group-add={}", security["fsGroup"]),
            format!("--entrypoint={}", container["command"]),
        ];
        for sysctl in items(&security["sysctls"]) {
            let (name, value) = (text(&sysctl["name"]), text(&sysctl["value"]));
            arguments.push(format!("--sysctl={name}={value}"));
        }
        for service in services {
            let host = format!("{}.{}.svc", name(service), namespace(service));
            let ip = text(&service["spec"]["clusterIP"]);
            arguments.push(format!("--add-host={host}:{ip}"));
        }
        for (name, value) in environment(plane, pod, ip)? {
            arguments.push(format!("--env={name}={value}"));
        }
        for mount in items(&container["volumeMounts"]) {
            let mut volumes = items(&spec["volumes"]).iter();
            let volume = volumes.find(|volume| volume["name"] == mount["name"]);
            let source = volumes::prepare(plane, pod, volume.unwrap())?;
            let access = if mount["readOnly"] == true {
                "ro"
            } else {
                "rw"
            };
            let target = text(&mount["mountPath"]);
            arguments.push(format!("--volume={}:{target}:{access}", source.display()));
        }
        let mut arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        arguments.push(text(&container["image"]));
        arguments.extend(items(&container["args"]).iter().map(text));

        let name = format!("{}.{}", namespace(pod), name(pod));
        self.podman.start_container(&name, &arguments);
        self.last_host += 1;
        Some(Container {
            name,
            ip,
            pod: pod.clone(),
            state: State::NotReady,
        })
    }

    fn observe(&self, container: &Container) -> State {
        if matches!(container.state, State::Succeeded | State::Killed) {
            return container.state;
        }
        let pod = &container.pod;
        let passes = |probe: &str| {
            let request = &pod["spec"]["containers"][0][probe]["httpGet"];
            request.is_null() || {
                let port = container_port(pod, &request["port"]);
                let url = format!("http://{}:{port}{}", container.ip, text(&request["path"]));
                background::get(&url).is_some_and(|response| response.status == 200)
            }
        };
        let is_job = pod["spec"]["restartPolicy"] == "Never";
        let probes = ["startupProbe", "livenessProbe", "readinessProbe"];
        if !is_job && probes.into_iter().all(passes) {
            return State::Ready;
        }
        let template = "{{.State.Running}} {{.State.ExitCode}}";
        match self.podman.inspect(&container.name, template).as_str() {
            "true 0" => State::NotReady,
            "false 0" if is_job => State::Succeeded,
            state => panic!("{} exited: {state}", container.name),
        }
    }

    fn remove(&mut self, container: &Container) {
        let grace = container.pod["spec"]["terminationGracePeriodSeconds"].to_string();
        self.podman.ok(&["stop", "--time", &grace, &container.name]);
        if container.state != State::Killed {
            let code = self.podman.inspect(&container.name, "{{.State.ExitCode}}");
            assert_ne!(code, "137", "{} ignored SIGTERM", container.name);
        }
        self.removed_logs += &self.podman.logs(&container.name);
        self.podman.ok(&["rm", &container.name]);
    }
}

/// The container's variables, or `None` while a Secret that they refer to is missing.
fn environment(plane: &ControlPlane, pod: &Value, ip: Ipv4Addr) -> Option<Vec<(String, String)>> {
    let api = plane.address();
    let mut variables = vec![
        ("KUBERNETES_SERVICE_HOST".to_owned(), api.ip().to_string()),
        ("KUBERNETES_SERVICE_PORT".to_owned(), api.port().to_string()),
    ];
    for variable in items(&pod["spec"]["containers"][0]["env"]) {
        let source = &variable["valueFrom"];
        let value = if let Some(secret) = source["secretKeyRef"]["name"].as_str() {
            let secret = plane.get(namespace(pod), &format!("secrets/{secret}"))?;
            let value = volumes::secret_value(&secret, text(&source["secretKeyRef"]["key"]))?;
            String::from_utf8(value).unwrap()
        } else if source.is_object() {
            assert_eq!(source["fieldRef"]["fieldPath"], "status.podIP");
            ip.to_string()
        } else {
            let literal = variable["value"].as_str().unwrap_or_default().to_owned();
            variables.iter().fold(literal, |literal, (name, value)| {
                literal.replace(&format!("$({name})"), value)
            })
        };
        variables.push((text(&variable["name"]).to_owned(), value));
    }
    Some(variables)
}

fn report(plane: &ControlPlane, pod: &Value, container: &Container) {
    let (phase, ready) = match container.state {
        State::NotReady | State::Killed => ("Running", "False"),
        State::Ready => ("Running", "True"),
        State::Succeeded => ("Succeeded", "False"),
    };
    if pod["status"]["phase"] == phase && pod["status"]["conditions"][0]["status"] == ready {
        return;
    }
    // The UID makes the request fail if the pod has been replaced in the meantime.
    let patch = json!({
        "metadata": {"uid": pod["metadata"]["uid"]},
        "status": {"phase": phase, "conditions": [
            {"type": "Ready", "status": ready, "lastTransitionTime": pod["metadata"]["creationTimestamp"]},
        ]},
    });
    let path = format!("pods/{}/status", name(pod));
    plane.call(Method::PATCH, namespace(pod), &path, Some(patch));
}
