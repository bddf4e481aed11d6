//! A coordinator with few file descriptors keeps working while idle connections fill its ports.

use std::ffi::OsString;
use std::io::Write;
use std::net::TcpStream;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, ports, programs, wait};

use crate::fixture::{HOOK, WAIT_TIMEOUT};

/// Idle connections per port: as many as the coordinator has descriptors.
const CONNECTIONS: usize = 256;
/// The HTTP/2 preface and an empty SETTINGS frame.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

fn descriptor_limit() -> [OsString; 3] {
    ["prlimit", "--nofile=256:256", "--"].map(OsString::from)
}

/// Opens gRPC connections that stop before the TLS handshake, after it, or after the preface.
fn idle_grpc_connections(up: &Up) -> Vec<TcpStream> {
    let mut roots = RootCertStore::empty();
    let ca = CertificateDer::from_pem_file(up.authority()).unwrap();
    roots.add(ca).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let config = Arc::new(config);
    let connect = |index: usize| {
        let mut socket = TcpStream::connect(up.grpc()).unwrap();
        socket.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
        if !index.is_multiple_of(3) {
            let name = "localhost".try_into().unwrap();
            let mut tls = ClientConnection::new(Arc::clone(&config), name).unwrap();
            if index % 3 == 1 {
                tls.writer().write_all(HTTP2_PREFACE).unwrap();
            }
            tls.complete_io(&mut socket).unwrap();
        }
        socket
    };
    (0..CONNECTIONS).map(connect).collect()
}

#[test]
fn pings_health_checks_alerts_and_agents_get_past_idle_connections() {
    let mut up = Up::start(&Options::coordinator().within(&descriptor_limit()));
    let (receiver, cli) = (Receiver::start(), up.cli());
    let hook = receiver.url(HOOK);
    let secret = receiver::SECRET;
    cli.ok(&[
        "channel",
        "add",
        HOOK,
        "--webhook",
        &hook,
        "--secret",
        secret,
    ]);
    let ping = cli.ok(&["heartbeat", "add", "job", "--every", "1s"]);
    let wait_for_agents = |count: usize| {
        wait::until_true_slow("the agents are connected", WAIT_TIMEOUT, || {
            let rows = cli.rows(&["agent", "list"]);
            rows.iter()
                .filter(|row| row["state"] == "connected")
                .count()
                == count
        });
    };
    let _first = Agent::start(&up, "us-east");
    wait_for_agents(1);
    let first_session = cli.rows(&["agent", "list"])[0]["since"].clone();
    assert!(!first_session.is_null());

    let http = up.url("").replace("http://", "");
    let idle_http: Vec<_> = (0..CONNECTIONS)
        .map(|_| TcpStream::connect(&http).unwrap())
        .collect();
    let idle_grpc = idle_grpc_connections(&up);

    let get = |url: &str| background::get(url).expect("the server responds").status;
    assert_eq!(get(&up.url("/health/ready")), 200);
    assert_eq!(get(ping.trim()), 200);
    receiver.wait_for(
        HOOK,
        "the alert for the missed ping",
        WAIT_TIMEOUT,
        |delivery| delivery.kind() == "incident.opened" && delivery.monitor() == "job",
    );
    let _second = Agent::start(&up, "eu-west");
    wait_for_agents(2);
    let agents = cli.rows(&["agent", "list"]);
    let first = agents.iter().find(|row| row["region"] == "us-east");
    assert_eq!(
        first.unwrap()["since"],
        first_session,
        "the agent's connection was not evicted"
    );

    let log = up.process().log();
    assert!(!log.contains("Too many open files"), "{log}");
    drop((idle_http, idle_grpc));
}

#[test]
fn https_and_metrics_requests_get_past_idle_connections() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let generated = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let certificate = generated.cert.pem();
    std::fs::write(path("cert.pem"), &certificate).unwrap();
    std::fs::write(path("key.pem"), generated.signing_key.serialize_pem()).unwrap();
    let [https, grpc, metrics] = [(); 3].map(|()| format!("127.0.0.1:{}", ports::free()));
    let settings = format!(
        "data_dir = \"data\"\n[http]\nlisten = \"{https}\"\n\
         tls_cert_file = \"cert.pem\"\ntls_key_file = \"key.pem\"\n"
    );
    std::fs::write(path("coordinator.toml"), settings).unwrap();
    let mut process = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
        .args(["--grpc", &grpc, "--metrics", &metrics, "--config"])
        .args([path("coordinator.toml")])
        .within(&descriptor_limit())
        .start(&path("log"));
    let client = reqwest::Client::builder()
        .tls_certs_only([reqwest::Certificate::from_pem(certificate.as_bytes()).unwrap()])
        .no_proxy()
        .pool_max_idle_per_host(0)
        .timeout(WAIT_TIMEOUT)
        .build()
        .unwrap();
    let is_ready = || {
        let url = format!("https://{https}/health/ready");
        let response = background::wait_for(async { client.get(url).send().await });
        response.is_ok_and(|response| response.status() == 200)
    };
    wait::until_true("the coordinator is ready", WAIT_TIMEOUT, || {
        process.must_run();
        is_ready()
    });

    let connect = |address: &str| TcpStream::connect(address).unwrap();
    let _idle_https: Vec<_> = (0..CONNECTIONS).map(|_| connect(&https)).collect();
    let _idle_metrics: Vec<_> = (0..12).map(|_| connect(&metrics)).collect();
    wait::until_true("HTTPS requests get through", WAIT_TIMEOUT, is_ready);
    let page = background::get(&format!("http://{metrics}/metrics")).unwrap();
    let prefix = "vigilmon_http_cut_off_total{reason=\"evicted\"} ";
    let evicted = page.body.lines().find_map(|line| line.strip_prefix(prefix));
    assert_ne!(evicted.unwrap(), "0");
    assert!(!process.log().contains("Too many open files"));
}
