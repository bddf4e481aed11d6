//! `vigilmon status-page`: manages status pages, their posts and their subscribers.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::status_page::Slug;
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{Edited, EmptyText, Flags, non_empty};
use crate::output::{self, Format};
use crate::pages;

mod backdated;
mod input;
mod mailings;
mod post;
mod show;
mod subscribers;

#[derive(Debug, Subcommand)]
pub(crate) enum StatusPageCommand {
    /// Add a status page and print its URL
    #[command(after_help = "Examples:\n  \
        vigilmon status-page add acme --title Acme --monitors api,shop\n  \
        vigilmon status-page add cloud --title 'Acme Cloud' \\\n    \
        --monitors 'Core/api=Public API,Core/shop=Online shop'")]
    Add(AddArgs),
    /// List status pages
    List,
    /// Show the URL, entries, appearance and posts of a status page
    Show(Named),
    /// Edit a status page
    ///
    /// Settings that you do not specify are unchanged, and an empty string ('') clears a setting. A
    /// list flag replaces the whole list, and each removed entry is printed. To change single
    /// entries, prefix any list flag with add- or remove-, as in --add-monitors or --remove-monitors.
    Edit(EditArgs),
    /// Remove a status page with its posts and subscribers
    Remove(Named),
    /// Post a notice or an update on a status page, or edit or remove a post
    #[command(after_help = "Examples:\n  \
        vigilmon status-page post acme --title 'Slow orders' \\\n    \
        --status investigating --text 'Orders take several minutes.'\n  \
        vigilmon status-page post acme --notice 1 --down Checkout \\\n    \
        --status identified --text 'All orders fail.'\n  \
        vigilmon status-page post acme --notice 1 --recovered Checkout \\\n    \
        --status monitoring --text 'Orders work again.'\n  \
        vigilmon status-page post acme --edit 1 --text 'Orders take a minute.'\n  \
        vigilmon status-page post acme --title 'Orders failed' --down Checkout \\\n    \
        --from '2026-03-01 02:10 UTC' --to '2026-03-01 02:50 UTC' \\\n    \
        --text 'A disk was full.'")]
    Post(post::PostArgs),
    /// List, add or remove the email subscribers of a status page
    #[command(after_help = "Examples:\n  \
        vigilmon status-page subscribers acme\n  \
        vigilmon status-page subscribers acme --add @subscribers.txt\n  \
        vigilmon status-page subscribers acme --remove reader@example.com")]
    Subscribers(subscribers::SubscribersArgs),
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Status page name or ID
    #[arg(value_name = "SLUG")]
    name: String,
}

#[derive(Args, Debug)]
#[command(
    mut_arg("title", |arg| arg.required(true)),
    mut_arg("monitors", |arg| arg.required(true))
)]
pub(crate) struct AddArgs {
    /// Name of the new page, used in its URL: 1 to 60 lowercase letters, digits and hyphens
    #[arg(value_name = "SLUG")]
    name: String,
    #[command(flatten)]
    flags: Flags<v1::StatusPage>,
}

#[derive(Args, Debug)]
pub(crate) struct EditArgs {
    /// Status page name or ID
    #[arg(value_name = "SLUG")]
    name: String,
    /// New name for the page. This changes its URL
    #[arg(long, value_name = "SLUG", value_parser = non_empty)]
    rename: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::StatusPage>,
}

/// Returns the exit code.
pub(crate) async fn run(
    command: &StatusPageCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        StatusPageCommand::Add(args) => add(args, client, format).await,
        StatusPageCommand::Edit(args) => edit(args, client, format).await,
        StatusPageCommand::List => {
            let all = all(client).await?;
            match format {
                Format::Table => output::table(
                    ["NAME…", "TITLE…", "ENTRIES", "URL"],
                    all.iter().map(show::row).collect(),
                ),
                format => output::data(format, &all.iter().map(show::to_json).collect::<Value>()),
            }
            Ok(exit::DONE)
        }
        StatusPageCommand::Show(Named { name }) => {
            let page = get(name, client).await?;
            match format {
                Format::Table => output::lines(&show::lines(&page)),
                format => {
                    let mut value = show::to_json(&page);
                    value["posts"] = page.posts.iter().map(post::to_json).collect();
                    if let Some(queue) = &page.mailings {
                        value["mailings"] = mailings::to_json(queue);
                    }
                    output::data(format, &value);
                }
            }
            Ok(exit::DONE)
        }
        StatusPageCommand::Remove(Named { name }) => {
            let request = v1::DeleteStatusPageRequest {
                project: client.project.clone(),
                r#ref: name.clone(),
                etag: String::new(),
            };
            client.status_pages().delete_status_page(request).await?;
            super::changes::hint_undo();
            let value = json!({ "name": name, "removed": true });
            Ok(done(format, &format!("removed {name}"), &value))
        }
        StatusPageCommand::Post(args) => post::run(args, client, format).await,
        StatusPageCommand::Subscribers(args) => subscribers::run(args, client, format).await,
    }
}

