//! The incident page: cause, timeline with evidence, deliveries and user actions.

use std::collections::HashSet;

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, Resources, Viewer};
use vigilmon_common::annotations::Annotations;
use vigilmon_common::heartbeat::{Mark, PINGS_KEPT};
use vigilmon_common::id::{AgentId, ChannelId, MonitorId};
use vigilmon_common::incident::{
    Evidence, Incident, IncidentStatus, RegionEvidence, Resolution, Scope, Subject, Transition,
    TransitionKind,
};
use vigilmon_common::incoming;
use vigilmon_common::matcher::label_texts;
use vigilmon_common::monitor::display_target;
use vigilmon_common::notify::matching::{self, MatchInput, Silenced};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_common::time::Time;
use vigilmon_proto::v1::SilenceMatch;

use self::comparison::ComparisonTable;
use self::failures::FailuresView;
use super::incidents::{has_quorum, span, unacknowledged_count, what};
use super::{
    Frame, PageResult, Pages, RenderMode, error_page, heartbeats, see_other, unknown, unprocessable,
};
use crate::pages::alerts::channels::one::resend::Resend;
use crate::pages::alerts::silences::{is_silenced, match_name, silence_for_an_hour};
use crate::pages::components::dependencies::RelatedOutages;
use crate::pages::components::format::{HtmlTime, event_label, format_duration, vote};
use crate::pages::components::incident_context::ContextView;
use crate::pages::components::response_times::ChartSection;
use crate::pages::components::schedule;
use crate::pages::heartbeat::pings::PingRow;
use crate::pages::monitors::monitor;
use crate::pages::status_pages::post_links::{PostLink, post_links};

mod comparison;
mod failures;

struct TimelineEntry {
    seq: u32,
    kind: &'static str,
    class: &'static str,
    at: HtmlTime,
    by: String,
    note: String,
    evidence: Option<EvidenceView>,
}

/// The evidence for a transition.
struct EvidenceView {
    rule: String,
    counterfactual: String,
    votes: Vec<VoteRow>,
    heartbeat: Option<HeartbeatEvidenceView>,
}

/// The evidence for a transition of a heartbeat incident.
struct HeartbeatEvidenceView {
    schedule: String,
    grace: Option<String>,
    last_ping: Option<HtmlTime>,
    due: Option<HtmlTime>,
    late: Option<String>,
}

struct VoteRow {
    vote: &'static str,
    name: String,
    confirmed: bool,
    vote_details: Vec<String>,
}

struct Delivery {
    /// The channel's name.
    what: String,
    resend: Option<Resend>,
    event: String,
    at: Option<HtmlTime>,
    attempt: u32,
    result: &'static str,
    detail: String,
}

/// A comment that is shown in its form again.
struct RejectedComment {
    text: String,
    error: String,
}

impl RejectedComment {
    fn new(text: String) -> Self {
        let limit = api::incident::NOTE_MAX;
        let error = match text.chars().count() {
            0 => "The comment is blank. Enter some text.".to_owned(),
            count => format!("The comment has {count} characters. Use at most {limit}."),
        };
        Self { text, error }
    }
}

#[derive(Template)]
#[template(path = "pages/incident.html", blocks = ["main"])]
struct IncidentPage {
    frame: Frame,
    id: String,
    what: String,
    is_heartbeat: bool,
    is_incoming: bool,
    /// When the hold of a flapping incoming alert ends, or its relapse pages.
    deadline: Option<HtmlTime>,
    /// Only those of an incoming alert, which has no page of its own.
    labels: Vec<String>,
    /// The path of the monitor's page, unless it was deleted.
    monitor: Option<String>,
    target: String,
    status: &'static str,
    scope: &'static str,
    severity: &'static str,
    is_open: bool,
    needs_acknowledgment: bool,
    /// The number of other incidents that need a responder.
    others_unacknowledged: usize,
    /// The channels and the time of the next escalation step.
    next_escalation: Option<(String, HtmlTime)>,
    chart: Option<ChartSection>,
    failure_ping: Option<(MonitorId, PingRow)>,
    is_archived: bool,
    rejected_comment: Option<RejectedComment>,
    /// Whether the incident is excluded from uptime.
    is_excluded: bool,
    /// Whether several regions voted.
    has_quorum: bool,
    reason: String,
    failures: FailuresView,
    /// Where an update can be posted.
    post_links: Vec<PostLink>,
    regions: String,
    started: HtmlTime,
    ended: Option<HtmlTime>,
    duration: String,
    up_for: Option<String>,
    up_in_between: Option<String>,
    resolution: &'static str,
    acknowledged_by: String,
    /// The silences that hold the incident's notifications, and when each ends.
    silences: Vec<(String, HtmlTime)>,
    /// Whether a silence can select its subject, and some channel is not silenced yet.
    can_silence: bool,
    affected: Vec<String>,
    annotations: Annotations,
    outages: RelatedOutages,
    context: Option<ContextView>,
    comparison: Option<ComparisonTable>,
    steps: Vec<TimelineEntry>,
    deliveries: Vec<Delivery>,
}

pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Path(id): Path<String>,
) -> PageResult {
    let incident = api::incident::find(&ctx, &id).await?;
    respond(&pages, &ctx, &render_mode, &incident, None).await
}

async fn respond(
    pages: &Pages,
    ctx: &Viewer,
    render_mode: &RenderMode,
    incident: &Incident,
    rejected_comment: Option<RejectedComment>,
) -> PageResult {
    let frame = Frame::new(pages, ctx, "incidents", "Incident");
    let deliveries = deliveries(ctx, incident).await?;
    let outages = RelatedOutages::of(ctx, incident).await?;
    let failures = FailuresView::of(ctx, incident).await;
    let failure_ping = failure_ping(ctx, incident).await;
    let context = ContextView::of(ctx, incident).await;
    let chart = pages.charts.of_incident(ctx, incident, &frame.base).await;
    let next_escalation = next_escalation(ctx, incident).await;
    let now = ctx.now();
    let mut page = build_page(
        frame,
        incident,
        deliveries,
        outages,
        &ctx.resources(),
        &ctx.routing(),
        now,
    );
    page.failures = failures;
    page.failure_ping = failure_ping;
    page.context = context;
    page.chart = chart;
    page.deadline = ctx.incoming_deadline(incident).map(HtmlTime::minute);
    page.next_escalation = next_escalation;
    page.others_unacknowledged = unacknowledged_count(ctx, Some(incident.id));
    page.post_links = subject_id(incident).map_or_default(|id| post_links(ctx, id, incident));
    page.rejected_comment = rejected_comment;
    page.is_archived = api::incident::is_archived(ctx, incident);
    page.is_excluded = ctx.is_excluded(incident);
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

/// The monitor or heartbeat.
fn subject_id(incident: &Incident) -> Option<MonitorId> {
    match &incident.subject {
        Subject::Monitor(details) if !details.is_incoming() => Some(details.id),
        Subject::Monitor(_) | Subject::System(_) => None,
    }
}

/// What "Silence for 1 hour" matches.
fn silence_match(incident: &Incident, directory: &Resources) -> Option<SilenceMatch> {
    match &incident.subject {
        Subject::Monitor(details) if details.is_incoming() => {
            let labels = incoming::selector(details)?.into_iter().collect();
            Some(request!(SilenceMatch { labels }))
        }
        Subject::Monitor(details) => Some(match_name(&directory.watched_name(details.id)?)),
        Subject::System(_) => None,
    }
}

async fn next_escalation(ctx: &Viewer, incident: &Incident) -> Option<(String, HtmlTime)> {
    let (at, channels) = ctx.next_escalation(incident).await?;
    let names = channels.into_iter().filter_map(|id| ctx.channel_name(id));
    let mut names = Vec::from_iter(names.map(|name| name.to_string()));
    names.sort();
    Some((names.join(", "), HtmlTime::minute(at)))
}

/// The heartbeat and its last retained failure ping during the incident.
async fn failure_ping(ctx: &Viewer, incident: &Incident) -> Option<(MonitorId, PingRow)> {
    let id = subject_id(incident).filter(|_| is_heartbeat_incident(incident))?;
    let period = incident.started_at..=incident.ended_at.unwrap_or(Time::FAR_FUTURE);
    let pings = ctx.pings(id, PINGS_KEPT).await.ok()?;
    let ping = pings
        .iter()
        .find(|it| it.signal.is_failure() && period.contains(&it.at))?;
    let body = ctx.ping_body(id, ping.n).await.ok()?;
    Some((id, PingRow::of(ping, &Mark::default(), body.as_ref())))
}

const fn resolution_label(resolution: Resolution) -> &'static str {
    match resolution {
        Resolution::Recovered => "recovered",
        Resolution::Refuted => "up in the other regions",
        Resolution::Unobserved => "recovery is unconfirmed",
        Resolution::Forced => "resolved manually",
        Resolution::Paused => "paused",
        Resolution::Removed => "deleted",
        Resolution::Reassigned => "the check or its regions were changed",
    }
}

