//! Converts monitors of databases, message brokers and Docker containers.

use serde_json::Value;
use url::form_urlencoded;

use super::checks::{disable_cert_warn, required};
use super::conditions::{self, Conditions};
use super::http::percent_encode;
use super::json_query;
use super::tables::{Row, Tables};
use crate::import::{Document, Object, json, pattern, units};

/// Parameters of a connection string that do not affect whether a login succeeds.
const HARMLESS_PARAMETERS: [&str; 6] = [
    "application_name",
    "charset",
    "client_encoding",
    "connect_timeout",
    "connectTimeout",
    "timezone",
];
const READ_ONLY_STATEMENTS: [&str; 8] = [
    "describe", "do", "explain", "select", "show", "table", "values", "with",
];

pub(super) fn postgres(row: &Row, title: &str) -> Result<Object, String> {
    let mut monitor = Object::monitor(title, "postgres");
    // Unlike libpq, Uptime Kuma's client verifies the certificate in every mode except `no-verify`.
    sql(row, &mut monitor, |name, value| match (name, value) {
        ("ssl", "false" | "0") | ("sslmode", "disable") => Some("disable"),
        ("ssl" | "sslmode", "no-verify") => Some("require"),
        ("ssl" | "sslmode", _) => Some("verify-full"),
        _ => None,
    })?;
    // Uptime Kuma compares the JavaScript form of a boolean.
    if let Some(Document::Text(value)) = monitor.options.get("expect_value")
        && matches!(value.as_str(), "true" | "false")
    {
        let letter = value[..1].to_owned();
        monitor.options.set("expect_value", letter);
        monitor.warn(
            "`expect_value` is `t` or `f`, as PostgreSQL writes a boolean; restore the whole word \
             if the query returns text",
        );
    }
    Ok(monitor)
}

pub(super) fn mysql(row: &Row, title: &str) -> Result<Object, String> {
    let mut monitor = Object::monitor(title, "mysql");
    sql(row, &mut monitor, |name, value| {
        (name == "ssl").then(|| match json::parse(value) {
            Some(Value::Bool(false)) => "disable",
            Some(options) if options["rejectUnauthorized"] == false => "require",
            _ => "verify-ca",
        })
    })?;
    // Uptime Kuma reuses this column.
    if let Some(password) = row.text("radius_password") {
        monitor.options.set("password", &*password);
    }
    Ok(monitor)
}

/// Sets the URL, query and expected value. `ssl_mode` translates a TLS parameter of the URL.
fn sql(
    row: &Row,
    monitor: &mut Object,
    ssl_mode: impl Fn(&str, &str) -> Option<&'static str>,
) -> Result<(), String> {
    let url = required(row, "database_connection_string")?;
    let (base, parameters) = url.split_once('?').unwrap_or((&url, ""));
    let mut mode = "disable";
    let mut kept = String::new();
    for (name, value) in form_urlencoded::parse(parameters.as_bytes()) {
        if let Some(translated) = ssl_mode(&name, &value) {
            mode = translated;
        } else if name == "user" || name == "password" {
            kept.push_str(&format!("&{name}={}", percent_encode(&value)));
        } else if !HARMLESS_PARAMETERS.contains(&&*name) {
            // The name could be part of a password with an unescaped `?`.
            monitor.warn(
                "only the TLS mode, user and password are imported from the parameters of its \
                 connection string; review `url`",
            );
        }
    }
    monitor
        .options
        .set("url", format!("{base}?sslmode={mode}{kept}"));
    if mode != "disable" {
        disable_cert_warn(monitor);
    }
    if let Some(query) = row.trimmed("database_query") {
        if !is_read_only(&query) {
            monitor.drop_assertion(
                &format!("{query} {}", conditions::original(row)),
                "its query is not a single read-only statement, so only the login is checked; \
                 set `query`",
            );
            return Ok(());
        }
        let lowercase = query.to_ascii_lowercase();
        if lowercase.contains("transaction_read_only") || lowercase.contains("tx_read_only") {
            monitor.warn(
                "its query now runs in a read-only transaction, which can change the result; \
                 query `pg_is_in_recovery()` or `@@read_only` instead",
            );
        }
        monitor.options.set("query", query);
    }
    match Conditions::of(row, "result", "equals") {
        Conditions::None => {}
        Conditions::One(value) => monitor.options.set("expect_value", value),
        Conditions::Unsupported => monitor.drop_assertion(
            &conditions::original(row),
            "its conditions are not imported, so any result passes; compare in `query` and set \
             `expect_value`",
        ),
    }
    Ok(())
}

fn is_read_only(query: &str) -> bool {
    let outside_strings: String = query.split('\'').step_by(2).collect();
    let lines = outside_strings.lines();
    let code: Vec<&str> = lines.filter_map(|line| line.split("--").next()).collect();
    let code = code.join(" ").to_ascii_lowercase();
    let code = code.trim().trim_start_matches('(').trim_end_matches(';');
    let mut words = code.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    !code.contains(';')
        && words
            .next()
            .is_some_and(|verb| READ_ONLY_STATEMENTS.contains(&verb))
        && !words.any(|word| matches!(word, "insert" | "update" | "delete"))
}

