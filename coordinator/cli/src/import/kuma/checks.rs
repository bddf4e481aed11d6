//! Selects the check type of a monitor, and converts port, ping, DNS and SMTP monitors.
//!
//! A row keeps the values of its earlier types, so each type reads only its own columns.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use super::conditions::{self, Conditions};
use super::tables::{Row, Tables};
use super::{http, services};
use crate::import::{Import, Object, units};

const DEFAULT_EXPIRY_DAYS: [u64; 3] = [7, 14, 21];
const THRESHOLDS_MAX: usize = 10;
const DEFAULT_PACKET_SIZE: i64 = 56;

/// Returns the monitor with its check options, or the reason to skip it.
pub(super) fn convert(
    tables: &Tables,
    row: &Row,
    title: &str,
    import: &mut Import,
) -> Result<Object, String> {
    let unsupported =
        |kind: &str, advice: &str| Err(format!("the type `{kind}` is not supported; {advice}"));
    match &*row.text("type").ok_or("it has no type")? {
        "http" | "keyword" | "json-query" => http::request(tables, row, title, import),
        "websocket-upgrade" => http::websocket(row, title),
        "port" => port(tables, row, title),
        "ping" => ping(row, title),
        "dns" => dns(row, title),
        "smtp" => smtp(row, title),
        "postgres" => services::postgres(row, title),
        "mysql" => services::mysql(row, title),
        "redis" => services::redis(row, title),
        "mqtt" => services::mqtt(row, title),
        "docker" => services::docker(tables, row, title),
        "rabbitmq" => services::rabbitmq(row, title),
        kind @ "grpc-keyword" => unsupported(
            kind,
            "add a `grpc` check if the server has the standard health service",
        ),
        kind @ "real-browser" => unsupported(kind, "an `http` check can verify the page's source"),
        kind @ ("sqlserver" | "mongodb" | "oracledb" | "kafka-producer") => {
            unsupported(kind, "a `tcp` check can verify that the port is open")
        }
        kind => unsupported(kind, "run it as a job that pings a heartbeat"),
    }
}

/// The value of a column that the monitor's type requires.
pub(super) fn required(row: &Row, column: &str) -> Result<String, String> {
    row.trimmed(column)
        .ok_or_else(|| format!("it has no {}", column.replace('_', " ")))
}

/// The thresholds in a global setting, longest first. `0s` stands for none.
pub(super) fn expiry_thresholds(tables: &Tables, setting: &str) -> Vec<Duration> {
    let days: BTreeSet<u64> = match tables.setting(setting) {
        Some(Value::Array(days)) => days
            .iter()
            .filter_map(|days| days.as_u64().or_else(|| days.as_str()?.parse().ok()))
            .filter(|days| *days > 0)
            .collect(),
        _ => DEFAULT_EXPIRY_DAYS.into(),
    };
    if days.is_empty() {
        return vec![Duration::ZERO];
    }
    longest_first(days)
}

fn longest_first(days: BTreeSet<u64>) -> Vec<Duration> {
    let days = days.into_iter().rev().take(THRESHOLDS_MAX);
    days.map(|days| Duration::from_secs(days.saturating_mul(86_400)))
        .collect()
}

/// Copies only custom thresholds. Unlike Vigilmon's, the defaults of Uptime Kuma ignore the lifetime of a
/// certificate, and would warn about timely renewals. Returns false if the user removed all thresholds.
pub(super) fn enable_cert_warn(tables: &Tables, monitor: &mut Object) -> bool {
    let thresholds = expiry_thresholds(tables, "tlsExpiryNotifyDays");
    let has_thresholds = thresholds != [Duration::ZERO];
    if thresholds != longest_first(DEFAULT_EXPIRY_DAYS.into()) {
        monitor.options.set("cert_warn", thresholds);
    }
    has_thresholds
}

/// Disables certificate expiry warnings, which Uptime Kuma sends only for HTTP and port monitors.
pub(super) fn disable_cert_warn(monitor: &mut Object) {
    monitor.options.set("cert_warn", Duration::ZERO);
}

