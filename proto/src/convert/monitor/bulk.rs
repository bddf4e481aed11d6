//! What the CLI and the dashboard share to edit several monitors in one `Apply`.

use vigilmon_common::problem::Problems;
use vigilmon_common::text::abbreviated_to;

/// The most monitors that one message lists.
const NAMES_MAX: usize = 5;

/// Merges the equal problems of `monitors[N].FIELD` into one of `FIELD`. `names` are the monitors in
/// the order of the request.
#[must_use]
pub fn merge_problems(problems: &Problems, names: &[&str]) -> Problems {
    let located = problems.as_slice().iter().map(|problem| {
        let found = problem.field.strip_prefix("monitors[").and_then(|rest| {
            let (index, field) = rest.split_once(']')?;
            let name = names.get(index.parse::<usize>().ok()?)?;
            Some((field.trim_start_matches('.'), *name))
        });
        let (field, name) = found.unwrap_or((problem.field.as_str(), ""));
        (
            (field, problem.message.as_str(), problem.remedy.as_str()),
            name,
        )
    });
    let mut merged = Problems::none();
    for ((field, message, remedy), suffix) in group(located, names.len()) {
        merged.add(field, format!("{message}{suffix}"), remedy);
    }
    merged
}

/// The distinct items, each with a suffix such as ` (api, web)` that lists its monitors. The suffix
/// is empty if all `total` monitors have the item.
pub fn group<'a, T: PartialEq>(
    items: impl IntoIterator<Item = (T, &'a str)>,
    total: usize,
) -> Vec<(T, String)> {
    let mut groups: Vec<(T, Vec<&str>)> = Vec::new();
    for (item, name) in items {
        match groups.iter_mut().find(|(known, _)| *known == item) {
            Some((_, names)) => names.push(name),
            None => groups.push((item, vec![name])),
        }
    }
    let suffix = |names: &[&str]| match names.len() {
        count if count == total || names == [""] => String::new(),
        _ => format!(" ({})", abbreviated_to(names.iter().copied(), NAMES_MAX)),
    };
    let groups = groups.into_iter();
    groups.map(|(item, names)| (item, suffix(&names))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_lists_its_monitors_unless_all_have_it() {
        let mut problems = Problems::none();
        problems.add("monitors[0].every", "too short", "");
        problems.add("monitors[1].every", "too short", "");
        problems.add("monitors[1].timeout", "too long", "");
        problems.add("", "over quota", "");
        let merged = merge_problems(&problems, &["api", "web"]);
        let merged = merged.as_slice().iter();
        let lines: Vec<_> = merged
            .map(|it| format!("{}: {}", it.field, it.message))
            .collect();
        assert_eq!(
            lines,
            [
                "every: too short",
                "timeout: too long (web)",
                ": over quota"
            ]
        );
    }
}
