//! Assertions that an import cannot convert, or could change.

use serde_json::{Value, json};
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{docs, wait};

use super::import;
use crate::fixture::WAIT_TIMEOUT;

const URL: &str = "https://shop.invalid/";
const FILTER: &str = "parts[name='API'].status";

fn kuma(mut monitor: Value) -> String {
    let defaults = json!({"name": "shop", "url": URL, "hostname": "shop.invalid", "interval": 60});
    for (key, value) in defaults.as_object().unwrap() {
        monitor
            .as_object_mut()
            .unwrap()
            .entry(key)
            .or_insert(value.clone());
    }
    let backup = json!({"version": "1.23.0", "monitorList": [monitor]}).to_string();
    import("uptime-kuma", &[("backup.json", &backup)]).yaml
}

fn gatus(url: &str, condition: &str) -> String {
    let config = json!({"endpoints": [{"name": "shop", "url": url, "conditions": [condition]}]});
    import("gatus", &[("config.yaml", &config.to_string())]).yaml
}

fn blackbox(prober: &str, settings: Value) -> String {
    let target = if prober == "http" {
        URL
    } else {
        "shop.invalid:7"
    };
    let modules = json!({"modules": {"m": {"prober": prober, prober: settings}}});
    let prometheus = json!({"scrape_configs": [{
        "job_name": "probes", "metrics_path": "/probe", "params": {"module": ["m"]},
        "static_configs": [{"targets": [target]}],
        "relabel_configs": [
            {"source_labels": ["__address__"], "target_label": "__param_target"},
            {"target_label": "__address__", "replacement": "127.0.0.1:9115"},
        ],
    }]});
    let (modules, prometheus) = (modules.to_string(), prometheus.to_string());
    import(
        "blackbox",
        &[("blackbox.yml", &modules), ("prometheus.yml", &prometheus)],
    )
    .yaml
}

fn of_kuma() -> Vec<(String, &'static str)> {
    let conditions = json!([
        {"variable": "result", "operator": "lt", "value": "5", "andOr": "and"},
        {"andOr": "or", "children": [{"variable": "result", "operator": "equals", "value": "x"}]},
    ]);
    let described = r#"result lt "5" or (result equals "x")"#;
    let database = |query| {
        json!({"type": "postgres", "databaseConnectionString": "postgres://u:p@shop.invalid/db",
            "databaseQuery": query, "conditions": conditions})
    };
    let monitors = [
        (
            json!({"type": "json-query", "jsonPath": FILTER, "expectedValue": "ok"}),
            "parts[name='API'].status == ok",
        ),
        (
            json!({"type": "json-query", "jsonPath": "$sum(a)\n< ${n}", "expectedValue": "true"}),
            "$sum(a) < $${n} == true",
        ),
        (json!({"type": "dns", "conditions": conditions}), described),
        (database("SELECT 1"), described),
        (
            database("CALL health()"),
            r#"CALL health() result lt "5" or (result equals "x")"#,
        ),
        (
            json!({"type": "mqtt", "mqttTopic": "t", "conditions": conditions}),
            described,
        ),
        (
            json!({"type": "mqtt", "mqttTopic": "t", "mqttCheckType": "json-query", "jsonPath": "a", "expectedValue": "1"}),
            "a == 1",
        ),
        (
            json!({"type": "keyword", "authMethod": "ntlm", "keyword": "Error", "invertKeyword": true}),
            "not contains Error",
        ),
        (
            json!({"type": "port", "port": 443, "expectedTlsAlert": "certificate_required"}),
            "TLS alert certificate_required",
        ),
    ];
    monitors.map(|(monitor, text)| (kuma(monitor), text)).into()
}

