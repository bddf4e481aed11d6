//! Validates and evaluates the label matchers of a route.
//!
//! An equality requires the label to exist. For the other operators, a missing label is the empty string.

use std::collections::BTreeMap;

use vigilmon_model::assertion::{InvalidPattern, LabelPattern, LabelValue};
use vigilmon_model::matcher::{Matcher, Operator};
use vigilmon_model::monitor::draft::common::check_label_selector;
use vigilmon_model::name::composed;
use vigilmon_model::problem::Problems;
use vigilmon_model::text::excerpt;

/// Limits the memory of a route's compiled expressions.
const PATTERNS_MAX: usize = 4;
const FIELD: &str = "labels";

/// Matchers that must all hold, sorted and without duplicates.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct LabelMatchers(Vec<Condition>);

/// A matcher with its value in NFC, and its compiled expression.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Condition {
    pub(super) matcher: Matcher,
    pub(super) pattern: Option<LabelPattern>,
}

impl Condition {
    fn new(matcher: Matcher) -> Result<Self, InvalidPattern> {
        let pattern = matcher
            .operator
            .is_regex()
            .then(|| LabelPattern::parse(&matcher.value));
        let pattern = pattern.transpose()?;
        Ok(Self { matcher, pattern })
    }

    pub(super) fn holds_for(&self, labels: &BTreeMap<String, String>) -> bool {
        let value = labels.get(&self.matcher.key).map(|it| LabelValue::new(it));
        self.holds(value.as_ref())
    }

    /// Whether it holds for this value of its label. `None` is a missing label.
    fn holds(&self, value: Option<&LabelValue<'_>>) -> bool {
        let is_match = |value: &LabelValue<'_>| match &self.pattern {
            Some(pattern) => pattern.is_match(value),
            None => value.as_str() == self.matcher.value,
        };
        let or_empty = || value.map_or_else(|| is_match(&LabelValue::new("")), is_match);
        match self.matcher.operator {
            Operator::Equal => value.is_some_and(is_match),
            Operator::Regex => or_empty(),
            Operator::NotEqual | Operator::NotRegex => !or_empty(),
        }
    }
}

impl LabelMatchers {
    /// Parses and validates the two fields of a request. `stored` are the equalities of the route that
    /// it replaces.
    pub(super) fn check(
        labels: &BTreeMap<String, String>,
        texts: &[String],
        stored: &BTreeMap<String, String>,
        problems: &mut Problems,
    ) -> Self {
        let mut found = Problems::none();
        let matchers = parse(labels, texts, &mut found);
        check_label_selector(&matchers, stored, &mut found);
        let patterns = matchers.iter().filter(|it| it.operator.is_regex()).count();
        if patterns > PATTERNS_MAX {
            let message = format!("too many regular expressions ({patterns})");
            found.add(FIELD, message, format!("specify at most {PATTERNS_MAX}"));
        }
        // Compiling is slow, so the limits apply first.
        let checked = match found.is_empty() {
            true => Self::compile(matchers, &mut found),
            false => Self::default(),
        };
        checked.reject_contradictions(&mut found);
        problems.extend(found);
        checked
    }

    /// Reads the two fields of a stored route, without the limits on new input.
    ///
    /// # Errors
    /// A matcher is malformed.
    pub fn stored(labels: &BTreeMap<String, String>, texts: &[String]) -> Result<Self, Problems> {
        let mut problems = Problems::none();
        let matchers = Self::compile(parse(labels, texts, &mut problems), &mut problems);
        problems.or(matchers)
    }

    fn compile(matchers: Vec<Matcher>, problems: &mut Problems) -> Self {
        let conditions = matchers.into_iter().filter_map(|matcher| {
            let report = |error: InvalidPattern| problems.add(FIELD, error.to_string(), "");
            Condition::new(matcher).map_err(report).ok()
        });
        Self(conditions.collect())
    }

