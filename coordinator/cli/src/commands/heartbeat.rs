//! `vigilmon heartbeat`: manages heartbeats.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use vigilmon_common::duration;
use vigilmon_common::heartbeat::TIME_ZONE_DEFAULT;
use vigilmon_common::name::Name;
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_spec::Schedule;

use super::dependencies::warn_of_release;
use super::selection::Selection;
use super::unrouted::{Outcomes, done_with_warning};
use super::{done, shell_word, wrong_resource_type};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{Edited, EmptyText, Flags, non_empty};
use crate::output::{self, Format};
use crate::{format, local_zone, pages};

mod marks;
mod pings;
mod show;
mod snippets;
mod urls;

#[derive(Debug, Subcommand)]
pub(crate) enum HeartbeatCommand {
    /// Add a heartbeat and print its ping URL
    #[command(after_help = "Examples:\n  \
        vigilmon heartbeat add sync-inventory --every 5m --grace 1m\n  \
        vigilmon heartbeat add backup --cron '0 2 * * *' --tz Europe/Berlin")]
    Add(AddArgs),
    /// List heartbeats
    List(ListArgs),
    /// Show the schedule, status and recent pings of a heartbeat
    Show(ShowArgs),
    /// Edit a heartbeat
    ///
    /// Settings that you do not specify are unchanged, and an empty string ('') clears a setting. A
    /// list flag replaces the whole list, and each removed entry is printed. To change single
    /// entries, prefix any list flag with add- or remove-, as in --add-label or --remove-notify.
    Edit(EditArgs),
    /// Pause alerts for heartbeats (pings are still recorded)
    Pause(Names),
    /// Resume alerts for paused heartbeats
    Resume(Names),
    /// Remove a heartbeat
    Remove(Named),
    /// Replace the ping URL of a heartbeat and print the new URL
    Rotate(RotateArgs),
    /// List the recent pings of a heartbeat, newest first
    Pings(Named),
    /// Print the request body of a ping
    Body(BodyArgs),
    /// Print the project's ping key, used in /ping/s/KEY/SLUG URLs
    Key(KeyArgs),
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// Filter by status (comma-separated): new, up, late, down, paused
    #[arg(
        long,
        value_name = "STATUS",
        value_delimiter = ',',
        ignore_case = true,
        hide_possible_values = true,
        value_parser = ["new", "up", "late", "down", "paused"]
    )]
    status: Vec<String>,
    /// Filter by label. Repeat to require several labels
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct Names {
    /// Heartbeat names or IDs
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Heartbeat name or ID
    name: String,
}

#[derive(Args, Debug)]
#[command(
    override_usage = "vigilmon heartbeat add [OPTIONS] <NAME> --every <DURATION>\n       \
                      vigilmon heartbeat add [OPTIONS] <NAME> --cron <EXPRESSION>",
    group(clap::ArgGroup::new("schedule").required(true).args(["every", "cron"])),
    mut_arg("tz", |arg| arg.requires("cron").conflicts_with("every"))
)]
pub(crate) struct AddArgs {
    /// Name of the new heartbeat
    name: String,
    #[command(flatten)]
    flags: Flags<v1::HeartbeatSpec>,
}

#[derive(Args, Debug)]
#[command(
    group(clap::ArgGroup::new("schedule").args(["every", "cron"])),
    mut_arg("tz", |arg| arg.conflicts_with("every"))
)]
pub(crate) struct EditArgs {
    /// Heartbeat name or ID
    name: String,
    /// New name for the heartbeat
    #[arg(long, value_name = "NAME", value_parser = non_empty)]
    rename: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::HeartbeatSpec>,
}

#[derive(Args, Debug)]
pub(crate) struct ShowArgs {
    /// Heartbeat name or ID
    name: String,
    /// Print code snippets that ping the heartbeat, for all tools or only for TOOL
    #[arg(
        long,
        value_name = "TOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = ""
    )]
    snippets: Option<String>,
    /// Extra argument, accepted only to report a clearer error
    #[arg(hide = true)]
    more: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct RotateArgs {
    /// Heartbeat name or ID
    name: String,
    /// How long the previous URL remains valid, at most 30d. Use 0s to invalidate it immediately
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "24h")]
    overlap: Duration,
}

