//! What a status page shows, in no language yet.

use vigilmon_common::id::MonitorId;
use vigilmon_common::status_page::{PublicStatus, open_notice};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::Daily;

use crate::api::access::status_page::{PublicPage, Standing, StatusPageAccess};

/// Days that a page looks back, today among them.
pub(super) const DAYS: u32 = 90;

pub(super) struct View {
    /// As of when.
    pub(super) now: Time,
    /// How its entries stand together.
    pub(super) measured: PublicStatus,
    /// The same with an open notice taken into account.
    pub(super) status: PublicStatus,
    pub(super) entries: Vec<Entry>,
}

pub(super) struct Entry {
    pub(super) watched: MonitorId,
    pub(super) group: String,
    pub(super) name: String,
    /// The name for use outside its group: prefixed with the group if another entry has the same name.
    pub(super) label: String,
    pub(super) standing: Standing,
    pub(super) daily: Daily,
}

impl View {
    pub(super) fn of(
        one: &PublicPage,
        standing: &[Option<Standing>],
        access: &StatusPageAccess,
    ) -> Self {
        let entries = one.page.entries.iter().zip(standing);
        let entries = entries.zip(access.daily(one, DAYS));
        // What was removed a moment ago is left out.
        let entries = entries.filter_map(|((entry, standing), daily)| {
            Some(Entry {
                watched: entry.watched,
                group: entry.group.clone(),
                name: entry.name.clone(),
                label: match one.page.is_ambiguous(entry) && !entry.group.is_empty() {
                    true => format!("{} / {}", entry.group, entry.name),
                    false => entry.name.clone(),
                },
                standing: (*standing)?,
                daily: daily?,
            })
        });
        let entries: Vec<Entry> = entries.collect();
        let all: Vec<PublicStatus> = entries.iter().map(|one| one.standing.status).collect();
        Self {
            now: access.clock().now(),
            measured: PublicStatus::of_all(&all, false),
            status: PublicStatus::of_all(&all, open_notice(&one.posts).is_some()),
            entries,
        }
    }
}
