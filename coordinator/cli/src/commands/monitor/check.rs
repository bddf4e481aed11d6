//! `vigilmon monitor check`: runs an on-demand check. Also formats stored results.

use serde_json::{Value, json};
use tokio_stream::StreamExt;
use vigilmon_common::certificate;
use vigilmon_common::quorum::{Policy, Quorum};
use vigilmon_common::redact;
use vigilmon_proto::convert::monitor::draft_from_wire;
use vigilmon_proto::v1;

use super::{CheckArgs, check_bare_url, read_new, show};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format, verbatim};

/// The quorum of an on-demand check.
enum Required {
    /// The number of regions that the saved monitor requires.
    Known(usize),
    /// A quorum policy, applied to the regions in the response. Empty means majority.
    Rule(String),
}

/// Checks now in every region; exit 0 when up or degraded, 1 when down or undecided.
pub(super) async fn run(args: &CheckArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let target = args.target.as_deref();
    let url = target.filter(|target| target.contains("://"));
    let parsed = read_new(&args.flags, url);
    if let (Some(target), Some(kind)) = (target, args.flags.kind()) {
        let (kind, target) = (kind.name(), redact::url_like(target));
        let hint = format!("remove `{target}` to run an unsaved {kind} check, or remove {kind}");
        return Err(Failure::usage("more than one target specified", hint));
    }
    // No name has these characters.
    if let Some(target) = target.filter(|target| target.contains([':', '/'])) {
        check_bare_url(target)?;
    }
    let spec = parsed.errors.or(parsed.message)?;
    let saved_name = target.filter(|_| url.is_none());
    if saved_name.is_some() && !parsed.mask.is_empty() {
        let hint = "check a URL instead, or change the monitor with `vigilmon monitor edit`";
        return Err(Failure::usage(
            "flags cannot override the settings of a saved monitor",
            hint,
        ));
    }
    let mut surplus = Vec::new();
    let (required, target) = match saved_name {
        Some(name) => {
            let target = v1::check_monitor_request::Target::Ref(name.to_owned());
            let state = saved_state(client, name).await?;
            surplus = state.regions;
            surplus.retain(super::show::is_redundant);
            let required = state.quorum.unwrap_or_default().required;
            (
                Required::Known(usize::try_from(required).unwrap_or(usize::MAX)),
                target,
            )
        }
        None => {
            for warning in warnings(&spec) {
                output::note(&format!("warning: {warning}"));
            }
            let rule = Required::Rule(spec.quorum.clone());
            (rule, v1::check_monitor_request::Target::Spec(spec))
        }
    };
    let request = v1::CheckMonitorRequest {
        project: client.project.clone(),
        target: Some(target),
    };
    let mut stream = client.monitors().check(request).await?.into_inner();
    let mut rows: Vec<v1::CheckRow> = Vec::new();
    while let Some(row) = stream.next().await {
        rows.push(row?);
    }
    rows.sort_by(|a, b| a.region.cmp(&b.region));
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &rows.iter().map(row_json).collect::<Value>())
        }
        Format::Table => print(&rows),
    }
    rows.retain(|row| surplus.iter().all(|it| it.region != row.region));
    Ok(match verdict(&rows, &required) {
        Verdict::Up => exit::DONE,
        Verdict::Down | Verdict::Undecided => exit::FAILED,
    })
}

/// The warnings that saving the check would print. The coordinator reports an invalid check.
fn warnings(spec: &v1::MonitorSpec) -> Vec<String> {
    let draft = draft_from_wire("check", spec).ok();
    let kind = draft.and_then(|draft| draft.kind?.check(None).ok());
    kind.map(|kind| kind.warnings()).unwrap_or_default()
}

async fn saved_state(client: &Client, name: &str) -> Result<v1::MonitorState, Failure> {
    let request = v1::GetStateRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
    };
    Ok(client.monitors().get_state(request).await?.into_inner())
}

/// The outcome that a quorum agrees on.
#[derive(Debug, Eq, PartialEq)]
enum Verdict {
    Up,
    Down,
    Undecided,
}

/// Down if a quorum is down, otherwise up if a quorum is up or degraded. Inconclusive results do
/// not count, and a quorum of zero is undecided.
fn verdict(rows: &[v1::CheckRow], required: &Required) -> Verdict {
    let required = match required {
        Required::Known(required) => *required,
        Required::Rule(word) => required_by_policy(word, rows.len()),
    };
    let saw = |words: &[&str]| {
        let outcomes = rows.iter().map(|row| format::outcome(row.outcome));
        outcomes.filter(|outcome| words.contains(outcome)).count()
    };
    match required {
        0 => Verdict::Undecided,
        _ if saw(&["down"]) >= required => Verdict::Down,
        _ if saw(&["up", "degraded"]) >= required => Verdict::Up,
        _ => Verdict::Undecided,
    }
}

