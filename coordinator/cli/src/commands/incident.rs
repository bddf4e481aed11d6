//! `vigilmon incident`: lists, shows and updates incidents.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use tonic::{Code, Response, Status};
use vigilmon_common::matcher::label_texts;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_proto::v1;

use self::filter::ListArgs;
use super::{done, shell_word};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};
use crate::{format, pages};

mod comparison;
mod context;
mod facts;
mod failures;
mod filter;
mod list;
mod summary;
mod why;

#[derive(Debug, Subcommand)]
pub(crate) enum IncidentCommand {
    /// List incidents, newest first
    #[command(after_help = "Examples:\n  \
        vigilmon incident list --open\n  \
        vigilmon incident list --label team=db --status resolved --since 7d\n  \
        vigilmon incident list --summary --label incoming=true\n  \
        vigilmon incident list --monitor api -o json")]
    List(ListArgs),
    /// Show an incident and its timeline
    Show(Id),
    /// Explain an incident: show the votes and the rule behind each change
    #[command(after_help = "Examples:\n  \
        vigilmon incident why 36cc48ca")]
    Why(Id),
    /// Acknowledge an incident
    #[command(after_help = "Examples:\n  \
        vigilmon incident ack api\n  \
        vigilmon incident ack 36cc48ca --note 'Rolling back the deployment'")]
    Ack(AckArgs),
    /// Resolve an incident manually
    #[command(after_help = "Examples:\n  \
        vigilmon incident resolve 36cc48ca\n  \
        vigilmon incident resolve 36cc48ca --force")]
    Resolve(ResolveArgs),
    /// Add a comment to an open or resolved incident
    Comment(CommentArgs),
    /// Exclude a resolved incident from uptime and status page history
    #[command(after_help = "Examples:\n  \
        vigilmon incident exclude 36cc48ca\n  \
        vigilmon incident exclude 36cc48ca --undo")]
    Exclude(ExcludeArgs),
}

#[derive(Args, Debug)]
pub(crate) struct Id {
    /// Incident ID or unique ID prefix, or the name of a monitor or heartbeat with an open incident
    id: String,
}

#[derive(Args, Debug)]
pub(crate) struct AckArgs {
    /// Incident ID or unique ID prefix, or the name of a monitor or heartbeat with an open incident
    id: String,
    /// Note to record with the acknowledgment
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    note: String,
}

#[derive(Args, Debug)]
pub(crate) struct ResolveArgs {
    /// Incident ID or unique ID prefix, or the name of a monitor or heartbeat with an open incident
    id: String,
    /// Resolve the incident even if the monitor is still down. No new incident opens until the
    /// outage recurs, moves to other regions or spreads to all. A heartbeat alerts again at its
    /// next missed run. If a ping was missing, that takes at least an hour
    #[arg(long)]
    force: bool,
}

#[derive(Args, Debug)]
pub(crate) struct CommentArgs {
    /// Incident ID or unique ID prefix, or the name of a monitor or heartbeat with an open incident
    id: String,
    /// Text of the comment
    text: String,
}

