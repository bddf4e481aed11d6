//! The compatibility keys of a monitor in POST and PATCH requests.
//!
//! Each key is moved to its place in `spec` before the body is read, so it gets the same validation
//! and update mask as that field. Errors are then reported under the key that the caller wrote.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use vigilmon_common::problem::{Problem, Problems};

use super::message;

/// Keys of responses that are ignored in requests.
pub(in crate::rest) const OUTPUT_ONLY: [&str; 2] = ["current_status", "last_checked_at"];
pub(in crate::rest) const IS_ACTIVE: &str = "is_active";
const EXPECTED_STATUS: &str = "expected_status_code";
const DEFAULT_STATUS: u16 = 200;

/// A top-level key that stands for a field of `spec`.
struct Alias {
    key: &'static str,
    path: &'static str,
    /// Converts the value to the field's JSON type. The error is the remedy.
    convert: fn(Value) -> Result<Value, &'static str>,
    /// Whether a converted value is consistent with the one that the request has at `path`.
    agrees: fn(&Value, &Value) -> bool,
    /// Another field whose stored value this key can make invalid.
    constrains: Option<&'static str>,
}

static ALIASES: [Alias; 6] = [
    Alias {
        key: "url",
        path: "spec.http.url",
        convert: Ok,
        agrees: |a, b| text(a) == text(b),
        constrains: None,
    },
    Alias {
        key: "method",
        path: "spec.http.method",
        convert: Ok,
        agrees: |a, b| text(a).eq_ignore_ascii_case(text(b)),
        constrains: None,
    },
    Alias {
        key: EXPECTED_STATUS,
        path: "spec.http.expect_status",
        convert: status_code,
        agrees: |a, b| text(a) == text(b),
        constrains: None,
    },
    Alias {
        key: "keyword",
        path: "spec.http.contains",
        convert: keyword,
        agrees: |a, b| !items(a).is_empty() && items(a).is_subset(&items(b)),
        // The size limit of the whole check.
        constrains: Some("spec.http"),
    },
    Alias {
        key: "check_interval_seconds",
        path: "spec.interval_seconds",
        convert: Ok,
        agrees: |a, b| a.as_f64() == b.as_f64(),
        constrains: Some("spec.timeout_seconds"),
    },
    Alias {
        key: "regions",
        path: "spec.regions",
        convert: Ok,
        agrees: |a, b| items(a) == items(b),
        constrains: Some("spec.quorum"),
    },
];

/// What is left to do for the compatibility keys of a request after they have been moved.
#[derive(Default)]
pub(super) struct MonitorKeys {
    /// The value of the request's `paused` field, from `is_active`.
    pub(super) paused: Option<bool>,
    /// Fields of `spec`, each with the key that stands for it.
    moved: Vec<(&'static str, &'static str)>,
    /// Fields that the request does not set, each with the key that can make it invalid.
    constrained: Vec<(&'static str, &'static str)>,
}

impl MonitorKeys {
    /// Rewrites the body of a POST request.
    pub(super) fn for_create(body: &mut Map<String, Value>, problems: &mut Problems) -> Self {
        // On creation, null is the same as an absent key.
        let is_optional = |key: &str| key == "spec" || ALIASES.iter().any(|alias| alias.key == key);
        body.retain(|key, value| !(value.is_null() && is_optional(key)));
        if let Some(spec) = body.get_mut("spec") {
            for alias in &ALIASES {
                remove_null(spec, alias.path.trim_start_matches("spec."));
            }
            return Self::rewrite(body, None, problems);
        }
        body.entry(EXPECTED_STATUS).or_insert(DEFAULT_STATUS.into());
        // These can be invalid even if they are absent.
        body.entry("url").or_insert(Value::Null);
        body.entry("regions").or_insert(Value::Null);
        Self::rewrite(body, None, problems)
    }

