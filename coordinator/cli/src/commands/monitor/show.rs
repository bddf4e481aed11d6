//! Formats monitors as text and JSON.

use serde_json::{Value, json};
use vigilmon_common::certificate;
use vigilmon_common::matcher::label_texts;
use vigilmon_common::monitor::display_target;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::phrase::{FAILING_SINCE, FLAPPING, split_awaited_votes, split_notes};
use vigilmon_proto::keys::check::CheckType;
use vigilmon_proto::v1;

use crate::commands::silence::Silences;
use crate::commands::{dependencies, uptime};
use crate::format;
use crate::output::{self, Format};

mod settings;

/// Prints one monitor. Text output includes the response times of the last 24 hours.
pub(super) fn print(
    monitor: &v1::Monitor,
    times: &[v1::RegionResponseTimes],
    silences: &Silences,
    format: Format,
) {
    match format {
        Format::Json | Format::Yaml => output::data(format, &silences.added_to(json(monitor))),
        Format::Table => {
            output::lines(&[lines(monitor), times_lines(times), silences.lines()].concat())
        }
    }
}

/// A monitor as JSON, for both `show` and `list`.
pub(super) fn json(monitor: &v1::Monitor) -> Value {
    let spec = monitor.spec.clone().unwrap_or_default();
    let state = monitor.state.clone().unwrap_or_default();
    let quorum = state.quorum.clone().unwrap_or_default();
    let region = |region: &v1::RegionState| {
        json!({
            "region": region.region,
            "vote": format::vote(region.standing),
            "declined": region.declined,
            "age_seconds": format::seconds(format::span(region.age.as_ref())),
            "reason": format::reason_json(region.reason.as_ref()),
        })
    };
    let labels: std::collections::BTreeMap<_, _> = spec.labels.iter().collect();
    let mut value = json!({
        "id": monitor.id,
        "name": monitor.name,
        "kind": monitor.kind,
        "target": monitor.target,
        "invert": spec.invert(),
        "http": null,
        "status": format::status(state.status),
        "since": format::time_json(state.since.as_ref()),
        "reason": format::text(&state.reason),
        "hint": format::text(&state.hint),
        "interval_seconds": format::seconds(format::span(spec.interval.as_ref())),
        "timeout_seconds": format::seconds(format::span(spec.timeout.as_ref())),
        "failures": spec.failures,
        "successes": spec.successes,
        "regional_after_seconds": format::seconds(format::span(spec.regional_after.as_ref())),
        "down_after_seconds": format::seconds(format::span(spec.down_after.as_ref())),
        "alert_at": format::time_json(state.alert_time.as_ref()),
        "severity": format::severity(spec.severity),
        "labels": labels,
        "description": spec.description,
        "runbook_url": spec.runbook_url,
        "notify": spec.notify,
        "regions": state.regions.iter().map(region).collect::<Value>(),
        "quorum": {
            "rule": quorum.rule,
            "required": quorum.required,
            "assigned": quorum.assigned,
        },
        "incident": format::text(&state.incident),
        "revocation": state.certificate_revoke_time.map(|at| json!({"revoked_at": format::time_json(Some(&at)), "host": state.revoked_host})),
        "certificate": certificate_json(&state),
        "domain_expiry": domain_expiry_json(state.domain_expire_time.as_ref()),
        "uptime": uptime::recent_json(&monitor.uptime),
        "etag": monitor.etag,
        "created_at": format::time_json(monitor.create_time.as_ref()),
        "updated_at": format::time_json(monitor.update_time.as_ref()),
    });
    dependencies::add_json(&mut value, &spec.depends_on, monitor.dependents.as_ref());
    if let Some(check_type) = CheckType::of(&spec) {
        value[check_type.name] = settings::json(&spec);
    }
    value
}

/// The status and its start. A monitor that waits for `down_after` is shown as failing.
pub(super) fn shown_status(
    state: &v1::MonitorState,
) -> (&'static str, Option<&prost_types::Timestamp>) {
    match (&state.alert_time, &state.failing_since) {
        (Some(_), Some(since)) if state.status() != v1::MonitorStatus::Down => {
            ("failing", Some(since))
        }
        _ => (format::status(state.status), state.since.as_ref()),
    }
}

