//! TCP, TLS and gRPC checks against real servers: success, failure and timeout.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;

use rcgen::date_time_ymd;
use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::application::Databases;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::health::HealthServer;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::tls_server::TlsServer;
use vigilmon_tests::{ports, wait};

use crate::fixture::{Fixture, WAIT_TIMEOUT};

/// Adds a monitor that is checked each second, and waits until it is up.
fn add_monitor(fixture: &Fixture, name: &str, flags: &[&str]) {
    let add = [
        "monitor",
        "add",
        name,
        "--every",
        "1s",
        "--timeout",
        "900ms",
    ];
    fixture.cli.ok(&[&add, flags].concat());
    fixture.wait_for_status(name, "up");
}

/// Runs an on-demand check that must fail, and returns the reason code that all regions report.
#[track_caller]
fn failure_code(cli: &Cli, flags: &[&str]) -> String {
    let line = [&["monitor", "check", "-o", "json"], flags].concat();
    let done = cli.run(&line);
    assert_eq!(done.code, 1, "{done:#?}");
    let rows: Vec<Value> = serde_json::from_str(&done.out).unwrap();
    let codes: Vec<&str> = rows
        .iter()
        .map(|row| row["reason"]["code"].as_str().unwrap())
        .collect();
    assert!(codes.iter().all(|code| *code == codes[0]), "{done:#?}");
    codes[0].to_owned()
}

fn incident_reason_code(fixture: &Fixture, name: &str) -> String {
    let opened = fixture.wait_for("incident.opened", name);
    let code = opened.body["data"]["reason"]["code"].as_str();
    code.unwrap().to_owned()
}

/// A check that is in flight when the server stops may open the incident with another reason.
#[track_caller]
fn wait_until_refused(fixture: &Fixture, name: &str) {
    fixture.wait_for("incident.opened", name);
    wait::until_true_slow(&format!("{name} is refused"), WAIT_TIMEOUT, || {
        fixture.monitor(name)["regions"][0]["reason"]["code"] == "tcp_refused"
    });
}

#[test]
fn database_ports_are_checked_from_flags_and_files() {
    let mut databases = Databases::start();
    let fixture = Fixture::start();
    // Complete connection URLs, not just addresses.
    let (redis, postgres) = (databases.redis.url(), databases.postgres.url());
    let ping = ["--send", r"PING\r\n", "--expect", "+PONG"];
    add_monitor(&fixture, "cache", &[&["--tcp", &redis], &ping[..]].concat());
    add_monitor(&fixture, "db", &["--tcp", &postgres]);
    let file = format!(
        "monitors:\n- name: cache file\n  every: 1s\n  tcp: {{address: '{redis}', send: \"PING\\r\\n\", \
         expect: '+PONG\\r\\n', max_latency: 800ms}}\n"
    );
    fs::write(fixture.up.directory().join("tcp.yaml"), file).unwrap();
    fixture.cli.ok(&["apply", "-f", "tcp.yaml"]);
    fixture.wait_for_status("cache file", "up");
    let again = fixture.cli.ok(&["apply", "-f", "tcp.yaml"]);
    assert_eq!(again, "no changes\n");
    let shown = fixture.monitor("cache");
    assert_eq!(shown["kind"], "tcp");
    assert_eq!(shown["tcp"]["expect"], "+PONG");
    assert!(!shown.to_string().contains("PING"), "{shown}");

    databases.redis.stop();
    databases.postgres.stop();
    for name in ["cache", "cache file", "db"] {
        wait_until_refused(&fixture, name);
    }
    databases.redis.start_again();
    databases.postgres.start_again();
    for name in ["cache", "cache file", "db"] {
        fixture.wait_for("incident.resolved", name);
    }

    // Expect a reply that Redis never sends.
    let edit = ["monitor", "edit", "cache", "--expect", "220 "];
    fixture
        .cli
        .ok(&[&edit[..], &["--max-latency", "700ms"]].concat());
    fixture.wait_for_status("cache", "down");
    assert_eq!(fixture.monitor("cache")["tcp"]["max_latency_ms"], 700);
}

