//! `vigilmon silence` and `vigilmon maintenance`: manage silences and maintenance windows.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{Arg, Args, Subcommand};
use serde_json::Value;
use tonic::Code;
use vigilmon_common::duration;
use vigilmon_common::monitor::Severity;
use vigilmon_common::name::is_same;
use vigilmon_common::phrase::ENDS_BEFORE_START;
use vigilmon_common::status_page::EntryParts;
use vigilmon_proto::{convert, v1};

use super::{done, status_page};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{self, non_empty};
use crate::local_zone;
use crate::output::{self, Format};

mod show;
mod zone;

/// The most status page entries that are queried to find out whether a page shows a window.
const ENTRY_QUERIES_MAX: usize = 100;

#[derive(Debug, Subcommand)]
pub(crate) enum SilenceCommand {
    /// Add a silence that holds notifications, now or on a schedule
    ///
    /// A silence applies when all of its matchers match. A silence without matchers applies to all
    /// monitors, heartbeats and channels.
    #[command(after_help = "Examples:\n  \
        vigilmon silence add --monitor api,shop --for 2h --reason deployment\n  \
        vigilmon silence add --channel phone --severity warning,info \\\n    \
        --at 22:00 --until 07:00 --every daily")]
    Add {
        #[command(flatten)]
        args: Box<AddArgs>,
        // Accepted so that the coordinator can explain why a silence cannot have it.
        #[arg(long, hide = true, allow_hyphen_values = true)]
        announce: Option<String>,
    },
    /// List silences and maintenance windows with their next three occurrences
    List(ListArgs),
    /// Move, extend or change a silence
    ///
    /// Omitted options keep their values. --for counts from the start of the silence.
    #[command(
        mut_args = without_default,
        after_help = "Examples:\n  vigilmon silence edit nights --until 08:00"
    )]
    Edit {
        /// Name or ID of the silence
        name: String,
        #[command(flatten)]
        args: Box<AddArgs>,
    },
    /// End a silence and send notifications for anything that is still down
    Remove(Named),
}

#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Schedule a maintenance window
    ///
    /// A maintenance window applies when all of its matchers match. A window without matchers
    /// applies to all monitors, heartbeats and channels. It holds notifications. Without --channel
    /// and --severity, it is also excluded from uptime and shown on status pages.
    #[command(after_help = "Examples:\n  \
        vigilmon maintenance add db-upgrade --label team=db --at 22:00 --for 1h \\\n    \
        --announce 'We are upgrading our database.'\n  \
        vigilmon maintenance add patch-day --monitor api --cron '30 2 * * sun' \\\n    \
        --for 1h --tz Europe/Berlin")]
    Add {
        /// Name of the new maintenance window
        name: String,
        #[command(flatten)]
        args: Box<AddArgs>,
        /// Text for status pages. The name and --reason stay private
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        announce: Option<String>,
    },
    /// List maintenance windows with their next three occurrences
    List(ListArgs),
    /// Move, extend or change a maintenance window
    ///
    /// Omitted options keep their values. --for counts from the start of the window. Past uptime
    /// does not change.
    #[command(mut_args = without_default, after_help = "Examples:\n  \
        vigilmon maintenance edit db-upgrade --at 23:00\n  \
        vigilmon maintenance edit db-upgrade --for 3h")]
    Edit {
        /// Name or ID of the maintenance window
        name: String,
        #[command(flatten)]
        args: Box<AddArgs>,
        /// Text for status pages. The name and --reason stay private
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        announce: Option<String>,
    },
    /// End a maintenance window and send notifications for anything that is still down
    Remove(Named),
}

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Match these monitors and heartbeats (comma-separated) [default: all]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = non_empty)]
    monitor: Vec<String>,
    /// Match monitors and heartbeats with this label. Repeat to require several labels
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
    /// Match these severities (comma-separated): critical, warning, info [default: all]
    #[arg(long, value_name = "SEVERITY", value_delimiter = ',', value_parser = |text: &str| text.trim().to_lowercase().parse::<Severity>())]
    severity: Vec<Severity>,
    /// Hold notifications to these channels (comma-separated) [default: all]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = non_empty)]
    channel: Vec<String>,
    /// Start time, such as 22:00 or '2027-03-28 02:30' [default: now]
    #[arg(long, value_name = "TIME", value_parser = non_empty)]
    at: Option<String>,
    /// Repeat daily or weekly at the time given by --at
    #[arg(long, value_name = "daily|weekly", value_parser = non_empty)]
    every: Option<String>,
    /// Cron expression for recurring start times
    #[arg(long, value_name = "EXPR", value_parser = non_empty)]
    cron: Option<String>,
    /// Duration, at most 30d
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse)]
    span: Option<Duration>,
    /// End time, in the same format as --at
    #[arg(long, value_name = "TIME", value_parser = non_empty)]
    until: Option<String>,
    /// Time zone for --at, --until and --cron [default: the zone in --at, or the local zone]
    #[arg(long, value_name = "ZONE", value_parser = non_empty)]
    tz: Option<String>,
    /// Reason, shown with the silence and with the notifications that it holds
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

