//! Validates the fields that monitors and heartbeats share: name, severity, labels and channels.

use std::collections::BTreeMap;

use super::bounds::available_channels_hint;
use super::{LABELS_MAX, ValidationContext};
use crate::id::ChannelId;
use crate::matcher::{Matcher, Operator};
use crate::monitor::Severity;
use crate::name::{Name, composed, is_same};
use crate::problem::Problems;
use crate::text::excerpt;

/// In bytes.
const LABEL_KEY_MAX: usize = 63;
/// In characters.
const LABEL_VALUE_MAX: usize = 200;

pub fn name(input: Option<&String>, what: &str, problems: &mut Problems) -> Option<Name> {
    let Some(name) = input else {
        problems.add("name", format!("{what} needs a name"), "");
        return None;
    };
    let reject = |error: crate::name::InvalidName| {
        problems.add(
            "name",
            format!("`{}` is not a valid name", excerpt(name)),
            error.to_string(),
        );
    };
    Name::parse(name).map_err(reject).ok()
}

/// `critical`, `warning` or `info`.
pub fn severity(input: Option<&String>, problems: &mut Problems) -> Severity {
    let Some(text) = input else {
        return Severity::default();
    };
    text.trim().parse().unwrap_or_else(|_| {
        let message = format!("`{}` is not a valid severity", excerpt(text));
        problems.add("severity", message, "use critical, warning or info");
        Severity::default()
    })
}

/// Validates labels and normalizes their values, so that identical-looking values compare equal.
pub fn labels(
    input: Option<&BTreeMap<String, String>>,
    problems: &mut Problems,
) -> BTreeMap<String, String> {
    let labels = input.cloned().unwrap_or_default();
    check_label_count(labels.len(), problems);
    let key_char = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    for (key, value) in &labels {
        if !(1..=LABEL_KEY_MAX).contains(&key.len()) || !key.chars().all(key_char) {
            let remedy = format!("use 1 to {LABEL_KEY_MAX} characters from A-Z a-z 0-9 . _ - /");
            problems.add(
                "labels",
                format!("`{}` is not a valid label key", excerpt(key)),
                remedy,
            );
        }
        if value.chars().count() > LABEL_VALUE_MAX || value.chars().any(char::is_control) {
            let remedy = format!("use at most {LABEL_VALUE_MAX} characters on a single line");
            let message = format!("`{}` is not a valid label value", excerpt(value));
            problems.add("labels", message, remedy);
        }
    }
    normalized_labels(labels)
}

/// Validates the size of the label matchers of a route or silence, because nothing larger can match.
///
/// Also rejects a key that ends in `!`, which is what an older CLI sends for `team!=shop`. The `stored`
/// labels are exempt from that rule, so that their route or silence stays editable.
pub fn check_label_selector(
    matchers: &[Matcher],
    stored: &BTreeMap<String, String>,
    problems: &mut Problems,
) {
    check_label_count(matchers.len(), problems);
    for matcher in matchers.iter().take(LABELS_MAX) {
        let (key, value) = (&matcher.key, &matcher.value);
        let is_stored = matcher.operator == Operator::Equal
            && stored.get(key).is_some_and(|it| is_same(it, value));
        if key.ends_with('!') && !is_stored {
            problems.add(
                "labels",
                format!("the label key `{}` ends in `!`", excerpt(key)),
                "remove the `!`; only routes support `!=`, written as the text key!=value",
            );
        }
        if key.len() > LABEL_KEY_MAX {
            let message = format!("the label key `{}` is too long", excerpt(key));
            problems.add(
                "labels",
                message,
                format!("use at most {LABEL_KEY_MAX} characters"),
            );
        }
        // A regular expression has its own limit. Normalization may have expanded a stored value.
        let is_limited = !matcher.operator.is_regex() && !is_stored;
        if is_limited && value.chars().nth(LABEL_VALUE_MAX).is_some() {
            let message = format!("the value of the label `{}` is too long", excerpt(key));
            problems.add(
                "labels",
                message,
                format!("use at most {LABEL_VALUE_MAX} characters"),
            );
        }
    }
}

fn check_label_count(count: usize, problems: &mut Problems) {
    if count > LABELS_MAX {
        let message = format!("too many labels ({count})");
        problems.add("labels", message, format!("specify at most {LABELS_MAX}"));
    }
}

pub fn normalized_labels(labels: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let kept = |value: String| {
        let composed = composed(&value);
        // Normalization expands a few characters. A stored value of maximum length must stay valid.
        match composed.chars().count() {
            0..=LABEL_VALUE_MAX => composed.into_owned(),
            _ => value,
        }
    };
    let labels = labels.into_iter();
    labels.map(|(key, value)| (key, kept(value))).collect()
}

/// Resolves channel names or IDs, and removes duplicates.
pub fn notify(
    input: Option<&Vec<String>>,
    known: &ValidationContext<'_>,
    problems: &mut Problems,
) -> Vec<ChannelId> {
    let mut channels = Vec::new();
    for text in input.into_iter().flatten().map(|text| text.trim()) {
        let id = text.parse::<ChannelId>().ok();
        let found = match known.channels {
            Some(known) => id
                .filter(|id| known.values().any(|other| other == id))
                .or_else(|| known.get(&Name::parse(text).ok()?).copied()),
            None => id,
        };
        match found {
            Some(id) if channels.contains(&id) => {}
            Some(id) => channels.push(id),
            None => {
                let message = format!("channel `{}` does not exist", excerpt(text));
                problems.add_dangling("notify", message, available_channels_hint(known.channels));
            }
        }
    }
    channels
}