/// The number of regions that a policy requires. Returns 0 for an invalid policy, which the
/// coordinator rejects.
fn required_by_policy(word: &str, regions: usize) -> usize {
    let policy = match word {
        "" => Ok(Policy::Majority),
        word => word.parse(),
    };
    let quorum = policy.ok().and_then(|it| Quorum::new(it, regions).ok());
    quorum.map_or(0, |quorum| usize::from(quorum.required()))
}

fn print(rows: &[v1::CheckRow]) {
    let phases = |row: &v1::CheckRow| {
        let phases = row.phases.unwrap_or_default();
        [
            row.region.clone(),
            format::outcome(row.outcome).to_owned(),
            format::latency_text(row.took.as_ref()),
            millis(phases.dns_us),
            millis(phases.connect_us),
            millis(phases.tls_us),
            millis(phases.first_byte_us),
        ]
    };
    let with_reason = |row: &v1::CheckRow| {
        let [region, outcome, duration, dns, connect, tls, first_byte] = phases(row);
        let reason = reason(row.reason.as_ref(), row.observation.as_ref());
        [
            region, outcome, duration, dns, connect, tls, first_byte, reason,
        ]
    };
    let [region, outcome, duration, dns, connect, tls, first_byte] = HEADERS;
    let headers = [
        region, outcome, duration, dns, connect, tls, first_byte, "REASON",
    ];
    let table: Vec<_> = rows.iter().map(with_reason).collect();
    if output::fits(&headers, &table) {
        output::table(headers, table);
    } else {
        output::table(HEADERS, rows.iter().map(phases).collect());
        output::lines(&reasons(rows));
    }
    let steps: Vec<_> = rows.iter().flat_map(step_rows).collect();
    if !steps.is_empty() {
        output::print_line("");
        output::table(STEPS_HEADERS, steps);
    }
    output::lines(earliest_certificate(rows).as_slice());
    output::lines(earliest_domain_expiry(rows).as_slice());
    let mut observed = rows
        .iter()
        .filter_map(|row| Some((row, row.observation.as_ref()?)));
    if let Some((row, seen)) = observed.find(|(_, it)| !it.body_excerpt.trim().is_empty()) {
        output::print_line(&format!("Excerpt from {}:", row.region));
        output::lines(&verbatim::quotation(&seen.body_excerpt));
    }
    let mut hints: Vec<&str> = rows
        .iter()
        .filter_map(|row| Some(row.observation.as_ref()?.hint.as_str()))
        .filter(|hint| !hint.is_empty())
        .collect();
    hints.sort_unstable();
    hints.dedup();
    for hint in hints {
        output::note(&format!("hint: {}", verbatim::escaped(hint)));
    }
}

const STEPS_HEADERS: [&str; 5] = ["REGION…", "STEP…", "OUTCOME", "STATUS", "LATENCY"];

/// The steps of a multi-step check in one region.
fn step_rows(row: &v1::CheckRow) -> impl Iterator<Item = [String; 5]> {
    let steps = row.observation.iter().flat_map(|it| &it.steps);
    steps.zip(1_u32..).map(|(step, number)| {
        let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        [
            row.region.clone(),
            format!("{number} {}", step.name).trim_end().to_owned(),
            step.outcome.clone(),
            or_dash(step.status_code.map(|code| code.to_string())),
            or_dash(step.latency_us.map(|us| millis(Some(us)) + " ms")),
        ]
    })
}

/// The line about the certificate that expires first in any region.
fn earliest_certificate(rows: &[v1::CheckRow]) -> Option<String> {
    let expiries = rows.iter().filter_map(|row| {
        let end = format::time(row.certificate_expire_time.as_ref())?;
        Some((end, &row.certificate_name))
    });
    let (end, name) = expiries.min()?;
    let described = certificate::describe(end, name, format::now());
    Some(format!("Certificate: {described}"))
}

fn earliest_domain_expiry(rows: &[v1::CheckRow]) -> Option<String> {
    let dates = rows.iter().map(|row| row.domain_expire_time.as_ref());
    let end = dates.filter_map(format::time).min()?;
    let valid = certificate::valid_until(end, format::now());
    Some(format!("Registration: {valid}"))
}

/// The reason, with the final URL if the check was redirected.
fn reason(reason: Option<&v1::Reason>, observation: Option<&v1::Observation>) -> String {
    let text = format::reason_text(reason);
    match observation.and_then(|observation| observation.redirects.last()) {
        // Current agents include the redirect in the reason.
        Some(_) if text.contains("(redirected to ") => text,
        Some(hop) if !text.is_empty() => format!("{text} (redirected to {hop})"),
        _ => text,
    }
}

