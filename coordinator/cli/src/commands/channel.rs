//! `vigilmon channel`: manages and tests notification channels.

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::notify::channel::ChannelKind;
use vigilmon_common::notify::service::twilio_call::TWILIO_CALL;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::REPORT;
use vigilmon_proto::v1;

use super::done;
use super::unrouted::done_with_warning;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{EmptyText, Flags};
use crate::output::{self, Format};
use crate::{format, pages};

mod deliveries;
mod edit;
mod report;
pub(super) mod rotation;
mod usage;

#[derive(Debug, Subcommand)]
pub(crate) enum ChannelCommand {
    /// Add a notification channel
    #[command(after_help = "Examples:\n  \
        vigilmon channel add on-call --email ops@example.com,lead@example.com\n  \
        vigilmon channel add team --slack env:SLACK_WEBHOOK_URL\n  \
        vigilmon channel add pager --webhook https://pager.example.com/vigilmon \\\n    \
        --fallback on-call\n  \
        vigilmon channel add primary --rotation a,b --start '2027-01-04 09:00'")]
    Add(AddArgs),
    /// Change a channel, and enable it if it was disabled
    #[command(
        after_help = "Omitted flags keep their values, and an empty value clears a setting. \
        If you\nchange the host, specify the keys and tokens again. To change one entry of\na list, use --add-email, \
        --remove-email, --add-header or --remove-header.\n\nExamples:\n  \
        vigilmon channel edit team --slack env:SLACK_WEBHOOK_URL\n  \
        vigilmon channel edit on-call --add-email ana@example.com\n  \
        vigilmon channel edit pager --fallback on-call"
    )]
    Edit(edit::EditArgs),
    /// List channels
    List,
    /// Show the details of a channel
    Show(Named),
    /// Send a test notification and report the result
    Test(TestArgs),
    /// List pending notifications and delivery attempts, or resend a notification
    Deliveries(deliveries::DeliveriesArgs),
    /// Remove a channel
    Remove(Named),
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Channel name or ID
    name: String,
}

#[derive(Args, Debug)]
pub(crate) struct TestArgs {
    /// Channel name or ID
    name: String,
    /// Send the latest uptime report instead
    #[arg(long)]
    report: bool,
    /// Use the priority of a critical alert, which can override Do Not Disturb
    #[arg(long, conflicts_with = "report")]
    critical: bool,
}

#[derive(Args, Debug)]
#[command(
    group(clap::ArgGroup::new("kind").required(true).args(type_flags())),
    override_usage = "vigilmon channel add [OPTIONS] <NAME> --<TYPE> <DESTINATION>",
    mut_arg("secret", |arg| arg.requires("webhook"))
)]
pub(crate) struct AddArgs {
    /// Name of the new channel
    name: String,
    #[command(flatten)]
    flags: Flags<v1::Channel>,
}

/// The IDs of the flags that select a channel type.
fn type_flags() -> impl Iterator<Item = String> {
    let names = ChannelKind::choices().into_iter();
    names.map(|name| name.replace('_', "-"))
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &ChannelCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        ChannelCommand::Add(args) => add(args, client, format).await.map_err(with_token_hint),
        ChannelCommand::Edit(args) => edit::run(args, client, format)
            .await
            .map_err(with_token_hint),
        ChannelCommand::List => {
            let all = all(client).await?;
            match format {
                Format::Json | Format::Yaml => {
                    output::data(format, &all.iter().map(to_json).collect::<Value>())
                }
                Format::Table => print_table(&all),
            }
            Ok(exit::DONE)
        }
        ChannelCommand::Show(Named { name }) => {
            let channel = get(client, name).await?;
            match format {
                Format::Json | Format::Yaml => output::data(format, &to_json(&channel)),
                Format::Table => {
                    let usage = usage::of(&channel, client).await?;
                    let usage = output::with_selected_project(&usage);
                    output::lines(&lines(&channel, &usage));
                }
            }
            Ok(exit::DONE)
        }
        ChannelCommand::Test(args) => test(args, client, format).await,
        ChannelCommand::Deliveries(args) => deliveries::run(args, client, format).await,
        ChannelCommand::Remove(Named { name }) => {
            let channel = get(client, name).await?;
            let request = v1::DeleteChannelRequest {
                project: client.project.clone(),
                r#ref: channel.id.clone(),
                etag: String::new(),
            };
            let removal = async { client.channels().delete_channel(request).await };
            let removed = super::configuration::with_removal_notes(client, &channel.id, removal)
                .await?
                .into_inner();
            let value = json!({ "id": channel.id, "name": channel.name, "removed": true });
            let text = format!("removed {}", channel.name);
            Ok(done_with_warning(
                format,
                &text,
                value,
                removed.unheard.as_ref(),
            ))
        }
    }
}

