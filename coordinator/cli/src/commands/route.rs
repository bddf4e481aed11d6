//! `vigilmon route`: manages, explains and tests notification routes.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::matcher::parse_labels;
use vigilmon_proto::keys::MATCH;
use vigilmon_proto::v1;

use super::unrouted::done_with_warning;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{Edited, EmptyText, Flags, non_empty};
use crate::output::{self, Format};
use crate::pages;

mod drill;
mod explain;
mod show;

use show::{lines, row, summary, to_json};

#[derive(Debug, Subcommand)]
pub(crate) enum RouteCommand {
    /// Add a route
    ///
    /// A route applies when all of its matchers match. A route without matchers applies to all
    /// global incidents.
    #[command(after_help = "Examples:\n  \
        vigilmon route add all --to team\n  \
        vigilmon route add urgent --severity critical --to team \\\n    \
        --then 5m=on-call --remind 30m\n  \
        vigilmon route add rest --label 'team!=shop' --to platform")]
    Add(AddArgs),
    /// List routes
    List,
    /// Show the details of a route
    Show(Named),
    /// Edit a route
    ///
    /// Settings that you do not specify are unchanged, and an empty string ('') clears a setting. A
    /// list flag replaces the whole list, and each removed entry is printed. To change single
    /// entries, prefix any list flag with add- or remove-, as in --add-to or --remove-monitor.
    Edit(EditArgs),
    /// Remove a route
    Remove(Named),
    /// Explain which channels are notified for a monitor or an incoming alert, and why
    #[command(after_help = "Examples:\n  \
        vigilmon route explain api\n  \
        vigilmon route explain --label 'team=db, severity=page'")]
    Explain(ExplainArgs),
    /// Send a test notification to every channel of a monitor
    ///
    /// Tests every channel that would be notified, including those in escalation steps. Exits with
    /// status 1 if any delivery fails.
    Test(TestArgs),
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Route name or ID
    name: String,
}

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct ExplainArgs {
    /// Name or ID of a monitor or heartbeat
    #[arg(value_parser = non_empty)]
    monitor: Option<String>,
    /// Explain an incoming alert with this label instead (repeatable)
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct TestArgs {
    /// Name or ID of a monitor or heartbeat
    #[arg(value_parser = non_empty)]
    monitor: String,
}

#[derive(Args, Debug)]
#[command(mut_arg("to", |arg| arg.required(true)))]
pub(crate) struct AddArgs {
    /// Name of the new route
    name: String,
    #[command(flatten)]
    flags: Flags<v1::Route>,
}

#[derive(Args, Debug)]
pub(crate) struct EditArgs {
    /// Route name or ID
    name: String,
    /// New name for the route
    #[arg(long, value_name = "NAME", value_parser = non_empty)]
    rename: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::Route>,
}

/// Returns the exit code.
pub(crate) async fn run(
    command: &RouteCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        RouteCommand::Add(args) => add(args, client, format).await,
        RouteCommand::Edit(args) => edit(args, client, format).await,
        RouteCommand::List => {
            let all = all(client).await?;
            match format {
                Format::Table => {
                    let has_scopes = client.has_several_regions().await;
                    output::table(
                        ["NAME…", "MATCHES…", "CHANNELS…", "ESCALATION…"],
                        all.iter().map(|route| row(route, has_scopes)).collect(),
                    );
                }
                format => output::data(format, &all.iter().map(to_json).collect::<Value>()),
            }
            Ok(exit::DONE)
        }
        RouteCommand::Show(Named { name }) => {
            let route = get(name, client).await?;
            match format {
                Format::Table => output::lines(&lines(&route, client.has_several_regions().await)),
                format => output::data(format, &to_json(&route)),
            }
            Ok(exit::DONE)
        }
        RouteCommand::Remove(Named { name }) => {
            let request = v1::DeleteRouteRequest {
                project: client.project.clone(),
                r#ref: name.clone(),
                etag: String::new(),
            };
            let removed = client.routes().delete_route(request).await?.into_inner();
            super::changes::hint_undo();
            let value = json!({ "name": name, "removed": true });
            let text = format!("removed {name}");
            let code = done_with_warning(format, &text, value, removed.unheard.as_ref());
            warn(&removed.warnings);
            Ok(code)
        }
        RouteCommand::Test(args) => drill::run(&args.monitor, client, format).await,
        RouteCommand::Explain(args) => explain::run(args, client, format).await,
    }
}

async fn add(args: &AddArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut parsed = args.flags.read(Default::default(), EmptyText::Skipped);
    args.flags.reject_empty(&MATCH, &mut parsed.errors);
    let route = v1::Route {
        name: args.name.clone(),
        ..parsed.errors.or(parsed.message)?
    };
    let mut requested = route.matchers.iter();
    let has_operators = requested.any(|it| parse_labels(it).is_err());
    let request = v1::CreateRouteRequest {
        project: client.project.clone(),
        route: Some(route),
    };
    let created = client.routes().create_route(request).await?.into_inner();
    let summary = summary(&created, client.has_several_regions().await);
    let text = format!("added {}: {summary}", created.name);
    let code = done_with_warning(format, &text, to_json(&created), created.unheard.as_ref());
    args.flags.warn_of_empty_values();
    warn(&created.warnings);
    if has_operators && created.matchers.is_empty() {
        output::note(
            "warning: the coordinator ignored the matchers with !=, =~ or !~, so the route matches more; \
             upgrade it, and edit the route",
        );
    }
    Ok(code)
}

async fn edit(args: &EditArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    args.flags.require_change("route", args.rename.is_some())?;
    let parsed = args.flags.read(Default::default(), EmptyText::Skipped);
    let get = async || get(&args.name, client).await;
    let update = async |stored: v1::Route, route: v1::Route, mut paths: Vec<String>| {
        paths.extend(args.rename.as_ref().map(|_| "name".to_owned()));
        let request = v1::UpdateRouteRequest {
            project: client.project.clone(),
            r#ref: stored.id,
            route: Some(v1::Route {
                name: args.rename.clone().unwrap_or_default(),
                etag: stored.etag,
                ..route
            }),
            update_mask: Some(prost_types::FieldMask { paths }),
        };
        Ok(client.routes().update_route(request).await?.into_inner())
    };
    let Edited { saved, notes } = args.flags.save(parsed, Clone::clone, get, update).await?;
    let summary = summary(&saved, client.has_several_regions().await);
    let text = format!("saved {}: {summary}", saved.name);
    let code = done_with_warning(format, &text, to_json(&saved), saved.unheard.as_ref());
    notes.print();
    warn(&saved.warnings);
    Ok(code)
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        output::note(&format!("warning: {warning}"));
    }
}

async fn get(name: &str, client: &Client) -> Result<v1::Route, Failure> {
    let request = v1::GetRouteRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
    };
    Ok(client.routes().get_route(request).await?.into_inner())
}

pub(super) async fn all(client: &Client) -> Result<Vec<v1::Route>, Failure> {
    pages::all(async |page_token| {
        let request = v1::ListRoutesRequest {
            project: client.project.clone(),
            page_size: pages::LARGEST,
            page_token,
        };
        let page = client.routes().list_routes(request).await?.into_inner();
        Ok((page.routes, page.next_page_token))
    })
    .await
}