pub(super) fn redis(row: &Row, title: &str) -> Result<Object, String> {
    let url = required(row, "database_connection_string")?;
    let mut monitor = Object::monitor(title, "redis");
    if url.starts_with("rediss:") {
        disable_cert_warn(&mut monitor);
        if row.flag("ignore_tls") {
            monitor.options.set("insecure", true);
        }
    }
    monitor.options.set("url", url);
    Ok(monitor)
}

pub(super) fn mqtt(row: &Row, title: &str) -> Result<Object, String> {
    let hostname = required(row, "hostname")?;
    let (scheme, host) = hostname.split_once("://").unwrap_or(("mqtt", &hostname));
    if !matches!(scheme, "mqtt" | "mqtts") {
        return Err("MQTT over WebSocket is not supported; check the broker's TCP port".to_owned());
    }
    let address = match row.integer("port") {
        Some(port) => units::host_port(host.trim_matches(['[', ']', '/']), port),
        None => host.to_owned(),
    };
    let mut monitor = Object::monitor(title, "mqtt");
    let mut login = String::new();
    if let Some(user) = row.text("mqtt_username") {
        login = percent_encode(&user) + "@";
        if let Some(password) = row.text("mqtt_password") {
            monitor.options.set("password", &*password);
        }
    }
    monitor
        .options
        .set("url", format!("{scheme}://{login}{address}"));
    if scheme == "mqtts" {
        disable_cert_warn(&mut monitor);
    }
    let Some(topic) = row.text("mqtt_topic") else {
        monitor.warn("it has no topic, so only the connection is checked");
        return Ok(monitor);
    };
    monitor.options.set("topic", &*topic);
    let is_json_query = row.text("mqtt_check_type").as_deref() == Some("json-query");
    let expected = match Conditions::of(row, "message", "contains") {
        Conditions::One(text) => Some(text.into()),
        Conditions::None if !is_json_query => row.text("mqtt_success_message"),
        unsupported => {
            let original = match unsupported {
                Conditions::None => json_query::original(row),
                _ => conditions::original(row),
            };
            monitor.drop_assertion(
                &original,
                "its JSON query or conditions are not imported, so any message passes; set \
                 `expect` to text that the message must contain",
            );
            None
        }
    };
    if let Some(text) = expected {
        if topic.contains(['+', '#']) {
            monitor.warn(
                "every retained message of its wildcard topic must now match, not only the first",
            );
        }
        monitor.options.set("expect", pattern::escape_bytes(&text));
    }
    Ok(monitor)
}

pub(super) fn rabbitmq(row: &Row, title: &str) -> Result<Object, String> {
    let nodes = row.json("rabbitmq_nodes").unwrap_or_default();
    let node = nodes[0].as_str().ok_or("it has no RabbitMQ node")?;
    let mut monitor = api_check(title, node, "api/health/checks/alarms");
    let text = |column: &str| row.text(column).unwrap_or_default();
    let login = format!(
        "{}:{}",
        text("rabbitmq_username"),
        text("rabbitmq_password")
    );
    monitor.options.set("basic", login);
    if !nodes[1].is_null() {
        monitor.warn(
            "only its first node is checked, so it is down even if another node is healthy; set \
             `url` to a load balancer",
        );
    }
    Ok(monitor)
}

pub(super) fn docker(tables: &Tables, row: &Row, title: &str) -> Result<Object, String> {
    let host = row.integer("docker_host");
    let daemon = host
        .and_then(|id| tables.by_id("docker_host", id))
        .filter(|host| host.text("docker_type").as_deref() == Some("tcp"))
        .and_then(|host| host.trimmed("docker_daemon"))
        .ok_or(
            "agents do not connect to the Docker socket; add an `http` check of the daemon \
             through a read-only proxy",
        )?;
    let container = required(row, "docker_container")?;
    let path = format!("containers/{}/json", container.trim_start_matches('/'));
    let mut monitor = api_check(title, &daemon.replacen("tcp://", "http://", 1), &path);
    for assertion in [
        "$.State.Running == true",
        "$.State.Paused == false",
        r#"$.State[?@.Status == "unhealthy"] missing"#,
    ] {
        monitor.options.push("json", assertion);
    }
    monitor.warn(
        "it is now an `http` check of the Docker daemon, so a starting or restarting container is \
         up instead of pending; set `client_cert` if the daemon requires one",
    );
    Ok(monitor)
}

/// An HTTP check of a path below the base URL of a management API.
fn api_check(title: &str, base: &str, path: &str) -> Object {
    let mut monitor = Object::monitor(title, "http");
    let base = base.trim().trim_end_matches('/');
    monitor.options.set("url", format!("{base}/{path}"));
    monitor.options.set("expect_status", 200_u32);
    monitor.options.set("follow_redirects", 20_u32);
    disable_cert_warn(&mut monitor);
    monitor
}
