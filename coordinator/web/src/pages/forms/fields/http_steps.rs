//! The field that holds the steps of a multi-step check as YAML.

use vigilmon_common::problem::{Problem, Problems};
use vigilmon_proto::keys::{Key, ValueType};
use vigilmon_proto::v1;
use vigilmon_yaml::literal_steps::{self, ERRORS_MAX, LiteralSteps};

use super::format_problem;

/// The values of a key as its field shows them.
pub(super) fn field_texts<M: 'static>(key: &Key<M>, message: &M) -> Vec<String> {
    let ValueType::HttpSteps(field) = &key.value else {
        return key.texts(message);
    };
    let steps = (field.get)(message).filter(|steps| !steps.is_empty());
    let text = steps.map(|steps| literal_steps::format(steps));
    text.into_iter().collect()
}

/// Returns `None` if errors prevent reading any step.
pub(super) fn read(text: &str, path: &str, problems: &mut Problems) -> Option<Vec<v1::HttpStep>> {
    let parsed = LiteralSteps::parse(text);
    for (_, message) in &parsed.errors {
        problems.add(path, message.as_str(), "");
    }
    (parsed.errors.is_empty() || !parsed.steps.is_empty()).then_some(parsed.steps)
}

/// Formats the problems of the field at `path`, each with its line in `text`.
pub(super) fn errors(text: &str, path: &str, problems: &[&Problem]) -> String {
    if problems.is_empty() {
        return String::new();
    }
    let parsed = LiteralSteps::parse(text);
    let in_yaml = parsed.errors.iter().cloned();
    let mut errors: Vec<_> = in_yaml.map(|(line, error)| (Some(line), error)).collect();
    for problem in problems.iter().take(2 * ERRORS_MAX) {
        let line = match problem.field.strip_prefix(path).unwrap_or_default() {
            "" if parsed.errors.is_empty() => None,
            // `read` added it, so it is already listed.
            "" => continue,
            within => parsed.line_of(within, &problem.message),
        };
        errors.push((line, format_problem(problem)));
    }
    errors.sort_by_key(|(line, _)| *line);
    let errors = errors.into_iter().map(|(line, error)| match line {
        Some(line) => format!("Line {line}: {error}"),
        None => error,
    });
    errors.collect::<Vec<_>>().join("\n")
}
