//! The maintenance windows that the subscribers of a status page are notified of.

use vigilmon_model::time::Time;

use super::{MaintenanceLog, Target};
use crate::silence::Schedule;
use crate::status_page::mailing::Announcement;

impl MaintenanceLog {
    /// The windows that have not ended and apply to one of the entries, however far ahead they are.
    /// Each comes with the time at which it was scheduled.
    #[must_use]
    pub fn announcements(&self, entries: &[Target<'_>], now: Time) -> Vec<(Time, Announcement)> {
        let revisions = self.revisions.values();
        let current = revisions.filter(|it| it.window.ended_at.is_none() && it.end() > now);
        let announcements = current.filter_map(|revision| {
            let matching = entries.iter().filter(|it| revision.matches(it.identity));
            let affected: Vec<_> = matching.map(|it| it.id).collect();
            if affected.is_empty() {
                return None;
            }
            let silence = &revision.window;
            let mut window = silence.windows_after(now).next()?;
            window.starts_at = window.starts_at.max(silence.created_at);
            let announcement = Announcement {
                id: silence.id,
                text: silence.announcement.clone(),
                window,
                recurrence: match &silence.schedule {
                    Schedule::Once(_) => String::new(),
                    recurring @ Schedule::Repeated { .. } => recurring.to_string(),
                },
                affected,
            };
            Some((silence.created_at, announcement))
        });
        announcements.collect()
    }
}
