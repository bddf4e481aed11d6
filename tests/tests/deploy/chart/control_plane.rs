//! A real etcd, API server and controller manager. All namespaces enforce the `restricted` Pod
//! Security level. Pods are created, but nothing here schedules or runs them.

use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;

use rcgen::{DnType, KeyPair, SanType};
use reqwest::{Certificate, Client, Method};
use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::{background, ports, wait};

use super::{deploy_directory, items};

/// Limit for anything that the cluster does. It is generous because other tests share the CPU.
pub(super) const TIMEOUT: Duration = Duration::from_secs(180);
const ADMIN_TOKEN: &str = "cluster-admin-token";
const CONTROLLERS: &str = "statefulset,deployment,replicaset,job,cronjob,serviceaccount,\
                           root-ca-cert-publisher,garbagecollector,pvc-protection";

pub(super) struct ControlPlane {
    processes: Vec<Process>,
    address: SocketAddrV4,
    client: Client,
    directory: TempDir,
}

impl ControlPlane {
    /// Starts an API server on `ip` that allocates the addresses of Services from `service_range`.
    pub(super) fn start(ip: Ipv4Addr, service_range: &str) -> Self {
        let ca = Authority::new();
        let root = Certificate::from_pem(ca.pem().as_bytes()).unwrap();
        let client = Client::builder().no_proxy().timeout(TIMEOUT);
        let mut plane = Self {
            processes: Vec::new(),
            address: SocketAddrV4::new(ip, ports::free()),
            client: client.tls_certs_only([root]).build().unwrap(),
            directory: TempDir::with_prefix("kubernetes-").unwrap(),
        };
        plane.write_configuration(&ca);

        let [etcd, peer] = [(); 2].map(|()| format!("http://127.0.0.1:{}", ports::free()));
        plane.spawn(&format!(
            "etcd --data-dir=etcd --unsafe-no-fsync --listen-client-urls={etcd}
             --advertise-client-urls={etcd} --listen-peer-urls={peer}
             --initial-advertise-peer-urls={peer} --initial-cluster=default={peer}"
        ));
        plane.wait_until("etcd is healthy", |_| {
            background::get(&format!("{etcd}/health"))
                .is_some_and(|response| response.status == 200)
        });
        let port = plane.address.port();
        plane.spawn(&format!(
            "kube-apiserver --etcd-servers={etcd} --bind-address={ip} --advertise-address={ip}
             --secure-port={port} --tls-cert-file=cert.pem --tls-private-key-file=key.pem
             --endpoint-reconciler-type=none --service-cluster-ip-range={service_range}
             --token-auth-file=tokens.csv --authorization-mode=RBAC
             --admission-control-config-file=admission.json
             --service-account-issuer=vigilmon-tests --service-account-key-file=accounts.key
             --service-account-signing-key-file=accounts.key"
        ));
        plane.wait_until("the API server is ready", |plane| {
            plane.request(Method::GET, "/readyz", None).is_some()
        });
        plane.spawn(&format!(
            "kube-controller-manager --kubeconfig=kubeconfig --controllers={CONTROLLERS}
             --root-ca-file=ca.pem --leader-elect=false --secure-port=0"
        ));
        plane
    }

    pub(super) fn address(&self) -> SocketAddrV4 {
        self.address
    }

    /// The working directory of commands. Like a checkout, it contains `deploy`.
    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn write(&self, file: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.directory().join(file), contents).unwrap();
    }

    /// Makes a shell run `script` with this cluster as the target of `helm` and `kubectl`.
    pub(super) fn script(&self, bash: ProcessBuilder, script: &str) -> ProcessBuilder {
        bash.args(["-euo", "pipefail", "-c", script])
            .directory(self.directory())
            .env("HOME", self.directory())
            .env("KUBECONFIG", self.directory().join("kubeconfig"))
    }

    /// The objects of a core resource, such as `pods`, in all namespaces.
    pub(super) fn list(&self, resource: &str) -> Vec<Value> {
        let list = self.request(Method::GET, &format!("/api/v1/{resource}"), None);
        items(&list.expect("the API server lists objects")["items"]).to_vec()
    }

    /// Sends a request for a core resource, such as `pods/NAME/status`. `None` if it fails.
    pub(super) fn call(
        &self,
        method: Method,
        namespace: &str,
        resource: &str,
        body: Option<Value>,
    ) -> Option<Value> {
        let path = format!("/api/v1/namespaces/{namespace}/{resource}");
        self.request(method, &path, body)
    }

    pub(super) fn get(&self, namespace: &str, resource: &str) -> Option<Value> {
        self.call(Method::GET, namespace, resource, None)
    }

    #[track_caller]
    pub(super) fn wait_until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        wait::until_true_slow(what, TIMEOUT, || {
            self.processes.iter_mut().for_each(Process::must_run);
            condition(self)
        });
    }

    fn request(&self, method: Method, path: &str, body: Option<Value>) -> Option<Value> {
        let content_type = match method {
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let request = self
            .client
            .request(method, format!("https://{}{path}", self.address))
            .bearer_auth(ADMIN_TOKEN)
            .header("content-type", content_type)
            .body(body.map(|body| body.to_string()).unwrap_or_default());
        background::wait_for(async {
            let response = request.send().await.ok()?.error_for_status().ok()?;
            Some(response.json().await.unwrap_or_default())
        })
    }

    fn spawn(&mut self, command: &str) {
        let mut words = command.split_whitespace();
        let program = words.next().unwrap();
        let builder = ProcessBuilder::new(program)
            .args(words)
            .directory(self.directory());
        // Trades memory for a faster start.
        let builder = builder.env("GOGC", "200");
        let log = self.directory().join(format!("{program}.log"));
        self.processes.push(builder.start(&log));
    }

    fn write_configuration(&self, ca: &Authority) {
        symlink(deploy_directory(), self.directory().join("deploy")).unwrap();
        ca.issue(self.directory(), |certificate| {
            let subject = &mut certificate.distinguished_name;
            subject.push(DnType::CommonName, "kube-apiserver");
            certificate.subject_alt_names = vec![SanType::IpAddress((*self.address.ip()).into())];
        });
        self.write("ca.pem", ca.pem());
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        self.write("accounts.key", key.serialize_pem() + &key.public_key_pem());
        self.write(
            "tokens.csv",
            format!("{ADMIN_TOKEN},admin,1,system:masters\n"),
        );
        let admission = json!({
            "apiVersion": "apiserver.config.k8s.io/v1",
            "kind": "AdmissionConfiguration",
            "plugins": [{"name": "PodSecurity", "configuration": {
                "apiVersion": "pod-security.admission.config.k8s.io/v1",
                "kind": "PodSecurityConfiguration",
                "defaults": {"enforce": "restricted", "warn": "restricted"},
            }}],
        });
        self.write("admission.json", admission.to_string());
        let server = format!("https://{}", self.address);
        let kubeconfig = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": server, "certificate-authority": "ca.pem"}}],
            "users": [{"name": "admin", "user": {"token": ADMIN_TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        });
        self.write("kubeconfig", kubeconfig.to_string());
    }
}
