//! The language-independent data that a status page shows.

use std::sync::Arc;

use vigilmon_api::api::access::status_page::{PublicPage, StatusPageAccess};
use vigilmon_common::id::MonitorId;
use vigilmon_common::maintenance::PublicWindow;
use vigilmon_common::status_page::notice::{ImpactPeriod, PageDetails};
use vigilmon_common::status_page::response_times::ResponseTimes;
use vigilmon_common::status_page::{EntryStatus, PublicStatus};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{DAY, Daily};

/// The number of days shown, including today.
pub(super) const DAYS: u32 = 90;
/// Days for which a maintenance window stays in the feed after its end.
const COMPLETED_DAYS: u32 = 30;

pub(super) struct View {
    pub(super) now: Time,
    pub(super) details: Arc<PageDetails>,
    /// The combined status of the active entries, if there are any, for the headline. It includes
    /// impacts only if an entry is down.
    pub(super) headline: Option<PublicStatus>,
    /// The overall status, which also reflects an open notice.
    pub(super) status: PublicStatus,
    pub(super) entries: Vec<Entry>,
    /// The maintenance windows that are in progress or upcoming.
    pub(super) windows: Vec<PublicWindow>,
    pub(super) completed_windows: Vec<PublicWindow>,
}

pub(super) struct Entry {
    pub(super) watched: MonitorId,
    pub(super) group: String,
    pub(super) name: String,
    /// The name for use outside its group: prefixed with the group if another entry has the same name.
    pub(super) label: String,
    pub(super) status: EntryStatus,
    pub(super) daily: Daily,
    pub(super) response_times: ResponseTimes,
    pub(super) impacts: Vec<ImpactPeriod>,
}

impl View {
    pub(super) fn of(
        one: &PublicPage,
        statuses: &[Option<EntryStatus>],
        windows: Vec<PublicWindow>,
        access: &StatusPageAccess,
    ) -> Self {
        let details = access.details(one);
        let impacts = details.impact_periods(&one.posts, access.clock().now());
        let entries = one.page.entries.iter().zip(statuses);
        let entries = entries.zip(access.daily(one, DAYS));
        let entries = entries.zip(access.response_times(one));
        // Omit monitors and heartbeats that were just deleted.
        let entries = entries.filter_map(|(((entry, status), daily), response_times)| {
            Some(Entry {
                watched: entry.watched,
                group: entry.group.clone(),
                name: entry.name.clone(),
                label: one.page.label(entry),
                status: (*status)?,
                daily: daily?,
                response_times,
                impacts: impacts.get(&entry.watched).cloned().unwrap_or_default(),
            })
        });
        let mut entries: Vec<Entry> = entries.collect();
        let active = |entries: &[Entry]| {
            Vec::from_iter(entries.iter().filter_map(|one| one.status.measured()))
        };
        let measured = active(&entries);
        let affected = details.affected(&one.posts);
        for entry in &mut entries {
            entry.status = affected.status(entry.watched, entry.status);
        }
        let shown = active(&entries);
        let headline = match shown.contains(&PublicStatus::Down) {
            true => &shown,
            false => &measured,
        };
        Self {
            now: access.clock().now(),
            headline: (!headline.is_empty()).then(|| PublicStatus::of_all(headline, false)),
            status: PublicStatus::of_all(&shown, details.has_open_notice(&one.posts)),
            details,
            entries,
            windows,
            completed_windows: access.completed_windows(one, DAY * COMPLETED_DAYS),
        }
    }

    /// Groups the entries, in the order of each group's first appearance.
    pub(super) fn groups(&self) -> Vec<(&str, Vec<&Entry>)> {
        let mut groups: Vec<(&str, Vec<&Entry>)> = Vec::new();
        for entry in &self.entries {
            match groups.iter_mut().find(|(name, _)| *name == entry.group) {
                Some((_, entries)) => entries.push(entry),
                None => groups.push((entry.group.as_str(), vec![entry])),
            }
        }
        groups
    }
}
