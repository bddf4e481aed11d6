//! `vigilmon monitor`: manages monitors and lists their results.

use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::monitor::{CHECK_TYPES, has_login_in_fragment};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::pluralize;
use vigilmon_common::redact;
use vigilmon_common::time::Time;
use vigilmon_proto::keys::MONITOR;
use vigilmon_proto::v1;

use super::dependencies::warn_of_release;
use super::selection::Selection;
use super::silence::Silences;
use super::unrouted::{Outcomes, done_with_warning};
use super::{done, wrong_resource_type};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::{Edited, EmptyText, Flags, ParsedFlags, non_empty, of_kind};
use crate::moment::Moment;
use crate::output::{self, Format};
use crate::{format, pages};

mod bulk;
mod check;
mod fetch;
mod list;
mod show;

/// Results that are printed when neither `--since` nor `--limit` is given.
const RESULTS_SHOWN: u32 = 50;
/// The maximum value of `--limit`.
const RESULTS_MAX: i64 = 10_000;
/// Flags that `monitor check` accepts, but that have no effect on a single check.
const SAVED_ONLY: [&str; 8] = [
    "down-after",
    "failures",
    "successes",
    "regional-after",
    "severity",
    "label",
    "notify",
    "depends-on",
];

#[derive(Debug, Subcommand)]
pub(crate) enum MonitorCommand {
    /// Add a monitor
    #[command(after_help = "Examples:\n  \
        vigilmon monitor add api https://api.example.com/health\n  \
        vigilmon monitor add db --tcp db.example.com:5432 --every 30s\n  \
        vigilmon monitor add shop --http https://shop.example.com/health \\\n    \
        --json '$.status == \"ok\"' --degraded-latency 800ms")]
    Add(AddArgs),
    /// List monitors
    #[command(after_help = "Examples:\n  \
        vigilmon monitor list\n  \
        vigilmon monitor list --status down,degraded\n  \
        vigilmon monitor list --label team=web -o json")]
    List(ListArgs),
    /// Show the settings, status and regional votes of a monitor
    Show(Named),
    /// Edit one or more monitors
    ///
    /// Settings that you do not specify are unchanged, and an empty string ('') clears a setting. A
    /// list flag replaces the whole list, and each removed entry is printed. To change single
    /// entries, prefix any list flag with add- or remove-, as in --add-label or --remove-contains.
    ///
    /// With several names, only --every, --down-after, --severity and --notify are accepted, and
    /// either all monitors change or none do.
    #[command(after_help = "Examples:\n  \
        vigilmon monitor edit api --every 1m --timeout 5s\n  \
        vigilmon monitor edit api --quorum all --failures 3\n  \
        vigilmon monitor edit api --add-label owner=ops --remove-header X-Trace\n  \
        vigilmon monitor edit api web db --down-after 5m\n  \
        vigilmon monitor edit api --rename public-api")]
    Edit(EditArgs),
    /// Pause the checks of monitors
    Pause(Names),
    /// Resume the checks of paused monitors
    Resume(Names),
    /// Remove a monitor
    Remove(Named),
    /// Run a check now in every region and print the results
    ///
    /// Exits with status 0 if a quorum of regions reports up or degraded, and with status 1 if the
    /// target is down or there is no quorum.
    #[command(after_help = "Examples:\n  \
        vigilmon monitor check api\n  \
        vigilmon monitor check https://api.example.com/health --contains ok\n  \
        vigilmon monitor check --tcp db.example.com:5432")]
    Check(CheckArgs),
    /// List the check results of a monitor, newest first
    Results(ResultsArgs),
}

#[derive(Args, Debug, Default)]
pub(crate) struct ListArgs {
    /// Filter by status (comma-separated): up, degraded, down, unknown, paused
    #[arg(
        long,
        value_name = "STATUS",
        value_delimiter = ',',
        ignore_case = true,
        hide_possible_values = true,
        value_parser = ["up", "degraded", "down", "unknown", "paused"]
    )]
    status: Vec<String>,
    /// Filter by label. Repeat to require several labels
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct Names {
    /// Monitor names or IDs
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Monitor name or ID
    name: String,
}

