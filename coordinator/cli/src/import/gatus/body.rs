//! Translates conditions on `[BODY]`: text, JSON paths, DNS answers and replies on a socket.

use super::assertions::{NO_EQUIVALENT, Unchecked};
use super::condition::{Condition, Operand, Operator, Subject};
use crate::import::json::Step;
use crate::import::{Import, Object, Text, json, pattern};

/// Matches the bodies whose `len` is 0.
const EMPTY_BODY: &str = r"^(\[\s*\])?$";

pub(super) fn apply(
    condition: &Condition,
    check_type: &str,
    monitor: &mut Object,
    import: &mut Import,
) -> Result<(), Unchecked> {
    let (Subject::Body(path) | Subject::Length(path) | Subject::Has(path)) = &condition.subject
    else {
        return Err(NO_EQUIVALENT);
    };
    if monitor.options.get("method") == Some(&"HEAD".into()) {
        return Err("the response to HEAD has no body");
    }
    note_literals(condition, import);
    match (check_type, path.as_str()) {
        ("http", "") => whole_body(condition, monitor),
        ("http", _) => {
            json_path(condition, path, monitor)?;
            warn_about_json_types(condition, monitor);
            Ok(())
        }
        ("dns", "") => dns_answer(condition, monitor),
        ("tcp" | "udp" | "ws", "") => reply(condition, monitor),
        // A gRPC check requires this status anyway.
        ("grpc", ".status") => match ["SERVING", "NOT_SERVING"].map(|it| condition.holds_for(it)) {
            [Some(true), Some(false)] => Ok(()),
            _ => Err("a gRPC check always requires the status SERVING"),
        },
        _ => Err("Vigilmon has no equivalent for this check type"),
    }
}

/// Whether the condition is on the whole body and fails if that is empty.
pub(super) fn rejects_empty_body(condition: &Condition) -> bool {
    match &condition.subject {
        Subject::Body(path) if path.is_empty() => condition.holds_for("") != Some(true),
        Subject::Length(path) if path.is_empty() => condition.holds_for("0") == Some(false),
        Subject::Has(path) if path.is_empty() => condition.required_boolean() == Some(true),
        _ => false,
    }
}

/// Whether the condition requires a body, and nothing else.
fn requires_any_body(condition: &Condition) -> bool {
    rejects_empty_body(condition)
        && match condition.subject {
            Subject::Has(_) => true,
            Subject::Length(_) => {
                condition.operator != Operator::Equal && condition.holds_for("1") == Some(true)
            }
            _ => condition.operator == Operator::NotEqual && condition.value().is_some(),
        }
}

/// Gatus applies `pat` to the text of any value, and `len` to that of anything but an array.
fn warn_about_json_types(condition: &Condition, monitor: &mut Object) {
    let difference = match (&condition.subject, &condition.operand) {
        (Subject::Length(_), _) if !tests_emptiness(condition) => {
            "counts the members of an object and fails for a number, whereas Gatus measures their \
             text; make sure that the value is an array or a string"
        }
        (Subject::Body(_), Operand::Glob(glob)) if can_match_other_types(condition, glob) => {
            "fails unless the value is a string, whereas Gatus matches the text of any value"
        }
        _ => return,
    };
    monitor.warn(format!("{} {difference}", condition.label));
}

/// Whether a comparison of a length separates only 0 from all other lengths.
fn tests_emptiness(condition: &Condition) -> bool {
    let bound = match condition.operator {
        Operator::AtLeast | Operator::Less => 1,
        _ => 0,
    };
    condition.number() == Some(bound)
}

/// Whether a glob can match the text of a number, a boolean, an array or an object.
fn can_match_other_types(condition: &Condition, glob: &Text) -> bool {
    let Some(glob) = glob.literal() else {
        return true;
    };
    let is_numeric = |c: char| c.is_ascii_digit() || "*?.-".contains(c);
    let matches = |text| condition.holds_for(text) == Some(true);
    // `*` alone adds no assertion.
    glob != "*"
        && (glob.starts_with(['*', '?', '[', '{', '\\'])
            || glob.chars().all(is_numeric)
            || matches("true")
            || matches("false"))
}

