//! Quotas: whether a change fits a project's limits.
//!
//! A quota only prevents growth. A project that is over a limit after a downgrade keeps everything
//! that it has, and can make any change that does not exceed the limit further.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::monitor::draft::INTERVAL_DEFAULT;
use vigilmon_model::monitor::{MonitorDraft, MonitorSpec};
use vigilmon_model::plural::pluralize;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::{Limits, Project, Suspended};

const DAY: Duration = Duration::from_hours(24);
const RAISE_LIMIT: &str = "ask an operator for a plan with a higher limit";

vigilmon_model::keyword_enum! {
    /// A type of resource whose number is limited. The variants are in display order.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Resource {
        /// Monitors and heartbeats together, including paused ones.
        Monitors = "monitors";
        StatusPages = "status_pages";
        /// Channels, including disabled ones.
        Channels = "channels";
        Routes = "routes";
        /// Silences and maintenance windows that have not ended.
        Silences = "silences";
        /// API tokens that are neither revoked nor expired.
        ApiTokens = "api_tokens";
        /// Agent tokens that are neither revoked nor expired.
        AgentTokens = "agent_tokens";
        /// The project's own regions.
        Regions = "regions";
        /// Agents that are not revoked, whether or not they are connected.
        Agents = "agents";
        /// Members and pending invitations together.
        Members = "members";
    }
}

impl Resource {
    /// Its heading in a table.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Monitors => "Monitors and heartbeats",
            Self::StatusPages => "Status pages",
            Self::Channels => "Channels",
            Self::Routes => "Routes",
            Self::Silences => "Silences and maintenance windows",
            Self::ApiTokens => "API tokens",
            Self::AgentTokens => "Agent tokens",
            Self::Regions => "Regions",
            Self::Agents => "Agents",
            Self::Members => "Members and invitations",
        }
    }

    /// The maximum number under these limits, if there is one.
    #[must_use]
    pub const fn limit(self, limits: &Limits) -> Option<u32> {
        match self {
            Self::Monitors => limits.monitors,
            Self::StatusPages => limits.status_pages,
            Self::Channels
            | Self::Routes
            | Self::Silences
            | Self::ApiTokens
            | Self::AgentTokens
            | Self::Regions
            | Self::Agents
            | Self::Members => limits.others,
        }
    }

    /// Its singular noun, and how to free up its quota.
    const fn wording(self) -> (&'static str, &'static str) {
        match self {
            Self::Monitors => ("monitor", "remove a monitor or heartbeat"),
            Self::StatusPages => ("status page", "remove a status page"),
            Self::Channels => ("channel", "remove a channel"),
            Self::Routes => ("route", "remove a route"),
            Self::Silences => ("silence", "remove a silence or maintenance window"),
            Self::ApiTokens => ("API token", "revoke an API token"),
            Self::AgentTokens => ("agent token", "revoke an agent token"),
            Self::Regions => ("region", "remove a region"),
            Self::Agents => ("agent", "revoke unused agents or their tokens"),
            Self::Members => ("member", "remove a member or an invitation"),
        }
    }
}

/// How much of a limit is in use.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Quota {
    /// The number that counts toward the limit.
    pub used: u32,
    /// `None` means no limit.
    pub limit: Option<u32>,
}

impl Quota {
    /// Whether more is in use than the limit allows, which can happen after a downgrade.
    #[must_use]
    pub fn is_exceeded(self) -> bool {
        self.limit.is_some_and(|limit| self.used > limit)
    }
}

/// A project's use of all its quotas.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Usage {
    /// In the order of [`Resource::ALL`].
    pub resources: Vec<(Resource, Quota)>,
    /// The emails of the current UTC day. `None` for `default` while it has no email limit.
    pub emails: Option<Quota>,
}

impl Usage {
    #[must_use]
    pub fn of(&self, resource: Resource) -> Quota {
        let found = self.resources.iter().find(|(one, _)| *one == resource);
        found.map(|(_, quota)| *quota).unwrap_or_default()
    }
}