/// The mutually exclusive flags that select a check type.
fn kinds() -> ArgGroup {
    let kinds = MONITOR.one_of.as_ref().map_or(&[][..], |rule| rule.keys);
    ArgGroup::new("kind").args(kinds.iter().copied())
}

#[derive(Args, Debug)]
#[command(
    group(kinds().arg("bare_url").required(true)),
    override_usage = "vigilmon monitor add [OPTIONS] <NAME> <URL>\n       \
                      vigilmon monitor add [OPTIONS] <NAME> --<TYPE> <TARGET>"
)]
pub(crate) struct AddArgs {
    /// Name of the new monitor
    name: String,
    /// HTTP or HTTPS URL to check; the same as --http
    #[arg(value_name = "URL")]
    bare_url: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::MonitorSpec>,
}

#[derive(Args, Debug)]
#[command(group(kinds()))]
pub(crate) struct EditArgs {
    /// Monitor name or ID
    name: String,
    /// More monitors to change in the same way
    #[arg(value_name = "NAME")]
    others: Vec<String>,
    /// New name for the monitor
    #[arg(long, value_name = "NAME", value_parser = non_empty)]
    rename: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::MonitorSpec>,
}

#[derive(Args, Debug)]
#[command(group(kinds()))]
pub(crate) struct CheckArgs {
    /// Monitor name or ID, or a URL. Omit it if a flag such as --tcp specifies the target
    #[arg(required_unless_present = "kind")]
    target: Option<String>,
    #[command(flatten)]
    flags: Flags<v1::MonitorSpec>,
}

#[derive(Args, Debug)]
pub(crate) struct ResultsArgs {
    /// Monitor name or ID
    name: String,
    /// List only results from this region
    #[arg(long, value_name = "REGION", value_parser = non_empty)]
    region: Option<String>,
    /// List only results from this period, such as 1h, or since this date and time (in UTC unless
    /// it includes an offset)
    #[arg(long, value_name = "TIME", value_parser = Moment::parse)]
    since: Option<Moment>,
    /// Maximum number of results [default: 50, or 10000 with --since]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=RESULTS_MAX))]
    limit: Option<u32>,
    /// Continue from the cursor that a previous call printed
    #[arg(
        long,
        value_name = "CURSOR",
        default_value = "",
        hide_default_value = true
    )]
    cursor: String,
}

