use serde_json::{Value, json};

use super::tables::Tables;
use super::{convert, import_backup};
use crate::format;
use crate::import::testing::{self, Finished};

const URL: &str = "https://shop.example.com/";

fn import(tables: Value) -> Finished {
    testing::finish(convert(&Tables::from_json(tables), None, format::now()))
}

/// A row of `monitor`: an HTTP monitor unless `columns` say otherwise.
fn row(id: u32, name: &str, columns: Value) -> Value {
    let mut row = json!({"id": id, "name": name, "type": "http", "url": URL, "active": 1,
        "interval": 60, "retry_interval": 60, "hostname": "host.example.com"});
    for (column, value) in columns.as_object().unwrap() {
        row[column] = value.clone();
    }
    row
}

fn slack(id: u32, name: &str) -> Value {
    let config = json!({"type": "slack", "slackwebhookURL": format!("{URL}{name}")});
    json!({"id": id, "name": name, "active": 1, "config": config.to_string()})
}

/// Imports one monitor, and asserts the options in `expected`. Returns the warnings.
#[track_caller]
fn converts(columns: Value, check_type: &str, expected: Value) -> Vec<String> {
    let finished = import(json!({"monitor": [row(1, "it", columns)]}));
    let options = &finished.object("monitors", "it")[check_type];
    assert!(options.is_object(), "{}", finished.yaml);
    for (key, value) in expected.as_object().unwrap() {
        assert_eq!(&options[key], value, "{key} in {}", finished.yaml);
    }
    finished.warnings
}

#[track_caller]
fn exact(columns: Value, check_type: &str, expected: Value) {
    assert_eq!(converts(columns, check_type, expected), [""; 0]);
}

fn equals(variable: &str, value: &str) -> Value {
    json!({"type": "expression", "variable": variable, "operator": "equals", "value": value})
}

#[test]
fn the_defaults_of_uptime_kuma_are_written_explicitly() {
    let columns = json!({"timeout": 0, "maxretries": 2, "retry_interval": 20,
        "description": "Hi"});
    let finished = import(json!({"monitor": [row(1, "it", columns)]}));
    let monitor = finished.object("monitors", "it");
    assert_eq!(monitor["every"], "1m");
    assert_eq!(monitor["timeout"], "48s");
    assert_eq!(monitor["down_after"], "40s");
    assert_eq!(monitor["description"], "Hi");
    assert_eq!(monitor["http"]["follow_redirects"], 10);
    assert!(finished.yaml.contains("0s") && finished.yaml.contains("text/html"));
    assert_eq!(finished.warnings, [""; 0]);
}

#[test]
fn only_the_columns_of_the_current_type_and_authentication_method_are_used() {
    let mut columns = json!({"keyword": "old", "json_path": "a", "basic_auth_user": "u",
        "basic_auth_pass": "p${X}", "bearer_token": "token", "oauth_client_id": "id",
        "oauth_client_secret": "secret", "oauth_token_url": URL,
        "oauth_auth_method": "client_secret_post"});
    let nothing = json!({"contains": null, "json": null, "basic": null, "bearer": null});
    exact(columns.clone(), "http", nothing);
    for (method, expected) in [
        ("basic", json!({"basic": "u:p$${X}", "bearer": null})),
        ("bearer", json!({"basic": null, "bearer": "token"})),
        (
            "oauth2-cc",
            json!({"oauth_client": "id:secret", "oauth_auth": "body"}),
        ),
    ] {
        columns["auth_method"] = method.into();
        exact(columns.clone(), "http", expected);
    }
}

#[test]
fn custom_headers_override_the_generated_ones() {
    let headers = json!({"accept": "*/*", "Authorization": "Key 1", "Connection": "close", "N": 7});
    let columns = json!({"method": "POST", "body": "a=1", "http_body_encoding": "form",
        "auth_method": "basic", "headers": headers.to_string()});
    let header = json!({"accept": "*/*", "Authorization": "Key 1", "N": "7",
        "Content-Type": "application/x-www-form-urlencoded"});
    exact(
        columns,
        "http",
        json!({"header": header, "basic": null, "body": "a=1"}),
    );
}