fn build_page(
    frame: Frame,
    incident: &Incident,
    deliveries: Vec<Delivery>,
    outages: RelatedOutages,
    directory: &Resources,
    routing: &Routing,
    now: Time,
) -> IncidentPage {
    let (monitor, target, affected) = match &incident.subject {
        Subject::Monitor(details) => {
            let path = subject_path(details.id, directory);
            (
                path,
                display_target(&details.target, details.invert),
                Vec::new(),
            )
        }
        Subject::System(details) => (None, String::new(), details.affected.clone()),
    };
    let regions = incident
        .affected_regions
        .iter()
        .map(|r| directory.display_name(r));
    IncidentPage {
        frame,
        id: incident.id.to_string(),
        what: what(incident),
        is_heartbeat: is_heartbeat_incident(incident),
        is_incoming: incident.is_incoming(),
        deadline: None,
        labels: match &incident.subject {
            Subject::Monitor(details) if details.is_incoming() => label_texts(&details.labels),
            Subject::Monitor(_) | Subject::System(_) => Vec::new(),
        },
        monitor,
        target,
        status: incident.status.as_str(),
        scope: scope_text(incident),
        severity: incident.severity.as_str(),
        is_open: incident.is_open(),
        needs_acknowledgment: incident.status == IncidentStatus::Open,
        others_unacknowledged: 0,
        next_escalation: None,
        chart: None,
        is_archived: false,
        rejected_comment: None,
        is_excluded: false,
        has_quorum: has_quorum(incident),
        reason: incident.current_reason().to_string(),
        failures: FailuresView::default(),
        failure_ping: None,
        context: None,
        post_links: Vec::new(),
        regions: regions.collect::<Vec<_>>().join(", "),
        started: HtmlTime::at(incident.started_at),
        ended: incident.ended_at.map(HtmlTime::at),
        duration: span(incident, now),
        up_for: incident
            .up_since()
            .map(|since| format_duration(now.since(since))),
        up_in_between: incident.up_duration().map(format_duration),
        resolution: incident.resolution.map_or("", resolution_label),
        silences: silences(incident, routing, now),
        can_silence: silence_match(incident, directory).is_some()
            && !is_silenced(incident, routing, now),
        acknowledged_by: incident.acknowledged_by.clone().unwrap_or_default(),
        affected,
        outages,
        annotations: match &incident.subject {
            Subject::Monitor(details) => details.annotations.clone(),
            Subject::System(_) => Annotations::default(),
        },
        comparison: incident
            .comparison()
            .map(|it| ComparisonTable::new(it, directory)),
        steps: steps(incident, directory),
        deliveries,
    }
}

/// The last scope alone would describe a global outage as a regional one.
pub(super) fn scope_text(incident: &Incident) -> &'static str {
    let was_global = incident
        .transitions
        .iter()
        .any(|it| it.kind == TransitionKind::Narrowed);
    match incident.scope {
        Scope::Regional if was_global => "regional (was global)",
        scope => scope.as_str(),
    }
}

/// The path of a monitor's or heartbeat's page, unless it was deleted.
pub(super) fn subject_path(id: MonitorId, directory: &Resources) -> Option<String> {
    let monitor = directory.monitor_by_id(id);
    let monitor = monitor.map(|monitor| monitor::path(monitor.id));
    let heartbeat = || directory.heartbeat_by_id(id);
    monitor.or_else(|| heartbeat().map(|heartbeat| heartbeats::path(heartbeat.id)))
}

