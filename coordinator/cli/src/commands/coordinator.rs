//! `vigilmon coordinator`: lists the coordinators and their roles.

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

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    CoordinatorCommand::List: &CoordinatorCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let response = client
        .fleet()
        .list_coordinators(v1::ListCoordinatorsRequest {})
        .await?;
    let all = response.into_inner().coordinators;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &all.iter().map(to_json).collect::<Value>())
        }
        Format::Table => output::table(
            ["NAME…", "ADDRESS", "VERSION", "ROLE", "SINCE ({zone})"],
            all.iter().map(row).collect(),
        ),
    }
    Ok(exit::DONE)
}

fn role(coordinator: &v1::Coordinator) -> String {
    format::word(coordinator.role().as_str_name(), "COORDINATOR_ROLE_")
}

fn row(coordinator: &v1::Coordinator) -> [String; 5] {
    let (role, since) = match coordinator.gone {
        true => ("offline".to_owned(), coordinator.last_seen),
        false => (role(coordinator), coordinator.since),
    };
    [
        coordinator.name.clone(),
        coordinator.address.clone(),
        coordinator.version.clone(),
        role,
        format::minute_text(since.as_ref()),
    ]
}

fn to_json(coordinator: &v1::Coordinator) -> Value {
    json!({
        "name": coordinator.name,
        "address": coordinator.address,
        "version": coordinator.version,
        "role": role(coordinator),
        "since": format::time_json(coordinator.since.as_ref()),
        "last_seen": format::time_json(coordinator.last_seen.as_ref()),
        "gone": coordinator.gone,
    })
}
