//! Converts Uptime Kuma's maintenance windows.
//!
//! A window that cannot be expressed is skipped instead of widened, because a wider window would
//! hold alerts that Uptime Kuma sent.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use vigilmon_common::heartbeat::Cron;
use vigilmon_common::time::Time;
use vigilmon_common::zones;

use super::Monitors;
use super::tables::{Row, Tables};
use crate::import::{Id, Import, Kind, Object};

#[cfg(test)]
mod tests;

/// The limit of `announce`, in characters.
const ANNOUNCEMENT_MAX: usize = 1000;
/// The most one-time windows that replace a recurring window with an end date.
const OCCURRENCES_MAX: usize = 12;

/// A row of `maintenance` with its date range.
struct Window<'a> {
    row: &'a Row,
    title: &'a str,
    zone: TimeZone,
    start: Option<DateTime>,
    end: Option<DateTime>,
    /// The current time in `zone`.
    now: DateTime,
}

pub(super) fn import(tables: &Tables, monitors: &Monitors, now: Time, import: &mut Import) {
    let affected = tables.grouped("monitor_maintenance", "maintenance_id");
    let announced = tables.grouped("maintenance_status_page", "maintenance_id");
    let server_zone = tables.setting("serverTimezone");
    let server_zone = server_zone.as_ref().and_then(|zone| zone.as_str());
    for row in tables.rows("maintenance") {
        let title = row.trimmed("title");
        let title = title.unwrap_or_else(|| format!("Maintenance {}", row.id()));
        let links = affected.get(&row.id()).into_iter().flatten();
        let linked = links.filter_map(|link| monitors.get(&link.integer("monitor_id")?));
        let checks: BTreeSet<Id> = linked.flat_map(|it| it.checks.iter().copied()).collect();

        let own_zone = row.trimmed("timezone");
        let own_zone = own_zone.as_deref().filter(|zone| *zone != "SAME_AS_SERVER");
        let zone_name = own_zone.or(server_zone);
        let Some(zone) = zones::get(zone_name.unwrap_or("UTC")) else {
            let reason = "its time zone is unknown; create it with `vigilmon maintenance add`";
            skip(&checks, &title, reason, import);
            continue;
        };
        let window = Window {
            row,
            title: &title,
            start: date_time(row, "start_date"),
            end: date_time(row, "end_date"),
            now: local(now, &zone),
            zone,
        };
        let strategy = row.trimmed("strategy").unwrap_or_default();
        let has_ended = strategy != "manual" && window.end.is_some_and(|end| end <= window.now);
        if row.integer("active") == Some(0) || has_ended {
            import.note("maintenance windows that have ended or are paused are not imported");
            continue;
        }
        let objects = match strategy.as_str() {
            _ if checks.is_empty() => Err("it affects no monitors; to announce it, use \
                `vigilmon status-page post`"
                .to_owned()),
            "manual" => {
                pause(&checks, &title, import);
                let reason = "manual maintenance has no end, so its monitors are paused instead";
                import.skip(Kind::Maintenance, &title, reason);
                continue;
            }
            "single" => window.single(),
            _ => window.recurring(strategy == "recurring-interval"),
        };
        let objects = objects.unwrap_or_else(|reason| {
            skip(&checks, &title, &reason, import);
            Vec::new()
        });
        for mut object in objects {
            for &check in &checks {
                object.refer("monitor", check);
            }
            object.fields.set("tz", zone_name.unwrap_or("UTC"));
            if zone_name.is_none() {
                object.warn(
                    "it uses the server's time zone, which the database does not contain; correct \
                     `tz` unless that is UTC",
                );
            }
            if announced.contains_key(&row.id()) {
                object.fields.set("announce", window.announcement());
            }
            import.add(object);
            import.note(
                "checks keep running during maintenance; notifications are held, and every status \
                 page that lists an affected monitor shows the window",
            );
        }
    }
}

fn skip(checks: &BTreeSet<Id>, title: &str, reason: &str, import: &mut Import) {
    import.skip(Kind::Maintenance, title, reason);
    for &check in checks {
        import.object_mut(check).warn(format!(
            "maintenance window \"{title}\" was skipped, so alerts are sent during it"
        ));
    }
}

/// Uptime Kuma does not check a monitor while it is under maintenance.
fn pause(checks: &BTreeSet<Id>, title: &str, import: &mut Import) {
    for &check in checks {
        let object = import.object_mut(check);
        object.fields.set("paused", true);
        object.warn(format!(
            "it is paused because of the manual maintenance \"{title}\"; set `paused: false` when \
             the work is done"
        ));
    }
}

fn date_time(row: &Row, column: &str) -> Option<DateTime> {
    row.trimmed(column)?.parse().ok()
}

fn local(time: Time, zone: &TimeZone) -> DateTime {
    zone.to_datetime(Timestamp::from_millisecond(time.as_millis()).unwrap_or_default())
}

fn minutes(time: DateTime) -> String {
    time.strftime("%Y-%m-%d %H:%M").to_string()
}