fn is_quoted(value: &str) -> bool {
    let mut quotes = ['"', '\''].into_iter();
    value.len() > 1 && quotes.any(|it| value.starts_with(it) && value.ends_with(it))
}

fn note_literals(condition: &Condition, import: &mut Import) {
    for value in condition.values().into_iter().flatten().map(Text::encoded) {
        if is_quoted(&value) {
            import.note(
                "quotes around a value in a condition are compared literally, as in Gatus; remove \
                 them if that is not intended",
            );
        } else if value == "null" {
            import.note(
                "`null` in a condition is compared as text, as in Gatus; to reject a null or \
                 missing value, add a `json` assertion such as `$.id != null`",
            );
        }
    }
}

fn whole_body(condition: &Condition, monitor: &mut Object) -> Result<(), Unchecked> {
    match condition.subject {
        Subject::Has(_) => {
            let required = condition.required_boolean().ok_or(NO_EQUIVALENT)?;
            let key = if required { "matches" } else { "not_matches" };
            monitor.options.push(key, r"\S");
            Ok(())
        }
        // Gatus counts the elements of a JSON array, and the bytes of any other body.
        Subject::Length(_) if requires_any_body(condition) => {
            monitor.options.push("not_matches", EMPTY_BODY);
            Ok(())
        }
        Subject::Length(_)
            if condition.operator == Operator::Equal && condition.number() == Some(0) =>
        {
            monitor.options.push("matches", EMPTY_BODY);
            Ok(())
        }
        Subject::Length(_) => {
            monitor.warn(format!(
                "{} fails unless the body is a JSON array; for other content, replace `json` \
                 with `contains`",
                condition.label
            ));
            length(condition, "$", monitor)
        }
        _ if condition.operator.is_equality() => body_text(condition, monitor),
        _ => ordering(condition, "$", monitor),
    }
}

fn body_text(condition: &Condition, monitor: &mut Object) -> Result<(), Unchecked> {
    let (contains, matches) = match condition.operator {
        Operator::Equal => ("contains", "matches"),
        _ => ("not_contains", "not_matches"),
    };
    // Gatus trims the body before it compares.
    let regex = match &condition.operand {
        Operand::Glob(glob) => {
            if let Some(text) = substring(glob) {
                monitor.options.push(contains, text);
                return Ok(());
            }
            let glob = glob.literal().ok_or("the pattern has a variable")?;
            let anchored = pattern::from_glob(glob).replacen('^', r"^\s*", 1);
            Text::from(anchored.trim_suffix('$')).then(r"\s*$")
        }
        Operand::Values(values) => {
            if values.iter().any(Text::has_variables) {
                monitor.warn(format!(
                    "{} becomes a regular expression; escape any special characters in its \
                     variables",
                    condition.label
                ));
            }
            let escaped = |value: &Text| value.map_literals(pattern::escape).encoded();
            let escaped: Vec<_> = values.iter().map(escaped).collect();
            let choice = match escaped.as_slice() {
                [only] => only.clone(),
                _ => format!("({})", escaped.join("|")),
            };
            let choice = Text::with_variables(&choice);
            Text::from(r"^\s*").then(choice).then(r"\s*$")
        }
    };
    monitor.options.push(matches, regex);
    Ok(())
}

/// The text of a glob of the form `*text*`.
fn substring(glob: &Text) -> Option<Text> {
    let glob = glob.encoded();
    let inner = glob.strip_circumfix('*', '*')?;
    let is_plain = !inner.is_empty() && !inner.contains(['*', '?', '[', '\\']);
    is_plain.then(|| Text::with_variables(inner))
}