fn port(tables: &Tables, row: &Row, title: &str) -> Result<Object, String> {
    let port = row.integer("port").ok_or("it has no port")?;
    let address = units::host_port(&hostname(row)?, port);
    let mut monitor = Object::monitor(title, "tcp");
    monitor.options.set("address", address);
    if let Some(alert) = row.text("expected_tls_alert").filter(|it| it != "none") {
        monitor.drop_assertion(
            &format!("TLS alert {alert}"),
            "the expected TLS alert is not checked, only that the port is open",
        );
        return Ok(monitor);
    }
    // Without expiry notifications, Uptime Kuma performs no handshake.
    let security = row.text("smtp_security");
    let security = security.filter(|_| row.flag("expiry_notification"));
    match (security.as_deref(), units::starttls_type(port)) {
        (Some("secure"), _) => monitor.set_type("tls"),
        (Some("starttls"), Some(check_type)) => {
            monitor.set_type(check_type);
            monitor.options.set("starttls", true);
        }
        (Some("starttls"), None) => {
            monitor.warn(
                "STARTTLS and the certificate are not checked, because the protocol on this port \
                 is unknown; change the type to `smtp` or `imap` with `starttls`",
            );
            return Ok(monitor);
        }
        _ => return Ok(monitor),
    }
    // The databases of 2.5.9 and 2.5.10 have the same schema, so keep the stricter check.
    monitor.warn(
        "Uptime Kuma 2.5.10 and later check only that the port is open; to do the same, change the \
         type to `tcp`",
    );
    enable_cert_warn(tables, &mut monitor);
    Ok(monitor)
}

fn ping(row: &Row, title: &str) -> Result<Object, String> {
    let mut monitor = Object::monitor(title, "ping");
    monitor.options.set("host", hostname(row)?);
    // Uptime Kuma keeps sending until its deadline, and one reply is enough.
    let packets = row.integer("ping_count").unwrap_or(1).clamp(3, 20);
    monitor.options.set("packets", packets as u32);
    monitor.options.set("max_loss", "99%");
    if let Some(size) = row.integer("packet_size")
        && size != DEFAULT_PACKET_SIZE
    {
        monitor.warn(format!(
            "the packet size of {size} bytes is not supported, so MTU problems are not detected"
        ));
    }
    Ok(monitor)
}

fn dns(row: &Row, title: &str) -> Result<Object, String> {
    let mut monitor = Object::monitor(title, "dns");
    monitor.options.set("name", hostname(row)?);
    let record = row.trimmed("dns_resolve_type");
    monitor
        .options
        .set("record", record.as_deref().unwrap_or("A"));
    let servers = row.text("dns_resolve_server").unwrap_or_default();
    let servers = servers
        .split(',')
        .map(|it| it.trim().trim_matches(['[', ']']));
    let servers: Vec<&str> = servers.filter(|it| !it.is_empty()).collect();
    if let Some(server) = servers.first() {
        let port = row.integer("port").unwrap_or(53);
        monitor
            .options
            .set("server", units::host_port(server, port));
        if servers.len() > 1 {
            monitor.warn(format!(
                "only the resolver {server} is queried, without falling back to the others"
            ));
        }
    } else {
        monitor.warn("it has no resolver, so the agent's resolver is queried; set `server`");
    }
    match Conditions::of(row, "record", "equals") {
        Conditions::None => {}
        Conditions::One(answer) => monitor.options.push("answer", answer),
        Conditions::Unsupported => monitor.drop_assertion(
            &conditions::original(row),
            "its conditions are not imported, so any record passes; `answer` lists records that \
             must all be present",
        ),
    }
    Ok(monitor)
}

fn smtp(row: &Row, title: &str) -> Result<Object, String> {
    let address = units::host_port(&hostname(row)?, row.integer("port").unwrap_or(25));
    let mut monitor = Object::monitor(title, "smtp");
    monitor.options.set("address", address);
    let key = match row.text("smtp_security").as_deref() {
        Some("secure") => "over_tls",
        Some("starttls") => "starttls",
        Some("nostarttls") => return Ok(monitor),
        _ => {
            monitor.warn(
                "STARTTLS is not attempted, so an invalid certificate is not detected; set \
                 `starttls` if the server offers it",
            );
            return Ok(monitor);
        }
    };
    monitor.options.set(key, true);
    disable_cert_warn(&mut monitor);
    Ok(monitor)
}

fn hostname(row: &Row) -> Result<String, String> {
    Ok(required(row, "hostname")?
        .trim_matches(['[', ']'])
        .to_owned())
}
