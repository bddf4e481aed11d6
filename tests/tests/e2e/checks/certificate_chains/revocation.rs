//! Revocation lists that OpenSSL creates.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};

use serde_json::json;
use vigilmon_tests::command_line::{self, ok};
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::proxies::Proxy;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::Options;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{programs, wait};

use super::*;
use crate::fixture::{self, WAIT_TIMEOUT};

/// In the format of OpenSSL's database.
const REVOKED: &str = "240102030405Z,keyCompromise";
const REASON: &str = "the certificate of localhost was revoked on 2024-01-02; some browsers reject it, so replace it";
const AGENTS: usize = 3;

/// The web server of a CA. It never responds to a path that has no response.
struct Repository {
    address: SocketAddr,
    responses: Arc<Mutex<HashMap<String, Vec<u8>>>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Repository {
    fn start(ip: &str) -> Self {
        let listener = TcpListener::bind((ip, 0)).unwrap();
        let this = Self {
            address: listener.local_addr().unwrap(),
            responses: Arc::default(),
            requests: Arc::default(),
        };
        let (responses, requests) = (Arc::clone(&this.responses), Arc::clone(&this.requests));
        std::thread::spawn(move || {
            let mut hanging = Vec::new();
            for mut stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head = Vec::from_iter(lines.take_while(|it| !it.is_empty())).join("\n");
                let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
                requests.lock().unwrap().push(head);
                let response = responses.lock().unwrap().get(&path).cloned();
                match response {
                    // The agent may close the connection early.
                    Some(response) => drop(stream.write_all(&response)),
                    None => hanging.push(stream),
                }
            }
        });
        this
    }

    /// The extension that refers to the list `name`.
    fn extension(&self, name: &str) -> String {
        format!(
            "crlDistributionPoints=URI:ldap:///cn=ca,URI:http://{}/{name}.crl",
            self.address
        )
    }

    fn respond(&self, name: &str, head: &str, body: &[u8]) {
        let response = [format!("HTTP/1.1 {head}\r\n\r\n").as_bytes(), body].concat();
        self.responses
            .lock()
            .unwrap()
            .insert(format!("/{name}.crl"), response);
    }

    fn publish(&self, name: &str, list: &[u8]) {
        self.respond(
            name,
            &format!("200 OK\r\nContent-Length: {}", list.len()),
            list,
        );
    }

    fn downloads(&self, name: &str) -> usize {
        let (requests, line) = (self.requests.lock().unwrap(), format!("GET /{name}.crl "));
        requests.iter().filter(|it| it.starts_with(&line)).count()
    }

    fn wait_for_downloads(&self, name: &str, count: usize) {
        wait::until_true_slow(&format!("{name}.crl is downloaded"), WAIT_TIMEOUT, || {
            self.downloads(name) >= count
        });
    }
}

impl Pki {
    /// Issues a server certificate whose list has the same name.
    fn issue_listed(&self, name: &str, issuer: &str, repository: &Repository) {
        self.issue(
            name,
            "P-256",
            issuer,
            200,
            &format!("{SERVER}\n{}", repository.extension(name)),
        );
    }

    /// A list by `ca` with the certificate `name`, after `padding` others.
    fn list(
        &self,
        ca: &str,
        (name, revocation): (&str, &str),
        padding: usize,
        flags: &str,
    ) -> Vec<u8> {
        self.openssl(&format!("x509 -in {name}.pem -noout -serial -out serial"));
        let serial = fs::read_to_string(self.path("serial")).unwrap();
        let others = (0..padding).map(|n| format!("01{n:038X}"));
        let mut database = String::new();
        for serial in others.chain([serial.trim().replace("serial=", "")]) {
            writeln!(
                database,
                "R\t491231000000Z\t{revocation}\t{serial}\tunknown\t/CN={name}"
            )
            .unwrap();
        }
        let configuration = "[ca]\ndefault_ca=own\n[own]\ndatabase=database\ncrlnumber=number\nunique_subject=no\n\
                             default_md=sha256\ndefault_crl_days=7\n";
        for (file, text) in [
            ("database", database.as_str()),
            ("number", "01"),
            ("ca.cnf", configuration),
        ] {
            fs::write(self.path(file), text).unwrap();
        }
        self.openssl(
            format!(
                "ca -gencrl -config ca.cnf -cert {ca}.pem -keyfile {ca}.key -out list.pem {flags}"
            )
            .trim_end(),
        );
        self.openssl("crl -in list.pem -outform DER -out list.der");
        fs::read(self.path("list.der")).unwrap()
    }

    fn revoke(&self, name: &str, ca: &str, repository: &Repository) {
        repository.publish(name, &self.list(ca, (name, REVOKED), 0, ""));
    }

