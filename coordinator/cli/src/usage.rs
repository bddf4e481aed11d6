//! Makes clap's usage errors lead to the intended command.
//!
//! clap suggests any name that is vaguely similar, such as `--redis` for `--retries`. Only likely
//! typos keep their suggestion, and terms from other tools get their equivalent.

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::help;

/// Flags of other tools, and the equivalents that are suggested if the command has them.
const FLAGS: [(&str, &str); 7] = [
    ("--retries --retry --max-retries --delay", "down-after"),
    ("--keyword --expect-body", "contains"),
    ("--url --https --target", "http"),
    ("--status --status-code", "expect-status"),
    ("--tag --tags", "label"),
    ("--name", "rename"),
    ("--timezone --time-zone", "tz"),
];

/// A command, subcommands that it lacks, and what to do instead.
const COMMANDS: [(&str, &str, &str); 5] = [
    ("", "status list ls", "run 'vigilmon monitor list'"),
    (
        "agent",
        "add create",
        "run 'vigilmon agent token add', and start the agent with that token",
    ),
    ("user", "add create invite", "run 'vigilmon member invite'"),
    (
        "monitor",
        "duplicate clone copy",
        "select Duplicate on the monitor's page in the dashboard",
    ),
    ("monitor", "test run", "run 'vigilmon monitor check'"),
];

/// Replaces the suggestions of an error in the arguments of `command`.
pub(crate) fn improve(error: &mut clap::Error, command: &Command, arguments: &[String]) {
    let lists = |names: &str, typed: &str| names.split(' ').any(|name| name == typed);
    let typed = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let tip = match error.kind() {
        ErrorKind::UnknownArgument => {
            let typed = typed(ContextKind::InvalidArg);
            let has = |long| {
                command
                    .get_arguments()
                    .any(|it| it.get_long() == Some(long))
            };
            let found = FLAGS.iter().find(|it| lists(it.0, &typed) && has(it.1));
            keep_typos(error, ContextKind::SuggestedArg, &typed, found.is_some());
            found.map(|(_, long)| format!("use '--{long}'"))
        }
        ErrorKind::InvalidSubcommand => {
            let typed = typed(ContextKind::InvalidSubcommand);
            let mut all = COMMANDS.iter();
            let found = all.find(|it| it.0 == help::path(command) && lists(it.1, &typed));
            let kind = ContextKind::SuggestedSubcommand;
            keep_typos(error, kind, &typed, found.is_some());
            found.map(|(_, _, tip)| (*tip).to_owned())
        }
        ErrorKind::MissingRequiredArgument => {
            if let Some(ContextValue::Strings(missing)) = error.remove(ContextKind::InvalidArg) {
                let missing = missing.iter().map(|it| help::abbreviate_alternatives(it));
                let missing = ContextValue::Strings(missing.collect());
                error.insert(ContextKind::InvalidArg, missing);
            }
            let has_url = arguments.iter().any(|word| word.contains("://"));
            (has_url && help::path(command) == "monitor add")
                .then(|| "specify a name before the URL".to_owned())
        }
        _ => return,
    };
    if let Some(tip) = tip {
        let tips = ContextValue::StyledStrs(vec![tip.into()]);
        error.insert(ContextKind::Suggested, tips);
    }
    // clap's usage line would contain the discarded suggestion.
    let usage = [help::usage(command), help::example_section(command)].concat();
    let usage = ContextValue::StyledStr(usage.join("\n").into());
    error.insert(ContextKind::Usage, usage);
}

/// Keeps the suggestions of which `typed` may be a typo, unless it has a known equivalent.
fn keep_typos(error: &mut clap::Error, kind: ContextKind, typed: &str, has_equivalent: bool) {
    let mut names = match error.remove(kind) {
        Some(ContextValue::String(name)) => vec![name],
        Some(ContextValue::Strings(names)) => names,
        _ => return,
    };
    names.retain(|name| !has_equivalent && is_typo(typed, name));
    if !names.is_empty() {
        error.insert(kind, ContextValue::Strings(names));
    }
}

/// Whether one name contains the other, or they differ in at most one of every four characters.
fn is_typo(typed: &str, name: &str) -> bool {
    let [typed, name] = [typed, name].map(|text| text.trim_start_matches('-'));
    let edits_max = (name.len() / 4).max(1);
    name.contains(typed)
        || typed.starts_with(name)
        || strsim::damerau_levenshtein(typed, name) <= edits_max
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::Arguments;
    use crate::reference::words;

    #[test]
    fn an_error_suggests_the_equivalent_or_a_typo_and_nothing_else() {
        let program = help::program();
        for (line, expected, misleading) in [
            ("monitor add a --retries 3", "use '--down-after'", "redis"),
            ("monitor edit a --keyword ok", "use '--contains'", "record"),
            ("monitor edit a --evrey 1m", "'--every'", "use '"),
            ("monitor edit a --reverse", "--reverse", "similar"),
            ("monitor duplicate a", "Duplicate", "delete"),
            ("monitor lsit", "'list'", "Duplicate"),
            ("agent add", "vigilmon agent token add", "similar"),
            ("user add", "vigilmon member invite", "similar"),
            ("monitor add https://a.example", "before the URL", "--mqtt"),
            ("channel add ops", "--email ops@example.com", "--jira"),
        ] {
            let arguments = words(&format!("vigilmon {line}"));
            let mut error = Arguments::try_parse_from(&arguments).unwrap_err();
            let command = help::selected(&program, &arguments[1..]);
            improve(&mut error, command, &arguments);
            let text = error.to_string();
            assert!(text.contains(expected), "{text}");
            assert!(!text.contains(misleading), "{text}");
            assert!(text.lines().all(|line| line.len() <= 80), "{text}");
        }
    }
}