fn of_gatus() -> Vec<(String, &'static str)> {
    let conditions = [
        "[BODY].a[*] == ok",
        "[IP] == 192.0.2.1",
        "[STATUS]==200",
        "[BODY].a == [BODY].b",
        "[STATUS] == 200 || [BODY] == ok",
    ];
    let mut all = Vec::from(conditions.map(|it| (gatus(URL, it), it)));
    let ssh = json!({"endpoints": [{"name": "shop", "url": "ssh://shop.invalid", "ssh": {"username": "a"}, "conditions": ["[STATUS] == 0"]}]});
    let text = "the SSH login and the exit code of its command";
    all.push((
        import("gatus", &[("config.yaml", &ssh.to_string())]).yaml,
        text,
    ));
    let step = json!({"name": "a", "url": URL, "conditions": [conditions[0], "[BODY] == pat(*[CONTEXT].id*)"]});
    let suite = json!({"suites": [{"name": "shop", "endpoints": [step]}]}).to_string();
    let text = "step 1 (a): [BODY].a[*] == ok; step 1 (a): [BODY] == pat(*[CONTEXT].id*)";
    all.push((import("gatus", &[("config.yaml", &suite)]).yaml, text));
    all
}

fn of_blackbox() -> Vec<(String, &'static str)> {
    let dns = |key: &str, regex| json!({"query_name": "a.invalid", "query_type": "A", "validate_answer_rrs": {key: [regex]}});
    let modules = [
        (
            "tcp",
            json!({"query_response": [{"expect": "^status: (ok|fine)"}]}),
            "expect: ^status: (ok|fine)",
        ),
        (
            "tcp",
            json!({"query_response": [{"expect": "^220 ([^ ]+) ESMTP (.+)$"}, {"send": "EHLO a"}, {"send": "RCPT TO:<a>"}, {"expect": "^250"}]}),
            "the replies to the other commands of query_response",
        ),
        (
            "http",
            json!({"fail_if_body_matches_regexp": ["[a"]}),
            "fail_if_body_matches_regexp: [a",
        ),
        (
            "http",
            json!({"fail_if_header_matches": [{"header": "X-A", "regexp": "b+"}]}),
            "fail_if_header_matches: X-A: b+",
        ),
        (
            "http",
            json!({"fail_if_body_json_matches_cel": "body.a > 1"}),
            "fail_if_body_json_matches_cel: body.a > 1",
        ),
        (
            "dns",
            dns("fail_if_matches_regexp", "127.*"),
            "validate_answer_rrs.fail_if_matches_regexp: 127.*",
        ),
        (
            "tcp",
            json!({"query_response": [{"expect": "[a-c]+"}]}),
            "expect: [a-c]+",
        ),
        (
            "tcp",
            json!({"query_response": [{"expect": "hi"}, {"send": "a"}, {"expect": "ok"}]}),
            "expect: ok",
        ),
    ];
    modules
        .map(|(prober, settings, text)| (blackbox(prober, settings), text))
        .into()
}

#[test]
fn a_dropped_assertion_keeps_its_text_and_blocks_the_whole_file() {
    let up = Up::start(&Options::coordinator());
    let (cli, file) = (up.cli(), up.directory().join("imported.yaml"));
    ok(&cli, "region add eu");
    let before = ok(&cli, "export");
    let site = format!("sites: [{{name: shop, url: '{URL}', __dangerous__body_degraded: slow}}]");
    let upptime = (
        import("upptime", &[(".upptimerc.yml", &site)]).yaml,
        "__dangerous__body_degraded: slow",
    );
    let table = [("list.csv", "URL,Keyword\ntcp://shop.invalid:7,hello\n")];
    let list = (import("list", &table).yaml, "keyword: hello");
    let all = [of_kuma(), of_gatus(), of_blackbox(), vec![upptime, list]].concat();
    for (yaml, text) in &all {
        let parsed: Value = serde_saphyr::from_str(yaml).unwrap();
        assert_eq!(parsed["monitors"][0]["unconverted"], *text, "{yaml}");
        std::fs::write(&file, yaml).unwrap();
        for command in ["diff", "apply"] {
            let error = fails(&cli, &format!("{command} -f imported.yaml"), 1);
            assert!(
                error.contains("the import could not convert this assertion"),
                "{error}"
            );
        }
    }
    assert_eq!(ok(&cli, "export"), before);
    for (yaml, _) in &all {
        let kept = yaml
            .lines()
            .filter(|it| !it.trim_start().starts_with("unconverted:"));
        std::fs::write(&file, Vec::from_iter(kept).join("\n")).unwrap();
        ok(&cli, "apply -f imported.yaml");
    }
}