fn json_path(condition: &Condition, path: &str, monitor: &mut Object) -> Result<(), Unchecked> {
    let path = Text::with_variables(path);
    let steps = json::steps(path.literal().ok_or("the path has a variable")?);
    let steps = steps.ok_or("the path is not supported")?;
    let path = json::path(&steps);
    let is_equal = condition.operator == Operator::Equal;
    let values = condition.values().into_iter().flatten();
    let unprinted = values
        .filter_map(Text::literal)
        .find(|it| it.parse::<i64>().is_err() && json::is_unprinted_number(it));
    if let (Subject::Body(_), Some(text)) = (&condition.subject, unprinted) {
        if is_equal && condition.value().is_some() {
            monitor
                .options
                .push("json", json::equals_string(&path, text));
            return Ok(());
        }
        if condition.operator.is_equality() {
            monitor.warn(format!(
                "{} compares numbers by value, whereas in Gatus 5.0 differs from 5",
                condition.label
            ));
        }
    }
    let assertion: Text = match (&condition.subject, &condition.operand) {
        (Subject::Length(_), _) => return length(condition, &path, monitor),
        // In Gatus, a null value does not exist.
        (Subject::Has(_), _) => match condition.required_boolean().ok_or(NO_EQUIVALENT)? {
            true => format!("{path} != null").into(),
            false => {
                monitor.warn(format!(
                    "{} fails if the value is null or the response is not JSON, whereas it passes \
                     in Gatus",
                    condition.label
                ));
                format!("{path} missing").into()
            }
        },
        _ if !condition.operator.is_equality() => return ordering(condition, &path, monitor),
        (_, Operand::Values(values)) if is_equal => equals(&path, values),
        (_, Operand::Values(values)) => {
            for value in values {
                if let Some(regex) = member_with_text(steps.last(), value) {
                    monitor.options.push("not_matches", regex);
                    continue;
                }
                let assertion = match value.literal().filter(|it| is_container(it)) {
                    Some(container) => format!("{path} != {container}").into(),
                    None => json::differs_from_text(&path, value),
                };
                monitor.options.push("json", assertion);
                warn_about_missing_path(condition, monitor);
            }
            return Ok(());
        }
        (_, Operand::Glob(glob)) if is_equal => match (glob.literal(), substring(glob)) {
            (Some("*"), _) => return Ok(()),
            (Some(glob), _) => {
                let regex = json::string(&pattern::from_glob(glob).into());
                Text::from(format!("{path} matches ")).then(regex)
            }
            (None, Some(text)) => Text::from(format!("{path} contains ")).then(json::string(&text)),
            (None, None) => return Err("the pattern has a variable"),
        },
        (_, Operand::Glob(_)) => return Err(NO_EQUIVALENT),
    };
    monitor.options.push("json", assertion);
    Ok(())
}

/// Passes if Gatus would print the value as one of the texts.
fn equals(path: &str, any_of: &[Text]) -> Text {
    let mut values = Vec::new();
    for text in any_of {
        // A numeric string also equals that number. Only integers ignore the notation of a string.
        let is_integer = |it: &str| it.parse::<i64>().is_ok_and(|n| n.to_string() == it);
        let is_value =
            |it: &str| matches!(it, "true" | "false") || is_integer(it) || is_container(it);
        if text.literal().is_some_and(is_value) {
            values.push(text.encoded());
        }
        values.push(json::string(text).encoded());
    }
    let comparison = match values.as_slice() {
        [value] => format!(" == {value}"),
        _ => format!(" in [{}]", values.join(", ")),
    };
    Text::from(path).then(Text::with_variables(&comparison))
}

/// Whether the text is an object or an empty array, which Gatus prints as JSON.
fn is_container(text: &str) -> bool {
    text == "[]" || json::parse(text).is_some_and(|it| it.is_object())
}

/// Gatus reads `null` and a quoted value as text, so `!=` passes for every response except one
/// with exactly this string. Returns a regular expression for that member, because a JSON assertion
/// would also fail for other types and for a missing value.
fn member_with_text(last: Option<&Step>, value: &Text) -> Option<String> {
    let Step::Key(key) = last? else {
        return None;
    };
    let text = value
        .literal()
        .filter(|it| *it == "null" || is_quoted(it))?;
    let quoted = |text: &str| pattern::escape(&json::string(&text.into()).to_string());
    Some(format!(r"{}\s*:\s*{}", quoted(key), quoted(text)))
}

fn length(condition: &Condition, path: &str, monitor: &mut Object) -> Result<(), Unchecked> {
    let value = condition.value().ok_or(NO_EQUIVALENT)?;
    let value = match condition.number().filter(|it| *it >= 0) {
        Some(number) => number.to_string().into(),
        None if value.has_variables() => value.clone(),
        None => return Err("the length is not a number"),
    };
    let assertion = Text::from(format!("{path} length {} ", condition.operator.symbol()));
    monitor.options.push("json", assertion.then(value));
    if path != "$" {
        warn_about_missing_path(condition, monitor);
    }
    Ok(())
}

