//! Explains why an assertion was rejected, and suggests a form that works.
//!
//! Other notations are corrected in the hint instead of being accepted, because agents of every
//! version must be able to parse a stored assertion.

use std::ops::Range;

use regex_syntax::ast::parse::Parser;
use serde_json::Value;

use super::{
    InvalidJsonAssertion as Invalid, JsonAssertion, JsonOp, LENGTH, OPS, cut, outline,
    split_last_word,
};
use crate::assertion::RejectedPath;
use crate::assertion::white_space::step;
use crate::shell::shell_word;

const EXAMPLE: &str = r#"$.status == "ok""#;
const IN_EXAMPLE: &str = r#"$.state in ["idle", "busy"]"#;
const MATCHES_EXAMPLE: &str = r#"$.version matches "^2\\.""#;
const LENGTH_EXAMPLE: &str = "$.items length >= 3";

/// Operators of other languages, and their equivalents.
const SYNONYMS: [(&str, &[&str]); 10] = [
    ("==", &["=", "===", "eq", "is", "equals"]),
    ("!=", &["!==", "<>", "ne"]),
    ("<=", &["=<", "le", "lte"]),
    (">=", &["=>", "ge", "gte"]),
    ("<", &["lt"]),
    (">", &["gt"]),
    ("contains", &["contain", "includes", "has"]),
    ("exists", &["exist"]),
    ("matches", &["=~", "~", "match"]),
    ("missing", &["absent"]),
];
/// Operators of other languages that have no equivalent.
const UNSUPPORTED: [&str; 4] = ["not", "like", "startswith", "endswith"];

/// The most specific error for `text`, which was rejected with `error`, and the fix.
pub(super) fn diagnose(text: &str, error: Invalid) -> (Invalid, String) {
    if matches!(
        error,
        Invalid::TooLong | Invalid::Rejected(RejectedPath::TooLong | RejectedPath::TooDeep)
    ) {
        return (error, "shorten the assertion".to_owned());
    }
    let text = without_parentheses(text);
    if let Some((parts, operators)) = split_logical(text) {
        let is_and = |operator: &&str| *operator == "&&" || operator.eq_ignore_ascii_case("and");
        let parts: Option<Vec<_>> = parts
            .iter()
            .map(|part| Repair::of(part).assertion)
            .collect();
        let remedy = match operators.iter().all(is_and) {
            true => all_of(parts),
            false => any_of(parts.filter(|_| !operators.iter().any(is_and))),
        };
        return (Invalid::Logical(operators[0].to_owned()), remedy);
    }
    let repair = Repair::of(text);
    let remedy = match (&repair.assertion, &error) {
        (Some(assertion), _) => format!("use {}", shell_word(assertion.as_str())),
        (None, _) if !repair.advice.is_empty() => repair.advice.to_owned(),
        (None, Invalid::Rejected(RejectedPath::TooCostly(_))) => "use a more specific path".to_owned(),
        (None, Invalid::Path(..)) if text.contains("[?") => {
            r#"write a filter with ==, && and ||, and quote strings and keys with punctuation, as in '$.items[?@["host-name"] == "db"].up == true'"#.to_owned()
        }
        (None, _) => example(repair.cause.as_ref().unwrap_or(&error)),
    };
    (repair.cause.unwrap_or(error), remedy)
}

/// Suggests a valid assertion with the operator that `error` is about.
fn example(error: &Invalid) -> String {
    let example = match error {
        Invalid::NotAList(_) => IN_EXAMPLE,
        Invalid::NotAPattern(_) | Invalid::Pattern(_) => MATCHES_EXAMPLE,
        Invalid::Length => LENGTH_EXAMPLE,
        Invalid::TooLong
        | Invalid::NoOperator(_)
        | Invalid::Rejected(_)
        | Invalid::Path(..)
        | Invalid::Value(_)
        | Invalid::ValueAfterExists(_)
        | Invalid::ValueAfterMissing(_)
        | Invalid::NoValue(_)
        | Invalid::PathAsValue(_)
        | Invalid::Operator(_)
        | Invalid::Logical(_) => EXAMPLE,
    };
    format!("use an assertion such as '{example}'")
}