/// A change would exceed a quota.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{message}; {hint}")]
pub struct QuotaExceeded {
    /// The project, its plan and the limit.
    pub message: String,
    /// The fix.
    pub hint: String,
}

/// The number of emails that a project sent on one UTC day. Each recipient counts as one email.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct EmailCount {
    /// The start of the day.
    pub day: Time,
    /// Includes emails that are being sent.
    pub sent: u32,
}

impl EmailCount {
    /// The number of emails sent on the day of `now`.
    #[must_use]
    pub fn today(self, now: Time) -> u32 {
        if self.day == now.floor(DAY) {
            self.sent
        } else {
            0
        }
    }

    /// The count without `emails` that were reserved at `reserved_at` but not sent.
    #[must_use]
    pub fn refunded(self, emails: u32, reserved_at: Time) -> Self {
        let sent = self.sent - emails.min(self.today(reserved_at));
        Self { sent, ..self }
    }
}

impl Project {
    /// Checks a change of the number of resources from `before` to `after`.
    ///
    /// # Errors
    /// The number grows and ends above the limit.
    pub fn check_count(
        &self,
        resource: Resource,
        before: usize,
        after: usize,
    ) -> Result<(), QuotaExceeded> {
        self.check_growth(resource, before, after, "")
    }

    /// Like [`Self::check_count`], if only the minimum of the resulting number is known.
    ///
    /// # Errors
    /// Even that minimum is a growth that ends above the limit.
    pub fn check_minimum(
        &self,
        resource: Resource,
        before: usize,
        minimum: usize,
    ) -> Result<(), QuotaExceeded> {
        self.check_growth(resource, before, minimum, " or more")
    }

    fn check_growth(
        &self,
        resource: Resource,
        before: usize,
        after: usize,
        suffix: &str,
    ) -> Result<(), QuotaExceeded> {
        let limit = resource.limit(&self.limits());
        let Some(limit) = limit.filter(|&limit| after > before && after > limit as usize) else {
            return Ok(());
        };
        let (noun, free_up) = resource.wording();
        let including = if resource == Resource::Monitors {
            ", including heartbeats"
        } else if resource == Resource::Members {
            ", including invitations"
        } else {
            ""
        };
        let is_custom = resource == Resource::Monitors && self.overrides.monitors.is_some();
        Err(QuotaExceeded {
            message: format!(
                "{} has a limit of {}{including}, and this change would bring it to {after}{suffix}",
                self.with_plan(is_custom),
                pluralize(limit, noun),
            ),
            hint: match before {
                0 => RAISE_LIMIT.to_owned(),
                _ => format!("{free_up}, or {RAISE_LIMIT}"),
            },
        })
    }

    /// Whether its emails are counted. Without a limit, `default` saves that commit for each email.
    #[must_use]
    pub fn counts_emails(&self) -> bool {
        !self.id.is_default() || self.overrides.mails.is_some()
    }

    /// Adds `emails` to the count of the current day. Either all of them fit or none is counted.
    ///
    /// # Errors
    /// They would exceed the daily limit.
    pub fn reserve_emails(
        &self,
        count: EmailCount,
        emails: u32,
        now: Time,
    ) -> Result<EmailCount, QuotaExceeded> {
        let before = count.today(now);
        let sent = before.saturating_add(emails);
        let Some(limit) = self.limits().mails.filter(|&limit| sent > limit) else {
            let day = now.floor(DAY);
            return Ok(EmailCount { day, sent });
        };
        let project = self.with_plan(self.overrides.mails.is_some());
        let allowed = pluralize(limit, "email");
        Err(QuotaExceeded {
            message: match limit.saturating_sub(before) {
                0 => format!("{project} has reached its limit of {allowed} per day"),
                left => format!(
                    "{project} has {left} left of its limit of {allowed} per day, but this email \
                     has {emails} recipients"
                ),
            },
            hint: self.email_limit_hint(),
        })
    }

