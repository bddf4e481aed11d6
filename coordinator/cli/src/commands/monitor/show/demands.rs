//! What a monitor asks and demands of an answer, without anything secret: no value of a header, no
//! body, no password, no token.

use serde_json::{Value, json};
use vigilmon_common::plural::counted;
use vigilmon_proto::v1;
use vigilmon_proto::v1::check_kind::Kind;

use crate::format;

/// What is demanded, in the order in which it is judged.
pub(super) fn words(http: &v1::HttpSpec) -> Vec<String> {
    let mut said = vec![format!("status {}", http.expect_status)];
    let headers = http.expect_headers.iter();
    said.extend(headers.map(|header| format!("header {}", header.name)));
    let quoted = |verb: &str, texts: &[String]| -> Vec<String> {
        let one = |text: &String| format!("{verb} \"{}\"", printable(text));
        texts.iter().map(one).collect()
    };
    said.extend(quoted("contains", &http.contains));
    said.extend(quoted("does not contain", &http.not_contains));
    said.extend(quoted("matches", &http.matches));
    let json = http.json.iter();
    said.extend(json.map(|demand| format!("json {}", printable(demand))));
    said.extend(limits(http.max_latency.as_ref(), &http.degraded_latency));
    said
}

/// The same of a kind that is younger than `http`.
pub(super) fn words_of_check(check: &v1::CheckKind) -> Vec<String> {
    let (what, over_tls, more) = match &check.kind {
        Some(Kind::Tcp(tcp)) => (
            "connection succeeds".to_owned(),
            tcp.over_tls,
            tcp.expect.as_str(),
        ),
        Some(Kind::Tls(_)) => ("handshake succeeds".to_owned(), true, ""),
        Some(Kind::Ping(ping)) => {
            let of = match ping.packets {
                None => String::new(),
                Some(packets) => format!(" ({})", counted(packets, "packet")),
            };
            (
                format!("packet loss at most {}{of}", ping.max_loss),
                false,
                "",
            )
        }
        Some(Kind::Dns(dns)) => {
            let answers = dns.answers.iter().map(|answer| printable(answer));
            let demands = std::iter::once(rcode(dns).to_owned()).chain(answers);
            (demands.collect::<Vec<_>>().join(", "), false, "")
        }
        Some(Kind::Grpc(grpc)) => ("SERVING".to_owned(), grpc.over_tls, ""),
        None => return Vec::new(),
    };
    let mut said = vec![what];
    if over_tls {
        let certificate = if check.insecure { "any" } else { "a valid" };
        said.push(format!("TLS with {certificate} certificate"));
    }
    if !more.is_empty() {
        said.push(format!("response contains \"{more}\""));
    }
    said.extend(limits(check.max_latency.as_ref(), &check.degraded_latency));
    said
}

/// The options of TLS that are set.
pub(super) fn tls_words(kind: &v1::monitor_spec::Kind) -> Vec<String> {
    use v1::monitor_spec::Kind::{Check, Http};
    let (ca, client, warn) = match kind {
        Http(http) => (&http.tls_ca, &http.client_cert, &http.cert_warn),
        Check(check) => (&check.tls_ca, &check.client_cert, &check.cert_warn),
    };
    let mut said = Vec::new();
    if !ca.is_empty() {
        said.push("custom CA".to_owned());
    }
    if !client.is_empty() {
        said.push("client certificate".to_owned());
    }
    let spans = warn.iter().map(|span| format::span_text(Some(span)));
    match spans.collect::<Vec<_>>().join(", ").as_str() {
        "" => {}
        "0s" => said.push("no expiry warning".to_owned()),
        spans => said.push(format!("warns {spans} before expiry")),
    }
    said
}

/// How long an answer may take.
fn limits(
    max: Option<&prost_types::Duration>,
    degraded: &[prost_types::Duration],
) -> impl Iterator<Item = String> {
    let max = max.map(|limit| format!("latency at most {}", format::span_text(Some(limit))));
    let degraded = degraded.iter().zip(["degraded", "critically degraded"]);
    let degraded =
        degraded.map(|(limit, word)| format!("{word} above {}", format::span_text(Some(limit))));
    max.into_iter().chain(degraded)
}

/// What is asked and demanded, for scripts; `url` as it may be shown.
pub(super) fn json(http: &v1::HttpSpec, url: &str) -> Value {
    let headers = http.expect_headers.iter().map(|header| &header.name);
    json!({
        "url": url,
        "method": http.method,
        "expect_status": http.expect_status,
        "contains": http.contains,
        "not_contains": http.not_contains,
        "matches": http.matches,
        "json": http.json,
        "expect_headers": headers.collect::<Vec<_>>(),
        "max_latency_ms": millis(http.max_latency.as_ref()),
        "degraded_latency_ms": all_millis(&http.degraded_latency),
        "follow_redirects": http.follow_redirects,
        "insecure": http.insecure,
        "ip": ip(http.ip),
        "connect_to": format::text(&http.connect_to),
        "cert_warn_days": days(&http.cert_warn),
        "tls_ca": !http.tls_ca.is_empty(),
        "client_cert": !http.client_cert.is_empty(),
    })
}

