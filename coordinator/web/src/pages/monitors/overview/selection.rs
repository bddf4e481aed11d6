//! Filters, sorts and groups all monitors from cached data, and picks the rows of one page.
//!
//! The cost is linear in the number of monitors: only the rows and groups of the page are sorted.

use std::cmp::{Ordering, Reverse};
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use vigilmon_api::api::{CatalogEntry, Viewer, alphabetical};
use vigilmon_common::decide::{Readings, StatusSummary};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::Severity;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Percent, UPTIME_PERIODS};

use super::causes::Causes;
use super::order::{Sort, SortKey};
use super::query::{OverviewQuery, label};
use super::{Counts, FAILING, HEALTHY, rank};
use crate::pages::components::list::{PAGE, Selected, Window};
use crate::pages::components::system_incidents::outages_without_quorum;

/// The groups of a page share its rows, so each of them can show at least two.
const GROUPS_PER_PAGE: usize = 20;
/// The maximum number of dependents directly below their root cause, so that other outages stay on
/// the page.
const NESTED_MAX: usize = 10;

/// The rows of a page.
pub(super) struct Selection {
    pub(super) selected: Selected,
    /// Empty unless the view is grouped.
    pub(super) groups: Vec<SelectedGroup>,
    pub(super) causes: Causes,
    /// The matching monitors that are failing, and that an outage without a quorum lists.
    pub(super) outages: HashSet<MonitorId>,
}

pub(super) struct SelectedGroup {
    /// `None` for the monitors without the label.
    pub(super) value: Option<String>,
    /// All of its matching monitors, including those that are not on the page.
    pub(super) counts: Counts,
    pub(super) ids: Vec<MonitorId>,
}

/// A monitor's sort value. Smaller values need more attention.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Value {
    /// The rank, the severity and the time of the last change. Up and paused monitors differ only in rank.
    State(usize, Reverse<Severity>, Reverse<Option<Time>>),
    Uptime(Percent),
    ResponseTime(Reverse<Duration>),
    Expiry(Time),
}

struct Entry<'a> {
    listed: &'a CatalogEntry,
    /// The position in the order of names. A nested entry has the position of its root cause.
    position: usize,
    /// The own position of an entry that is sorted with its root cause.
    nested: Option<usize>,
    summary: StatusSummary,
    value: Option<Value>,
}

impl Entry<'_> {
    fn compare(&self, other: &Self, sort: Sort) -> Ordering {
        sort.compare((self.value, self.position), (other.value, other.position))
            .then(self.nested.cmp(&other.nested))
    }
}

/// Selects the page of a view. The caller must not hold the directory lock.
pub(super) fn select(ctx: &Viewer, query: &OverviewQuery) -> Selection {
    let catalog = ctx.resources().catalog();
    let mut entries = Vec::with_capacity(catalog.monitors.len());
    let statuses = catalog.statuses(ctx.statuses());
    // A copy, so that a search does not block the shard owners.
    let status_notes = ctx.status_notes().read().clone();
    for (position, (listed, status)) in catalog.monitors.iter().zip(statuses).enumerate() {
        entries.extend(status.map(|summary| {
            Entry {
                listed,
                position,
                nested: None,
                summary: status_notes
                    .get(&listed.id)
                    .map_or(summary, |it| it.apply_to(summary)),
                value: None,
            }
        }));
    }
    let unfiltered_count = entries.len();
    if query.is_filtered() {
        entries.retain(|entry| {
            query.matches(&entry.listed.monitor, status_notes.get(&entry.listed.id))
        });
    }
    let mut counts = Counts::default();
    let (reported, mut outages) = (outages_without_quorum(ctx), HashSet::new());
    for entry in &entries {
        let rank = rank(&entry.summary);
        counts[rank] += 1;
        if rank == FAILING && reported.contains(entry.listed.monitor.spec.name.as_str()) {
            outages.insert(entry.listed.id);
        }
    }
    if let Some(status) = query.status {
        entries.retain(|entry| rank(&entry.summary) == status);
    }
    set_sort_values(ctx, query, &mut entries);
    let causes = Causes::find(ctx);
    if query.sort == Sort::default() && !causes.affected.is_empty() {
        nest(&mut entries, &causes, query.group.as_deref());
    }
    let (window, ids, groups) = match &query.group {
        Some(key) => {
            let (window, groups) = grouped(&entries, key, query);
            let ids = groups.iter().flat_map(|group| group.ids.iter().copied());
            (window, ids.collect::<Vec<_>>(), groups)
        }
        None => {
            let window = Window::new(query.page, PAGE, entries.len());
            let shown = window.sort(&mut entries, |a, b| a.compare(b, query.sort));
            let ids = shown.iter().map(|entry| entry.listed.id);
            (window, ids.collect(), Vec::new())
        }
    };
    let selected = Selected {
        ids,
        counts: counts.to_vec(),
        unfiltered_count,
        window,
    };
    Selection {
        selected,
        groups,
        causes,
        outages,
    }
}

