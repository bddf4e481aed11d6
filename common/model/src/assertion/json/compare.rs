//! The type rules of the operators.
//!
//! A string that contains a number is compared numerically. Values that cannot be compared fail
//! every operator, including `!=`, so that a type mismatch never hides an outage.

use std::cmp::Ordering;

use jiff::Timestamp;
use serde_json::Value;

use super::number::Decimal;
use super::{JsonAssertion, JsonOp};

/// One side of a comparison.
#[derive(Clone, Debug)]
pub(super) enum Operand<'a> {
    Number(Decimal),
    String(&'a str),
    Other(&'a Value),
}

/// Why two values cannot be compared.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Mismatch {
    NotANumber,
    /// The types of the selected and the expected value.
    Types(&'static str, &'static str),
    Units,
    Format,
    /// The type of a selected value that has no order.
    Unordered(&'static str),
    /// The type of a selected value that `contains` cannot search.
    NotAContainer(&'static str),
    /// The type of a selected value that `matches` cannot search.
    NotAString(&'static str),
    /// The type of a selected value that has no length.
    NoLength(&'static str),
}

impl<'a> Operand<'a> {
    pub(super) fn of(value: &'a Value) -> Self {
        if let Some(text) = value.as_str() {
            return Self::String(text);
        }
        let number = value
            .as_number()
            .and_then(|number| Decimal::parse(&number.to_string()));
        number.map_or(Self::Other(value), Self::Number)
    }

    fn number(&self) -> Option<Decimal> {
        match self {
            Self::Number(number) => Some(number.clone()),
            Self::String(text) => Decimal::parse(text),
            Self::Other(_) => None,
        }
    }

    const fn type_name(&self) -> &'static str {
        match self {
            Self::Number(_) | Self::Other(Value::Number(_)) => "a number",
            Self::String(_) | Self::Other(Value::String(_)) => "a string",
            Self::Other(Value::Null) => "null",
            Self::Other(Value::Bool(_)) => "a boolean",
            Self::Other(Value::Array(_)) => "an array",
            Self::Other(Value::Object(_)) => "an object",
        }
    }
}

impl Mismatch {
    /// Completes "got VALUE, ...".
    pub(super) fn describe(self) -> String {
        match self {
            Self::NotANumber => "which is not a number".to_owned(),
            Self::Types(got, expected) => format!("but {got} cannot be compared with {expected}"),
            Self::Units => "which has a different unit".to_owned(),
            Self::Format => "which has a different format".to_owned(),
            Self::Unordered(got) => format!("but {got} cannot be compared by size"),
            Self::NotAContainer(got) => format!("but `contains` cannot search {got}"),
            Self::NotAString(got) => format!("but `matches` cannot search {got}"),
            Self::NoLength(got) => format!("but {got} has no length"),
        }
    }
}

/// Whether one selected node satisfies an assertion whose value is `expected`.
pub(super) fn holds(
    assertion: &JsonAssertion,
    node: &Value,
    expected: &Operand<'_>,
) -> Result<bool, Mismatch> {
    let size = assertion.is_length.then(|| length(node)).transpose()?;
    let size = size.map(Value::from);
    let node = &Operand::of(size.as_ref().unwrap_or(node));
    match assertion.op {
        JsonOp::Equal => equal(node, expected),
        JsonOp::NotEqual => equal(node, expected).map(|is_equal| !is_equal),
        JsonOp::Less => order(node, expected).map(Ordering::is_lt),
        JsonOp::LessOrEqual => order(node, expected).map(Ordering::is_le),
        JsonOp::Greater => order(node, expected).map(Ordering::is_gt),
        JsonOp::GreaterOrEqual => order(node, expected).map(Ordering::is_ge),
        JsonOp::Contains => contains(node, expected),
        JsonOp::Exists => Ok(true),
        JsonOp::Matches => match (node, &assertion.pattern) {
            (Operand::String(text), Some(pattern)) => Ok(pattern.is_match(text)),
            _ => Err(Mismatch::NotAString(node.type_name())),
        },
        JsonOp::In => contains(expected, node),
        JsonOp::Missing => Ok(false),
    }
}

/// The number of elements of an array, members of an object or characters of a string.
pub(super) fn length(node: &Value) -> Result<usize, Mismatch> {
    match node {
        Value::Array(elements) => Ok(elements.len()),
        Value::Object(members) => Ok(members.len()),
        Value::String(text) => Ok(text.chars().count()),
        Value::Null | Value::Bool(_) | Value::Number(_) => {
            Err(Mismatch::NoLength(Operand::of(node).type_name()))
        }
    }
}

fn equal(node: &Operand<'_>, expected: &Operand<'_>) -> Result<bool, Mismatch> {
    use Operand::{Number, Other, String};
    let same = |a: &Value, b: &Value| equal(&Operand::of(a), &Operand::of(b)) == Ok(true);
    match (node, expected) {
        (Other(Value::Null), Other(Value::Null)) => Ok(true),
        (Other(Value::Null), _) | (_, Other(Value::Null)) => Ok(false),
        // Not numerically: the versions "1.1" and "1.10" differ, as do the IDs "007" and "7".
        (String(a), String(b)) => Ok(a == b),
        (Number(_) | String(_), Number(_) | String(_)) => {
            numeric_order(node, expected).map(Ordering::is_eq)
        }
        (Other(Value::Bool(a)), Other(Value::Bool(b))) => Ok(a == b),
        (Other(Value::Array(a)), Other(Value::Array(b))) => {
            Ok(a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b)))
        }
        (Other(Value::Object(a)), Other(Value::Object(b))) => Ok(a.len() == b.len()
            && a.iter()
                .all(|(key, a)| b.get(key).is_some_and(|b| same(a, b)))),
        _ => Err(Mismatch::Types(node.type_name(), expected.type_name())),
    }
}

fn order(node: &Operand<'_>, expected: &Operand<'_>) -> Result<Ordering, Mismatch> {
    let numeric = numeric_order(node, expected);
    let (Err(_), Operand::String(a), Operand::String(b)) = (numeric, node, expected) else {
        return numeric;
    };
    if let (Ok(a), Ok(b)) = (a.parse::<Timestamp>(), b.parse::<Timestamp>()) {
        return Ok(a.cmp(&b));
    }
    if let (Some(a), Some(b)) = (Version::parse(a), Version::parse(b)) {
        return Ok(a.cmp(&b));
    }
    match (quantity(a), quantity(b)) {
        (Some((a, unit)), Some((b, expected))) if unit == expected => Ok(a.cmp(&b)),
        (Some(_), Some(_)) => Err(Mismatch::Units),
        // As text, "" and "1,500" would be less than "400".
        (None, Some(_)) => Err(Mismatch::NotANumber),
        (Some((_, "")), None) => Err(Mismatch::Types("a number", "text")),
        (_, None) if Version::parse(b).is_some() => Err(Mismatch::Types("text", "a version")),
        (_, None) if *a == "NaN" => Err(Mismatch::NotANumber),
        // As text, "12,000" would be less than "5,000", and "never" greater than any date.
        (_, None) if b.starts_with(|c: char| c.is_ascii_digit()) && !have_same_format(a, b) => {
            Err(Mismatch::Format)
        }
        (_, None) => Ok(a.cmp(b)),
    }
}

/// Whether two strings differ only in their digits, or both start with a date.
fn have_same_format(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|text| text.replace(|c: char| c.is_ascii_digit(), "0"));
    a == b || [a, b].iter().all(|text| text.starts_with("0000-00-00"))
}

