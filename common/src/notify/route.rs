//! Routes as users give them, and what is wrong with one.

use std::collections::BTreeMap;
use std::time::Duration;

use super::channel::{Route, Step, event};
use super::{reminders, steps};
use crate::duration;
use crate::id::{ChannelId, ProjectId, RouteId};
use crate::incident::Scope;
use crate::monitor::Severity;
use crate::name::{Name, composed_values};
use crate::problem::{InvalidWord, Problems};
use crate::time::Time;

/// A route as a user gives it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RouteDraft {
    /// Its name.
    pub name: String,
    /// Severities by word; empty: all.
    pub severity: Vec<String>,
    /// Labels that a monitor must have.
    pub labels: BTreeMap<String, String>,
    /// Monitors by name; empty: all.
    pub monitors: Vec<String>,
    /// Events by word; empty: all but `system`.
    pub events: Vec<String>,
    /// Scopes by word; empty: `global`.
    pub scopes: Vec<String>,
    /// Channels by name or id; at least one.
    pub to: Vec<String>,
    /// Who hears of it later, in the order of time.
    pub then: Vec<StepDraft>,
    /// When the first reminder comes; zero, like none: never.
    pub remind: Option<Duration>,
}

/// A step of a route as a user gives it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StepDraft {
    /// How long after the incident began.
    pub after: Duration,
    /// Channels by name or id; at least one.
    pub to: Vec<String>,
}

/// The names that a route may use.
pub trait RouteNames {
    /// The name of the monitor or heartbeat that a name or id means.
    fn monitor(&self, reference: &str) -> Option<Name>;

    /// The id of the channel that a name or id means.
    fn channel(&self, reference: &str) -> Option<ChannelId>;
}

impl RouteDraft {
    /// Checks everything at once. Id, time and version are the caller's.
    ///
    /// # Errors
    /// Everything that is wrong with it.
    pub fn check(&self, names: &impl RouteNames) -> Result<Route, Problems> {
        let mut problems = Problems::none();
        let name = Name::parse(&self.name);
        if let Err(error) = &name {
            problems.add(
                "name",
                format!("`{}` is not a valid name", self.name),
                error.to_string(),
            );
        }
        let severity = words::<Severity>("severity", &self.severity, &mut problems);
        let remind = self.remind.filter(|after| !after.is_zero());
        if let Some(after) = remind
            && !(steps::AFTER_MIN..=reminders::APART_MAX).contains(&after)
        {
            problems.add(
                "remind",
                format!(
                    "reminder interval {} is out of range",
                    duration::format(after)
                ),
                "use 1s to 1d, or 0s to disable reminders",
            );
        }
        let scopes = words::<Scope>("scope", &self.scopes, &mut problems);
        for event in self
            .events
            .iter()
            .filter(|e| !event::ALL.contains(&e.as_str()))
        {
            problems.add(
                "event",
                format!("unknown event `{event}`"),
                format!("use one of: {}", event::ALL.join(", ")),
            );
        }
        let monitors = monitors(&self.monitors, names, &mut problems);
        if self.to.is_empty() {
            problems.add(
                "to",
                "a route needs at least one channel",
                "specify a channel",
            );
        }
        let to = channels("to", &self.to, names, &mut problems);
        let then = self.steps(&to, names, &mut problems);
        let Ok(name) = name else { return Err(problems) };
        problems.or(Route {
            id: RouteId::from_bytes([0; 16]),
            name,
            severity,
            labels: composed_values(self.labels.clone()),
            monitors,
            events: self.events.clone(),
            scopes,
            to,
            then,
            remind,
            created_at: Time::EPOCH,
            version: 0,
            project: ProjectId::DEFAULT,
        })
    }

    fn steps(
        &self,
        to: &[ChannelId],
        names: &impl RouteNames,
        problems: &mut Problems,
    ) -> Vec<Step> {
        if !steps::check_count(self.then.len(), problems) {
            return Vec::new();
        }
        let step = |step: &StepDraft| Step {
            after: step.after,
            to: channels("then", &step.to, names, problems),
        };
        let then: Vec<Step> = self.then.iter().map(step).collect();
        let as_given = |id| {
            let mut given = self.then.iter().flat_map(|step| &step.to);
            let given = given.find(|reference| names.channel(reference) == Some(id));
            given.cloned().unwrap_or_default()
        };
        steps::check(&then, to, &self.events, &as_given, problems);
        then
    }
}

pub(crate) fn words<T>(field: &str, given: &[String], problems: &mut Problems) -> Vec<T>
where
    T: std::str::FromStr<Err = InvalidWord>,
{
    let mut found = Vec::new();
    for word in given {
        match word.parse::<T>() {
            Ok(value) => found.push(value),
            Err(error) => problems.add(field, error.to_string(), ""),
        }
    }
    found
}

pub(crate) fn monitors(
    given: &[String],
    names: &impl RouteNames,
    problems: &mut Problems,
) -> Vec<Name> {
    let mut found = Vec::new();
    for reference in given {
        match names.monitor(reference) {
            Some(monitor) => found.push(monitor),
            None => problems.add_dangling(
                "monitor",
                format!("monitor `{reference}` does not exist"),
                "add it first, or remove the matcher",
            ),
        }
    }
    found
}

pub(crate) fn channels(
    field: &str,
    given: &[String],
    names: &impl RouteNames,
    problems: &mut Problems,
) -> Vec<ChannelId> {
    let mut found = Vec::new();
    for reference in given {
        match names.channel(reference) {
            Some(channel) if found.contains(&channel) => {}
            Some(channel) => found.push(channel),
            None => problems.add_dangling(
                field,
                format!("channel `{reference}` does not exist"),
                "add it first with `vigilmon channel add`",
            ),
        }
    }
    found
}
