//! `vigilmon region`: manages regions and their assignment to monitors.

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

mod reassign;

#[derive(Debug, Subcommand)]
pub(crate) enum RegionCommand {
    /// List regions and their agent counts
    List,
    /// Add a region before its first agent connects
    Add(AddArgs),
    /// Set the display name of a region, or make it private or shared
    Set(SetArgs),
    /// Remove a region that no monitor, agent or agent token uses
    Remove(Id),
    /// Add a region to all monitors except script monitors
    #[command(after_help = "Examples:\n  \
        vigilmon region assign frankfurt --dry-run\n  \
        vigilmon region assign frankfurt --label team=web")]
    Assign(AssignArgs),
    /// Remove a region from all monitors
    ///
    /// Nothing changes if any monitor would be left with no regions, or with fewer than its quorum.
    Unassign(AssignArgs),
    /// Replace a region with another in all monitors that use it
    Replace(ReplaceArgs),
}

#[derive(Args, Debug)]
pub(crate) struct AssignArgs {
    /// Region ID
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    name: String,
    #[command(flatten)]
    options: reassign::Options,
}

/// A region and its replacement. An empty ID is rejected because it would select another operation.
#[derive(Args, Debug)]
pub(crate) struct ReplaceArgs {
    /// ID of the region to remove from the monitors
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    old: String,
    /// ID of the region to add in its place
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    new: String,
    #[command(flatten)]
    options: reassign::Options,
}

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Region ID, such as us-east: lowercase letters, digits and hyphens
    name: String,
    /// Name shown in notifications and on web pages [default: derived from the ID]
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    display_name: String,
    /// Hide a region of `default` from other projects. Regions of other projects are always private
    #[arg(long)]
    private: bool,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("settings").required(true).multiple(true)))]
pub(crate) struct SetArgs {
    /// Region ID
    name: String,
    /// Name shown in notifications and on web pages. Use '' to derive it from the ID
    #[arg(long, value_name = "TEXT", group = "settings")]
    display_name: Option<String>,
    /// Hide a region of `default` from other projects
    #[arg(long, group = "settings", conflicts_with = "shared")]
    private: bool,
    /// Let all projects use a region of `default`
    #[arg(long, group = "settings")]
    shared: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Id {
    /// Region ID
    name: String,
}

/// Returns the exit code.
pub(crate) async fn run(
    command: &RegionCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        RegionCommand::List => {
            let request = v1::ListRegionsRequest {
                project: client.project.clone(),
            };
            let regions = client
                .fleet()
                .list_regions(request)
                .await?
                .into_inner()
                .regions;
            match format {
                Format::Json | Format::Yaml => {
                    output::data(format, &regions.iter().map(to_json).collect::<Value>())
                }
                Format::Table => output::table(
                    ["REGION…", "NAME…", "AGENTS CONNECTED", "LOST"],
                    regions.iter().map(row).collect(),
                ),
            }
            Ok(exit::DONE)
        }
        RegionCommand::Add(AddArgs {
            name,
            display_name,
            private,
        }) => {
            let (id, display_name) = (name.clone(), display_name.clone());
            let request = v1::CreateRegionRequest {
                project: client.project.clone(),
                private: *private,
                id,
                display_name,
            };
            let created = client.fleet().create_region(request).await?.into_inner();
            let text = format!("added {}, shown as {}", created.id, created.display_name);
            Ok(done(format, &text, &to_json(&created)))
        }
        RegionCommand::Set(args) => set(args, client, format).await,
        RegionCommand::Remove(Id { name }) => {
            let request = v1::DeleteRegionRequest {
                project: client.project.clone(),
                id: name.clone(),
            };
            client.fleet().delete_region(request).await?;
            let value = json!({ "region": name, "removed": true });
            Ok(done(format, &format!("removed {name}"), &value))
        }
        RegionCommand::Assign(args) => {
            reassign::run("", &args.name, &args.options, client, format).await
        }
        RegionCommand::Unassign(args) => {
            reassign::run(&args.name, "", &args.options, client, format).await
        }
        RegionCommand::Replace(args) => {
            reassign::run(&args.old, &args.new, &args.options, client, format).await
        }
    }
}

async fn set(args: &SetArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let sets_access = args.private || args.shared;
    let mut request = v1::UpdateRegionRequest {
        project: client.project.clone(),
        id: args.name.clone(),
        display_name: args.display_name.clone().unwrap_or_default(),
        private: args.private,
        update_mask: None,
    };
    let paths = &mut request.update_mask.get_or_insert_default().paths;
    paths.extend(
        args.display_name
            .is_some()
            .then(|| "display_name".to_owned()),
    );
    paths.extend(sets_access.then(|| "private".to_owned()));
    let region = client.fleet().update_region(request).await?.into_inner();
    let access = match (sets_access, region.private) {
        (false, _) => "",
        (true, true) => "private and ",
        (true, false) => "shared and ",
    };
    let text = format!("{} is {access}shown as {}", region.id, region.display_name);
    Ok(done(format, &text, &to_json(&region)))
}

fn row(region: &v1::Region) -> [String; 4] {
    [
        region.id.clone(),
        match region.private {
            true => format!("{} (private)", region.display_name),
            false => region.display_name.clone(),
        },
        region.agents_connected.to_string(),
        region.agents_lost.to_string(),
    ]
}

fn to_json(region: &v1::Region) -> Value {
    json!({
        "region": region.id,
        "display_name": region.display_name,
        "agents_connected": region.agents_connected,
        "agents_lost": region.agents_lost,
        "private": region.private,
    })
}
