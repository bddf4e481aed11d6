use serde_json::json;

use crate::import::Source;
use crate::import::testing::{self, Finished};

const RELABEL: &str = "[{source_labels: [__address__], target_label: __param_target}, \
    {source_labels: [__param_target], target_label: instance}, \
    {target_label: __address__, replacement: 'exporter:9115'}]";
const MODULES: &str = "modules: {http_2xx: {prober: http}, ping: {prober: icmp, timeout: 3s}}";

/// Omits the warning about IPv6, which applies to every hostname in a default module.
fn import(sources: &[Source]) -> Finished {
    let mut finished = testing::finish(super::import(sources).unwrap());
    finished.warnings.retain(|it| !it.contains("prefers IPv6"));
    finished
}

fn import_jobs(prometheus: &str) -> Finished {
    let prometheus = prometheus.replace("RELABEL", RELABEL);
    import(&[testing::source(&prometheus), testing::source(MODULES)])
}

/// Imports a single target, and returns its monitor and the warnings, one on each line.
fn probe(module: &str, target: &str) -> (serde_json::Value, String) {
    let job = format!(
        "scrape_configs: [{{job_name: probes, metrics_path: /probe, params: {{module: [m]}}, \
         static_configs: [{{targets: ['{target}']}}], relabel_configs: {RELABEL}}}]"
    );
    let modules = format!("modules: {{m: {module}}}");
    let finished = import(&[testing::source(&modules), testing::source(&job)]);
    (
        finished.json["monitors"][0].clone(),
        finished.warnings.join("\n"),
    )
}

#[track_caller]
fn exact(module: &str, target: &str) -> serde_json::Value {
    let (monitor, warnings) = probe(module, target);
    assert_eq!(warnings, "");
    monitor
}

#[test]
fn the_exporters_defaults_are_explicit() {
    let monitor = exact("{prober: http}", "example.com/health");
    let http = json!({"url": "http://example.com/health", "expect_status": ["2xx"], "follow_redirects": 10,
        "max_latency": "9s500ms"});
    assert_eq!(monitor["http"], http);
    assert_eq!(monitor["every"], "1m");
    assert_eq!(monitor["timeout"], "9s500ms");
    assert_eq!(monitor["labels"], json!({"job": "probes"}));
}

#[test]
fn a_login_that_looks_like_a_boolean_is_imported() {
    for (login, expected) in [
        ("username: 'off', password: 'off'", json!("off:off")),
        ("username: 'no'", json!("no:")),
        ("password: 'false'", json!(":false")),
        ("username: ''", json!(null)),
    ] {
        let module = format!("{{prober: http, http: {{basic_auth: {{{login}}}}}}}");
        let (monitor, _) = probe(&module, "https://example.com");
        assert_eq!(monitor["http"]["basic"], expected, "{login}");
    }
}

#[test]
fn relabeling_selects_the_module_target_and_labels() {
    let finished = import_jobs(
        r"
global: {scrape_interval: 15s}
scrape_configs:
  - {job_name: node, static_configs: [{targets: ['node.example.com:9100']}]}
  - job_name: combined
    metrics_path: /probe
    static_configs:
      - targets: ['ping|Paris|a.example.com', 'ping|Oslo|b.example.com', 'ping|Paris|a.example.com']
        labels: {__meta_team: web, temporary: x}
    relabel_configs:
      - {source_labels: [__address__], regex: '(\w+)\|.*', target_label: __param_module}
      - {source_labels: [__address__], regex: '.*\|(?P<city>.*)\|.*', target_label: city, replacement: '${city}'}
      - {source_labels: [__address__], regex: '.*\|(.*)', target_label: __param_target}
      - {source_labels: [city], target_label: city, action: lowercase}
      - {source_labels: [city], regex: oslo, action: drop}
      - {regex: __meta_(.+), action: labelmap}
      - {regex: temp.*, action: labeldrop}
      - {source_labels: [__address__], modulus: 4, target_label: __shard, action: hashmod}
      - {source_labels: [__shard], regex: 1, action: keep}
",
    );
    assert_eq!(finished.warnings, [""; 0]);
    let expected = json!([{
        "name": "a.example.com",
        "ping": {"host": "a.example.com", "packets": 1},
        "every": "15s",
        "timeout": "3s",
        "labels": {"city": "paris", "job": "combined", "team": "web"},
    }]);
    assert_eq!(finished.json["monitors"], expected);
}

