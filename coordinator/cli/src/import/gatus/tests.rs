mod suites;

use serde_json::{Value, json};

use crate::import::testing::{self, Finished};

fn import_all(files: &[&str]) -> Finished {
    let sources: Vec<_> = files.iter().map(|yaml| testing::source(yaml)).collect();
    testing::finish(super::import(&sources).unwrap())
}

fn import(yaml: &str) -> Finished {
    import_all(&[yaml])
}

/// Imports one endpoint named `a`, given as the entries of a flow map.
fn endpoint(entries: &str) -> (Value, Vec<String>) {
    let finished = import(&format!("endpoints: [{{name: a, {entries}}}]"));
    (finished.object("monitors", "a").clone(), finished.warnings)
}

fn http(conditions: &[&str]) -> (Value, Vec<String>) {
    let conditions = json!([conditions, &["[CONNECTED] == true"]].concat());
    let (monitor, warnings) = endpoint(&format!("url: 'https://a.test', conditions: {conditions}"));
    (monitor["http"].clone(), warnings)
}

#[track_caller]
fn assert_warnings(warnings: &[String], parts: &[&str]) {
    assert_eq!(warnings.len(), parts.len(), "{warnings:#?}");
    for part in parts {
        let found = warnings.iter().any(|warning| warning.contains(part));
        assert!(found, "{part}: {warnings:#?}");
    }
}

#[test]
fn the_defaults_of_gatus_are_explicit_and_misplaced_keys_have_no_effect() {
    let (monitor, warnings) = endpoint(
        "url: 'https://a.test/', insecure: true, timeout: 1s, conditions: ['[CONNECTED] == true']",
    );
    let expected = json!({
        "name": "a", "every": "1m", "timeout": "10s", "down_after": "2m", "successes": 2,
        "http": {
            "url": "https://a.test/", "expect_status": ["100-999"], "follow_redirects": 20,
            "cert_warn": "0s",
        },
    });
    assert_eq!(monitor, expected);
    assert_warnings(&warnings, &[]);
}

