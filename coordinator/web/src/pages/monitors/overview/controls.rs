//! The overview's drop-down menus for filters, grouping, order and uptime period.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_api::api::{Catalog, Resources};
use vigilmon_common::name::Region;
use vigilmon_common::uptime::UPTIME_PERIODS;

use super::order::Sort;
use super::query::{LABEL_FILTERS_MAX, LabelFilter, OverviewQuery};
use super::rows::shortened;
use crate::pages::components::uptime;

/// The most regions that a menu offers. The URL accepts any region.
const REGIONS_MAX: usize = 50;
/// The total size of the label values in one menu, in bytes. Keys are offered in any case.
const VALUE_BYTES_MAX: usize = 1200;
/// The longest option title, in bytes.
const TITLE_MAX: usize = 60;

pub(super) struct Controls {
    pub(super) filters: Vec<Menu>,
    pub(super) display: Vec<Menu>,
}

/// A `select` element.
pub(super) struct Menu {
    pub(super) id: String,
    pub(super) name: &'static str,
    pub(super) label: &'static str,
    pub(super) choices: Vec<Choice>,
    pub(super) value: String,
    /// The value that is omitted from the URL.
    pub(super) default: String,
    /// The link that removes the filter, if it is set.
    pub(super) remove: Option<String>,
}

pub(super) struct Choice {
    pub(super) value: String,
    pub(super) title: String,
}

impl Choice {
    fn new(value: &str, title: &str) -> Self {
        Self {
            value: value.to_owned(),
            title: shortened(title, TITLE_MAX),
        }
    }

    fn label(filter: &LabelFilter) -> Self {
        let title = match filter {
            LabelFilter::Equals(..) => filter.parameter(),
            LabelFilter::Present(key) => format!("With {key}"),
            LabelFilter::Absent(key) => format!("Without {key}"),
        };
        Self::new(&filter.parameter(), &title)
    }
}

impl Menu {
    fn new(name: &'static str, label: &'static str, choices: Vec<Choice>) -> Self {
        Self {
            id: name.to_owned(),
            name,
            label,
            choices,
            value: String::new(),
            default: String::new(),
            remove: None,
        }
    }

    /// Selects a choice, and adds it if the menu lacks it, so that submitting the form keeps it.
    fn selecting(mut self, selected: Option<Choice>) -> Self {
        if let Some(selected) = selected {
            self.value.clone_from(&selected.value);
            if self.choices.iter().all(|one| one.value != selected.value) {
                self.choices.push(selected);
            }
        }
        self
    }

    fn removable(mut self, query: &OverviewQuery, remove: impl FnOnce(&mut OverviewQuery)) -> Self {
        self.remove = (!self.value.is_empty()).then(|| query.link_with(remove));
        self
    }
}

/// The label menus for the labels in use.
struct LabelMenus<'a> {
    labels: &'a BTreeMap<String, BTreeSet<String>>,
}