fn set_sort_values(ctx: &Viewer, query: &OverviewQuery, entries: &mut [Entry<'_>]) {
    let from_readings = |entries: &mut [Entry<'_>], value: fn(&Readings) -> Option<Value>| {
        let readings = ctx.readings().read();
        for entry in entries {
            entry.value = readings.get(&entry.listed.id).and_then(value);
        }
    };
    match query.sort.key {
        SortKey::Name => {}
        SortKey::State => {
            for entry in entries {
                let rank = rank(&entry.summary);
                let since = (rank < HEALTHY).then_some(entry.summary.since);
                let severity = since.map_or(Severity::Info, |_| entry.listed.severity);
                entry.value = Some(Value::State(rank, Reverse(severity), Reverse(since)));
            }
        }
        SortKey::Uptime => {
            let monitors = entries.iter().map(|entry| entry.listed);
            let monitors: Vec<_> = monitors.map(|one| (one.id, one.created_at)).collect();
            let uptimes = ctx.recent_uptime(&monitors, UPTIME_PERIODS[query.period].1);
            for (entry, uptime) in entries.iter_mut().zip(uptimes) {
                entry.value = uptime.uptime().map(Value::Uptime);
            }
        }
        SortKey::ResponseTime => from_readings(entries, |readings| {
            readings.response_time.map(Reverse).map(Value::ResponseTime)
        }),
        SortKey::Certificate => {
            from_readings(entries, |readings| readings.expires_at().map(Value::Expiry))
        }
    }
}

/// Sorts failing dependents below their root cause, if it is listed in the same group. Those beyond
/// [`NESTED_MAX`] come last in their state and severity.
fn nest(entries: &mut [Entry<'_>], causes: &Causes, group_key: Option<&str>) {
    inherit_severity(entries, causes);
    let mut roots = HashMap::new();
    for entry in entries.iter() {
        if causes.affected.contains_key(&entry.listed.id) {
            roots.insert(
                entry.listed.id,
                (entry.listed, entry.value, entry.position, 0),
            );
        }
    }
    for entry in entries {
        let cause = causes.by_dependent.get(&entry.listed.id);
        let Some((root, value, position, count)) = cause.and_then(|id| roots.get_mut(id)) else {
            continue;
        };
        let (own, of_root) = (&entry.listed.monitor.spec.labels, &root.monitor.spec.labels);
        if group_key.is_some_and(|key| label(own, key) != label(of_root, key)) {
            continue;
        }
        *count += 1;
        let severity = Reverse(entry.listed.severity);
        entry.value = match *count <= NESTED_MAX {
            true => *value,
            false => Some(Value::State(rank(&entry.summary), severity, Reverse(None))),
        };
        entry.nested = Some(entry.position);
        entry.position = *position;
    }
}

/// Sorts a root cause by the highest severity among its failing dependents, which follow it.
fn inherit_severity(entries: &mut [Entry<'_>], causes: &Causes) {
    let mut highest: HashMap<MonitorId, Severity> = HashMap::new();
    for entry in entries.iter() {
        if let Some(root) = causes.by_dependent.get(&entry.listed.id) {
            let severity = highest.entry(*root).or_insert(Severity::Info);
            *severity = (*severity).max(entry.listed.severity);
        }
    }
    for entry in entries {
        if let Some(Value::State(0, Reverse(own), _)) = &mut entry.value
            && let Some(inherited) = highest.get(&entry.listed.id)
        {
            *own = (*own).max(*inherited);
        }
    }
}

/// The index of the worst state that occurs.
pub(super) fn worst(counts: &Counts) -> usize {
    counts.iter().position(|count| *count > 0).unwrap_or(0)
}

/// Selects a page of groups: the worst first, then by value, and the monitors without the label last.
fn grouped(
    entries: &[Entry<'_>],
    key: &str,
    query: &OverviewQuery,
) -> (Window, Vec<SelectedGroup>) {
    let mut groups: Vec<(Option<&str>, Counts)> = Vec::new();
    let mut index_of_value = HashMap::new();
    let mut group_of_entry = Vec::with_capacity(entries.len());
    for entry in entries {
        let value = label(&entry.listed.monitor.spec.labels, key);
        let index = *index_of_value.entry(value).or_insert_with(|| {
            groups.push((value, Counts::default()));
            groups.len() - 1
        });
        groups[index].1[rank(&entry.summary)] += 1;
        group_of_entry.push(index);
    }

    let window = Window::new(query.page, GROUPS_PER_PAGE, groups.len());
    let mut order: Vec<usize> = (0..groups.len()).collect();
    let shown = window.sort(&mut order, |&a, &b| match (&groups[a], &groups[b]) {
        ((Some(a), counts_a), (Some(b), counts_b)) => {
            (worst(counts_a).cmp(&worst(counts_b))).then_with(|| alphabetical(a, b))
        }
        ((a, _), (b, _)) => a.is_none().cmp(&b.is_none()),
    });

    let mut members: Vec<Vec<&Entry<'_>>> = vec![Vec::new(); shown.len()];
    for (entry, group) in entries.iter().zip(group_of_entry) {
        if let Some(place) = shown.iter().position(|index| *index == group) {
            members[place].push(entry);
        }
    }
    let sizes: Vec<usize> = members.iter().map(Vec::len).collect();
    let mut selected = Vec::new();
    for ((&index, mut members), rows) in shown.iter().zip(members).zip(share(PAGE, &sizes)) {
        let first = Window::new(1, rows.max(1), members.len());
        let first = first.sort(&mut members, |a, b| a.compare(b, query.sort));
        let (value, counts) = groups[index];
        selected.push(SelectedGroup {
            value: value.map(str::to_owned),
            counts,
            ids: first.iter().map(|entry| entry.listed.id).collect(),
        });
    }
    (window, selected)
}

/// Distributes rows evenly among groups of these sizes. Small groups leave their rest to large ones.
fn share(rows: usize, sizes: &[usize]) -> Vec<usize> {
    let rounds = (0..rows).flat_map(|round| (0..sizes.len()).filter(move |&n| sizes[n] > round));
    let mut shares = vec![0; sizes.len()];
    for group in rounds.take(rows) {
        shares[group] += 1;
    }
    shares
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vigilmon_common::decide::Status;
    use vigilmon_common::monitor::{HttpDraft, Monitor, MonitorDraft, ValidationContext};

    use super::*;

    fn listed(number: u8) -> CatalogEntry {
        let http = HttpDraft {
            url: Some("https://example.com".to_owned()),
            ..HttpDraft::default()
        };
        let draft = MonitorDraft {
            name: Some(format!("m{number}")),
            kind: Some(http.into()),
            regions: Some(vec!["us-east".to_owned()]),
            ..MonitorDraft::default()
        };
        let (id, created_at) = (MonitorId::from_bytes([number; 16]), Time::from_secs(0));
        let spec = draft.check(&ValidationContext::default()).unwrap();
        CatalogEntry {
            id,
            created_at,
            severity: spec.severity,
            monitor: Arc::new((&Monitor::new(id, spec, created_at)).into()),
        }
    }

    #[test]
    fn surplus_dependents_do_not_hide_an_unrelated_outage() {
        // 0 to 11 depend on 12, and 13 is unrelated.
        let catalog: Vec<CatalogEntry> = (0..14).map(listed).collect();
        let mut entries = Vec::new();
        for (position, listed) in catalog.iter().enumerate() {
            let since = listed.created_at;
            // The root cause sorts with its critical dependents.
            let severity = match position {
                12 => Severity::Info,
                _ => Severity::Critical,
            };
            entries.push(Entry {
                listed,
                position,
                nested: None,
                summary: StatusSummary {
                    status: Status::Down,
                    since,
                    failing: true,
                    muted_since: None,
                },
                value: Some(Value::State(0, Reverse(severity), Reverse(Some(since)))),
            });
        }
        let root = catalog[12].id;
        let causes = Causes {
            by_dependent: catalog[..12].iter().map(|it| (it.id, root)).collect(),
            affected: [(root, 12)].into(),
        };
        nest(&mut entries, &causes, None);
        entries.sort_by(|a, b| a.compare(b, Sort::default()));
        let order: Vec<u8> = entries
            .iter()
            .map(|it| it.listed.id.as_bytes()[0])
            .collect();
        assert_eq!(order, [12, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 13, 10, 11]);
    }

    #[test]
    fn groups_share_the_rows_of_a_page() {
        assert_eq!(share(50, &[1, 40, 9]), [1, 40, 9]);
        assert_eq!(share(50, &[5000, 3, 4997]), [24, 3, 23]);
        assert_eq!(share(50, &[10_000]), [50]);
        assert!(share(50, &[]).is_empty());
    }
}
