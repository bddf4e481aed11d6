//! `vigilmon watch`: prints events as they occur, and resumes after a lost connection.

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use tokio_stream::StreamExt;
use tonic::{Code, Status};
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::Failure;
use crate::format;
use crate::output::{self, Format};

/// The response header with the cursor at which the stream starts.
const CURSOR_HEADER: &str = "vigilmon-cursor";
/// The delay before the first reconnection attempt. It doubles up to [`BACKOFF_MAX`].
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon watch\n  \
    vigilmon watch --since-cursor oldest -o json")]
pub(crate) struct WatchArgs {
    /// Start after the event with this cursor. Use `oldest` to start with the oldest retained event
    /// [default: new events only]
    #[arg(
        long,
        value_name = "CURSOR",
        default_value = "",
        hide_default_value = true
    )]
    since_cursor: String,
}

/// Runs until interrupted, stdout is closed, or the coordinator rejects the request.
pub(crate) async fn run(args: &WatchArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut cursor = args.since_cursor.clone();
    let mut backoff = BACKOFF_MIN;
    let mut is_first = true;
    loop {
        let start_cursor = cursor.clone();
        match follow(client, &mut cursor, format).await {
            Err(status) if is_first && cursor == start_cursor => return Err(status.into()),
            Err(status) if is_final(&status) => return Err(status.into()),
            Err(status) => {
                if cursor != start_cursor {
                    backoff = BACKOFF_MIN;
                    output::note(&format!(
                        "connection lost ({}); reconnecting to resume after cursor {cursor}",
                        status.message()
                    ));
                }
            }
        }
        is_first = false;
        tokio::time::sleep(backoff).await;
        backoff = BACKOFF_MAX.min(backoff * 2);
    }
}

/// Prints events until the connection fails.
async fn follow(client: &Client, cursor: &mut String, format: Format) -> Result<!, Status> {
    let request = v1::WatchRequest {
        project: client.project.clone(),
        cursor: cursor.clone(),
    };
    let response = client.events().watch(request).await?;
    let start = response.metadata().get(CURSOR_HEADER);
    if let Some(start) = start.and_then(|start| start.to_str().ok()) {
        start.clone_into(cursor);
    }
    let mut events = response.into_inner();
    while let Some(event) = events.try_next().await? {
        print(&event, format);
        cursor.clone_from(&event.cursor);
    }
    Err(Status::unavailable("the coordinator closed the stream"))
}

/// Whether a retry would fail in the same way.
fn is_final(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unauthenticated
            | Code::PermissionDenied
            | Code::OutOfRange
            | Code::InvalidArgument
            | Code::Unimplemented
    )
}

fn print(event: &v1::Event, format: Format) {
    let data = serde_json::from_str(&event.data).unwrap_or(Value::Null);
    let value = json!({
        "cursor": event.cursor,
        "type": event.r#type,
        "time": format::time_json(event.time.as_ref()),
        "data": data,
    });
    match format {
        Format::Table => output::print_line(&line(event, &value["data"])),
        Format::Json => output::print_line(&value.to_string()),
        Format::Yaml => output::print_line(&format!("---\n{}", output::yaml(&value).trim_end())),
    }
}

/// Formats an event as one line of text.
fn line(event: &v1::Event, data: &Value) -> String {
    let text = |part: &str, field: &str| data[part][field].as_str().unwrap_or_default();
    let subject = match data["monitor"]["name"].as_str() {
        Some(name) => name,
        None => text("system", "summary"),
    };
    let detail = match event.r#type.as_str() {
        "incident.opened" => {
            let failing = data["regions"]["failing"].as_array().into_iter().flatten();
            let failing: Vec<_> = failing.filter_map(Value::as_str).collect();
            let reason = match text("reason", "text") {
                "" => text("reason", "code"),
                reason => reason,
            };
            // A heartbeat has no regions.
            match failing[..] {
                [] => format!(": {reason}"),
                _ => format!(": {reason} ({})", failing.join(", ")),
            }
        }
        "incident.updated" => match text("transition", "by") {
            "" => format!(": {}", text("transition", "kind")),
            by => format!(": {} by {by}", text("transition", "kind")),
        },
        "incident.resolved" => format!(": {}", text("incident", "resolution")),
        kind if kind.starts_with("monitor.") => {
            let reason = data["warning"]["reason"]["text"].as_str();
            format!(": {}", reason.unwrap_or_default())
        }
        _ => String::new(),
    };
    format!(
        "{}  {:<17}  {subject}{detail}",
        format::time_text(event.time.as_ref()),
        event.r#type
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_summarized_in_one_line() {
        let describe_event = |kind: &str, data: Value| {
            let event = v1::Event {
                r#type: kind.to_owned(),
                ..Default::default()
            };
            line(&event, &data)
        };
        let opened = json!({
            "monitor": { "name": "api" },
            "reason": { "code": "http_status", "text": "503 Service Unavailable" },
            "regions": { "failing": ["us-east", "eu-west"] },
        });
        assert_eq!(
            describe_event("incident.opened", opened),
            "-  incident.opened    api: 503 Service Unavailable (us-east, eu-west)"
        );
        let missed = json!({
            "monitor": { "name": "nightly" },
            "reason": { "code": "heartbeat_missed", "text": "no ping since 09:02" },
            "regions": null,
        });
        assert_eq!(
            describe_event("incident.opened", missed),
            "-  incident.opened    nightly: no ping since 09:02"
        );
        let acknowledged = json!({
            "monitor": { "name": "api" },
            "transition": { "kind": "acknowledged", "by": "anna" },
        });
        assert_eq!(
            describe_event("incident.updated", acknowledged),
            "-  incident.updated   api: acknowledged by anna"
        );
        let lost = json!({ "monitor": null, "system": { "summary": "US-East has no agent" } });
        assert_eq!(
            describe_event("system.opened", lost),
            "-  system.opened      US-East has no agent"
        );
    }
}
