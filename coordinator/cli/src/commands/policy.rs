//! `vigilmon policy`: simulates an incident policy on stored results.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::plural::pluralize;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::PolicyFlags;
use crate::format;
use crate::moment::Moment;
use crate::output::{self, Format};

/// The number of incidents that a table lists.
const INCIDENTS_SHOWN: usize = 20;

#[derive(Debug, Subcommand)]
pub(crate) enum PolicyCommand {
    /// Replay a monitor's stored results under a different policy
    ///
    /// Prints the incidents and the number of notifications under the current and the proposed
    /// policy. Settings that you do not specify keep their current values. Nothing is saved.
    #[command(after_help = "Examples:\n  \
        vigilmon policy simulate api --failures 3\n  \
        vigilmon policy simulate api --quorum all --regional-after 15m --since 24h")]
    Simulate(SimulateArgs),
}

#[derive(Args, Debug)]
pub(crate) struct SimulateArgs {
    /// Monitor name or ID
    name: String,
    #[command(flatten)]
    policy: PolicyFlags,
    /// Start of the period: a duration before now, such as 24h, or a date and time (in UTC unless it
    /// includes an offset) [default: 7d]
    #[arg(long, value_name = "TIME", value_parser = Moment::parse)]
    since: Option<Moment>,
}

/// Returns the exit code.
pub(crate) async fn run(
    PolicyCommand::Simulate(args): &PolicyCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let request = v1::SimulatePolicyRequest {
        project: client.project.clone(),
        monitor: args.name.clone(),
        since: args.since.map(|since| timestamp(since.assume_utc(format))),
        ..args.policy.request()?
    };
    let report = client.results().simulate_policy(request).await?;
    let report = report.into_inner();
    match format {
        Format::Table => {
            let has_scopes = client.has_several_regions().await;
            print(&report, has_scopes);
            if args.policy.is_empty() {
                let flags = match has_scopes {
                    true => "--quorum, --failures, --successes, --down-after or --regional-after",
                    false => "--failures, --successes or --down-after",
                };
                let hint = format!("To compare a different policy, specify {flags}.");
                output::lines(&format::wrapped("Hint: ", &hint));
            }
        }
        Format::Json | Format::Yaml => output::data(format, &report_json(&report)),
    }
    Ok(exit::DONE)
}

/// Mentions quorums and scopes only if `has_scopes` is set.
fn print(report: &v1::SimulatePolicyResponse, has_scopes: bool) {
    let mut heading = format::wrapped("", &format!("Policy simulation for {}", report.monitor));
    heading.push(format!(
        "{} to {}, {}",
        format::time_text(report.since.as_ref()),
        format::zoned_text(report.until.as_ref()),
        pluralize(report.results, "check result"),
    ));
    output::lines(&heading);
    for (label, outcome) in [
        ("Current: ", &report.current),
        ("Proposed: ", &report.proposed),
    ] {
        if let Some(outcome) = outcome {
            output::lines(&[""]);
            print_outcome(label, outcome, has_scopes);
        }
    }
    output::lines(&[""]);
    output::lines(&format::wrapped("", &report.comparison));
    for note in &report.notes {
        let note = match has_scopes {
            true => note.clone(),
            false => note.replace("global incidents", "incidents"),
        };
        output::lines(&format::wrapped("Note: ", &note));
    }
}

fn print_outcome(label: &str, outcome: &v1::PolicyOutcome, has_scopes: bool) {
    let policy = outcome.settings_text(has_scopes);
    output::lines(&format::wrapped(label, &policy));
    let shown = outcome.latest(INCIDENTS_SHOWN);
    if !shown.is_empty() {
        let head = ["STARTED ({zone})", "SCOPE", "DETECTION DELAY", "DURATION"];
        let rows = shown.iter().map(row);
        match has_scopes {
            true => output::table(head, rows.collect()),
            false => output::table(without_scope(head), rows.map(without_scope).collect()),
        }
    }
    let mut totals = format!(
        "{}, {}",
        pluralize(outcome.incident_count, "incident"),
        pluralize(outcome.notifications, "notification"),
    );
    if shown.len() < outcome.incidents.len() {
        totals += &format!(" (latest {} shown; `-o json` lists more)", shown.len());
    }
    output::lines(&format::wrapped("", &totals));
}

fn without_scope<T>([started, _, delay, duration]: [T; 4]) -> [T; 3] {
    [started, delay, duration]
}

fn row(incident: &v1::SimulatedIncident) -> [String; 4] {
    let lasting =
        |span: Option<&prost_types::Duration>| format::span(span).map(format::elapsed_text);
    [
        format::time_text(incident.start_time.as_ref()),
        incident.scope_text().to_owned(),
        lasting(incident.detection_delay.as_ref()).unwrap_or_default(),
        lasting(incident.duration.as_ref()).unwrap_or_else(|| "still open".to_owned()),
    ]
}

fn report_json(report: &v1::SimulatePolicyResponse) -> Value {
    json!({
        "since": format::time_json(report.since.as_ref()),
        "until": format::time_json(report.until.as_ref()),
        "current": report.current.as_ref().map(outcome_json),
        "proposed": report.proposed.as_ref().map(outcome_json),
        "monitor": report.monitor,
        "results": report.results,
        "routed": report.routed,
        "comparison": report.comparison,
        "notes": report.notes,
    })
}

fn outcome_json(outcome: &v1::PolicyOutcome) -> Value {
    json!({
        "incidents": outcome.incidents.iter().map(incident_json).collect::<Value>(),
        "notifications": outcome.notifications,
        "incident_count": outcome.incident_count,
        "mean_detection_delay_seconds": seconds(outcome.mean_detection_delay.as_ref()),
        "quorum": outcome.quorum,
        "failures": outcome.failures,
        "successes": outcome.successes,
        "down_after_seconds": seconds(outcome.down_after.as_ref()),
        "regional_after_seconds": seconds(outcome.regional_after.as_ref()),
    })
}

fn incident_json(incident: &v1::SimulatedIncident) -> Value {
    json!({
        "scope": format::word(incident.scope().as_str_name(), "SCOPE_"),
        "was_global": incident.was_global,
        "started_at": format::time_json(incident.start_time.as_ref()),
        "decided_at": format::time_json(incident.decide_time.as_ref()),
        "ended_at": format::time_json(incident.end_time.as_ref()),
        "detection_delay_seconds": seconds(incident.detection_delay.as_ref()),
        "duration_seconds": seconds(incident.duration.as_ref()),
        "notifications": incident.notifications,
    })
}

fn seconds(span: Option<&prost_types::Duration>) -> Value {
    format::seconds(format::span(span))
}
