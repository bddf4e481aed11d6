//! Groups a monitor's failed checks by their reason.

use vigilmon_api::api::{RegionResult, Resources};
use vigilmon_common::outcome::{Reason, ReasonCode};
use vigilmon_common::result::Observation;
use vigilmon_proto::keys::without_flags;

use crate::pages::components::format::{HtmlTime, format_latency};
use crate::pages::components::steps::{StepRow, step_rows};
use crate::pages::incident::agent_name;
use crate::response::entity_tag;

/// The maximum number of distinct failures shown.
const FAILURES_SHOWN: usize = 8;
/// The label of the hint among a result's details.
pub(crate) const HINT: &str = "Hint";

/// The checks that failed for one reason, with the text and the details of the latest one.
pub(crate) struct Failure {
    pub(super) key: String,
    pub(super) outcome: &'static str,
    pub(super) regions: Vec<String>,
    pub(crate) count: usize,
    pub(super) agent: String,
    pub(super) first: HtmlTime,
    pub(super) at: HtmlTime,
    pub(super) took: String,
    pub(super) reason: String,
    pub(super) facts: Vec<(&'static str, String)>,
    pub(super) excerpt: String,
    pub(super) steps: Vec<StepRow>,
}

/// Groups the results that failed or were degraded by their reason. `results` are newest first.
pub(crate) fn by_reason(results: &[RegionResult], directory: &Resources) -> Vec<Failure> {
    let mut failures: Vec<Failure> = Vec::new();
    for RegionResult { region, result } in results {
        let Some(reason) = result.outcome.reason() else {
            continue;
        };
        let outcome = result.outcome.kind().as_str();
        let (region, at) = (directory.display_name(region), HtmlTime::at(result.started));
        let key = format!("{outcome}-{}", group_key(reason));
        if let Some(failure) = failures.iter_mut().find(|it| it.key == key) {
            failure.count += 1;
            failure.first = at;
            if let Err(place) = failure.regions.binary_search(&region) {
                failure.regions.insert(place, region);
            }
        } else if failures.len() < FAILURES_SHOWN {
            let observation = result.observation.as_deref();
            failures.push(Failure {
                key,
                outcome,
                regions: vec![region],
                count: 1,
                agent: agent_name(result.agent, directory),
                first: at,
                at,
                took: format_latency(result.took),
                reason: reason.to_string(),
                facts: observation.map(facts).unwrap_or_default(),
                excerpt: observation.map_or_else(String::new, |o| o.body_excerpt.clone()),
                steps: step_rows(result),
            });
        }
    }
    failures
}

/// Equal for reasons that differ only in numbers, such as a response time. Those of an HTTP status, a
/// step's label or an assertion identify the failure, so they count.
fn group_key(reason: &Reason) -> String {
    let text = reason.to_string();
    let step = text.strip_prefix("step ");
    let step = step.and_then(|rest| rest.split([' ', ':']).next());
    let assertion = match reason.code {
        ReasonCode::HttpBody | ReasonCode::HttpBodyTruncated | ReasonCode::HttpJson => {
            text.split('`').nth(1)
        }
        ReasonCode::HttpHeader => text.split(' ').skip_while(|it| *it != "header").nth(1),
        _ => None,
    };
    // A duration changes its unit at one second.
    let mut words = text.replace(" ms", " s");
    words.retain(|it| !it.is_ascii_digit() && it != '.');
    let identity = format!("{:?}", (reason.status_code, step, assertion, words));
    entity_tag(&identity).replace('"', "")
}

pub(crate) fn facts(observation: &Observation) -> Vec<(&'static str, String)> {
    let mut facts = Vec::new();
    if !observation.hint.is_empty() {
        facts.push((HINT, without_flags(&observation.hint)));
    }
    if let Some(status) = observation.status_code {
        facts.push(("Status", status.to_string()));
    }
    if !observation.address.is_empty() {
        facts.push(("Address", observation.address.clone()));
    }
    facts.extend(
        observation
            .redirects
            .iter()
            .map(|to| ("Redirected to", to.clone())),
    );
    facts.extend(
        observation
            .assertions
            .iter()
            .map(|one| ("Assertion", one.clone())),
    );
    if let Some(end) = observation.certificate_not_after {
        facts.push(("Certificate expires", end.to_rfc3339()));
    }
    facts
}

#[cfg(test)]
mod tests {
    use super::*;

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