/// `--token` is easily mistaken for the token of a service, but it replaces the API token.
fn with_token_hint(mut failure: Failure) -> Failure {
    if failure.code == exit::DENIED && failure.hint.contains("--token") {
        failure.hint += "; for the token of a notification service, use --access-token";
    }
    failure
}

pub(super) async fn get(client: &Client, name: &str) -> Result<v1::Channel, Failure> {
    let request = v1::GetChannelRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
    };
    Ok(client.channels().get_channel(request).await?.into_inner())
}

async fn test(args: &TestArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let name = args.name.as_str();
    let what = match args.report {
        true => "report",
        false => "test notification",
    };
    let request = v1::TestChannelRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        report: args.report,
        critical: args.critical,
    };
    let response = client.channels().test(request).await?.into_inner();
    if !response.delivered {
        // The detail of a connection failure or an exceeded email limit ends with its remedy.
        let (cause, hint) = match response.detail.split_once("; ") {
            Some((cause, remedy)) if cause.starts_with("cannot connect") => (cause, remedy),
            Some((cause, remedy)) if remedy.starts_with("wait until") => (cause, remedy),
            _ => (
                response.detail.as_str(),
                "test notifications are not retried; to change a setting, use \
                 `vigilmon channel edit`",
            ),
        };
        let message = format!("the {what} to {name} failed: {cause}");
        return Err(Failure::new(exit::FAILED, message, hint));
    }
    let value = json!({ "delivered": true, "detail": response.detail, "key": response.key });
    Ok(done(
        format,
        &format!("{what} delivered: {}", response.detail),
        &value,
    ))
}

async fn add(args: &AddArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut parsed = args.flags.read(Default::default(), EmptyText::Kept);
    args.flags.reject_empty(&REPORT, &mut parsed.errors);
    let channel = v1::Channel {
        name: args.name.clone(),
        ..parsed.errors.or(parsed.message)?
    };
    if rotation::of(&channel).is_some() {
        rotation::require_support(client).await?;
    }
    let request = v1::CreateChannelRequest {
        project: client.project.clone(),
        channel: Some(channel),
    };
    let created = client
        .channels()
        .create_channel(request)
        .await?
        .into_inner();
    let generated_secret = match &created.kind {
        Some(v1::channel::Kind::Webhook(hook)) if !args.flags.has("secret") => hook.secret.clone(),
        _ => String::new(),
    };
    let usage = usage::of_new(&created, client).await?;
    print_saved("added", &created, &generated_secret, format);
    output::note(&usage);
    args.flags.warn_of_empty_values();
    rotation::warn_if_ignored(&args.flags, &created);
    Ok(exit::DONE)
}

/// Prints a channel, with the signing secret if one was generated for it.
fn print_saved(verb: &str, channel: &v1::Channel, generated_secret: &str, format: Format) {
    let mut value = to_json(channel);
    if !generated_secret.is_empty() {
        value["secret"] = json!(generated_secret);
    }
    let text = format!("{verb} {}: {}", channel.name, channel.target);
    done(format, &text, &value);
    if !generated_secret.is_empty() && format == Format::Table {
        output::lines(&[format!("secret (shown only once): {generated_secret}")]);
    }
    if let Some(it) = channel.report.as_ref().filter(|_| format == Format::Table) {
        output::lines(&[report::schedule(it, &channel.time_zone)]);
    }
    if let Some(text) = rotation::on_call_text(channel).filter(|_| format == Format::Table) {
        output::sentence(&format!("on call: {text}"));
    }
    for warning in &channel.warnings {
        output::note(&format!("warning: {warning}"));
    }
}

pub(super) async fn all(client: &Client) -> Result<Vec<v1::Channel>, Failure> {
    pages::all(async |page_token| {
        let request = v1::ListChannelsRequest {
            project: client.project.clone(),
            page_size: pages::LARGEST,
            page_token,
        };
        let page = client.channels().list_channels(request).await?.into_inner();
        Ok((page.channels, page.next_page_token))
    })
    .await
}

