//! Checks of servers that use a private CA and require mTLS.

use std::fs;
use std::process::Command;

use rcgen::DnType;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;

use crate::fixture::Fixture;

#[test]
fn an_mtls_server_is_checked_from_flags_and_files() {
    let directory = tempfile::tempdir().unwrap();
    let authority = Authority::new();
    fs::write(directory.path().join("ca.pem"), authority.pem()).unwrap();
    for name in ["server", "check", "other"] {
        let own = directory.path().join(name);
        fs::create_dir(&own).unwrap();
        // OpenSSL takes a certificate with the subject of its CA for a self-signed one.
        authority.issue(&own, |it| {
            it.distinguished_name.push(DnType::CommonName, name)
        });
    }
    let file = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    let port = ports::free();
    let tls = format!(
        "listen 127.0.0.1:{port} ssl; ssl_certificate {}; ssl_certificate_key {}; \
         ssl_client_certificate {}; ssl_verify_client on; location / {{ return 200; }}",
        file("server/cert.pem"),
        file("server/key.pem"),
        file("ca.pem")
    );
    let _nginx = Nginx::start(ports::free(), &tls);
    let fixture = Fixture::start();
    let url = format!("https://localhost:{port}/");
    let (ca, certificate, key) = (
        file("ca.pem"),
        file("check/cert.pem"),
        file("check/key.pem"),
    );

    let add = ["monitor", "add", "ledger", "--http", &url, "--tls-ca", &ca];
    let pair = [
        "--client-cert",
        &certificate,
        "--client-key",
        &file("other/key.pem"),
    ];
    let rejected = fixture.cli.run(&[&add[..], &pair].concat());
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    assert!(
        rejected
            .err
            .contains("--client-key: the key does not match the certificate"),
        "{}",
        rejected.err
    );

    let own = [
        "--tls-ca",
        &ca,
        "--client-cert",
        &certificate,
        "--client-key",
        &key,
        "--ip",
        "4",
    ];
    fixture.add_monitor("ledger", &url, &own);
    let shown = fixture.monitor("ledger");
    assert_eq!(
        (&shown["http"]["client_cert"], &shown["http"]["tls_ca"]),
        (&true.into(), &true.into())
    );

    // The export contains no private key and applies without changes.
    let exported = fixture.cli.ok(&["export"]);
    assert!(
        exported.contains("client_key: keep") && !exported.contains("PRIVATE"),
        "{exported}"
    );
    fs::write(directory.path().join("exported.yaml"), &exported).unwrap();
    let same = fixture.cli.ok(&["apply", "-f", &file("exported.yaml")]);
    assert!(same.contains("no changes"), "{same}");

    let config = format!(
        "monitors:\n  - name: vault\n    every: 1s\n    tls:\n      address: localhost:{port}\n      ip: 4\n      \
         tls_ca: ca.pem\n      client_cert: check/cert.pem\n      client_key: check/key.pem\n"
    );
    fs::write(directory.path().join("wanted.yaml"), config).unwrap();
    fixture.cli.ok(&["apply", "-f", &file("wanted.yaml")]);
    fixture.wait_for_status("vault", "up");

    let check = fixture.cli.run(&[
        "monitor", "check", "--http", &url, "--tls-ca", &ca, "--ip", "4",
    ]);
    assert_eq!(check.code, 1, "{check:#?}");
    assert!(
        check.out.contains("400 Bad Request"),
        "nginx requires a client certificate: {}",
        check.out
    );
}

/// Before OpenSSL 3.2, these commands create an X.509 version 1 certificate.
#[test]
fn a_client_certificate_made_by_plain_openssl_commands_is_accepted() {
    let directory = tempfile::tempdir().unwrap();
    for line in [
        "req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.pem",
        "req -newkey rsa:2048 -nodes -subj /CN=check -keyout check.key -out check.csr",
        "x509 -req -in check.csr -CA ca.pem -CAkey ca.key -set_serial 1 -out check.pem",
    ] {
        let output = Command::new(vigilmon_tests::programs::system("openssl"))
            .args(line.split(' '))
            .current_dir(directory.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    Authority::new().issue(directory.path(), |_| {});
    let file = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    let port = ports::free();
    let tls = format!(
        "listen 127.0.0.1:{port} ssl; ssl_certificate {}; ssl_certificate_key {}; \
         ssl_client_certificate {}; ssl_verify_client on; location / {{ return 200; }}",
        file("cert.pem"),
        file("key.pem"),
        file("ca.pem")
    );
    let _nginx = Nginx::start(ports::free(), &tls);
    let fixture = Fixture::start();
    let url = format!("https://127.0.0.1:{port}/");
    let [certificate, key, other] = ["check.pem", "check.key", "ca.key"].map(file);
    let tls_flags = ["--insecure", "--client-cert", &certificate, "--client-key"];

    let add = ["monitor", "add", "ledger", "--http", &url];
    let rejected = fixture
        .cli
        .run(&[&add[..], &tls_flags[..], &[other.as_str()]].concat());
    assert!(
        rejected.err.contains("does not match the certificate"),
        "{rejected:#?}"
    );
    fixture.add_monitor("ledger", &url, &[&tls_flags[..], &[key.as_str()]].concat());
}
