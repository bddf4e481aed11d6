//! An operator's suspension of a project, which stops its checks and notifications until it is resumed.
//!
//! Its monitors and heartbeats are paused. If they were only unassigned, they would become overdue, and
//! page the project when it is resumed.

use std::collections::BTreeSet;

use vigilmon_model::id::MonitorId;
use vigilmon_model::problem::Problems;
use vigilmon_model::redact::reject_token;

use super::Project;
use crate::public_text::public_text;

/// The longest reason, in characters.
const REASON_MAX: usize = 200;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Suspension {
    /// One line, which the project's users see.
    pub reason: String,
    /// The monitors and heartbeats that were active. Resuming the project resumes only these.
    pub paused: BTreeSet<MonitorId>,
}

impl Suspension {
    /// Validates a reason, and joins its lines.
    ///
    /// # Errors
    /// It is empty, too long or not printable, or contains a token.
    pub fn parse_reason(text: &str) -> Result<String, Problems> {
        const FIELD: &str = "suspension_reason";
        let mut problems = Problems::none();
        let reason = public_text(text, REASON_MAX).unwrap_or_else(|message| {
            let remedy = format!("state the reason in 1 to {REASON_MAX} characters");
            problems.add(FIELD, message, remedy);
            String::new()
        });
        reject_token(FIELD, &reason, &mut problems);
        problems.or(Vec::from_iter(reason.split_whitespace()).join(" "))
    }

    /// The sentence for the project's users.
    #[must_use]
    pub fn notice(&self) -> String {
        format!(
            "This project is suspended, and nothing is monitored: {}",
            self.reason
        )
    }
}

impl Project {
    /// # Errors
    /// The project is suspended. The message includes the reason.
    pub fn check_active(&self) -> Result<(), Suspended> {
        let suspended = |it: &Suspension| Suspended {
            message: format!("project `{}` is suspended: {}", self.name, it.reason),
        };
        self.suspension.as_ref().map(suspended).map_or(Ok(()), Err)
    }
}

/// The error for an action that a suspension prevents.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{message}; {}", Self::HINT)]
pub struct Suspended {
    /// The project and the reason.
    pub message: String,
}

impl Suspended {
    /// The fix.
    pub const HINT: &str = "ask an operator to resume it";
}
