//! A check's settings in `monitor show`, derived from the key table of its type. Secrets, request
//! headers and request bodies are never shown.

use serde_json::{Map, Value, json};
use vigilmon_proto::keys::ValueType;
use vigilmon_proto::keys::check::{CheckType, SpecKey, summary};
use vigilmon_proto::v1;
use vigilmon_proto::v1::monitor_spec::Kind;

use crate::format;

pub(super) fn lines(spec: &v1::MonitorSpec) -> Vec<String> {
    let Some(kind) = &spec.kind else {
        return Vec::new();
    };
    let connect_to = match kind {
        Kind::Http(http) => &http.connect_to,
        Kind::Check(check) => &check.connect_to,
    };
    let connect_to = Some(connect_to.clone()).filter(|address| !address.is_empty());
    let settings = summary::settings(spec).into_iter();
    let settings = settings.map(|(key, value)| format!("{}: {value}", key.name));
    let rows: [(&str, Vec<String>); 4] = [
        ("Connect to", connect_to.into_iter().collect()),
        ("Settings", settings.collect()),
        (summary::assertions_label(spec), summary::assertions(spec)),
        ("TLS", tls_words(kind)),
    ];
    rows.into_iter()
        .filter(|(_, parts)| !parts.is_empty())
        .flat_map(|(label, parts)| format::filled(label, parts, "; "))
        .collect()
}

/// The object that the JSON output has under the name of the check type.
pub(super) fn json(spec: &v1::MonitorSpec) -> Value {
    let keys = CheckType::of(spec).map_or(&[][..], |one| one.table.keys);
    let entry = |key: &SpecKey| {
        let name = match (key.presentation.json_name, &key.value) {
            (Some(name), _) => name.to_owned(),
            (None, ValueType::Duration(_) | ValueType::Durations(_)) => format!("{}_ms", key.name),
            (None, _) => key.name.to_owned(),
        };
        let value = json_value(key, &name, spec);
        (name, value)
    };
    let shown = keys.iter().filter(|key| !summary::is_confidential(key));
    Value::Object(shown.map(entry).collect::<Map<_, _>>())
}

/// The value of a key, in the unit that its JSON `name` ends with.
fn json_value(key: &SpecKey, name: &str, spec: &v1::MonitorSpec) -> Value {
    let span = |span: &prost_types::Duration| match name.ends_with("_days") {
        true => json!(span.seconds as f64 / 86_400.0),
        false => millis(span),
    };
    let texts = key.texts(spec);
    match &key.value {
        ValueType::Duration(field) => (field.get)(spec).map_or(Value::Null, span),
        ValueType::Durations(field) => (field.get)(spec).into_iter().flatten().map(span).collect(),
        ValueType::Count(field) => json!((field.get)(spec)),
        ValueType::Labels(field) => {
            let pairs = (field.get)(spec).into_iter().flatten();
            json!(pairs.collect::<std::collections::BTreeMap<_, _>>())
        }
        ValueType::Boolean(_) | ValueType::Certificates(_) => json!(!texts.is_empty()),
        ValueType::ResponseHeaders(field) => {
            let headers = (field.get)(spec).into_iter().flatten();
            headers.map(|header| header.name.as_str()).collect()
        }
        ValueType::HttpSteps(field) => {
            let step = |it: &v1::HttpStep| {
                let name = Some(&it.name).filter(|name| !name.is_empty());
                json!({ "name": name, "method": it.method, "url": it.url, "always": it.always })
            };
            (field.get)(spec).into_iter().flatten().map(step).collect()
        }
        ValueType::Texts(_) | ValueType::Names(_) | ValueType::Words(..) => json!(texts),
        _ if name.ends_with("_percent") => {
            let percent = texts.first().map(|text| text.trim_end_matches('%'));
            json!(percent.and_then(|number| number.parse::<u8>().ok()))
        }
        _ => json!(texts.first()),
    }
}

/// Milliseconds, as an integer if possible.
fn millis(span: &prost_types::Duration) -> Value {
    match format::span(Some(span)) {
        None => Value::Null,
        Some(span) if span.subsec_nanos().is_multiple_of(1_000_000) => {
            json!(u64::try_from(span.as_millis()).unwrap_or(u64::MAX))
        }
        Some(span) => json!(span.as_secs_f64() * 1000.0),
    }
}