#[derive(Args, Debug)]
pub(crate) struct BodyArgs {
    /// Heartbeat name or ID
    name: String,
    /// Ping number, as listed by `heartbeat pings`
    number: u64,
}

#[derive(Args, Debug)]
pub(crate) struct KeyArgs {
    /// Generate a new key. URLs with the previous key stop working
    #[arg(long)]
    rotate: bool,
}

impl HeartbeatCommand {
    /// The name or ID of the existing heartbeat that the command targets.
    fn target_name(&self) -> Option<&str> {
        match self {
            Self::Add(_) | Self::List(_) | Self::Pause(_) | Self::Resume(_) | Self::Key(_) => None,
            Self::Show(args) => Some(&args.name),
            Self::Edit(args) => Some(&args.name),
            Self::Rotate(args) => Some(&args.name),
            Self::Body(args) => Some(&args.name),
            Self::Remove(Named { name }) | Self::Pings(Named { name }) => Some(name),
        }
    }
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &HeartbeatCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match (
        Box::pin(execute(command, client, format)).await,
        command.target_name(),
    ) {
        (Err(failure), Some(name)) => Err(explain_not_found(failure, name, client).await),
        (result, _) => result,
    }
}

/// Monitors and heartbeats share a namespace, so the user may have meant a monitor.
async fn explain_not_found(failure: Failure, name: &str, client: &Client) -> Failure {
    if failure.code == exit::NOT_FOUND
        && let Ok(found) = client.monitor(name).await
    {
        return wrong_resource_type(&found.name, "a monitor", "monitor");
    }
    failure
}

/// Fetches all of the heartbeats first, so that a mistyped name changes nothing.
async fn find_all(args: &Names, client: &Client) -> Result<Vec<v1::Heartbeat>, Failure> {
    let (mut all, mut missing) = (Vec::new(), Vec::new());
    for name in &args.names {
        match client.heartbeat(name).await {
            Ok(found) => all.push(found),
            Err(failure) if failure.code == exit::NOT_FOUND => {
                missing.push(explain_not_found(failure, name, client).await);
            }
            Err(failure) => return Err(failure),
        }
    }
    missing
        .into_iter()
        .reduce(Failure::and)
        .map_or(Ok(all), Err)
}

async fn pause(args: &Names, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut outcomes = Outcomes::new(format);
    for before in find_all(args, client).await? {
        let request = v1::PauseHeartbeatRequest {
            project: client.project.clone(),
            r#ref: before.id,
        };
        let saved = client.heartbeats().pause(request).await?.into_inner();
        warn_of_release(before.dependents.as_ref());
        outcomes.add(&format!("paused {}", saved.name), show::json(&saved), None);
    }
    Ok(outcomes.finish())
}

async fn resume(args: &Names, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut outcomes = Outcomes::new(format);
    for before in find_all(args, client).await? {
        let request = v1::ResumeHeartbeatRequest {
            project: client.project.clone(),
            r#ref: before.id,
        };
        let saved = client.heartbeats().resume(request).await?.into_inner();
        let text = format!("resumed {}", saved.name);
        outcomes.add(&text, show::json(&saved), saved.unheard.as_ref());
    }
    Ok(outcomes.finish())
}

async fn execute(
    command: &HeartbeatCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        HeartbeatCommand::Add(args) => add(args, client, format).await,
        HeartbeatCommand::List(args) => list(args, client, format).await,
        HeartbeatCommand::Show(args) => match (&args.snippets, &args.more) {
            (_, Some(more)) => Err(unexpected_argument(args, more)),
            (None, None) => show::run(&args.name, client, format).await,
            (Some(tool), None) => snippets::run(&args.name, tool, client, format).await,
        },
        HeartbeatCommand::Edit(args) => edit(args, client, format).await,
        HeartbeatCommand::Pause(args) => pause(args, client, format).await,
        HeartbeatCommand::Resume(args) => resume(args, client, format).await,
        HeartbeatCommand::Remove(args) => remove(args, client, format).await,
        HeartbeatCommand::Rotate(args) => urls::rotate(args, client, format).await,
        HeartbeatCommand::Pings(args) => pings::run(&args.name, client, format).await,
        HeartbeatCommand::Body(args) => pings::body(args, client, format).await,
        HeartbeatCommand::Key(args) => urls::key(args, client, format).await,
    }
}

