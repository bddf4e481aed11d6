//! Partial changes to a stored silence.
//!
//! The result replaces the silence as an entry of a configuration file does. The maintenance log, not
//! this module, keeps an edit from changing past uptime.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::civil;
use vigilmon_model::duration;
use vigilmon_model::name::Name;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;
use vigilmon_model::time_input::TimeInput;

use super::declared::{date_time_text, local};
use super::{End, Schedule, Silence, SilenceDraft, Window};
use crate::notify::route::RouteNames;
use crate::references::WithStoredNames;

/// The settings to change, as in [`SilenceDraft`]. `None` keeps the stored value.
#[derive(Clone, Debug, Default)]
pub struct SilenceEdit {
    pub reason: Option<String>,
    pub announcement: Option<String>,
    pub monitors: Option<Vec<String>>,
    pub labels: Option<BTreeMap<String, String>>,
    pub severity: Option<Vec<String>>,
    pub channels: Option<Vec<String>>,
    /// A time of day keeps the date.
    pub at: Option<String>,
    pub every: Option<String>,
    pub cron: Option<String>,
    /// The duration and the end time, which replace each other.
    pub end: Option<(Option<Duration>, String)>,
    pub time_zone: Option<String>,
}

impl SilenceEdit {
    /// Returns the silence to store in place of `stored`. A window in progress ends now if it is
    /// shortened to a time that has passed.
    pub fn apply(
        &self,
        stored: &Silence,
        names: &impl RouteNames,
        now: Time,
    ) -> Result<Silence, Problems> {
        fn texts<T: ToString>(edited: Option<&Vec<String>>, stored: &[T]) -> Vec<String> {
            let stored = || stored.iter().map(ToString::to_string).collect();
            edited.cloned().unwrap_or_else(stored)
        }
        let name = |name: &Option<Name>| name.as_ref().map(ToString::to_string);
        let announcement = self.announcement.as_ref().unwrap_or(&stored.announcement);
        let draft = SilenceDraft {
            maintenance: name(&stored.maintenance),
            name: name(&stored.name),
            reason: self.reason.as_ref().unwrap_or(&stored.reason).clone(),
            announcement: Some(announcement.clone()),
            monitors: texts(self.monitors.as_ref(), &stored.monitors),
            labels: self.labels.as_ref().unwrap_or(&stored.labels).clone(),
            severity: texts(self.severity.as_ref(), &stored.severity),
            channels: texts(self.channels.as_ref(), &stored.channels),
            ..self.schedule_draft(stored)
        };
        let mut ended_at = None;
        let schedule = if self.keeps_schedule() {
            Ok(stored.schedule.clone())
        } else {
            draft.resolve(now).and_then(|mut schedule| {
                if let Some(Schedule::Once(window)) = &mut schedule
                    && window.ends_at <= now
                    && continues(stored, *window, now)
                {
                    // Within a day of the start, a time of day that has passed means "end it now".
                    let is_old = now.since(window.starts_at) >= Duration::from_hours(24);
                    let Some(end) = next_end_time(&draft, now).filter(|_| is_old) else {
                        ended_at = Some(now);
                        return Ok(stored.schedule.clone());
                    };
                    window.ends_at = end;
                }
                draft.bounded(schedule, now)
            })
        };
        let names = WithStoredNames {
            names,
            stored: &stored.monitors,
            labels: stored.labels.clone(),
        };
        let edited = draft.with_schedule(schedule, &names, stored.id, "", now)?;
        Ok(Silence {
            ended_at,
            project: stored.project,
            ..edited.replacing(Some(stored))
        })
    }

    /// A warning if this edit has moved the start of a recurring window, but not its end time. That
    /// is not an error, because scripts may extend a window this way.
    #[must_use]
    pub fn length_warning(&self, stored: &Silence, edited: &Silence, now: Time) -> Option<String> {
        let (
            None,
            Schedule::Repeated {
                end: End::At(end), ..
            },
        ) = (&self.end, &stored.schedule)
        else {
            return None;
        };
        let (before, after) = (lengths(stored, *end, now), lengths(edited, *end, now));
        let new = duration::format(*after.difference(&before).last()?);
        let old = duration::format(*before.last()?);
        Some(format!(
            "the window now lasts {new} instead of {old}, because it still ends at {}; to move it, \
             run the command again with `--for {old}`",
            end.strftime("%H:%M")
        ))
    }

    fn keeps_schedule(&self) -> bool {
        !self.has_local_times() && self.end.is_none() && self.time_zone.is_none()
    }

