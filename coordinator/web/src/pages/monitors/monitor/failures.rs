//! Groups a monitor's failed checks by their reason.

use vigilmon_api::api::{RegionResult, Resources};
use vigilmon_common::incident::failures::group_key;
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
    pub(super) duration: String,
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
        let key = format!(
            "{outcome}-{}",
            entity_tag(&group_key(reason)).replace('"', "")
        );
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
                duration: format_latency(result.duration),
                reason: reason.to_string(),
                facts: observation.map(facts).unwrap_or_default(),
                excerpt: observation.map_or_default(|o| o.body_excerpt.clone()),
                steps: step_rows(result),
            });
        }
    }
    failures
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
