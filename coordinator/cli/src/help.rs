//! Renders `-h`, which fits one screen, and the grouped command list of `vigilmon --help`.
//!
//! Both are derived from the clap definitions on request. Options are not hidden in the definitions
//! themselves, because `--help`, man pages and completions must contain all of them.

use clap::{Arg, Command, CommandFactory};

use crate::output::columns;
use crate::{Arguments, format};

mod tables;
#[cfg(test)]
mod tests;

/// The number of options in `-h` for a command that [`tables::COMMON_OPTIONS`] does not list.
const OPTIONS_SHOWN: usize = 8;
const EXAMPLES_SHOWN: usize = 2;

/// The command tree, with full names and global options.
pub(crate) fn program() -> Command {
    let mut program = Arguments::command().disable_help_subcommand(true);
    program.build();
    program
}

/// The command that the arguments select, even if they are otherwise invalid.
pub(crate) fn selected<'a>(program: &'a Command, arguments: &[String]) -> &'a Command {
    let takes_value = |word: &str| {
        let mut options = program.get_arguments();
        options.any(|arg| {
            let long = arg.get_long().map(|long| format!("--{long}"));
            let short = arg.get_short().map(|short| format!("-{short}"));
            arg.get_action().takes_values()
                && [long, short].iter().flatten().any(|name| name == word)
        })
    };
    let mut command = program;
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        match command.find_subcommand(word) {
            Some(subcommand) => command = subcommand,
            None if takes_value(word) => _ = words.next(),
            None if word.starts_with('-') && !["-h", "--help"].contains(&word.as_str()) => {}
            None if word == "help" => {}
            None => break,
        }
    }
    command
}

/// The command's name without the program, such as `monitor add`. Empty for the program itself.
pub(crate) fn path(command: &Command) -> &str {
    let name = full_name(command).split_once(' ');
    name.map_or("", |(_, path)| path)
}