/// Removes the default from the help, because `edit` keeps the stored value instead.
fn without_default(arg: Arg) -> Arg {
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    match help.split_once(" [default: ") {
        Some((help, _)) => arg.help(help.to_owned()),
        None => arg,
    }
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// Include those that have ended
    #[arg(long)]
    all: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Name or ID of the silence or maintenance window
    name: String,
}

/// Returns the exit code.
pub(crate) async fn run(
    command: &SilenceCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        SilenceCommand::Add { args, announce } => {
            add(None, args, announce.as_deref(), client, format).await
        }
        SilenceCommand::List(args) => Ok(print(&list("", args.all, client).await?, format)),
        SilenceCommand::Edit { name, args } => edit(name, args, None, client, format).await,
        SilenceCommand::Remove(Named { name }) => remove(name, client, format).await,
    }
}

/// Returns the exit code.
pub(crate) async fn run_maintenance(
    command: &MaintenanceCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        MaintenanceCommand::Add {
            name,
            args,
            announce,
        } => {
            add(
                Some(name.clone()),
                args,
                announce.as_deref(),
                client,
                format,
            )
            .await
        }
        MaintenanceCommand::List(args) => {
            let mut all = list("", args.all, client).await?;
            all.retain(|one| one.planned);
            Ok(print(&all, format))
        }
        MaintenanceCommand::Edit {
            name,
            args,
            announce,
        } => edit(name, args, announce.as_deref(), client, format).await,
        MaintenanceCommand::Remove(Named { name }) => remove(name, client, format).await,
    }
}

/// The active and upcoming silences of a monitor or heartbeat.
pub(crate) struct Silences(pub(crate) Vec<v1::Silence>);

impl Silences {
    pub(crate) async fn of(monitor: &str, client: &Client) -> Result<Self, Failure> {
        Ok(Self(list(monitor, false, client).await?))
    }

    /// The lines to append to the output about the monitor or heartbeat.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.0
            .iter()
            .flat_map(|one| [String::new()].into_iter().chain(show::lines(one, 1)))
            .collect()
    }

    pub(crate) fn added_to(&self, mut json: Value) -> Value {
        json["silences"] = self.0.iter().map(show::to_json).collect();
        json
    }
}

async fn add(
    maintenance: Option<String>,
    args: &AddArgs,
    announce: Option<&str>,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let mut request = v1::CreateSilenceRequest {
        maintenance,
        ..request(args, announce, client)?
    };
    match args.tz.clone().or_else(|| zone::of_start(args)).as_deref() {
        None | Some(local_zone::LOCAL) => zone::use_local(&mut request)?,
        Some(name) => name.clone_into(&mut request.time_zone),
    }
    let created = client
        .silences()
        .create_silence(request)
        .await
        .map_err(creation_failure)?
        .into_inner();
    Ok(print_saved(&created, client, format).await)
}

async fn edit(
    name: &str,
    args: &AddArgs,
    announce: Option<&str>,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let time_zone = match args.tz.as_deref() {
        Some(local_zone::LOCAL) => Some(local_zone::name()?),
        Some(zone) => Some(zone.to_owned()),
        // A recurring schedule keeps its zone, because another one would move all occurrences.
        None if zone::is_needed(args) && !is_recurring(name, client).await? => {
            Some(zone::of_start(args).map_or_else(local_zone::name, Ok)?)
        }
        None => None,
    };
    let specified = [
        ("match.monitors", !args.monitor.is_empty()),
        ("match.labels", !args.label.is_empty()),
        ("match.severities", !args.severity.is_empty()),
        ("match.channels", !args.channel.is_empty()),
        ("at", args.at.is_some()),
        ("every", args.every.is_some()),
        ("cron", args.cron.is_some()),
        ("duration", args.span.is_some()),
        ("until", args.until.is_some()),
        ("time_zone", time_zone.is_some()),
        ("reason", args.reason.is_some()),
        ("announce", announce.is_some()),
    ];
    let specified = specified.into_iter().filter(|(_, is_set)| *is_set);
    let paths: Vec<String> = specified.map(|(path, _)| path.to_owned()).collect();
    if paths.is_empty() {
        let hint = "specify what to change, such as --at 23:00 or --for 3h";
        return Err(Failure::usage("no changes specified", hint));
    }
    let values = request(args, announce, client)?;
    let request = v1::UpdateSilenceRequest {
        project: values.project,
        r#ref: name.to_owned(),
        reason: values.reason,
        r#match: values.r#match,
        at: values.at,
        every: values.every,
        cron: values.cron,
        duration: values.duration,
        until: values.until,
        time_zone: time_zone.unwrap_or_default(),
        announce: values.announce,
        update_mask: Some(prost_types::FieldMask { paths }),
    };
    let keeps_end = args.span.is_none() && args.until.is_none();
    let updated = client.silences().update_silence(request).await;
    // The coordinator reports this at the duration, which the user did not specify.
    let updated = updated.map_err(|status| {
        match keeps_end && status.message().contains(ENDS_BEFORE_START) {
            true => Failure::usage(
                "the new schedule has no window in the future",
                "check --at, --cron and --tz",
            ),
            false => Failure::from(status),
        }
    })?;
    Ok(print_saved(&updated.into_inner(), client, format).await)
}

