//! `vigilmon silence …` and `vigilmon maintenance …`

use std::time::Duration;

use clap::{Args, Subcommand};
use jiff::tz::TimeZone;
use serde_json::Value;
use tonic::Code;
use vigilmon_common::duration;
use vigilmon_common::monitor::Severity;
use vigilmon_proto::{convert, v1};

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags;
use crate::output::{self, Format};

mod show;

#[derive(Debug, Subcommand)]
pub(crate) enum SilenceCommand {
    /// Let messages wait, from now on or at set times; a matcher that is absent matches all
    Add(Box<AddArgs>),
    /// Silences and maintenance, each with its next three windows
    List(ListArgs),
    /// End it now; what is still down is told
    Remove(Named),
}

#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Plan work during which messages wait; a matcher that is absent matches all
    Add {
        /// Its name
        name: String,
        #[command(flatten)]
        args: Box<AddArgs>,
    },
    /// Planned work, each with its next three windows
    List(ListArgs),
    /// End it now; what is still down is told
    Remove(Named),
}

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Monitors and heartbeats whose messages wait
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    monitor: Vec<String>,
    /// A label that they must have; may be repeated
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
    /// Severities that wait: critical, warning, info
    #[arg(long, value_name = "WORD", value_delimiter = ',', value_parser = |text: &str| text.trim().to_lowercase().parse::<Severity>())]
    severity: Vec<Severity>,
    /// Channels that stay quiet
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    channel: Vec<String>,
    /// When it starts: 22:00, or '2027-03-28 02:30' [default: now]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// How --at repeats
    #[arg(long, value_name = "daily|weekly")]
    every: Option<String>,
    /// When it starts, as a cron expression
    #[arg(long, value_name = "EXPR")]
    cron: Option<String>,
    /// How long it holds, at most 30d
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse)]
    span: Option<Duration>,
    /// When it ends, written as --at
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// The time zone of these times [default: this machine's]
    #[arg(long, value_name = "ZONE")]
    tz: Option<String>,
    /// Why, for those who miss a message
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// Also those that are over
    #[arg(long)]
    all: bool,
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Its name or id
    name: String,
}

/// Does it; the exit code.
pub(crate) async fn run(
    command: &SilenceCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        SilenceCommand::Add(args) => add(None, args, client, format).await,
        SilenceCommand::List(args) => Ok(print(&list("", args.all, client).await?, format)),
        SilenceCommand::Remove(Named { name }) => remove(name, client, format).await,
    }
}

/// Does it; the exit code.
pub(crate) async fn run_maintenance(
    command: &MaintenanceCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        MaintenanceCommand::Add { name, args } => {
            add(Some(name.clone()), args, client, format).await
        }
        MaintenanceCommand::List(args) => {
            let mut all = list("", args.all, client).await?;
            all.retain(|one| one.planned);
            Ok(print(&all, format))
        }
        MaintenanceCommand::Remove(Named { name }) => remove(name, client, format).await,
    }
}

/// The silences of a monitor or heartbeat that are not over.
pub(crate) struct Silences(Vec<v1::Silence>);

impl Silences {
    pub(crate) async fn of(monitor: &str, client: &Client) -> Result<Self, Failure> {
        match list(monitor, false, client).await {
            // A coordinator from before there were silences.
            Err(status) if status.code() == Code::Unimplemented => Ok(Self(Vec::new())),
            all => Ok(Self(all?)),
        }
    }

    /// To stand below what else is shown of it.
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
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let text = |given: &Option<String>| given.clone().unwrap_or_default();
    let names = |given: &[String]| given.iter().map(|name| name.trim().to_owned()).collect();
    let request = v1::CreateSilenceRequest {
        project: client.project.clone(),
        maintenance,
        reason: text(&args.reason),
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
        time_zone: args
            .tz
            .as_deref()
            .or(TimeZone::system().iana_name())
            .unwrap_or_default()
            .to_owned(),
    };
    let made = client
        .silences()
        .create_silence(request)
        .await?
        .into_inner();
    match format {
        Format::Table => output::lines(&show::lines(&made, usize::MAX)),
        format => output::data(format, &show::to_json(&made)),
    }
    if made.matches_nothing {
        output::note(
            "warning: no monitor or heartbeat matches it now; check --label and --severity",
        );
    }
    Ok(exit::DONE)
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
        Format::Table if all.is_empty() => output::note("there are none"),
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
    Ok(done(
        format,
        &format!("ended {}", show::title(&ended)),
        &show::to_json(&ended),
    ))
}
