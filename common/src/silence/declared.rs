//! Silences in configuration files: validation, identity, and conversion back to a draft.
//!
//! Applying a file twice must change nothing, so a declared schedule cannot depend on the time at
//! which it is applied.

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::{self, DateTime};
use jiff::tz::TimeZone;
use vigilmon_model::id::SilenceId;
use vigilmon_model::name::Name;
use vigilmon_model::problem::{Problem, Problems};
use vigilmon_model::time::Time;
use vigilmon_model::zones;

use super::{End, Schedule, Silence, SilenceDraft, Window};
use crate::heartbeat::{Cron, TIME_ZONE_DEFAULT};
use crate::notify::route::RouteNames;

/// Starts the generated name of a silence that a file declares without a name.
const GENERATED_PREFIX: &str = "auto-";

impl SilenceDraft {
    /// Validates an entry of a configuration file. Unlike [`Self::check`], it accepts a one-time
    /// window that has ended. The caller sets `created_by`.
    pub fn check_declared(
        &self,
        names: &impl RouteNames,
        id: SilenceId,
        now: Time,
    ) -> Result<Silence, Problems> {
        let checked = match self.resolve(now) {
            Ok(Some(Schedule::Once(window))) if window.ends_at <= now => {
                // Its monitors and channels may have been removed since then.
                let unmatched = Self {
                    monitors: Vec::new(),
                    channels: Vec::new(),
                    ..self.clone()
                };
                unmatched.with_schedule(Ok(Schedule::Once(window)), names, id, "", now)
            }
            resolved => {
                let schedule = resolved.and_then(|schedule| {
                    self.reject_relative_start()?;
                    self.bounded(schedule, now)
                });
                self.with_schedule(schedule, names, id, "", now)
            }
        };
        checked.map_err(|problems| with_keys_for_flags(&problems))
    }

    /// The entry with `is_stored_zone` set, if one of the silences that it can define has its zone.
    #[must_use]
    pub fn over(&self, stored: &[Silence]) -> Self {
        let name = self.maintenance.as_ref().or(self.name.as_ref());
        let has_zone = |it: &Silence| {
            it.time_zone == self.time_zone && name.is_none_or(|name| *name == it.name())
        };
        Self {
            is_stored_zone: !self.time_zone.is_empty() && stored.iter().any(has_zone),
            ..self.clone()
        }
    }

    fn reject_relative_start(&self) -> Result<(), Problems> {
        let mut problems = Problems::none();
        let is_daily = self.every.trim().eq_ignore_ascii_case("daily");
        if self.cron.is_empty() && !is_daily && !self.has_start_date() {
            problems.add(
                "at",
                "needs a date, or the schedule would depend on when the file is applied",
                "use a value such as '2027-03-28 02:30', or repeat it with `every: daily` or `cron`",
            );
        }
        problems.or(())
    }
}

fn with_keys_for_flags(problems: &Problems) -> Problems {
    let rewrite = |text: &str| {
        let keys = ["at", "every", "cron", "for", "until", "tz"];
        keys.iter().fold(text.to_owned(), |text, key| {
            text.replace(&format!("--{key}"), &format!("`{key}`"))
        })
    };
    let mut rewritten = Problems::none();
    for problem in problems.as_slice() {
        let problem = Problem {
            message: rewrite(&problem.message),
            remedy: rewrite(&problem.remedy),
            ..problem.clone()
        };
        rewritten.extend(problem.into());
    }
    rewritten
}

/// For each declared silence, returns the index of the stored silence that it defines.
///
/// A named entry is identified by its name. An unnamed entry is identified by its whole definition,
/// or else by its matchers among the silences that earlier unnamed entries created.
#[must_use]
pub fn pair_with_stored(declared: &[&Silence], stored: &[Silence]) -> Vec<Option<usize>> {
    type Rule = fn(&Silence, &Silence) -> bool;
    let rules: [Rule; 3] = [
        |new, old| new.is_named() && new.name() == old.name(),
        |new, old| !new.is_named() && new.has_same_definition(old),
        |new, old| {
            let is_generated = |name: &Name| name.as_str().starts_with(GENERATED_PREFIX);
            !new.is_named()
                && old.name.as_ref().is_some_and(is_generated)
                && new.has_same_matchers(old)
        },
    ];
    let mut pairs = vec![None; declared.len()];
    let mut is_taken = vec![false; stored.len()];
    for rule in rules {
        for (new, pair) in declared
            .iter()
            .zip(&mut pairs)
            .filter(|(_, pair)| pair.is_none())
        {
            *pair = (0..stored.len()).find(|&index| !is_taken[index] && rule(new, &stored[index]));
            if let Some(index) = *pair {
                is_taken[index] = true;
            }
        }
    }
    pairs
}

impl Silence {
    /// Whether it has a name other than the end of its ID.
    #[must_use]
    pub fn is_named(&self) -> bool {
        self.explicit_name().is_some()
    }

    /// Whether it is a one-time silence from `silence add`, which is not part of the configuration.
    #[must_use]
    pub fn is_ad_hoc(&self) -> bool {
        !self.is_named() && matches!(self.schedule, Schedule::Once(_))
    }

