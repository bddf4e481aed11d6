//! `vigilmon region assign`, `unassign` and `replace`: one region change in many monitors.

use clap::Args;
use tonic::Code;
use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::commands::configuration::print_steps;
use crate::failure::{Failure, exit};
use crate::flags::labels;
use crate::output::{self, Format};

/// The flags that all three commands share.
#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Change only monitors with this label. Repeat to require several labels
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
    /// Print the changes without making them
    #[arg(long)]
    dry_run: bool,
}

/// Removes `old` from the monitors and adds `new`. An empty ID skips that part.
pub(super) async fn run(
    old: &str,
    new: &str,
    options: &Options,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let mut request = v1::ReassignRegionRequest {
        project: client.project.clone(),
        old_region: old.to_owned(),
        new_region: new.to_owned(),
        labels: labels(&options.label)?,
        // Only a dry run returns the complete list of problems.
        dry_run: true,
    };
    let mut response = call(request.clone(), client).await?;
    if !response.problems.is_empty() {
        return Err(rejected(&response.problems));
    }
    if !options.dry_run {
        request.dry_run = false;
        response = call(request, client).await?;
    }
    print_steps(
        &response.steps,
        response.unchanged,
        !options.dry_run,
        format,
    );
    for warning in &response.warnings {
        output::note(&format!("warning: {warning}"));
    }
    Ok(exit::DONE)
}

async fn call(
    request: v1::ReassignRegionRequest,
    client: &Client,
) -> Result<v1::ReassignRegionResponse, Failure> {
    let response = client.configuration().reassign_region(request).await;
    response
        .map(tonic::Response::into_inner)
        .map_err(|status| match status.code() {
            Code::Aborted => Failure::new(
                exit::FAILED,
                "the configuration was changed concurrently; nothing was applied",
                "run the command again",
            ),
            _ => status.into(),
        })
}

fn rejected(problems: &[v1::ConfigProblem]) -> Failure {
    let message = |problem: &v1::ConfigProblem| match problem.field.as_str() {
        "" => problem.message.clone(),
        name => format!("monitor {name}: {}", problem.message),
    };
    Failure {
        code: exit::FAILED,
        messages: problems.iter().map(message).collect(),
        remedies: problems.iter().map(|one| one.remedy.clone()).collect(),
        hint: format!(
            "{}; nothing was changed",
            pluralize(problems.len(), "problem")
        ),
    }
}
