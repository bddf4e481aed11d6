//! Filtering, sorting and pagination of long lists.
//!
//! Sorting and counting use the cached statuses, and owners are queried only for the rows on the
//! page. Apart from one pass over all items, the cost of a page is independent of the list's size.

use std::cmp::{Ordering, Reverse};

use serde::Deserialize;
use vigilmon_api::api::contains_folded;
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;

use super::params::{Params, with_query};

pub(crate) const PAGE: usize = 50;
/// Rows on a page of a list with short rows.
pub(crate) const LONG_PAGE: usize = 100;
/// Longer search text is truncated.
const TEXT_MAX: usize = 200;

/// A list's path and the statuses that it can be filtered by, worst first.
pub(crate) struct ListConfig {
    pub(crate) path: &'static str,
    pub(crate) statuses: &'static [&'static str],
}

/// The position in a list that the API layer pages with tokens.
#[derive(Default, Deserialize)]
pub(crate) struct Cursor {
    #[serde(default)]
    after: String,
}

/// The paths of the first and the next page, unless this page is the first or the last.
pub(crate) struct Paging {
    pub(crate) first: Option<&'static str>,
    pub(crate) next: Option<String>,
}

impl Cursor {
    pub(crate) fn token(&self) -> String {
        self.after.clone()
    }

    pub(crate) fn paging(&self, list: &'static str, next_token: &str) -> Paging {
        let encoded: String = url::form_urlencoded::byte_serialize(next_token.as_bytes()).collect();
        Paging {
            first: (!self.after.is_empty()).then_some(list),
            next: (!encoded.is_empty()).then(|| format!("{list}?after={encoded}")),
        }
    }
}

/// The search text, status and page of a list.
pub(crate) struct Filter {
    pub(crate) listed: &'static ListConfig,
    pub(crate) text: String,
    /// An index into the list's statuses.
    pub(crate) status: Option<usize>,
    pub(crate) page: usize,
    /// Further parameters that every link keeps.
    pub(crate) other: Vec<(&'static str, String)>,
}

impl Filter {
    pub(crate) fn of(listed: &'static ListConfig, params: &Params) -> Self {
        let mut words = listed.statuses.iter();
        Self {
            listed,
            text: params.one("q").chars().take(TEXT_MAX).collect(),
            status: words.position(|word| word.eq_ignore_ascii_case(params.one("status"))),
            page: params.page(),
            other: Vec::new(),
        }
    }

    /// Whether any of `texts` matches the search. They are computed only if there is search text.
    pub(crate) fn matches_search<I: Iterator<Item = String>>(&self, texts: impl Fn() -> I) -> bool {
        self.text
            .split_whitespace()
            .all(|word| texts().any(|text| contains_folded(&text, word)))
    }

    /// The link to this list with another status and page.
    fn path(&self, status: Option<usize>, page: usize) -> String {
        with_query(self.listed.path, &self.query(status, page))
    }

    /// The query string of [`Self::path`], without `?`.
    pub(crate) fn query(&self, status: Option<usize>, page: usize) -> String {
        let mut query = url::form_urlencoded::Serializer::new(String::new());
        if !self.text.is_empty() {
            query.append_pair("q", &self.text);
        }
        if let Some(word) = status.and_then(|index| self.listed.statuses.get(index)) {
            query.append_pair("status", word);
        }
        query.extend_pairs(&self.other);
        if page > 1 {
            query.append_pair("page", &page.to_string());
        }
        query.finish()
    }
}

/// An item before filtering and pagination.
pub(crate) struct Candidate {
    pub(crate) id: MonitorId,
    /// The index of the item's status. Lower is worse.
    pub(crate) rank: usize,
    /// Within a status, the latest change sorts first. `None` sorts by name.
    pub(crate) since: Option<Time>,
    /// Whether the item matches the search text.
    pub(crate) is_match: bool,
}

/// The part of a sorted list that one page shows.
#[derive(Clone, Copy)]
pub(crate) struct Window {
    page: usize,
    size: usize,
    total: usize,
}

impl Window {
    /// A page beyond the end becomes the last page.
    pub(crate) fn new(page: usize, size: usize, total: usize) -> Self {
        let page = page.clamp(1, total.div_ceil(size).max(1));
        Self { page, size, total }
    }

