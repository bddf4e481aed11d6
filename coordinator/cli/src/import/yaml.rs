//! Writes human-friendly YAML with comments, which serializers do not support.

use std::fmt::Write;

use vigilmon_common::duration;

use super::Document;
use super::report::one_line;

/// Longest list that is written on one line, in bytes.
const INLINE_MAX: usize = 70;
/// Words that YAML 1.1 does not read as strings.
const RESERVED: [&str; 9] = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"];

/// Writes a comment on one line, so that a search finds a warning by any of its phrases.
pub(super) fn comment(out: &mut String, indent: usize, text: &str) {
    pad(out, indent);
    out.extend(["# ", &one_line(text), "\n"]);
}

/// Writes an item of a block list.
pub(super) fn item(out: &mut String, indent: usize, item: &Document) {
    pad(out, indent);
    out.push('-');
    match item {
        Document::Map(entries) if !entries.is_empty() => {
            for (index, (key, nested)) in entries.iter().enumerate() {
                pad(out, if index == 0 { 1 } else { indent + 2 });
                entry(out, indent + 2, key, nested);
            }
        }
        other => value(out, indent, other),
    }
}

fn entry(out: &mut String, indent: usize, key: &str, nested: &Document) {
    string(out, key, false);
    out.push(':');
    value(out, indent, nested);
}

/// Writes what follows `key:` or `-`, including the line break.
fn value(out: &mut String, indent: usize, document: &Document) {
    match document {
        Document::Map(entries) if entries.is_empty() => out.push_str(" {}\n"),
        Document::Map(entries) => {
            out.push('\n');
            for (key, nested) in entries {
                pad(out, indent + 2);
                entry(out, indent + 2, key, nested);
            }
        }
        Document::List(items) => match inline(items) {
            Some(line) => out.extend([" [", &line, "]\n"]),
            None => {
                out.push('\n');
                items.iter().for_each(|it| item(out, indent + 2, it));
            }
        },
        Document::Text(text) if suits_block(text) => {
            out.push_str(if text.ends_with('\n') {
                " |\n"
            } else {
                " |-\n"
            });
            for line in text.lines() {
                pad(out, if line.is_empty() { 0 } else { indent + 2 });
                out.extend([line, "\n"]);
            }
        }
        other => {
            out.push(' ');
            scalar(out, other, false);
            out.push('\n');
        }
    }
}

/// The items separated by commas, if they are short scalars.
fn inline(items: &[Document]) -> Option<String> {
    let mut line = String::new();
    for item in items {
        if matches!(item, Document::List(_) | Document::Map(_)) || line.len() > INLINE_MAX {
            return None;
        }
        if !line.is_empty() {
            line.push_str(", ");
        }
        scalar(&mut line, item, true);
    }
    (line.len() <= INLINE_MAX).then_some(line)
}

fn scalar(out: &mut String, value: &Document, is_in_flow: bool) {
    match value {
        Document::Text(text) => string(out, text, is_in_flow),
        Document::Number(number) => out.push_str(&number.to_string()),
        Document::Bool(boolean) => out.push_str(if *boolean { "true" } else { "false" }),
        Document::List(_) | Document::Map(_) => {}
    }
}

fn string(out: &mut String, text: &str, is_in_flow: bool) {
    if text.contains(needs_escape) {
        out.push('"');
        for c in text.chars() {
            match c {
                '"' | '\\' | '\n' | '\r' | '\t' => out.extend(c.escape_default()),
                c if needs_escape(c) => {
                    write!(out, "\\u{:04x}", u32::from(c))
                        .expect("writing to a string cannot fail");
                }
                c => out.push(c),
            }
        }
        out.push('"');
    } else if is_plain(text, is_in_flow) {
        out.push_str(text);
    } else {
        out.extend(["'", &text.replace('\'', "''"), "'"]);
    }
}

/// Whether every YAML parser reads the text as this string without quotes.
fn is_plain(text: &str, is_in_flow: bool) -> bool {
    let starts_safely = match text.chars().next() {
        Some('0'..='9') => {
            let is_duration = text.ends_with(['s', 'm', 'h', 'd']) && duration::parse(text).is_ok();
            let is_statuses =
                text.ends_with("xx") || (text.len() == 7 && text.find('-') == Some(3));
            is_duration || is_statuses || text.matches('.').count() >= 3
        }
        Some(c) => c.is_alphabetic() || c == '$' || c == '/',
        None => false,
    };
    let is_reserved = RESERVED.iter().any(|word| word.eq_ignore_ascii_case(text));
    let has_flow_syntax = is_in_flow && text.contains([',', '[', ']', '{', '}', ':', '?']);
    let has_syntax = text.contains(": ") || text.contains(" #") || text.ends_with([':', ' ']);
    starts_safely && !is_reserved && !has_flow_syntax && !has_syntax
}

/// Whether the text has several lines that a literal block preserves.
fn suits_block(text: &str) -> bool {
    text.trim_end().contains('\n')
        && !text.starts_with(char::is_whitespace)
        && !text.ends_with("\n\n")
        && !text.contains(|c| c != '\n' && needs_escape(c))
        && !text.lines().any(|line| line.ends_with(' '))
}

/// Whether a character could end a line, control a terminal or reorder the text around it.
pub(super) fn needs_escape(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        )
}

fn pad(out: &mut String, spaces: usize) {
    out.extend(std::iter::repeat_n(' ', spaces));
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::import::Value;

    proptest! {
        #[test]
        fn every_string_is_read_back_unchanged(
            text in "([a1 :#,'\"\\\\\n\r\t{\\[$.|>&*!%?-]|null|\u{85}|\u{2028}|\\PC){0,12}",
        ) {
            let string = Document::Text(text.clone());
            let list = Document::List(vec![string.clone(), string.clone()]);
            let map = Document::Map(vec![(format!("{text}k"), string), ("list".to_owned(), list)]);
            let mut out = String::new();
            comment(&mut out, 0, &text);
            item(&mut out, 0, &map);
            let string = Value::Text(text.clone());
            let list = Value::List(vec![string.clone(), string.clone()]);
            let map = Value::Map(vec![(format!("{text}k"), string), ("list".to_owned(), list)]);
            prop_assert_eq!(Value::parse_yaml(&out), Ok(vec![Value::List(vec![map])]), "{}", out);
        }
    }
}
