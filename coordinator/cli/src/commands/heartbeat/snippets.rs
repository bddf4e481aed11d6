//! `vigilmon heartbeat show NAME --snippets`: prints example code that pings a heartbeat.

use serde_json::{Value, json};
use vigilmon_common::heartbeat::HeartbeatSpec;
use vigilmon_common::heartbeat::snippets::{self, Snippet};
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_proto::convert::heartbeat::draft_from_wire;
use vigilmon_proto::v1;

use super::urls;
use super::urls::UrlLookup;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

/// Prints all snippets, or one tool's snippet without a heading so that it can be saved as a file.
pub(super) async fn run(
    name: &str,
    tool: &str,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let heartbeat = client.heartbeat(name).await?;
    let url = match urls::lookup(client, &heartbeat.id).await? {
        UrlLookup::Url(url) => url,
        UrlLookup::Hidden => {
            let message = "permission denied: snippets contain the ping URL";
            let hint = "use a token with the editor or admin role";
            return Err(Failure::new(exit::DENIED, message, hint));
        }
        UrlLookup::Unreadable(failure) => return Err(failure),
    };
    let spec = spec(&heartbeat)?;
    let mut all = snippets::all(&url.url, &spec);
    if !tool.is_empty() {
        let tools: Vec<&str> = all.iter().map(|snippet| snippet.tool).collect();
        if !tools.contains(&tool) {
            let message = format!("--snippets: unknown tool `{tool}`");
            let hint = format!("use one of: {}", tools.join(", "));
            return Err(Failure::usage(message, hint));
        }
        all.retain(|snippet| snippet.tool == tool);
    }
    match format {
        Format::Json | Format::Yaml => output::data(format, &to_json(&all)),
        Format::Table => {
            if spec.max_run.is_none() {
                output::note(
                    "hint: set --max-run to be notified of a killed or hung run before the next one",
                );
            }
            output::lines(&lines(&all));
        }
    }
    Ok(exit::DONE)
}

/// Converts the stored spec to its domain type. Channels are dropped, because snippets do not need
/// them.
fn spec(heartbeat: &v1::Heartbeat) -> Result<HeartbeatSpec, Failure> {
    let mut spec = heartbeat.spec.clone().unwrap_or_default();
    spec.notify.clear();
    let checked = draft_from_wire(&heartbeat.name, &spec)
        .and_then(|draft| draft.check(&ValidationContext::default()));
    checked.map_err(|problems| {
        let message = format!(
            "{} uses settings that this version does not support: {problems}",
            heartbeat.name
        );
        let hint = "use the same version of `vigilmon` as the coordinator";
        Failure::new(exit::FAILED, message, hint)
    })
}

fn lines(all: &[Snippet]) -> Vec<String> {
    if let [only] = all {
        return vec![only.text.trim_end().to_owned()];
    }
    let mut lines = Vec::new();
    for snippet in all {
        if !lines.is_empty() {
            lines.push(String::new());
        }
        lines.push(format!("== {} ({})", snippet.title, snippet.tool));
        lines.push(String::new());
        lines.push(snippet.text.trim_end().to_owned());
    }
    lines
}

fn to_json(all: &[Snippet]) -> Value {
    let one = |snippet: &Snippet| json!({ "tool": snippet.tool, "title": snippet.title, "text": snippet.text });
    json!({ "snippets": all.iter().map(one).collect::<Value>() })
}
