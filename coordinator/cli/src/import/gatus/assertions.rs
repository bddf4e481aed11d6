//! Translates the conditions of an endpoint into the assertions of a monitor.

use std::time::Duration;

use super::body;
use super::condition::{Condition, Operator, Subject};
use super::endpoint::Target;
use crate::import::statuses::Statuses;
use crate::import::{Document, Import, Object, Text};

const RCODES: [&str; 6] = [
    "NOERROR", "NXDOMAIN", "REFUSED", "SERVFAIL", "FORMERR", "NOTIMP",
];

const VALIDITY_MIN: Duration = Duration::from_secs(60);
/// Below this limit, the transfer of an ordinary body can decide a check.
const TIGHT_LATENCY: Duration = Duration::from_secs(1);

/// Why a condition is not checked.
pub(super) type Unchecked = &'static str;
pub(super) const NO_EQUIVALENT: Unchecked = "Vigilmon has no equivalent";

pub(super) fn apply(
    conditions: &[Condition],
    target: Target,
    monitor: &mut Object,
    import: &mut Import,
) {
    if conditions.iter().any(|it| requires_failure(it, target)) {
        return invert(conditions, target, monitor);
    }
    let about = |subject: Subject| -> Vec<&Condition> {
        let found = conditions.iter().filter(|it| it.subject == subject);
        found.collect()
    };
    if target.check_type == "http" {
        statuses(&about(Subject::Status), monitor);
    }
    if !conditions.is_empty() && conditions.iter().all(passes_without_response) {
        monitor.warn(
            "it is down if the target does not respond, whereas its conditions pass in Gatus, \
             which evaluates them with the status 0 and an empty body",
        );
    }
    // The strictest limit is set last.
    let mut limits = about(Subject::ResponseTime);
    limits.sort_by_key(|it| std::cmp::Reverse(it.number()));
    for condition in limits {
        let result = max_latency(condition, monitor, import);
        report(condition, result, monitor);
    }
    // Both tools examine the certificate of the final response.
    let follows_redirects = monitor.options.get("follow_redirects");
    let has_certificate =
        target.uses_tls || follows_redirects.is_some_and(|it| *it != Document::Number(0));
    if has_certificate {
        min_validity(
            &about(Subject::CertificateExpiration),
            "cert_min_validity",
            monitor,
        );
    }
    for condition in conditions {
        let result = match (&condition.subject, target.check_type) {
            (Subject::ResponseTime | Subject::DomainExpiration, _) | (Subject::Status, "http") => {
                Ok(())
            }
            (Subject::CertificateExpiration, _) if has_certificate => Ok(()),
            (Subject::CertificateExpiration, _) if condition.holds_for("0") == Some(false) => {
                Err("the URL does not use TLS, so the endpoint is always down in Gatus")
            }
            (Subject::CertificateExpiration, _) => Err("the URL does not use TLS"),
            (Subject::Connected, _) => match condition.required_boolean() {
                Some(_) => Ok(()),
                None => Err("the monitor always requires a connection"),
            },
            // The status is 0 for other protocols.
            (Subject::Status, _) => match condition.holds_for("0") {
                Some(true) => Ok(()),
                Some(false) => Err("only HTTP has a status, so the endpoint is down in Gatus"),
                None => Err("only HTTP has a status"),
            },
            (Subject::DnsRcode, "dns") => rcode(condition, monitor),
            (Subject::DnsRcode, _) => Err("only DNS checks have a response code"),
            (Subject::Ip, _) => Err("add a `dns` monitor to check the address"),
            (Subject::Body(_) | Subject::Length(_) | Subject::Has(_), check_type) => {
                body::apply(condition, check_type, monitor, import)
            }
        };
        report(condition, result, monitor);
    }
    if target.check_type == "dns" {
        warn_about_empty_answers(conditions, monitor);
    }
}

fn report(condition: &Condition, result: Result<(), Unchecked>, monitor: &mut Object) {
    if let Err(reason) = result {
        monitor.drop_assertion(
            &condition.source,
            format!("{} is not checked: {reason}", condition.label),
        );
    }
}

/// Whether the condition holds only while the target is unreachable.
fn requires_failure(condition: &Condition, target: Target) -> bool {
    match condition.subject {
        Subject::Connected => condition.required_boolean() == Some(false),
        Subject::Status => {
            target.check_type == "http"
                && condition.operator == Operator::Equal
                && condition.number() == Some(0)
        }
        _ => false,
    }
}

/// Whether the condition holds in Gatus after a refused connection.
fn passes_without_response(condition: &Condition) -> bool {
    let actual = match condition.subject {
        Subject::ResponseTime | Subject::DomainExpiration | Subject::Ip => return true,
        Subject::Connected | Subject::Has(_) => "false",
        Subject::Body(_) | Subject::DnsRcode if condition.operator.is_equality() => "",
        _ => "0",
    };
    condition.holds_for(actual) == Some(true)
}

fn invert(conditions: &[Condition], target: Target, monitor: &mut Object) {
    monitor.fields.set("invert", true);
    if target.check_type == "http" {
        monitor.options.set("expect_status", &Statuses::all());
    }
    if target.uses_tls {
        monitor.warn("a failed TLS handshake counts as reachable, unlike in Gatus");
    }
    if target.check_type == "dns" {
        monitor.warn("a DNS response without records counts as unreachable, unlike in Gatus");
    }
    for condition in conditions {
        if !requires_failure(condition, target) && condition.subject != Subject::DomainExpiration {
            report(condition, Err("the monitor is inverted"), monitor);
        }
    }
}

