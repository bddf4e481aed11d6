//! The query parameters of filtered lists: reading them, and writing links that keep them.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use url::form_urlencoded;
use vigilmon_common::problem::Problems;

use super::fields::{sentences, watched_names};
use super::list::with_query;
use crate::api::{Resources, Viewer};

/// The most values that a filter suggests. Others can be typed.
const SUGGESTIONS_MAX: usize = 200;

/// The parameters that are not blank, trimmed. Unlike `Query`, this accepts every query string.
pub(crate) struct Params(Vec<(String, String)>);

impl<S: Sync> FromRequestParts<S> for Params {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let pairs = form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
        let pairs = pairs.map(|(name, value)| (name.into_owned(), value.trim().to_owned()));
        Ok(Self(pairs.filter(|(_, value)| !value.is_empty()).collect()))
    }
}

impl Params {
    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let named = self.0.iter().filter(move |(key, _)| key == name);
        named.map(|(_, value)| value.as_str())
    }

    /// The first value, or an empty string.
    pub(super) fn one<'a>(&'a self, name: &'a str) -> &'a str {
        self.all(name).next().unwrap_or_default()
    }

    /// The `label` parameters, as the text of one input.
    pub(super) fn label_text(&self) -> String {
        self.all("label").collect::<Vec<_>>().join(", ")
    }
}

/// Parses comma-separated `key=value` pairs. A comma that no `key=` follows is part of the value.
pub(super) fn parse_labels(text: &str, problems: &mut Problems) -> BTreeMap<String, String> {
    let mut pairs: Vec<String> = Vec::new();
    for part in text.split(',').filter(|part| !part.trim().is_empty()) {
        match pairs.last_mut() {
            Some(last) if !part.contains('=') => last.extend([",", part]),
            _ => pairs.push(part.to_owned()),
        }
    }
    let mut labels = BTreeMap::new();
    for pair in &pairs {
        let trimmed = pair
            .split_once('=')
            .map(|(key, value)| (key.trim(), value.trim()));
        let Some((key, value)) = trimmed.filter(|(key, _)| !key.is_empty()) else {
            let message = format!("“{}” is not a valid label", pair.trim());
            problems.add("label", message, "use key=value, such as team=web");
            continue;
        };
        let previous = labels.insert(key.to_owned(), value.to_owned());
        if previous.is_some_and(|previous| previous != value) {
            let message = format!("the label “{key}” has two different values");
            problems.add("label", message, "remove one of them");
        }
    }
    labels
}

/// `path` with those parameters that are not empty.
pub(super) fn link(path: &str, params: &[(&str, &str)]) -> String {
    let params = params.iter().filter(|(_, value)| !value.is_empty());
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(params)
        .finish();
    with_query(path, &query)
}

/// The name of the monitor or heartbeat with this ID or name. An exact match overrides one that
/// differs in case.
pub(super) fn watched_name(ctx: &Viewer, reference: &str) -> Option<String> {
    let monitor = ctx.monitor(reference).map(|one| one.spec.name.to_string());
    let heartbeat = |_| {
        ctx.heartbeat(reference)
            .map(|one| one.spec.name.to_string())
    };
    monitor.or_else(heartbeat).ok().or_else(|| {
        let (directory, folded) = (ctx.resources(), reference.to_lowercase());
        watched_names(&directory).find(|name| name.to_lowercase() == folded)
    })
}

pub(super) fn suggested_names(directory: &Resources) -> Vec<String> {
    watched_names(directory).take(SUGGESTIONS_MAX).collect()
}

pub(super) fn suggested_labels(directory: &Resources) -> Vec<String> {
    let monitors = directory.monitors().flat_map(|one| &one.spec.labels);
    let heartbeats = directory.heartbeats().flat_map(|one| &one.spec.labels);
    let mut first = BTreeSet::new();
    for label in monitors.chain(heartbeats) {
        if first.insert(label) && first.len() > SUGGESTIONS_MAX {
            first.pop_last();
        }
    }
    let texts = first
        .into_iter()
        .map(|(key, value)| format!("{key}={value}"));
    texts.collect()
}

/// The problems with a filter form, for `pages/filters.html`.
pub(super) struct FilterErrors(pub(super) Problems);

impl FilterErrors {
    pub(super) fn messages(&self) -> Vec<String> {
        let problems = self.0.as_slice().iter();
        problems
            .map(|one| sentences(&one.message, &one.remedy))
            .collect()
    }

    /// The attributes that mark an input as invalid, if it is.
    pub(super) fn attributes(&self, field: &str) -> &'static str {
        match self.0.as_slice().iter().any(|one| one.field == field) {
            true => " aria-invalid=\"true\" aria-describedby=\"filter-errors\"",
            false => "",
        }
    }
}

/// The position in a list with numbered pages, for the `paging` macro.
pub(super) struct Pager {
    /// The number of rows on all pages.
    pub(super) found: usize,
    /// The numbers of the first and last row of this page, from 1.
    pub(super) first: usize,
    pub(super) last: usize,
    /// What the numbers count, if not rows.
    pub(super) unit: Option<&'static str>,
    pub(super) before: Option<String>,
    pub(super) after: Option<String>,
}

impl Pager {
    const SIZE: usize = 100;

    /// Selects the page that `params` specifies, or the nearest one. `path` links to a page number.
    pub(super) fn new(params: &Params, found: usize, path: impl Fn(&str) -> String) -> Self {
        let pages = found.div_ceil(Self::SIZE).max(1);
        let page = params
            .one("page")
            .parse::<usize>()
            .unwrap_or(1)
            .clamp(1, pages);
        Self {
            found,
            first: (page - 1) * Self::SIZE + 1,
            last: found.min(page * Self::SIZE),
            unit: None,
            before: (page > 1).then(|| path(&(page - 1).to_string())),
            after: (page < pages).then(|| path(&(page + 1).to_string())),
        }
    }

    pub(super) fn select<'a, T>(&self, rows: &'a [T]) -> &'a [T] {
        rows.get(self.first - 1..self.last).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_separated_by_commas_that_precede_a_key() {
        let mut problems = Problems::none();
        let labels = parse_labels(" team = web, zones=a,b ,", &mut problems);
        let pairs: Vec<_> = labels
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        assert_eq!(pairs, ["team=web", "zones=a,b"]);
        assert!(problems.is_empty());
        for invalid in ["team", "=web", "team=a, team=b"] {
            let mut problems = Problems::none();
            parse_labels(invalid, &mut problems);
            assert_eq!(problems.as_slice().len(), 1, "{invalid}");
        }
    }
}