/// The same of a kind that is younger than `http`; not what is sent, which may hold a password.
pub(super) fn json_of_check(check: &v1::CheckKind) -> Value {
    let mut value = match &check.kind {
        Some(Kind::Tcp(tcp)) => json!({
            "address": tcp.address,
            "over_tls": tcp.over_tls,
            "expect": format::text(&tcp.expect),
        }),
        Some(Kind::Tls(tls)) => json!({ "address": tls.address }),
        Some(Kind::Ping(ping)) => json!({
            "host": ping.host,
            "packets": ping.packets,
            "max_loss_percent": ping.max_loss.trim_end_matches('%').parse::<u8>().ok(),
        }),
        Some(Kind::Dns(dns)) => json!({
            "name": dns.name,
            "record": dns.record().as_str_name().trim_start_matches("DNS_RECORD_"),
            "server": format::text(&dns.server),
            "transport": match dns.transport() {
                v1::DnsTransport::Unspecified => "udp",
                v1::DnsTransport::Tcp => "tcp",
            },
            "answers": dns.answers,
            "rcode": rcode(dns),
        }),
        Some(Kind::Grpc(grpc)) => json!({
            "address": grpc.address,
            "over_tls": grpc.over_tls,
            "service": format::text(&grpc.service),
        }),
        None => json!({}),
    };
    value["max_latency_ms"] = millis(check.max_latency.as_ref());
    value["degraded_latency_ms"] = all_millis(&check.degraded_latency);
    value["ip"] = json!(ip(check.ip));
    let may_speak_tls = match check.kind {
        Some(Kind::Tcp(_) | Kind::Tls(_) | Kind::Grpc(_)) | None => true,
        Some(Kind::Ping(_) | Kind::Dns(_)) => false,
    };
    if may_speak_tls {
        value["insecure"] = json!(check.insecure);
        value["cert_warn_days"] = days(&check.cert_warn);
        value["tls_ca"] = json!(!check.tls_ca.is_empty());
        value["client_cert"] = json!(!check.client_cert.is_empty());
        value["connect_to"] = format::text(&check.connect_to);
    }
    value
}

/// The response code that is expected, as users write it.
fn rcode(dns: &v1::DnsCheck) -> &'static str {
    dns.rcode().as_str_name().trim_start_matches("DNS_RCODE_")
}

fn ip(version: i32) -> &'static str {
    match v1::IpVersion::try_from(version) {
        Ok(v1::IpVersion::IpVersion4) => "4",
        Ok(v1::IpVersion::IpVersion6) => "6",
        _ => "any",
    }
}

fn days(spans: &[prost_types::Duration]) -> Value {
    let days = spans.iter().map(|span| span.seconds as f64 / 86_400.0);
    days.collect()
}

fn all_millis(spans: &[prost_types::Duration]) -> Value {
    spans.iter().map(|span| millis(Some(span))).collect()
}

/// Milliseconds as JSON has them: whole where they are.
fn millis(span: Option<&prost_types::Duration>) -> Value {
    match format::span(span) {
        None => Value::Null,
        Some(span) if span.subsec_nanos().is_multiple_of(1_000_000) => {
            json!(u64::try_from(span.as_millis()).unwrap_or(u64::MAX))
        }
        Some(span) => json!(span.as_secs_f64() * 1000.0),
    }
}

/// A text as one line shows it.
fn printable(text: &str) -> String {
    let mut shown = String::new();
    for letter in text.chars() {
        if letter.is_control() {
            shown.extend(letter.escape_default());
        } else {
            shown.push(letter);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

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
            url: "https://api.example.com/?key=hunter2".to_owned(),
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
    fn demands_are_said_in_the_order_in_which_they_are_judged() {
        let said = [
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
        assert_eq!(words(&spec()), said);
    }

    #[test]
    fn scripts_read_what_is_demanded() {
        let shown = json(&spec(), "https://api.example.com/?key=…");
        assert_eq!(shown["method"], "POST");
        assert_eq!(shown["json"], json!([r#"$.status == "ok""#]));
        assert_eq!(shown["expect_headers"], json!(["X-Cache"]));
        assert_eq!(shown["max_latency_ms"], 900);
        assert_eq!(shown["degraded_latency_ms"], json!([300, 500]));
        assert_eq!(shown["ip"], "any");
        assert_eq!(shown["connect_to"], Value::Null);
        let least = json(&v1::HttpSpec::default(), "");
        assert_eq!(least["max_latency_ms"], Value::Null);
        assert_eq!(least["degraded_latency_ms"], json!([]));
    }

    #[test]
    fn nothing_secret_is_said() {
        let shown = json(&spec(), "https://api.example.com/?key=…").to_string();
        assert!(!shown.contains("hunter2"), "{shown}");
        let said = words(&spec()).join("\n");
        assert!(!said.contains("hunter2"), "{said}");
    }

    #[test]
    fn options_of_tls_are_said_where_they_are_set() {
        let said = |pem: &str, days: &[i64]| {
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
            tls_words(&v1::monitor_spec::Kind::Http(http)).join("; ")
        };
        assert_eq!(said("", &[]), "");
        assert_eq!(said("", &[0]), "no expiry warning");
        assert_eq!(
            said("PEM", &[60, 10]),
            "custom CA; client certificate; warns 60d, 10d before expiry"
        );
    }

    #[test]
    fn a_ping_says_how_many_packets_it_sends() {
        let ping = v1::PingCheck {
            packets: Some(5),
            max_loss: "20%".to_owned(),
            ..Default::default()
        };
        let check = v1::CheckKind {
            kind: Some(Kind::Ping(ping)),
            ..Default::default()
        };
        assert_eq!(
            words_of_check(&check),
            ["packet loss at most 20% (5 packets)"]
        );
    }
}