#[test]
fn a_keyword_is_found_in_the_decoded_and_compact_form_of_json_only() {
    let plain = json!({"type": "keyword", "keyword": "Sign in"});
    exact(plain, "http", json!({"contains": ["Sign in"]}));
    for (keyword, body, is_found) in [
        ("Störung", r#"{"a": "St\u00f6rung"}"#, true),
        ("Störung", "\n[\n\"St\\u00F6rung\"]", true),
        ("Störung", "<p>Störung</p>", true),
        ("Störung", r#"<script>a = "St\u00f6rung"</script>"#, false),
        ("Störung", r#"{"a": "Storung"}"#, false),
        ("正常", r#""\u6b63\u5e38""#, true),
        ("I/O <1>", r#"{"a": "I\/O \u003c1\u003e"}"#, true),
        (r#""a":1"#, "{\n  \"a\": 1}", true),
        (r#"{"a":1"#, r#"{ "a" : 1}"#, true),
        (r#""a":1"#, r#"<pre>"a": 1</pre>"#, false),
    ] {
        for (inverted, key) in [(0, "matches"), (1, "not_matches")] {
            let columns =
                json!({"type": "keyword", "keyword": keyword, "invert_keyword": inverted});
            let finished = import(json!({"monitor": [row(1, "it", columns)]}));
            assert_eq!(finished.warnings, [""; 0]);
            let regex = finished.object("monitors", "it")["http"][key][0].as_str();
            let regex = regex::Regex::new(regex.unwrap()).unwrap();
            assert_eq!(regex.is_match(body), is_found, "{regex} in {body}");
        }
    }
}

#[test]
fn each_type_gets_the_timeout_that_uptime_kuma_applies() {
    for (mut columns, timeout) in [
        (json!({}), "30s"),
        (json!({"type": "port", "port": 22}), "5s"),
        (json!({"type": "ping"}), "10s"),
        (json!({"type": "ping", "ping_count": 1}), "30s"),
        (json!({"type": "mqtt", "mqtt_topic": "t"}), "48s"),
    ] {
        columns["timeout"] = 30.into();
        let finished = import(json!({"monitor": [row(1, "it", columns)]}));
        assert_eq!(finished.object("monitors", "it")["timeout"], timeout);
    }
    exact(json!({"timeout": 2}), "http", json!({"max_latency": "2s"}));
}

#[test]
fn a_postgres_boolean_is_expected_as_postgres_writes_it() {
    let columns = json!({"type": "postgres", "database_connection_string": "postgres://u@db",
        "database_query": "SELECT pg_is_in_recovery()", "conditions": [equals("result", "false")]});
    let warnings = converts(columns, "postgres", json!({"expect_value": "f"}));
    assert_eq!(warnings.len(), 1, "{warnings:?}");
}

#[test]
fn plain_json_queries_become_assertions_and_others_are_reported() {
    let query = |path: &str, operator: &str, value: &str| {
        json!({"type": "json-query", "json_path": path, "json_path_operator": operator,
            "expected_value": value})
    };
    for (path, operator, value, expected) in [
        ("status", "", "ok", json!([r#"$.status == "ok""#])),
        ("version", "==", "1.1", json!([r#"$.version == "1.1""#])),
        ("n", "==", "5.0", json!([r#"$.n matches "^5\\.0$""#])),
        ("$[0].`a-b`", "<", "5", json!(["$[0]['a-b'] < 5"])),
        ("a", "!=", "0", json!(["$.a != null", r#"$.a != "0""#])),
        ("a", "!=", "null", json!(["$.a != null"])),
        ("a", "!=", "true", json!([r#"$.a in [false, "false"]"#])),
        (
            "a[0].b",
            "contains",
            "x.",
            json!([r#"$.a[0].b matches "x\\.""#]),
        ),
    ] {
        exact(
            query(path, operator, value),
            "http",
            json!({"json": expected}),
        );
    }
    for path in [
        "a-b", "a[b=1].c", "$sum(a)", "a.*", "true", "\"a\"", "$a", "a.",
    ] {
        let warnings = converts(query(path, "==", "1"), "http", json!({"json": null}));
        assert_eq!(warnings.len(), 1, "{path}");
    }
}

#[test]
fn other_monitor_types_become_the_matching_check_type() {
    let host = "host.example.com";
    let cases = json!([
        [{"type": "port", "port": 22, "upside_down": 1}, "tcp", {}],
        [{"type": "port", "hostname": "::1", "port": 22}, "tcp", {"address": "[::1]:22"}],
        [{"type": "port", "port": 636, "smtp_security": "secure"}, "tcp", {}],
        [{"type": "ping", "ping_count": 5}, "ping", {"host": host, "packets": 5, "max_loss": "99%"}],
        [{"type": "dns", "dns_resolve_server": "192.0.2.53", "port": 54,
            "conditions": [equals("record", "192.0.2.1")]},
            "dns", {"server": "192.0.2.53:54", "answer": ["192.0.2.1"]}],
        [{"type": "dns", "dns_resolve_server": "adguard"}, "dns", {"server": "adguard:53"}],
        [{"type": "smtp", "port": 587, "smtp_security": "starttls"}, "smtp", {"starttls": true}],
        [{"type": "websocket-upgrade", "url": "wss://a.example.com/", "ws_subprotocol": "v1",
            "accepted_statuscodes_json": "[\"1000\"]"},
            "ws", {"header": {"Sec-WebSocket-Protocol": "v1"}}],
        [{"type": "postgres", "database_connection_string": "postgres://u:p@db/a?ssl=true",
            "database_query": "SELECT ';';"},
            "postgres", {"url": "postgres://u:p@db/a?sslmode=verify-full", "query": "SELECT ';';"}],
        [{"type": "mysql", "database_connection_string": "mysql://u@db/a", "radius_password": "p",
            "conditions": [equals("result", "1")]},
            "mysql", {"password": "p", "expect_value": "1"}],
        [{"type": "redis", "database_connection_string": "rediss://db", "ignore_tls": 1},
            "redis", {"insecure": true}],
        [{"type": "mqtt", "port": 1884, "mqtt_username": "a b", "mqtt_password": "p",
            "mqtt_topic": "t", "mqtt_success_message": "a\\b"},
            "mqtt", {"url": format!("mqtt://a%20b@{host}:1884"), "expect": "a\\\\b"}],
        [{"type": "rabbitmq", "rabbitmq_nodes": ["http://mq:15672/"], "rabbitmq_username": "u",
            "rabbitmq_password": "p"},
            "http", {"url": "http://mq:15672/api/health/checks/alarms", "basic": "u:p"}],
    ]);
    for case in cases.as_array().unwrap() {
        exact(case[0].clone(), case[1].as_str().unwrap(), case[2].clone());
    }
    let tls =
        json!({"type": "port", "port": 636, "smtp_security": "secure", "expiry_notification": 1});
    let [warning] = converts(tls, "tls", json!({"cert_warn": null}))
        .try_into()
        .unwrap();
    assert!(warning.contains("2.5.10 and later"), "{warning}");
}

#[test]
fn a_setting_without_an_equivalent_gives_one_warning_without_secrets() {
    let cases = json!([
        [{"maxretries": 2, "retry_interval": 86_400}, "`down_after` is 1d instead of 2d"],
        [{"type": "json-query", "json_path": "a.b", "expected_value": "x"}, "without an index"],
        [{"cache_bust": 1}, "cache-busting"],
        [{"auth_method": "ntlm", "basic_auth_pass": "hunter2"}, "NTLM"],
        [{"headers": "Key: hunter2"}, "not valid JSON"],
        [{"auth_method": "mtls", "tls_key": "hunter2"}, "not PEM"],
        [{"upside_down": 1}, "TLS error"],
        [{"type": "redis", "database_connection_string": "redis://db", "upside_down": 1},
            "rejected login"],
        [{"type": "keyword", "keyword": "常".repeat(100)}, "too long"],
        [{"type": "json-query", "json_path": "a", "json_path_operator": "!=",
            "expected_value": "x"}, "not a string"],
        [{"type": "push", "push_token": "Abcde12345", "maxretries": 1, "conditions": "[]"},
            "status=down"],
        [{"type": "mqtt", "mqtt_topic": "a/+", "mqtt_success_message": "on"}, "every retained"],
        [{"type": "postgres", "database_connection_string": "postgres://u:hunter2@db",
            "database_query": "SHOW transaction_read_only"}, "read-only transaction"],
        [{"type": "push", "push_token": "hunter2"}, "push token"],
        [{"type": "push", "push_token": "hunter2/nightly"}, "push token"],
        [{"type": "push"}, "push token"],
        [{"proxy_id": 9}, "proxy"],
        [{"type": "keyword", "keyword": "\"a\": 1"}, "whitespace"],
        [{"type": "ping", "packet_size": 1400}, "packet size"],
        [{"type": "dns", "dns_resolve_server": "192.0.2.53",
            "conditions": [equals("record", "192.0.2.1"), equals("record", "192.0.2.2")]},
            "conditions"],
        [{"type": "postgres", "database_connection_string": "postgres://u:hunter2@db",
            "database_query": "INSERT INTO t VALUES (1)"}, "read-only"],
        [{"type": "mqtt", "mqtt_topic": "t", "mqtt_check_type": "json-query"}, "JSON query"],
        [{"type": "mqtt", "hostname": "wss://mq"}, "skipped"],
        [{"type": "grpc-keyword"}, "skipped"],
        [{"type": "docker"}, "skipped"],
        [{"type": "push", "upside_down": 1}, "skipped"],
    ]);
    for case in cases.as_array().unwrap() {
        let monitors = [row(1, "odd", case[0].clone()), row(2, "plain", json!({}))];
        let warnings = import(json!({"monitor": monitors})).warnings;
        assert_eq!(warnings.len(), 1, "{case}: {warnings:?}");
        let warning = &warnings[0];
        assert!(
            warning.contains("odd") && !warning.contains("hunter2"),
            "{warning}"
        );
        assert!(warning.contains(case[1].as_str().unwrap()), "{warning}");
    }
}

#[test]
fn an_active_proxy_is_used_with_encoded_credentials() {
    let proxy = |id: u32, active: u32| {
        json!({"id": id, "protocol": "socks5h", "host": "gate", "port": 1080, "auth": 1,
            "username": "u", "password": "a@b %", "active": active})
    };
    let finished = import(json!({
        "monitor": [row(1, "on", json!({"proxy_id": 1})), row(2, "off", json!({"proxy_id": 2}))],
        "proxy": [proxy(1, 1), proxy(2, 0)],
    }));
    let proxy = |name| &finished.object("monitors", name)["http"]["proxy"];
    assert_eq!(*proxy("on"), "socks5://u:a%40b%20%25@gate:1080");
    assert!(proxy("off").is_null());
    assert_eq!(finished.warnings.len(), 1, "{:?}", finished.warnings);
}

#[test]
fn members_inherit_the_notifications_and_the_pause_of_every_enclosing_group() {
    let finished = import(json!({
        "monitor": [
            row(1, "Shop", json!({"type": "group", "active": 0, "parent": 2, "resend_interval": 5})),
            row(2, "Backend", json!({"type": "group", "parent": 1})),
            row(3, "api", json!({"parent": 2})),
            row(4, "alone", json!({})),
        ],
        "notification": [slack(1, "ops"), slack(2, "dev")],
        "monitor_notification": [
            {"monitor_id": 1, "notification_id": 1}, {"monitor_id": 3, "notification_id": 2},
        ],
    }));
    let api = finished.object("monitors", "api");
    assert_eq!(api["paused"], true);
    assert_eq!(
        api["labels"],
        json!({"group": "Backend", "parent_group": "Shop"})
    );
    assert_eq!(api["notify"], json!(["dev", "ops"]));
    let route = finished.object("routes", "remind after 5m");
    assert_eq!(route["to"], json!(["ops"]));
    assert_eq!(route["match"]["monitor"], json!(["api"]));
    let alone = finished.object("monitors", "alone");
    assert!(alone["notify"].is_null() && alone["paused"].is_null());
}

#[test]
fn a_push_monitor_keeps_its_token_unless_another_one_has_it() {
    let push = json!({"type": "push", "push_token": "Abcde12345", "maxretries": 3,
        "retry_interval": 100});
    let monitors = [row(1, "first", push.clone()), row(2, "second", push)];
    let finished = import(json!({"monitor": monitors}));
    let first = finished.object("heartbeats", "first");
    assert_eq!(first["token"], "Abcde12345");
    assert_eq!(first["grace"], "5m");
    assert_eq!(first["alarm_before_first_ping"], true);
    assert!(finished.object("heartbeats", "second")["token"].is_null());
    assert_eq!(finished.warnings.len(), 1, "{:?}", finished.warnings);
}

#[test]
fn a_shared_push_token_goes_to_the_active_monitor() {
    let push = |active: u32| json!({"type": "push", "push_token": "Abcde12345", "active": active});
    let finished = import(json!({"monitor": [row(1, "old", push(0)), row(2, "new", push(1))]}));
    assert!(finished.object("heartbeats", "old")["token"].is_null());
    assert_eq!(finished.object("heartbeats", "new")["token"], "Abcde12345");
}

#[test]
fn the_groups_above_an_upside_down_group_are_not_notified() {
    let finished = import(json!({
        "monitor": [
            row(1, "all", json!({"type": "group"})),
            row(2, "closed", json!({"type": "group", "parent": 1, "upside_down": 1})),
            row(3, "admin", json!({"parent": 2})),
        ],
        "notification": [slack(1, "ops")],
        "monitor_notification": [{"monitor_id": 1, "notification_id": 1}],
    }));
    assert!(finished.object("monitors", "admin")["notify"].is_null());
    assert!(finished.warnings.concat().contains("upside-down group"));
}

#[test]
fn monitors_of_a_backup_keep_their_recipients_without_unique_ids() {
    let monitor = |id: Value, name: &str, notification: &str| {
        json!({"id": id, "name": name, "type": "http", "url": URL,
            "notificationIDList": {notification: true}})
    };
    let backup = json!({
        "notificationList": [slack(1, "ops"), slack(2, "dev")],
        "monitorList": [
            monitor(1.into(), "a", "1"), monitor(1.into(), "b", "2"),
            monitor(Value::Null, "c", "1"), monitor(2.into(), "lost", "9"),
        ],
    });
    let finished = testing::finish(import_backup(&backup.to_string()).unwrap());
    for (name, channel) in [("a", "ops"), ("b", "dev"), ("c", "ops")] {
        assert_eq!(
            finished.object("monitors", name)["notify"],
            json!([channel])
        );
    }
    assert_eq!(finished.warnings.len(), 1, "{:?}", finished.warnings);
    assert!(finished.warnings[0].contains("lost"));
}

#[test]
fn monitors_of_one_registered_domain_share_a_domain_monitor() {
    let watch = |id, url: &str| {
        row(
            id,
            url,
            json!({"url": url, "domain_expiry_notification": 1}),
        )
    };
    let finished = import(json!({
        "monitor": [
            watch(1, "https://a.example.co.uk/"), watch(2, "https://b.example.co.uk/"),
            watch(3, "http://nas.lan/"), watch(4, "http://192.0.2.1/"),
        ],
        "notification": [slack(1, "ops")],
        "monitor_notification": [{"monitor_id": 2, "notification_id": 1}],
        "setting": [{"key": "domainExpiryNotifyDays", "value": "[3,30]"}],
    }));
    assert_eq!(finished.json["monitors"].as_array().unwrap().len(), 5);
    let domain = finished.object("monitors", "example.co.uk registration");
    assert_eq!(domain["domain"]["expiry_warn"], json!(["30d", "3d"]));
    assert_eq!(domain["notify"], json!(["ops"]));
}

#[test]
fn a_json_backup_gives_the_same_objects_as_the_database() {
    let database = import(json!({
        "monitor": [row(1, "it", json!({"ignore_tls": 1, "accepted_statuscodes_json": "[\"401\"]"}))],
        "notification": [slack(1, "ops"), slack(2, "dev")],
        "monitor_notification": [{"monitor_id": 1, "notification_id": 2}],
        "tag": [{"id": 7, "name": "env"}],
        "monitor_tag": [{"monitor_id": 1, "tag_id": 7, "value": "prod"}],
    }));
    let backup = json!({
        "notificationList": [slack(1, "ops"), slack(2, "dev")],
        "monitorList": [{"name": "it", "type": "http", "url": URL, "active": true,
            "interval": 60, "ignoreTls": true, "accepted_statuscodes": ["401"],
            "notificationIDList": {"1": false, "2": true},
            "tags": [{"tag_id": 7, "name": "env", "value": "prod"}]}],
    });
    let backup = testing::finish(import_backup(&backup.to_string()).unwrap());
    assert_eq!(backup.json, database.json);
    assert_eq!(
        backup.object("monitors", "it")["labels"],
        json!({"env": "prod"})
    );
}

#[test]
fn only_custom_certificate_thresholds_are_imported() {
    for (days, expected) in [
        (json!([21, 7, 14]), Value::Null),
        (json!([7, 30]), json!(["30d", "7d"])),
    ] {
        let setting = json!({"key": "tlsExpiryNotifyDays", "value": days.to_string()});
        let monitor = row(1, "it", json!({"expiry_notification": 1}));
        let finished = import(json!({"monitor": [monitor], "setting": [setting]}));
        assert_eq!(
            finished.object("monitors", "it")["http"]["cert_warn"],
            expected
        );
    }
}

#[test]
fn one_note_explains_disabled_certificate_warnings() {
    for (columns, count) in [
        (json!({}), 1),
        (json!({"expiry_notification": 1}), 0),
        (json!({"ignore_tls": 1}), 0),
        (json!({"url": "http://shop.example.com/"}), 0),
    ] {
        let monitors = [row(1, "a", columns.clone()), row(2, "b", columns.clone())];
        let notes = import(json!({ "monitor": monitors })).notes;
        let notes = notes.iter().filter(|it| it.contains("cert_warn"));
        assert_eq!(notes.count(), count, "{columns}");
    }
}

#[test]
fn the_host_header_of_an_https_monitor_is_its_tls_server_name() {
    let columns =
        |url: &str| json!({"url": url, "headers": r#"{"host": "shop.example.com:8443"}"#});
    for (url, expected, address) in [
        (
            "https://192.0.2.1:8443/a",
            "https://shop.example.com:8443/a",
            json!("192.0.2.1"),
        ),
        (
            "HTTPS://[2001:db8::1]/",
            "https://shop.example.com/",
            json!("2001:db8::1"),
        ),
        ("http://192.0.2.1/", "http://192.0.2.1/", Value::Null),
        (URL, URL, Value::Null),
    ] {
        exact(
            columns(url),
            "http",
            json!({"url": expected, "connect_to": address}),
        );
    }
    let warnings = converts(
        columns("https://lb.example.com/"),
        "http",
        json!({"connect_to": null}),
    );
    assert!(warnings[0].contains("TLS server name"), "{warnings:?}");
}
