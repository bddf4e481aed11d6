//! `vigilmon demo`: breaks and fixes the demo site.

use clap::Subcommand;
use serde_json::json;
use tonic::Code;
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::Format;

#[derive(Debug, Subcommand)]
pub(crate) enum DemoCommand {
    /// Make the demo site fail, for all regions or for one
    Break {
        /// Break the site only for this region [default: all regions]
        #[arg(long, value_name = "REGION", value_parser = crate::flags::non_empty)]
        region: Option<String>,
    },
    /// Fix the demo site
    #[command(visible_alias = "mend")]
    Fix {
        /// Fix the site only for this region [default: all regions]
        #[arg(long, value_name = "REGION", value_parser = crate::flags::non_empty)]
        region: Option<String>,
    },
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &DemoCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let named = |region: &Option<String>| region.clone().unwrap_or_default();
    let response = match command {
        DemoCommand::Break { region } => {
            let region = named(region);
            client.demo().r#break(v1::BreakDemoRequest { region }).await
        }
        DemoCommand::Fix { region } => {
            let region = named(region);
            client.demo().mend(v1::MendDemoRequest { region }).await
        }
    };
    let site = match response {
        Ok(site) => site.into_inner(),
        Err(status) if status.code() == Code::Unimplemented => {
            return Err(Failure::new(
                exit::FAILED,
                "this coordinator is not running the demo".to_owned(),
                "start it with `vigilmon up --demo`",
            ));
        }
        Err(status) => return Err(status.into()),
    };
    let text = match (site.broken_everywhere, site.broken_regions.as_slice()) {
        (true, _) => "the site is broken for all regions".to_owned(),
        (false, []) => "the site is healthy".to_owned(),
        (false, regions) => format!("the site is broken for {}", regions.join(", ")),
    };
    let value = json!({
        "broken_everywhere": site.broken_everywhere,
        "broken_regions": site.broken_regions,
    });
    Ok(done(format, &text, &value))
}
