//! The period of the uptime report: how a URL specifies it, and what it is called.

use jiff::civil::Date;
use vigilmon_common::problem::Problems;
use vigilmon_common::uptime::DAY;
use vigilmon_common::uptime::report::{Days, Month, RETENTION};

use crate::pages::components::params::Params;
use crate::pages::forms::filter_form::{parse_date, reject_date};

pub(super) const RETENTION_DAYS: u64 = RETENTION.as_secs() / DAY.as_secs();

/// Reads `since` and `until`, or else `month`. `None` if they are missing or invalid.
pub(super) fn read(params: &Params, today: Date, problems: &mut Problems) -> Option<Days> {
    let (since, until) = (params.one("since"), params.one("until"));
    if since.is_empty() && until.is_empty() {
        return read_month(params.one("month"), problems).map(Days::from);
    }
    let mut date = |field: &str, text: &str| {
        let date = parse_date(text).filter(|it| (1970..9999).contains(&it.year()));
        if date.is_none() && !text.is_empty() {
            reject_date(field, text, problems);
        }
        date
    };
    let first = date("since", since);
    let last = date("until", until).or(until.is_empty().then_some(today));
    if since.is_empty() {
        problems.add("since", "the start is missing", "specify the first day");
    }
    let (first, last) = first.zip(last)?;
    let message = if first > last && until.is_empty() {
        "the start is in the future".to_owned()
    } else if first > last {
        "the start is after the end".to_owned()
    } else if last.duration_since(first).unsigned_abs() + DAY > RETENTION {
        format!("the period is longer than {RETENTION_DAYS} days")
    } else {
        return Some(Days { first, last });
    };
    problems.add("since", message, "change one of the dates");
    None
}

fn read_month(text: &str, problems: &mut Problems) -> Option<Month> {
    match text.parse::<Month>() {
        Ok(month) => Some(month),
        Err(_) if text.is_empty() => None,
        Err(error) => {
            let message = format!("“{text}” is not a valid month");
            problems.add("month", message, error.to_string());
            None
        }
    }
}

pub(super) fn title(days: Days) -> String {
    match days.month() {
        Some(month) => format!("Uptime in {}", month.name()),
        None if days.first == days.last => format!("Uptime on {}", days.first),
        None => format!("Uptime from {} to {}", days.first, days.last),
    }
}

pub(super) fn file_name(days: Days) -> String {
    match days.month() {
        Some(month) => format!("uptime-{month}.csv"),
        None => format!("uptime-{}-to-{}.csv", days.first, days.last),
    }
}
