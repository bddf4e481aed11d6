//! Validation of silences, and parsing of their schedules.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::{self, Date, DateTime};
use jiff::tz::TimeZone;
use vigilmon_model::id::{ProjectId, SilenceId};
use vigilmon_model::matcher::Matcher;
use vigilmon_model::monitor::draft::common::check_label_selector;
use vigilmon_model::name::{Name, composed_values};
use vigilmon_model::phrase::ENDS_BEFORE_START;
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;
use vigilmon_model::time_input::TimeInput;
use vigilmon_model::zones;

use super::schedule::possible_instants;
use super::{End, Schedule, Silence, Window};
use crate::heartbeat::{Cron, TIME_ZONE_DEFAULT};
use crate::notify::route::{self, RouteNames};
use crate::public_text::public_text;

/// The longest continuous silence, so that a forgotten one ends.
const DURATION_MAX: Duration = Duration::from_hours(30 * 24);
/// Longest reason, in characters.
const REASON_MAX: usize = 200;
/// Longest announcement, in characters.
const ANNOUNCEMENT_MAX: usize = 1000;

/// An unvalidated silence. Unspecified strings are empty.
#[derive(Clone, Debug, Default)]
pub struct SilenceDraft {
    /// The name, if this is a maintenance window.
    pub maintenance: Option<String>,
    /// The name of a silence in a configuration file.
    pub name: Option<String>,
    pub reason: String,
    /// The text for status pages. When a configuration is applied, `None` keeps the stored text.
    pub announcement: Option<String>,
    /// Monitors and heartbeats by name or id.
    pub monitors: Vec<String>,
    /// Labels that the monitors and heartbeats must have.
    pub labels: BTreeMap<String, String>,
    /// Severity names.
    pub severity: Vec<String>,
    /// Channels by name or id.
    pub channels: Vec<String>,
    /// The start time: `2027-03-28 02:30` or `22:00`.
    pub at: String,
    /// `daily` or `weekly`.
    pub every: String,
    /// The start times, as a cron expression.
    pub cron: String,
    /// The duration of each window.
    pub span: Option<Duration>,
    /// The end time, in the same format as `at`.
    pub until: String,
    /// The zone of all these times. Defaults to the zone name in `at`, or else UTC.
    pub time_zone: String,
    /// Whether the stored silence has `time_zone`. A name that this host lacks then means UTC.
    pub is_stored_zone: bool,
}

/// A local time of day with an optional date.
#[derive(Clone, Copy)]
struct Local {
    date: Option<Date>,
    time: civil::Time,
}

impl SilenceDraft {
    /// Validates the draft.
    pub fn check(
        &self,
        names: &impl RouteNames,
        id: SilenceId,
        created_by: &str,
        now: Time,
    ) -> Result<Silence, Problems> {
        let schedule = self
            .resolve(now)
            .and_then(|schedule| self.bounded(schedule, now));
        self.with_schedule(schedule, names, id, created_by, now)
    }

    /// Validates everything except the schedule.
    pub(super) fn with_schedule(
        &self,
        schedule: Result<Schedule, Problems>,
        names: &impl RouteNames,
        id: SilenceId,
        created_by: &str,
        now: Time,
    ) -> Result<Silence, Problems> {
        let mut problems = Problems::none();
        let [maintenance, name] = [&self.maintenance, &self.name].map(|raw| {
            let raw = raw.as_ref()?;
            let invalid = format!("`{raw}` is not a valid name");
            let name = Name::parse(raw);
            name.map_err(|error| problems.add("name", invalid, error.to_string()))
                .ok()
        });
        let words = self
            .reason
            .split(|c: char| c.is_whitespace() || c.is_control());
        let reason = words
            .filter(|word| !word.is_empty())
            .collect::<Vec<_>>()
            .join(" ");
        if reason.chars().count() > REASON_MAX {
            problems.add(
                "reason",
                "is too long",
                format!("use at most {REASON_MAX} characters"),
            );
        }
        let announcement = self.announcement(&mut problems);
        let labels = self.labels.iter();
        let matchers = Vec::from_iter(labels.map(|(key, value)| Matcher::equal(key, value)));
        check_label_selector(&matchers, &names.stored_labels(), &mut problems);
        let monitors = route::monitors(&self.monitors, names, &mut problems);
        let severity = route::parse_each("severity", &self.severity, &mut problems);
        let channels = route::channels("channel", &self.channels, names, &mut problems);
        for reference in &self.channels {
            let channel = names.channel(reference);
            if channel.is_some_and(|id| names.is_rotation(id)) {
                let message = format!("`{reference}` is a rotation");
                problems.add("channel", message, "specify the channels of its members");
            }
        }
        let zone = self.zone(&mut Problems::none());
        match schedule {
            Ok(schedule) => problems.or(Silence {
                id,
                maintenance,
                name,
                time_zone: self.zone_name(&zone).to_owned(),
                reason,
                announcement,
                monitors,
                severity,
                channels,
                schedule,
                labels: composed_values(self.labels.clone()),
                created_by: created_by.to_owned(),
                created_at: now,
                ended_at: None,
                project: ProjectId::DEFAULT,
            }),
            Err(more) => {
                problems.extend(more);
                Err(problems)
            }
        }
    }