fn all_of(parts: Option<Vec<JsonAssertion>>) -> String {
    let flag = |part: &JsonAssertion| format!("--json {}", shell_word(part.as_str()));
    let example = match parts {
        Some(parts) => parts.iter().map(flag).collect::<Vec<_>>().join(" "),
        None => "--json '$.load > 0' --json '$.load < 5'".to_owned(),
    };
    format!("use one assertion per comparison, all of which must pass: {example}")
}

fn any_of(parts: Option<Vec<JsonAssertion>>) -> String {
    let list = parts.and_then(|parts| alternatives(&parts));
    format!(
        "several assertions must all pass; to accept alternatives, search the body with --matches, or list the values: {}",
        shell_word(list.as_deref().unwrap_or(IN_EXAMPLE))
    )
}

/// The `in` assertion for `$.key == A || $.key == B`.
fn alternatives(parts: &[JsonAssertion]) -> Option<String> {
    let path = parts.first()?.path_text();
    let is_simple = |part: &JsonAssertion| {
        part.op == JsonOp::Equal && !part.is_length && part.path_text() == path
    };
    let values: Vec<_> = parts.iter().map(JsonAssertion::literal_text).collect();
    let list = format!("{path} in [{}]", values.join(", "));
    parts.iter().all(is_simple).then_some(list)
}

/// Splits at `&&`, `||`, `and` and `or`. Returns the operands and at least one operator.
fn split_logical(text: &str) -> Option<(Vec<&str>, Vec<&str>)> {
    let outline = outline(text);
    let symbols = ["&&", "||"]
        .into_iter()
        .flat_map(|symbol| outline.match_indices(symbol));
    let mut found: Vec<_> = symbols.map(|(at, symbol)| at..at + symbol.len()).collect();
    found.extend(words(&outline).filter(|word| {
        // The word may also be part of a key or of an unquoted string.
        let (left, right) = (&text[..word.start], text[word.end..].trim());
        let is_operand = || {
            find_operator(right).is_some() || right.starts_with(['$', '"', '\'']) || is_json(right)
        };
        ["and", "or"].contains(&outline[word.clone()].to_ascii_lowercase().as_str())
            && (find_operator(left).is_some() || left.ends_with(") ") || right.starts_with('$'))
            && (is_operand() || right.starts_with('('))
    }));
    found.sort_by_key(|operator| operator.start);
    let (mut parts, mut operators, mut start) = (Vec::new(), Vec::new(), 0);
    for operator in found {
        parts.push(without_parentheses(&text[start..operator.start]));
        start = operator.end;
        operators.push(&text[operator]);
    }
    parts.push(without_parentheses(&text[start..]));
    (!operators.is_empty()).then_some((parts, operators))
}

/// The result of correcting a single comparison.
#[derive(Default)]
struct Repair {
    /// The first mistake.
    cause: Option<Invalid>,
    assertion: Option<JsonAssertion>,
    /// For a mistake that cannot be corrected.
    advice: &'static str,
}

impl Repair {
    fn of(text: &str) -> Self {
        let mut repair = Self::default();
        let corrected = repair.comparison(text);
        repair.assertion = corrected.and_then(|text| JsonAssertion::parse_uncompiled(&text).ok());
        // Rejected input must compile nothing, because no budget applies to the correction.
        let is_malformed = |pattern: &str| Parser::new().parse(pattern).is_err();
        repair
            .assertion
            .take_if(|it| it.pattern_text().is_some_and(is_malformed));
        repair
    }

    fn note(&mut self, cause: Invalid) {
        self.cause.get_or_insert(cause);
    }

    fn give_up(&mut self, cause: Invalid, advice: &'static str) -> Option<String> {
        self.cause = Some(cause);
        self.advice = advice;
        None
    }