fn full_name(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

/// The text of `-h`.
pub(crate) fn short(command: &Command) -> Vec<String> {
    let mut lines = format::wrapped("", &about(command));
    lines.push(String::new());
    lines.extend(usage(command));
    if path(command).is_empty() {
        let [(title, common), others @ ..] = &groups(command)[..] else {
            return lines;
        };
        lines.extend(section(title, command_rows(common)));
        let others = others.iter().flat_map(|(_, commands)| commands);
        let names: Vec<&str> = others.map(|one| one.get_name()).collect();
        let names = format::wrapped("  ", &names.join(", "));
        lines.extend(section("Other commands", names));
    } else {
        lines.extend(section("Commands", command_rows(&subcommands(command))));
        lines.extend(section("Options", argument_rows(command)));
    }
    lines.extend(example_section(command));
    let name = full_name(command);
    lines.extend([
        String::new(),
        format!("Run `{name} --help` for all options."),
    ]);
    lines
}

/// The text of `vigilmon --help`.
pub(crate) fn overview(program: &Command) -> Vec<String> {
    let mut lines = vec![about(program), String::new()];
    lines.extend(usage(program));
    for (title, commands) in groups(program) {
        lines.extend(section(title, command_rows(&commands)));
    }
    let options = program.clone().mut_subcommands(|one| one.hide(true));
    let options = options
        .help_template("{all-args}{after-help}")
        .render_help();
    lines.extend([
        String::new(),
        options.ansi().to_string().trim_end().to_owned(),
    ]);
    lines
}

fn about(command: &Command) -> String {
    command.get_about().unwrap_or_default().to_string()
}

fn subcommands(command: &Command) -> Vec<&Command> {
    let all = command.get_subcommands();
    all.filter(|one| !one.is_hide_set()).collect()
}

fn groups(program: &Command) -> Vec<(&'static str, Vec<&Command>)> {
    let mut rest = subcommands(program);
    let mut groups = Vec::new();
    for (title, names) in tables::GROUPS {
        let names: Vec<&str> = names.split(' ').collect();
        rest.retain(|one| !names.contains(&one.get_name()));
        let commands = names.iter().filter_map(|it| program.find_subcommand(it));
        groups.push((title, commands.collect()));
    }
    groups.push((tables::LAST_GROUP, rest));
    groups
}

fn heading(title: &str) -> String {
    let styles = clap::builder::Styles::default();
    let style = styles.get_header();
    format!("{style}{title}:{style:#}")
}

fn section(title: &str, lines: Vec<String>) -> Vec<String> {
    match lines.is_empty() {
        true => lines,
        false => [vec![String::new(), heading(title)], lines].concat(),
    }
}

pub(crate) fn usage(command: &Command) -> Vec<String> {
    let text = command.clone().render_usage().to_string();
    let lines = text.lines().map(abbreviate_alternatives);
    let wrapped = |line: String| {
        let (prefix, rest) = line
            .split_at_checked("Usage: ".len())
            .unwrap_or(("", &line));
        format::wrapped(prefix, rest)
    };
    lines
        .flat_map(wrapped)
        .map(|line| line.replacen("Usage:", &heading("Usage"), 1))
        .collect()
}

/// Keeps only the first alternative of `<--a <A>|--b <B>|--c <C>>` in a line that is too long.
pub(crate) fn abbreviate_alternatives(line: &str) -> String {
    let abbreviated = || {
        let start = line.find("<--")?;
        let mut depth = 0;
        let mut first_end = None;
        for (at, c) in line.char_indices().skip_while(|(at, _)| *at < start) {
            match (c, depth) {
                ('<', _) => depth += 1,
                ('>', 1) => return Some(format!("{}|...{}", &line[..first_end?], &line[at..])),
                ('>', _) => depth -= 1,
                ('|', 1) => first_end = first_end.or(Some(at)),
                _ => {}
            }
        }
        None
    };
    let is_long = columns(line) > format::COLUMNS;
    let abbreviated = is_long.then(abbreviated).flatten();
    abbreviated.unwrap_or_else(|| line.to_owned())
}

/// Aligns and wraps names and their descriptions.
fn rows(rows: &[(String, String)]) -> Vec<String> {
    let width = rows.iter().map(|(name, _)| columns(name)).max();
    let width = width.unwrap_or_default();
    rows.iter()
        .flat_map(|(name, text)| format::wrapped(&format!("  {name:width$}  "), text))
        .collect()
}

fn command_rows(commands: &[&Command]) -> Vec<String> {
    let row = |one: &&Command| (one.get_name().to_owned(), about(one));
    rows(&commands.iter().map(row).collect::<Vec<_>>())
}

fn argument_rows(command: &Command) -> Vec<String> {
    let positionals = command.get_positionals().filter(|arg| !arg.is_hide_set());
    let row = |arg: &Arg| {
        let short = arg.get_short().map(|short| format!("-{short}, "));
        (format!("{}{arg}", short.unwrap_or_default()), summary(arg))
    };
    let all = positionals.chain(common_options(command));
    rows(&all.map(row).collect::<Vec<_>>())
}

fn common_options(command: &Command) -> Vec<&Arg> {
    let own = command.get_arguments().filter(|arg| {
        let is_built_in = ["help", "version"].contains(&arg.get_id().as_str());
        !(arg.is_positional() || arg.is_hide_set() || arg.is_global_set() || is_built_in)
    });
    let own: Vec<&Arg> = own.collect();
    match tables::get(tables::COMMON_OPTIONS, path(command)) {
        None => own.into_iter().take(OPTIONS_SHOWN).collect(),
        Some(names) => {
            let find = |name| own.iter().copied().find(|arg| arg.get_long() == Some(name));
            names.split(' ').filter_map(find).collect()
        }
    }
}

/// The first sentence of an argument's help, and its default.
fn summary(arg: &Arg) -> String {
    let help = arg.get_help().unwrap_or_default().to_string();
    let (text, default) = help.split_at(help.find(" [default: ").unwrap_or(help.len()));
    let sentence = text.split_once(". ").map_or(text, |(first, _)| first);
    let is_shown = arg.get_action().takes_values() && !arg.is_hide_default_value_set();
    match arg.get_default_values() {
        [value] if is_shown => format!("{sentence} [default: {}]", value.display()),
        _ => format!("{sentence}{default}"),
    }
}

pub(crate) fn example_section(command: &Command) -> Vec<String> {
    let examples = examples(command);
    let lines = examples
        .iter()
        .take(EXAMPLES_SHOWN)
        .flat_map(|it| it.lines());
    section("Examples", lines.map(|line| format!("  {line}")).collect())
}

/// The examples of `--help`. Without any, those of the subcommands, or one with sample arguments.
fn examples(command: &Command) -> Vec<String> {
    let help = command.get_after_help().unwrap_or_default().to_string();
    if let Some((_, lines)) = help.split_once("Examples:\n") {
        let mut examples: Vec<String> = Vec::new();
        for line in lines.lines().map_while(|line| line.strip_prefix("  ")) {
            match examples.last_mut().filter(|last| last.ends_with('\\')) {
                Some(last) => last.extend(["\n", line]),
                None => examples.push(line.to_owned()),
            }
        }
        return examples;
    }
    if command.has_subcommands() {
        let first = |one| examples(one).into_iter().next();
        return subcommands(command).into_iter().filter_map(first).collect();
    }
    let path = path(command);
    let sample_name = || {
        let group = path.rsplit_once(' ').map_or(path, |(group, _)| group);
        command.get_positionals().next()?;
        tables::get(tables::SAMPLE_ARGUMENTS, group)
    };
    let arguments = tables::get(tables::SAMPLE_ARGUMENTS, path).or_else(sample_name);
    let example = format!("vigilmon {path} {}", arguments.unwrap_or_default());
    vec![example.trim_end().to_owned()]
}