fn numeric_order(node: &Operand<'_>, expected: &Operand<'_>) -> Result<Ordering, Mismatch> {
    let (got, expected_type) = (node.type_name(), expected.type_name());
    match (node.number(), expected.number()) {
        (Some(a), Some(b)) => Ok(a.cmp(&b)),
        (None, Some(_)) => Err(Mismatch::NotANumber),
        (_, None) if got != expected_type => Err(Mismatch::Types(got, expected_type)),
        (_, None) => Err(Mismatch::Unordered(got)),
    }
}

fn contains(node: &Operand<'_>, expected: &Operand<'_>) -> Result<bool, Mismatch> {
    match (node, expected) {
        (Operand::Other(Value::Array(elements)), _) => {
            let mut elements = elements.iter().map(Operand::of);
            Ok(elements.any(|element| equal(&element, expected) == Ok(true)))
        }
        (Operand::String(text), Operand::String(part)) => Ok(text.contains(part)),
        (Operand::Other(Value::Object(entries)), Operand::String(key)) => {
            Ok(entries.contains_key(*key))
        }
        (Operand::String(_) | Operand::Other(Value::Object(_)), _) => {
            Err(Mismatch::Types(node.type_name(), expected.type_name()))
        }
        _ => Err(Mismatch::NotAContainer(node.type_name())),
    }
}

/// A number and its unit, which may be empty: `250ms`, `93 %`, `7`.
fn quantity(text: &str) -> Option<(Decimal, &str)> {
    if let Some(number) = Decimal::parse(text) {
        return Some((number, ""));
    }
    let number = text.trim_end_matches(|c: char| c.is_alphabetic() || "%°/".contains(c));
    Some((Decimal::parse(number)?, &text[number.len()..]))
}

/// A version such as `1.10.2` or `v2.0-rc1`. The fields are in order of significance.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct Version<'a> {
    /// Without trailing zeros, so that `2.0` equals `2.0.0`.
    numbers: Vec<u64>,
    is_release: bool,
    pre_release: &'a str,
}

impl<'a> Version<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let text = text.trim_prefix('v').split('+').next()?;
        let (numbers, pre_release) = text.split_once('-').unwrap_or((text, ""));
        let numbers = numbers.split('.').map(|number| number.parse().ok());
        let mut numbers = numbers
            .collect::<Option<Vec<u64>>>()
            .filter(|all| all.len() > 1)?;
        while numbers.last() == Some(&0) {
            numbers.pop();
        }
        Some(Self {
            numbers,
            is_release: pre_release.is_empty(),
            pre_release,
        })
    }
}
