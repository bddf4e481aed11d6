//! Runs blackbox_exporter and the imported monitors against the same targets, and compares them.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::blackbox::{Exporter, probe_succeeded};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::dovecot::Dovecot;
use vigilmon_tests::health::HealthServer;
use vigilmon_tests::mail::{MailServer, Protection};
use vigilmon_tests::network::Network;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::sshd::Sshd;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::{background, ports, wait};

use crate::checks::is_overloaded;
use crate::checks::ping::{HOST, MACHINES, Machine};

const UP: bool = true;
const DOWN: bool = false;
const CONCURRENT_CASES: usize = 8;
const RESULT_TIMEOUT: Duration = Duration::from_secs(60);

/// A module, a target, and whether the target is up.
type Case = (&'static str, String, bool);

const MODULES: &str = r#"
modules:
  http: {prober: http}
  impatient: {prober: http, timeout: 500ms}
  listed: {prober: http, http: {valid_status_codes: [302, 404]}}
  stays: {prober: http, http: {follow_redirects: false}}
  stays_302: {prober: http, http: {no_follow_redirects: true, valid_status_codes: [302]}}
  body:
    prober: http
    http:
      fail_if_body_not_matches_regexp: ['(?i)STATUS: \w+', '\Q(1+1)\E']
      fail_if_body_matches_regexp: ['error \d+']
  post: {prober: http, http: {method: POST, body: '{}', headers: {X-Mode: '${literal}'}}}
  basic: {prober: http, http: {basic_auth: {username: probe, password: secret}}}
  bearer: {prober: http, http: {authorization: {credentials: secret}}}
  header: {prober: http, http: {fail_if_header_not_matches: [{header: X-Cache, regexp: '^HIT$'}]}}
  virtual_host: {prober: http, http: {headers: {Host: shop.example.com}}}
  other_name: {prober: http, http: {tls_config: {server_name: other.example.com}}}
  insecure: {prober: http, http: {tls_config: {insecure_skip_verify: true}}}
  ipv4: {prober: http, http: {preferred_ip_protocol: ip4, ip_protocol_fallback: false}}
  ipv6: {prober: http, http: {ip_protocol_fallback: false}}

  tcp: {prober: tcp}
  tls: {prober: tcp, tcp: {tls: true}}
  exchange: {prober: tcp, tcp: {query_response: [{send: "GET /ok HTTP/1.0\r\n\r"}, {expect: 200 OK}]}}
  mismatch: {prober: tcp, tcp: {query_response: [{send: "GET /500 HTTP/1.0\r\n\r"}, {expect: 200 OK}]}}
  ssh: {prober: tcp, timeout: 1s, tcp: {query_response: &ssh [{expect: ^SSH-2.0-}, {send: SSH-2.0-probe}]}}
  patient_ssh: {prober: tcp, tcp: {query_response: *ssh}}
  smtp:
    prober: tcp
    tcp:
      query_response:
        - {expect: '^220 ', send: "EHLO probe\r"}
        - {expect: '^250[- ]STARTTLS', send: "STARTTLS\r"}
        - {expect: ^220, starttls: true}
        - {send: "EHLO probe\r"}
        - {expect: '^250 ', send: "QUIT\r"}
  imap:
    prober: tcp
    tcp:
      query_response:
        - {expect: OK.*STARTTLS, send: a STARTTLS}
        - {expect: ^a OK, starttls: true}
        - {send: b CAPABILITY}
        - {expect: CAPABILITY IMAP4rev1}
  pop3s: {prober: tcp, tcp: {tls: true, query_response: [{expect: '^\+OK'}]}}

  a: {prober: dns, dns: {query_name: shop.example.com, query_type: A}}
  a_over_tcp: {prober: dns, dns: {query_name: shop.example.com, query_type: A, transport_protocol: tcp}}
  missing: {prober: dns, dns: {query_name: gone.example.com, query_type: A}}
  refused: {prober: dns, dns: {query_name: example.org, query_type: MX}}
  gone: {prober: dns, dns: {query_name: gone.example.com, query_type: A, valid_rcodes: [NXDOMAIN]}}
  not_gone: {prober: dns, dns: {query_name: shop.example.com, query_type: A, valid_rcodes: [NXDOMAIN]}}
  answer:
    prober: dns
    dns:
      query_name: shop.example.com
      query_type: A
      validate_answer_rrs: {fail_if_none_matches_regexp: ['\tA\t192\.0\.2\.1$']}

  grpc: {prober: grpc, grpc: {}}
  cart: {prober: grpc, grpc: {service: shop.v1.Cart}}
  unknown_service: {prober: grpc, grpc: {service: shop.v1.Unknown}}
  grpc_tls: {prober: grpc, grpc: {tls: true}}
"#;

const LOCATIONS: &str = r#"
    default_type text/plain;
    absolute_redirect off;
    location = /ok { add_header X-Cache HIT; return 200 "status: fine (1+1)"; }
    location = /broken { add_header X-Cache MISS; return 200 "status: error 42 (1+1)"; }
    location = /stall { limit_rate_after 1k; limit_rate 1; return 200 "PADDING"; }
    location = /204 { return 204; }
    location = /404 { return 404; }
    location = /500 { return 500; }
    location = /to-ok { return 302 /ok; }
    location = /to-500 { return 302 /500; }
    location = /loop { return 302 /loop; }
    location = /hops/ { return 200; }
    location ~ ^/hops/x(x*)$ { return 302 /hops/$1; }
    location = /post {
        if ($request_method != POST) { return 405; }
        if ($content_length != 2) { return 400; }
        if ($http_x_mode !~ "^..literal.$") { return 400; }
        return 201;
    }
    location = /private {
        if ($http_authorization !~ "^(Basic cHJvYmU6c2VjcmV0|Bearer secret)$") { return 401; }
        return 200;
    }
    location = /shop { if ($host != shop.example.com) { return 404; } return 200; }
    location = /sni { if ($ssl_server_name != shop.example.com) { return 404; } return 200; }
"#;

fn address(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// A Prometheus configuration whose `case` label is the index of the case.
fn prometheus(cases: &[Case]) -> String {
    let groups = cases.iter().enumerate().map(|(index, (module, target, _))| {
        json!({"targets": [target], "labels": {"module": module, "case": index.to_string()}})
    });
    let job = json!({
        "job_name": "blackbox",
        "metrics_path": "/probe",
        "scrape_interval": "1h",
        "scrape_timeout": "30s",
        "static_configs": groups.collect::<Vec<_>>(),
        "relabel_configs": [
            {"source_labels": ["module"], "target_label": "__param_module"},
            {"source_labels": ["__address__"], "target_label": "__param_target"},
            {"source_labels": ["__param_target"], "target_label": "instance"},
            {"target_label": "__address__", "replacement": "127.0.0.1:9115"},
        ],
    });
    json!({"scrape_configs": [job]}).to_string()
}

/// Imports and applies the cases, and requires the expected verdict from both tools.
/// `probe` returns the exporter's response for a module and a target.
#[track_caller]
fn assert_agreement(
    cli: &Cli,
    modules: &str,
    cases: &[Case],
    probe: impl Fn(&str, &str) -> String + Sync,
) {
    let prometheus = prometheus(cases);
    let files = [
        ("blackbox.yml", modules),
        ("prometheus.yml", prometheus.as_str()),
    ];
    let imported = super::import("blackbox", &files);
    // No case has a DNS response without records, or an outage of IPv6 alone.
    let is_expected = |it: &&str| it.contains("without a record") || it.contains("prefers IPv6");
    let warnings = imported.warnings();
    assert!(warnings.iter().all(is_expected), "{}", imported.stderr);
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("vigilmon.yaml");
    fs::write(&file, &imported.yaml).unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    let monitors = cli.rows(&["monitor", "list"]);

    let disagreement = |index: usize| {
        let (module, target, expected) = &cases[index];
        let label = index.to_string();
        let monitor = monitors.iter().find(|it| it["labels"]["case"] == *label);
        let result = check(cli, monitor.unwrap()["name"].as_str().unwrap());
        let exporter = probe_succeeded(&probe(module, target));
        let outcome = if *expected { "up" } else { "down" };
        (exporter != *expected || result["outcome"] != outcome).then(|| {
            format!("{module} {target} must be {outcome}: probe_success {exporter}, check {result}")
        })
    };
    let disagreement = &disagreement;
    let disagreements: Vec<String> = std::thread::scope(|scope| {
        let workers = (0..CONCURRENT_CASES).map(|first| {
            let indexes = (first..cases.len()).step_by(CONCURRENT_CASES);
            scope.spawn(move || indexes.filter_map(disagreement).collect::<Vec<_>>())
        });
        let workers: Vec<_> = workers.collect();
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap())
            .collect()
    });
    assert!(disagreements.is_empty(), "{}", disagreements.join("\n"));
}

/// Runs the check of a saved monitor.
fn check(cli: &Cli, name: &str) -> Value {
    wait::until("the agent completes the check", RESULT_TIMEOUT, || {
        let done = cli.run(&["monitor", "check", name, "-o", "json"]);
        let rows: Vec<Value> = serde_json::from_str(&done.out).unwrap_or_default();
        assert_eq!(rows.len(), 1, "{done:#?}");
        Some(rows[0].clone()).filter(|result| !is_overloaded(result))
    })
}

fn http_cases([plain, trusted, untrusted, closed]: [u16; 4], silent: &Target) -> Vec<Case> {
    let http = |path: &str| format!("http://127.0.0.1:{plain}{path}");
    let https = |port: u16, path: &str| format!("https://127.0.0.1:{port}{path}");
    let hops = |count: usize| http(&format!("/hops/{}", "x".repeat(count)));
    vec![
        ("http", http("/ok"), UP),
        ("http", format!("127.0.0.1:{plain}/ok"), UP),
        ("http", http("/204"), UP),
        ("http", http("/404"), DOWN),
        ("http", http("/500"), DOWN),
        ("http", address(closed), DOWN),
        ("impatient", silent.url(), DOWN),
        ("impatient", http("/stall"), DOWN),
        ("http", http("/to-ok"), UP),
        ("http", http("/to-500"), DOWN),
        ("http", http("/loop"), DOWN),
        ("http", hops(10), UP),
        ("http", hops(11), DOWN),
        ("listed", http("/404"), UP),
        ("listed", http("/ok"), DOWN),
        ("listed", http("/to-500"), DOWN),
        ("stays", http("/to-ok"), DOWN),
        ("stays_302", http("/to-500"), UP),
        ("body", http("/ok"), UP),
        ("body", http("/broken"), DOWN),
        ("body", http("/204"), DOWN),
        ("post", http("/post"), UP),
        ("http", http("/post"), DOWN),
        ("basic", http("/private"), UP),
        ("bearer", http("/private"), UP),
        (
            "http",
            format!("http://probe:secret@127.0.0.1:{plain}/private"),
            UP,
        ),
        ("http", http("/private"), DOWN),
        ("header", http("/ok"), UP),
        ("header", http("/broken"), DOWN),
        ("header", http("/204"), DOWN),
        ("virtual_host", http("/shop"), UP),
        ("http", http("/shop"), DOWN),
        ("virtual_host", https(trusted, "/sni"), UP),
        ("http", https(trusted, "/sni"), DOWN),
        ("http", https(trusted, "/ok"), UP),
        ("other_name", https(trusted, "/ok"), DOWN),
        ("http", https(untrusted, "/ok"), DOWN),
        ("insecure", https(untrusted, "/ok"), UP),
        ("ipv4", format!("localhost:{plain}/ok"), UP),
        ("ipv6", format!("localhost:{plain}/ok"), DOWN),
    ]
}

#[test]
fn imported_monitors_agree_with_the_exporter_on_every_verdict() {
    let root = TempDir::new().unwrap();
    // nginx reads the certificates without privileges.
    fs::set_permissions(root.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let issue = |authority: &Authority, name: &str| {
        let directory = root.path().join(name);
        fs::create_dir(&directory).unwrap();
        authority.issue(&directory, |certificate| {
            let name = rcgen::SanType::DnsName("shop.example.com".try_into().unwrap());
            certificate.subject_alt_names.push(name);
            certificate
                .distinguished_name
                .push(rcgen::DnType::CommonName, "server");
        })
    };
    let authority = Authority::new();
    let identities = [
        issue(&authority, "trusted"),
        issue(&Authority::new(), "untrusted"),
    ];
    let [plain, trusted, untrusted, closed] = [(); 4].map(|()| ports::free());
    let tls_servers = [trusted, untrusted].into_iter().zip(&identities);
    let tls_servers = tls_servers.map(|(port, [certificate, key])| {
        let (certificate, key) = (certificate.display(), key.display());
        format!(
            "server {{ listen 127.0.0.1:{port} ssl; ssl_certificate {certificate}; \
             ssl_certificate_key {key}; {LOCATIONS} }}"
        )
    });
    let locations = LOCATIONS.replace("PADDING", &"x".repeat(2000));
    let _nginx = Nginx::start_with(plain, &tls_servers.collect::<String>(), &locations);
    let silent = Target::start();
    silent.behave(Behaviour::silent());
    let sshd = Sshd::start();
    let [smtp, untrusted_smtp] =
        [(); 2].map(|()| MailServer::start_with(Protection::StartTls, None));
    let [dovecot, untrusted_dovecot] = identities.each_ref().map(Dovecot::start);
    let [dns, other_dns] = ["192.0.2.1", "192.0.2.10"]
        .map(|ip| Dnsmasq::start(&[&format!("host-record=shop.example.com,{ip}")]));
    let (grpc, grpc_tls) = (
        HealthServer::start(None),
        HealthServer::start(Some(&identities[0])),
    );

    let ca_file = root.path().join("ca.pem");
    let smtp_ca = fs::read_to_string(smtp.authority().unwrap()).unwrap();
    fs::write(&ca_file, format!("{}{smtp_ca}", authority.pem())).unwrap();
    let exporter = Exporter::start(MODULES, &ca_file);
    let options = Options::new().args(&["--regions", REGIONS[0]]);
    let up = Up::start(&options.env("SSL_CERT_FILE", ca_file.to_str().unwrap()));

    let server = || dns.address().to_string();
    let mut cases = http_cases([plain, trusted, untrusted, closed], &silent);
    cases.extend([
        ("tcp", address(plain), UP),
        ("tcp", address(closed), DOWN),
        ("tls", address(trusted), UP),
        ("tls", address(untrusted), DOWN),
        ("tls", address(plain), DOWN),
        ("exchange", address(plain), UP),
        ("mismatch", address(plain), DOWN),
        ("patient_ssh", sshd.address(), UP),
        ("ssh", address(plain), DOWN),
        ("smtp", smtp.address(), UP),
        ("smtp", untrusted_smtp.address(), DOWN),
        ("imap", address(dovecot.imap[0]), UP),
        ("imap", address(untrusted_dovecot.imap[0]), DOWN),
        ("pop3s", address(dovecot.pop3[1]), UP),
        ("pop3s", address(dovecot.pop3[0]), DOWN),
        ("a", server(), UP),
        ("a_over_tcp", server(), UP),
        ("a_over_tcp", address(closed), DOWN),
        ("missing", server(), DOWN),
        ("refused", server(), DOWN),
        ("gone", server(), UP),
        ("not_gone", server(), DOWN),
        ("answer", server(), UP),
        ("answer", other_dns.address().to_string(), DOWN),
        ("grpc", address(grpc.port()), UP),
        ("grpc", address(closed), DOWN),
        ("cart", address(grpc.port()), UP),
        ("unknown_service", address(grpc.port()), DOWN),
        ("grpc_tls", address(grpc_tls.port()), UP),
        ("grpc_tls", address(grpc.port()), DOWN),
    ]);
    assert_agreement(&up.cli(), MODULES, &cases, |module, target| {
        background::get(&exporter.probe_url(module, target))
            .unwrap()
            .body
    });
}

/// Runs in network namespaces, where both tools have the permission to send pings.
#[test]
fn imported_ping_monitors_agree_with_the_exporter() {
    let modules = "modules: {icmp: {prober: icmp}, impatient: {prober: icmp, timeout: 500ms}}";
    let directory = TempDir::new().unwrap();
    let network = Network::of(&MACHINES, &directory.path().join("log"));
    let machine = Machine::start(&network, &[]);
    let within = network.enter(MACHINES[0]);
    let exporter = Exporter::start_within(modules, &within);
    let cases = [
        ("icmp", HOST.to_owned(), UP),
        ("impatient", "10.77.0.99".to_owned(), DOWN),
    ];
    assert_agreement(&machine.cli(), modules, &cases, |module, target| {
        let curl = ProcessBuilder::system("curl").args(["-s", &exporter.probe_url(module, target)]);
        let output = curl.within(&within).command().output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    });
}
