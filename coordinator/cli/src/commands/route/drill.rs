//! `vigilmon route test MONITOR`: sends a test notification to every channel of the monitor,
//! including those in escalation steps.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use serde_json::{Value, json};
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

/// Returns the exit code.
pub(super) async fn run(monitor: &str, client: &Client, format: Format) -> Result<u8, Failure> {
    let response = super::explain::fetch(monitor, Default::default(), client).await?;
    let notified = response
        .explanations
        .iter()
        .chain(&response.warnings)
        .flat_map(|one| &one.heard);
    let channels: BTreeSet<&String> = notified.map(|notified| &notified.channel).collect();
    if channels.is_empty() {
        let word = vigilmon_common::shell::shell_word(monitor);
        let hint = format!("run `vigilmon route explain {word}` to see why");
        return Err(Failure::new(
            exit::FAILED,
            format!("no channel is notified when {monitor} fails"),
            hint,
        ));
    }
    let test = async |channel: &String| {
        let request = v1::TestChannelRequest {
            project: client.project.clone(),
            r#ref: channel.clone(),
            report: false,
            critical: false,
        };
        match client
            .channels()
            .test(request)
            .await
            .map(tonic::Response::into_inner)
        {
            Ok(response) => (channel.clone(), response.delivered, response.detail),
            Err(status) => (channel.clone(), false, status.message().to_owned()),
        }
    };
    let tests = join_all(channels.into_iter().map(test)).await;
    match format {
        Format::Table => {
            for (channel, delivered, detail) in &tests {
                let prefix = if *delivered { "ok    " } else { "fail  " };
                output::lines(&format::wrapped(prefix, &format!("{channel}: {detail}")));
            }
        }
        format => {
            let rows = tests.iter().map(|(channel, delivered, detail)| json!({ "channel": channel, "delivered": delivered, "detail": detail }));
            output::data(format, &rows.collect::<Value>());
        }
    }
    let all_delivered = tests.iter().all(|(_, delivered, _)| *delivered);
    Ok(if all_delivered {
        exit::DONE
    } else {
        exit::FAILED
    })
}