    fn comparison(&mut self, text: &str) -> Option<String> {
        let Some(at) = find_operator(text) else {
            if text.contains(['=', '<', '>']) && !text.contains("[?") {
                self.advice = "close every bracket and quote before the operator";
                return None;
            }
            if words(&outline(text))
                .skip(1)
                .any(|word| text[word] == *LENGTH)
            {
                return self.give_up(Invalid::Length, "");
            }
            let path = Self::default().path(text).filter(|_| !text.is_empty())?;
            return Some(format!("{path} exists"));
        };
        let (path, value) = (text[..at.start].trim(), text[at.end..].trim());
        let written = &text[at];
        if path.is_empty() || (value.starts_with('$') && is_json(path)) {
            let cause = "the path must come before the operator".to_owned();
            return self.give_up(Invalid::Path(cut(text), cause), "");
        }
        let path = match split_last_word(path) {
            Some((path, word)) if word.eq_ignore_ascii_case(LENGTH) => {
                if word != LENGTH {
                    self.note(Invalid::Operator(cut(word)));
                }
                format!("{} {LENGTH}", self.path(path)?)
            }
            Some(_) | None => self.path(path)?,
        };
        if matches!((written, value), ("not", "exists") | ("is", "missing")) {
            self.note(Invalid::Operator(cut(written)));
            return Some(format!("{path} missing"));
        }
        if written == "not" && value.starts_with("in ") {
            let advice = "use one assertion with != for each value to exclude";
            return self.give_up(Invalid::Operator("not in".to_owned()), advice);
        }
        let Some(operator) = operator(written) else {
            let advice = "use ==, !=, <, <=, >, >=, contains, matches, in, length, exists or missing; to search the body instead, use --matches, --not-matches or --not-contains";
            return self.give_up(Invalid::Operator(cut(written)), advice);
        };
        if operator != written {
            self.note(Invalid::Operator(cut(written)));
        }
        if matches!(operator, "exists" | "missing") {
            return Some(format!("{path} {operator}"));
        }
        if operator == "in" && !value.starts_with('[') && !value.is_empty() {
            self.note(Invalid::NotAList(cut(value)));
            let values = without_parentheses(value).replace('\'', "\"");
            return Some(format!("{path} in [{values}]"));
        }
        let between_slashes = value.strip_circumfix('/', '/');
        if let Some(pattern) = between_slashes.filter(|_| operator == "matches") {
            self.note(Invalid::NotAPattern(cut(value)));
            return Some(format!("{path} matches {}", Value::from(pattern)));
        }
        if let Some(value) = value.strip_prefix("not ").filter(|_| written == "is") {
            return Some(format!("{path} != {}", self.value(value.trim())?));
        }
        Some(format!("{path} {operator} {}", self.value(value)?))
    }

    fn path(&mut self, path: &str) -> Option<String> {
        let invalid = |cause: &str| Invalid::Path(cut(path), cause.to_owned());
        let outline = outline(path);
        let is_arithmetic = [" + ", " - ", " * ", " / "]
            .iter()
            .any(|sign| outline.contains(sign));
        if is_arithmetic || outline.contains(['|', '(']) {
            let advice = "compare a value directly; to compare a size, use an assertion such as '$.items length >= 3'";
            return self.give_up(
                invalid("pipes, functions and arithmetic are not supported"),
                advice,
            );
        }
        if !path.starts_with('$') {
            self.note(invalid("a path starts with `$`"));
        }
        let root = ["$", "@", "[BODY]"]
            .into_iter()
            .find(|root| path.starts_with(root));
        let mut at = root.map_or(0, str::len);
        let dot = if path.starts_with('/') { '/' } else { '.' };
        let mut corrected = "$".to_owned();
        while at < path.len() {
            let dots = outline[at..].chars().take_while(|&c| c == dot).count();
            let start = at + dots;
            let length = match outline[start..].starts_with('[') {
                true => outline[start..].find(']')? + 1,
                false => outline[start..]
                    .find([dot, '['])
                    .unwrap_or(path.len() - start),
            };
            at = start + length;
            let written = path[start..at].trim();
            let (segment, mistake) = segment(written, dots);
            if let Some(mistake) = mistake {
                self.note(invalid(&mistake));
            }
            if dots > 1 {
                corrected += if segment.starts_with('.') { "." } else { ".." };
            }
            corrected += &segment;
        }
        Some(corrected)
    }

    fn value(&mut self, value: &str) -> Option<String> {
        if is_json(value) {
            return Some(value.to_owned());
        }
        if value.is_empty() {
            return None;
        }
        let is_group = |group: &str| group.len() == 3 && group.bytes().all(|b| b.is_ascii_digit());
        let number = value.replace([',', '_'], "");
        if value.split([',', '_']).skip(1).all(is_group)
            && number.parse::<i64>().is_ok()
            && is_json(&number)
        {
            return Some(number);
        }
        if value.starts_with("$.") || value.starts_with("$[") {
            return self.give_up(Invalid::PathAsValue(cut(value)), "");
        }
        if let Some(second) =
            find_operator(value).filter(|at| value[at.clone()].contains(['=', '<', '>']))
        {
            let advice = "use one assertion per comparison, and put strings in double quotes";
            return self.give_up(Invalid::Logical(cut(&value[second])), advice);
        }
        self.note(Invalid::Value(cut(value)));
        match value.to_ascii_lowercase().as_str() {
            word @ ("true" | "false" | "null") => Some(word.to_owned()),
            "none" if value == "None" => Some("null".to_owned()),
            _ if value.starts_with(['[', '{']) => Some(value.replace('\'', "\"")),
            _ => Some(Value::from(unquoted(value)).to_string()),
        }
    }
}

