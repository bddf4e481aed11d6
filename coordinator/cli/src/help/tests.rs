use super::*;
use crate::reference::words;

const LINES_MAX: usize = 40;

fn tree(command: &Command) -> Vec<&Command> {
    let below = subcommands(command).into_iter().flat_map(tree);
    std::iter::once(command).chain(below).collect()
}

fn plain(lines: &[String]) -> String {
    anstream::adapter::strip_str(&lines.join("\n")).to_string()
}

#[test]
fn the_short_help_of_every_command_fits_one_screen_and_has_a_valid_example() {
    let (program, mut parser) = (program(), Arguments::command());
    let mut problems = Vec::new();
    for command in tree(&program) {
        let text = plain(&short(command));
        let fits = text.lines().all(|line| columns(line) <= format::COLUMNS);
        if !fits || text.lines().count() > LINES_MAX || !text.contains("Examples:") {
            problems.push(text);
        }
        for example in examples(command) {
            let parsed = parser.try_get_matches_from_mut(words(&example.replace("\\\n", " ")));
            problems.extend(parsed.err().map(|error| format!("{example}\n{error}")));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n\n"));
}

#[test]
fn the_tables_list_only_existing_commands_and_options() {
    let program = program();
    let find = |name: &str| {
        let command = selected(&program, &words(name));
        assert_eq!(path(command), name);
        command
    };
    for (name, options) in tables::COMMON_OPTIONS {
        let found = common_options(find(name)).len();
        assert_eq!(found, options.split(' ').count(), "{name}");
    }
    let grouped = tables::GROUPS
        .iter()
        .flat_map(|(_, names)| names.split(' '));
    for name in grouped.chain(tables::SAMPLE_ARGUMENTS.iter().map(|(name, _)| *name)) {
        find(name);
    }
}

#[test]
fn the_overview_lists_every_command_once_and_the_global_options() {
    let program = program();
    let text = plain(&overview(&program));
    for command in subcommands(&program) {
        let row = format!("\n  {} ", command.get_name());
        assert_eq!(text.matches(&row).count(), 1, "{row}: {text}");
    }
    assert!(text.contains("--endpoint <URL>"), "{text}");
}

#[test]
fn aliases_and_the_values_of_global_options_are_recognized() {
    let program = program();
    for (line, expected) in [
        ("--project monitor channel create list -h", "channel add"),
        ("-o json --no-color agent token -h", "agent token"),
        ("help monitor", "monitor"),
        ("-h monitor", ""),
    ] {
        assert_eq!(path(selected(&program, &words(line))), expected);
    }
}