/// Accepts the statuses that satisfy all conditions.
fn statuses(conditions: &[&Condition], monitor: &mut Object) {
    if let [only] = conditions
        && only.operator == Operator::Equal
        && let Some(values) = only.values()
        && values.iter().any(Text::has_variables)
    {
        return monitor.options.set("expect_status", values.to_vec());
    }
    let mut accepted = Statuses::all();
    for condition in conditions {
        if condition.holds_for("200").is_none() {
            report(condition, Err("set `expect_status` yourself"), monitor);
            continue;
        }
        accepted = accepted.intersection(&satisfying_statuses(condition));
    }
    if accepted.is_empty() {
        monitor.warn(
            "no status satisfies all `[STATUS]` conditions, so it is always down in Gatus; 2xx is \
             accepted here, so check `expect_status`",
        );
        accepted = Statuses::range(200, 299);
    }
    monitor.options.set("expect_status", &accepted);
}

fn satisfying_statuses(condition: &Condition) -> Statuses {
    let Some(values) = condition.values() else {
        return Statuses::matching(|it| condition.holds_for(&it.to_string()) == Some(true));
    };
    let compare = |number: i64| {
        let status = number.clamp(1, 1000) as u16;
        let below = Statuses::range(0, status - 1);
        let above = Statuses::range(status + 1, 999);
        match condition.operator {
            Operator::Equal => Statuses::range(status, status),
            Operator::NotEqual => below.union(&above),
            Operator::AtMost => Statuses::range(0, status),
            Operator::AtLeast => Statuses::range(status, 999),
            Operator::Greater => above,
            Operator::Less => below,
        }
    };
    let numbers = values.iter().filter_map(|it| it.literal()?.parse().ok());
    let sets = numbers.map(compare);
    match condition.operator {
        Operator::Equal => sets.fold(Statuses::none(), |all, it| all.union(&it)),
        Operator::NotEqual => sets.fold(Statuses::all(), |all, it| all.intersection(&it)),
        _ => condition.number().map_or_else(Statuses::all, compare),
    }
}

fn max_latency(
    condition: &Condition,
    monitor: &mut Object,
    import: &mut Import,
) -> Result<(), Unchecked> {
    if !matches!(condition.operator, Operator::Less | Operator::AtMost) {
        let always = condition.operator == Operator::AtLeast && condition.number() == Some(0);
        return always.ok_or(NO_EQUIVALENT);
    }
    let limit = match condition.value() {
        Some(value) if value.has_variables() => Document::from(value.clone().then("ms")),
        _ => Document::from(positive_duration(condition).ok_or("the limit is not a duration")?),
    };
    monitor.options.set("max_latency", limit);
    if monitor.type_name != Some("http") || monitor.options.get("method") == Some(&"HEAD".into()) {
        return Ok(());
    }
    if positive_duration(condition).is_none_or(|limit| limit < TIGHT_LATENCY) {
        monitor.warn(
            "`max_latency` includes the time to read the body, whereas `[RESPONSE_TIME]` ends at \
             the headers; raise the limit if the response is large",
        );
    } else {
        import.note(
            "a streamed or very large body can exceed `max_latency`, because Gatus measures only \
             up to the headers",
        );
    }
    Ok(())
}

/// Sets `key` to the longest remaining validity that the conditions require.
pub(super) fn min_validity(conditions: &[&Condition], key: &str, monitor: &mut Object) {
    let mut conditions = conditions.to_vec();
    conditions.sort_by_key(|it| it.number());
    for condition in conditions {
        let is_minimum = matches!(condition.operator, Operator::Greater | Operator::AtLeast);
        let variable = condition.value().filter(|it| it.has_variables());
        match (variable, positive_duration(condition)) {
            _ if !is_minimum => report(condition, Err(NO_EQUIVALENT), monitor),
            (Some(variable), _) => monitor.options.set(key, variable),
            // Go has no unit for days, and Gatus reads what it cannot parse as 0.
            (None, Some(minimum)) if has_days(condition) => {
                monitor.options.set(key, minimum);
                monitor.warn(format!(
                    "{} is now enforced; Gatus does not support this unit and compares with 0",
                    condition.label
                ));
            }
            (None, Some(minimum)) => monitor.options.set(key, minimum.max(VALIDITY_MIN)),
            // With `insecure`, only this rejects an expired certificate.
            (None, None) if condition.number() == Some(0) => monitor.options.set(key, VALIDITY_MIN),
            (None, None) => report(condition, Err("the limit is not a duration"), monitor),
        }
    }
}

fn has_days(condition: &Condition) -> bool {
    let literal = condition.value().and_then(Text::literal);
    literal.is_some_and(|text| text.contains(['d', 'w', 'y']))
}

fn positive_duration(condition: &Condition) -> Option<Duration> {
    let millis = u64::try_from(condition.number()?).ok()?;
    (millis > 0).then(|| Duration::from_millis(millis))
}

fn rcode(condition: &Condition, monitor: &mut Object) -> Result<(), Unchecked> {
    let mut accepted = RCODES.to_vec();
    accepted.retain(|code| condition.holds_for(code) == Some(true));
    let code = *accepted.first().ok_or("set `rcode` yourself")?;
    monitor.options.set("rcode", code);
    if accepted.len() > 1 {
        monitor.warn(format!("{} now accepts only {code}", condition.label));
    }
    Ok(())
}

fn warn_about_empty_answers(conditions: &[Condition], monitor: &mut Object) {
    let is_noerror = |it: &Condition| it.holds_for("NOERROR") != Some(false);
    let mut rcodes = conditions
        .iter()
        .filter(|it| it.subject == Subject::DnsRcode);
    let requires_records = conditions.iter().any(body::rejects_empty_body);
    if !requires_records && rcodes.all(is_noerror) {
        monitor.warn(
            "a response without records of this type is up in Gatus and down here; make sure \
             that the name has such a record",
        );
    }
}