#[derive(Args, Debug)]
pub(crate) struct ExcludeArgs {
    /// Incident ID or unique ID prefix
    id: String,
    /// Count the incident again
    #[arg(long)]
    undo: bool,
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &IncidentCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let project = || client.project.clone();
    let (verb, incident) = match command {
        IncidentCommand::List(args) => return list(args, client, format).await,
        IncidentCommand::Show(Id { id }) => {
            let get = async |r#ref| {
                let project = project();
                let request = v1::GetIncidentRequest { project, r#ref };
                client.incidents().get_incident(request).await
            };
            return Ok(print(&by_id_or_name(id, client, get).await?, format, show));
        }
        IncidentCommand::Why(Id { id }) => {
            let explain = async |r#ref| {
                let project = project();
                let request = v1::ExplainIncidentRequest { project, r#ref };
                client.incidents().explain(request).await
            };
            let response = by_id_or_name(id, client, explain).await?;
            return Ok(why::print(response, format));
        }
        IncidentCommand::Ack(args) => {
            let acknowledge = async |r#ref| {
                let request = v1::AcknowledgeIncidentRequest {
                    project: project(),
                    r#ref,
                    note: args.note.clone(),
                };
                client.incidents().acknowledge(request).await
            };
            let incident = by_id_or_name(&args.id, client, acknowledge).await?;
            ("acknowledged", incident)
        }
        IncidentCommand::Resolve(args) => {
            let resolve = async |r#ref| {
                let request = v1::ResolveIncidentRequest {
                    project: project(),
                    r#ref,
                    force: args.force,
                };
                client.incidents().resolve(request).await
            };
            let incident = by_id_or_name(&args.id, client, resolve).await?;
            super::dependencies::warn_of_release(incident.affected_dependents.as_ref());
            ("resolved", incident)
        }
        IncidentCommand::Comment(args) => {
            let comment = async |r#ref| {
                let request = v1::CommentIncidentRequest {
                    project: project(),
                    r#ref,
                    text: args.text.clone(),
                };
                client.incidents().comment(request).await
            };
            let incident = by_id_or_name(&args.id, client, comment).await?;
            ("commented on", incident)
        }
        IncidentCommand::Exclude(args) => {
            let exclude = async |r#ref| {
                let request = v1::ExcludeIncidentRequest {
                    project: project(),
                    r#ref,
                    undo: args.undo,
                };
                client.incidents().exclude(request).await
            };
            let incident = by_id_or_name(&args.id, client, exclude).await?;
            match args.undo {
                true => ("removed the exclusion of", incident),
                false => ("excluded", incident),
            }
        }
    };
    Ok(show_done(verb, &incident, format))
}

/// Sends a request for the incident that `reference` identifies. If there is none, sends it for the
/// open incident of the monitor or heartbeat with that name.
async fn by_id_or_name<T>(
    reference: &str,
    client: &Client,
    send: impl AsyncFn(String) -> Result<Response<T>, Status>,
) -> Result<T, Failure> {
    let not_found = match Box::pin(send(reference.to_owned())).await {
        Err(status) if status.code() == Code::NotFound => status,
        response => return Ok(response?.into_inner()),
    };
    let (name, id) = if let Ok(monitor) = client.monitor(reference).await {
        (monitor.name, monitor.state.unwrap_or_default().incident)
    } else if let Ok(heartbeat) = client.heartbeat(reference).await {
        (heartbeat.name, heartbeat.state.unwrap_or_default().incident)
    } else {
        return Err(not_found.into());
    };
    if id.is_empty() {
        let message = format!("{name} has no open incident");
        let name = shell_word(&name);
        let hint = format!("run `vigilmon incident list --monitor {name}` for past incidents");
        return Err(Failure::new(exit::NOT_FOUND, message, hint));
    }
    Ok(Box::pin(send(id)).await?.into_inner())
}

fn show_done(verb: &str, incident: &v1::Incident, format: Format) -> u8 {
    done(
        format,
        &format!("{verb} {}", incident.id),
        &to_json(incident),
    )
}

fn print(incident: &v1::Incident, format: Format, text: fn(&v1::Incident) -> Vec<String>) -> u8 {
    match format {
        Format::Json | Format::Yaml => output::data(format, &to_json(incident)),
        Format::Table => output::lines(&text(incident)),
    }
    exit::DONE
}

async fn list(args: &ListArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let filter = args.request(client, format)?;
    let all = pages::all(async |page_token| {
        let request = v1::ListIncidentsRequest {
            page_size: pages::LARGEST,
            page_token,
            ..filter.clone()
        };
        let page = client
            .incidents()
            .list_incidents(request)
            .await?
            .into_inner();
        Ok((page.incidents, page.next_page_token))
    })
    .await?;
    match format {
        _ if args.summary => summary::print(&all, format),
        Format::Json | Format::Yaml => output::array(format, all.iter().map(to_json)),
        Format::Table => list::print(&all),
    }
    Ok(exit::DONE)
}

fn name(incident: &v1::Incident) -> String {
    match &incident.subject {
        Some(v1::incident::Subject::Monitor(details)) => details.name.clone(),
        Some(v1::incident::Subject::System(details)) => details.about.clone(),
        None => String::new(),
    }
}

