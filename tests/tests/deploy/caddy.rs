//! The documented Caddyfiles, with Caddy's internal CA in place of a public one.

use std::time::Duration;

use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::shared_port::SharedPort;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, wait};

const TIMEOUT: Duration = Duration::from_secs(20);
/// The exit code of curl for a failed TLS handshake.
const HANDSHAKE_FAILED: i32 = 35;
/// Global options that keep Caddy on loopback and in its working directory.
const LOCAL_OPTIONS: &str = "admin off\nlocal_certs\nskip_install_trust\n\
    auto_https disable_redirects\ndefault_bind 127.0.0.1\nstorage file_system storage\n";

fn start_caddy(reader: &Reader, caddyfile: &str) -> Process {
    reader.write("Caddyfile", caddyfile);
    ProcessBuilder::new("caddy")
        .args(["run"])
        .env("XDG_CONFIG_HOME", reader.directory())
        .env("XDG_DATA_HOME", reader.directory())
        .directory(reader.directory())
        .start(&reader.directory().join("log"))
}

#[test]
fn only_a_system_ca_token_joins_through_caddy_on_the_port_of_the_dashboard() {
    let reader = Reader::new();
    let shared = SharedPort::start(
        &reader
            .directory()
            .join("storage/pki/authorities/local/root.crt"),
    );
    reader.link(&shared.up.authority(), "vigilmon-ca.pem");
    let site = shared
        .documented_config("caddyfile")
        .replace("mon.example.org", &shared.address)
        .replace("/etc/caddy/", "");
    let _caddy = start_caddy(&reader, &format!("{{\n{LOCAL_OPTIONS}}}\n{site}"));
    shared.assert_serves_everything();

    // Caddy has no certificate for the name that this token requests.
    let log = shared.ordinary_token_fails("rejected the TLS handshake");
    assert!(log.contains("--system-ca"), "{log}");
}

#[test]
fn caddy_obtains_certificates_only_for_the_domains_of_status_pages() {
    let up = Up::start(&Options::coordinator());
    for line in [
        "heartbeat add job --every 1h",
        "status-page add a --title A --monitors job --host public.example.com",
        "status-page add b --title B --monitors job --host private.example.com \
         --password long-page-password",
    ] {
        up.cli().ok(&words(line));
    }

    let (reader, port) = (Reader::new(), ports::free());
    let local = format!("{{\n{LOCAL_OPTIONS}https_port {port}\n");
    let caddyfile = blocks("web-ui/status-pages.md", "caddyfile")
        .concat()
        .replace("127.0.0.1:8442", &format!("127.0.0.1:{}", ports::free()))
        .replace("127.0.0.1:8440", up.url("").trim_start_matches("http://"))
        .replacen("{\n", &local, 1);
    let _caddy = start_caddy(&reader, &caddyfile);

    let visit = |host: &str| {
        let line = format!(
            "-s --noproxy * -o /dev/null -w %{{http_code}} \
             --cacert storage/pki/authorities/local/root.crt \
             --resolve {host}:{port}:127.0.0.1 https://{host}:{port}/summary.json"
        );
        reader.run("curl", &line.split(' ').collect::<Vec<_>>())
    };
    for (host, status) in [
        ("public.example.com", "200"),
        ("private.example.com", "401"),
    ] {
        wait::until_true_slow(&format!("{host} returns {status}"), TIMEOUT, || {
            visit(host).out == status
        });
    }
    assert_eq!(visit("other.example.com").code, HANDSHAKE_FAILED);
}
