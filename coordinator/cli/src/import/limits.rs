//! Brings a monitor's settings within Vigilmon's limits, with a warning for each change.

use std::time::Duration;

use vigilmon_common::duration::{format, parse};
use vigilmon_common::monitor::draft::{
    DOWN_AFTER_MAX, INTERVAL_DEFAULT, INTERVAL_MAX, INTERVAL_MIN, TIMEOUT_MIN,
};

use super::{Document, Fields, Object};

const REDIRECTS_MAX: u32 = 20;
const COUNT_MAX: u32 = 255;

pub(super) fn apply(monitor: &mut Object) {
    clamp_durations(monitor);
    if let Some(original) =
        duration(&monitor.fields, "down_after").filter(|it| *it > DOWN_AFTER_MAX)
    {
        monitor.fields.set("down_after", DOWN_AFTER_MAX);
        let (limit, original) = (format(DOWN_AFTER_MAX), format(original));
        monitor.warn(format!(
            "`down_after` is {limit} instead of {original}, because that is the maximum"
        ));
    }
    for key in ["failures", "successes"] {
        if let Some(warning) = clamp_count(&mut monitor.fields, key, 1, COUNT_MAX) {
            monitor.warn(warning);
        }
    }
    if let Some(warning) = clamp_count(&mut monitor.options, "follow_redirects", 0, REDIRECTS_MAX) {
        monitor.warn(warning);
    }
}

fn clamp_durations(monitor: &mut Object) {
    let original = match duration(&monitor.fields, "every") {
        Some(every) => every,
        // A variable can have any value.
        None if monitor.fields.has("every") => INTERVAL_MAX,
        None => INTERVAL_DEFAULT,
    };
    let every = original.clamp(INTERVAL_MIN, INTERVAL_MAX);
    if every != original {
        monitor.fields.set("every", every);
        monitor.warn(format!(
            "the interval is {} instead of {}, because it must be between {} and {}",
            format(every),
            format(original),
            format(INTERVAL_MIN),
            format(INTERVAL_MAX)
        ));
    }
    let Some(original) = duration(&monitor.fields, "timeout") else {
        return;
    };
    let timeout = original.clamp(TIMEOUT_MIN, every);
    let reason = match original.cmp(&timeout) {
        std::cmp::Ordering::Equal => return,
        std::cmp::Ordering::Less => "which is the minimum",
        std::cmp::Ordering::Greater => {
            "because it cannot exceed the interval; raise both to keep it"
        }
    };
    monitor.fields.set("timeout", timeout);
    let (timeout, original) = (format(timeout), format(original));
    monitor.warn(format!(
        "the timeout is {timeout} instead of {original}, {reason}"
    ));
}

pub(super) fn duration(fields: &Fields, key: &str) -> Option<Duration> {
    match fields.get(key)? {
        Document::Text(text) => parse(text).ok(),
        _ => None,
    }
}

/// Returns a warning if it changes the value.
fn clamp_count(fields: &mut Fields, key: &str, min: u32, max: u32) -> Option<String> {
    let Some(&Document::Number(original)) = fields.get(key) else {
        return None;
    };
    let count = original.clamp(min, max);
    fields.set(key, count);
    (count != original).then(|| {
        format!(
            "`{key}` is {count} instead of {original}, because it must be between {min} and {max}"
        )
    })
}
