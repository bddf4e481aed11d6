//! The response to a form that was saved: a redirect, or first a page with the API's warnings.

use std::collections::BTreeMap;

use askama::Template;
use axum::response::Response;
use vigilmon_common::text::abbreviated;
use vigilmon_proto::v1;

use crate::pages::{Frame, RenderMode, see_other};

/// The most warnings on the page. A bulk change can have one for each monitor.
const WARNINGS_MAX: usize = 20;
/// The most unrouted monitors and heartbeats that a warning lists.
const NAMES_MAX: usize = 10;

#[derive(Template)]
#[template(path = "pages/forms/saved.html", blocks = ["main"])]
struct SavedPage<'a> {
    frame: Frame,
    heading: &'a str,
    path: &'a str,
    warnings: Vec<String>,
}

/// Continues to `path`, immediately if there are no warnings.
pub(crate) fn respond(
    frame: Frame,
    render_mode: &RenderMode,
    heading: &str,
    path: &str,
    warnings: Vec<String>,
) -> Response {
    if warnings.is_empty() {
        return see_other(path);
    }
    let page = SavedPage {
        frame,
        heading,
        path,
        warnings,
    };
    render_mode.respond(&page.frame, &page, &page.as_main())
}

/// The warnings that `forms/warnings.html` shows.
pub(crate) fn listed(warnings: &[String]) -> &[String] {
    &warnings[..warnings.len().min(WARNINGS_MAX)]
}

/// The warnings of a response, preceded by one about the monitors that the change left unrouted.
pub(crate) fn with_unrouted(
    warnings: impl IntoIterator<Item = String>,
    unrouted: Option<v1::Unheard>,
) -> Vec<String> {
    let unrouted = unrouted.map(|it| {
        let first = &it.names[..it.names.len().min(NAMES_MAX)];
        let names = match (it.count as usize).saturating_sub(first.len()) {
            0 => first.join(", "),
            more => format!("{} and {more} more", first.join(", ")),
        };
        format!("no channel is notified about {names}; {}", it.remedy)
    });
    let all = unrouted.into_iter().chain(warnings);
    all.filter(|it| !it.is_empty()).collect()
}

/// One warning for each distinct advice, with the names of the objects that received it.
pub(crate) fn grouped_advice(steps: &[v1::ConfigStep]) -> Vec<String> {
    let mut names: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for step in steps.iter().filter(|it| !it.advice.is_empty()) {
        names.entry(&step.advice).or_default().push(&step.name);
    }
    let groups = names.into_iter();
    groups
        .map(|(advice, names)| format!("{}: {advice}", abbreviated(names)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identical_advice_is_listed_once() {
        let steps =
            [("a", "slow"), ("b", ""), ("c", "slow")].map(|(name, advice)| v1::ConfigStep {
                name: name.to_owned(),
                advice: advice.to_owned(),
                ..Default::default()
            });
        assert_eq!(grouped_advice(&steps), ["a, c: slow"]);
    }
}
