//! `vigilmon coordinator …`

use clap::Subcommand;
use serde_json::{Value, json};
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

#[derive(Debug, Subcommand)]
pub(crate) enum CoordinatorCommand {
    /// List coordinators and show which one is the leader
    List,
}

/// Does it; the exit code.
pub(crate) async fn run(
    CoordinatorCommand::List: &CoordinatorCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let answer = client
        .fleet()
        .list_coordinators(v1::ListCoordinatorsRequest {})
        .await?;
    let all = answer.into_inner().coordinators;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &all.iter().map(to_json).collect::<Value>())
        }
        Format::Table => output::table(
            ["NAME…", "ADDRESS", "VERSION", "ROLE", "SINCE (UTC)"],
            all.iter().map(row).collect(),
        ),
    }
    Ok(exit::DONE)
}

fn role(one: &v1::Coordinator) -> String {
    format::word(one.role().as_str_name(), "COORDINATOR_ROLE_")
}

fn row(one: &v1::Coordinator) -> [String; 5] {
    let (role, since) = match one.gone {
        true => ("offline".to_owned(), one.last_seen),
        false => (role(one), one.since),
    };
    [
        one.name.clone(),
        one.address.clone(),
        one.version.clone(),
        role,
        format::minute_text(since.as_ref()),
    ]
}

fn to_json(one: &v1::Coordinator) -> Value {
    json!({
        "name": one.name,
        "address": one.address,
        "version": one.version,
        "role": role(one),
        "since": format::time_json(one.since.as_ref()),
        "last_seen": format::time_json(one.last_seen.as_ref()),
        "gone": one.gone,
    })
}