    /// Adds one subscriber email or invitation to the count of the current day.
    ///
    /// # Errors
    /// Only a fifth of the daily limit is left, which is reserved for alerts.
    pub fn reserve_subscriber_email(
        &self,
        count: EmailCount,
        now: Time,
    ) -> Result<EmailCount, QuotaExceeded> {
        self.reserve_bulk_emails(count, 1, now)
    }

    /// Like [`Self::reserve_emails`], for emails that are not alerts.
    ///
    /// # Errors
    /// They would use the last fifth of the daily limit, or the project is suspended.
    pub fn reserve_bulk_emails(
        &self,
        count: EmailCount,
        emails: u32,
        now: Time,
    ) -> Result<EmailCount, QuotaExceeded> {
        self.check_active()
            .map_err(|Suspended { message }| QuotaExceeded {
                message,
                hint: Suspended::HINT.to_owned(),
            })?;
        let sent = count.today(now);
        let is_used_up = |limit: &u32| sent.saturating_add(emails) > limit - limit / 5;
        let Some(limit) = self.limits().mails.filter(is_used_up) else {
            return self.reserve_emails(count, emails, now);
        };
        Err(QuotaExceeded {
            message: format!(
                "{} has used {sent} of its limit of {} per day, and the rest is reserved for alerts",
                self.with_plan(self.overrides.mails.is_some()),
                pluralize(limit, "email"),
            ),
            hint: self.email_limit_hint(),
        })
    }

    /// The interval of a new monitor that does not specify one.
    #[must_use]
    pub fn default_interval(&self) -> Duration {
        INTERVAL_DEFAULT.max(self.limits().min_every.unwrap_or_default())
    }

    /// Runs `validate` on a draft with the project's minimum interval applied. `stored` is the
    /// monitor that the draft replaces, which may keep an interval from before a downgrade.
    ///
    /// # Errors
    /// The problems that `validate` finds, and an interval below the minimum. If the regular expressions
    /// exceed their budget, that is the only problem.
    pub fn check_monitor(
        &self,
        draft: &MonitorDraft,
        stored: Option<&MonitorSpec>,
        validate: impl FnOnce(&MonitorDraft) -> Result<MonitorSpec, Problems>,
    ) -> Result<MonitorSpec, Problems> {
        self.check_monitor_patterns(draft, stored)?;
        let Some(minimum) = self.limits().min_every else {
            return validate(draft);
        };
        let current = stored.map(|stored| stored.interval);
        let with_interval = |every| MonitorDraft {
            every: Some(every),
            ..draft.clone()
        };
        match draft.every {
            None => {
                // A current interval in this range is the default of an earlier plan.
                let kept = current.filter(|every| (INTERVAL_DEFAULT..minimum).contains(every));
                validate(&with_interval(kept.unwrap_or(self.default_interval())))
            }
            Some(every) if every >= minimum || Some(every) == current => validate(draft),
            Some(every) => {
                let (every, least) = (duration::format(every), duration::format(minimum));
                let stated = minimum_text(minimum);
                let project = self.with_plan(self.overrides.min_every.is_some());
                let mut problems = Problems::none();
                problems.add(
                    "every",
                    format!("{every} is too short: {project} has a minimum interval of {stated}"),
                    format!("use {least} or longer, or ask an operator to lower the minimum"),
                );
                problems.extend(validate(&with_interval(minimum)).err().unwrap_or_default());
                Err(problems)
            }
        }
    }

    fn email_limit_hint(&self) -> String {
        let raise = match self.id.is_default() {
            true => "raise the limit with `vigilmon project set default --max-mails N`",
            false => RAISE_LIMIT,
        };
        format!("wait until 00:00 UTC, or {raise}")
    }

    fn with_plan(&self, is_custom: bool) -> String {
        let custom = if is_custom { ", custom limit" } else { "" };
        format!("project `{}` ({} plan{custom})", self.name, self.plan)
    }
}

/// The minimum as the plans state it: `60s` rather than `1m`.
fn minimum_text(minimum: Duration) -> String {
    if minimum == Duration::from_mins(1) {
        return "60s".to_owned();
    }
    duration::format(minimum)
}

#[cfg(test)]
mod tests;