impl Window<'_> {
    fn single(&self) -> Result<Vec<Object>, String> {
        let (start, end) = self
            .start
            .zip(self.end)
            .ok_or("it has no start or no end")?;
        Ok(vec![self.once(start, end)])
    }

    fn once(&self, start: DateTime, end: DateTime) -> Object {
        let mut object = Object::maintenance(self.title);
        object.fields.set("at", minutes(start));
        object.fields.set("until", minutes(end));
        object
    }

    fn recurring(&self, is_interval: bool) -> Result<Vec<Object>, String> {
        let seconds = self.row.integer("duration");
        let seconds = seconds.and_then(|seconds| u32::try_from(seconds).ok());
        let seconds = seconds.filter(|seconds| *seconds > 0);
        let length = Duration::from_secs(seconds.ok_or("it has no duration")?.into());
        let expression = self.expression(is_interval)?;
        let cron = Cron::parse(&expression, self.zone.iana_name().unwrap_or("UTC"))
            .map_err(|error| format!("its schedule is not supported: {error}"))?;

        if let Some(objects) = self.remaining_occurrences(&cron, length) {
            return Ok(objects);
        }
        let mut objects = match self.start.filter(|start| *start > self.now) {
            Some(start) => self.starting_later(&cron, start)?,
            None => {
                let mut object = Object::maintenance(self.title);
                object.fields.set("cron", expression);
                vec![object]
            }
        };
        for object in &mut objects {
            object.fields.set("for", length);
            if let Some(end) = self.end {
                object.warn(format!(
                    "a recurring window has no end date; remove it on {}, or it keeps holding \
                     notifications",
                    end.date()
                ));
            }
        }
        Ok(objects)
    }

    /// The start times as a five-field cron expression.
    fn expression(&self, is_interval: bool) -> Result<String, String> {
        let stored = self.row.trimmed("cron").ok_or("it has no schedule")?;
        let mut fields: Vec<&str> = stored.split_whitespace().collect();
        // Uptime Kuma accepts a leading field for seconds.
        if fields.len() == 6 {
            fields.remove(0);
        }
        // Version 1 puts the interval in the expression. Version 2 stores a daily one and skips runs.
        let days = self.row.integer("interval_day").unwrap_or(1);
        match (fields.as_slice(), self.start) {
            ([minute, hour, "*", "*", "*"], Some(start)) if is_interval && days == 7 => {
                let weekday = start.weekday().to_sunday_zero_offset();
                Ok(format!("{minute} {hour} * * {weekday}"))
            }
            ([_, _, "*", "*", "*"], _) if is_interval && days > 1 => Err(format!(
                "a window cannot repeat every {days} days; add a window with a `cron` schedule"
            )),
            _ => Ok(fields.join(" ")),
        }
    }

    /// The first `count` start times from `from` on.
    fn starts(&self, cron: &Cron, from: DateTime, count: usize) -> Vec<DateTime> {
        let Ok(from) = self.zone.to_timestamp(from) else {
            return Vec::new();
        };
        let times = cron.times_after(Time::from_millis(from.as_millisecond() - 1), count);
        let times = times.into_iter();
        times.map(|time| local(time, &self.zone)).collect()
    }

    /// One-time windows for the rest of the date range, if it ends soon enough.
    fn remaining_occurrences(&self, cron: &Cron, length: Duration) -> Option<Vec<Object>> {
        let end = self.end?;
        let in_progress = self.now.saturating_sub(length);
        let from = self.start.map_or(in_progress, |it| it.max(in_progress));
        let mut starts = self.starts(cron, from, OCCURRENCES_MAX + 1);
        starts.retain(|start| *start < end);
        let occurrence = |start: &DateTime| {
            let mut object = self.once(*start, start.saturating_add(length).min(end));
            object.qualify(&start.date().to_string());
            object
        };
        (starts.len() <= OCCURRENCES_MAX).then(|| starts.iter().map(occurrence).collect())
    }

    /// Only `every: daily` and `every: weekly` can have a start date.
    fn starting_later(&self, cron: &Cron, start: DateTime) -> Result<Vec<Object>, String> {
        let fields: Vec<&str> = cron.expression().split_whitespace().collect();
        let is_weekly = matches!(
            fields.as_slice(),
            [minute, hour, "*" | "*/1", "*", weekdays]
                if minute.parse::<u8>().is_ok()
                    && hour.parse::<u8>().is_ok()
                    && !weekdays.contains(['#', 'L'])
        );
        if !is_weekly {
            return Err(format!(
                "its schedule cannot have a start date; add a window with `cron: '{}'` on {}",
                cron.expression(),
                start.date()
            ));
        }
        let mut starts = self.starts(cron, start, 7);
        let next_week = start.saturating_add(7.days());
        starts.retain(|first| *first < next_week);
        let repeated = |first: &DateTime, every: &str| {
            let mut object = Object::maintenance(self.title);
            object.fields.set("at", minutes(*first));
            object.fields.set("every", every);
            object
        };
        if starts.len() == 7 {
            return Ok(vec![repeated(&starts[0], "daily")]);
        }
        let weekly = starts.iter().map(|first| {
            let mut object = repeated(first, "weekly");
            object.qualify(&first.strftime("%A").to_string());
            object
        });
        Ok(weekly.collect())
    }

    fn announcement(&self) -> String {
        let text = match self.row.trimmed("description") {
            Some(description) => format!("{}\n{description}", self.title),
            None => self.title.to_owned(),
        };
        let printable = text.chars().filter(|c| !c.is_control() || *c == '\n');
        printable.take(ANNOUNCEMENT_MAX).collect()
    }
}