/// The extra argument is probably the tool for `--snippets`, or part of an unquoted name.
fn unexpected_argument(args: &ShowArgs, more: &str) -> Failure {
    let message = format!("unexpected argument `{more}`");
    let name = shell_word(&args.name);
    let hint = match &args.snippets {
        Some(_) => format!("use `vigilmon heartbeat show {name} --snippets={more}`"),
        None => "put quotes around a name that contains spaces".to_owned(),
    };
    Failure::usage(message, hint)
}

async fn add(args: &AddArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let parsed = args.flags.read(Default::default(), EmptyText::Kept);
    let heartbeat = v1::Heartbeat {
        name: args.name.clone(),
        spec: Some(parsed.message),
        ..Default::default()
    };
    if !parsed.errors.is_empty() {
        return Err(parsed
            .errors
            .with_plan_errors(single_heartbeat_config(heartbeat), client)
            .await);
    }
    let request = v1::CreateHeartbeatRequest {
        project: client.project.clone(),
        heartbeat: Some(heartbeat),
    };
    let created = client.heartbeats().create_heartbeat(request).await?;
    let created = created.into_inner();
    let mut value = show::json(&created);
    value["ping_url"] = json!(created.ping_url);
    done_with_warning(format, &created.ping_url, value, created.unheard.as_ref());
    if format == Format::Table {
        let spec = created.spec.clone().unwrap_or_default();
        let armed = match spec.alarm_before_first_ping {
            true => "monitoring starts now",
            false => "monitoring starts with the first ping",
        };
        let expected = show::expected(&spec);
        output::note(&format!("added {}: {expected}; {armed}", created.name));
        show::upcoming(&created)
            .iter()
            .for_each(|line| output::note(line));
        let name = shell_word(&created.name);
        output::note(&format!(
            "hint: run `vigilmon heartbeat show {name} --snippets` for ping examples"
        ));
    }
    args.flags.warn_of_empty_values();
    warn_of_utc(&args.flags, &created);
    Ok(exit::DONE)
}

/// Cron runs jobs in local time, whereas `--cron` defaults to UTC.
fn warn_of_utc(flags: &Flags<v1::HeartbeatSpec>, saved: &v1::Heartbeat) {
    let schedule = saved.spec.as_ref().and_then(|spec| spec.schedule.as_ref());
    let is_utc =
        matches!(schedule, Some(Schedule::Cron(cron)) if cron.time_zone == TIME_ZONE_DEFAULT);
    if is_utc && flags.has("cron") && !flags.has("tz") && local_zone::differs_from_utc() {
        output::note("warning: the schedule is in UTC, which is not your local time zone");
        output::note(&format!(
            "hint: if the job runs in local time, run `vigilmon heartbeat edit {} --tz local`",
            shell_word(&saved.name)
        ));
    }
}