#[test]
fn conditions_with_an_equivalent_produce_no_warning() {
    let status = "expect_status";
    let cases: &[(&[&str], &str, Value)] = &[
        (&["204 == [status]"], status, json!([204])),
        (&["[STATUS] == any(200, 429)"], status, json!([200, 429])),
        (
            &["199 < [STATUS]", "[STATUS] <= 204", "[STATUS] != 200"],
            status,
            json!(["201-204"]),
        ),
        (
            &["[STATUS] != any(100, 500)"],
            status,
            json!(["101-499", "501-999"]),
        ),
        (&["len([BODY]) == 0"], "matches", json!([r"^(\[\s*\])?$"])),
        (&["[STATUS] == pat(4*)"], status, json!(["4xx"])),
        (&["[STATUS] == 999"], status, json!([999])),
        (&["[STATUS] >= 900"], status, json!(["900-999"])),
        (
            &["[BODY].n != null"],
            "not_matches",
            json!([r#""n"\s*:\s*"null""#]),
        ),
        (
            &["[BODY].v == 1.10"],
            "json",
            json!([r#"$.v matches "^1\\.10$""#]),
        ),
        (&["[BODY].e == []"], "json", json!([r#"$.e in [[], "[]"]"#])),
        (&["[STATUS] == $CODE"], status, json!(["${CODE}"])),
        (
            &["[RESPONSE_TIME] < 1000", "[RESPONSE_TIME] < 2s"],
            "max_latency",
            json!("1s"),
        ),
        (
            &["[CERTIFICATE_EXPIRATION] > 12h"],
            "cert_min_validity",
            json!("12h"),
        ),
        (
            &["[CERTIFICATE_EXPIRATION] > 0"],
            "cert_min_validity",
            json!("1m"),
        ),
        (&["[BODY] == a.b"], "matches", json!([r"^\s*a\.b\s*$"])),
        (
            &["[BODY] != any(a, b)"],
            "not_matches",
            json!([r"^\s*(a|b)\s*$"]),
        ),
        (&["[BODY] == pat(*a && b*)"], "contains", json!(["a && b"])),
        (
            &["[BODY] != pat(*$WORD*)"],
            "not_contains",
            json!(["${WORD}"]),
        ),
        (
            &["[BODY] == pat(a*b?)"],
            "matches",
            json!([r"(?s)^\s*a.*b.\s*$"]),
        ),
        (
            &["[BODY].a-b[0] == up"],
            "json",
            json!([r#"$['a-b'][0] == "up""#]),
        ),
        (&["[BODY].n > 5"], "json", json!(["$.n >= 6"])),
        (
            &["len([BODY].items) >= 1"],
            "json",
            json!(["$.items length >= 1"]),
        ),
        (
            &["[BODY].v == pat(v2*)"],
            "json",
            json!([r#"$.v matches "(?s)^v2.*$""#]),
        ),
        (&["has([BODY].id) == true"], "json", json!(["$.id != null"])),
    ];
    for (conditions, key, expected) in cases {
        let (http, warnings) = http(conditions);
        assert_eq!(&http[key], expected, "{conditions:?}");
        assert_warnings(&warnings, &[]);
    }
}

#[test]
fn conditions_whose_verdict_can_differ_produce_a_warning() {
    let cases = [
        ("[STATUS] >= 200 && [STATUS] < 300", "`&&`"),
        ("[STATUS] == 200 || [STATUS] == 404", "`||`"),
        ("[STATUS]==200", "requires spaces"),
        ("[BODY] contains OK", "condition 1 is not checked"),
        ("[STATUS] == 1000", "always down"),
        ("[RESPONSE_TIME] < 300", "read the body"),
        ("len([BODY].items) >= 2", "members of an object"),
        ("[BODY].code == pat(2*)", "is a string"),
        ("[BODY].ok == pat(t*)", "is a string"),
        ("[BODY].roles == pat(*admin*)", "is a string"),
        ("[STATUS] == ${CODE:-200}", "its default"),
        ("[IP] == 192.0.2.1", "`[IP] == 192.0.2.1` is not checked"),
        ("[RESPONSE_TIME] > 5", "is not checked"),
        ("[CERTIFICATE_EXPIRATION] > 7d", "now enforced"),
        ("[BODY].queue < 10", "is missing"),
        ("[BODY].key != hunter2", "is missing"),
        ("has([BODY].error) == false", "is null"),
        ("[BODY].n == any(5.0, 6)", "by value"),
        ("[BODY].load > 0.5", "fractions"),
        ("[BODY].key != pat(hunter2*)", "is not checked"),
    ];
    for (condition, part) in cases {
        let (_, warnings) = http(&[condition]);
        assert_warnings(&warnings, &[part]);
        assert!(!warnings[0].contains("hunter2"), "{warnings:?}");
    }
}

#[test]
fn conditions_that_pass_without_a_response_produce_a_warning() {
    for (conditions, warns) in [
        ("'[STATUS] < 500'", true),
        ("'[STATUS] == any(0, 200)'", true),
        ("'[RESPONSE_TIME] < 2000', '[BODY] != pat(*error*)'", true),
        ("'[STATUS] < 500', '[CONNECTED] == true'", false),
        ("'[STATUS] < 500', '[BODY].status == ok'", false),
        ("'[STATUS] < 500', 'has([BODY].id) == true'", false),
        ("'[STATUS] < 500', '[CERTIFICATE_EXPIRATION] > 12h'", false),
    ] {
        let (_, warnings) = endpoint(&format!(
            "url: 'https://a.test', conditions: [{conditions}]"
        ));
        assert_warnings(&warnings, if warns { &["does not respond"] } else { &[] });
    }
}

#[test]
fn credentials_that_a_redirect_can_drop_produce_a_warning() {
    for (entries, warns) in [
        ("url: 'https://api.a.test', headers: {X-Api-Key: k}", true),
        ("url: 'https://a.co.uk', headers: {Authorization: k}", true),
        ("url: 'https://me:secret@a.test'", true),
        (
            "url: 'https://api.a.test', headers: {Authorization: k}",
            false,
        ),
        ("url: 'https://a.test', headers: {Accept: k}", false),
        (
            "url: 'https://me:secret@a.test', client: {ignore-redirect: true}",
            false,
        ),
    ] {
        let (_, warnings) = endpoint(&format!("{entries}, conditions: ['[STATUS] == 200']"));
        assert_warnings(&warnings, if warns { &["final URL"] } else { &[] });
    }
}

#[test]
fn each_scheme_selects_a_check_type() {
    let cases = [
        (
            "'tcp://h:1', client: {network: ip6}",
            "tcp",
            json!({"address": "h:1"}),
        ),
        (
            "'tcp://${A:-${B}}.test:1'",
            "tcp",
            json!({"address": "${A}.test:1"}),
        ),
        (
            "'tls://h:1'",
            "tls",
            json!({"address": "h:1", "cert_warn": "0s"}),
        ),
        ("'ssh://h'", "ssh", json!({"address": "h:22"})),
        (
            "'icmp://h', client: {network: ip6}",
            "ping",
            json!({"host": "h", "packets": 1, "ip": 6}),
        ),
        ("'ws://h/feed'", "ws", json!({"url": "ws://h/feed"})),
        (
            r#"'udp://h:1', body: "a\n""#,
            "udp",
            json!({"address": "h:1", "send": r"a\n"}),
        ),
        (
            "'grpcs://h:1'",
            "grpc",
            json!({"address": "h:1", "over_tls": true, "cert_warn": "0s"}),
        ),
        (
            "'starttls://h:25'",
            "smtp",
            json!({"address": "h:25", "starttls": true, "cert_warn": "0s"}),
        ),
    ];
    for (url, check_type, expected) in cases {
        let (monitor, warnings) =
            endpoint(&format!("url: {url}, conditions: ['[CONNECTED] == true']"));
        assert_eq!(monitor[check_type], expected, "{url}");
        let parts: &[&str] = match check_type {
            "ws" => &["does not wait"],
            "grpc" => &["SERVING"],
            _ => &[],
        };
        assert_warnings(&warnings, parts);
    }
}

#[test]
fn a_dns_endpoint_queries_its_url_and_warns_unless_it_requires_a_record() {
    let dns = "url: ns.test, dns: {query-name: a.test, query-type: A}";
    let (monitor, warnings) = endpoint(&format!("{dns}, conditions: ['[BODY] == 192.0.2.2']"));
    let expected =
        json!({"name": "a.test", "record": "A", "server": "ns.test", "answer": ["192.0.2.2"]});
    assert_eq!(monitor["dns"], expected);
    assert_eq!(monitor["timeout"], "2s");
    assert_warnings(&warnings, &["several records"]);
    let alias = dns.replace("type: A", "type: CNAME");
    let (_, warnings) = endpoint(&format!("{alias}, conditions: ['[BODY] == b.test.']"));
    assert_warnings(&warnings, &[]);
    let (_, warnings) = endpoint(&format!("{dns}, conditions: ['[DNS_RCODE] == NOERROR']"));
    assert_warnings(&warnings, &["without records"]);
}

#[test]
fn requests_and_client_settings_are_kept() {
    let (monitor, warnings) = endpoint(
        r#"url: 'http://a.test/', method: post, graphql: true, body: '{ a(b: "$$c") }',
        headers: {Authorization: old, X-Key: $KEY, Connection: close}, conditions: ['[STATUS] == 200'],
        client: {ignore-redirect: true, dns-resolver: 'tcp://192.0.2.1:53', oauth2:
          {token-url: 'https://id.test/', client-id: me, client-secret: $SECRET, scopes: [x, z]}}"#,
    );
    let expected = json!({
        "url": "http://a.test/", "method": "POST", "body": r#"{"query":"{ a(b: \"$c\") }"}"#,
        "header": {"X-Key": "${KEY}", "Content-Type": "application/json"},
        "expect_status": [200], "follow_redirects": 0, "resolver": "tcp://192.0.2.1:53",
        "oauth_token_url": "https://id.test/", "oauth_client": "me:${SECRET}", "oauth_scope": "x z",
    });
    assert_eq!(monitor["http"], expected);
    assert_warnings(&warnings, &[]);
}

#[test]
fn domain_expiry_becomes_a_monitor_of_the_registered_domain() {
    let finished = import(
        "endpoints:
        - {name: a, url: 'https://www.example.co.uk/x', conditions: ['[DOMAIN_EXPIRATION] > 12h']}
        - name: b
          url: https://example.de
          conditions: ['[STATUS] == 200', '[DOMAIN_EXPIRATION] > 12h']",
    );
    let expected = json!({"name": "example.co.uk", "min_validity": "12h", "expiry_warn": "0s"});
    assert_eq!(finished.object("monitors", "a")["domain"], expected);
    assert!(finished.object("monitors", "b")["http"].is_object());
    assert!(finished.object("monitors", "b domain")["domain"].is_object());
    assert_warnings(&finished.warnings, &["RDAP"]);
}

#[test]
fn overrides_replace_the_default_channel_and_default_alert_adds_none() {
    let finished = import(
        "
alerting:
  ntfy:
    topic: all
    token: $TOKEN
    default-alert: {failure-threshold: 5, description: Call us}
    overrides: [{group: db, topic: db}]
  zulip: {domain: chat.test}
x: &x {url: 'tcp://h:1', conditions: ['[CONNECTED] == true']}
endpoints:
  - {<<: *x, name: plain, alerts: [{type: ntfy}]}
  - {<<: *x, name: grouped, group: db, alerts: [{type: ntfy}]}
  - {<<: *x, name: own, group: db, alerts: [{type: ntfy, provider-override: {topic: own}}]}
  - {<<: *x, name: quiet, alerts: [{type: ntfy, enabled: false}]}
  - {<<: *x, name: mixed, alerts: [{type: ntfy, minimum-reminder-interval: 1h}, {type: zulip}]}
",
    );
    for (monitor, channel, topic) in [
        ("plain", "ntfy", "all"),
        ("grouped", "ntfy db", "db"),
        ("own", "ntfy own", "own"),
    ] {
        let monitor = finished.object("monitors", monitor);
        assert_eq!(monitor["notify"], json!([channel]));
        assert_eq!(monitor["down_after"], "4m");
        assert_eq!(monitor["description"], "Call us");
        let url = format!("https://:${{TOKEN}}@ntfy.sh/{topic}");
        assert_eq!(finished.object("channels", channel)["ntfy"]["url"], url);
    }
    assert!(finished.object("monitors", "quiet")["notify"].is_null());
    assert_eq!(finished.object("routes", "ntfy reminders")["remind"], "1h");
    let mut warnings = finished.warnings;
    warnings.retain(|it| it.starts_with("monitor"));
    assert!(warnings.iter().all(|it| it.contains("mixed")));
    assert_warnings(&warnings, &["is 3 instead of 5", "doubles", "zulip"]);
}

#[test]
fn every_supported_provider_becomes_a_valid_channel() {
    let finished = import(
        "
alerting:
  slack: {webhook-url: $A}
  ntfy: {url: $SERVER, topic: a, token: $Q}
  discord: {webhook-url: $B}
  teams-workflows: {webhook-url: $C}
  googlechat: {webhook-url: $D}
  pagerduty: {integration-key: $E}
  opsgenie: {api-key: $F}
  telegram: {token: $G, id: -100, topic-id: 7}
  gotify: {server-url: 'https://g.test', token: $H}
  homeassistant: {url: 'https://h.test', token: $I}
  matrix: {access-token: $J, internal-room-id: '!a:m.test'}
  pushover: {application-token: $K, user-key: $L}
  twilio: {sid: $M, token: $N, from: '+15550000001', to: '+15550000002'}
  signal: {api-url: 'http://s.test/v2/send', number: '+15550000001', recipients: [$O, $P]}
  email: {to: 'a@example.com, b@example.com'}
  custom: {url: 'https://c.test', method: POST, body: '[ENDPOINT_NAME] failed'}
endpoints: [{name: a, url: 'tcp://h:1', conditions: ['[CONNECTED] == true']}]
",
    );
    assert_warnings(&finished.warnings, &["NTFY_HOST"]);
    assert_eq!(finished.json["channels"].as_array().unwrap().len(), 17);
    let recipients = &finished.object("channels", "email")["email"]["to"];
    assert_eq!(recipients, &json!(["a@example.com", "b@example.com"]));
}

#[test]
fn the_custom_provider_receives_every_page_and_its_resolution() {
    let finished = import(
        r#"
alerting:
  custom:
    url: https://c.test
    method: POST
    body: '{"text": "[ALERT_TRIGGERED_OR_RESOLVED] [ENDPOINT_NAME] [ALERT_DESCRIPTION]"}'
endpoints: [{name: web, url: 'tcp://h:1', conditions: ['[CONNECTED] == true'], alerts: [{type: custom}]}]
"#,
    );
    assert!(
        finished
            .notes
            .concat()
            .contains("also receives system incidents")
    );
    let text = |event: &str| {
        let sent = testing::render(finished.object("channels", "custom"), event)?;
        let sent: Value = serde_json::from_str(&sent).unwrap();
        sent["text"].as_str().map(str::to_owned)
    };
    for event in testing::PAGES {
        let sent = text(event).unwrap_or_default();
        match event.starts_with("system.") {
            true => assert!(
                sent.starts_with("TRIGGERED Vigilmon ") && sent.contains(": home has no agent"),
                "{event}: {sent}"
            ),
            false => assert_eq!(sent, "TRIGGERED web ", "{event}"),
        }
    }
    for event in ["incident.resolved resolved", "system.resolved resolved"] {
        assert!(text(event).unwrap().starts_with("RESOLVED "), "{event}");
    }
    assert!(
        text("test none")
            .unwrap()
            .starts_with("RESOLVED Vigilmon test ")
    );
    assert_eq!(testing::MINOR_UPDATES.map(text), [const { None }; 4]);
    assert_eq!(text("monitor.degraded opened"), None);
}

#[test]
fn heartbeats_windows_and_the_page_are_imported() {
    let yaml = "
ui: {title: Shop}
maintenance: {start: 23:05, duration: 90m, timezone: Asia/Tokyo, every: [Friday, Sunday]}
x: &x
  url: tcp://h:1
  conditions: ['[CONNECTED] == false']
  maintenance-windows: [{start: '04:00', duration: 1h}]
endpoints: [{<<: *x, name: a, group: db}, {<<: *x, name: b, enabled: false}]
external-endpoints: [{name: job, token: hunter2, heartbeat: {interval: 2h}}]
suites: [{name: checkout}]
";
    let finished = import(yaml);
    let global = json!({
        "name": "Maintenance", "cron": "5 23 * * fri,sun", "for": "1h30m", "tz": "Asia/Tokyo",
    });
    assert_eq!(finished.object("maintenance", "Maintenance"), &global);
    let shared = finished.object("maintenance", "Maintenance at 04.00");
    assert_eq!(shared["monitor"], json!(["a", "b"]));
    assert_eq!(finished.object("monitors", "a")["invert"], true);
    assert_eq!(finished.object("monitors", "b")["paused"], true);
    assert_eq!(finished.object("heartbeats", "job")["every"], "2h");
    let page = finished.object("status_pages", "status");
    assert_eq!(page["monitors"], json!(["db/a", "job"]));
    assert_warnings(&finished.warnings, &["ping URL", "checkout"]);

    let private = import_all(&[yaml, "security: {basic: {username: me}}"]);
    assert!(private.json["status_pages"].is_null());
}

#[test]
fn directories_config_maps_and_helm_values_are_merged() {
    let entry = |name: &str| {
        format!("endpoints: [{{name: {name}, url: 'tcp://h:1', alerts: [{{type: slack}}]}}]")
    };
    let finished = import_all(&[
        &entry("file"),
        "alerting: {slack: {webhook-url: $URL}}",
        &format!("kind: ConfigMap\ndata:\n  a.yaml: |\n    {}", entry("map")),
        "kind: ServiceMonitor\nspec: {endpoints: [{port: http}]}",
        &format!("gatus:\n  config:\n    {}", entry("helm")),
    ]);
    assert_eq!(finished.json["monitors"].as_array().unwrap().len(), 3);
    for name in ["file", "map", "helm"] {
        assert_eq!(
            finished.object("monitors", name)["notify"],
            json!(["slack"])
        );
    }
    let other = testing::source("alerting: {alertmanagers: []}\nscrape_configs: []");
    assert!(super::import(&[other]).is_err());
}

#[test]
fn settings_without_an_equivalent_produce_a_warning_on_an_imported_monitor() {
    let http = "url: 'https://a.test', conditions: ['[STATUS] == 200']";
    for (entries, part) in [
        ("url: 'https://a.test'".to_owned(), "no `conditions`"),
        (http.replace("a.test", "a.test/${APP,,}"), "literal `${`"),
        (format!("{http}, headers: {{Upgrade: websocket}}"), "`ws`"),
        (format!("{http}, enabled: '${{ON:-true}}'"), "its default"),
        (
            format!(
                "{http}, client: {{tls: {{certificate-file: a.crt, private-key-file: a.key}}}}"
            ),
            "a.key",
        ),
        (
            "url: 'grpc://h:1', conditions: ['[BODY].status == UNKNOWN']".to_owned(),
            "SERVING",
        ),
    ] {
        assert_warnings(&endpoint(&entries).1, &[part]);
    }
}

#[test]
fn the_certificate_of_an_http_url_is_checked_after_its_redirects() {
    let entries = "url: 'http://a.test', conditions: ['[CERTIFICATE_EXPIRATION] > 12h']";
    let (monitor, warnings) = endpoint(entries);
    assert_eq!(monitor["http"]["cert_min_validity"], "12h");
    assert_warnings(&warnings, &[]);
    let (_, warnings) = endpoint(&format!("{entries}, client: {{ignore-redirect: true}}"));
    assert_warnings(&warnings, &["does not use TLS"]);
}

#[test]
fn thresholds_labels_and_descriptions_keep_their_variables() {
    let finished = import(
        "
alerting:
  slack:
    webhook-url: $URL
    default-alert: {success-threshold: $SUCCESSES, description: See $WIKI}
    overrides: [{group: db, webhook-url: $DB_URL}]
x: &x {url: 'tcp://h:1', conditions: ['[CONNECTED] == true'], alerts: [{type: slack}]}
endpoints:
  - {<<: *x, name: a, group: web, extra-labels: {stage: $STAGE}}
  - {<<: *x, name: b, group: $GROUP}
",
    );
    let monitor = finished.object("monitors", "a");
    assert_eq!(monitor["successes"], "${SUCCESSES}");
    assert_eq!(monitor["description"], "See ${WIKI}");
    assert_eq!(
        monitor["labels"],
        json!({"group": "web", "stage": "${STAGE}"})
    );
    assert_warnings(&finished.warnings, &["\"b\": its group is a variable"]);
}

#[test]
fn alerts_survive_an_unusable_webhook_url_and_a_variable_in_enabled() {
    let finished = import(
        "
alerting: {discord: {webhook-url: REPLACED_AT_DEPLOYMENT}, slack: {webhook-url: ''}}
x: &x {url: 'tcp://h:1', conditions: ['[CONNECTED] == true']}
endpoints:
  - {<<: *x, name: a, alerts: [{type: discord}, {type: slack}]}
  - {<<: *x, name: b, alerts: [{type: discord, enabled: $on}]}
",
    );
    assert_warnings(&finished.warnings, &["DISCORD_URL", "SLACK_URL", "`${on}`"]);
    assert!(finished.summary.contains("2 imported exactly"));
    let (a, b) = (
        finished.object("monitors", "a"),
        finished.object("monitors", "b"),
    );
    assert_eq!(a["notify"], json!(["discord", "slack"]));
    assert!(b["notify"].is_null());
    assert_eq!(b["labels"], json!({"on": "${on}"}));
    let expected = json!({"labels": {"on": "true"}, "monitor": ["b"]});
    assert_eq!(
        finished.object("routes", "discord alerts")["match"],
        expected
    );
}

#[test]
fn a_number_that_gatus_never_prints_matches_only_a_string() {
    let (check, warnings) = http(&["[BODY].n == 5.0"]);
    assert_eq!(check["json"], json!([r#"$.n matches "^5\\.0$""#]));
    assert_warnings(&warnings, &[]);
}