    fn announcement(&self, problems: &mut Problems) -> String {
        let raw = self.announcement.as_deref().unwrap_or_default();
        if raw.trim().is_empty() {
            return String::new();
        }
        if self.maintenance.is_none() {
            problems.add(
                "announce",
                "only maintenance windows appear on status pages",
                "create a maintenance window instead of a silence, or remove the announcement",
            );
        } else if !self.channels.is_empty() || !self.severity.is_empty() {
            problems.add(
                "announce",
                "a window that is limited to channels or severities does not appear on status pages",
                "remove the announcement, or the channels and severities",
            );
        }
        public_text(raw, ANNOUNCEMENT_MAX).unwrap_or_else(|error| {
            let remedy = format!("use plain text of at most {ANNOUNCEMENT_MAX} characters");
            problems.add("announce", error, remedy);
            String::new()
        })
    }

    pub(super) fn has_start_date(&self) -> bool {
        let at = parse_local("at", &self.at, &TimeZone::UTC, &mut Problems::none());
        at.is_some_and(|at| at.date.is_some())
    }

    /// The schedule, without the limits of [`Self::bounded`]. `None` if it ends before it starts.
    pub(super) fn resolve(&self, now: Time) -> Result<Option<Schedule>, Problems> {
        let mut problems = self.check_combinations();
        let zone = self.zone(&mut problems);
        self.schedule_in(zone, problems, now)
    }

    /// The schedule in `zone` instead of `time_zone`. A client uses this to convert a one-time
    /// window if its time zone has no IANA name.
    ///
    /// # Errors
    /// Everything that is wrong with the schedule.
    pub fn schedule_in_zone(&self, zone: TimeZone, now: Time) -> Result<Schedule, Problems> {
        let schedule = self.schedule_in(zone, self.check_combinations(), now)?;
        self.bounded(schedule, now)
    }

    fn schedule_in(
        &self,
        zone: TimeZone,
        mut problems: Problems,
        now: Time,
    ) -> Result<Option<Schedule>, Problems> {
        let at = parse_local("at", &self.at, &zone, &mut problems);
        let until = parse_local("until", &self.until, &zone, &mut problems);
        let clock =
            zone.to_datetime(Timestamp::from_millisecond(now.as_millis()).unwrap_or_default());
        let start = at.map(|at| at.date.unwrap_or(clock.date()).to_datetime(at.time));
        let cron = self.recurrence(start, &zone, &mut problems);
        let end_date = until.and_then(|until| Some(until.date?.to_datetime(until.time)));
        if cron.is_some() && end_date.is_some() {
            problems.add(
                "until",
                format!(
                    "`{}` includes a date, but the silence is recurring",
                    self.until
                ),
                "specify a time of day, such as 07:00, or use --for",
            );
        }
        problems.or(())?;

        let end = until.map_or(End::After(self.span.unwrap_or_default()), |until| {
            End::At(until.time)
        });
        let has_date = at.is_some_and(|at| at.date.is_some());
        let window = |start: DateTime| {
            let mut window = end.window(start, &zone)?;
            if let Some(end) = end_date {
                window.ends_at = possible_instants(end, &zone)?.1;
            }
            Some(window)
        };
        let first = match (start, end) {
            (None, End::After(span)) => Some(Window {
                starts_at: now,
                ends_at: now + span,
            }),
            (None, End::At(_)) => window(clock).map(|window| Window {
                starts_at: now,
                ..window
            }),
            (Some(start), _) if has_date => window(start),
            // Use today's window, or tomorrow's if that has ended.
            (Some(start), _) => window(start)
                .filter(|today| today.ends_at > now)
                .or_else(|| window(start.tomorrow().ok()?)),
        };
        let first = first.filter(|first| first.starts_at < first.ends_at);
        Ok(first.map(|first| match cron {
            Some(cron) => Schedule::Repeated {
                cron,
                end,
                from: if has_date {
                    first.starts_at.floor(Duration::from_mins(1))
                } else {
                    Time::EPOCH
                },
            },
            None => Schedule::Once(first),
        }))
    }

    /// Checks for missing and conflicting settings.
    fn check_combinations(&self) -> Problems {
        let mut problems = Problems::none();
        match (self.span, self.until.is_empty()) {
            (None, true) => problems.add(
                "for",
                "the silence has no end",
                "specify --for 2h or --until 07:00",
            ),
            (Some(_), false) => problems.add(
                "until",
                "cannot be combined with --for",
                "specify only one of them",
            ),
            _ => {}
        }
        if !self.cron.is_empty() && (!self.at.is_empty() || !self.every.is_empty()) {
            problems.add(
                "cron",
                "cannot be combined with --at or --every",
                "specify the start in only one way",
            );
        } else if !self.every.is_empty() && self.at.is_empty() {
            problems.add(
                "every",
                "requires a start time",
                "add --at, such as --at 22:00",
            );
        }
        problems
    }