fn declined_regions(state: &v1::MonitorState) -> Vec<&str> {
    let declined = state.regions.iter().filter(|region| region.declined);
    declined.map(|region| region.region.as_str()).collect()
}

/// Whether this is a built-in region that does not count. A region that declines has a reason.
pub(super) const fn is_redundant(region: &v1::RegionState) -> bool {
    region.declined && region.reason.is_none()
}

/// The target as text output displays it.
pub(super) fn target(monitor: &v1::Monitor) -> String {
    let invert = monitor.spec.as_ref().is_some_and(v1::MonitorSpec::invert);
    display_target(&monitor.target, invert)
}

fn lines(monitor: &v1::Monitor) -> Vec<String> {
    let spec = monitor.spec.clone().unwrap_or_default();
    let state = monitor.state.clone().unwrap_or_default();
    let declined = declined_regions(&state);
    let mut quorum = state.quorum.clone().unwrap_or_default();
    if declined.len() + quorum.required as usize <= state.regions.len() {
        quorum.assigned = quorum.assigned.saturating_sub(declined.len() as u32);
    }
    let (status, since) = shown_status(&state);
    let since = format::zoned_text(since);
    let mut lines = vec![
        format!("{} ({})", monitor.name, monitor.id),
        format::field("Target", &target(monitor)),
        format::field("Type", &monitor.kind),
        format::field("Status", &format!("{status} since {since}")),
    ];
    let failing = failing(&state, &quorum);
    let (notes, reason) = split_notes(&state.reason);
    let (reason, awaited) = split_awaited_votes(reason);
    lines.extend((!notes.is_empty()).then(|| format::field("", notes)));
    // The coordinator's reason may repeat `failing`, and its times are in UTC.
    let reason = match reason {
        "" => None,
        reason if failing.is_some() && reason.contains(FAILING_SINCE) => None,
        reason if reason.starts_with(FLAPPING) => Some(with_local_clocks(reason)),
        reason => Some(match reason.split_once(" since ") {
            Some((before, after)) => {
                let (time, rest) = after.split_at(after.find(' ').unwrap_or(after.len()));
                format!("{before} since {}{rest}", with_local_clocks(time))
            }
            None => reason.to_owned(),
        }),
    };
    let awaited = (!awaited.is_empty()).then(|| awaited.to_owned());
    for detail in [reason, failing, awaited].into_iter().flatten() {
        lines.extend(format::wrapped_field("", &detail));
    }
    if !state.hint.is_empty() {
        lines.extend(format::wrapped_field("Hint", &state.hint));
    }
    lines.extend(uptime::recent_lines(&monitor.uptime));
    let certificate = format::time(state.certificate_expire_time.as_ref());
    let certificate =
        certificate.map(|end| certificate::describe(end, &state.certificate_name, format::now()));
    lines.extend(
        certificate
            .iter()
            .flat_map(|valid| format::wrapped_field("Certificate", valid)),
    );
    if let Some(at) = format::time(state.certificate_revoke_time.as_ref()) {
        let text = format!("revoked on {} ({})", at.to_date(), state.revoked_host);
        lines.extend(format::wrapped_field("", &text));
    }
    let domain = format::time(state.domain_expire_time.as_ref());
    let domain = domain.map(|end| certificate::valid_until(end, format::now()));
    lines.extend(domain.map(|valid| format::field("Registration", &valid)));
    let rule = if !declined.is_empty() && declined.len() == state.regions.len() {
        format!("{} (no eligible region)", quorum.rule)
    } else {
        format!(
            "{} ({} of {})",
            quorum.rule, quorum.required, quorum.assigned
        )
    };
    if state.regions.len() != 1 {
        lines.push(format::field("Quorum", &rule));
    }
    for (is_built_in, cause) in [
        (false, ", which cannot check this monitor"),
        (true, ", because the built-in regions count as one"),
    ] {
        let regions = state
            .regions
            .iter()
            .filter(|it| it.declined && is_redundant(it) == is_built_in);
        let names: Vec<&str> = regions.map(|it| it.region.as_str()).collect();
        if !names.is_empty() {
            let note = format!("not counting {}{cause}", names.join(", "));
            lines.extend(format::wrapped_field("", &note));
        }
    }
    if !monitor.advice.is_empty() {
        lines.extend(format::wrapped_field("Warning", &monitor.advice));
    }
    lines.extend([
        format::field("Interval", &format::span_text(spec.interval.as_ref())),
        format::field("Timeout", &format::span_text(spec.timeout.as_ref())),
    ]);
    if spec
        .down_after
        .is_some_and(|it| it != prost_types::Duration::default())
    {
        lines.push(format::field(
            "Down after",
            &format::span_text(spec.down_after.as_ref()),
        ));
    }
    if let Some(detection_time) = &monitor.told_within {
        let detection_time = format::span_text(Some(detection_time));
        let condition = detection_condition(&state);
        let text = format!("an outage is reported within {detection_time}{condition}");
        lines.extend(format::wrapped_field("Detection", &text));
    }
    lines.extend(settings::lines(&spec));
    lines.push(format::field("Severity", &format::severity(spec.severity)));
    if !spec.labels.is_empty() {
        lines.extend(format::filled("Labels", label_texts(&spec.labels), ", "));
    }
    if !spec.notify.is_empty() {
        lines.extend(format::filled("Notifications", spec.notify.clone(), ", "));
    }
    lines.extend(dependencies::lines(
        &spec.depends_on,
        monitor.dependents.as_ref(),
    ));
    lines.extend(format::annotations(spec.description(), spec.runbook_url()));
    if !state.incident.is_empty() {
        lines.push(format::field("Incident", &state.incident));
    }
    lines.push("  Regions".to_owned());
    let width = state
        .regions
        .iter()
        .map(|r| r.region.len())
        .max()
        .unwrap_or_default();
    lines.extend(
        state
            .regions
            .iter()
            .flat_map(|region| region_lines(region, width)),
    );
    lines
}