    /// Moves each problem with a field of `spec` to the key that the caller wrote for it.
    pub(super) fn rename(&self, problems: &Problems) -> Problems {
        let key_for = |paths: &[(&str, &'static str)], problem: &Problem| {
            let field = problem.field.split('[').next();
            let found = paths.iter().find(|(path, _)| Some(*path) == field);
            found.map(|(_, key)| *key)
        };
        let problems = problems.as_slice();
        let is_invalid = |key| {
            problems
                .iter()
                .any(|it| key_for(&self.moved, it) == Some(key))
        };
        let mut renamed = Problems::none();
        for problem in problems {
            let (field, message) = (&problem.field, &problem.message);
            match key_for(&self.constrained, problem) {
                // This only follows from the problem with the key's own value.
                Some(key) if is_invalid(key) => {}
                Some(key) => renamed.add(
                    key,
                    format!("makes `{field}` invalid: {message}"),
                    &problem.remedy,
                ),
                None => {
                    let key = key_for(&self.moved, problem).unwrap_or(field);
                    renamed.add(key, message, &problem.remedy);
                }
            }
        }
        renamed
    }

    /// Rewrites a request body. `stored_kind` is the check type of the monitor that it updates.
    pub(super) fn rewrite(
        body: &mut Map<String, Value>,
        stored_kind: Option<&str>,
        problems: &mut Problems,
    ) -> Self {
        body.retain(|key, _| !OUTPUT_ONLY.contains(&key.as_str()));
        remove_unknown(body, problems);
        let paused = body
            .remove(IS_ACTIVE)
            .and_then(|value| paused(&value, problems));
        let is_set = |path| find(body, path).is_some_and(|value| !value.is_null());
        // Only an explicit `spec.http` changes the check type.
        let is_http = is_set("spec.http")
            || (!is_set("spec.check") && stored_kind.is_none_or(|kind| kind == "http"));
        let present = ALIASES.iter().filter(|alias| body.contains_key(alias.key));
        let constrained = present.filter_map(|alias| Some((alias.constrains?, alias.key)));
        let constrained = constrained.filter(|(path, _)| !is_set(path)).collect();

        let mut moved = Vec::new();
        for alias in &ALIASES {
            let Some(value) = body.remove(alias.key) else {
                continue;
            };
            if is_http || !alias.path.starts_with("spec.http.") {
                if alias.place(value, body, problems) {
                    moved.push((alias.path, alias.key));
                }
            } else if !value.is_null() {
                let remedy = "remove this key, or use `spec.http` to make this an HTTP monitor";
                problems.add(alias.key, "applies only to HTTP monitors", remedy);
            }
        }
        Self {
            paused,
            moved,
            constrained,
        }
    }
}

impl Alias {
    /// Sets the field at `path`. Returns false if the value is invalid or the field is already set.
    fn place(&self, value: Value, body: &mut Map<String, Value>, problems: &mut Problems) -> bool {
        let is_null = value.is_null();
        let value = match (self.convert)(value) {
            Ok(value) => value,
            Err(remedy) => {
                problems.add(self.key, "invalid value", remedy);
                return false;
            }
        };
        let existing = find(body, self.path);
        // A response has an empty list for a field that is not set.
        let Some(existing) = existing.filter(|existing| **existing != json!([])) else {
            return insert(body, self.path, value);
        };
        let agrees = match (is_null, existing.is_null()) {
            (false, false) => (self.agrees)(&value, existing),
            (key, field) => key == field,
        };
        if !agrees {
            let message = format!("contradicts `{}`", self.path);
            let remedy = "set both to the same value, or send only the one that you want to apply";
            problems.add(self.key, message, remedy);
        }
        false
    }
}

/// Reports unknown keys here, so that the suggestions include the compatibility keys.
fn remove_unknown(body: &mut Map<String, Value>, problems: &mut Problems) {
    let monitor = message("Monitor");
    let aliases: Vec<_> = ALIASES
        .iter()
        .map(|alias| alias.key)
        .chain([IS_ACTIVE])
        .collect();
    body.retain(|key, _| {
        let is_known = monitor.field(key).is_some() || aliases.contains(&key.as_str());
        if !is_known {
            monitor.unknown_key(key, &aliases, problems);
        }
        is_known
    });
}

fn paused(is_active: &Value, problems: &mut Problems) -> Option<bool> {
    let is_active = is_active.as_bool().or(is_active.is_null().then_some(true));
    if is_active.is_none() {
        problems.add(IS_ACTIVE, "invalid value", "use true or false");
    }
    is_active.map(|is_active| !is_active)
}

fn status_code(value: Value) -> Result<Value, &'static str> {
    let code = value
        .as_f64()
        .or(value.is_null().then_some(DEFAULT_STATUS.into()));
    let code = code.filter(|code| code.fract() == 0.0 && (100.0..600.0).contains(code));
    let remedy = "use an integer from 100 to 599, or `spec.http.expect_status` for several codes";
    Ok(code.ok_or(remedy)?.to_string().into())
}

fn keyword(value: Value) -> Result<Value, &'static str> {
    match value.as_str() {
        Some("") => Ok(Value::Null),
        Some(_) => Ok(Value::Array(vec![value])),
        None if value.is_null() => Ok(value),
        None => Err("use a string, or `spec.http.contains` for several keywords"),
    }
}

/// The value at a dotted path. A null on the way resets everything below it, so it is returned too.
fn find<'a>(body: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    let mut keys = path.split('.');
    let first = body.get(keys.next()?)?;
    keys.try_fold(first, |value, key| {
        value.get(key).or(value.is_null().then_some(value))
    })
}

/// Sets the value at a dotted path. Returns false if a value on the way is not an object, which is
/// reported when the body is read.
fn insert(object: &mut Map<String, Value>, path: &str, value: Value) -> bool {
    let Some((key, below)) = path.split_once('.') else {
        object.insert(path.to_owned(), value);
        return true;
    };
    let inner = object.entry(key).or_insert_with(|| json!({}));
    inner
        .as_object_mut()
        .is_some_and(|inner| insert(inner, below, value))
}

/// Removes the first null on a dotted path.
fn remove_null(value: &mut Value, path: &str) {
    let (key, below) = path.split_once('.').unwrap_or((path, ""));
    let Some(object) = value.as_object_mut() else {
        return;
    };
    match object.get_mut(key) {
        Some(Value::Null) => drop(object.remove(key)),
        Some(inner) if !below.is_empty() => remove_null(inner, below),
        Some(_) | None => {}
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default().trim()
}

fn items(value: &Value) -> BTreeSet<&str> {
    value.as_array().into_iter().flatten().map(text).collect()
}
