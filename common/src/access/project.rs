//! Projects and their plans. A project owns its monitors, channels, tokens and regions, and is
//! isolated from all other projects.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::name::{REGION_MAX, Region};
use vigilmon_model::problem::InvalidKeyword;
use vigilmon_model::time::Time;

pub mod quota;
mod suspension;

pub use suspension::{Suspended, Suspension};

/// The name of the project that always exists. Its admins operate the installation.
pub const DEFAULT_PROJECT: &str = "default";

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Project {
    /// Stored in each of the project's records.
    pub id: ProjectId,
    /// Unique among existing projects. It cannot change.
    pub name: ProjectName,
    pub plan: Plan,
    /// Exceptions to the plan.
    pub overrides: Overrides,
    /// Whether it may reach the operator's network.
    pub trusted: bool,
    pub suspension: Option<Suspension>,
    pub created_at: Time,
}

impl Project {
    /// The `default` project, which has no stored record until its email limit is set.
    #[must_use]
    pub fn default_project() -> Self {
        Self {
            id: ProjectId::DEFAULT,
            name: ProjectName(DEFAULT_PROJECT.into()),
            plan: Plan::Unlimited,
            overrides: Overrides::default(),
            trusted: true,
            suspension: None,
            created_at: Time::EPOCH,
        }
    }

    /// The limits of its plan, with its overrides applied.
    #[must_use]
    pub fn limits(&self) -> Limits {
        let plan = self.plan.limits();
        Limits {
            monitors: self.overrides.monitors.or(plan.monitors),
            min_every: self.overrides.min_every.or(plan.min_every),
            mails: self.overrides.mails.or(plan.mails),
            ..plan
        }
    }

    /// The prefix of its dashboard pages, which is empty for `default`.
    #[must_use]
    pub fn dashboard_path(&self) -> String {
        match self.id.is_default() {
            true => String::new(),
            false => format!("/projects/{}", self.name),
        }
    }
}

/// A project's name. It follows the rules for region IDs, so it needs no escaping in a URL.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ProjectName(Arc<str>);

/// The text is not a valid project name.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "use 1 to {REGION_MAX} lowercase letters and digits, optionally separated by single hyphens, \
     such as acme-prod"
)]
pub struct InvalidProjectName;

impl ProjectName {
    /// Validates a name, ignoring surrounding whitespace.
    pub fn parse(text: &str) -> Result<Self, InvalidProjectName> {
        let valid = Region::parse(text.trim()).map_err(|_| InvalidProjectName)?;
        Ok(Self(valid.as_str().into()))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ProjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

vigilmon_model::keyword_enum! {
    /// A named set of limits. Ordered from the lowest limits to none.
    #[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
    pub enum Plan {
        /// The plan of projects that are created by sign-up.
        Free = "free";
        Paid = "paid";
        #[default]
        Unlimited = "unlimited";
    }
}

impl Plan {
    #[must_use]
    pub fn limits(self) -> Limits {
        match self {
            Self::Free => Limits {
                monitors: Some(5),
                min_every: Some(Duration::from_secs(60)),
                status_pages: Some(1),
                others: Some(20),
                mails: Some(50),
            },
            Self::Paid => Limits {
                monitors: Some(100),
                min_every: Some(Duration::from_secs(30)),
                status_pages: Some(10),
                others: Some(200),
                mails: Some(1000),
            },
            Self::Unlimited => Limits::default(),
        }
    }
}

impl FromStr for Plan {
    type Err = InvalidKeyword;

    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(&text.trim().to_ascii_lowercase()).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "free, paid or unlimited",
        })
    }
}

/// A project's quotas. `None` means no limit.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Limits {
    /// Monitors and heartbeats together.
    pub monitors: Option<u32>,
    /// The shortest check interval.
    pub min_every: Option<Duration>,
    pub status_pages: Option<u32>,
    /// The limit for each other type of resource.
    pub others: Option<u32>,
    /// Emails per day.
    pub mails: Option<u32>,
}

/// Limits that an operator set in place of the plan's. `None` keeps the plan's limit.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Overrides {
    /// Replaces [`Limits::monitors`].
    pub monitors: Option<u32>,
    /// Replaces [`Limits::min_every`].
    pub min_every: Option<Duration>,
    /// Replaces [`Limits::mails`].
    pub mails: Option<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_plan_is_rejected_with_the_allowed_words() {
        assert_eq!(" Paid ".parse(), Ok(Plan::Paid));
        let error = "gold".parse::<Plan>().unwrap_err();
        assert_eq!(error.allowed, "free, paid or unlimited");
    }

    #[test]
    fn an_override_replaces_only_its_own_limit() {
        let project = Project {
            plan: Plan::Free,
            overrides: Overrides {
                monitors: Some(7),
                ..Overrides::default()
            },
            ..Project::default_project()
        };
        let expected = Limits {
            monitors: Some(7),
            ..Plan::Free.limits()
        };
        assert_eq!(project.limits(), expected);
    }

    #[test]
    fn a_project_name_is_one_path_segment() {
        assert_eq!(ProjectName::parse(" acme-2\n").unwrap().as_str(), "acme-2");
        for invalid in ["", "..", "a/b", "a b", "Acme", "a--b", "-a"] {
            assert_eq!(ProjectName::parse(invalid), Err(InvalidProjectName));
        }
    }
}