    fn trusted_by(&self, options: Options) -> Options {
        options.env("SSL_CERT_FILE", &self.path("root.pem"))
    }
}

/// The timeout leaves room for a busy machine, on which many handshakes are slow.
fn add(fixture: &Fixture, name: &str, url: &str, more: &[&str]) {
    let arguments = [
        "monitor",
        "add",
        name,
        url,
        "--every",
        "5s",
        "--timeout",
        "5s",
    ];
    fixture.cli.ok(&[&arguments, more].concat());
    fixture.wait_for_status(name, "up");
}

fn wait_for_revocation(fixture: &Fixture, monitor: &str) {
    wait::until_true_slow(
        &format!("{monitor} shows a revocation"),
        WAIT_TIMEOUT,
        || fixture.monitor(monitor)["revocation"].is_object(),
    );
}

/// Asserts that these monitors are up without any notification, after a later one has warned.
fn assert_silent(fixture: &Fixture, pki: &Pki, repository: &Repository, monitors: &[&str]) {
    pki.issue_listed("last", "root", repository);
    pki.revoke("last", "root", repository);
    let (_nginx, port) = pki.serve("last", "");
    add(fixture, "last", &url(port), &[]);
    fixture.wait_for(EXPIRING, "last");
    fixture.wait_for_checks(6);
    for name in monitors {
        let shown = fixture.monitor(name);
        assert_eq!(
            json!([shown["status"], shown["revocation"]]),
            json!(["up", null]),
            "{name}"
        );
        assert_eq!(fixture.webhook_events(name), [""; 0], "{name}");
    }
}

#[test]
fn a_revoked_certificate_warns_once_across_regions_and_a_restart() {
    let (pki, repository) = (Pki::new(), Repository::start("127.0.0.1"));
    pki.issue("issuing", "P-384", "root", 400, "basicConstraints=CA:TRUE");
    pki.issue_listed("shop", "issuing", &repository);
    pki.revoke("shop", "issuing", &repository);
    for name in ["outdated", "large", "moved"] {
        pki.issue_listed(name, "root", &repository);
    }
    let period = "-crl_lastupdate 20240201000000Z -crl_nextupdate 20240301000000Z";
    repository.publish(
        "outdated",
        &pki.list("root", ("outdated", REVOKED), 0, period),
    );
    let large = pki.list("root", ("large", REVOKED), 25_000, "");
    assert!(large.len() > 1 << 20);
    repository.publish("large", &large);
    repository.respond(
        "moved",
        "301 Moved\r\nLocation: /new.crl\r\nContent-Length: 0",
        b"",
    );
    repository.respond(
        "new",
        "200 OK",
        &pki.list("root", ("moved", REVOKED), 0, ""),
    );
    pki.issue("sooner", "P-256", "root", 100, SERVER);
    let servers = ["shop", "outdated", "large", "moved", "sooner"].map(|name| pki.serve(name, ""));
    let [shop, outdated, large, moved, sooner] = servers.each_ref().map(|(_, port)| url(*port));
    let (_first, from_revoked) = pki.serve("shop", &format!("return 302 {sooner};"));
    let (_second, to_revoked) = pki.serve("sooner", &format!("return 302 {shop};"));

    let mut fixture = Fixture::with_email_and(|options, _| pki.trusted_by(options));
    let cli = fixture.up.cli();
    let silence = command_line::json(&cli, "silence add --label quiet=yes --for 1h");
    add(
        &fixture,
        "shop",
        &shop,
        &["--header", "X-Key: canary", "--bearer", "canary"],
    );
    add(&fixture, "quiet", &shop, &["--label", "quiet=yes"]);
    add(&fixture, "disabled", &shop, &["--cert-warn", "0s"]);
    for (name, url) in [
        ("outdated", &outdated),
        ("large", &large),
        ("moved", &moved),
        ("from", &url(from_revoked)),
        ("to", &url(to_revoked)),
    ] {
        add(&fixture, name, url, &[]);
    }
    ok(
        &cli,
        &format!(
            "monitor add tls --every 5s --timeout 5s --tls localhost:{}",
            servers[0].1
        ),
    );
    fs::write(
        pki.path("steps.json"),
        json!([{"url": shop}, {"url": "/"}]).to_string(),
    )
    .unwrap();
    ok(
        &cli,
        &format!(
            "monitor add steps --every 5s --timeout 5s --multistep {sooner} --steps @{}",
            pki.path("steps.json")
        ),
    );

    let warning = fixture.wait_for(EXPIRING, "shop").body["data"]["warning"].clone();
    assert_eq!(
        json!([
            warning["reason"]["code"],
            warning["reason"]["text"],
            warning["threshold_days"].as_f64()
        ]),
        json!(["certificate_revoked", REASON, 0.0])
    );
    assert!(
        warning["expires_at"]
            .to_string()
            .contains("2024-01-02T03:04:05")
    );
    let mail = fixture.wait_for_mail("CERTIFICATE REVOKED: ", "(shop)");
    assert!(mail.text.unwrap().contains(REASON));
    let redirected =
        fixture.wait_for(EXPIRING, "to").body["data"]["warning"]["reason"]["text"].to_string();
    assert!(
        redirected.contains(&format!("localhost:{} was", servers[0].1)),
        "{redirected}"
    );

    let shown = fixture.monitor("shop");
    assert_eq!(shown["revocation"]["host"], "localhost");
    assert_eq!(shown["certificate"]["days_left"], 199);
    assert!(ok(&cli, "monitor show shop").contains("revoked on 2024-01-02"));
    let state = Rest::admin(&fixture.up).get("/monitors/shop").data(200)["state"].take();
    assert!(state["certificate_revoke_time"].is_string(), "{state}");
    let operator = Visitor::operator(&fixture.up);
    operator.get("/monitors/shop").shows("2024-01-02");
    for (name, is_tagged) in [("quiet", true), ("disabled", false)] {
        wait_for_revocation(&fixture, name);
        let overview = operator.get(&format!("/?q={name}")).body;
        assert_eq!(
            overview.contains("urgent\">certificate revoked"),
            is_tagged,
            "{name}"
        );
        assert_eq!(fixture.webhook_events(name), [""; 0]);
    }
    cli.ok(&["silence", "remove", silence["id"].as_str().unwrap()]);

    let warned = [
        "shop", "quiet", "outdated", "large", "moved", "from", "to", "tls", "steps",
    ];
    for name in warned {
        fixture.wait_for(EXPIRING, name);
    }
    repository.wait_for_downloads("shop", AGENTS);
    assert_eq!(repository.downloads("shop"), AGENTS);
    for request in repository.requests.lock().unwrap().iter() {
        let request = request.to_lowercase();
        assert!(
            request.contains("accept-encoding: identity") && !request.contains("canary"),
            "{request}"
        );
    }
    let options = pki.trusted_by(fixture::options(fixture.mail()));
    fixture.up.start_again(&options);
    warned
        .iter()
        .for_each(|name| wait_for_revocation(&fixture, name));
    fixture.wait_for_checks(2);
    for name in warned {
        assert_eq!(fixture.webhook_events(name), [EXPIRING], "{name}");
        assert_eq!(fixture.monitor(name)["status"], "up", "{name}");
    }
}

