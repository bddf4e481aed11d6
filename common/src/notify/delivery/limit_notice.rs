//! The notice that a recipient receives when the project's daily email limit first blocks a notification.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use crate::notify::message::{Fact, Marker, Message};

const DAY: Duration = Duration::from_hours(24);

/// The recipients who have received the notice on the current UTC day. It is not stored, so a restart
/// can repeat a notice.
#[derive(Debug, Default)]
pub struct Notified {
    day: Time,
    recipients: BTreeSet<(ProjectId, String)>,
}

impl Notified {
    /// Records a notice that is about to be sent. Returns `false` if it would be the second of the day.
    pub fn claim(&mut self, project: ProjectId, recipient: &str, now: Time) -> bool {
        if self.day != now.floor(DAY) {
            self.day = now.floor(DAY);
            self.recipients.clear();
        }
        self.recipients.insert((project, recipient.to_owned()))
    }

    /// Reverts [`Self::claim`], so that the next blocked notification retries the notice.
    pub fn release(&mut self, project: ProjectId, recipient: String) {
        self.recipients.remove(&(project, recipient));
    }
}

/// The notice that replaces a blocked notification.
#[must_use]
pub fn message(blocked: Message, reason: &str, now: Time) -> Message {
    let facts = [
        ("Not sent", blocked.title),
        ("Reason", reason.to_owned()),
        ("Limit resets", (now.floor(DAY) + DAY).to_string()),
    ];
    Message {
        marker: Marker::Yellow,
        title: "Daily email limit reached: alerts may not be sent until 00:00 UTC".to_owned(),
        facts: facts.map(|(label, value)| Fact { label, value }).into(),
        ..blocked
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recipient_gets_one_notice_per_project_and_day() {
        let (mut notified, project, now) = (Notified::default(), ProjectId::DEFAULT, Time::EPOCH);
        assert!(notified.claim(project, "a", now));
        assert!(!notified.claim(project, "a", now + DAY / 2));
        assert!(notified.claim(project, "b", now));
        assert!(notified.claim(ProjectId::from_bytes([1; 16]), "a", now));
        notified.release(project, "a".to_owned());
        assert!(notified.claim(project, "a", now));
        assert!(notified.claim(project, "a", now + DAY));
    }
}
