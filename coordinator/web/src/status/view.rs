//! The language-independent data that a status page shows.

use std::sync::Arc;

use vigilmon_api::api::access::status_page::{PublicPage, StatusPageAccess};
use vigilmon_api::texts::Texts;
use vigilmon_common::id::MonitorId;
use vigilmon_common::maintenance::PublicWindow;
use vigilmon_common::status_page::notice::{ImpactPeriod, PageDetails};
use vigilmon_common::status_page::response_times::ResponseTimes;
use vigilmon_common::status_page::{EntryStatus, PublicStatus};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{ComponentUptime, DAY};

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
    /// See [`vigilmon_common::status_page::Component`].
    pub(super) keys: Vec<MonitorId>,
    pub(super) is_combined: bool,
    pub(super) group: String,
    pub(super) name: String,
    /// The name for use outside its group: prefixed with the group if another entry has the same name.
    pub(super) label: String,
    pub(super) status: EntryStatus,
    /// The statuses of its active members.
    pub(super) active: Vec<PublicStatus>,
    pub(super) uptime: ComponentUptime,
    pub(super) response_times: ResponseTimes,
    pub(super) impacts: Vec<ImpactPeriod>,
}

impl Entry {
    /// Only the text distinguishes a partial outage, because scripts look for the status `down`.
    pub(super) fn status_text(&self, texts: &'static Texts) -> &'static str {
        match PublicStatus::of_all(&self.active, false) {
            PublicStatus::Partial => texts.status(PublicStatus::Partial),
            _ => texts.entry_status(&self.status),
        }
    }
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
        let (affected, mut response_times) =
            (details.affected(&one.posts), access.response_times(one));
        let components = one
            .page
            .components()
            .into_iter()
            .zip(access.uptime(one, DAYS));
        // Omit monitors and heartbeats that were just deleted.
        let entries = components.filter_map(|(component, uptime)| {
            let members = component.statuses(statuses, &affected);
            Some(Entry {
                is_combined: component.is_combined(),
                group: component.first.group.clone(),
                name: component.first.name.clone(),
                label: one.page.label(component.first),
                status: EntryStatus::combined(&members)?,
                active: members.iter().filter_map(EntryStatus::measured).collect(),
                uptime: uptime?,
                response_times: match component.places[..] {
                    [only] => std::mem::take(&mut response_times[only]),
                    _ => ResponseTimes::default(),
                },
                impacts: component
                    .keys
                    .iter()
                    .filter_map(|it| impacts.get(it))
                    .flatten()
                    .cloned()
                    .collect(),
                keys: component.keys,
            })
        });
        let entries: Vec<Entry> = entries.collect();
        let measured = Vec::from_iter(statuses.iter().flatten().filter_map(EntryStatus::measured));
        let shown = Vec::from_iter(entries.iter().flat_map(|it| &it.active).copied());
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
