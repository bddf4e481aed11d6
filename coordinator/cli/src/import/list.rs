//! Imports a list of targets, or a table such as an UptimeRobot export.

use std::collections::HashMap;

use vigilmon_common::target_list::{self, Entry, Row};

use super::report::one_line;
use super::validation::validate;
use super::{Import, Kind, Object, limits};
use crate::format;

pub(super) fn import(text: &str) -> Result<Import, String> {
    let list = target_list::parse(text)?;
    let mut import = Import::default();
    list.warnings.iter().for_each(|text| import.warn(text));
    list.notes.iter().for_each(|text| import.note(text));
    for row in &list.rows {
        let mut object = match &row.entry {
            Ok(entry) => convert(&row.name, entry),
            Err(reason) => {
                import.skip(
                    Kind::Monitor,
                    &row.name,
                    format!("line {}: {reason}", row.line),
                );
                continue;
            }
        };
        object.is_inexact = row.is_inexact;
        // Later validation does not know the line.
        if object.kind == Kind::Monitor {
            limits::apply(&mut object);
        }
        object.name = object.kind.noun().to_owned();
        validate(&mut object, format::now());
        object.skipped = (object.skipped).map(|reason| format!("line {}: {reason}", row.line));
        import.add(object);
    }
    warn_about_duplicates(&list.rows, &mut import);
    Ok(import)
}

fn convert(name: &str, entry: &Entry) -> Object {
    let mut object = match entry.check {
        Some(check) => {
            let mut monitor = Object::monitor(name, check.name);
            monitor.options.set(check.key, &entry.target);
            monitor
        }
        None => {
            let mut heartbeat = Object::heartbeat(name);
            heartbeat.fields.set("alarm_before_first_ping", true);
            heartbeat
        }
    };
    for (key, value) in &entry.options {
        object.options.set(key, value);
    }
    for (key, span) in [("every", entry.every), ("timeout", entry.timeout)] {
        if let Some(span) = span {
            object.fields.set(key, span);
        }
    }
    if entry.paused {
        object.fields.set("paused", true);
    }
    object.describe(&entry.description);
    entry.warnings.iter().for_each(|text| object.warn(text));
    let keyword = entry.unchecked_keyword.iter();
    object
        .unconverted
        .extend(keyword.map(|it| one_line(&format!("keyword: {it}"))));
    object
}

fn warn_about_duplicates(rows: &[Row], import: &mut Import) {
    let mut first_lines = HashMap::new();
    for (row, object) in rows.iter().zip(&mut import.objects) {
        if let Ok(entry @ Entry { check: Some(_), .. }) = &row.entry {
            let first = *first_lines.entry(entry).or_insert(row.line);
            if first != row.line {
                object.warn(format!(
                    "line {} has the same check as line {first}",
                    row.line
                ));
            }
        }
    }
}
