//! Regular expressions that match the whole value of a label.
//!
//! Every monitor and alert is tested against the expressions of all routes, and nearly all of those
//! tests fail. A Bloom filter of adjacent bytes rejects most values without running the expression.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeSet;

use regex_syntax::hir::literal::{ExtractKind, Extractor};
use regex_syntax::hir::{Hir, HirKind};

use super::{InvalidPattern, Pattern};
use crate::name::composed;

mod set;

pub use set::LabelPatternSet;

/// Limits the clauses of an alternation, and the pairs at the boundary between two parts of a sequence.
const EXPANSION_MAX: usize = 32;
const FILTER_BITS: Pair = 1024;
const FILTER_WORDS: usize = FILTER_BITS as usize / 64;

/// The position of two adjacent bytes in the Bloom filter.
type Pair = u16;
/// Pairs of which a matching value has at least one.
type Clause = Vec<Pair>;

/// A compiled regular expression that is anchored at both ends.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LabelPattern {
    pattern: Pattern,
    /// The pairs of all clauses, in one allocation. The flag marks the last pair of a clause.
    required: Vec<(Pair, bool)>,
}

/// A label's value, prepared for many comparisons.
pub struct LabelValue<'a> {
    text: Cow<'a, str>,
    pairs: OnceCell<[u64; FILTER_WORDS]>,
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

    fn pairs(&self) -> &[u64; FILTER_WORDS] {
        self.pairs.get_or_init(|| {
            let mut words = [0; FILTER_WORDS];
            for it in pairs(self.text.as_bytes()) {
                words[usize::from(it / 64)] |= 1 << (it % 64);
            }
            words
        })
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
        // Short clauses are the most likely to reject a value.
        let clauses = BTreeSet::from_iter(clauses(&syntax).into_iter().map(|it| (it.len(), it)));
        let flagged =
            |(len, clause): (usize, Clause)| clause.into_iter().zip((1..).map(move |n| n == len));
        let required = clauses.into_iter().flat_map(flagged).collect();
        Ok(Self { pattern, required })
    }

    /// The expression that matches each of these literal values.
    #[must_use]
    pub fn any_of<'a>(values: impl IntoIterator<Item = &'a str>) -> String {
        // A hyphen has a meaning only in a character class.
        let escape = |text| regex_syntax::escape(text).replace("\\-", "-");
        Vec::from_iter(values.into_iter().map(escape)).join("|")
    }

    #[must_use]
    pub fn is_match(&self, value: &LabelValue<'_>) -> bool {
        self.may_match(value) && self.pattern.is_match(&value.text)
    }

    fn may_match(&self, value: &LabelValue<'_>) -> bool {
        let (words, mut is_met) = (value.pairs(), false);
        self.required.iter().all(|&(pair, is_last)| {
            is_met |= words[usize::from(pair / 64)] & (1 << (pair % 64)) != 0;
            !is_last || std::mem::take(&mut is_met)
        })
    }
}

fn pair(first: u8, second: u8) -> Pair {
    // The multiplier gives each pair of digits, and each pair of lowercase letters, its own bit.
    (Pair::from(first) * 31 + Pair::from(second)) % FILTER_BITS
}

fn pairs(bytes: &[u8]) -> impl Iterator<Item = Pair> {
    bytes.windows(2).map(|it| pair(it[0], it[1]))
}

/// Clauses that every match of an expression satisfies. The parser limits the nesting.
fn clauses(syntax: &Hir) -> Vec<Clause> {
    match syntax.kind() {
        HirKind::Literal(literal) => pairs(&literal.0).map(|it| vec![it]).collect(),
        HirKind::Capture(group) => clauses(&group.sub),
        HirKind::Repetition(repeated) if repeated.min > 0 => clauses(&repeated.sub),
        HirKind::Alternation(alternatives) => {
            // Each clause combines one of every alternative.
            let each = Vec::from_iter(alternatives.iter().map(clauses));
            let count = each.iter().map(Vec::len).max().unwrap_or_default();
            let combined = (0..count.min(EXPANSION_MAX)).map_while(|n| {
                let picked = each.iter().map(|it| it.iter().cycle().nth(n).cloned());
                Some(picked.collect::<Option<Vec<_>>>()?.concat())
            });
            combined.collect()
        }
        HirKind::Concat(parts) => {
            let boundaries = parts.windows(2).filter_map(|it| boundary(&it[0], &it[1]));
            parts.iter().flat_map(clauses).chain(boundaries).collect()
        }
        HirKind::Empty | HirKind::Class(_) | HirKind::Look(_) | HirKind::Repetition(_) => {
            Vec::new()
        }
    }
}

/// The possible pairs where one part of a sequence ends and the next begins, if there are few.
fn boundary(before: &Hir, after: &Hir) -> Option<Clause> {
    let edge = |part, kind| -> Option<Vec<u8>> {
        let edges = Extractor::new()
            .kind(kind)
            .limit_literal_len(1)
            .extract(part);
        let bytes = edges
            .literals()?
            .iter()
            .map(|it| it.as_bytes().first().copied());
        bytes.collect()
    };
    let (lasts, firsts) = (
        edge(before, ExtractKind::Suffix)?,
        edge(after, ExtractKind::Prefix)?,
    );
    let product = lasts
        .iter()
        .flat_map(|&a| firsts.iter().map(move |&b| pair(a, b)));
    (lasts.len() * firsts.len() <= EXPANSION_MAX).then(|| product.collect())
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
    fn the_filter_rejects_a_value_without_the_required_text() {
        for text in [
            ".*(shop|web)-17.*",
            "shop-17|web-17",
            "(?i)shoe",
            ".*[1x][7y].*",
        ] {
            let pattern = LabelPattern::parse(text).unwrap();
            assert!(!pattern.may_match(&LabelValue::new("eu-shop-71")), "{text}");
        }
    }

    proptest! {
        #[test]
        fn neither_the_filter_nor_the_index_rejects_a_match(
            texts in prop::collection::vec(
                r"(\(\?i\))?(ab|ba|a|\||\.\*|\\b|(\(ab\|bb\|\)|\(ba\)|\(aa\|ab\|b\.\)|\[ab\]|\[aé\]|b)[?*+]?){0,5}",
                3,
            ),
            values in prop::collection::vec("[abAé]{0,6}", 50),
        ) {
            let patterns = Vec::from_iter(texts.iter().map(|it| LabelPattern::parse(it).unwrap()));
            let set = LabelPatternSet::new(patterns.iter().collect());
            for value in &values {
                let expected = Vec::from_iter((0..3).filter(|&n| patterns[n].pattern.is_match(value)));
                prop_assert_eq!(set.matches(&LabelValue::new(value)), expected, "{}", value);
            }
        }
    }
}