/// `api: global incident open`. A heartbeat, an incoming alert or a monitor with one region has only one scope.
fn headline(incident: &v1::Incident) -> String {
    let (name, status) = (name(incident), status(incident));
    let has_one_region = incident.regions.as_ref().is_some_and(|it| it.assigned <= 1);
    let is_narrowing = |it: &v1::Transition| it.kind() == v1::TransitionKind::Narrowed;
    let was_global =
        incident.scope() == v1::Scope::Regional && incident.transitions.iter().any(is_narrowing);
    match has_one_region || incident.heartbeat.is_some() {
        true => format!("{name}: incident {status}"),
        false if was_global => format!("{name}: regional (was global) incident {status}"),
        false => format!("{name}: {} incident {status}", scope(incident.scope)),
    }
}

fn scope(of: i32) -> String {
    format::word(
        v1::Scope::try_from(of).unwrap_or_default().as_str_name(),
        "SCOPE_",
    )
}

fn status(incident: &v1::Incident) -> String {
    let status = v1::IncidentStatus::try_from(incident.status).unwrap_or_default();
    format::word(status.as_str_name(), "INCIDENT_STATUS_")
}

fn resolution(incident: &v1::Incident) -> Option<String> {
    let resolution = v1::Resolution::try_from(incident.resolution).ok()?;
    (resolution != v1::Resolution::Unspecified)
        .then(|| format::word(resolution.as_str_name(), "RESOLUTION_"))
}

fn kind(transition: &v1::Transition) -> String {
    let kind = v1::TransitionKind::try_from(transition.kind).unwrap_or_default();
    format::word(kind.as_str_name(), "TRANSITION_KIND_")
}

/// The reason that notifications contain: the latest while the incident is open, otherwise the first.
fn current_reason(incident: &v1::Incident) -> Option<&v1::Reason> {
    let latest = incident.latest_reason.as_ref();
    let latest = latest.filter(|_| incident.end_time.is_none());
    latest.or(incident.reason.as_ref())
}

fn is_incoming(incident: &v1::Incident) -> bool {
    current_reason(incident).is_some_and(|it| it.code == ReasonCode::AlertFiring.as_str())
}

/// The lines for the description, the runbook URL, and the source and labels of an incoming alert.
fn annotations(incident: &v1::Incident) -> Vec<String> {
    match &incident.subject {
        Some(v1::incident::Subject::Monitor(details)) => {
            let mut lines = format::annotations(details.description(), details.runbook_url());
            lines.extend(
                details
                    .source_url
                    .iter()
                    .map(|url| format::field("Source", url)),
            );
            // An incoming alert has no monitor that would list them.
            if is_incoming(incident) {
                lines.extend(format::filled("Labels", label_texts(&details.labels), ", "));
            }
            lines
        }
        Some(v1::incident::Subject::System(_)) | None => Vec::new(),
    }
}

fn show(incident: &v1::Incident) -> Vec<String> {
    let mut lines = vec![
        headline(incident),
        format::field("ID", &incident.id),
        format::field("Severity", &format::severity(incident.severity)),
    ];
    let reason = format::reason_text(current_reason(incident));
    lines.extend(format::wrapped_field("Reason", &reason));
    if incident.latest_reason.is_some() {
        let (label, other) = match incident.end_time {
            None => ("First reason", &incident.reason),
            Some(_) => ("Last reason", &incident.latest_reason),
        };
        let other = format::reason_text(other.as_ref());
        lines.extend(format::wrapped_field(label, &other));
    }
    lines.extend(annotations(incident));
    lines.extend(super::dependencies::incident_lines(incident));
    lines.extend(incident.heartbeat.iter().flat_map(facts::lines));
    if !incident.named.is_empty() {
        lines.extend(format::filled("Regions", incident.named.clone(), ", "));
    }
    if let Some(v1::incident::Subject::System(details)) = &incident.subject
        && !details.affected.is_empty()
    {
        lines.extend(format::filled("Affected", details.affected.clone(), ", "));
    }
    lines.push(format::field(
        "Started",
        &format::zoned_text(incident.start_time.as_ref()),
    ));
    let recovered = if is_incoming(incident) {
        "not firing"
    } else {
        "up"
    };
    if let Some(since) = &incident.up_since {
        let text = format!("{recovered} since {}", format::zoned_text(Some(since)));
        lines.push(format::field("Flapping", &text));
    }
    if incident.end_time.is_some() {
        lines.push(format::field(
            "Ended",
            &format::zoned_text(incident.end_time.as_ref()),
        ));
        if let Some(lasted) = format::span(incident.duration.as_ref()) {
            lines.push(format::field("Duration", &format::elapsed_text(lasted)));
        }
        if let Some(up) = format::span(incident.up_duration.as_ref()) {
            let text = format!(
                "{recovered} for {} during the incident",
                format::elapsed_text(up)
            );
            lines.push(format::field("Flapping", &text));
        }
    }
    if let Some(resolution) = resolution(incident) {
        lines.push(format::field("Resolution", &resolution));
    }
    if incident.excluded {
        lines.push(format::field("Uptime", "excluded, counts as maintenance"));
    }
    lines.push("  Timeline".to_owned());
    for transition in &incident.transitions {
        let time = format::time_text(transition.time.as_ref());
        let mut description = kind(transition);
        if !transition.by.is_empty() {
            description.push_str(&format!(" by {}", transition.by));
        }
        if !transition.note.is_empty() {
            description.push_str(&format!(": {}", transition.note));
        }
        let prefix = format!("    {:>2}  {time}  ", transition.seq);
        lines.extend(format::wrapped(&prefix, &description));
    }
    lines
}

