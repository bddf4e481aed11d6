//! The steps of a multi-step check as text that a server accepts from its users. Variables are not
//! expanded, aliases are rejected, and the size is limited.

use std::rc::Rc;

use vigilmon_common::monitor::draft::SPEC_MAX;
use vigilmon_common::result::STEPS_MAX;
use vigilmon_proto::v1;

use crate::problems::{Problems, Source, location_of};
use crate::tree::{self, Dialect, ExpandedSize, Node, Value};
use crate::{check, export, values};

/// Leaves room for the keys, indentation and escapes of the largest valid monitor.
const TEXT_MAX: usize = 8 * SPEC_MAX;
/// The maximum number of errors to report.
pub const ERRORS_MAX: usize = 30;

pub struct LiteralSteps {
    /// Without their invalid values, so that validation can report the other errors.
    pub steps: Vec<v1::HttpStep>,
    /// The line and message of each error, in order.
    pub errors: Vec<(usize, String)>,
    root: Option<Rc<Node>>,
}

impl LiteralSteps {
    #[must_use]
    pub fn parse(text: &str) -> Self {
        if text.len() > TEXT_MAX {
            let limit = TEXT_MAX / 1024;
            let message = format!("the text is larger than {limit} KiB; shorten the steps");
            return Self {
                steps: Vec::new(),
                errors: vec![(1, message)],
                root: None,
            };
        }
        let mut problems = Problems::of(vec![Source {
            name: String::new(),
            text: Rc::from(text),
        }]);
        let mut root = single_document(text, Dialect::Literal, &mut problems);
        if let Some(Value::List(items)) = root.as_ref().map(|root| &root.value)
            && let Some(extra) = items.get(STEPS_MAX)
        {
            let count = items.len();
            let message = format!("too many steps ({count}); specify at most {STEPS_MAX}");
            problems.add(extra.location, message);
            root = None;
        }
        if let Some(root) = &root {
            let found = check::http_steps(root, &problems);
            for ((location, message), path) in found.problems.iter().zip(&found.paths) {
                // The line replaces the path.
                problems.add(*location, message.trim_prefix(&format!("{path}: ")));
            }
        }
        Self {
            steps: root.as_deref().map(values::http_steps).unwrap_or_default(),
            errors: problems.by_line(ERRORS_MAX),
            root,
        }
    }

    /// The line of a validation error at a path such as `[1].url`.
    #[must_use]
    pub fn line_of(&self, path: &str, message: &str) -> Option<usize> {
        Some(location_of(self.root.as_ref()?, path, message).line)
    }
}

/// The text that [`LiteralSteps::parse`] reads as `steps`.
#[must_use]
pub fn format(steps: &[v1::HttpStep]) -> String {
    if steps.is_empty() {
        return String::new();
    }
    let document = export::http_steps(steps).unescaped();
    serde_saphyr::to_string(&document).expect("every document can be serialized as YAML")
}

/// Parses the first file of `problems`, which must have at most one document.
pub fn single_document(
    text: &str,
    dialect: Dialect<'_>,
    problems: &mut Problems,
) -> Option<Rc<Node>> {
    let mut documents = tree::parse(0, text, dialect, &ExpandedSize::default(), problems);
    documents.retain(|root| !matches!(root.value, Value::Null));
    if let Some(second) = documents.get(1) {
        problems.add(second.location, "expected one YAML document");
    }
    documents.into_iter().next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keep_is_a_literal_value_in_the_header_of_a_step() {
        let parsed = LiteralSteps::parse("- header: {X-Mode: keep}");
        assert_eq!(parsed.steps[0].headers[0].value, "keep");
    }

    #[test]
    fn references_are_literal_and_survive_formatting() {
        let texts = [
            "${PATH}",
            "$${PATH}",
            "${",
            "env:PATH",
            "@Cargo.toml",
            "*a",
            "null",
            "007",
            "a\n b\n",
            "\ta\nb",
        ];
        for text in texts {
            let yaml = format!("- {{body: {text:?}, contains: {text:?}, form: {{a: {text:?}}}}}");
            let read = LiteralSteps::parse(&yaml);
            assert!(read.errors.is_empty(), "{:?}", read.errors);
            let step = &read.steps[0];
            assert_eq!(
                [&step.body, &step.contains[0], &step.form[0].value],
                [text; 3]
            );
            assert_eq!(LiteralSteps::parse(&format(&read.steps)).steps, read.steps);
        }
    }

    #[test]
    fn errors_have_their_line() {
        let eleven = "- url: /\n".repeat(STEPS_MAX + 1);
        for (text, line, expected) in [
            ("- &a {url: /}\n- *a", 2, "aliases are not supported"),
            ("- &a {url: /}\n- url: /b\n  <<: *a", 3, "aliases are not"),
            ("- url: /\n  body: !include a", 2, "tags are not supported"),
            ("- url: /\n  contians: a", 2, "step 1: unknown step key"),
            ("- url: /\n  url: /b", 2, "duplicate key `url`"),
            ("- url: /\n  bearer: {{token}}", 2, "quote the value"),
            ("- url: /\n---\n- url: /", 3, "expected one YAML document"),
            ("url: /", 1, "expected a list"),
            (eleven.as_str(), 11, "too many steps (11)"),
        ] {
            let errors = LiteralSteps::parse(text).errors;
            let is_expected = |it: &(usize, String)| it.0 == line && it.1.contains(expected);
            assert!(errors.iter().any(is_expected), "{text}: {errors:?}");
        }
    }

    #[test]
    fn the_text_and_the_errors_are_limited() {
        let large = LiteralSteps::parse(&format!("- body: {}", "a".repeat(TEXT_MAX)));
        assert!(large.steps.is_empty() && large.errors[0].1.contains("larger than"));
        let repeated = LiteralSteps::parse(&format!("- url: /\n{}", "  url: /\n".repeat(100)));
        assert_eq!(repeated.errors.len(), ERRORS_MAX);
    }
}