const HEADERS: [&str; 7] = [
    "REGION", "OUTCOME", "LATENCY", "DNS", "CONNECT", "TLS", "TTFB",
];

fn millis(micros: Option<u64>) -> String {
    match micros {
        None => "-".to_owned(),
        Some(us) if us < 10_000 => format!("{:.1}", us as f64 / 1000.0),
        Some(us) => (us / 1000).to_string(),
    }
}

/// Each distinct reason in full, below the regions that reported it.
fn reasons(rows: &[v1::CheckRow]) -> Vec<String> {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for row in rows.iter().filter(|row| row.reason.is_some()) {
        let reason = reason(row.reason.as_ref(), row.observation.as_ref());
        match groups.iter_mut().find(|(text, _)| *text == reason) {
            Some((_, regions)) => regions.push(&row.region),
            None => groups.push((reason, vec![&row.region])),
        }
    }
    let mut lines = Vec::new();
    for (reason, regions) in groups {
        lines.push(format!("{}:", regions.join(", ")));
        lines.extend(format::wrapped("  ", &reason));
    }
    lines
}

fn row_json(row: &v1::CheckRow) -> Value {
    json!({
        "region": row.region,
        "agent": format::text(&row.agent),
        "outcome": format::outcome(row.outcome),
        "reason": format::reason_json(row.reason.as_ref()),
        "started_at": format::time_json(row.start_time.as_ref()),
        "latency_ms": format::span(row.took.as_ref()).map(|duration| duration.as_secs_f64() * 1000.0),
        "phases": format::phases_json(row.phases.as_ref()),
        "observation": format::observation_json(row.observation.as_ref()),
        "certificate": format::time(row.certificate_expire_time.as_ref()).map(|end| json!({
            "expires_at": end.to_rfc3339(),
            "days_left": certificate::days_left(end, format::now()),
            "name": format::text(&row.certificate_name),
        })),
        "domain_expiry": show::domain_expiry_json(row.domain_expire_time.as_ref()),
    })
}

pub(super) fn result_json(result: &v1::CheckResult) -> Value {
    json!({
        "region": result.region,
        "agent": result.agent,
        "slot_at": format::time_json(result.slot_time.as_ref()),
        "started_at": format::time_json(result.start_time.as_ref()),
        "outcome": format::outcome(result.outcome),
        "reason": format::reason_json(result.reason.as_ref()),
        "latency_ms": format::span(result.took.as_ref()).map(|duration| duration.as_secs_f64() * 1000.0),
        "lateness_ms":
            format::span(result.lateness.as_ref()).map(|late| late.as_secs_f64() * 1000.0),
        "phases": format::phases_json(result.phases.as_ref()),
        "observation": format::observation_json(result.observation.as_ref()),
    })
}

/// Prints stored results. If the rows are too wide, redirect targets are listed once below the
/// table.
pub(super) fn print_results(all: &[v1::CheckResult]) {
    let rows: Vec<_> = all.iter().map(result_row).collect();
    if output::fits(&RESULTS_HEADERS, &rows) {
        return output::table(RESULTS_HEADERS, rows);
    }
    let brief = rows.into_iter().zip(all).map(|(mut row, result)| {
        row[4] = format::reason_text(result.reason.as_ref());
        row
    });
    output::table(RESULTS_HEADERS, brief.collect());
    for hop in hops(all).into_iter().take(HOPS_MAX) {
        output::note(&format!("the check failed after a redirect to {hop}"));
    }
}

/// The distinct redirect targets of failed checks, newest first.
fn hops(all: &[v1::CheckResult]) -> Vec<&str> {
    let failed = all.iter().filter(|result| result.reason.is_some());
    let mut hops: Vec<&str> = Vec::new();
    for hop in failed.filter_map(|result| result.observation.as_ref()?.redirects.last()) {
        if !hops.contains(&hop.as_str()) {
            hops.push(hop);
        }
    }
    hops
}

const RESULTS_HEADERS: [&str; 5] = [
    "STARTED ({zone})",
    "REGION…",
    "OUTCOME",
    "LATENCY",
    "REASON…",
];
/// The maximum number of redirect targets listed below a table.
const HOPS_MAX: usize = 5;