impl MonitorCommand {
    /// The name or ID of the existing monitor that the command targets.
    fn target_name(&self) -> Option<&str> {
        match self {
            Self::Add(_) | Self::List(_) | Self::Pause(_) | Self::Resume(_) => None,
            Self::Show(Named { name }) | Self::Remove(Named { name }) => Some(name),
            Self::Edit(args) => args.others.is_empty().then_some(args.name.as_str()),
            Self::Check(args) => args.target.as_deref(),
            Self::Results(args) => Some(&args.name),
        }
    }
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &MonitorCommand,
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

/// Monitors and heartbeats share a namespace, so the user may have meant a heartbeat.
async fn explain_not_found(failure: Failure, name: &str, client: &Client) -> Failure {
    if failure.code == exit::NOT_FOUND
        && let Ok(found) = client.heartbeat(name).await
    {
        return wrong_resource_type(&found.name, "a heartbeat", "heartbeat");
    }
    failure
}

/// Fetches all of the monitors first, so that a mistyped name changes nothing.
async fn find_all(args: &Names, client: &Client) -> Result<Vec<v1::Monitor>, Failure> {
    let (mut all, mut missing) = (Vec::new(), Vec::new());
    for name in &args.names {
        match client.monitor(name).await {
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
        let request = v1::PauseMonitorRequest {
            project: client.project.clone(),
            r#ref: before.id,
        };
        let saved = client.monitors().pause(request).await?.into_inner();
        warn_of_release(before.dependents.as_ref());
        outcomes.add(&format!("paused {}", saved.name), show::json(&saved), None);
    }
    Ok(outcomes.finish())
}

async fn resume(args: &Names, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut outcomes = Outcomes::new(format);
    for before in find_all(args, client).await? {
        let request = v1::ResumeMonitorRequest {
            project: client.project.clone(),
            r#ref: before.id,
        };
        let saved = client.monitors().resume(request).await?.into_inner();
        let text = format!("resumed {}", saved.name);
        outcomes.add(&text, show::json(&saved), saved.unheard.as_ref());
        warn(&saved);
    }
    Ok(outcomes.finish())
}

async fn execute(command: &MonitorCommand, client: &Client, format: Format) -> Result<u8, Failure> {
    match command {
        MonitorCommand::Add(args) => {
            let added = add(args, client, format).await;
            added.map_err(|failure| args.flags.locate_steps(failure))
        }
        MonitorCommand::List(args) => list(args, client, format).await,
        MonitorCommand::Show(args) => {
            let monitor = client.monitor(&args.name).await?;
            let times = match format {
                Format::Table => response_times(&monitor, client).await?,
                Format::Json | Format::Yaml => Vec::new(),
            };
            show::print(
                &monitor,
                &times,
                &Silences::of(&monitor.id, client).await?,
                format,
            );
            Ok(exit::DONE)
        }
        MonitorCommand::Edit(args) if !args.others.is_empty() => {
            Box::pin(bulk::edit(args, client, format)).await
        }
        MonitorCommand::Edit(args) => {
            let edited = Box::pin(edit(args, client, format)).await;
            edited.map_err(|failure| args.flags.locate_steps(failure))
        }
        MonitorCommand::Pause(args) => pause(args, client, format).await,
        MonitorCommand::Resume(args) => resume(args, client, format).await,
        MonitorCommand::Remove(args) => remove(args, client, format).await,
        MonitorCommand::Check(args) => {
            let checked = check::run(args, client, format).await;
            let code = checked.map_err(|failure| args.flags.locate_steps(failure))?;
            args.flags.warn_of_empty_values();
            for flag in SAVED_ONLY.iter().filter(|flag| args.flags.has(flag)) {
                output::note(&format!(
                    "warning: ignored --{flag}, which applies only to a saved monitor"
                ));
            }
            Ok(code)
        }
        MonitorCommand::Results(args) => results(args, client, format).await,
    }
}

/// Reads the flags of a new monitor or a manual check. An empty `--connect-to`, `--resolver` or
/// `--proxy`, as from an unset variable, is rejected: the check would silently take another route.
fn read_new(flags: &Flags<v1::MonitorSpec>, url: Option<&str>) -> ParsedFlags<v1::MonitorSpec> {
    let mut parsed = flags.read(url.map(http_spec).unwrap_or_default(), EmptyText::Kept);
    warn_of_fragment(flags, url);
    for (flag, example) in [
        ("connect-to", "192.0.2.10 or 192.0.2.10:8443"),
        ("resolver", "192.0.2.53"),
        ("proxy", "http://proxy.example.com:3128"),
    ] {
        if flags.text(flag).is_some_and(|text| text.trim().is_empty()) {
            let hint = format!("specify an address such as {example}, or omit the flag");
            let empty = Failure::usage(format!("`--{flag}` is empty"), hint);
            parsed.errors.record::<()>(Err(empty));
        }
    }
    parsed
}

/// A fragment is not stored, so the coordinator's warnings cannot mention it.
fn warn_of_fragment(flags: &Flags<v1::MonitorSpec>, url: Option<&str>) {
    let url = url.or(flags.text("http"));
    if url.is_some_and(has_ignored_fragment) {
        output::note(
            "warning: ignored the part of the URL after `#`, which is never sent to the server; \
             write a literal `#` as %23",
        );
    }
}

/// A URL whose `#` is probably in the password is rejected, so no part of it is ignored.
fn has_ignored_fragment(url: &str) -> bool {
    url.trim().trim_end_matches('#').contains('#') && !has_login_in_fragment(url)
}

/// Rejects a positional target that is not an HTTP URL.
fn check_bare_url(target: &str) -> Result<(), Failure> {
    if !target.contains("://") {
        let message = "a URL must start with http:// or https://";
        return Err(Failure::usage(message, scheme_hint(target)));
    }
    // Such as `postgresql://` or `rediss://`. The URL may contain a password.
    match CHECK_TYPES.iter().find(|name| target.starts_with(**name)) {
        Some(name) if *name != "http" => Err(Failure::usage(
            "a URL without a flag must be an HTTP or HTTPS URL",
            format!("put --{name} before the URL"),
        )),
        _ => Ok(()),
    }
}

fn scheme_hint(target: &str) -> String {
    let shown = redact::url_like(target);
    format!("use http://{shown} or https://{shown}, or --tcp to check only a port")
}

fn http_spec(url: &str) -> v1::MonitorSpec {
    let http = v1::HttpSpec {
        url: url.to_owned(),
        ..Default::default()
    };
    v1::MonitorSpec {
        kind: Some(v1::monitor_spec::Kind::Http(http)),
        ..Default::default()
    }
}

async fn add(args: &AddArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let url = args.bare_url.as_deref();
    url.map(check_bare_url).transpose()?;
    let parsed = read_new(&args.flags, url);
    let monitor = v1::Monitor {
        name: args.name.clone(),
        spec: Some(parsed.message),
        ..Default::default()
    };
    if !parsed.errors.is_empty() {
        let rest = v1::Configuration {
            monitors: vec![monitor],
            ..Default::default()
        };
        return Err(parsed.errors.with_plan_errors(rest, client).await);
    }
    let request = v1::CreateMonitorRequest {
        project: client.project.clone(),
        monitor: Some(monitor),
        ..Default::default()
    };
    let created = client
        .monitors()
        .create_monitor(request)
        .await?
        .into_inner();
    let spec = created.spec.clone().unwrap_or_default();
    let text = format!(
        "added {}: {} every {} from {}",
        created.name,
        show::target(&created),
        format::span_text(spec.interval.as_ref()),
        spec.regions.join(", ")
    );
    let code = done_with_warning(
        format,
        &text,
        show::json(&created),
        created.unheard.as_ref(),
    );
    args.flags.warn_of_empty_values();
    warn(&created);
    Ok(code)
}

/// Warns about risky settings, and about regions whose agents are too old for the check.
fn warn(monitor: &v1::Monitor) {
    if !monitor.advice.is_empty() {
        output::note(&format!("warning: {}: {}", monitor.name, monitor.advice));
    }
    let code = ReasonCode::AgentCapability.as_str();
    let regions = monitor.state.iter().flat_map(|state| &state.regions);
    for region in regions {
        if let Some(reason) = region.reason.as_ref().filter(|reason| reason.code == code) {
            output::note(&format!(
                "warning: {} abstains: {}",
                region.region, reason.text
            ));
        }
    }
}

async fn edit(args: &EditArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    args.flags
        .require_change("monitor", args.rename.is_some())?;
    let spec = match args.flags.kind() {
        // The stored check type determines which field a flag such as `--max-latency` sets.
        None if args.flags.has_type_specific_flag() => {
            let kind = client.monitor(&args.name).await?.kind;
            of_kind(&kind).ok_or_else(|| {
                let message = format!("this version does not support the check type `{kind}`");
                Failure::new(exit::FAILED, message, "upgrade the `vigilmon` CLI")
            })?
        }
        Some(_) | None => v1::MonitorSpec::default(),
    };
    let parsed = args.flags.read(spec, EmptyText::Clears);
    warn_of_fragment(&args.flags, None);
    let settings = |monitor: &v1::Monitor| monitor.spec.clone().unwrap_or_default();
    let get = async || client.monitor(&args.name).await;
    let update = async |stored: v1::Monitor, spec: v1::MonitorSpec, mut paths: Vec<String>| {
        paths.extend(args.rename.as_ref().map(|_| "name".to_owned()));
        let request = v1::UpdateMonitorRequest {
            project: client.project.clone(),
            r#ref: stored.id,
            monitor: Some(v1::Monitor {
                name: args.rename.clone().unwrap_or_default(),
                etag: stored.etag,
                spec: Some(spec),
                ..Default::default()
            }),
            update_mask: Some(prost_types::FieldMask { paths }),
            ..Default::default()
        };
        Ok(client
            .monitors()
            .update_monitor(request)
            .await?
            .into_inner())
    };
    let Edited { saved, notes } = Box::pin(args.flags.save(parsed, settings, get, update)).await?;
    let text = format!("saved {}", saved.name);
    let code = done_with_warning(format, &text, show::json(&saved), saved.unheard.as_ref());
    notes.print();
    warn(&saved);
    Ok(code)
}

async fn remove(args: &Named, client: &Client, format: Format) -> Result<u8, Failure> {
    let monitor = client.monitor(&args.name).await?;
    let request = v1::DeleteMonitorRequest {
        project: client.project.clone(),
        r#ref: monitor.id.clone(),
        etag: String::new(),
        prune_labels: Vec::new(),
    };
    let removal = async { client.monitors().delete_monitor(request).await };
    super::configuration::with_removal_notes(client, &monitor.id, removal).await?;
    warn_of_release(monitor.dependents.as_ref());
    let value = json!({ "id": monitor.id, "name": monitor.name, "removed": true });
    Ok(done(format, &format!("removed {}", monitor.name), &value))
}

/// All monitors, by name, with their names and channels.
pub(super) async fn all_with_channels(client: &Client) -> Result<Vec<v1::Monitor>, Failure> {
    let fields = ["name", "spec.notify"];
    fetch::selected(&Selection::default(), &fields, client, std::mem::take).await
}

async fn list(args: &ListArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let selection = Selection::read(&args.status, &args.label, "MONITOR_STATUS_", |name| {
        v1::MonitorStatus::from_str_name(name).map(i32::from)
    })?;
    match format {
        Format::Json | Format::Yaml => {
            let all = fetch::selected(&selection, &[], client, std::mem::take).await?;
            output::array(format, all.iter().map(show::json));
        }
        Format::Table => {
            let now = format::now();
            let row = move |monitor: &mut v1::Monitor| list::row(monitor, now);
            list::print(fetch::selected(&selection, list::FIELDS, client, row).await?);
        }
    }
    Ok(exit::DONE)
}

/// The monitor's response times in the last 24 hours, by region.
async fn response_times(
    monitor: &v1::Monitor,
    client: &Client,
) -> Result<Vec<v1::RegionResponseTimes>, Failure> {
    let request = v1::GetResponseTimesRequest {
        project: client.project.clone(),
        monitor: monitor.id.clone(),
        ..Default::default()
    };
    let response = client.results().get_response_times(request).await?;
    Ok(response.into_inner().regions)
}

async fn results(args: &ResultsArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let limit = match (args.limit, args.since) {
        (Some(limit), _) => limit as usize,
        (None, Some(_)) => RESULTS_MAX as usize,
        (None, None) => RESULTS_SHOWN as usize,
    };
    // Without `--since`, list the latest results of any age. The API defaults to one hour.
    let since = args.since.map_or(Time::EPOCH, |it| it.assume_utc(format));
    let since = Some(vigilmon_proto::convert::timestamp(since));
    let part = pages::up_to(limit, args.cursor.clone(), async |limit, page_token| {
        let request = v1::ListResultsRequest {
            project: client.project.clone(),
            monitor: args.name.clone(),
            region: args.region.clone().unwrap_or_default(),
            since,
            until: None,
            page_size: pages::size(limit),
            page_token,
        };
        let page = client.results().list_results(request).await?.into_inner();
        Ok((page.results, page.next_page_token))
    })
    .await?;
    let all = &part.items;
    match format {
        Format::Json | Format::Yaml => output::data(
            format,
            &all.iter().map(check::result_json).collect::<Value>(),
        ),
        Format::Table => check::print_results(all),
    }
    if part.has_more() {
        let (results, cursor) = (pluralize(all.len(), "result"), &part.next);
        output::note(&format!(
            "showing {results}; for more, use --limit N or --cursor {cursor}"
        ));
    }
    Ok(exit::DONE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_in_a_password_is_not_an_ignored_fragment() {
        assert!(has_ignored_fragment("http://a.test:81/p#top"));
        assert!(!has_ignored_fragment("http://me:hunter#2@a.test/p"));
    }

    #[test]
    fn the_hint_for_a_missing_scheme_masks_the_login() {
        assert!(scheme_hint("a.test:81/p").contains("https://a.test:81/p,"));
        for login in [
            "me:hunter2",
            "http:/me:hunter2",
            "me:hunter#2",
            "me:2/hunter",
        ] {
            let hint = scheme_hint(&format!("{login}@a.test/p"));
            assert!(!hint.contains("hunter"), "{hint}");
        }
    }
}
