//! Agents behind the documented nginx configuration, whose certificate is from a system CA.

use std::fs;
use std::path::PathBuf;

use rcgen::DnType;
use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::shared_port::SharedPort;
use vigilmon_tests::tls_server::TlsServer;

struct Fixture {
    shared: SharedPort,
    identity: [PathBuf; 2],
    tls: TempDir,
}

impl Fixture {
    fn start() -> Self {
        let (tls, authority) = (TempDir::new().unwrap(), Authority::new());
        // curl considers a certificate self-signed if it has the name of its CA.
        let identity = authority.issue(tls.path(), |it| {
            it.distinguished_name.push(DnType::CommonName, "proxy");
        });
        let system_ca = tls.path().join("system-ca.pem");
        fs::write(&system_ca, authority.pem()).unwrap();
        let shared = SharedPort::start(&system_ca);
        let own_ca = fs::read(shared.up.authority()).unwrap();
        fs::write(tls.path().join("vigilmon-ca.pem"), own_ca).unwrap();
        Self {
            shared,
            identity,
            tls,
        }
    }

    fn nginx_config(&self) -> String {
        self.shared
            .documented_config("nginx")
            .replace("listen 443", &format!("listen {}", self.shared.address))
            .replace("/etc/nginx/tls", self.tls.path().to_str().unwrap())
    }
}

#[test]
fn only_a_system_ca_token_joins_through_nginx_on_the_port_of_the_dashboard() {
    let fixture = Fixture::start();
    let _nginx = Nginx::start_with(ports::free(), &fixture.nginx_config(), "");
    let shared = &fixture.shared;
    shared.assert_serves_everything();

    // The certificate is also valid for `localhost`, so only its CA is wrong.
    let log = shared.ordinary_token_fails("not signed by the CA in the join token");
    assert!(log.contains("--system-ca"), "{log}");
    assert!(
        shared
            .up
            .cli()
            .rows(&["agent", "list", "--region", "us"])
            .is_empty()
    );
}

#[test]
fn the_agent_and_the_cli_report_a_server_without_http2() {
    let fixture = Fixture::start();
    let shared = &fixture.shared;
    // nginx rejects the request for HTTP/2 with an alert, and openssl ignores it.
    let config = fixture.nginx_config().replace(" http2;", ";");
    let _nginx = Nginx::start_with(ports::free(), &config, "");
    let openssl = TlsServer::start(&fixture.identity);
    let ca = fixture.tls.path().join("system-ca.pem");
    for address in [&shared.address, &format!("127.0.0.1:{}", openssl.port())] {
        let (url, ca) = (format!("https://{address}"), ca.to_str().unwrap());
        let listed = shared
            .up
            .cli()
            .run(&["agent", "list", "--endpoint", &url, "--ca", ca]);
        assert!(
            listed.err.contains("does not support HTTP/2"),
            "{}",
            listed.err
        );
        assert!(!listed.err.contains("vigilmon up"), "{}", listed.err);
    }
    let log = shared.ordinary_token_fails("does not support HTTP/2");
    assert!(!log.contains("--system-ca"), "{log}");
}

#[test]
fn the_hints_of_the_cli_point_to_the_proxy_if_tls_fails() {
    for (settings, hint) in [
        ("", "or that of the reverse proxy"),
        ("ssl_ecdh_curve secp521r1;", "X25519, P-256 or P-384"),
    ] {
        let fixture = Fixture::start();
        let config = fixture.nginx_config();
        let config = config.replace(" http2;", &format!(" http2; {settings}"));
        let _nginx = Nginx::start_with(ports::free(), &config, "");
        let url = format!("https://{}", fixture.shared.address);
        let cli = fixture.shared.up.cli();
        let listed = cli.run(&["agent", "list", "--endpoint", &url]);
        assert!(listed.err.contains(hint), "{}", listed.err);
    }
}