#[test]
fn certificates_are_checked_on_servers_of_any_protocol() {
    let directory = TempDir::new().unwrap();
    let sub = |name: &str| {
        let path = directory.path().join(name);
        fs::create_dir(&path).unwrap();
        path
    };
    let authority = Authority::new();
    let trusted = directory.path().join("ca.pem");
    fs::write(&trusted, authority.pem()).unwrap();
    let good = authority.issue(&sub("good"), |_| {});
    let expired = authority.issue(&sub("expired"), |certificate| {
        certificate.not_after = date_time_ymd(2020, 3, 1);
    });
    let trusted = trusted.to_str().unwrap().to_owned();
    let fixture = Fixture::start_with(|options, _| options.env("SSL_CERT_FILE", &trusted));

    // nginx runs as `nobody`, and temporary directories are private.
    let all = fs::Permissions::from_mode(0o755);
    fs::set_permissions(directory.path(), all).unwrap();
    let (plain, web) = (ports::free(), ports::free());
    let [certificate, key] = good.each_ref().map(|file| file.display());
    let tls = format!(
        "listen 127.0.0.1:{web} ssl;\nssl_certificate {certificate};\nssl_certificate_key {key};"
    );
    let _nginx = Nginx::start(plain, &tls);
    let mut openssl = TlsServer::start(&good);
    let at = |port: u16| format!("localhost:{port}");
    add_monitor(&fixture, "web", &["--tls", &at(web)]);
    add_monitor(&fixture, "other", &["--tls", &at(openssl.port())]);
    let reversed = ["--over-tls", "--send", r"abc\n", "--expect", "cba"];
    let other = at(openssl.port());
    add_monitor(
        &fixture,
        "answer",
        &[&["--tcp", &other], &reversed[..]].concat(),
    );

    // Every check over TLS reports the certificate's dates, which expiry warnings need.
    for name in ["web", "other", "answer"] {
        let left = fixture.monitor(name)["certificate"]["days_left"].as_u64();
        assert!(left.is_some_and(|days| days > 300), "{name}: {left:?}");
    }

    openssl.stop();
    for name in ["other", "answer"] {
        wait_until_refused(&fixture, name);
    }
    let old = TlsServer::start(&expired);
    assert_eq!(
        failure_code(&fixture.cli, &["--tls", &at(old.port())]),
        "tls_expired"
    );
    assert_eq!(
        failure_code(&fixture.cli, &["--tls", &at(plain)]),
        "tls_handshake"
    );
    let any = ["monitor", "check", "--tls", &at(old.port()), "--insecure"];
    fixture.cli.ok(&any);
    let strict = [&any[2..], &["--cert-min-validity", "72h"]].concat();
    assert_eq!(failure_code(&fixture.cli, &strict), "tls_min_validity");
}

#[test]
fn grpc_servers_are_up_while_they_report_serving() {
    let directory = TempDir::new().unwrap();
    let authority = Authority::new();
    let identity = authority.issue(directory.path(), |_| {});
    let plain = HealthServer::start(None);
    let over_tls = HealthServer::start(Some(&identity));
    let fixture = Fixture::start();
    let at = |server: &HealthServer| format!("localhost:{}", server.port());
    add_monitor(&fixture, "shop", &["--grpc", &at(&plain)]);
    add_monitor(
        &fixture,
        "cart",
        &["--grpc", &at(&plain), "--service", "shop.v1.Cart"],
    );
    fs::write(fixture.up.directory().join("ca.pem"), authority.pem()).unwrap();
    let file = format!(
        "monitors:\n- name: secured\n  every: 1s\n  grpc: {{address: '{}', over_tls: true, tls_ca: ca.pem}}\n",
        at(&over_tls)
    );
    fs::write(fixture.up.directory().join("grpc.yaml"), file).unwrap();
    fixture.cli.ok(&["apply", "-f", "grpc.yaml"]);
    fixture.wait_for_status("secured", "up");

    plain.serve(false);
    for name in ["shop", "cart"] {
        assert_eq!(incident_reason_code(&fixture, name), "grpc_status");
    }
    plain.serve(true);
    for name in ["shop", "cart"] {
        fixture.wait_for("incident.resolved", name);
    }
    let unknown = ["--grpc", &at(&plain), "--service", "shop.v1.Till"];
    assert_eq!(failure_code(&fixture.cli, &unknown), "grpc_status");
    over_tls.serve(false);
    assert_eq!(incident_reason_code(&fixture, "secured"), "grpc_status");
    let untrusted = ["--grpc", &at(&over_tls), "--over-tls"];
    assert_eq!(failure_code(&fixture.cli, &untrusted), "tls_untrusted");
}

#[test]
fn an_unresponsive_server_times_out_for_every_check_type() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let fixture = Fixture::start();
    for flags in [
        &["--tcp", &address, "--expect", "220"][..],
        &["--tls", &address],
        &["--grpc", &address],
    ] {
        let flags = [flags, &["--timeout", "1s"]].concat();
        assert_eq!(failure_code(&fixture.cli, &flags), "timeout", "{flags:?}");
    }
    // Without `--expect`, a successful connection is enough.
    fixture.cli.ok(&["monitor", "check", "--tcp", &address]);
}

#[test]
fn flags_of_another_check_type_are_reported_with_all_other_errors() {
    let fixture = Fixture::start();
    let rejection_of = |line: &[&str]| {
        let done = fixture.cli.run(line);
        assert_ne!(done.code, 0, "{done:#?}");
        done.err
    };
    let all = rejection_of(&[
        "monitor",
        "add",
        "db",
        "--tcp",
        "db",
        "--method",
        "GET",
        "--send",
        r"\q",
        "--timeout",
        "1ms",
    ]);
    for expected in [
        "--tcp",
        "--method",
        "--send",
        "--timeout",
        "it applies only to --http",
    ] {
        assert!(all.contains(expected), "{expected}: {all}");
    }
    assert!(rejection_of(&["monitor", "add", "db"]).contains("monitor add db --tcp"));
    let two = ["monitor", "add", "db", "--tcp", "db:1", "--tls", "db:1"];
    assert!(rejection_of(&two).contains("cannot be used with"));
    let both = ["monitor", "check", "witness", "--tcp", "db:1"];
    assert!(rejection_of(&both).contains("more than one target specified"));
    // No flag specifies the type, so the stored type (HTTP) applies.
    let edit = ["monitor", "edit", "witness", "--service", "a"];
    assert!(rejection_of(&edit).contains("not an option of an HTTP check"));
    assert_eq!(fixture.cli.rows(&["monitor", "list"]).len(), 1);
}