#[test]
fn the_equivalent_of_the_guide_and_a_quoted_key_detect_their_outages() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let cli = up.cli();
    let monitor = json!({"type": "json-query", "url": target.url(), "jsonPath": FILTER, "expectedValue": "ok"});
    let guide = docs::page("getting-started/migrating.md");
    let equivalent = guide
        .split('`')
        .find(|it| it.starts_with("json: ['$.parts"))
        .unwrap();
    let imported =
        kuma(monitor).replace("    http:\n", &format!("    http:\n      {equivalent}\n"));
    let (resolved, _) = imported.split_once("    unconverted:").unwrap();
    for yaml in [
        resolved,
        &gatus(&target.url(), r#"[BODY].status["core.db"] == ok"#),
    ] {
        std::fs::write(up.directory().join("imported.yaml"), yaml).unwrap();
        ok(&cli, "apply -f imported.yaml");
        ok(
            &cli,
            "monitor edit shop --every 2s --timeout 2s --max-latency 2s --down-after 0s",
        );
        for (state, status) in [("ok", "up"), ("failed", "down"), ("ok", "up")] {
            let parts = json!([{"name": "Web", "status": "ok"}, {"name": "API", "status": state}]);
            let body = json!({"parts": parts, "status": {"core.db": state}});
            target.behave(Behaviour::body(&body.to_string()));
            wait::until_true(status, WAIT_TIMEOUT, || {
                cli.json(&["monitor", "show", "shop"])["status"] == status
            });
        }
    }
}

#[test]
fn a_keyword_with_ambiguous_quotes_is_skipped() {
    let rows = [
        (r#" "Fatal error""#, None),
        (r#" "Sorry, closed""#, None),
        (r#""ok":false"#, None),
        (r#" "status":"ok""#, None),
        (r#""""ok""""#, Some(r#""ok""#)),
        (r#"{"status":"ok"}"#, Some(r#"{"status":"ok"}"#)),
        (r#""Sorry, closed""#, Some("Sorry, closed")),
        (r#"" ok ""#, Some(" ok ")),
        (r#" 5" disk"#, Some(r#"5" disk"#)),
    ];
    for (cell, keyword) in rows {
        let table =
            format!("Name,URL,Keyword,Description\r\nblog,{URL}blog\r\nshop,{URL},{cell}\r\n");
        let imported = import("list", &[("list.csv", &table)]);
        let parsed: Value = serde_saphyr::from_str(&imported.yaml).unwrap();
        assert_eq!(
            parsed["monitors"][1]["http"]["contains"].as_str(),
            keyword,
            "{cell}"
        );
        let is_skipped = imported
            .stderr
            .contains("line 3: its keyword has ambiguous quotes");
        assert_eq!(is_skipped, keyword.is_none(), "{}", imported.stderr);
    }
}

#[test]
fn the_protocol_of_a_mail_port_is_exact_or_has_a_warning() {
    for (port, check_type, is_assumed) in [
        (143, "imap", false),
        (587, "smtp", false),
        (1143, "smtp", true),
    ] {
        let yaml = gatus(
            &format!("starttls://shop.invalid:{port}"),
            "[CONNECTED] == true",
        );
        assert!(yaml.contains(&format!("    {check_type}:")), "{yaml}");
        assert_eq!(
            yaml.contains("change the type to `imap`"),
            is_assumed,
            "{yaml}"
        );
    }
    for (security, has_warning) in [("secure", true), ("starttls", true), ("nostarttls", false)] {
        let yaml = kuma(
            json!({"type": "port", "port": 143, "smtpSecurity": security, "expiryNotification": true}),
        );
        assert_eq!(yaml.contains("Uptime Kuma 2.5.10"), has_warning, "{yaml}");
    }
}