/// Converts the times of day in a text, such as `10:02`, from today in UTC to local time.
fn with_local_clocks(text: &str) -> String {
    let midnight = format::now().as_millis() / 86_400_000 * 86_400;
    let local = |word: &str| {
        let (hours, rest) = word.split_once(':')?;
        let (minutes, rest) = rest.split_at_checked(2)?;
        let minutes = hours.parse::<i64>().ok()? * 60 + minutes.parse::<i64>().ok()?;
        let seconds = midnight + minutes * 60;
        Some(format::clock_text(Some(&prost_types::Timestamp { seconds, nanos: 0 })) + rest)
    };
    let words = text.split(' ');
    let words = words.map(|word| local(word).unwrap_or_else(|| word.to_owned()));
    words.collect::<Vec<_>>().join(" ")
}

/// What must change before the detection time applies. Empty if it applies now.
fn detection_condition(state: &v1::MonitorState) -> &'static str {
    let mut reasons = state.regions.iter().filter_map(|it| it.reason.as_ref());
    let lacks_vote = |region: &v1::RegionState| format::vote(region.standing) == "none";
    if reasons.any(|reason| reason.code == ReasonCode::AgentOverload.as_str()) {
        ", once no agent is overloaded"
    } else if state.status() == v1::MonitorStatus::Unknown && state.regions.iter().any(lacks_vote) {
        match state.regions.len() {
            1 => ", once checks are running",
            _ => ", once all regions vote",
        }
    } else {
        ""
    }
}

/// When the domain expires, and how many whole days are left.
pub(super) fn domain_expiry_json(expires: Option<&prost_types::Timestamp>) -> Value {
    format::time(expires).map_or(Value::Null, |end| {
        json!({
            "expires_at": end.to_rfc3339(),
            "days_left": certificate::days_left(end, format::now()),
        })
    })
}

/// When the certificate expires, and how many whole days are left.
fn certificate_json(state: &v1::MonitorState) -> Value {
    match format::time(state.certificate_expire_time.as_ref()) {
        None => Value::Null,
        Some(end) => json!({
            "expires_at": end.to_rfc3339(),
            "days_left": certificate::days_left(end, format::now()),
            "name": format::text(&state.certificate_name),
        }),
    }
}