    /// Whether it is a one-time window that was ended, and would otherwise still apply.
    #[must_use]
    pub fn was_ended_early(&self, now: Time) -> bool {
        self.ended_at.is_some()
            && matches!(self.schedule, Schedule::Once(window) if now < window.ends_at)
    }

    /// Whether both have the same type, texts, matchers and schedule.
    #[must_use]
    pub fn has_same_definition(&self, other: &Self) -> bool {
        self.maintenance == other.maintenance
            && self.reason == other.reason
            && self.announcement == other.announcement
            && self.schedule == other.schedule
            && self.has_same_matchers(other)
    }

    fn has_same_matchers(&self, other: &Self) -> bool {
        self.monitors == other.monitors
            && self.labels == other.labels
            && self.severity == other.severity
            && self.channels == other.channels
    }

    /// Returns a declared silence as it is to be stored, in place of `former` if there is one.
    #[must_use]
    pub fn replacing(mut self, former: Option<&Self>) -> Self {
        if !self.is_named() {
            self.name = match former {
                Some(former) => former.name.clone(),
                None => Name::parse(&format!("{GENERATED_PREFIX}{}", self.name())).ok(),
            };
        }
        if let Some(former) = former {
            self.id = former.id;
            self.created_by.clone_from(&former.created_by);
            self.created_at = former.created_at;
        }
        self
    }

    /// Returns a draft that has only the schedule set, and that resolves to the same schedule at any
    /// time.
    #[must_use]
    pub fn schedule_draft(&self) -> SilenceDraft {
        let (candidates, fallback) = match &self.schedule {
            Schedule::Once(window) => one_time_drafts(*window, &self.time_zone),
            Schedule::Repeated { cron, from, end } => recurring_drafts(cron, *from, *end),
        };
        // A local time can be skipped or repeated, so the readable forms are not always exact.
        let is_exact = |draft: &SilenceDraft| {
            let resolved = draft.resolve(self.created_at);
            resolved.is_ok_and(|schedule| schedule.as_ref() == Some(&self.schedule))
        };
        candidates.into_iter().find(is_exact).unwrap_or(fallback)
    }
}

/// The forms in the original time zone, and the form in UTC.
fn one_time_drafts(window: Window, time_zone: &str) -> (Vec<SilenceDraft>, SilenceDraft) {
    let length = window.ends_at.since(window.starts_at);
    let draft = |time_zone: &str, span: Option<Duration>| {
        let zone = zones::get(time_zone).unwrap_or(TimeZone::UTC);
        let text = |time| date_time_text(local(time, &zone));
        SilenceDraft {
            at: text(window.starts_at),
            span,
            until: if span.is_some() {
                String::new()
            } else {
                text(window.ends_at)
            },
            time_zone: time_zone.to_owned(),
            ..SilenceDraft::default()
        }
    };
    let span = Some(length).filter(|length| length.subsec_nanos() == 0);
    (
        vec![draft(time_zone, span), draft(time_zone, None)],
        draft(TIME_ZONE_DEFAULT, span),
    )
}

/// The forms with `at` and `every`, and the form with `cron`, which cannot have a start date.
fn recurring_drafts(cron: &Cron, from: Time, end: End) -> (Vec<SilenceDraft>, SilenceDraft) {
    let (span, until) = match end {
        End::After(span) => (Some(span), String::new()),
        End::At(time) => (None, time_text(time)),
    };
    let base = SilenceDraft {
        span,
        until,
        time_zone: cron.time_zone().to_owned(),
        is_stored_zone: true,
        ..SilenceDraft::default()
    };
    let mut fields = cron
        .expression()
        .split(' ')
        .map(|field| field.parse::<i8>().ok());
    let time = match (fields.next().flatten(), fields.next().flatten()) {
        (Some(minute), Some(hour)) => civil::Time::new(hour, minute, 0, 0).ok(),
        _ => None,
    };
    let draft = |at: String, every: &str| SilenceDraft {
        at,
        every: every.to_owned(),
        ..base.clone()
    };
    let candidates = match time {
        None => Vec::new(),
        Some(time) if from == Time::EPOCH => vec![draft(time_text(time), "daily")],
        Some(time) => {
            // If the clocks skip midnight, `from` is on the previous day.
            let date = local(from, cron.zone()).date();
            let dates = [Some(date), date.tomorrow().ok()].into_iter().flatten();
            let starts = dates.map(|date| date_time_text(date.to_datetime(time)));
            starts
                .flat_map(|at| ["daily", "weekly"].map(|every| draft(at.clone(), every)))
                .collect()
        }
    };
    let cron = cron.expression().to_owned();
    (candidates, SilenceDraft { cron, ..base })
}

pub(super) fn local(time: Time, zone: &TimeZone) -> DateTime {
    zone.to_datetime(Timestamp::from_millisecond(time.as_millis()).unwrap_or_default())
}

pub(super) fn date_time_text(local: DateTime) -> String {
    format!("{} {}", local.date(), time_text(local.time()))
}

fn time_text(time: civil::Time) -> String {
    match (time.second(), time.subsec_nanosecond()) {
        (0, 0) => time.strftime("%H:%M").to_string(),
        _ => time.to_string(),
    }
}

#[cfg(test)]
mod tests;
