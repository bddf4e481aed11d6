//! Validates user input for a heartbeat and applies the defaults.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::annotations::AnnotationsDraft;
use vigilmon_model::dependency::check_parents;
use vigilmon_model::duration;
use vigilmon_model::monitor::draft::{ValidationContext, common};
use vigilmon_model::phrase::NEEDS_SCHEDULE;
use vigilmon_model::problem::Problems;

use super::schedule::TIME_ZONE_DEFAULT;
use super::{
    Cron, EVERY_MIN, HeartbeatSpec, InvalidSchedule, SPAN_MAX, Schedule, SuggestedSchedule,
};

/// An unvalidated heartbeat. Absent fields get their defaults.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct HeartbeatDraft {
    pub name: Option<String>,
    /// The ping interval. Mutually exclusive with `cron`.
    pub every: Option<Duration>,
    pub cron: Option<String>,
    /// The time zone of the cron expression.
    pub tz: Option<String>,
    /// How late a ping may be.
    pub grace: Option<Duration>,
    /// The maximum run time. Zero means unlimited.
    pub max_run: Option<Duration>,
    /// Whether to alert on a missed ping even if none has ever arrived.
    pub alarm_before_first_ping: Option<bool>,
    /// Whether only POST counts as a ping.
    pub post_only: Option<bool>,
    /// `critical`, `warning` or `info`.
    pub severity: Option<String>,
    pub labels: Option<BTreeMap<String, String>>,
    /// Channels by name or id.
    pub notify: Option<Vec<String>>,
    /// The monitors and heartbeats that it depends on, by name or ID.
    pub depends_on: Option<Vec<String>>,
    pub annotations: AnnotationsDraft,
}

impl HeartbeatDraft {
    /// Validates the draft into a specification, or returns all its problems.
    ///
    /// # Errors
    /// A value is malformed or out of range, or refers to a missing object.
    pub fn check(&self, known: &ValidationContext<'_>) -> Result<HeartbeatSpec, Problems> {
        self.check_over(None, known)
    }

    /// Like [`Self::check`], but accepts the time zone of `stored` even if this host lacks it.
    ///
    /// # Errors
    /// As for [`Self::check`].
    pub fn check_over(
        &self,
        stored: Option<&HeartbeatSpec>,
        known: &ValidationContext<'_>,
    ) -> Result<HeartbeatSpec, Problems> {
        let mut problems = Problems::none();
        let name = common::name(self.name.as_ref(), "a heartbeat", &mut problems);
        let schedule = self.check_schedule(stored, &mut problems);
        let grace = check_duration("grace", self.grace, &mut problems);
        let max_run = check_duration("max_run", self.max_run, &mut problems);
        let max_run = max_run.filter(|span| !span.is_zero());
        let severity = common::severity(self.severity.as_ref(), &mut problems);
        let labels = common::labels(self.labels.as_ref(), &mut problems);
        let notify = common::notify(self.notify.as_ref(), known, &mut problems);
        let parents = self.depends_on.as_deref().unwrap_or_default();
        let depends_on = check_parents(parents, name.as_ref(), known.dependencies, &mut problems);
        let annotations = self.annotations.check(&mut problems);
        let (Some(name), Some(schedule)) = (name, schedule) else {
            return Err(problems);
        };
        problems.or(HeartbeatSpec {
            name,
            grace: grace.unwrap_or(schedule.default_grace()),
            schedule,
            max_run,
            alarm_before_first_ping: self.alarm_before_first_ping.unwrap_or_default(),
            post_only: self.post_only.unwrap_or_default(),
            severity,
            labels,
            notify,
            depends_on,
            annotations,
        })
    }

    fn check_schedule(
        &self,
        stored: Option<&HeartbeatSpec>,
        problems: &mut Problems,
    ) -> Option<Schedule> {
        match (self.every, &self.cron) {
            (Some(_), Some(_)) => {
                let message = "a heartbeat cannot have both an interval and a cron expression";
                problems.add("cron", message, "remove either `every` or `cron`");
                None
            }
            (None, None) => {
                let message = NEEDS_SCHEDULE;
                let remedy =
                    "specify an interval (--every 25h) or a cron expression (--cron '0 2 * * *')";
                problems.add("every", message, remedy);
                None
            }
            (Some(every), None) => {
                if self.tz.is_some() {
                    let message = "a time zone applies only to a cron expression";
                    problems.add(
                        "tz",
                        message,
                        "remove `tz`, or use `cron` instead of `every`",
                    );
                }
                let every = check_duration("every", Some(every), problems)?;
                if every < EVERY_MIN {
                    let message = format!("{} is too short", duration::format(every));
                    let min = duration::format(EVERY_MIN);
                    problems.add("every", message, format!("use at least {min}"));
                    return None;
                }
                Some(Schedule::Every(every))
            }
            (None, Some(cron)) => self.check_cron(cron, stored, problems),
        }
    }

    fn check_cron(
        &self,
        cron: &str,
        stored: Option<&HeartbeatSpec>,
        problems: &mut Problems,
    ) -> Option<Schedule> {
        let time_zone = self.tz.as_deref().unwrap_or(TIME_ZONE_DEFAULT);
        let parsed = match stored.map(|it| &it.schedule) {
            Some(Schedule::Cron(it)) if it.time_zone() == time_zone => {
                Cron::from_stored(cron, time_zone)
            }
            _ => Cron::parse(cron, time_zone),
        };
        let error = match parsed {
            Ok(cron) => return Some(Schedule::Cron(cron)),
            Err(error) => error,
        };
        // An invalid time zone must not hide errors in the expression.
        let expression_error = match error {
            InvalidSchedule::TimeZone(_) => Cron::parse(cron, TIME_ZONE_DEFAULT).err(),
            InvalidSchedule::Expression { .. } => None,
        };
        for error in expression_error.into_iter().chain([error]) {
            let (field, remedy) = match error {
                InvalidSchedule::TimeZone(_) => {
                    ("tz", "use a name such as Europe/Berlin or UTC".to_owned())
                }
                InvalidSchedule::Expression {
                    spelling: Some(ref spelling),
                    ..
                } => ("cron", format!("{}{spelling}", SuggestedSchedule::REMEDY)),
                InvalidSchedule::Expression { .. } => (
                    "cron",
                    "use five fields (minute hour day-of-month month day-of-week) or a shortcut \
                     such as @daily"
                        .to_owned(),
                ),
            };
            problems.add(field, error.to_string(), remedy);
        }
        None
    }
}

/// Checks a duration against the maximum, and truncates it to milliseconds.
fn check_duration(
    field: &'static str,
    value: Option<Duration>,
    problems: &mut Problems,
) -> Option<Duration> {
    let span = value?;
    if span > SPAN_MAX {
        let message = format!("{} is too long", duration::format(span));
        let max = duration::format(SPAN_MAX);
        problems.add(field, message, format!("use at most {max}"));
        return None;
    }
    Some(Duration::from_millis(
        u64::try_from(span.as_millis()).unwrap_or(u64::MAX),
    ))
}

/// A grace period that allows for a job's varying run time: a tenth of the interval in whole minutes,
/// or half of an interval below two minutes. `forms.js` shows the same value while the user types.
#[must_use]
pub fn proposed_grace(every: Duration) -> Duration {
    Duration::from_secs(match every.as_secs() {
        every @ ..120 => every.div_ceil(2),
        every => (every / 600).max(1) * 60,
    })
}
