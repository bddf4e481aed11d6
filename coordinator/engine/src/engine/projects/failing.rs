//! Which channels of a project are failing. [`crate::engine::fleet`] decides when that changes.
//!
//! A channel's open `channel_failing` incident records that it is failing. If that incident ends
//! without a recovery, by a forced resolution or a rename, a *mark* records it instead. A mark is a
//! stored generation whose key has the channel's ID, so it also outlives the incident's archiving.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_common::account::{Accounts, Email};
use vigilmon_common::id::{ChannelId, ProjectId};
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_store::Change;

use super::ProjectState;

/// Only the fleet owner changes this.
#[derive(Default)]
pub(crate) struct FailingChannels {
    /// The channels that have an open incident or a mark.
    pub(crate) reported: BTreeSet<ChannelId>,
    /// The errors of channels that have no incident, because they receive no alerts. The outbox
    /// reports a failure only once, but does so again after a restart.
    pub(crate) withheld: BTreeMap<ChannelId, String>,
    /// Whether a commit may have given alerts to a channel in `withheld`.
    pub(crate) needs_review: bool,
}

impl FailingChannels {
    /// The project's incidents must be loaded.
    pub(super) fn load(project: &ProjectState, generations: &BTreeMap<String, u64>) -> Self {
        let open = project.incidents.open();
        let names: BTreeSet<&str> = open.iter().filter_map(|it| failing_name(it)).collect();
        let directory = project.directory.read();
        let failing = directory.channels().values().filter(|it| {
            names.contains(it.name.as_str()) || generations.contains_key(&mark_key(it.id))
        });
        Self {
            reported: failing.map(|it| it.id).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn put_mark(channel: ChannelId) -> Change {
        Change::PutGeneration(mark_key(channel), 1)
    }

    pub(crate) fn remove_mark(channel: ChannelId) -> Change {
        Change::RemoveGeneration(mark_key(channel))
    }

    /// Drops the channels that were removed or became rotations.
    pub(super) fn retain(&mut self, channels: &BTreeMap<ChannelId, Channel>) {
        let delivers = |id: &ChannelId| channels.get(id).is_some_and(|it| !it.kind.is_rotation());
        self.reported.retain(delivers);
        self.withheld.retain(|id, _| delivers(id));
    }
}

/// The name of the channel that an incident reports as failing.
pub(crate) fn failing_name(incident: &Incident) -> Option<&str> {
    match &incident.subject {
        Subject::System(details) if incident.reason.code == ReasonCode::ChannelFailing => {
            Some(&details.resource)
        }
        Subject::System(_) | Subject::Monitor(_) => None,
    }
}

/// Whether this is an email channel that cannot deliver if its project is untrusted.
pub(crate) fn lacks_member(channel: &Channel, project: ProjectId, accounts: &Accounts) -> bool {
    let ChannelKind::Email { to } = &channel.kind else {
        return false;
    };
    let mut recipients = to.iter().filter_map(|it| Email::parse(it).ok());
    !recipients.any(|it| accounts.role(project, &it).is_some())
}

/// It is neither a project's counter nor a cause, so the cleanup of those leaves it alone.
fn mark_key(channel: ChannelId) -> String {
    format!("failing/{channel}")
}