    /// Reports an equality whose value fails another matcher of the same key.
    fn reject_contradictions(&self, problems: &mut Problems) {
        let conflict = self
            .iter()
            .filter(|it| it.operator == Operator::Equal)
            .find_map(|one| {
                let value = LabelValue::new(&one.value);
                let mut others = self.0.iter().filter(|it| it.matcher.key == one.key);
                Some((one, &others.find(|it| !it.holds(Some(&value)))?.matcher))
            });
        let Some((one, other)) = conflict else { return };
        let shown = |matcher: &Matcher| excerpt(&matcher.to_string());
        let remedy = if other.operator == Operator::Equal {
            let either = Matcher {
                operator: Operator::Regex,
                ..Matcher::equal(&one.key, LabelPattern::any_of([&*one.value, &other.value]))
            };
            format!("to match either value, use `{}`", shown(&either))
        } else {
            "remove one of them".to_owned()
        };
        let (one, other) = (shown(one), shown(other));
        let message = format!("a route with both `{one}` and `{other}` can never match");
        problems.add(FIELD, message, remedy);
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn iter(&self) -> impl Iterator<Item = &Matcher> {
        self.0.iter().map(|it| &it.matcher)
    }

    pub(super) fn conditions(&self) -> &[Condition] {
        &self.0
    }

    /// Whether `labels` satisfy all matchers.
    pub(super) fn hold_for(&self, labels: &BTreeMap<String, String>) -> bool {
        self.0.iter().all(|it| it.holds_for(labels))
    }

    /// The field `labels` of the API and the store.
    #[must_use]
    pub fn equalities(&self) -> BTreeMap<String, String> {
        let equalities = self.iter().filter(|it| it.operator == Operator::Equal);
        equalities
            .map(|it| (it.key.clone(), it.value.clone()))
            .collect()
    }

    /// The field `matchers` of the API and the store: all but the equalities.
    #[must_use]
    pub fn others(&self) -> Vec<String> {
        let others = self.iter().filter(|it| it.operator != Operator::Equal);
        others.map(Matcher::to_string).collect()
    }
}

/// The message and remedy if a matcher is like `env!=dev,test` or `env!=dev|test`, which excludes neither value.
#[must_use]
pub fn mistaken_list(matcher: &Matcher) -> Option<(String, String)> {
    let negated = |value| {
        let matcher = Matcher {
            operator: Operator::NotRegex,
            ..Matcher::equal(&matcher.key, value)
        };
        excerpt(&matcher.to_string())
    };
    (matcher.operator == Operator::NotEqual && matcher.value.contains([',', '|'])).then(|| {
        let values = matcher.value.split([',', '|']).map(str::trim);
        let several = negated(LabelPattern::any_of(values.filter(|it| !it.is_empty())));
        let one = negated(LabelPattern::any_of([&*matcher.value]));
        (
            format!(
                "`{}` compares with one value",
                excerpt(&matcher.to_string())
            ),
            format!("use `{several}` for several, or `{one}` for exactly that value"),
        )
    })
}

/// The normalized matchers of both fields. An empty text only marks the list as specified.
fn parse(
    labels: &BTreeMap<String, String>,
    texts: &[String],
    problems: &mut Problems,
) -> Vec<Matcher> {
    let mut matchers = Vec::from_iter(labels.iter().map(|(key, value)| Matcher::equal(key, value)));
    for text in texts.iter().filter(|text| !text.is_empty()) {
        match Matcher::parse_list(text) {
            Ok(parsed) => matchers.extend(parsed),
            Err(error) => {
                // The number of texts is not limited yet.
                problems.add(FIELD, error.message, error.remedy);
                break;
            }
        }
    }
    for matcher in &mut matchers {
        matcher.value = composed(&matcher.value).into_owned();
    }
    matchers.sort();
    matchers.dedup();
    matchers
}

#[cfg(test)]
mod tests;