/// The TLS options that are set.
fn tls_words(kind: &Kind) -> Vec<String> {
    let (ca, client, warn) = match kind {
        Kind::Http(http) => (&http.tls_ca, &http.client_cert, &http.cert_warn),
        Kind::Check(check) => (&check.tls_ca, &check.client_cert, &check.cert_warn),
    };
    let mut words = Vec::new();
    if !ca.is_empty() {
        words.push("custom CA".to_owned());
    }
    if !client.is_empty() {
        words.push("client certificate".to_owned());
    }
    let spans = warn.iter().map(|span| format::span_text(Some(span)));
    match spans.collect::<Vec<_>>().join(", ").as_str() {
        "" => {}
        "0s" => words.push("no expiry warning".to_owned()),
        spans => words.push(format!("warns {spans} before expiry")),
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn monitor(kind: Kind) -> v1::MonitorSpec {
        v1::MonitorSpec {
            kind: Some(kind),
            ..Default::default()
        }
    }

    fn spec() -> v1::HttpSpec {
        let header = |name: &str| v1::Header {
            name: name.to_owned(),
            value: "hunter2".to_owned(),
        };
        let span = |millis: i32| prost_types::Duration {
            seconds: 0,
            nanos: millis * 1_000_000,
        };
        v1::HttpSpec {
            url: "https://api.example.com/?key=…".to_owned(),
            method: "POST".to_owned(),
            headers: vec![header("X-Key")],
            body: "hunter2".to_owned(),
            expect_status: "2xx".to_owned(),
            contains: vec!["all\nwell".to_owned()],
            not_contains: vec!["error".to_owned()],
            matches: vec![r"v\d+".to_owned()],
            json: vec![r#"$.status == "ok""#.to_owned()],
            expect_headers: vec![header("X-Cache")],
            max_latency: Some(span(900)),
            degraded_latency: vec![span(300), span(500)],
            follow_redirects: Some(10),
            basic: Some(v1::BasicAuth {
                user: "anna".to_owned(),
                password: "hunter2".to_owned(),
            }),
            bearer: "hunter2".to_owned(),
            ..Default::default()
        }
    }

    #[test]
    fn assertions_are_listed_in_evaluation_order() {
        let expected = [
            "status 2xx",
            "header X-Cache",
            r#"contains "all\nwell""#,
            r#"does not contain "error""#,
            r#"matches "v\d+""#,
            r#"json $.status == "ok""#,
            "latency at most 900ms",
            "degraded above 300ms",
            "critically degraded above 500ms",
        ];
        assert_eq!(summary::assertions(&monitor(Kind::Http(spec()))), expected);
    }

    #[test]
    fn json_output_includes_the_assertions() {
        let shown = json(&monitor(Kind::Http(spec())));
        assert_eq!(shown["method"], "POST");
        assert_eq!(shown["json"], json!([r#"$.status == "ok""#]));
        assert_eq!(shown["expect_headers"], json!(["X-Cache"]));
        assert_eq!(shown["max_latency_ms"], 900);
        assert_eq!(shown["degraded_latency_ms"], json!([300, 500]));
        assert_eq!(shown["ip"], "any");
        assert_eq!(shown["connect_to"], Value::Null);
        let least = json(&monitor(Kind::Http(v1::HttpSpec::default())));
        assert_eq!(least["max_latency_ms"], Value::Null);
        assert_eq!(least["degraded_latency_ms"], json!([]));
    }

    #[test]
    fn no_secret_is_shown() {
        let shown = json(&monitor(Kind::Http(spec()))).to_string();
        assert!(!shown.contains("hunter2"), "{shown}");
        let text = lines(&monitor(Kind::Http(spec()))).join("\n");
        assert!(text.contains("method: POST; header: set"), "{text}");
        assert!(!text.contains("hunter2"), "{text}");
    }

    #[test]
    fn tls_options_are_listed_only_if_set() {
        let text = |pem: &str, days: &[i64]| {
            let span = |days: &i64| prost_types::Duration {
                seconds: days * 86_400,
                nanos: 0,
            };
            let http = v1::HttpSpec {
                tls_ca: pem.to_owned(),
                client_cert: pem.to_owned(),
                cert_warn: days.iter().map(span).collect(),
                ..spec()
            };
            tls_words(&Kind::Http(http)).join("; ")
        };
        assert_eq!(text("", &[]), "");
        assert_eq!(text("", &[0]), "no expiry warning");
        assert_eq!(
            text("PEM", &[60, 10]),
            "custom CA; client certificate; warns 60d, 10d before expiry"
        );
    }

    #[test]
    fn a_ping_assertion_includes_the_packet_count() {
        let ping = v1::PingCheck {
            packets: Some(5),
            max_loss: "20%".to_owned(),
            ..Default::default()
        };
        let check = v1::CheckKind {
            kind: Some(v1::check_kind::Kind::Ping(ping)),
            ..Default::default()
        };
        assert_eq!(
            summary::assertions(&monitor(Kind::Check(check))),
            ["packet loss at most 20% (5 packets)"]
        );
    }
}