#[test]
fn nothing_but_a_permanent_revocation_by_the_issuer_warns_or_changes_an_outcome() {
    let (pki, repository) = (Pki::new(), Repository::start("127.0.0.1"));
    let names = [
        "forged",
        "twin",
        "missing",
        "page",
        "oversized",
        "cut",
        "held",
        "future",
        "other",
        "child",
    ];
    pki.issue(
        "parent",
        "P-256",
        "root",
        400,
        &format!(
            "basicConstraints=CA:TRUE\n{}",
            repository.extension("parent")
        ),
    );
    for name in names {
        pki.issue_listed(
            name,
            if name == "child" { "parent" } else { "root" },
            &repository,
        );
    }
    pki.key("forger", "P-256");
    pki.openssl("req -x509 -key forger.key -subj /CN=root -out forger.pem");
    pki.revoke("forged", "forger", &repository);
    fs::copy(pki.path("root.key"), pki.path("sibling.key")).unwrap();
    pki.openssl("req -x509 -key sibling.key -subj /CN=sibling -out sibling.pem");
    pki.revoke("twin", "sibling", &repository);
    let list = |name, revocation| pki.list("root", (name, revocation), 0, "");
    repository.respond("missing", "404 Not Found", &list("missing", REVOKED));
    repository.publish(
        "page",
        b"<!doctype html><title>Sign in to this network</title>",
    );
    let oversized = format!("200 OK\r\nContent-Length: {}", (32 << 20) + 1);
    repository.respond("oversized", &oversized, &list("oversized", REVOKED));
    repository.publish("cut", list("cut", REVOKED).split_last().unwrap().1);
    repository.publish("held", &list("held", "240102030405Z,certificateHold"));
    repository.publish("future", &list("future", "491230000000Z,keyCompromise"));
    repository.publish("other", &list("cut", REVOKED));
    pki.revoke("parent", "root", &repository);
    repository.publish("child", &pki.list("parent", ("parent", REVOKED), 0, ""));
    let servers = names.map(|name| pki.serve(name, ""));

    let fixture = Fixture::start_with(|options, _| pki.trusted_by(options));
    for (name, (_, port)) in names.iter().zip(&servers) {
        add(&fixture, name, &url(*port), &[]);
        repository.wait_for_downloads(name, AGENTS);
    }
    let closed = format!(
        "{SERVER}\ncrlDistributionPoints=URI:http://127.0.0.1:{}/a.crl",
        ports::free()
    );
    pki.issue("refused", "P-256", "root", 200, &closed);
    let (_refused, port) = pki.serve("refused", "");
    add(&fixture, "refused", &url(port), &[]);
    assert_silent(
        &fixture,
        &pki,
        &repository,
        &[&names[..], &["refused"]].concat(),
    );
    for name in names {
        assert_eq!(repository.downloads(name), AGENTS, "{name}");
    }
    assert_eq!(repository.downloads("parent"), 0);

    // The agents share one download, which now hangs.
    pki.issue_listed("hanging", "root", &repository);
    let (_hanging, port) = pki.serve("hanging", "");
    add(&fixture, "hanging", &url(port), &[]);
    repository.wait_for_downloads("hanging", 1);
    fixture.wait_for_checks(6);
    assert_eq!(repository.downloads("hanging"), 1);
    assert_eq!(fixture.monitor("hanging")["status"], "up");
    assert_eq!(fixture.webhook_events("hanging"), [""; 0]);
}