impl LabelMenus<'_> {
    /// The choices for one key. Its values are included if all of them fit into `budget`.
    fn label_choices(&self, key: &str, budget: &mut usize) -> Vec<Choice> {
        let mut filters = vec![LabelFilter::Present(key.to_owned())];
        if let Some(values) = self.labels.get(key) {
            let size: usize = values.iter().map(|value| key.len() + value.len()).sum();
            if values.len() <= Catalog::VALUES_MAX && size <= *budget {
                *budget -= size;
                let equals = |value: &String| LabelFilter::Equals(key.to_owned(), value.clone());
                filters.extend(values.iter().map(equals));
            }
        }
        filters.iter().map(Choice::label).collect()
    }

    /// A menu for each label filter, and one that adds a filter.
    fn label_menus(&self, query: &OverviewQuery) -> Vec<Menu> {
        let menu = |index: usize, choices| Menu {
            id: format!("label-{index}"),
            ..Menu::new("label", "Filter by label", choices)
        };
        let mut menus = Vec::new();
        let mut budget = VALUE_BYTES_MAX;
        for (index, filter) in query.labels.iter().enumerate() {
            let key = filter.key();
            let mut choices = vec![Choice::new("", "All labels")];
            choices.extend(self.label_choices(key, &mut budget));
            choices.push(Choice::label(&LabelFilter::Absent(key.to_owned())));
            let menu = menu(index, choices).selecting(Some(Choice::label(filter)));
            menus.push(menu.removable(query, |view| view.labels.retain(|one| one != filter)));
        }
        let is_unused = |key: &&str| query.labels.iter().all(|filter| filter.key() != *key);
        let unused: Vec<&str> = self
            .labels
            .keys()
            .map(String::as_str)
            .filter(is_unused)
            .collect();
        if !unused.is_empty() && menus.len() < LABEL_FILTERS_MAX {
            let title = match menus.is_empty() {
                true => "All labels",
                false => "Add label",
            };
            let mut choices = vec![Choice::new("", title)];
            let mut budget = VALUE_BYTES_MAX;
            for key in unused {
                choices.extend(self.label_choices(key, &mut budget));
            }
            menus.push(menu(menus.len(), choices));
        }
        menus
    }
}

/// A menu whose first choice selects nothing. It is omitted if it is unset and has fewer than
/// `useful` other choices.
fn optional(menu: Menu, none: &str, selected: Option<Choice>, useful: usize) -> Option<Menu> {
    let is_offered = selected.is_some() || menu.choices.len() >= useful;
    let mut menu = menu.selecting(selected);
    menu.choices.insert(0, Choice::new("", none));
    is_offered.then_some(menu)
}

impl Controls {
    pub(super) fn new(directory: &Resources<'_>, query: &OverviewQuery) -> Self {
        let in_use = directory.catalog();
        let labels = &in_use.labels;
        let mut filters = LabelMenus { labels }.label_menus(query);

        let kind = |kind: &str| Choice::new(kind, &kind.to_uppercase());
        let kinds = in_use.kinds.iter().copied().map(kind).collect();
        let kinds = Menu::new("type", "Filter by type", kinds);
        let kinds = optional(kinds, "All types", query.kind.as_deref().map(kind), 2);
        filters.extend(kinds.map(|menu| menu.removable(query, |view| view.kind = None)));

        let region = |id: &str| match Region::parse(id) {
            Ok(region) => Choice::new(id, &directory.display_name(&region)),
            Err(_) => Choice::new(id, id),
        };
        let ids = directory.usable_region_ids();
        let regions = ids.iter().take(REGIONS_MAX).map(Region::as_str).map(region);
        let regions = Menu::new("region", "Filter by region", regions.collect());
        let selected = query.region.as_deref().map(region);
        let regions = optional(regions, "All regions", selected, 2);
        filters.extend(regions.map(|menu| menu.removable(query, |view| view.region = None)));

        let group = |key: &str| Choice::new(key, &format!("Group by {key}"));
        let groups = labels.keys().map(String::as_str).map(group).collect();
        let groups = Menu::new("group", "Group by label", groups);
        let groups = optional(groups, "No groups", query.group.as_deref().map(group), 1);

        let sort = |sort: Sort| Choice::new(&sort.parameter(), sort.title());
        let sorts = Menu {
            default: Sort::default().parameter(),
            ..Menu::new("sort", "Sort by", Sort::all().map(sort).collect())
        };
        let period = |index: usize| {
            let title = format!("Uptime: {}", uptime::PERIOD_LABELS[index]);
            Choice::new(UPTIME_PERIODS[index].0, &title)
        };
        let periods = (0..UPTIME_PERIODS.len()).map(period).collect();
        let periods = Menu {
            default: period(uptime::DEFAULT_PERIOD).value,
            ..Menu::new("period", "Uptime period", periods)
        };
        let always = [
            sorts.selecting(Some(sort(query.sort))),
            periods.selecting(Some(period(query.period))),
        ];
        Self {
            filters,
            display: groups.into_iter().chain(always).collect(),
        }
    }
}
