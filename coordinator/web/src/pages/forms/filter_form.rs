//! The monitor, label and time zone inputs of filter forms: their syntax, suggestions and errors.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use vigilmon_api::api::{Resources, Viewer};
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_common::{matcher, zones};

use super::fields::{sentences, watched_names};

/// The most names that a filter suggests. Others can be typed.
const SUGGESTIONS_MAX: usize = 200;

/// The time zone that a `tz` parameter specifies. A missing or unknown zone means UTC.
pub(crate) fn time_zone(tz: &str) -> TimeZone {
    zones::get(tz).unwrap_or(TimeZone::UTC)
}

/// The name of [`time_zone`], for display.
pub(crate) fn time_zone_name(tz: &str) -> &str {
    if zones::get(tz).is_some() { tz } else { "UTC" }
}

pub(crate) fn date_at(time: Time, zone: &TimeZone) -> Date {
    let time = Timestamp::from_millisecond(time.as_millis()).unwrap_or_default();
    zone.to_datetime(time).date()
}

/// Parses exactly what a date input submits.
pub(crate) fn parse_date(text: &str) -> Option<Date> {
    let date = text.parse::<Date>().ok();
    date.filter(|date| date.to_string() == text)
}

/// A date input would discard any other text, such as a time or a typo.
pub(crate) fn date_input_type(text: &str) -> &'static str {
    match text.is_empty() || parse_date(text).is_some() {
        true => "date",
        false => "text",
    }
}

pub(crate) fn reject_date(field: &str, text: &str, problems: &mut Problems) {
    let message = format!("“{text}” is not a valid date");
    problems.add(
        field,
        message,
        "use the format YYYY-MM-DD, such as 2026-11-01",
    );
}

/// Parses the label text of a filter, which may be blank.
pub(crate) fn parse_labels(text: &str, problems: &mut Problems) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    if text.trim().is_empty() {
        return labels;
    }
    let pairs = matcher::parse_labels(text).unwrap_or_else(|error| {
        // The message is displayed without code spans.
        let message = error.message.replacen('`', "“", 1).replacen('`', "”", 1);
        problems.add("label", message, error.remedy);
        Vec::new()
    });
    for (key, value) in pairs {
        let previous = labels.insert(key.clone(), value.clone());
        if previous.is_some_and(|previous| previous != value) {
            let message = format!("the label “{key}” has two different values");
            problems.add("label", message, "remove one of them");
        }
    }
    labels
}

/// The name of the monitor or heartbeat with this ID or name. An exact match overrides one that
/// differs in case. An unknown reference is returned unchanged, for validation to report.
pub(crate) fn watched_name(ctx: &Viewer, reference: &str) -> String {
    let monitor = ctx.monitor(reference).map(|one| one.spec.name.to_string());
    let heartbeat = |_| {
        ctx.heartbeat(reference)
            .map(|one| one.spec.name.to_string())
    };
    monitor.or_else(heartbeat).unwrap_or_else(|_| {
        let (directory, folded) = (ctx.resources(), reference.to_lowercase());
        let found = watched_names(&directory).find(|name| name.to_lowercase() == folded);
        found.unwrap_or_else(|| reference.to_owned())
    })
}

pub(crate) fn suggested_names(directory: &Resources) -> Vec<String> {
    watched_names(directory).take(SUGGESTIONS_MAX).collect()
}

/// The problems with a filter form, for `pages/forms/filters.html`.
pub(crate) struct FilterErrors(pub(crate) Problems);

impl FilterErrors {
    pub(crate) fn messages(&self) -> Vec<String> {
        let problems = self.0.as_slice().iter();
        problems
            .map(|one| sentences(&one.message, &one.remedy))
            .collect()
    }

    /// The attributes that mark an input as invalid, if it is.
    pub(crate) fn attributes(&self, field: &str) -> &'static str {
        match self.0.as_slice().iter().any(|one| one.field == field) {
            true => " aria-invalid=\"true\" aria-describedby=\"filter-errors\"",
            false => "",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_separated_by_commas_that_precede_a_key() {
        let mut problems = Problems::none();
        let labels = parse_labels(" team = web, zones=a,b ,", &mut problems);
        let pairs: Vec<_> = labels
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        assert_eq!(pairs, ["team=web", "zones=a,b"]);
        assert!(problems.is_empty());
        for invalid in ["team", "=web", "team=a, team=b", "team!=a"] {
            let mut problems = Problems::none();
            parse_labels(invalid, &mut problems);
            assert_eq!(problems.as_slice().len(), 1, "{invalid}");
        }
    }
}
