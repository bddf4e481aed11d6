//! Selects the failed checks that an incident shows.
//!
//! They are read from the raw results instead of being stored with the incident. A response can contain
//! secrets, and incidents are backed up and kept indefinitely.

use std::collections::BTreeSet;

use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::result::CheckResult;

/// Reasons that contain a measurement differ in every result.
const OTHERS_MAX: usize = 5;

pub type RegionCheck = (Region, CheckResult);

#[derive(Debug, Default)]
pub struct Failures {
    /// The failure that opened the incident.
    pub opening: Option<RegionCheck>,
    /// One recent failure of each reason, unless it adds nothing to `opening`.
    pub others: Vec<RegionCheck>,
}

impl Failures {
    /// Takes the results up to the opening of an incident with this reason, and its last results. Both
    /// are newest first.
    #[must_use]
    pub fn select(
        reason: &Reason,
        until_opening: Vec<RegionCheck>,
        last: Vec<RegionCheck>,
    ) -> Self {
        let failed = |all: Vec<RegionCheck>| all.into_iter().filter(|(_, it)| it.outcome.is_down());
        let opening =
            failed(until_opening).min_by_key(|(_, it)| it.outcome.reason() != Some(reason));
        let mut others: Vec<RegionCheck> = Vec::new();
        for failure in failed(last) {
            match others
                .iter_mut()
                .find(|(_, it)| it.outcome == failure.1.outcome)
            {
                // Only some regions may have a network path.
                Some(newer) if hint_lines(&failure.1) > hint_lines(&newer.1) => *newer = failure,
                Some(_) => {}
                None => others.push(failure),
            }
        }
        if let Some((_, first)) = &opening {
            others.retain(|(_, it)| {
                it.outcome != first.outcome
                    || [excerpt, hint]
                        .iter()
                        .any(|text| text(it).is_some() && text(it) != text(first))
            });
        }
        // Repeated measurements must not displace a different failure.
        let key = |(_, it): &RegionCheck| it.outcome.reason().map(group_key);
        let mut seen = BTreeSet::from_iter(opening.iter().map(key));
        let (mut others, repeated): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|it| seen.insert(key(it)));
        others.extend(repeated);
        others.truncate(OTHERS_MAX);
        Self { opening, others }
    }
}

/// Equal for reasons that differ only in numbers, such as a response time. Those of an HTTP status, a
/// step's label or an assertion identify the failure, so they count.
#[must_use]
pub fn group_key(reason: &Reason) -> String {
    let text = reason.to_string();
    let step = text.strip_prefix("step ");
    let step = step.and_then(|rest| rest.split([' ', ':']).next());
    let is_quoted = matches!(
        reason.code,
        ReasonCode::HttpBody | ReasonCode::HttpBodyTruncated | ReasonCode::HttpJson
    );
    let assertion = match reason.code == ReasonCode::HttpHeader {
        true => text.split(' ').skip_while(|it| *it != "header").nth(1),
        false => text.split('`').nth(1).filter(|_| is_quoted),
    };
    // A duration changes its unit at one second.
    let mut words = text.replace(" ms", " s");
    words.retain(|it| !it.is_ascii_digit() && it != '.');
    format!("{:?}", (reason.status_code, step, assertion, words))
}

fn excerpt(result: &CheckResult) -> Option<&str> {
    Some(result.observation.as_ref()?.body_excerpt.as_str()).filter(|it| !it.is_empty())
}

fn hint(result: &CheckResult) -> Option<&str> {
    Some(result.observation.as_ref()?.hint.as_str()).filter(|it| !it.is_empty())
}

fn hint_lines(result: &CheckResult) -> usize {
    hint(result).map_or(0, |it| it.lines().count())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_model::id::{AgentId, MonitorId};
    use vigilmon_model::monitor::CheckHash;
    use vigilmon_model::outcome::Outcome;
    use vigilmon_model::result::{Observation, Phases, Run};
    use vigilmon_model::time::Time;

    use super::*;

    fn reason(text: &str) -> Reason {
        Reason::new(ReasonCode::Timeout, text)
    }

    /// Parses words of the form `REASON/EXCERPT/HINT`, or `up`.
    fn results(words: &str) -> Vec<RegionCheck> {
        let result = |word: &str| {
            let part = |n| word.split('/').nth(n).unwrap_or_default().to_owned();
            CheckResult {
                monitor: MonitorId::from_bytes([1; 16]),
                agent: AgentId::from_bytes([1; 16]),
                run: Run::Slot(Time::EPOCH),
                check_hash: CheckHash(0),
                started: Time::EPOCH,
                duration: Duration::ZERO,
                lateness: Duration::ZERO,
                outcome: if word == "up" {
                    Outcome::Up
                } else {
                    Outcome::Down(reason(&part(0)))
                },
                phases: Phases::default(),
                observation: Some(Box::new(Observation {
                    body_excerpt: part(1),
                    hint: part(2),
                    ..Observation::default()
                })),
                certificate: None,
                trace: None,
            }
        };
        words
            .split_whitespace()
            .map(|it| (Region::parse("eu").unwrap(), result(it)))
            .collect()
    }

    #[test]
    fn the_opening_failure_is_followed_by_those_that_add_something() {
        for (until_opening, last, opening, others) in [
            (
                "up 502 503/new 503/old",
                "up 502/b 502/a 503/new",
                "503/new",
                "502/b",
            ),
            ("up 502/new 502/old", "502", "502/new", ""),
            ("503", "503 503//path 503//older", "503", "503//path"),
            ("503/a", "503/b", "503/a", "503/b"),
            ("", "1 2 3 4 5 6", "", "1 2 3 4 5"),
            (
                "9ms",
                "1ms 2ms 3ms 4ms 5ms reset 6ms refused",
                "9ms",
                "reset refused 1ms 2ms 3ms",
            ),
        ] {
            let selected = Failures::select(&reason("503"), results(until_opening), results(last));
            assert_eq!(
                (selected.opening, selected.others),
                (results(opening).pop(), results(others))
            );
        }
    }

    #[test]
    fn only_reasons_that_differ_in_measured_values_share_a_key() {
        use ReasonCode::{HttpBody, HttpHeader, HttpJson, Latency, Timeout};
        #[rustfmt::skip] // One line per case.
        let cases = [
            (Latency, "took 577 ms, exceeding 100ms", "took 1.20 s, exceeding 100ms", true),
            (HttpJson, "`$.queue < 5` failed: got 7", "`$.queue < 5` failed: got 12.5", true),
            (HttpHeader, "header age is `7`, expected `0`", "header age is `9`, expected `0`", true),
            (Latency, "step 1: took 577 ms", "step 1: took 612 ms", true),
            (HttpJson, "`$.db` failed: got 0", "`$.cache` failed: got 0", false),
            (HttpJson, "`$.db[0]` failed: got 0", "`$.db[1]` failed: got 0", false),
            (HttpBody, "body contains `error 1`", "body contains `error 2`", false),
            (HttpHeader, "header x-node-1 is missing", "header x-node-2 is missing", false),
            (Timeout, "step 1: timed out", "step 2: timed out", false),
        ];
        for (code, first, second, is_shared) in cases {
            let [a, b] = [first, second].map(|text| group_key(&Reason::new(code, text)));
            assert_eq!(a == b, is_shared, "{first} and {second}");
        }
    }
}
