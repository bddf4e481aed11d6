//! `vigilmon status-page subscribers`: lists, adds and removes email subscribers.

use clap::Args;
use serde_json::{Value, json};
use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::commands::{done, member};
use crate::failure::{Failure, exit};
use crate::output::{self, Format};
use crate::{format, pages};

#[derive(Args, Debug)]
pub(crate) struct SubscribersArgs {
    /// Status page name or ID
    #[arg(value_name = "SLUG")]
    name: String,
    /// Add this address, or one per line from @FILE or - (standard input), without a confirmation.
    /// Subscriptions must be off
    #[arg(long, value_name = "EMAIL", conflicts_with = "remove")]
    add: Option<String>,
    /// Remove this address instead of listing the subscribers
    #[arg(long, value_name = "EMAIL")]
    remove: Option<String>,
}

/// Runs the command, and returns the exit code.
pub(super) async fn run(
    args: &SubscribersArgs,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    if let Some(argument) = &args.add {
        return add(&args.name, argument, client, format).await;
    }
    let Some(email) = &args.remove else {
        return list(&args.name, client, format).await;
    };
    let request = v1::DeleteSubscriberRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        email: email.clone(),
    };
    let deleted = client.status_pages().delete_subscriber(request).await;
    deleted.map_err(|status| Failure::from(status).rename_field("email", "--remove"))?;
    Ok(member::removed(email, format))
}

async fn add(name: &str, argument: &str, client: &Client, format: Format) -> Result<u8, Failure> {
    let text = super::input::read("--add", argument)?;
    let request = v1::AddSubscribersRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        // With the blank lines, a position in an error is a line number.
        emails: text
            .replace("\r\n", "\n")
            .split(['\n', '\r'])
            .map(str::to_owned)
            .collect(),
    };
    let response = client.status_pages().add_subscribers(request).await;
    let response =
        response.map_err(|status| Failure::from(status).rename_field("emails", "--add"))?;
    let v1::AddSubscribersResponse { added, existing } = response.into_inner();
    let others = match existing {
        0 => String::new(),
        1 => "; 1 was already subscribed".to_owned(),
        _ => format!("; {existing} were already subscribed"),
    };
    let text = format!("added {} to {name}{others}", pluralize(added, "subscriber"));
    Ok(done(
        format,
        &text,
        &json!({"added": added, "existing": existing}),
    ))
}

async fn list(name: &str, client: &Client, format: Format) -> Result<u8, Failure> {
    let subscribers = pages::all(async |page_token| {
        let request = v1::ListSubscribersRequest {
            project: client.project.clone(),
            r#ref: name.to_owned(),
            page_size: pages::LARGEST,
            page_token,
            search: String::new(),
        };
        let page = client.status_pages().list_subscribers(request).await?;
        let page = page.into_inner();
        Ok((page.subscribers, page.next_page_token))
    })
    .await?;
    match format {
        Format::Table => output::wrapped_table(
            ["EMAIL…", "STATE", "SINCE ({zone})"],
            subscribers.iter().map(row).collect(),
        ),
        format => output::data(format, &subscribers.iter().map(to_json).collect::<Value>()),
    }
    Ok(exit::DONE)
}

fn row(subscriber: &v1::Subscriber) -> [String; 3] {
    let since = format::time_text(subscriber.since.as_ref());
    [subscriber.email.clone(), state(subscriber), since]
}

fn to_json(subscriber: &v1::Subscriber) -> Value {
    json!({
        "email": subscriber.email,
        "state": state(subscriber),
        "since": format::time_json(subscriber.since.as_ref()),
    })
}

fn state(subscriber: &v1::Subscriber) -> String {
    format::word(subscriber.state().as_str_name(), "SUBSCRIBER_STATE_")
}
