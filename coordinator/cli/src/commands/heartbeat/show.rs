//! Formats heartbeats as text, table rows and JSON.

use std::time::Duration;

use serde_json::{Map, Value, json};
use vigilmon_common::duration;
use vigilmon_common::heartbeat::{Cron, RUNS_MAX, slug_in_url};
use vigilmon_common::matcher::label_texts;
use vigilmon_common::plural::pluralize;
use vigilmon_common::time::Time;
use vigilmon_common::zones;
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_spec::Schedule;

use super::urls::UrlLookup;
use super::{marks, pings, urls};
use crate::client::Client;
use crate::commands::silence::Silences;
use crate::commands::{dependencies, uptime};
use crate::failure::{Failure, exit};
use crate::format::{self, INDENT, field};
use crate::output::{self, Format};

/// The number of recent pings in the table.
const PINGS_LISTED: usize = 10;
/// The number of upcoming cron occurrences to show.
const NEXT_SHOWN: usize = 3;

pub(super) async fn run(name: &str, client: &Client, format: Format) -> Result<u8, Failure> {
    let heartbeat = client.heartbeat(name).await?;
    let url = urls::lookup(client, &heartbeat.id).await?;
    let pings = pings::last(client, &heartbeat.id).await?;
    let message = match pings.first() {
        Some(newest) if newest.body_kept > 0 => {
            pings::message(client, &heartbeat.id, newest.number).await
        }
        _ => None,
    };
    let silences = Silences::of(&heartbeat.id, client).await?;
    match format {
        Format::Json | Format::Yaml => {
            let mut value = silences.added_to(json(&heartbeat));
            value["ping_url"] = match &url {
                UrlLookup::Url(url) => json!(url.url),
                UrlLookup::Hidden => Value::Null,
                UrlLookup::Unreadable(failure) => {
                    output::note(&unreadable(failure));
                    Value::Null
                }
            };
            let last = pings.iter().take(PINGS_LISTED);
            value["last_pings"] = last.map(pings::to_json).collect();
            value["last_message"] = json!(message);
            output::data(format, &value);
        }
        Format::Table => {
            output::lines(&lines(&heartbeat, &url, message.as_deref(), format::now()));
            output::lines(&silences.lines());
            output::lines(&symbol_lines(&pings));
            if !pings.is_empty() {
                let last = pings.iter().take(PINGS_LISTED);
                output::table(pings::HEADERS, last.map(pings::row).collect());
            }
        }
    }
    Ok(exit::DONE)
}

/// A heartbeat as JSON, for both `show` and `list`.
pub(super) fn json(heartbeat: &v1::Heartbeat) -> Value {
    let spec = heartbeat.spec.clone().unwrap_or_default();
    let state = heartbeat.state.clone().unwrap_or_default();
    let time = |at: &Option<prost_types::Timestamp>| format::time_json(at.as_ref());
    let seconds = |of: &Option<prost_types::Duration>| format::seconds(format::span(of.as_ref()));
    let labels: std::collections::BTreeMap<_, _> = spec.labels.iter().collect();
    let run = |run: &v1::OpenRun| {
        json!({
            "rid": format::text(&run.rid),
            "started_at": time(&run.start_time),
            "overrun": run.overrun,
        })
    };
    let mut value = json!({
        "id": heartbeat.id,
        "name": heartbeat.name,
        "kind": "heartbeat",
        "status": status(&state),
        "since": time(&state.since),
        "reason": format::text(&state.reason),
        "grace_seconds": format::seconds(Some(span(spec.grace.as_ref()))),
        "max_run_seconds": seconds(&spec.max_run),
        "alarm_before_first_ping": spec.alarm_before_first_ping,
        "post_only": spec.post_only,
        "severity": format::severity(spec.severity),
        "labels": labels,
        "description": spec.description,
        "runbook_url": spec.runbook_url,
        "notify": spec.notify,
        "paused": heartbeat.paused,
        "last_ping_at": time(&state.last_ping_time),
        "last_signal": format::text(&state.last_signal),
        "last_success_at": time(&state.last_success_time),
        "last_run_seconds": seconds(&state.last_run),
        "next_expected_at": time(&state.due_time),
        "next_times": next_times(&spec, &state, format::now())
            .into_iter()
            .map(Time::to_rfc3339)
            .collect::<Value>(),
        "deadline_at": time(&state.deadline_time),
        "unobserved_at": time(&state.unobserved_due_time),
        "runs": state.runs.iter().map(run).collect::<Value>(),
        "never_finished": state.never_finished,
        "pings": state.pings,
        "incident": format::text(&state.incident),
        "uptime": uptime::recent_json(&heartbeat.uptime),
        "slug": format::text(&heartbeat.slug),
        "etag": heartbeat.etag,
        "created_at": time(&heartbeat.create_time),
        "updated_at": time(&heartbeat.update_time),
    });
    dependencies::add_json(&mut value, &spec.depends_on, heartbeat.dependents.as_ref());
    if let Some(fields) = value.as_object_mut() {
        fields.extend(schedule_json(&spec));
    }
    value
}

