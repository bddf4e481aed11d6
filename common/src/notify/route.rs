//! Validates routes and resolves their references to monitors and channels.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::id::{ChannelId, ProjectId, RouteId};
use vigilmon_model::matcher::Matcher;
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Name;
use vigilmon_model::problem::{InvalidKeyword, Problems};
use vigilmon_model::time::Time;

use super::channel::{Route, Step, event};
use super::exclusion::NOBODY;
use super::label_matchers::{LabelMatchers, mistaken_list};
use super::{reminders, steps};
use crate::incident::Scope;
use crate::incoming::LABEL;

/// An unvalidated route.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RouteDraft {
    pub name: String,
    /// Empty means all.
    pub severity: Vec<String>,
    /// Labels that a monitor must have.
    pub labels: BTreeMap<String, String>,
    /// Further label matchers, as text.
    pub matchers: Vec<String>,
    /// Monitor names. Empty means all.
    pub monitors: Vec<String>,
    /// Empty means all except `system`.
    pub events: Vec<String>,
    /// Empty means `global`.
    pub scopes: Vec<String>,
    /// Channels by name or id; at least one, or only [`NOBODY`].
    pub to: Vec<String>,
    /// The escalation steps, in order of increasing delay.
    pub then: Vec<StepDraft>,
    /// The delay of the first reminder. Zero or `None` disables reminders.
    pub remind: Option<Duration>,
}

/// An unvalidated escalation step.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct StepDraft {
    /// The delay after the incident opened.
    pub after: Duration,
    /// Channels by name or id; at least one.
    pub to: Vec<String>,
}

/// Resolves the references in a route.
pub trait RouteNames {
    /// Looks up a monitor or heartbeat by name or ID.
    fn monitor(&self, reference: &str) -> Option<Name>;

    /// Looks up a channel by name or ID.
    fn channel(&self, reference: &str) -> Option<ChannelId>;

    fn is_rotation(&self, _channel: ChannelId) -> bool {
        false
    }

    /// The labels of the route or silence that is being replaced.
    fn stored_labels(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }
}

impl RouteDraft {
    /// Validates the draft. The caller sets the ID, creation time and version.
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
        let severity = parse_each::<Severity>("severity", &self.severity, &mut problems);
        let stored = names.stored_labels();
        let labels = LabelMatchers::check(&self.labels, &self.matchers, &stored, &mut problems);
        let remind = self.remind.filter(|after| !after.is_zero());
        if let Some(after) = remind
            && !(steps::AFTER_MIN..=reminders::INTERVAL_MAX).contains(&after)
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
        let scopes = parse_each::<Scope>("scope", &self.scopes, &mut problems);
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
        let is_nobody = |word: &String| {
            word.trim().eq_ignore_ascii_case(NOBODY)
                && names
                    .channel(word)
                    .or_else(|| names.channel(NOBODY))
                    .is_none()
        };
        let (nobody, listed): (Vec<_>, Vec<_>) = self.to.iter().cloned().partition(is_nobody);
        if !nobody.is_empty() {
            self.check_exclusion(&listed, &labels, &mut problems);
        }
        let to = channels("to", &listed, names, &mut problems);
        let then = self.steps(&to, names, &mut problems);
        let Ok(name) = name else { return Err(problems) };
        problems.or(Route {
            id: RouteId::from_bytes([0; 16]),
            name,
            severity,
            labels,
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

    /// Validates a route to nobody, which also lists the `channels`.
    fn check_exclusion(
        &self,
        channels: &[String],
        labels: &LabelMatchers,
        problems: &mut Problems,
    ) {
        for (field, is_set, setting) in [
            ("to", !channels.is_empty(), "channels"),
            ("then", !self.then.is_empty(), "escalation steps"),
            (
                "remind",
                self.remind.is_some_and(|it| !it.is_zero()),
                "reminders",
            ),
            ("event", !self.events.is_empty(), "events"),
        ] {
            if is_set {
                let message = format!("a route to `{NOBODY}` cannot have {setting}");
                problems.add(field, message, "remove them, or use a separate route");
            }
        }
        let unlabeled = BTreeMap::from([(LABEL.0.to_owned(), LABEL.1.to_owned())]);
        let are_labels_valid = !problems.as_slice().iter().any(|it| it.field == "labels");
        if self.monitors.is_empty() && are_labels_valid && labels.hold_for(&unlabeled) {
            let message = format!("this route to `{NOBODY}` would also hide alerts without labels");
            let remedy =
                "require a label such as env=staging (not `incoming`), or list the monitors";
            problems.add("labels", message, remedy);
        }
    }

    /// Rejects each `!=` matcher that looks like a list, unless the `stored` route has it. Files may have
    /// such matchers, so [`Self::check`] accepts them.
    pub fn check_new_matchers(&self, stored: Option<&Route>, problems: &mut Problems) {
        let parsed = self
            .matchers
            .iter()
            .flat_map(|it| Matcher::parse_list(it))
            .flatten();
        for matcher in parsed {
            let mut known = stored.iter().flat_map(|it| it.labels.iter());
            if !known.any(|it| *it == matcher)
                && let Some((message, remedy)) = mistaken_list(&matcher)
            {
                problems.add("labels", message, remedy);
            }
        }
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
        let channel_reference = |id| {
            let mut input = self.then.iter().flat_map(|step| &step.to);
            let input = input.find(|reference| names.channel(reference) == Some(id));
            input.cloned().unwrap_or_default()
        };
        steps::check(&then, to, &self.events, &channel_reference, problems);
        then
    }
}

pub(crate) fn parse_each<T>(field: &str, input: &[String], problems: &mut Problems) -> Vec<T>
where
    T: std::str::FromStr<Err = InvalidKeyword>,
{
    let mut found = Vec::new();
    for word in input {
        match word.parse::<T>() {
            Ok(value) => found.push(value),
            Err(error) => problems.add(field, error.to_string(), ""),
        }
    }
    found
}

pub(crate) fn monitors(
    input: &[String],
    names: &impl RouteNames,
    problems: &mut Problems,
) -> Vec<Name> {
    let mut found = Vec::new();
    for reference in input {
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
    input: &[String],
    names: &impl RouteNames,
    problems: &mut Problems,
) -> Vec<ChannelId> {
    let mut found = Vec::new();
    for reference in input {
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