fn result_row(result: &v1::CheckResult) -> [String; 5] {
    [
        format::time_text(result.start_time.as_ref()),
        result.region.clone(),
        format::outcome(result.outcome).to_owned(),
        format::latency_text(result.took.as_ref()),
        reason(result.reason.as_ref(), result.observation.as_ref()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    use Verdict::{Down, Undecided, Up};

    /// One row per letter: `u` is up, `s` is slow, `d` is down, and any other is inconclusive.
    fn rows(outcomes: &str) -> Vec<v1::CheckRow> {
        let row = |letter| v1::CheckRow {
            outcome: match letter {
                'u' => v1::Outcome::Up,
                's' => v1::Outcome::Degraded,
                'd' => v1::Outcome::Down,
                _ => v1::Outcome::Inconclusive,
            }
            .into(),
            ..Default::default()
        };
        outcomes.chars().map(row).collect()
    }

    #[test]
    fn a_url_check_uses_the_specified_quorum() {
        let all = [
            ("majority", "usd", Up),
            ("majority", "udd", Down),
            ("majority", "ud-", Undecided),
            ("majority", "u--", Undecided),
            ("majority", "ud", Undecided),
            ("any", "uud", Down),
            ("any", "u--", Up),
            ("any", "---", Undecided),
            ("all", "ddd", Down),
            ("all", "usu", Up),
            ("all", "ddu", Undecided),
            ("2", "uddu", Down),
            ("2", "uud-", Up),
            ("3", "uudd", Undecided),
        ];
        for (rule, outcomes, expected) in all {
            let required = Required::Rule(rule.to_owned());
            assert_eq!(
                verdict(&rows(outcomes), &required),
                expected,
                "{rule}: {outcomes}"
            );
        }
    }

    #[test]
    fn a_long_reason_is_printed_once_in_full() {
        let text = "certificate is of no trusted authority: the server does not send the \
                    intermediate certificate of Example Intermediate R3";
        let row = |region: &str, text: &str| v1::CheckRow {
            region: region.to_owned(),
            reason: Some(v1::Reason {
                code: "tls_untrusted".to_owned(),
                text: text.to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let up = v1::CheckRow::default();
        let lines = reasons(&[
            row("eu-west", text),
            row("us-east", text),
            row("x", "y"),
            up,
        ]);
        assert_eq!(lines[0], "eu-west, us-east:");
        let (long, short) = lines[1..].split_at(lines.len() - 3);
        assert!(long.iter().all(|line| line.len() <= 80), "{long:#?}");
        let words = long.iter().flat_map(|line| line.split_whitespace());
        assert_eq!(words.collect::<Vec<_>>().join(" "), text);
        assert_eq!(short, ["x:", "  y"]);
    }

    #[test]
    fn a_failure_after_a_redirect_shows_the_final_url() {
        let why = v1::Reason {
            text: "503 Service Unavailable".to_owned(),
            ..Default::default()
        };
        let observation = v1::Observation {
            redirects: ["https://a.example/", "https://login.example/"]
                .map(str::to_owned)
                .into(),
            ..Default::default()
        };
        let expected = "503 Service Unavailable (redirected to https://login.example/)";
        assert_eq!(reason(Some(&why), Some(&observation)), expected);
        assert_eq!(
            reason(None, Some(&observation)),
            "",
            "a passing check has no failure reason"
        );
        assert_eq!(reason(Some(&why), None), "503 Service Unavailable");
    }

    #[test]
    fn steps_are_numbered_and_a_skipped_one_has_no_values() {
        let step = |name: &str, outcome: &str, status_code, latency_us| v1::StepResult {
            name: name.to_owned(),
            outcome: outcome.to_owned(),
            status_code,
            latency_us,
        };
        let row = v1::CheckRow {
            region: "eu".to_owned(),
            observation: Some(v1::Observation {
                steps: vec![
                    step("login", "down", Some(403), Some(12_345)),
                    step("", "skipped", None, None),
                ],
                ..Default::default()
            }),
            ..Default::default()
        };
        let expected = [
            ["eu", "1 login", "down", "403", "12 ms"],
            ["eu", "2", "skipped", "-", "-"],
        ];
        assert_eq!(step_rows(&row).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn failed_redirect_targets_are_listed_once() {
        let result = |reason: bool, hop: &str| v1::CheckResult {
            reason: reason.then(v1::Reason::default),
            observation: Some(v1::Observation {
                redirects: vec![hop.to_owned()],
                ..Default::default()
            }),
            ..Default::default()
        };
        let all = [
            result(true, "b"),
            result(false, "c"),
            result(true, "b"),
            result(true, "a"),
        ];
        assert_eq!(hops(&all), ["b", "a"]);
    }

    #[test]
    fn a_saved_monitor_uses_its_own_quorum() {
        assert_eq!(verdict(&rows("uud"), &Required::Known(1)), Down);
        assert_eq!(verdict(&rows("uud"), &Required::Known(2)), Up);
        assert_eq!(verdict(&rows("uud"), &Required::Known(3)), Undecided);
    }

    #[test]
    fn a_check_without_results_is_undecided() {
        let majority = Required::Rule(String::new());
        assert_eq!(verdict(&[], &majority), Undecided);
        assert_eq!(verdict(&rows("uu-"), &majority), Up);
        assert_eq!(verdict(&rows("uuu"), &Required::Known(0)), Undecided);
    }
}