fn ordering(condition: &Condition, path: &str, monitor: &mut Object) -> Result<(), Unchecked> {
    let value = condition.value().ok_or(NO_EQUIVALENT)?;
    let mut operator = condition.operator;
    let mut bound = value.clone();
    if let Some(literal) = value.literal() {
        if let Ok(integer) = literal.parse::<i64>() {
            // Gatus drops the fraction of the response's value, so 5.5 is not greater than 5.
            let (exact, shift) = match operator {
                Operator::Greater if integer >= 0 => (Operator::AtLeast, 1),
                Operator::AtMost if integer >= 0 => (Operator::Less, 1),
                Operator::Less if integer <= 0 => (Operator::AtMost, -1),
                Operator::AtLeast if integer <= 0 => (Operator::Greater, -1),
                _ => (operator, 0),
            };
            operator = exact;
            bound = integer.saturating_add(shift).to_string().into();
        } else {
            let number = literal.parse::<f64>().ok().filter(|it| it.is_finite());
            let number = number.ok_or("the limit is not a number")?;
            bound = number.to_string().into();
            monitor.warn(format!(
                "{} now compares fractions, which Gatus drops on both sides",
                condition.label
            ));
        }
    }
    let assertion = Text::from(format!("{path} {} ", operator.symbol()));
    monitor.options.push("json", assertion.then(bound));
    warn_about_missing_path(condition, monitor);
    Ok(())
}

/// In Gatus, a missing value differs from everything, and counts as 0 in `<` and `>`.
fn warn_about_missing_path(condition: &Condition, monitor: &mut Object) {
    let passes = match condition.operator {
        Operator::Equal => false,
        Operator::NotEqual => true,
        _ => condition.holds_for("0") != Some(false),
    };
    if passes {
        monitor.warn(format!(
            "{} fails if the value is missing or of another type, whereas it passes in Gatus",
            condition.label
        ));
    }
}

fn dns_answer(condition: &Condition, monitor: &mut Object) -> Result<(), Unchecked> {
    // A DNS check requires a record anyway.
    if requires_any_body(condition) {
        return Ok(());
    }
    let is_equal = condition.operator == Operator::Equal;
    let answer = condition.value().filter(|it| is_equal && !it.is_empty());
    let answer = answer.filter(|_| matches!(condition.subject, Subject::Body(_)));
    let answer = answer.ok_or("`answer` can only list records that must all be present")?;
    monitor.options.push("answer", answer);
    // A name has at most one CNAME record.
    if monitor.options.get("record") != Some(&"CNAME".into()) {
        monitor.warn(
            "if the name has several records, any of them can match `answer`, whereas Gatus \
             compares only the last one",
        );
    }
    Ok(())
}

fn reply(condition: &Condition, monitor: &mut Object) -> Result<(), Unchecked> {
    if !matches!(condition.subject, Subject::Body(_)) || condition.operator != Operator::Equal {
        return Err("`expect` can only require a text");
    }
    if monitor.options.has("expect") {
        return Err("`expect` can hold only one text");
    }
    let exact = match &condition.operand {
        Operand::Glob(glob) => substring(glob),
        Operand::Values(_) => None,
    };
    let text = match (exact, &condition.operand) {
        (Some(text), _) => text,
        (None, operand) => {
            let text = match operand {
                Operand::Glob(glob) => {
                    let inner = glob.encoded();
                    substring(&Text::with_variables(&format!(
                        "*{}*",
                        inner.trim_matches('*')
                    )))
                }
                Operand::Values(_) => condition.value().filter(|it| !it.is_empty()).cloned(),
            };
            let text = text.ok_or("`expect` can only require a text")?;
            monitor.warn(format!(
                "{} now accepts any reply that contains the text",
                condition.label
            ));
            text
        }
    };
    let text = text.map_literals(pattern::escape_bytes);
    monitor.options.set("expect", text);
    Ok(())
}