/// Corrects one segment of a path that follows `dots` dots, and describes its mistake.
fn segment(written: &str, dots: usize) -> (String, Option<String>) {
    let in_brackets = |key: &str| {
        let mistake = format!(
            "the key `{0}` needs brackets and quotes, as in `$['{0}']`",
            cut(key)
        );
        (format!("[{}]", Value::from(key)), Some(mistake))
    };
    let mistake = |text: &str| Some(text.to_owned());
    let is_selector = |inner: &str| {
        inner.starts_with(['?', '"', '\''])
            || inner
                .chars()
                .all(|c| c.is_ascii_digit() || "*:,- ".contains(c))
    };
    let inner = written.strip_circumfix('[', ']');
    match inner.map(str::trim) {
        Some("") => ("[*]".to_owned(), mistake("`[]` must be written as `[*]`")),
        Some(key) if !is_selector(key) => in_brackets(unquoted(key)),
        Some(_) if dots == 1 => (written.to_owned(), mistake("`[` cannot follow a dot")),
        Some(_) => (written.to_owned(), None),
        None if written.is_empty() && dots == 0 => (String::new(), None),
        None if written.is_empty() => (String::new(), mistake("a dot must be followed by a key")),
        None if written.bytes().all(|byte| byte.is_ascii_digit()) => {
            let text = format!(
                "write an array index as `[{0}]`, and a numeric key as `[\"{0}\"]`",
                cut(written)
            );
            (format!("[{written}]"), Some(text))
        }
        None if written != "*" && !is_plain_key(written) => in_brackets(unquoted(written)),
        None if dots == 0 => (step(written), mistake("a key must follow a dot")),
        None => (format!(".{written}"), None),
    }
}

/// Whether RFC 9535 allows this key after a dot.
fn is_plain_key(key: &str) -> bool {
    let is_letter = |c: char| c.is_ascii_alphabetic() || c == '_' || !c.is_ascii();
    key.starts_with(is_letter) && key.chars().all(|c| is_letter(c) || c.is_ascii_digit())
}

/// Finds the first token that looks like a comparison operator of any language.
fn find_operator(text: &str) -> Option<Range<usize>> {
    let outline = outline(text);
    let is_symbol = |c: char| "=!<>~".contains(c);
    if let Some(start) = outline.find(is_symbol) {
        let rest = outline[start..].trim_start_matches(is_symbol);
        return Some(start..outline.len() - rest.len());
    }
    words(&outline).skip(1).find(|word| {
        let word = outline[word.clone()].to_ascii_lowercase();
        operator(&word).is_some() || UNSUPPORTED.contains(&word.as_str())
    })
}

/// The supported operator that `written` is or stands for.
fn operator(written: &str) -> Option<&'static str> {
    let written = written.to_ascii_lowercase();
    let exact = OPS
        .into_iter()
        .map(|(name, _)| name)
        .find(|name| *name == written);
    let synonym = SYNONYMS
        .into_iter()
        .find(|(_, others)| others.contains(&written.as_str()));
    exact.or(synonym.map(|(name, _)| name))
}

fn words(outline: &str) -> impl Iterator<Item = Range<usize>> {
    let mut start = 0;
    let all = outline
        .split(|c: char| c.is_ascii_whitespace())
        .map(move |word| {
            let range = start..start + word.len();
            start = range.end + 1;
            range
        });
    all.filter(|word| !word.is_empty())
}

fn without_parentheses(text: &str) -> &str {
    let text = text.trim();
    let inner = text.strip_circumfix('(', ')');
    inner
        .filter(|_| outline(text).matches(')').count() == 1)
        .map_or(text, str::trim)
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<Value>(text).is_ok()
}

fn unquoted(text: &str) -> &str {
    text.trim_matches(['"', '\'', '“', '”', '‘', '’'])
}

#[cfg(test)]
mod tests;