async fn edit(args: &EditArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    args.flags
        .require_change("heartbeat", args.rename.is_some())?;
    let parsed = args.flags.read(Default::default(), EmptyText::Clears);
    if !parsed.errors.is_empty() {
        // The coordinator needs the stored settings to validate the remaining flags.
        let mut heartbeat = client.heartbeat(&args.name).await?;
        let stored = heartbeat.spec.unwrap_or_default();
        let mut edited = args.flags.read(stored, EmptyText::Clears);
        heartbeat.spec = Some(edited.message);
        if let Some(Err(error)) = args.rename.as_deref().map(Name::parse) {
            let error = error.to_string();
            let error = Failure::of_field("name", &error, "");
            edited.errors.record::<()>(Err(error));
        }
        return Err(edited
            .errors
            .with_plan_errors(single_heartbeat_config(heartbeat), client)
            .await);
    }
    let settings = |heartbeat: &v1::Heartbeat| heartbeat.spec.clone().unwrap_or_default();
    let get = async || client.heartbeat(&args.name).await;
    let update = async |stored: v1::Heartbeat, spec: v1::HeartbeatSpec, mut paths: Vec<String>| {
        paths.extend(args.rename.as_ref().map(|_| "name".to_owned()));
        let request = v1::UpdateHeartbeatRequest {
            project: client.project.clone(),
            r#ref: stored.id,
            heartbeat: Some(v1::Heartbeat {
                name: args.rename.clone().unwrap_or_default(),
                etag: stored.etag,
                spec: Some(spec),
                ..Default::default()
            }),
            update_mask: Some(prost_types::FieldMask { paths }),
        };
        Ok(client
            .heartbeats()
            .update_heartbeat(request)
            .await?
            .into_inner())
    };
    let Edited { saved, notes } = args.flags.save(parsed, settings, get, update).await?;
    let expected = show::expected(&saved.spec.clone().unwrap_or_default());
    let text = format!("saved {}: {expected}", saved.name);
    let code = done_with_warning(format, &text, show::json(&saved), saved.unheard.as_ref());
    let changes_times = args.flags.has("cron") || args.flags.has("tz");
    if format == Format::Table && changes_times {
        show::upcoming(&saved)
            .iter()
            .for_each(|line| output::note(line));
    }
    notes.print();
    for warning in &saved.warnings {
        output::note(&format!("warning: {warning}"));
    }
    warn_of_utc(&args.flags, &saved);
    urls::hint_slug_change(&saved);
    Ok(code)
}

fn single_heartbeat_config(heartbeat: v1::Heartbeat) -> v1::Configuration {
    v1::Configuration {
        heartbeats: vec![heartbeat],
        ..Default::default()
    }
}

async fn remove(args: &Named, client: &Client, format: Format) -> Result<u8, Failure> {
    let heartbeat = client.heartbeat(&args.name).await?;
    let request = v1::DeleteHeartbeatRequest {
        project: client.project.clone(),
        r#ref: heartbeat.id.clone(),
        etag: String::new(),
        prune_labels: Vec::new(),
    };
    let removal = async { client.heartbeats().delete_heartbeat(request).await };
    super::configuration::with_removal_notes(client, &heartbeat.id, removal).await?;
    warn_of_release(heartbeat.dependents.as_ref());
    let value = json!({ "id": heartbeat.id, "name": heartbeat.name, "removed": true });
    let text = format!("removed {}", heartbeat.name);
    Ok(done(format, &text, &value))
}

/// Fetches all matching heartbeats, sorted by name.
async fn fetch_all(
    filter: &v1::ListHeartbeatsRequest,
    client: &Client,
) -> Result<Vec<v1::Heartbeat>, Failure> {
    pages::all(async |page_token| {
        let request = v1::ListHeartbeatsRequest {
            project: client.project.clone(),
            page_size: pages::LARGEST,
            page_token,
            ..filter.clone()
        };
        let page = client.heartbeats().list_heartbeats(request).await?;
        let page = page.into_inner();
        Ok((page.heartbeats, page.next_page_token))
    })
    .await
}

async fn list(args: &ListArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let selection = Selection::read(&args.status, &args.label, "HEARTBEAT_STATUS_", |name| {
        v1::HeartbeatStatus::from_str_name(name).map(i32::from)
    })?;
    let filter = v1::ListHeartbeatsRequest {
        statuses: selection.statuses.clone(),
        labels: selection.labels.clone(),
        fields: match format {
            Format::Json | Format::Yaml => Vec::new(),
            Format::Table => selection.with_filtered_fields(show::ROW_FIELDS),
        },
        ..Default::default()
    };
    let mut all = fetch_all(&filter, client).await?;
    all.retain(|heartbeat| {
        let status = heartbeat.state.as_ref().map(|state| state.status);
        let spec = heartbeat.spec.as_ref();
        spec.is_some_and(|spec| selection.matches(status, &spec.labels))
    });
    let now = format::now();
    match format {
        Format::Json | Format::Yaml => {
            output::array(format, all.iter().map(show::json));
        }
        Format::Table => output::table(
            ["NAME…", "STATUS", "SCHEDULE…", "LAST PING", "NEXT PING"],
            all.iter()
                .map(|heartbeat| show::row(heartbeat, now))
                .collect(),
        ),
    }
    Ok(exit::DONE)
}