#[test]
fn no_list_is_downloaded_for_a_monitors_own_trust_or_proxy_or_from_a_denied_address() {
    let (pki, repository) = (Pki::new(), Repository::start("127.0.0.1"));
    let (denied, proxy) = (Repository::start("127.0.0.2"), Proxy::http(false, ""));
    pki.key("private", "P-256");
    pki.openssl("req -x509 -key private.key -subj /CN=private -days 800 -out private.pem");
    let fixture = Fixture::start_with(|options, _| pki.trusted_by(options));
    // The built-in agents may reach all loopback addresses.
    let token = command_line::json(&fixture.cli, "agent token add --region strict");
    let _strict = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .args(["--coordinator", &format!("https://{}", fixture.up.grpc())])
        .args([
            "--region",
            "strict",
            "--allow-net",
            "127.0.0.1/32,::1/128",
            "--ca-file",
        ])
        .args([fixture.up.authority()])
        .env("VIGILMON_AGENT_TOKEN", token["token"].as_str().unwrap())
        .env("SSL_CERT_FILE", pki.path("root.pem"))
        .directory(fixture.up.directory())
        .start(&fixture.up.directory().join("agent-strict.log"));
    let strict = ["--regions", "strict"];
    let mut servers = Vec::new();
    for (name, ca, repository, flags) in [
        (
            "insecure",
            "root",
            &repository,
            vec!["--insecure", "--cert-warn", "7d"],
        ),
        (
            "own",
            "private",
            &repository,
            vec!["--tls-ca", &pki.path("private.pem")],
        ),
        (
            "proxied",
            "root",
            &repository,
            vec!["--proxy", &proxy.url()],
        ),
        ("denied", "root", &denied, strict.to_vec()),
    ] {
        pki.issue_listed(name, ca, repository);
        pki.revoke(name, ca, repository);
        let (nginx, port) = pki.serve(name, "");
        add(&fixture, name, &url(port), &flags);
        servers.push(nginx);
    }
    // Its list is not denied, but the redirect is.
    pki.issue_listed("redirected", "root", &repository);
    let redirect = format!(
        "302 Found\r\nLocation: http://{}/redirected.crl\r\nContent-Length: 0",
        denied.address
    );
    repository.respond("redirected", &redirect, b"");
    let (_redirected, port) = pki.serve("redirected", "");
    add(&fixture, "redirected", &url(port), &strict);
    repository.wait_for_downloads("redirected", 1);

    let names = ["insecure", "own", "proxied", "denied"];
    assert_silent(&fixture, &pki, &repository, &names);
    assert_eq!(names.map(|name| repository.downloads(name)), [0; 4]);
    assert!(denied.requests.lock().unwrap().is_empty());
}

#[test]
fn revocation_checks_can_be_disabled() {
    let (pki, repository) = (Pki::new(), Repository::start("127.0.0.1"));
    pki.issue_listed("shop", "root", &repository);
    pki.revoke("shop", "root", &repository);
    let (_nginx, port) = pki.serve("shop", "");
    let with_variable = |value| {
        pki.trusted_by(Options::new())
            .env("VIGILMON_NO_REVOCATION_CHECKS", value)
    };
    let mut fixture = Fixture::start_with(|_, _| with_variable("1"));
    add(&fixture, "shop", &url(port), &[]);
    fixture.wait_for_checks(3);
    fixture
        .up
        .start_again(&with_variable("false").args(&["--no-revocation-checks"]));
    fixture.wait_for_checks(7);
    assert_eq!(repository.downloads("shop"), 0);
    fixture.up.start_again(&with_variable("false"));
    fixture.wait_for(EXPIRING, "shop");
}