async fn is_recurring(reference: &str, client: &Client) -> Result<bool, Failure> {
    let is_it = |one: &v1::Silence| is_same(&one.name, reference) || is_same(&one.id, reference);
    let all = list("", false, client).await?;
    Ok(all.iter().any(|one| is_it(one) && one.schedule != "once"))
}

/// The values of the flags, except for the time zone.
fn request(
    args: &AddArgs,
    announce: Option<&str>,
    client: &Client,
) -> Result<v1::CreateSilenceRequest, Failure> {
    let text = |value: &Option<String>| value.clone().unwrap_or_default();
    let names = |value: &[String]| value.iter().map(|name| name.trim().to_owned()).collect();
    Ok(v1::CreateSilenceRequest {
        project: client.project.clone(),
        maintenance: None,
        reason: text(&args.reason),
        announce: announce.unwrap_or_default().to_owned(),
        r#match: Some(v1::SilenceMatch {
            monitors: names(&args.monitor),
            labels: flags::labels(&args.label)?,
            severities: args
                .severity
                .iter()
                .map(|one| v1::Severity::from(*one).into())
                .collect(),
            channels: names(&args.channel),
        }),
        at: text(&args.at),
        every: text(&args.every),
        cron: text(&args.cron),
        duration: args.span.map(convert::duration),
        until: text(&args.until),
        time_zone: String::new(),
    })
}

async fn print_saved(saved: &v1::Silence, client: &Client, format: Format) -> u8 {
    match format {
        Format::Table => output::lines(&show::lines(saved, usize::MAX)),
        format => output::data(format, &show::to_json(saved)),
    }
    super::member::warn(&saved.warnings);
    let has_matchers = saved.r#match.as_ref().is_some_and(|it| {
        !(it.monitors.is_empty() && it.labels.is_empty() && it.severities.is_empty())
    });
    if saved.matches_nothing && has_matchers {
        output::note(
            "warning: it matches no monitor, heartbeat or recent alert; check --label and --severity",
        );
    } else if !saved.announce.is_empty()
        && saved.end_time.is_none()
        && is_on_no_page(saved, client).await
    {
        output::note(
            "warning: no status page lists a matching monitor, so --announce has no effect",
        );
    }
    exit::DONE
}

fn creation_failure(status: tonic::Status) -> Failure {
    let exists = status.code() == Code::AlreadyExists;
    let mut failure = Failure::from(status);
    if exists {
        "to move or extend it, use `vigilmon maintenance edit`".clone_into(&mut failure.hint);
    }
    failure
}

/// Whether a window certainly matches no status page entry. The window is already saved, so a failed
/// query is not an error.
async fn is_on_no_page(window: &v1::Silence, client: &Client) -> bool {
    let Ok(pages) = status_page::all(client).await else {
        return false;
    };
    let entries = pages.iter().flat_map(|page| &page.monitors);
    let names: BTreeSet<&str> = entries.map(|entry| EntryParts::of(entry).name).collect();
    if names.len() > ENTRY_QUERIES_MAX {
        return false;
    }
    for name in names {
        let matching = list(name, false, client).await;
        if !matching.is_ok_and(|all| all.iter().all(|one| one.id != window.id)) {
            return false;
        }
    }
    true
}

async fn list(
    monitor: &str,
    show_over: bool,
    client: &Client,
) -> Result<Vec<v1::Silence>, tonic::Status> {
    let request = v1::ListSilencesRequest {
        project: client.project.clone(),
        monitor: monitor.to_owned(),
        show_over,
    };
    Ok(client
        .silences()
        .list_silences(request)
        .await?
        .into_inner()
        .silences)
}

fn print(all: &[v1::Silence], format: Format) -> u8 {
    let blocks: Vec<_> = all.iter().map(|one| show::lines(one, usize::MAX)).collect();
    match format {
        Format::Table if all.is_empty() => output::note("none"),
        Format::Table => output::lines(&blocks.join(&String::new())),
        format => output::data(format, &all.iter().map(show::to_json).collect::<Value>()),
    }
    exit::DONE
}

async fn remove(name: &str, client: &Client, format: Format) -> Result<u8, Failure> {
    let request = v1::DeleteSilenceRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
    };
    let ended = client
        .silences()
        .delete_silence(request)
        .await?
        .into_inner();
    // The coordinator keeps no record of a silence that never started.
    let kept = list("", true, client).await;
    let verb = match kept.is_ok_and(|all| all.iter().all(|one| one.id != ended.id)) {
        true => "canceled",
        false => "ended",
    };
    let future = match ended.schedule.as_str() {
        "once" => "",
        _ => "; all future occurrences are canceled",
    };
    Ok(done(
        format,
        &format!("{verb} {}{future}", show::title(&ended)),
        &show::to_json(&ended),
    ))
}
