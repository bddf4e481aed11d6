//! Conditions that make a monitor's alerts late, missing or unreliable, or that its status hides.

use vigilmon_api::api::Resources;
use vigilmon_common::decide::{Status, View, quorum_advice};
use vigilmon_common::duration;
use vigilmon_common::incident::VoteState;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::phrase::split_notes;
use vigilmon_common::plural::pluralize;

use crate::pages::components::code_spans::CodeSpans;
use crate::pages::components::format::failing_since;

pub(super) struct Warning {
    pub(super) title: &'static str,
    pub(super) text: CodeSpans,
}

pub(super) fn of(
    monitor: &Monitor,
    view: &View,
    hint: Option<String>,
    directory: &Resources,
) -> Vec<Warning> {
    let spec = &monitor.spec;
    let defaults = directory.default_regions_at(monitor.updated_at);
    let flapping = view.flap_hold.map(|hold| {
        format!(
            "the status changed repeatedly within an hour, so an incident is resolved only after \
             the monitor has been up for {}",
            duration::format(hold)
        )
    });
    let (notes, _) = split_notes(&view.reason);
    let partial = (!notes.is_empty()).then(|| format!("{notes}, so some visitors may be affected"));
    // The page's configuration always shows this advice.
    let is_affected = view.status == Status::Unknown || failing_since(view).is_some();
    let advice = quorum_advice(spec, Some(view)).filter(|_| is_affected);
    let all = [
        ("Degraded", partial),
        (super::failures::HINT, hint),
        ("Flapping", flapping),
        ("Quorum warning", advice),
        ("Regions", defaults.omission(&spec.regions)),
        ("Regions", declined_regions(view, directory)),
        ("Quorum warning", missing_votes(view, directory)),
    ];
    let of_check = spec.check_warnings().into_iter();
    let active = spec
        .regions
        .iter()
        .filter(|_| view.status != Status::Paused);
    let capacity = active.map(|region| directory.capacity_warning(region, 0));
    all.into_iter()
        .chain(capacity.map(|text| ("Capacity warning", text)))
        .chain(of_check.map(|text| ("Check warning", Some(text))))
        .filter_map(|(title, text)| {
            Some(Warning {
                title,
                text: CodeSpans::message(&text?),
            })
        })
        .collect()
}

fn declined_regions(view: &View, directory: &Resources) -> Option<String> {
    // A built-in region that does not count has no reason, and needs no warning.
    let declined = view
        .regions
        .iter()
        .filter(|it| it.declines && it.reason.is_some());
    let names: Vec<String> = declined
        .map(|it| directory.display_name(&it.region))
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "the quorum does not count {}, which cannot check this monitor",
            names.join(", ")
        )
    })
}

/// Only while the other regions still decide. Otherwise, the status explains it.
fn missing_votes(view: &View, directory: &Resources) -> Option<String> {
    let missing: Vec<String> = view
        .regions
        .iter()
        .filter(|it| !it.declines)
        .filter(|it| matches!(it.vote_state, VoteState::Stale | VoteState::Abstaining))
        .map(|it| directory.display_name(&it.region))
        .collect();
    let is_decided = !matches!(view.status, Status::Unknown | Status::Paused);
    (is_decided && view.regions.len() > 1 && !missing.is_empty()).then(|| {
        format!(
            "no vote from {}, which leaves {} for a quorum of {}",
            missing.join(", "),
            pluralize(view.eligible_regions() - missing.len(), "region"),
            view.required
        )
    })
}
