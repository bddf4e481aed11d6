//! `vigilmon heartbeat pings` and `body`: print stored pings and their request bodies.

use std::io::IsTerminal;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use vigilmon_common::heartbeat::Report;
use vigilmon_proto::v1;

use super::BodyArgs;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

/// A kilobyte.
const KILO: u64 = 1_000;

pub(super) const HEADERS: [&str; 7] = [
    "#",
    "TIME ({zone})",
    "SIGNAL",
    "RUN",
    "BODY",
    "RID…",
    "FROM…",
];

/// Prints all pings that are kept.
pub(super) async fn run(name: &str, client: &Client, format: Format) -> Result<u8, Failure> {
    let pings = last(client, name).await?;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &pings.iter().map(to_json).collect::<Value>());
        }
        Format::Table => output::table(HEADERS, pings.iter().map(row).collect()),
    }
    Ok(exit::DONE)
}

/// The pings that are kept, newest first.
pub(super) async fn last(client: &Client, name: &str) -> Result<Vec<v1::Ping>, Failure> {
    let request = v1::ListPingsRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        page_size: 0,
    };
    let response = client.heartbeats().list_pings(request).await?;
    Ok(response.into_inner().pings)
}

pub(super) fn row(ping: &v1::Ping) -> [String; 7] {
    let dash = |text: &str| if text.is_empty() { "-" } else { text }.to_owned();
    let signal = match ping.count {
        0 | 1 => ping.signal.clone(),
        count => format!("{} x{count}", ping.signal),
    };
    let run = match format::span(ping.run.as_ref()) {
        Some(run) => format::elapsed_text(run),
        None if ping.never_finished => "unfinished".to_owned(),
        None => "-".to_owned(),
    };
    let body = match ping.body_size {
        0 => "-".to_owned(),
        bytes if bytes < KILO => format!("{bytes} B"),
        bytes => format!("{} kB", bytes.div_ceil(KILO)),
    };
    [
        ping.number.to_string(),
        format::time_text(ping.time.as_ref()),
        signal,
        run,
        body,
        dash(&ping.rid),
        dash(&ping.from),
    ]
}

pub(super) fn to_json(ping: &v1::Ping) -> Value {
    json!({
        "number": ping.number,
        "at": format::time_json(ping.time.as_ref()),
        "signal": ping.signal,
        "rid": format::text(&ping.rid),
        "method": ping.method,
        "from": format::text(&ping.from),
        "user_agent": format::text(&ping.user_agent),
        "count": ping.count,
        "body_size": ping.body_size,
        "body_kept": ping.body_kept,
        "run_seconds": format::seconds(format::span(ping.run.as_ref())),
        "never_finished": ping.never_finished,
    })
}

/// A one-line message from a ping's body. Returns `None` on errors, so that the heartbeat can still
/// be shown.
pub(super) async fn message(client: &Client, name: &str, number: u64) -> Option<String> {
    let request = v1::GetPingBodyRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        number,
    };
    let response = client.heartbeats().get_ping_body(request).await.ok()?;
    first_line(&response.into_inner().data)
}

/// The message of a report, or the first line of any other text.
fn first_line(data: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(data);
    let message = Report::of_body("", data).message;
    let message = message.as_deref().unwrap_or(&text);
    let line = message
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty())?;
    Some(sanitize(line))
}

/// Prints the request body of a ping.
pub(super) async fn body(args: &BodyArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    // Report an unknown heartbeat as such, not as a missing ping.
    let heartbeat = client.heartbeat(&args.name).await?;
    let request = v1::GetPingBodyRequest {
        project: client.project.clone(),
        r#ref: heartbeat.name,
        number: args.number,
    };
    let response = client.heartbeats().get_ping_body(request).await;
    let data = match response {
        Ok(response) => response.into_inner().data,
        Err(status) => return Err(status.into()),
    };
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &body_json(args.number, &data));
        }
        // Job output can contain terminal escape sequences.
        Format::Table if std::io::stdout().is_terminal() => {
            output::lines(&[sanitize(&String::from_utf8_lossy(&data))]);
        }
        Format::Table => output::bytes(&data),
    }
    Ok(exit::DONE)
}

