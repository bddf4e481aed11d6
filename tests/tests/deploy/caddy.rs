//! The documented Caddyfile for custom domains, with Caddy's internal CA in place of a public one.

use std::time::Duration;

use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::process::Plan;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, wait};

const TIMEOUT: Duration = Duration::from_secs(20);
/// The exit code of curl for a failed TLS handshake.
const HANDSHAKE_FAILED: i32 = 35;

#[test]
fn caddy_obtains_certificates_only_for_the_domains_of_status_pages() {
    let up = Up::start(&Options::coordinator());
    for line in [
        "heartbeat add job --every 1h",
        "status-page add a --title A --monitors job --host public.example.com",
        "status-page add b --title B --monitors job --host private.example.com \
         --password long-page-password",
    ] {
        up.cli().ok(&line.split(' ').collect::<Vec<_>>());
    }

    let (reader, port) = (Reader::new(), ports::free());
    let local = format!(
        "{{\nadmin off\nlocal_certs\nskip_install_trust\nauto_https disable_redirects\n\
         default_bind 127.0.0.1\nhttps_port {port}\nstorage file_system storage\n"
    );
    let caddyfile = blocks("web-ui/status-pages.md", "caddyfile")
        .concat()
        .replace("127.0.0.1:8442", &format!("127.0.0.1:{}", ports::free()))
        .replace("127.0.0.1:8440", up.url("").trim_start_matches("http://"))
        .replacen("{\n", &local, 1);
    reader.write("Caddyfile", &caddyfile);
    let _caddy = Plan::new("caddy")
        .args(["run"])
        .env("XDG_CONFIG_HOME", reader.folder())
        .env("XDG_DATA_HOME", reader.folder())
        .folder(reader.folder())
        .start(&reader.folder().join("log"));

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
