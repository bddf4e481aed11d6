//! A substitute for kube-proxy: forwards connections to a Service to its ready pods, in turn.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex};

use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use vigilmon_tests::background;
use vigilmon_tests::process::ProcessBuilder;

use super::{container_port, has_labels, items, namespace, text};
use crate::images::podman::{finish, succeeded};

type Endpoints = Arc<Mutex<Vec<SocketAddrV4>>>;

pub(super) struct Services {
    proxies: HashMap<SocketAddrV4, Proxy>,
}

impl Services {
    /// Makes all addresses in `range` local to the test's network namespace.
    pub(super) fn new(range: &str) -> Self {
        let route = ProcessBuilder::new("ip").args(["route", "add", "local", range, "dev", "lo"]);
        succeeded(finish(route.command()));
        Self {
            proxies: HashMap::new(),
        }
    }

    pub(super) fn update(&mut self, services: &[Value], ready: &[(&Value, Ipv4Addr)]) {
        let mut previous = std::mem::take(&mut self.proxies);
        for service in services {
            let spec = &service["spec"];
            for port in items(&spec["ports"]) {
                let address = format!("{}:{}", text(&spec["clusterIP"]), port["port"]);
                let address = address.parse().unwrap();
                let endpoints = ready
                    .iter()
                    .filter(|(pod, _)| namespace(pod) == namespace(service))
                    .filter(|(pod, _)| has_labels(pod, &spec["selector"]))
                    .map(|(pod, ip)| {
                        SocketAddrV4::new(*ip, container_port(pod, &port["targetPort"]))
                    });
                let proxy = previous.remove(&address);
                let proxy = proxy.unwrap_or_else(|| Proxy::start(address));
                *proxy.endpoints.lock().unwrap() = endpoints.collect();
                self.proxies.insert(address, proxy);
            }
        }
    }
}

pub(super) struct Proxy {
    endpoints: Endpoints,
    task: JoinHandle<()>,
}

impl Proxy {
    /// Forwards to a fixed endpoint.
    pub(super) fn to(address: SocketAddrV4, endpoint: SocketAddrV4) -> Self {
        let proxy = Self::start(address);
        proxy.endpoints.lock().unwrap().push(endpoint);
        proxy
    }

    fn start(address: SocketAddrV4) -> Self {
        let endpoints = Endpoints::default();
        background::wait_for(async {
            let listener = TcpListener::bind(address).await.unwrap();
            let task = tokio::spawn(forward(listener, endpoints.clone()));
            Self { endpoints, task }
        })
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn forward(listener: TcpListener, endpoints: Endpoints) {
    for turn in 0..usize::MAX {
        let (mut client, _) = listener.accept().await.unwrap();
        let endpoints = endpoints.lock().unwrap().clone();
        if let Some(index) = turn.checked_rem(endpoints.len()) {
            tokio::spawn(async move {
                let mut server = TcpStream::connect(endpoints[index]).await?;
                tokio::io::copy_bidirectional(&mut client, &mut server).await
            });
        }
    }
}
