//! The overview's URL parameters: filters, grouping, order, uptime period and page.
//!
//! Parsing never fails. An unknown sort order, period or status is ignored. An unknown label, type
//! or region is kept, so that it matches nothing and can be removed.

use std::collections::BTreeMap;

use vigilmon_api::api::contains_folded;
use vigilmon_common::decide::StatusNotes;
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::composed;
use vigilmon_common::uptime::UPTIME_PERIODS;

use super::STATUSES;
use super::order::Sort;
use crate::pages::components::list::{Filter, ListConfig};
use crate::pages::components::params::{Params, with_query};
use crate::pages::components::uptime;

/// Further label filters are ignored.
pub(super) const LABEL_FILTERS_MAX: usize = 8;
/// Further collapsed groups are ignored.
const COLLAPSED_MAX: usize = 60;
/// Longer than any label with its value, in characters.
const VALUE_MAX: usize = 270;

static LIST: ListConfig = ListConfig {
    path: "/",
    statuses: &STATUSES,
};

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum LabelFilter {
    /// `KEY=VALUE`
    Equals(String, String),
    /// `KEY`
    Present(String),
    /// `!KEY`
    Absent(String),
}

impl LabelFilter {
    fn parse(text: &str) -> Self {
        match (text.split_once('='), text.strip_prefix('!')) {
            (Some((key, value)), _) => {
                Self::Equals(key.trim().to_owned(), composed(value.trim()).into_owned())
            }
            (None, Some(key)) => Self::Absent(key.trim().to_owned()),
            (None, None) => Self::Present(text.to_owned()),
        }
    }

    pub(super) fn key(&self) -> &str {
        match self {
            Self::Equals(key, _) | Self::Present(key) | Self::Absent(key) => key,
        }
    }

    /// The value of the `label` parameter.
    pub(super) fn parameter(&self) -> String {
        match self {
            Self::Equals(key, value) => format!("{key}={value}"),
            Self::Present(key) => key.clone(),
            Self::Absent(key) => format!("!{key}"),
        }
    }

    fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let found = label(labels, self.key());
        match self {
            Self::Equals(_, value) => found == Some(value.as_str()),
            Self::Present(_) => found.is_some(),
            Self::Absent(_) => found.is_none(),
        }
    }
}

/// A label's value as filters and groups compare it: without surrounding whitespace.
pub(crate) fn label<'a>(labels: &'a BTreeMap<String, String>, key: &str) -> Option<&'a str> {
    labels.get(key).map(|value| value.trim())
}

/// A view of the overview.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct OverviewQuery {
    pub(super) text: String,
    /// The words of `text`, each of which must match.
    words: Vec<String>,
    /// An index into [`STATUSES`].
    pub(crate) status: Option<usize>,
    pub(super) labels: Vec<LabelFilter>,
    pub(super) kind: Option<String>,
    pub(super) region: Option<String>,
    /// The label key to group by.
    pub(crate) group: Option<String>,
    /// The tokens of the collapsed groups.
    pub(super) collapsed: Vec<String>,
    pub(super) sort: Sort,
    /// An index into [`UPTIME_PERIODS`].
    pub(super) period: usize,
    pub(super) page: usize,
}

impl OverviewQuery {
    /// Parses a query string without its `?`.
    pub(crate) fn parse(query: &str) -> Self {
        Self::read(&Params::parse(query))
    }

    pub(crate) fn read(params: &Params) -> Self {
        let value = |name: &str| params.all(name).last().map(truncated);
        let labels = params.all("label").map(truncated);
        let labels = labels.map(|text| LabelFilter::parse(&text));
        let group = value("group");
        let collapsed = params.all("collapsed").filter(|_| group.is_some());
        let collapsed = distinct(collapsed.map(truncated), COLLAPSED_MAX);
        let period = params.one("period");
        let period = UPTIME_PERIODS
            .iter()
            .position(|(word, _)| word.eq_ignore_ascii_case(period));
        let filter = Filter::of(&LIST, params);
        Self {
            words: filter.text.split_whitespace().map(str::to_owned).collect(),
            text: filter.text,
            status: filter.status,
            labels: distinct(labels, LABEL_FILTERS_MAX),
            kind: value("type").map(|kind| kind.to_ascii_lowercase()),
            region: value("region").map(|region| region.to_ascii_lowercase()),
            group,
            collapsed,
            sort: Sort::parse(params.one("sort")).unwrap_or_default(),
            period: period.unwrap_or(uptime::DEFAULT_PERIOD),
            page: filter.page,
        }
    }

    /// The view as a generic list filter, which builds the status and paging links.
    pub(super) fn list_filter(&self) -> Filter {
        let labels = self.labels.iter().map(|label| ("label", label.parameter()));
        let sort = (self.sort != Sort::default()).then(|| self.sort.parameter());
        let period = (self.period != uptime::DEFAULT_PERIOD)
            .then(|| UPTIME_PERIODS[self.period].0.to_owned());
        let single = [
            ("type", self.kind.clone()),
            ("region", self.region.clone()),
            ("group", self.group.clone()),
            ("sort", sort),
            ("period", period),
        ];
        let single = single
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        let collapsed = self.collapsed.iter().map(|one| ("collapsed", one.clone()));
        Filter {
            listed: &LIST,
            text: self.text.clone(),
            status: self.status,
            page: self.page,
            other: labels.chain(single).chain(collapsed).collect(),
        }
    }

