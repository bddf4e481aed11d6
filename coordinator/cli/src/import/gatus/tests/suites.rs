use serde_json::{Value, json};

use super::{assert_warnings, import};
use crate::import::testing::Finished;

/// Imports a suite whose first step stores `id`, and whose second step has these entries.
fn suite(second: &str) -> Finished {
    import(&format!(
        "alerting: {{slack: {{webhook-url: 'https://hooks.slack.com/services/a/b/c'}}}}
ok: &ok {{url: 'https://a.test/', conditions: ['[STATUS] == 200']}}
suites:
  - name: s
    context: {{host: a.test, user: {{name: bob}}, password: hunter2}}
    endpoints:
      - {{<<: *ok, name: one, store: {{id: '[BODY].id', code: '[STATUS]', page: '[BODY]'}}}}
      - {{<<: *ok, name: two, {second}}}"
    ))
}

fn check(finished: &Finished) -> &Value {
    &finished.object("monitors", "s")["multistep"]
}

#[test]
fn the_context_becomes_text_captures_and_secrets() {
    let finished = suite(
        r#"url: 'https://[CONTEXT].host/$VERSION/[CONTEXT].id?key=$KEY', method: put,
        headers: {Content-Type: application/json, Authorization: Bearer abc, X-Token: '[CONTEXT].id'},
        body: '{"u": "[CONTEXT].user.name", "p": "[CONTEXT].password", "n": $COUNT, "c": "$$5"}',
        conditions: ['[STATUS] == 200', '[CONTEXT].id == [BODY].id'], always-run: true"#,
    );
    let expected = json!({
        "name": "s", "every": "10m", "timeout": "20s", "down_after": "20m", "successes": 2,
        "multistep": {
            "url": "https://a.test", "cert_warn": "0s",
            "secret": {"key": "${KEY}", "authorization": "Bearer abc", "password": "hunter2"},
            "steps": [
                {
                    "name": "one", "url": "https://a.test/", "follow_redirects": 20,
                    "expect_status": [200], "max_latency": "10s", "capture": {"id": "json $.id"},
                },
                {
                    "name": "two", "method": "PUT",
                    "url": "https://a.test/${VERSION}/{{id}}?key={{key}}",
                    "header": {
                        "Content-Type": "application/json", "Authorization": "{{authorization}}",
                        "X-Token": "{{id}}",
                    },
                    "body": r#"{"u": "bob", "p": "{{password}}", "n": ${COUNT}, "c": "$5"}"#,
                    "follow_redirects": 20, "expect_status": [200], "max_latency": "10s",
                    "json": [r#"$.id == "{{id}}""#], "always": true,
                },
            ],
        },
    });
    assert_eq!(finished.object("monitors", "s"), &expected);
    assert_warnings(&finished.warnings, &["after a redirect"]);
}

#[test]
fn every_credential_header_becomes_a_secret() {
    let finished = suite("headers: {AccessKey: abc}");
    assert_eq!(check(&finished)["secret"], json!({"accesskey": "abc"}));
}

#[test]
fn a_key_that_is_stored_again_becomes_another_variable() {
    let finished = suite(
        "url: 'https://a.test/[CONTEXT].id', store: {id: '[BODY][0].next-id'}}
      - {<<: *ok, name: three, method: POST, body: '[CONTEXT].id [CONTEXT].page'",
    );
    let steps = &check(&finished)["steps"];
    assert_eq!(steps[1]["capture"], json!({"id_2": "json $[0]['next-id']"}));
    assert_eq!(steps[2]["body"], "{{id_2}} {{page}}");
    assert_warnings(&finished.warnings, &[]);
}

#[test]
fn a_suite_that_differs_is_imported_with_a_warning() {
    for (second, warning) in [
        ("url: '[CONTEXT].id'", "origin of another step"),
        ("method: POST, body: '[RANDOM_STRING_8]'", "UUID"),
        (
            "method: POST, body: '[CONTEXT].id', headers: {content-type: application/json}",
            "escaped",
        ),
        (
            "conditions: ['[STATUS] == 200', '[BODY] == [CONTEXT].id']",
            "condition 2 is not",
        ),
        ("conditions: ['[STATUS] == 401']", "cookies"),
        (
            "conditions: ['[CERTIFICATE_EXPIRATION] > 48h']",
            "every step",
        ),
        ("alerts: [{type: slack}]", "different `alerts`"),
        (
            "maintenance-windows: [{start: '04:00', duration: 1h}]",
            "are not imported",
        ),
    ] {
        let finished = suite(second);
        assert!(check(&finished).is_object());
        assert_warnings(&finished.warnings, &[warning]);
        assert!(finished.warnings[0].starts_with("monitor \"s\": "));
    }
}

#[test]
fn a_suite_that_cannot_be_translated_is_skipped() {
    for (second, reason) in [
        ("url: 'tcp://a.test:1'", "HTTP response"),
        (
            "url: 'http://a b/'}\n      - {<<: *ok, url: $URL",
            "steps[1].url",
        ),
        ("url: 'https://[CONTEXT].id/'", "path or the query"),
        ("url: 'https://u:hunter2@a.test/'", "credentials"),
        (
            "url: 'https://a.test/[CONTEXT].id.json'",
            "`[CONTEXT].id.json`",
        ),
        ("url: 'https://a.test/[CONTEXT].code'", "can be stored"),
        ("method: POST, body: '{{ uuid }}'", "literal"),
        ("conditions: ['[CONNECTED] == false']", "unreachable"),
        ("client: {insecure: true}", "client.insecure"),
        (
            "client: {oauth2: {token-url: 'https://a.test', client-id: a, client-secret: b}}",
            "oauth2",
        ),
    ] {
        let finished = suite(second);
        let mut warnings = finished.warnings.iter();
        let warning = warnings.find(|it| it.starts_with("monitor \"s\": skipped: "));
        assert!(
            warning.is_some_and(|it| it.contains(reason)),
            "{second}: {warning:?}"
        );
        assert!(!finished.yaml.contains("hunter2"));
    }
}