    /// Whether the edit has values that are interpreted in its time zone.
    fn has_local_times(&self) -> bool {
        let has_end_time = self.end.as_ref().is_some_and(|end| !end.1.is_empty());
        self.at.is_some() || self.every.is_some() || self.cron.is_some() || has_end_time
    }

    /// The stored schedule with the edited settings.
    fn schedule_draft(&self, stored: &Silence) -> SilenceDraft {
        let mut draft = stored.schedule_draft();
        let stored_zone = draft_in(&stored.time_zone);
        draft.time_zone = self.time_zone.as_ref().unwrap_or(&stored.time_zone).clone();
        draft.is_stored_zone &= !draft.time_zone.is_empty() && draft.time_zone == stored.time_zone;
        if let Schedule::Once(window) = stored.schedule {
            let has_named_zone = self.at.as_deref().and_then(TimeInput::named_zone).is_some();
            if has_named_zone && self.time_zone.is_none() {
                draft.time_zone.clear();
            }
            // A time zone by itself moves the window. With times, it only says how to read them.
            let of_start = match self.has_local_times() {
                true => &draft,
                false => &stored_zone,
            };
            let zone = of_start.zone(&mut Problems::none());
            draft.at = date_time_text(local(window.starts_at, &zone));
            draft.span = Some(window.ends_at.since(window.starts_at));
            draft.until.clear();
        }
        if let Some(end) = &self.end {
            (draft.span, draft.until) = end.clone();
        }
        if let Some(cron) = &self.cron {
            draft.cron.clone_from(cron);
            if !cron.is_empty() {
                draft.at.clear();
                draft.every.clear();
            }
        }
        if let Some(every) = &self.every {
            draft.every.clone_from(every);
            if !every.is_empty() && self.cron.is_none() {
                draft.cron.clear();
            }
        }
        if let Some(at) = &self.at {
            let time = time_of_day(at);
            let kept_cron = time.filter(|_| self.cron.is_none());
            if let Some(cron) = kept_cron.and_then(|time| cron_at(&draft.cron, time)) {
                draft.cron = cron;
            } else if let (Some(time), Ok(TimeInput::Civil(start))) =
                (time, TimeInput::parse(&draft.at))
            {
                draft.at = date_time_text(start.date().to_datetime(time));
            } else {
                draft.at.clone_from(at);
            }
        }
        draft
    }
}

/// The lengths of a silence's windows, which end at this local time. Those of a recurring one are
/// measured on the local clock, so that a DST change does not count as a difference.
fn lengths(silence: &Silence, end: civil::Time, now: Time) -> BTreeSet<Duration> {
    let cron = match &silence.schedule {
        Schedule::Once(window) => return [window.ends_at.since(window.starts_at)].into(),
        Schedule::Repeated { cron, .. } => cron,
    };
    let mut lengths = BTreeSet::new();
    for start in cron.local_times_after(now) {
        let difference = start.time().duration_until(end).unsigned_abs();
        let length = match start.time() < end {
            true => difference,
            false => Duration::from_hours(24) - difference,
        };
        // Every matching day has the same start times.
        if !lengths.insert(length) {
            break;
        }
    }
    lengths
}

fn draft_in(time_zone: &str) -> SilenceDraft {
    SilenceDraft {
        time_zone: time_zone.to_owned(),
        ..SilenceDraft::default()
    }
}

/// Whether `edited` has the start of a one-time window that is in progress.
fn continues(stored: &Silence, edited: Window, now: Time) -> bool {
    stored.holds_until(now).is_some()
        && matches!(stored.schedule, Schedule::Once(window) if window.starts_at == edited.starts_at)
}

/// The next occurrence of `until`, if that is a time of day.
fn next_end_time(draft: &SilenceDraft, now: Time) -> Option<Time> {
    let zone = draft.zone(&mut Problems::none());
    let window = End::At(time_of_day(&draft.until)?).window(local(now, &zone), &zone)?;
    Some(window.ends_at)
}

fn time_of_day(text: &str) -> Option<civil::Time> {
    match TimeInput::parse(text.trim()) {
        Ok(TimeInput::TimeOfDay(time)) => Some(time),
        _ => None,
    }
}

/// The expression with another time of day, if it has exactly one.
fn cron_at(expression: &str, time: civil::Time) -> Option<String> {
    let mut fields = expression.splitn(3, ' ');
    let mut is_number = || fields.next().is_some_and(|it| it.parse::<u8>().is_ok());
    let has_one_time = is_number() && is_number();
    let days = fields.next().filter(|_| has_one_time)?;
    Some(format!("{} {} {days}", time.minute(), time.hour()))
}

#[cfg(test)]
mod tests;