#[test]
fn the_target_can_be_a_parameter_of_the_job() {
    let finished = import_jobs(
        "scrape_configs: [{job_name: site, metrics_path: /probe, scrape_interval: 5s, \
         params: {target: ['https://192.0.2.1/'], hostname: [shop.example.com]}, \
         static_configs: [{targets: ['exporter:9115']}]}]",
    );
    let monitor = &finished.json["monitors"][0];
    assert_eq!(monitor["http"]["url"], "https://shop.example.com/");
    assert_eq!(monitor["http"]["connect_to"], "192.0.2.1");
    assert_eq!(monitor["timeout"], "4s500ms");
}

#[test]
fn service_discovery_and_unknown_modules_do_not_stop_the_import() {
    let finished = import_jobs(
        "
scrape_configs:
  - {job_name: pods, metrics_path: /probe, kubernetes_sd_configs: [{role: pod}]}
  - {job_name: nodes, kubernetes_sd_configs: [{role: node}]}
  - job_name: sites
    metrics_path: /probe
    relabel_configs: RELABEL
    static_configs:
      - targets: [a.example.com]
      - {targets: ['https://me:hunter2@b.example.com/?key=hunter2'], labels: {__param_module: typo}}
",
    );
    finished.object("monitors", "a.example.com");
    let warnings = finished.warnings.join("\n");
    assert_eq!(finished.warnings.len(), 2, "{warnings}");
    for text in ["job `pods`", "https://b.example.com/", "`typo`"] {
        assert!(warnings.contains(text), "{warnings}");
    }
    assert!(!finished.yaml.contains("hunter2") && !warnings.contains("hunter2"));
}