/// `us-east  median 84 ms, p95 212 ms`, for regions where a check succeeded.
fn times_lines(times: &[v1::RegionResponseTimes]) -> Vec<String> {
    let width = times.iter().map(|one| one.region.len()).max();
    let width = width.unwrap_or_default();
    let line = |one: &v1::RegionResponseTimes| {
        let whole = one.whole.as_ref().filter(|whole| whole.count > 0)?;
        let median = format::latency_text(whole.median.as_ref());
        let p95 = format::latency_text(whole.p95.as_ref());
        let region = &one.region;
        Some(format!("    {region:width$}  median {median}, p95 {p95}"))
    };
    let mut lines: Vec<String> = times.iter().filter_map(line).collect();
    if !lines.is_empty() {
        lines.insert(0, "  Response times (last 24 hours)".to_owned());
    }
    lines
}

fn region_lines(region: &v1::RegionState, width: usize) -> Vec<String> {
    let reason = match format::reason_text(region.reason.as_ref()) {
        text if text.is_empty() => region.because.clone(),
        text => text,
    };
    let age = format::age_text(format::span(region.age.as_ref()));
    let vote = format::vote(region.standing);
    let prefix = format!("    {:width$}  {vote:4}  {age:10}", region.region);
    if reason.is_empty() {
        return vec![prefix.trim_end().to_owned()];
    }
    format::wrapped(&format!("{prefix}  "), &reason)
}

/// `1 of 4 regions failing since 10:02 (us-east); 3 required`, while something fails.
fn failing(state: &v1::MonitorState, quorum: &v1::Quorum) -> Option<String> {
    let failing: Vec<&str> = state
        .regions
        .iter()
        .filter(|r| format::vote(r.standing) == "down")
        .map(|r| r.region.as_str())
        .collect();
    if failing.is_empty() {
        return None;
    }
    let since = format::clock_text(state.failing_since.as_ref());
    if state.regions.len() == 1 {
        return Some(format!("failing since {since}"));
    }
    Some(format!(
        "{} of {} regions failing since {since} ({}); {} required",
        failing.len(),
        quorum.assigned,
        failing.join(", "),
        quorum.required,
    ))
}

#[cfg(test)]
mod tests {
    use vigilmon_common::time::Time;
    use vigilmon_proto::convert::timestamp;

    use super::*;