async fn add(args: &AddArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let parsed = args.flags.read(Default::default(), EmptyText::Kept);
    let page = v1::StatusPage {
        name: args.name.clone(),
        ..parsed.message
    };
    if !parsed.errors.is_empty() {
        return Err(parsed
            .errors
            .with_plan_errors(configuration_with(page), client)
            .await);
    }
    let request = v1::CreateStatusPageRequest {
        project: client.project.clone(),
        status_page: Some(page),
    };
    let created = client.status_pages().create_status_page(request).await?;
    let created = created.into_inner();
    done(format, &created.url, &show::to_json(&created));
    if format == Format::Table {
        output::note(&format!(
            "added {}: the page is {}",
            created.name,
            show::access(&created)
        ));
    }
    args.flags.warn_of_empty_values();
    Ok(exit::DONE)
}

async fn edit(args: &EditArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    args.flags
        .require_change("status-page", args.rename.is_some())?;
    let parsed = args.flags.read(Default::default(), EmptyText::Clears);
    if !parsed.errors.is_empty() {
        // The coordinator's validation of the remaining flags depends on the stored page.
        let stored = get(&args.name, client).await?;
        let mut edited = args.flags.read(stored, EmptyText::Clears);
        if let Some(rename) = &args.rename
            && let Err(error) = Slug::parse(rename)
        {
            let message = format!("`{rename}` is not a valid status page name");
            let failure = Failure::of_field("name", &message, &error.to_string());
            edited.errors.record::<()>(Err(failure));
        }
        return Err(edited
            .errors
            .with_plan_errors(configuration_with(edited.message), client)
            .await);
    }
    let get = async || get(&args.name, client).await;
    let update = async |stored: v1::StatusPage, page: v1::StatusPage, mut paths: Vec<String>| {
        paths.extend(args.rename.as_ref().map(|_| "name".to_owned()));
        let request = v1::UpdateStatusPageRequest {
            project: client.project.clone(),
            r#ref: stored.id,
            status_page: Some(v1::StatusPage {
                name: args.rename.clone().unwrap_or_default(),
                etag: stored.etag,
                ..page
            }),
            update_mask: Some(prost_types::FieldMask { paths }),
        };
        Ok(client
            .status_pages()
            .update_status_page(request)
            .await?
            .into_inner())
    };
    let Edited { saved, notes } = args.flags.save(parsed, Clone::clone, get, update).await?;
    let text = format!("saved {}: {}", saved.name, saved.url);
    done(format, &text, &show::to_json(&saved));
    notes.print();
    for warning in &saved.warnings {
        output::note(&format!("warning: {}: {warning}", saved.name));
    }
    if args.flags.has("password") && saved.password().is_empty() {
        output::note("the page is now public: anyone with its URL can view it");
    }
    if args.rename.is_some() {
        output::note("warning: links, feeds and badges that use the previous name no longer work");
    }
    Ok(exit::DONE)
}

fn configuration_with(page: v1::StatusPage) -> v1::Configuration {
    v1::Configuration {
        status_pages: vec![page],
        ..Default::default()
    }
}

async fn get(name: &str, client: &Client) -> Result<v1::StatusPage, Failure> {
    let request = v1::GetStatusPageRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
    };
    let page = client.status_pages().get_status_page(request).await?;
    Ok(page.into_inner())
}

pub(super) async fn all(client: &Client) -> Result<Vec<v1::StatusPage>, Failure> {
    pages::all(async |page_token| {
        let request = v1::ListStatusPagesRequest {
            project: client.project.clone(),
            page_size: pages::LARGEST,
            page_token,
        };
        let page = client.status_pages().list_status_pages(request).await?;
        let page = page.into_inner();
        Ok((page.status_pages, page.next_page_token))
    })
    .await
}