/// A ping body as JSON. Invalid UTF-8 is also included as base64.
fn body_json(number: u64, data: &[u8]) -> Value {
    let text = String::from_utf8_lossy(data);
    let is_exact = text.as_bytes() == data;
    let bytes = (!is_exact).then(|| BASE64_STANDARD.encode(data));
    json!({ "number": number, "body": text, "data_base64": bytes })
}

/// Replaces all control characters except newlines and tabs.
fn sanitize(text: &str) -> String {
    let shown = |c: char| {
        if c.is_control() && c != '\n' && c != '\t' {
            '\u{fffd}'
        } else {
            c
        }
    };
    text.trim_end()
        .replace("\r\n", "\n")
        .chars()
        .map(shown)
        .collect()
}

#[cfg(test)]
mod tests {
    use vigilmon_common::time::Time;
    use vigilmon_proto::convert::timestamp;

    use super::*;

    fn ping() -> v1::Ping {
        v1::Ping {
            number: 7,
            time: Some(timestamp(Time::from_millis(1_772_359_323_004))),
            signal: "exit 3".to_owned(),
            rid: "nightly-1".to_owned(),
            method: "POST".to_owned(),
            from: "192.0.2.7".to_owned(),
            count: 1,
            body_size: 12_345,
            body_kept: 10_000,
            run: Some(prost_types::Duration {
                seconds: 754,
                nanos: 0,
            }),
            ..Default::default()
        }
    }

    #[test]
    fn a_ping_row_shows_the_result_of_the_run() {
        let row = row(&ping());
        let expected = [
            "7",
            "2026-03-01 10:02:03",
            "exit 3",
            "12m34s",
            "13 kB",
            "nightly-1",
            "192.0.2.7",
        ];
        assert_eq!(row, expected);
    }

    #[test]
    fn json_includes_all_fields_of_a_ping() {
        let value = to_json(&ping());
        assert_eq!(value["at"], "2026-03-01T10:02:03.004Z");
        assert_eq!(value["run_seconds"], 754);
        assert_eq!(
            (&value["body_size"], &value["body_kept"]),
            (&json!(12_345), &json!(10_000))
        );
        assert_eq!(value["user_agent"], Value::Null);
    }

    #[test]
    fn aggregated_pings_and_unfinished_runs_are_shown() {
        let counted = v1::Ping {
            count: 240,
            signal: "success".to_owned(),
            run: None,
            ..ping()
        };
        assert_eq!(row(&counted)[2..4], ["success x240", "-"]);
        let lost = v1::Ping {
            never_finished: true,
            ..counted
        };
        assert_eq!(row(&lost)[3], "unfinished");
    }

    #[test]
    fn a_message_is_one_line_without_terminal_escapes() {
        let line = |body: &[u8]| first_line(body).unwrap_or_default();
        assert_eq!(line(b"\n  disk full\r\n/dev/sda"), "disk full");
        assert_eq!(
            line(br#"{"status": "down", "msg": "disk full"}"#),
            "disk full"
        );
        assert_eq!(line(b"a\x1b[31m"), "a\u{fffd}[31m");
        assert_eq!(first_line(b" \n"), None);
    }

    #[test]
    fn terminal_escapes_in_a_body_are_replaced() {
        assert_eq!(sanitize("a\tb\r\n\u{1b}[31mred\n"), "a\tb\n\u{fffd}[31mred");
        assert_eq!(sanitize("\u{9b}31mred\u{7f}"), "\u{fffd}31mred\u{fffd}");
    }

    #[test]
    fn a_binary_body_is_also_included_as_base64() {
        let text = body_json(7, "grün".as_bytes());
        assert_eq!(
            text,
            json!({ "number": 7, "body": "grün", "data_base64": null })
        );
        let bytes = body_json(7, b"gr\xfcn");
        assert_eq!(bytes["body"], "gr\u{fffd}n");
        assert_eq!(bytes["data_base64"], "Z3L8bg==");
    }
}
