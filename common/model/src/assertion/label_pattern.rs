//! Regular expressions that match the whole value of a label.
//!
//! Every monitor and alert is tested against the expressions of all routes, and nearly all of those
//! tests fail. A Bloom filter of adjacent bytes rejects most values without running the expression.

use std::borrow::Cow;
use std::cell::OnceCell;

use regex_syntax::hir::{Hir, HirKind};

use super::{InvalidPattern, Pattern};
use crate::name::composed;

/// Limits the product of the alternations in a sequence.
const ALTERNATIVES_MAX: usize = 16;

/// A Bloom filter of the pairs of adjacent bytes in a string.
type Pairs = u128;

/// A compiled regular expression that is anchored at both ends.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LabelPattern {
    pattern: Pattern,
    /// A matching value has all pairs of at least one of these.
    required: Vec<Pairs>,
}

/// A label's value, prepared for many comparisons.
pub struct LabelValue<'a> {
    text: Cow<'a, str>,
    pairs: OnceCell<Pairs>,
}

impl<'a> LabelValue<'a> {
    #[must_use]
    pub fn new(text: &'a str) -> Self {
        Self {
            text: composed(text),
            pairs: OnceCell::new(),
        }
    }

    /// The value in NFC.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl LabelPattern {
    /// Compiles a regular expression.
    ///
    /// # Errors
    /// The expression is invalid or too large.
    pub fn parse(text: &str) -> Result<Self, InvalidPattern> {
        Pattern::check_length(text)?;
        // Without the anchors, within which even `a)|(b` compiles.
        let syntax = regex_syntax::parse(text);
        let syntax = syntax.map_err(|error| InvalidPattern::syntax(text, &error.to_string()))?;
        let pattern = Pattern::compile(text, &format!("^(?:{text})$"))?;
        let required = required(&syntax);
        Ok(Self { pattern, required })
    }

    /// The expression that matches either of two literal values.
    #[must_use]
    pub fn either(one: &str, other: &str) -> String {
        // A hyphen has a meaning only in a character class.
        let escape = |text| regex_syntax::escape(text).replace("\\-", "-");
        format!("{}|{}", escape(one), escape(other))
    }

    #[must_use]
    pub fn is_match(&self, value: &LabelValue<'_>) -> bool {
        let present = *value.pairs.get_or_init(|| pairs(value.text.as_bytes()));
        self.required.iter().any(|it| it & !present == 0) && self.pattern.is_match(&value.text)
    }
}

fn pairs(bytes: &[u8]) -> Pairs {
    // The multiplier gives each pair of digits its own bit.
    let bit = |pair: &[u8]| (u32::from(pair[0]) * 11 + u32::from(pair[1])) % Pairs::BITS;
    bytes.windows(2).fold(0, |all, pair| all | (1 << bit(pair)))
}

/// The pairs that each alternative of an expression requires. The parser limits the nesting.
fn required(syntax: &Hir) -> Vec<Pairs> {
    match syntax.kind() {
        HirKind::Literal(literal) => vec![pairs(&literal.0)],
        HirKind::Capture(group) => required(&group.sub),
        HirKind::Repetition(repeated) if repeated.min > 0 => required(&repeated.sub),
        HirKind::Alternation(alternatives) => alternatives.iter().flat_map(required).collect(),
        HirKind::Concat(parts) => parts.iter().map(required).fold(vec![0], |before, next| {
            if before.len().min(next.len()) > 1 && before.len() * next.len() > ALTERNATIVES_MAX {
                return before;
            }
            let product = before.iter().flat_map(|a| next.iter().map(move |b| a | b));
            product.collect()
        }),
        HirKind::Empty | HirKind::Class(_) | HirKind::Look(_) | HirKind::Repetition(_) => vec![0],
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_expression_matches_only_whole_values() {
        let pattern = LabelPattern::parse("dev|test.*").unwrap();
        let matches = |text| pattern.is_match(&LabelValue::new(text));
        assert_eq!(["dev", "test-1"].map(matches), [true; 2]);
        assert_eq!(["devops", "a-test", ""].map(matches), [false; 3]);
    }

    #[test]
    fn an_expression_cannot_close_the_group_of_its_anchors() {
        let error = LabelPattern::parse("a)|(b").unwrap_err().to_string();
        assert_eq!(
            error,
            "`a)|(b` is not a valid regular expression: unopened group"
        );
    }

    #[test]
    fn the_filter_rejects_a_value_without_the_literal_text() {
        let pattern = LabelPattern::parse(".*(shop|web)-17.*").unwrap();
        let present = pairs(b"eu-shop-71");
        assert!(pattern.required.iter().all(|it| it & !present != 0));
    }

    proptest! {
        #[test]
        fn the_filter_never_rejects_a_match(
            text in r"(\(\?i\))?(ab|ba|a|\||\.\*|(\(ab\|bb\|\)|\(ba\)|\(aa\|ab\|b\.\)|\[ab\]|b)[?*+]?){0,5}",
            values in prop::collection::vec("[abA]{0,6}", 50),
        ) {
            let pattern = LabelPattern::parse(&text).unwrap();
            for value in &values {
                let expected = pattern.pattern.is_match(value);
                prop_assert_eq!(pattern.is_match(&LabelValue::new(value)), expected, "{}", value);
            }
        }
    }
}