/// The incident's transitions, newest first.
fn steps(incident: &Incident, directory: &Resources) -> Vec<TimelineEntry> {
    let step = |transition: &Transition| TimelineEntry {
        seq: transition.seq,
        kind: transition.kind.as_str(),
        class: class(transition.kind),
        at: HtmlTime::at(transition.at),
        by: transition.by.clone().unwrap_or_default(),
        note: transition.note.clone(),
        evidence: transition
            .evidence
            .as_ref()
            .map(|e| evidence_view(e, directory)),
    };
    incident.transitions.iter().rev().map(step).collect()
}

fn silences(incident: &Incident, routing: &Routing, now: Time) -> Vec<(String, HtmlTime)> {
    let shown = |Silenced { silence, until }| {
        let channels = silence
            .channels
            .iter()
            .filter_map(|id| routing.channels.get(id));
        let channels: String = channels
            .map(|channel| format!(", to {}", channel.name))
            .collect();
        (format!("{silence}{channels}"), HtmlTime::at(until))
    };
    let input = MatchInput::of(incident);
    matching::silences(&input, routing, now)
        .filter(|_| incident.is_open())
        .map(shown)
        .collect()
}

fn is_heartbeat_incident(incident: &Incident) -> bool {
    match &incident.subject {
        Subject::Monitor(details) => details.kind == "heartbeat",
        Subject::System(_) => false,
    }
}

const fn class(kind: TransitionKind) -> &'static str {
    match kind {
        TransitionKind::Opened | TransitionKind::Widened => "down",
        TransitionKind::Narrowed | TransitionKind::Flapping => "degraded",
        TransitionKind::Acknowledged | TransitionKind::Commented => "none",
        TransitionKind::Resolved => "up",
    }
}

fn evidence_view(evidence: &Evidence, directory: &Resources) -> EvidenceView {
    let row = |region: &RegionEvidence| VoteRow {
        vote: vote(region.vote_state),
        name: directory.display_name(&region.region),
        confirmed: region.confirmed,
        vote_details: vote_details(region, directory),
    };
    EvidenceView {
        rule: evidence.rule.clone(),
        counterfactual: evidence.counterfactual.clone(),
        votes: evidence.regions.iter().map(row).collect(),
        heartbeat: evidence
            .heartbeat
            .as_ref()
            .map(|details| HeartbeatEvidenceView {
                schedule: schedule::describe(&details.schedule),
                grace: (!details.grace.is_zero()).then(|| schedule::grace(details.grace)),
                last_ping: details.last_ping_at.map(HtmlTime::at),
                due: details.due_at.map(HtmlTime::at),
                // Less than a second is only processing delay.
                late: details
                    .late
                    .filter(|late| late.as_secs() > 0)
                    .map(format_duration),
            }),
    }
}

/// One line for the latest result of each agent in a region.
fn vote_details(region: &RegionEvidence, directory: &Resources) -> Vec<String> {
    let several = region.agents.len() > 1;
    let line = |agent: &vigilmon_common::incident::AgentEvidence| {
        let result = match (&agent.reason, agent.outcome) {
            (Some(reason), _) => reason.to_string(),
            (None, Some(OutcomeKind::Up)) => "up".to_owned(),
            (None, Some(outcome)) => outcome.as_str().to_owned(),
            (None, None) => return "no results yet".to_owned(),
        };
        let run = match agent.streak_length {
            0 | 1 => String::new(),
            length => format!(", {length} in a row"),
        };
        let prefix = match several {
            true => format!("{}: ", agent_name(agent.agent, directory)),
            false => String::new(),
        };
        format!("{prefix}{result} · {} old{run}", format_duration(agent.age))
    };
    let no_vote_reason = (!region.no_vote_reason.is_empty()).then(|| region.no_vote_reason.clone());
    let lines = no_vote_reason
        .into_iter()
        .chain(region.agents.iter().map(line));
    let lines: Vec<String> = lines.collect();
    match lines.is_empty() {
        true => vec!["no results yet".to_owned()],
        false => lines,
    }
}

/// An agent's name, or its ID if it was deleted.
pub(super) fn agent_name(id: AgentId, directory: &Resources) -> String {
    let name = directory.agent_name(id);
    name.map_or_else(|| id.to_string(), |name| name.to_string())
}

