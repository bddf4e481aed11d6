//! The failed checks of an incident, with their responses and hints.

use serde_json::{Value, json};
use vigilmon_proto::v1;

use crate::format;
use crate::output::verbatim;

/// One section per failure, each after a blank line.
pub(super) fn lines(incident: &v1::Incident) -> Vec<String> {
    let opening = incident
        .opening_failure
        .iter()
        .map(|it| ("Opening failure", it));
    let others = incident
        .other_failures
        .iter()
        .map(|it| ("Other failure", it));
    let (mut lines, mut excerpts) = (Vec::new(), vec![""]);
    for (title, failure) in opening.chain(others) {
        let at = format::zoned_text(failure.start_time.as_ref());
        lines.extend([String::new(), format!("{title}, {at}, {}", failure.region)]);
        lines.extend(verbatim::block(&format::reason_text(
            failure.reason.as_ref(),
        )));
        let Some(seen) = &failure.observation else {
            continue;
        };
        if !excerpts.contains(&seen.body_excerpt.as_str()) {
            excerpts.push(&seen.body_excerpt);
            lines.extend(verbatim::quotation(&seen.body_excerpt));
        }
        lines.extend(verbatim::block(&seen.hint));
    }
    lines
}

pub(super) fn to_json(failure: &v1::FailedCheck) -> Value {
    json!({
        "region": failure.region,
        "started_at": format::time_json(failure.start_time.as_ref()),
        "reason": format::reason_json(failure.reason.as_ref()),
        "observation": format::observation_json(failure.observation.as_ref()),
    })
}