/// An incident as JSON: the webhook fields plus further details.
fn to_json(incident: &v1::Incident) -> Value {
    let (monitor, system) = match &incident.subject {
        Some(v1::incident::Subject::Monitor(details)) => {
            let labels: std::collections::BTreeMap<_, _> = details.labels.iter().collect();
            let mut monitor = json!({
                "id": details.id,
                "name": details.name,
                "kind": details.kind,
                "target": format::text(&details.target),
                "labels": labels,
            });
            if details.invert {
                monitor["invert"] = json!(true);
            }
            for (field, value) in [
                ("description", &details.description),
                ("runbook_url", &details.runbook_url),
                ("source_url", &details.source_url),
            ] {
                if let Some(value) = value {
                    monitor[field] = json!(value);
                }
            }
            (monitor, Value::Null)
        }
        Some(v1::incident::Subject::System(details)) => {
            let system = json!({
                "about": details.about,
                "summary": details.summary,
                "affected": details.affected,
            });
            (Value::Null, system)
        }
        None => (Value::Null, Value::Null),
    };
    let regions = incident.regions.as_ref().map(|tally| {
        json!({
            "failing": tally.failing,
            "passing": tally.passing,
            "stale": tally.stale,
            "abstaining": tally.abstaining,
            "required": tally.required,
            "assigned": tally.assigned,
        })
    });
    json!({
        "id": incident.id,
        "scope": scope(incident.scope),
        "severity": format::severity(incident.severity),
        "status": status(incident),
        "started_at": format::time_json(incident.start_time.as_ref()),
        "decided_at": format::time_json(incident.decide_time.as_ref()),
        "ended_at": format::time_json(incident.end_time.as_ref()),
        "resolved_at": format::time_json(incident.resolve_time.as_ref()),
        "duration_seconds": format::seconds(format::span(incident.duration.as_ref())),
        "up_seconds": format::seconds(format::span(incident.up_duration.as_ref())),
        "resolution": resolution(incident),
        "excluded": incident.excluded,
        "acknowledged_by": format::text(&incident.acknowledged_by),
        "url": format::text(&incident.url),
        "named": incident.named,
        "reason": format::reason_json(incident.reason.as_ref()),
        "latest_reason": format::reason_json(incident.latest_reason.as_ref()),
        "monitor": monitor,
        "system": system,
        "regions": regions,
        "heartbeat": incident.heartbeat.as_ref().map(facts::to_json),
        "comparison": incident.comparison.as_ref().map(comparison::to_json),
        "down_ancestors": super::dependencies::ancestors_json(&incident.down_ancestors),
        "opening_failure": incident.opening_failure.as_ref().map(failures::to_json),
        "other_failures": incident.other_failures.iter().map(failures::to_json).collect::<Value>(),
        "affected_dependents": incident.affected_dependents.as_ref().map(|it| &it.names),
        "affected_dependent_count": incident.affected_dependents.as_ref().map(|it| it.count),
        "transitions": incident.transitions.iter().map(why::transition_json).collect::<Value>(),
    })
}