#[test]
fn target_files_and_config_maps_are_read() {
    let mut targets =
        testing::source(r#"[{"targets": ["a.example.com"], "labels": {"env": "prod"}}]"#);
    targets.name = "copy/sites/a.json".to_owned();
    let config_map = format!("kind: ConfigMap\ndata:\n  blackbox.yml: |\n    {MODULES}\n");
    let prometheus = format!(
        "scrape_configs: [{{job_name: sites, metrics_path: /probe, relabel_configs: {RELABEL}, \
         file_sd_configs: [{{files: ['/etc/prometheus/sites/*.json']}}]}}]"
    );
    let finished = import(&[
        testing::source(&config_map),
        testing::source(&prometheus),
        targets,
    ]);
    assert_eq!(finished.warnings, [""; 0]);
    assert_eq!(
        finished.object("monitors", "a.example.com")["labels"]["env"],
        "prod"
    );
}

#[test]
fn a_missing_file_is_named() {
    let error = |yaml| super::import(&[testing::source(yaml)]).err().unwrap();
    assert!(error(MODULES).contains("specify prometheus.yml"));
    assert!(error("scrape_configs: [{job_name: a}]").contains("blackbox.yml"));
}

#[test]
fn only_a_dollar_sign_in_the_host_is_a_variable() {
    let ping = exact("{prober: icmp}", "$ROUTER");
    assert_eq!(ping["ping"]["host"], "${ROUTER}");
    let http = exact("{prober: http}", "https://example.com/$metadata");
    assert_eq!(http["http"]["url"], "https://example.com/$metadata");
}

#[test]
fn a_nested_variable_default_leaves_no_brace() {
    let host = "${HOST:-${APP}}.example.com";
    let http = exact("{prober: http}", &format!("https://{host}/"));
    assert_eq!(http["http"]["url"], "https://${HOST}.example.com/");
    let grpc = exact("{prober: grpc, grpc: {}}", &format!("{host}:50051"));
    assert_eq!(grpc["grpc"]["address"], "${HOST}.example.com:50051");
}

#[test]
fn a_preferred_ip_version_is_required_unless_the_target_is_an_address() {
    for (prober, preferred, target, ip, warns) in [
        ("http", "ip6", "https://example.com/a", json!(6), true),
        ("tcp", "ip6", "example.com:22", json!(6), true),
        ("icmp", "ip4", "example.com", json!(4), false),
        ("http", "ip6", "http://u:p@192.0.2.1/a", json!(null), false),
        ("tcp", "ip4", "[2001:db8::1]:22", json!(null), false),
    ] {
        let settings = format!("{{preferred_ip_protocol: {preferred}}}");
        let module = format!("{{prober: {prober}, {prober}: {settings}}}");
        let (monitor, warnings) = probe(&module, target);
        let options = &monitor[prober.replace("icmp", "ping")];
        assert!(options.is_object(), "{warnings}");
        assert_eq!(options["ip"], ip, "{module} {target}");
        assert_eq!(!warnings.is_empty(), warns, "{warnings}");
    }
}

#[test]
fn the_default_ip_version_and_http_1_0_are_reported_where_they_can_differ() {
    let modules =
        "modules: {http_2xx: {prober: http, http: {valid_http_versions: [HTTP/1.1, HTTP/2.0]}}}";
    let job = format!(
        "scrape_configs: [{{job_name: a, metrics_path: /probe, relabel_configs: {RELABEL}, \
         static_configs: [{{targets: ['https://a.test', 'http://192.0.2.1', 'https://192.0.2.2']}}]}}]"
    );
    let sources = [modules, job.as_str()].map(testing::source);
    let warnings = testing::finish(super::import(&sources).unwrap()).warnings;
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(
        warnings[0].contains("a.test\": it is up if any address"),
        "{warnings:?}"
    );
    assert!(
        warnings[1].contains("192.0.2.1\": an HTTP/1.0"),
        "{warnings:?}"
    );
}

#[test]
fn a_dns_server_can_be_a_hostname() {
    let module = "{prober: dns, dns: {query_name: example.com, query_type: A, \
        validate_answer_rrs: {fail_if_none_matches_regexp: ['.*']}}}";
    let server = "ns.example.com:5353";
    assert_eq!(exact(module, server)["dns"]["server"], server);
}

#[test]
fn any_three_digit_status_can_be_valid() {
    let module = "{prober: http, http: {valid_status_codes: [200, 999]}}";
    let statuses = &exact(module, "example.com")["http"]["expect_status"];
    assert_eq!(*statuses, json!([200, 999]));
}

#[test]
fn a_grpc_module_without_settings_has_a_warning() {
    let (_, warnings) = probe("{prober: grpc}", "example.com:50051");
    assert!(warnings.contains("only IPv6"), "{warnings}");
}

#[test]
fn credentials_and_proxies_are_converted() {
    let (monitor, warnings) = probe(
        "{prober: http, http: {proxy_url: 'http://proxy.example.com:3128', \
         valid_http_versions: [HTTP/1.1, HTTP/2.0], headers: {Connection: close}, \
         oauth2: {client_id: id, client_secret: secret, token_url: 'https://example.com/token', \
         scopes: [a, b], endpoint_params: {audience: api}}}}",
        "https://api.example.com",
    );
    assert_eq!(warnings.lines().count(), 1, "{warnings}");
    assert!(warnings.contains("proxy is inconclusive"), "{warnings}");
    for (key, value) in [
        ("proxy", "http://proxy.example.com:3128"),
        ("oauth_client", "id:secret"),
        ("oauth_scope", "a b"),
        ("oauth_audience", "api"),
    ] {
        assert_eq!(monitor["http"][key], value);
    }
}

#[test]
fn a_tls_requirement_is_exact_without_redirects() {
    let module = "{prober: http, http: {fail_if_not_ssl: true, follow_redirects: false}}";
    assert_eq!(
        exact(module, "https://example.com")["http"]["follow_redirects"],
        0
    );
    assert!(probe(module, "example.com").1.contains("`fail_if_not_ssl`"));
}

#[test]
fn each_difference_is_a_warning_on_an_imported_monitor() {
    let dns = |more: &str| format!("query_name: example.com, query_type: A, {more}");
    let dialogue = |steps: &str| format!("query_response: [{steps}]");
    let http = [
        ("fail_if_not_ssl: true", "`fail_if_not_ssl`"),
        ("fail_if_ssl: true", "`fail_if_ssl`"),
        ("valid_http_versions: [HTTP/2.0]", "`valid_http_versions`"),
        (
            "valid_http_versions: [HTTP/1.1, HTTP/2]",
            "instead of HTTP/2.0",
        ),
        ("body_size_limit: 1MB", "`body_size_limit`"),
        ("compression: gzip", "`compression`"),
        ("bearer_token_file: token.txt", "token.txt"),
        (
            "basic_auth: {username: a, password_file: password.txt}",
            "password.txt",
        ),
        ("tls_config: {ca_file: ca.pem}", "`tls_ca`"),
        ("tls_config: {min_version: TLS13}", "`min_version`"),
        ("headers: {Host: other.example.com}", "TLS server name"),
        (
            "fail_if_header_matches: [{header: Set-Cookie, regexp: '.*', allow_missing: true}]",
            "Set-Cookie",
        ),
        ("fail_if_body_json_matches_cel: body.error", "_cel`"),
    ];
    let http =
        http.map(|(settings, text)| ("http", settings.to_owned(), "https://example.com", text));
    let server = "example.com:4000";
    let others = [
        ("icmp", "ttl: 5".to_owned(), "example.com", "`ttl`"),
        (
            "tcp",
            "source_ip_address: 192.0.2.1".to_owned(),
            server,
            "`source_ip_address`",
        ),
        (
            "tcp",
            dialogue("{expect: '^v[0-9]+ ready'}"),
            server,
            "` ready` anywhere",
        ),
        (
            "tcp",
            dialogue("{expect: a, send: b}, {expect: c}"),
            server,
            "are not run",
        ),
        (
            "tcp",
            dialogue("{send: a}, {expect: b, starttls: true}"),
            server,
            "`starttls`",
        ),
        ("tcp", dialogue("{expect: '^+OK'}"), server, "never matches"),
        (
            "tcp",
            dialogue("{expect: ^220, send: EHLO a}, {expect: ^250-AUTH}"),
            server,
            "with `^250-AUTH`",
        ),
        (
            "tcp",
            dialogue(r"{expect: '^\+OK', send: PASS hunter2}, {expect: OK}"),
            server,
            "log in",
        ),
        (
            "dns",
            "query_name: example.com".to_owned(),
            "192.0.2.53",
            "ANY",
        ),
        ("dns", dns(""), "ns.example.com", "without a record"),
        (
            "dns",
            dns("valid_rcodes: [NXDOMAIN, NOERROR]"),
            "192.0.2.53",
            "except NOERROR",
        ),
        (
            "dns",
            dns("validate_answer_rrs: {fail_if_matches_regexp: [x]}"),
            "192.0.2.53",
            "not checked",
        ),
        (
            "dns",
            dns("validate_answer_rrs: {fail_if_none_matches_regexp: [192.0.2.1]}"),
            "192.0.2.53",
            "exactly 192.0.2.1",
        ),
    ];
    for (prober, settings, target, text) in http.into_iter().chain(others) {
        let (monitor, warnings) = probe(
            &format!("{{prober: {prober}, {prober}: {{{settings}}}}}"),
            target,
        );
        assert!(monitor.is_object(), "{settings}: {warnings}");
        assert!(
            warnings.contains(text) && warnings.contains(target),
            "{settings}: {warnings}"
        );
        assert!(!warnings.contains("hunter2"), "{warnings}");
    }
}

#[test]
fn dialogues_select_the_check_type() {
    let check = |steps: &str, target| {
        exact(
            &format!("{{prober: tcp, tcp: {{query_response: [{steps}]}}}}"),
            target,
        )
    };
    assert_eq!(
        check(
            r#"{send: "PING\r"}, {expect: '\+PONG', send: QUIT}"#,
            "example.com:6379"
        )["tcp"],
        json!({"address": "example.com:6379", "send": r"PING\r\n", "expect": "+PONG"})
    );
    assert_eq!(
        check("{expect: ^SSH-2.0-}", "example.com:22")["ssh"]["expect"],
        "SSH-2.0-"
    );
    assert!(check("{expect: ^220}", "example.com:25")["smtp"].is_object());
    let stls = r"{expect: '^\+OK', send: STLS}, {expect: '^\+OK', starttls: true}";
    assert_eq!(check(stls, "example.com:1110")["pop3"]["starttls"], true);
}

#[test]
fn a_module_with_different_definitions_causes_a_warning_on_its_targets() {
    let other = "modules: {http_2xx: {prober: http}, ping: {prober: icmp}}";
    let job = format!(
        "scrape_configs: [{{job_name: a, metrics_path: /probe, relabel_configs: {RELABEL}, \
         static_configs: [{{targets: [a.example.com]}}, \
         {{targets: [b.example.com], labels: {{__param_module: ping}}}}]}}]"
    );
    let warnings = import(&[MODULES, other, job.as_str()].map(testing::source)).warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("b.example.com\": several files"));
}

#[test]
fn a_pattern_without_a_directory_matches_target_files_in_any_directory() {
    let mut targets = testing::source(r#"[{"targets": ["a.example.com"]}]"#);
    targets.name = "copy/a.json".to_owned();
    let job = format!(
        "scrape_configs: [{{job_name: a, metrics_path: /probe, relabel_configs: {RELABEL}, \
         file_sd_configs: [{{files: ['*.json']}}]}}]"
    );
    let finished = import(&[testing::source(MODULES), testing::source(&job), targets]);
    finished.object("monitors", "a.example.com");
}