    pub(super) fn zone(&self, problems: &mut Problems) -> TimeZone {
        match self.time_zone.trim() {
            "" => TimeInput::named_zone(&self.at).unwrap_or(TimeZone::UTC),
            name if self.is_stored_zone => zones::get(name).unwrap_or(TimeZone::UTC),
            name => zones::get(name).unwrap_or_else(|| {
                problems.add(
                    "tz",
                    format!("`{name}` is not a valid IANA time zone"),
                    "use a name such as Europe/Berlin or UTC",
                );
                TimeZone::UTC
            }),
        }
    }

    /// The name to store for the result of [`Self::zone`].
    fn zone_name<'a>(&'a self, zone: &'a TimeZone) -> &'a str {
        match self.is_stored_zone {
            true => self.time_zone.trim(),
            false => zone.iana_name().unwrap_or(TIME_ZONE_DEFAULT),
        }
    }

    /// The cron schedule of a recurring silence.
    fn recurrence(
        &self,
        first: Option<DateTime>,
        zone: &TimeZone,
        problems: &mut Problems,
    ) -> Option<Cron> {
        let expression = match self.every.trim().to_lowercase().as_str() {
            "" if self.cron.is_empty() => return None,
            "" => self.cron.clone(),
            "daily" => first?.strftime("%-M %-H * * *").to_string(),
            "weekly" => first?.strftime("%-M %-H * * %a").to_string(),
            other => {
                problems.add(
                    "every",
                    format!("`{other}` is not a valid recurrence"),
                    "use daily or weekly, or specify --cron",
                );
                return None;
            }
        };
        let cron = Cron::from_stored(&expression, self.zone_name(zone));
        cron.map_err(|error| {
            problems.add(
                "cron",
                error.to_string(),
                "use five fields, such as '30 2 * * sun'",
            )
        })
        .ok()
    }

    /// Rejects a schedule that is never active, or is active for too long.
    pub(super) fn bounded(
        &self,
        schedule: Option<Schedule>,
        now: Time,
    ) -> Result<Schedule, Problems> {
        let mut problems = Problems::none();
        if let Some(Schedule::Once(window)) = &schedule
            && window.starts_at < window.ends_at
            && window.ends_at <= now
        {
            problems.add(
                "at",
                "with this start time, the silence ends in the past",
                "specify a later time; to correct past uptime, run `vigilmon incident exclude`",
            );
            return Err(problems);
        }
        let (field, value) = match self.span {
            Some(span) => ("for", vigilmon_model::duration::format(span)),
            None => ("until", self.until.clone()),
        };
        match schedule.and_then(|schedule| Some((longest_run(&schedule, now)?, schedule))) {
            Some((span, schedule)) if span <= DURATION_MAX => return Ok(schedule),
            Some(_) => problems.add(
                field,
                format!("with `{value}`, the silence lasts more than 30 days without a break"),
                "shorten the silence, or pause the monitor",
            ),
            None => problems.add(
                field,
                format!("with `{value}`, the silence {ENDS_BEFORE_START}"),
                "the end must be in the future and after the start; also check --at and --tz",
            ),
        }
        Err(problems)
    }
}

/// The longest continuous active period in the 400 days from the first window. Adjacent windows
/// count as one.
fn longest_run(schedule: &Schedule, now: Time) -> Option<Duration> {
    // More than 30 days of windows that start every minute.
    let mut windows = schedule.windows_after(now).take(50_000).peekable();
    let mut run = *windows.peek()?;
    let horizon = run.starts_at + Duration::from_hours(400 * 24);
    let lengths = windows
        .take_while(|next| next.starts_at < horizon)
        .map(|next| {
            if next.starts_at > run.ends_at {
                run = next;
            }
            run.ends_at = run.ends_at.max(next.ends_at);
            run.ends_at.since(run.starts_at)
        });
    lengths.max()
}

fn parse_local(field: &str, raw: &str, zone: &TimeZone, problems: &mut Problems) -> Option<Local> {
    if raw.is_empty() {
        return None;
    }
    let text = raw.split_whitespace().collect::<Vec<_>>().join(" ");
    let dated = |full: DateTime| Local {
        date: Some(full.date()),
        time: full.time(),
    };
    let parsed = TimeInput::parse(&text).ok().map(|input| match input {
        TimeInput::Instant(instant) => dated(zone.to_datetime(instant)),
        TimeInput::Civil(full) => dated(full),
        TimeInput::TimeOfDay(time) => Local { date: None, time },
    });
    if parsed.is_none() {
        problems.add(
            field,
            format!("`{text}` is not a valid time"),
            "use a value such as 22:00 or '2027-03-28 02:30' (midnight is 00:00)",
        );
    }
    parsed
}