    /// The canonical query string without `?`. It is empty for the default view.
    pub(crate) fn query_string(&self) -> String {
        self.list_filter().query(self.status, self.page)
    }

    /// A path with this view as its query string.
    pub(crate) fn link(&self, path: &str) -> String {
        with_query(path, &self.query_string())
    }

    /// The link to the first page of a modified view.
    pub(super) fn link_with(&self, change: impl FnOnce(&mut Self)) -> String {
        let mut view = self.clone();
        view.page = 1;
        change(&mut view);
        view.link(LIST.path)
    }

    /// The link to this view without any filter.
    pub(super) fn unfiltered_link(&self) -> String {
        self.link_with(|view| {
            view.text.clear();
            view.words.clear();
            view.labels.clear();
            (view.status, view.kind, view.region) = (None, None, None);
        })
    }

    /// Only the filters and the grouping of this view.
    pub(crate) fn filters(&self) -> Self {
        Self {
            collapsed: Vec::new(),
            sort: Sort::default(),
            period: uptime::DEFAULT_PERIOD,
            page: 1,
            ..self.clone()
        }
    }

    /// Whether any filter other than the status is set.
    pub(crate) fn is_filtered(&self) -> bool {
        !self.text.is_empty()
            || !self.labels.is_empty()
            || self.kind.is_some()
            || self.region.is_some()
    }

    /// Whether a monitor passes all filters other than the status.
    pub(crate) fn matches(
        &self,
        monitor: &CompactMonitor,
        status_notes: Option<&StatusNotes>,
    ) -> bool {
        let spec = &monitor.spec;
        let is_kind = |kind: &str| spec.kind.as_str() == kind;
        let has_region = |id: &str| spec.regions.iter().any(|region| region.as_str() == id);
        self.kind.as_deref().is_none_or(is_kind)
            && self.region.as_deref().is_none_or(has_region)
            && self.labels.iter().all(|label| label.matches(&spec.labels))
            && self.words.iter().all(|word| {
                matches_word(word, spec.name.as_str(), &spec.labels)
                    || contains_folded(&spec.kind.target(), word)
                    || status_notes.is_some_and(|it| contains_folded(&it.notes, word))
            })
    }

    /// Like [`Self::matches`]. A heartbeat has no type, region or target.
    pub(crate) fn matches_heartbeat(&self, heartbeat: &Heartbeat) -> bool {
        let spec = &heartbeat.spec;
        self.kind.is_none()
            && self.region.is_none()
            && self.labels.iter().all(|label| label.matches(&spec.labels))
            && self
                .words
                .iter()
                .all(|word| matches_word(word, spec.name.as_str(), &spec.labels))
    }
}

/// Searches the name, and the labels as `key=value`.
fn matches_word(word: &str, name: &str, labels: &BTreeMap<String, String>) -> bool {
    let spans_key_and_value = word.contains('=');
    let in_label = |(key, value): (&String, &String)| match spans_key_and_value {
        true => contains_folded(&[key.as_str(), value.as_str()].join("="), word),
        false => contains_folded(key, word) || contains_folded(value, word),
    };
    contains_folded(name, word) || labels.iter().any(in_label)
}

fn truncated(value: &str) -> String {
    value.chars().take(VALUE_MAX).collect()
}

/// The first `max` different items.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>, max: usize) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if found.len() < max && !found.contains(&item) {
            found.push(item);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_survives_its_query_string() {
        let query = "q=a%26b&status=down&label=team%3Da%3Db&label=tier&label=%21env&type=tcp\
                     &region=eu&group=team&sort=-uptime&period=7d&collapsed=core&page=3";
        let view = OverviewQuery::parse(query);
        assert_eq!(view.query_string(), query);
        assert_eq!(
            view.unfiltered_link(),
            "/?group=team&sort=-uptime&period=7d&collapsed=core"
        );
    }

    #[test]
    fn invalid_and_default_values_are_dropped() {
        for query in [
            "",
            "q=&label=&type=+&region=&group=&sort=state&period=30d&page=1",
            "sort=sideways&period=1y&status=%FF&page=-1&collapsed=core&unknown=1&&=",
            "page=99999999999999999999999&sort=-",
        ] {
            assert_eq!(OverviewQuery::parse(query).link("/"), "/", "{query}");
        }
    }

    #[test]
    fn case_whitespace_and_duplicates_are_normalized() {
        let query = "type=TCP&sort=+Name&period=7D&status=Down&label=a+%3D+b&label=a%3Db";
        assert_eq!(
            OverviewQuery::parse(query).query_string(),
            "status=down&label=a%3Db&type=tcp&sort=name&period=7d"
        );
    }

    #[test]
    fn repeated_parameters_are_limited() {
        let pairs = (0..500).map(|n| format!("label=k{n}&collapsed={n}&group=g"));
        let view = OverviewQuery::parse(&pairs.collect::<Vec<_>>().join("&"));
        assert_eq!(view.labels.len(), LABEL_FILTERS_MAX);
        assert_eq!(view.collapsed.len(), COLLAPSED_MAX);
    }
}