    const fn start(self) -> usize {
        (self.page - 1) * self.size
    }

    fn end(self) -> usize {
        (self.page * self.size).min(self.total)
    }

    /// The page's items. `sorted` must have the window's total length.
    pub(crate) fn select<T>(self, sorted: &[T]) -> &[T] {
        &sorted[self.start()..self.end()]
    }

    /// `path` returns the link to a page number.
    pub(crate) fn pager(self, path: impl Fn(usize) -> String) -> Pager {
        Pager {
            total: self.total,
            first: self.start() + 1,
            last: self.end(),
            unit: None,
            previous: (self.page > 1).then(|| path(self.page - 1)),
            next: (self.end() < self.total).then(|| path(self.page + 1)),
        }
    }

    /// Returns the page's items in order, in linear time. `items` must have the window's total length.
    pub(crate) fn sort<T>(self, items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) -> &[T] {
        let (start, end) = (self.start(), self.end());
        if end < items.len() {
            items.select_nth_unstable_by(end, &compare);
        }
        if start > 0 {
            items[..end].select_nth_unstable_by(start, &compare);
        }
        let shown = &mut items[start..end];
        shown.sort_unstable_by(&compare);
        shown
    }
}

/// The position in a list with numbered pages, for the `paging` macro.
pub(crate) struct Pager {
    pub(crate) total: usize,
    /// The numbers of the first and last item of this page, from 1.
    pub(crate) first: usize,
    pub(crate) last: usize,
    /// What the numbers count, if not rows.
    pub(crate) unit: Option<&'static str>,
    pub(crate) previous: Option<String>,
    pub(crate) next: Option<String>,
}

/// The rows of a page, and the size of the list.
pub(crate) struct Selected {
    pub(crate) ids: Vec<MonitorId>,
    /// The number of matches for each status, regardless of the status filter.
    pub(crate) counts: Vec<usize>,
    /// The size of the unfiltered list.
    pub(crate) unfiltered_count: usize,
    pub(crate) window: Window,
}

impl Selected {
    /// Selects the page's items, sorted by worst status, then latest change, then input order.
    pub(crate) fn of(filter: &Filter, all: impl Iterator<Item = Candidate>) -> Self {
        let mut counts = vec![0; filter.listed.statuses.len()];
        let mut unfiltered_count = 0;
        let mut found = Vec::new();
        for (index, one) in all.enumerate() {
            unfiltered_count += 1;
            if !one.is_match {
                continue;
            }
            counts[one.rank] += 1;
            if filter.status.is_none_or(|expected| expected == one.rank) {
                let newest = one.since.map_or(0, Time::as_millis);
                found.push((one.rank, Reverse(newest), index, one.id));
            }
        }
        let window = Window::new(filter.page, PAGE, found.len());
        let shown = window.sort(&mut found, Ord::cmp);
        Self {
            ids: shown.iter().map(|(.., id)| *id).collect(),
            counts,
            unfiltered_count,
            window,
        }
    }
}

pub(crate) struct Chip {
    pub(crate) word: &'static str,
    pub(crate) count: usize,
    pub(crate) path: String,
    pub(crate) is_current: bool,
}

/// The search box, status filters and pager of a list.
pub(crate) struct ListControls {
    pub(crate) path: &'static str,
    pub(crate) text: String,
    pub(crate) status: &'static str,
    pub(crate) all: Chip,
    pub(crate) chips: Vec<Chip>,
    pub(crate) unfiltered_count: usize,
    pub(crate) pager: Pager,
}

impl ListControls {
    pub(crate) fn new(filter: &Filter, selected: &Selected) -> Self {
        let words = filter.listed.statuses;
        let chip = |(index, word): (usize, &&'static str)| Chip {
            word,
            count: selected.counts[index],
            path: filter.path(Some(index), 1),
            is_current: filter.status == Some(index),
        };
        let chips = words.iter().enumerate().map(chip);
        Self {
            path: filter.listed.path,
            text: filter.text.clone(),
            status: filter.status.map_or("", |index| words[index]),
            all: Chip {
                word: "all",
                count: selected.counts.iter().sum(),
                path: filter.path(None, 1),
                is_current: filter.status.is_none(),
            },
            // Hide a status without matches, unless it is selected.
            chips: chips
                .filter(|chip| chip.count > 0 || chip.is_current)
                .collect(),
            unfiltered_count: selected.unfiltered_count,
            pager: selected
                .window
                .pager(|page| filter.path(filter.status, page)),
        }
    }
}

/// The noun for a heading, prefixed with "matching" during a search.
pub(crate) fn listed(noun: &str, controls: &ListControls) -> String {
    match controls.text.as_str() {
        "" => noun.to_owned(),
        _ => format!("matching {noun}"),
    }
}

/// `The monitor is`, `All monitors are`, `1 of 3 monitors is`.
pub(crate) fn count_phrase(count: usize, total: usize, noun: &str) -> String {
    match total {
        1 => format!("The {noun} is"),
        _ if count == total => format!("All {noun}s are"),
        _ if count == 1 => format!("1 of {total} {noun}s is"),
        _ => format!("{count} of {total} {noun}s are"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LISTED: ListConfig = ListConfig {
        path: "/",
        statuses: &["down", "up"],
    };

    fn parse_filter(q: &str, status: &str, page: &str) -> Filter {
        let query = format!("q={q}&status={status}&page={page}");
        Filter::of(&LISTED, &Params::parse(&query))
    }

    #[test]
    fn filter_links_keep_the_other_parameters() {
        let filter = parse_filter("+a%26b+", "down", "3");
        assert_eq!(
            filter.path(filter.status, 4),
            "/?q=a%26b&status=down&page=4"
        );
        assert_eq!(filter.path(None, 1), "/?q=a%26b");
        let nonsense = parse_filter("", "sideways", "-1");
        assert_eq!(nonsense.path(nonsense.status, nonsense.page), "/");
    }

    #[test]
    fn the_pages_together_are_the_sorted_list() {
        let shuffled: Vec<usize> = (0..101).map(|n| n * 37 % 101).collect();
        let page = |page| {
            let mut items = shuffled.clone();
            let window = Window::new(page, 20, items.len());
            window.sort(&mut items, Ord::cmp).to_vec()
        };
        assert!((1..=6).flat_map(page).eq(0..101));
        assert_eq!(page(usize::MAX), [100]);
        assert!(Window::new(3, 20, 0).sort(&mut [0; 0], Ord::cmp).is_empty());
    }

    #[test]
    fn rows_sort_by_worst_status_then_latest_change() {
        let id = |n: usize| MonitorId::from_bytes([u8::try_from(n).unwrap(); 16]);
        let candidates = || {
            (0..120).map(|n| Candidate {
                id: id(n),
                rank: usize::from(n % 60 != 7),
                since: (n % 60 == 7).then(|| Time::from_millis(i64::try_from(n).unwrap())),
                is_match: true,
            })
        };
        let first = Selected::of(&parse_filter("", "", ""), candidates());
        assert_eq!(first.ids[..4], [id(67), id(7), id(0), id(1)]);
        assert_eq!((first.ids.len(), first.counts), (PAGE, vec![2, 118]));
        let last = Selected::of(&parse_filter("", "", "9"), candidates());
        assert_eq!((last.window.page, last.ids.len()), (3, 20));
        assert_eq!(last.ids[19], id(119));
        let down = Selected::of(&parse_filter("", "down", ""), candidates());
        assert_eq!((down.window.total, down.unfiltered_count), (2, 120));
    }
}