fn schedule_json(spec: &v1::HeartbeatSpec) -> Map<String, Value> {
    let fields = match &spec.schedule {
        Some(Schedule::Every(every)) => {
            let every = format::seconds(format::span(Some(every)));
            vec![("every_seconds", every)]
        }
        Some(Schedule::Cron(cron)) => vec![
            ("cron", json!(cron.expression)),
            ("time_zone", json!(cron.time_zone)),
        ],
        None => Vec::new(),
    };
    let named = fields.into_iter();
    named
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// The fields that [`row`] reads.
pub(super) const ROW_FIELDS: &[&str] = &[
    "name",
    "spec.every",
    "spec.cron",
    "state.status",
    "state.last_ping_time",
    "state.due_time",
    "state.runs",
];

pub(super) fn row(heartbeat: &v1::Heartbeat, now: Time) -> [String; 5] {
    let spec = heartbeat.spec.clone().unwrap_or_default();
    let state = heartbeat.state.clone().unwrap_or_default();
    [
        heartbeat.name.clone(),
        status(&state),
        schedule(&spec),
        age(state.last_ping_time.as_ref(), now),
        due(&state, now),
    ]
}

/// When the next ping is expected: `in 8s`, or how long ago it was.
fn due(state: &v1::HeartbeatState, now: Time) -> String {
    match format::time(state.due_time.as_ref()) {
        None => "-".to_owned(),
        Some(at) if at >= now => format!(
            "in {}",
            format::elapsed_text(round_for_display(at.since(now)))
        ),
        Some(at) if is_overdue(state) => {
            format!(
                "{} overdue",
                format::elapsed_text(round_for_display(now.since(at)))
            )
        }
        Some(_) if !state.runs.is_empty() => "running".to_owned(),
        Some(_) => "now".to_owned(),
    }
}

/// Whether a past due time counts as overdue. It does not while a run is within its limit, or after
/// a short coordinator restart.
fn is_overdue(state: &v1::HeartbeatState) -> bool {
    state.status() != v1::HeartbeatStatus::Up
}

/// The schedule and grace period: `every 25h, grace 0s`.
pub(super) fn expected(spec: &v1::HeartbeatSpec) -> String {
    let grace = duration::format(span(spec.grace.as_ref()));
    format!("{}, grace {grace}", schedule(spec))
}

fn schedule(spec: &v1::HeartbeatSpec) -> String {
    match &spec.schedule {
        Some(Schedule::Every(every)) => format!("every {}", format::span_text(Some(every))),
        Some(Schedule::Cron(cron)) => format!("{} {}", cron.expression, cron.time_zone),
        None => "-".to_owned(),
    }
}

fn status(state: &v1::HeartbeatState) -> String {
    format::word(state.status().as_str_name(), "HEARTBEAT_STATUS_")
}

fn lines(
    heartbeat: &v1::Heartbeat,
    url: &UrlLookup,
    message: Option<&str>,
    now: Time,
) -> Vec<String> {
    let spec = heartbeat.spec.clone().unwrap_or_default();
    let state = heartbeat.state.clone().unwrap_or_default();
    let mut lines = vec![
        format!("{} ({})", heartbeat.name, heartbeat.id),
        field("Schedule", &expected(&spec)),
    ];
    if let Some(max_run) = &spec.max_run {
        lines.push(field("Max run time", &format::span_text(Some(max_run))));
    }
    if spec.post_only {
        lines.push(field("Method", "POST only"));
    }
    let since = format::zoned_text(state.since.as_ref());
    lines.push(field(
        "Status",
        &format!("{} since {since}", status(&state)),
    ));
    // Runs in progress are listed separately.
    let is_running = state.status() == v1::HeartbeatStatus::Up && !state.runs.is_empty();
    let shows_reason = !is_running || state.unobserved_due_time.is_some();
    if !state.reason.is_empty() && shows_reason {
        lines.extend(words("", &state.reason));
    }
    lines.extend(next(&spec, &state, now));
    lines.extend(activity_lines(&state, message, now));
    lines.extend(uptime::recent_lines(&heartbeat.uptime));
    lines.push(field("Severity", &format::severity(spec.severity)));
    if !spec.labels.is_empty() {
        lines.extend(format::filled("Labels", label_texts(&spec.labels), ", "));
    }
    if !spec.notify.is_empty() {
        lines.extend(format::filled("Notifications", spec.notify.clone(), ", "));
    }
    lines.extend(dependencies::lines(
        &spec.depends_on,
        heartbeat.dependents.as_ref(),
    ));
    lines.extend(format::annotations(spec.description(), spec.runbook_url()));
    if !state.incident.is_empty() {
        lines.push(field("Incident", &state.incident));
    }
    lines.extend(ping_url(url));
    let slug = &heartbeat.slug;
    match slug_in_url(slug) {
        _ if slug.is_empty() => {}
        same if same == *slug => lines.push(field("Slug", slug)),
        encoded => lines.push(field("Slug", &format!("{slug} (in URLs: {encoded})"))),
    }
    lines
}

/// The ping URL, or why it is unavailable.
fn ping_url(url: &UrlLookup) -> Vec<String> {
    match url {
        UrlLookup::Url(url) => {
            let former = url.former_until_time.is_some();
            let former = former.then(|| field("", &urls::former(url)));
            let present = field("Ping URL", &url.url);
            std::iter::once(present).chain(former).collect()
        }
        UrlLookup::Hidden => vec![field(
            "Ping URL",
            "hidden (requires the editor or admin role)",
        )],
        UrlLookup::Unreadable(failure) => words("Ping URL", &unreadable(failure)),
    }
}

fn unreadable(failure: &Failure) -> String {
    format!("{}; {}", failure.messages.join("; "), failure.hint)
}

/// The next expected ping times. An interval schedule has only one, and none before the first ping.
fn next_times(spec: &v1::HeartbeatSpec, state: &v1::HeartbeatState, now: Time) -> Vec<Time> {
    let due = format::time(state.due_time.as_ref());
    let Some(cron) = cron(spec) else {
        return due.into_iter().collect();
    };
    if due.is_none() && state.status() == v1::HeartbeatStatus::Paused {
        return Vec::new();
    }
    let count = NEXT_SHOWN - usize::from(due.is_some());
    let after = cron.times_after(due.unwrap_or(now), count);
    due.into_iter().chain(after).collect()
}

fn cron(spec: &v1::HeartbeatSpec) -> Option<Cron> {
    match &spec.schedule {
        Some(Schedule::Cron(cron)) => Cron::parse(&cron.expression, &cron.time_zone).ok(),
        _ => None,
    }
}

/// The lines for the next pings. Cron times are shown even before the first ping, to reveal a wrong
/// expression.
fn next(spec: &v1::HeartbeatSpec, state: &v1::HeartbeatState, now: Time) -> Vec<String> {
    let times = next_times(spec, state, now);
    let Some(first) = times.first().copied() else {
        let text = match state.status() {
            v1::HeartbeatStatus::Paused => "not expected while paused",
            _ => "not expected until the first ping arrives",
        };
        return vec![field("Next ping", text)];
    };
    let (overdue, when) = if first >= now {
        (
            "",
            format!(
                "in {}",
                format::elapsed_text(round_for_display(first.since(now)))
            ),
        )
    } else if is_overdue(state) {
        (
            "overdue: ",
            format::age_text(Some(round_for_display(now.since(first)))),
        )
    } else {
        (
            "",
            format::age_text(Some(round_for_display(now.since(first)))),
        )
    };
    let Some(cron) = cron(spec) else {
        let due = format::zoned_text(state.due_time.as_ref());
        return vec![field("Next ping", &format!("{overdue}{due}, {when}"))];
    };
    let zone = cron.time_zone();
    let mut local = times.iter().map(|time| local(*time, zone));
    let first = local.next().unwrap_or_default();
    let mut lines = vec![field(
        "Next ping",
        &format!("{overdue}{first} {zone}, {when}"),
    )];
    lines.extend(local.map(|time| field("", &time)));
    lines
}

/// The next occurrences of a newly saved cron schedule, for the user to verify.
pub(super) fn upcoming(heartbeat: &v1::Heartbeat) -> Vec<String> {
    let spec = heartbeat.spec.clone().unwrap_or_default();
    let Some(cron) = cron(&spec) else {
        return Vec::new();
    };
    let state = heartbeat.state.clone().unwrap_or_default();
    let now = format::now();
    let zone = cron.time_zone();
    let times = next_times(&spec, &state, now).into_iter().enumerate();
    times
        .map(|(index, time)| match index {
            0 => format!("next ping: {} {zone}", local(time, zone)),
            _ => format!("           {}", local(time, zone)),
        })
        .collect()
}

/// `Fri 2026-11-27 02:00`, in a zone.
fn local(time: Time, zone: &str) -> String {
    let at = jiff::Timestamp::from_millisecond(time.as_millis());
    at.ok().zip(zones::get(zone)).map_or_else(
        || time.to_rfc3339(),
        |(at, zone)| {
            at.to_zoned_datetime(zone)
                .strftime("%a %F %H:%M")
                .to_string()
        },
    )
}

/// The lines for the last ping, the last success and the runs.
fn activity_lines(state: &v1::HeartbeatState, message: Option<&str>, now: Time) -> Vec<String> {
    let mut lines = Vec::new();
    let last = match &state.last_ping_time {
        Some(at) => {
            let ago = age(Some(at), now);
            format!(
                "{}, {ago}: {}",
                format::zoned_text(Some(at)),
                state.last_signal
            )
        }
        None => "never".to_owned(),
    };
    lines.push(field("Last ping", &last));
    lines.extend(message.map(|message| field("", &output::cut(message, format::COLUMNS - INDENT))));
    if let Some(success) = &state.last_success_time
        && state.last_success_time != state.last_ping_time
    {
        let ago = age(Some(success), now);
        let text = format!("{}, {ago}", format::zoned_text(Some(success)));
        lines.push(field("Last success", &text));
    }
    if let Some(duration) = format::span(state.last_run.as_ref()) {
        lines.push(field(
            "Last run",
            &format!("took {}", format::elapsed_text(duration)),
        ));
    }
    for run in state.runs.iter().take(RUNS_MAX) {
        let rid = if run.rid.is_empty() {
            String::new()
        } else {
            format!("{} ", run.rid)
        };
        let since = format::zoned_text(run.start_time.as_ref());
        let so_far = format::time(run.start_time.as_ref()).map(|at| now.since(at));
        let so_far = format::elapsed_text(round_for_display(so_far.unwrap_or(Duration::ZERO)));
        let over = if run.overrun { " (too long)" } else { "" };
        let text = format!("{rid}since {since}, {so_far}{over}");
        lines.extend(words("Running", &text));
    }
    if state.runs.len() > RUNS_MAX {
        let more = pluralize(state.runs.len() - RUNS_MAX, "more run");
        lines.push(field("", &format!("and {more}")));
    }
    if state.never_finished > 0 {
        let runs = pluralize(state.never_finished, "run");
        let text = format!("{runs} started but never finished");
        lines.push(field("Unfinished", &text));
    }
    lines
}

/// The line of ping symbols and its legend.
fn symbol_lines(pings: &[v1::Ping]) -> Vec<String> {
    let is_ascii = marks::is_ascii(|name| std::env::var(name).ok());
    let width = output::width().saturating_sub(INDENT).max(1);
    let (marks, legend) = marks::line(pings, width, is_ascii);
    if marks.is_empty() {
        return Vec::new();
    }
    vec![
        field("Recent pings", &marks),
        field("", &legend),
        String::new(),
    ]
}

fn words(label: &str, text: &str) -> Vec<String> {
    format::filled(label, text.split_whitespace().map(str::to_owned), " ")
}

/// The rounded time since `at`, or `never`.
fn age(at: Option<&prost_types::Timestamp>, now: Time) -> String {
    match format::time(at) {
        None => "never".to_owned(),
        Some(at) => format::age_text(Some(round_for_display(now.since(at)))),
    }
}

/// Rounds down, more coarsely for longer durations: `3d`, `2h10m`, `12m5s`.
fn round_for_display(span: Duration) -> Duration {
    let seconds = span.as_secs();
    let step = match seconds {
        0..3_600 => 1,
        3_600..172_800 => 60,
        _ => 86_400,
    };
    Duration::from_secs(seconds - seconds % step).max(span.min(Duration::from_secs(1)))
}

/// Converts a protobuf duration, defaulting to zero.
fn span(of: Option<&prost_types::Duration>) -> Duration {
    format::span(of).unwrap_or_default()
}

#[cfg(test)]
mod tests;