    fn monitor() -> v1::Monitor {
        let at = |millis| Some(timestamp(Time::from_millis(millis)));
        let region = |name: &str, standing: v1::Standing| v1::RegionState {
            region: name.to_owned(),
            standing: standing.into(),
            age: Some(prost_types::Duration {
                seconds: 4,
                nanos: 0,
            }),
            reason: (standing == v1::Standing::Failing).then(|| v1::Reason {
                code: "http_status".to_owned(),
                text: "503 Service Unavailable".to_owned(),
                status_code: Some(503),
            }),
            ..Default::default()
        };
        v1::Monitor {
            id: "m-1".to_owned(),
            name: "api".to_owned(),
            kind: "http".to_owned(),
            target: "https://api.example.com/health".to_owned(),
            spec: Some(v1::MonitorSpec {
                interval: Some(prost_types::Duration {
                    seconds: 30,
                    nanos: 0,
                }),
                timeout: Some(prost_types::Duration {
                    seconds: 10,
                    nanos: 0,
                }),
                severity: v1::Severity::Critical.into(),
                kind: Some(v1::monitor_spec::Kind::Http(v1::HttpSpec {
                    url: "https://api.example.com/health".to_owned(),
                    expect_status: "2xx".to_owned(),
                    json: vec!["$.status == \"ok\"".to_owned()],
                    ..Default::default()
                })),
                ..Default::default()
            }),
            state: Some(v1::MonitorState {
                status: v1::MonitorStatus::Up.into(),
                since: at(1_772_359_000_000),
                failing_since: at(1_772_359_323_004),
                quorum: Some(v1::Quorum {
                    rule: "majority".to_owned(),
                    required: 3,
                    assigned: 4,
                }),
                regions: vec![
                    region("ap-southeast", v1::Standing::Passing),
                    region("us-east", v1::Standing::Failing),
                ],
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    #[test]
    fn the_quorum_status_and_failing_regions_are_shown() {
        let text = lines(&monitor()).join("\n");
        assert!(text.contains("majority (3 of 4)"), "{text}");
        assert!(
            text.contains("1 of 4 regions failing since 10:02 (us-east); 3 required"),
            "{text}"
        );
        assert!(
            text.contains("    us-east       down  4s ago      503 Service Unavailable"),
            "{text}"
        );
        assert!(
            text.contains("  Assertions    status 2xx; json $.status == \"ok\""),
            "{text}"
        );
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
    }

    #[test]
    fn the_detection_time_has_a_condition_while_an_agent_is_overloaded() {
        let mut state = monitor().state.unwrap();
        assert_eq!(detection_condition(&state), "");
        state.regions[0].reason = Some(v1::Reason {
            code: "agent_overload".to_owned(),
            ..Default::default()
        });
        assert_eq!(detection_condition(&state), ", once no agent is overloaded");
    }

    #[test]
    fn the_quorum_has_no_count_if_all_regions_decline() {
        let mut declined = monitor();
        for region in &mut declined.state.get_or_insert_default().regions {
            region.declined = true;
        }
        let text = lines(&declined).join("\n");
        assert!(text.contains("majority (no eligible region)"), "{text}");
    }

    #[test]
    fn long_names_and_reasons_wrap_with_an_indent() {
        let mut long = monitor();
        let spec = long.spec.get_or_insert_default();
        spec.labels = (0..9)
            .map(|n| (format!("label-{n}"), "of the team".to_owned()))
            .collect();
        spec.notify = (0..9).map(|n| format!("channel-of-team-{n}")).collect();
        let region = &mut long.state.get_or_insert_default().regions[1];
        region.reason.get_or_insert_default().text =
            "certificate is of no trusted authority: the server sends no intermediate".to_owned();
        let lines = lines(&long);
        assert!(lines.iter().all(|line| line.len() <= 80), "{lines:#?}");
        let below = "                                    ";
        assert!(
            lines.iter().any(|line| line.starts_with(below)),
            "{lines:#?}"
        );
    }

    #[test]
    fn response_times_are_listed_for_regions_with_a_successful_check() {
        let times = |region: &str, count| v1::RegionResponseTimes {
            region: region.to_owned(),
            whole: Some(v1::ResponseTimes {
                count,
                median: Some(prost_types::Duration {
                    seconds: 0,
                    nanos: 84_000_000,
                }),
                p95: Some(prost_types::Duration {
                    seconds: 1,
                    nanos: 212_000_000,
                }),
                ..Default::default()
            }),
            ..Default::default()
        };
        let lines = times_lines(&[times("ap-southeast", 0), times("us-east", 7)]);
        let expected = [
            "  Response times (last 24 hours)",
            "    us-east       median 84 ms, p95 1212 ms",
        ];
        assert_eq!(lines, expected);
        assert!(times_lines(&[times("us-east", 0)]).is_empty());
    }

    #[test]
    fn failing_regions_are_listed_once() {
        let mut down = monitor();
        let detail = "1 of 4 regions failing since 10:02 (us-east); 3 required";
        let state = down.state.get_or_insert_default();
        state.reason = detail.to_owned();
        let text = lines(&down).join("\n");
        assert_eq!(text.matches(detail).count(), 1, "{text}");

        let state = down.state.get_or_insert_default();
        state.reason = "too few votes".to_owned();
        let text = lines(&down).join("\n");
        assert!(text.contains("too few votes"), "{text}");
    }

    #[test]
    fn json_has_the_stable_keys() {
        let row = json(&monitor());
        assert_eq!(row["status"], "up");
        assert_eq!(row["http"]["url"], row["target"]);
        assert_eq!(row["interval_seconds"], 30);
        assert_eq!(row["regions"][1]["vote"], "down");
        assert_eq!(row["regions"][1]["age_seconds"], 4);
        assert_eq!(row["quorum"]["required"], 3);
    }
}
