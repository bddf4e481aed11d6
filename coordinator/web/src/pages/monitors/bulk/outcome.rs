//! The result of a bulk action, which the redirect passes to the overview in its URL.
//!
//! The URL holds only the action and numbers, so a crafted link cannot put text on the page.

use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1;

use super::{Action, SELECTED_MAX};
use crate::pages::components::params::Params;
use crate::pages::monitors::overview::OverviewQuery;

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) changed: usize,
    /// How many of the changed monitors no longer notify any channel.
    pub(super) unrouted: usize,
    /// The API's advice for each monitor. It is shown before the redirect.
    pub(super) steps: Vec<v1::ConfigStep>,
}

/// The text of an [`Outcome`].
pub(crate) struct Notice {
    pub(crate) text: String,
    pub(crate) unrouted: usize,
    /// Whether the action was one change, which can be undone as a whole.
    pub(crate) can_undo: bool,
}

impl Outcome {
    /// The path of the overview that shows this outcome.
    pub(super) fn link(&self, action: Action, query: &OverviewQuery) -> String {
        let path = query.link("/");
        let separator = if path.contains('?') { '&' } else { '?' };
        let link = format!(
            "{path}{separator}done={}&changed={}",
            action.as_str(),
            self.changed
        );
        match self.unrouted {
            0 => link,
            count => format!("{link}&unrouted={count}"),
        }
    }

    pub(super) fn notice(&self, action: Action) -> Option<Notice> {
        let verb = match action {
            Action::Edit => "Edited",
            Action::Pause => "Paused",
            Action::Resume => "Resumed",
            Action::Silence => "Silenced",
            Action::Label => "Updated the labels of",
            Action::Delete => "Deleted",
        };
        (1..=SELECTED_MAX).contains(&self.changed).then(|| Notice {
            text: format!("{verb} {}.", pluralize(self.changed, "monitor")),
            unrouted: self.unrouted.min(self.changed),
            can_undo: matches!(action, Action::Edit | Action::Delete),
        })
    }
}

impl Notice {
    /// Reads the parameters that [`Outcome::link`] adds.
    pub(crate) fn read(params: &Params) -> Option<Self> {
        let outcome = Outcome {
            changed: params.one("changed").parse().unwrap_or_default(),
            unrouted: params.one("unrouted").parse().unwrap_or_default(),
            steps: Vec::new(),
        };
        outcome.notice(Action::from_name(params.one("done"))?)
    }
}