/// The channels without an attempt yet, followed by all delivery attempts, newest first.
async fn deliveries(ctx: &Viewer, incident: &Incident) -> api::Result<Vec<Delivery>> {
    let found = ctx.incident_deliveries(incident).await?;
    let attempted: HashSet<ChannelId> = found.iter().map(|d| d.channel).collect();
    let name = |id: &ChannelId| {
        ctx.channel_name(*id)
            .map_or_else(|| id.to_string(), |name| name.to_string())
    };
    let waiting = incident
        .notified
        .iter()
        .filter(|notified| !attempted.contains(&notified.channel));
    let waiting = waiting.map(|notified| Delivery {
        what: name(&notified.channel),
        resend: None,
        event: String::new(),
        at: None,
        attempt: 0,
        result: "waiting",
        detail: "not attempted yet".to_owned(),
    });
    let attempted = found.iter().map(|d| Delivery {
        what: name(&d.channel),
        resend: Resend::of(ctx, d).map(|it| Resend {
            is_on_incident: true,
            ..it
        }),
        event: event_label(&d.event),
        at: Some(HtmlTime::at(d.at)),
        attempt: d.attempt,
        result: d.result.as_str(),
        detail: d.detail.clone(),
    });
    Ok(waiting.chain(attempted).collect())
}

#[derive(Deserialize)]
pub(super) struct ActionForm {
    #[serde(default)]
    note: String,
    #[serde(default)]
    force: String,
}

/// Acknowledges, comments on, silences or resolves an incident, or changes its exclusion from uptime.
pub(super) async fn act(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path((id, action)): Path<(String, String)>,
    Form(form): Form<ActionForm>,
) -> PageResult {
    // Browsers send each line break as two characters.
    let note = form.note.trim().replace("\r\n", "\n");
    let incident = api::incident::find(&ctx, &id).await?;
    let r#ref = incident.id.to_string();
    let done = match action.as_str() {
        "acknowledge" => {
            let note = note.clone();
            let request = request!(AcknowledgeIncidentRequest { r#ref, note });
            api::incident::acknowledge(&ctx, request).await
        }
        "comment" => {
            let text = note.clone();
            let request = request!(CommentIncidentRequest { r#ref, text });
            api::incident::comment(&ctx, request).await
        }
        "resolve" => {
            let force = form.force == "yes";
            api::incident::resolve(&ctx, request!(ResolveIncidentRequest { r#ref, force })).await
        }
        "exclude" | "include" => {
            let undo = action == "include";
            let request = request!(ExcludeIncidentRequest { r#ref, undo });
            let done = api::incident::exclude(&ctx, request).await;
            if let Some(id) = subject_id(&incident) {
                pages.charts.forget(id);
            }
            done
        }
        "silence" => {
            let matchers = silence_match(&incident, &ctx.resources());
            let Some(matchers) = matchers else {
                return Ok(unprocessable(
                    "The incident has no monitor or alert rule to silence.",
                ));
            };
            silence_for_an_hour(&ctx, matchers).await?;
            return Ok(see_other(&format!("/incidents/{}", incident.id)));
        }
        _ => return Ok(unknown("action")),
    };
    Ok(match done {
        Ok(incident) => see_other(&format!("/incidents/{}", incident.id)),
        Err(ApiError::Invalid(_)) if matches!(action.as_str(), "comment" | "acknowledge") => {
            let comment = Some(RejectedComment::new(note));
            let page = respond(&pages, &ctx, &render_mode, &incident, comment).await?;
            (StatusCode::UNPROCESSABLE_ENTITY, page).into_response()
        }
        // The API's hint refers to a command-line flag.
        Err(ApiError::Rejected { message, hint }) if action == "resolve" && !hint.is_empty() => {
            let state = if incident.is_incoming() {
                "firing"
            } else {
                "down"
            };
            let hint = format!(
                "Acknowledge the incident, or go back and select \"Resolve even if it is still {state}\"."
            );
            error_page(StatusCode::CONFLICT, "Request failed", &message, &hint)
        }
        Err(error) => return Err(error.into()),
    })
}