fn kind(channel: &v1::Channel) -> &str {
    match &channel.kind {
        Some(v1::channel::Kind::Service(service)) => &service.name,
        Some(v1::channel::Kind::Webhook(_)) => "webhook",
        Some(v1::channel::Kind::Slack(_)) => "slack",
        Some(v1::channel::Kind::Discord(_)) => "discord",
        Some(v1::channel::Kind::Email(_)) => "email",
        Some(v1::channel::Kind::Inbox(_)) => "inbox",
        Some(v1::channel::Kind::Rotation(_)) => "rotation",
        None => "unknown",
    }
}

/// Whether its notifications are phone calls, which only critical incidents cause.
pub(super) fn is_call(channel: &v1::Channel) -> bool {
    kind(channel) == TWILIO_CALL.name
}

/// The settings of a service that are not secrets, such as a recipient.
fn settings(channel: &v1::Channel) -> BTreeMap<&String, &String> {
    let Some(v1::channel::Kind::Service(service)) = &channel.kind else {
        return BTreeMap::new();
    };
    let settings = service.settings.iter();
    settings.filter(|(_, value)| *value != MASK).collect()
}

fn state(channel: &v1::Channel) -> String {
    match channel.disabled.as_str() {
        "" => match &channel.report {
            Some(it) => format!("enabled, {}", report::brief(it)),
            None => "enabled".to_owned(),
        },
        reason => format!("disabled: {reason}"),
    }
}

/// Never shortens the state of a channel with a report.
fn print_table(all: &[v1::Channel]) {
    let header = |state| ["NAME…", "TYPE", "TARGET…", "FALLBACK…", state];
    let rows = all.iter().map(row).collect();
    if all.iter().all(|it| it.report.is_none()) {
        output::table(header("STATE…"), rows);
    } else if all.iter().all(|it| it.disabled.is_empty()) {
        output::table(header("STATE"), rows);
    } else {
        // The reason for disabling a channel can be wider than the terminal.
        output::wrapped_table(header("STATE…"), rows);
    }
}

fn row(channel: &v1::Channel) -> [String; 5] {
    [
        channel.name.clone(),
        kind(channel).to_owned(),
        channel.target.clone(),
        match channel.fallback.as_str() {
            "" => "-".to_owned(),
            fallback => fallback.to_owned(),
        },
        state(channel),
    ]
}

fn lines(channel: &v1::Channel, usage: &str) -> Vec<String> {
    let mut lines = vec![
        format!("{} ({})", channel.name, channel.id),
        format::field("Type", kind(channel)),
    ];
    match rotation::of(channel) {
        Some(it) => lines.extend(rotation::lines(it)),
        None => lines.push(format::field("Target", &channel.target)),
    }
    if let Some(text) = rotation::on_call_text(channel) {
        lines.extend(format::wrapped_field("On call", &text));
    }
    lines.push(format::field("State", &state(channel)));
    let settings = settings(channel);
    if !settings.is_empty() {
        let pairs = settings.iter().map(|(key, value)| format!("{key}={value}"));
        lines.extend(format::filled("Settings", pairs, ", "));
    }
    if !channel.fallback.is_empty() {
        lines.push(format::field("Fallback", &channel.fallback));
    }
    if !channel.time_zone.is_empty() {
        lines.push(format::field("Time zone", &channel.time_zone));
    }
    lines.extend(channel.report.iter().flat_map(report::lines));
    let words = usage.split_whitespace().map(str::to_owned);
    lines.extend(format::filled("Routing", words, " "));
    lines
}

fn to_json(channel: &v1::Channel) -> Value {
    json!({
        "id": channel.id,
        "name": channel.name,
        "kind": kind(channel),
        "target": channel.target,
        "settings": settings(channel),
        "fallback": format::text(&channel.fallback),
        "time_zone": format::text(&channel.time_zone),
        "report": channel.report.as_ref().map(report::to_json),
        "rotation": rotation::of(channel).map(rotation::to_json),
        "on_call": channel.on_call.as_ref().map(rotation::on_call_json),
        "disabled": format::text(&channel.disabled),
        "created_at": format::time_json(channel.create_time.as_ref()),
        "etag": channel.etag,
    })
}
