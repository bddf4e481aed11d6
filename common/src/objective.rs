//! Objectives: an uptime target for the monitors and heartbeats that have certain labels.
//!
//! An objective stores no figures and sends no notifications. Its budget is spent only while an
//! incident is open, so a burn rate alert would repeat that incident's page.

use std::collections::BTreeMap;
use std::fmt;

use vigilmon_model::duration;
use vigilmon_model::id::{ObjectiveId, ProjectId};
use vigilmon_model::matcher::label_texts;
use vigilmon_model::name::{Name, has_labels};
use vigilmon_model::problem::Problems;
use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;

use crate::notify::zone::Zone;
use crate::report::{Target, check_selector};
use crate::uptime::report::Month;
use crate::uptime::{DAY, IN_MEMORY, Span};

mod departures;
mod figures;

pub use departures::{Relabeling, departure_notes};
pub use figures::{Budget, Member, ObjectiveStats};

/// The most objectives in a project, whose figures are calculated together.
pub const OBJECTIVES_MAX: usize = 100;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Objective {
    pub id: ObjectiveId,
    pub project: ProjectId,
    pub name: Name,
    /// The members are the monitors and heartbeats that have all of these.
    pub labels: BTreeMap<String, String>,
    pub target: Target,
    pub window: Window,
    /// The time zone of months.
    pub zone: Zone,
    pub created_at: Time,
    pub version: u64,
}

impl Objective {
    /// The period that its figures cover: `month` if there is one, and otherwise its window.
    #[must_use]
    pub fn period(&self, month: Option<Month>, now: Time) -> Span {
        let zone = self.zone.rules();
        match (month, self.window) {
            (Some(month), _) => month.span_in(&zone),
            (None, Window::Month) => self.current_month(now).span_in(&zone),
            (None, Window::Days(days)) => Span {
                from: now - DAY * days,
                to: now,
            },
        }
    }

    /// The month in its time zone.
    #[must_use]
    pub fn current_month(&self, now: Time) -> Month {
        Month::containing_in(now, &self.zone.rules())
    }

    /// Warnings about settings that measure nothing. `watched` has the labels of each monitor and heartbeat.
    pub fn warnings<'a>(
        &self,
        watched: impl Iterator<Item = &'a BTreeMap<String, String>>,
    ) -> Vec<String> {
        let target = self.target.warning().into_iter();
        target.chain(unmatched(&self.labels, watched)).collect()
    }

    /// Its labels, as in `service=api,tier=1`.
    #[must_use]
    pub fn selector(&self) -> String {
        selector(&self.labels)
    }

    /// Whether it differs from `other` only in its version.
    #[must_use]
    pub fn repeats(&self, other: &Self) -> bool {
        *other
            == Self {
                version: other.version,
                ..self.clone()
            }
    }

    /// These settings as the next version of `former`.
    #[must_use]
    pub fn succeeding(self, former: &Self) -> Self {
        Self {
            id: former.id,
            created_at: former.created_at,
            version: former.version + 1,
            ..self
        }
    }
}

/// The period of an objective's current figures.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Window {
    /// A rolling window, which fits the in-memory uptime log.
    Days(u32),
    /// The calendar month.
    Month,
}

impl Window {
    const DEFAULT: Self = Self::Days(30);

    /// Parses `month`, or a whole number of days such as `30d`. An empty string is the default.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text.trim() {
            "" => Some(Self::DEFAULT),
            text if text.eq_ignore_ascii_case("month") => Some(Self::Month),
            text => {
                let length = duration::parse(text).ok()?;
                let days = u32::try_from(length.as_secs() / DAY.as_secs()).ok()?;
                let is_valid = (DAY..=IN_MEMORY).contains(&length) && DAY * days == length;
                is_valid.then_some(Self::Days(days))
            }
        }
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Days(days) => write!(f, "{days}d"),
            Self::Month => f.write_str("month"),
        }
    }
}

/// An unvalidated objective. An empty string means the default.
#[derive(Clone, Debug, Default)]
pub struct ObjectiveDraft {
    pub name: String,
    pub labels: BTreeMap<String, String>,
    pub target: String,
    pub window: String,
    pub time_zone: String,
}

impl ObjectiveDraft {
    /// Validates the draft, and returns the first version of a new objective.
    ///
    /// # Errors
    /// All problems of the draft.
    pub fn check(
        &self,
        id: ObjectiveId,
        project: ProjectId,
        now: Time,
    ) -> Result<Objective, Problems> {
        self.check_over(None, id, project, now)
    }

    /// Like [`Self::check`], but accepts the time zone of `stored` even if this host lacks it.
    ///
    /// # Errors
    /// As for [`Self::check`].
    pub fn check_over(
        &self,
        stored: Option<&Objective>,
        id: ObjectiveId,
        project: ProjectId,
        now: Time,
    ) -> Result<Objective, Problems> {
        let mut problems = Problems::none();
        let name = Name::parse(&self.name).inspect_err(|error| {
            let message = format!("`{}` is not a valid name", excerpt(&self.name));
            problems.add("name", message, error.to_string());
        });
        let labels = check_selector(&self.labels, &mut problems);
        if labels.is_empty() {
            let remedy = "specify a label of the service's monitors, such as service=api";
            problems.add("labels", "an objective needs at least one label", remedy);
        }
        let target = self.target(&mut problems);
        let window = Window::parse(&self.window);
        if window.is_none() {
            let message = format!("`{}` is not a valid window", excerpt(&self.window));
            problems.add("window", message, "use whole days from 1d to 90d, or month");
        }
        let zone = Zone::parse_over(&self.time_zone, stored.map(|it| &it.zone), &mut problems);
        let (Ok(name), Some(target), Some(window)) = (name, target, window) else {
            return Err(problems);
        };
        problems.or(Objective {
            id,
            project,
            name,
            labels,
            target,
            window,
            zone,
            created_at: now,
            version: 1,
        })
    }

    fn target(&self, problems: &mut Problems) -> Option<Target> {
        let message = match Target::parse(&self.target) {
            Some(target) if target.ratio() < 1.0 => return Some(target),
            Some(_) => "100% leaves no error budget".to_owned(),
            None if self.target.trim().is_empty() => "is required".to_owned(),
            None => format!("`{}` is not a valid target", excerpt(&self.target)),
        };
        let remedy = "use a percentage below 100 with up to 4 decimals, such as 99.9";
        problems.add("target", message, remedy);
        None
    }
}

/// The problem with a project that would have `count` objectives, if there is one.
#[must_use]
pub fn check_count(count: usize) -> Problems {
    let mut problems = Problems::none();
    if count > OBJECTIVES_MAX {
        let message = format!("a project can have at most {OBJECTIVES_MAX} objectives");
        problems.add("", message, "remove an objective");
    }
    problems
}

fn selector(labels: &BTreeMap<String, String>) -> String {
    label_texts(labels).join(",")
}

/// A warning if none of `watched`, the labels of each monitor and heartbeat, has all of `wanted`.
pub(crate) fn unmatched<'a>(
    wanted: &BTreeMap<String, String>,
    mut watched: impl Iterator<Item = &'a BTreeMap<String, String>>,
) -> Option<String> {
    let is_matched = watched.any(|labels| has_labels(labels, wanted));
    (!is_matched).then(|| format!("no monitor or heartbeat matches {}", selector(wanted)))
}

#[cfg(test)]
mod tests;
