//! Generates the command and YAML reference pages, and tests that the committed pages are current.
//!
//! Each page has a written introduction. Everything after [`MARKER`] comes from the clap
//! definitions or the key tables.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use clap::{Arg, Command, Parser};
use vigilmon_proto::keys::{
    CHANNEL, HEARTBEAT, HTTP_STEP, LISTS, MAINTENANCE, MONITOR, OBJECTIVE, REGION, ROUTE, SILENCE,
    STATUS_PAGE, STEP, Table, ValueType,
};

use crate::Arguments;

const MARKER: &str =
    "<!-- Generated below this line. Run: VIGILMON_UPDATE_DOCS=1 tests/run unit -- reference -->\n";

#[track_caller]
fn assert_current(page: &str, generated: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference");
    let path = directory.join(page);
    let committed = fs::read_to_string(&path).unwrap();
    let (introduction, _) = committed
        .split_once(MARKER)
        .expect("the page contains the marker");
    let expected = format!("{introduction}{MARKER}{generated}");
    if std::env::var_os("VIGILMON_UPDATE_DOCS").is_some() {
        fs::write(&path, &expected).unwrap();
    } else {
        assert!(committed == expected, "{page} is out of date\n{MARKER}");
    }
}

/// Escapes what Markdown would interpret in a table cell, outside code spans.
fn cell(text: &str) -> String {
    let spans = text.split('`').enumerate().map(|(index, span)| {
        let is_code = index % 2 == 1;
        match is_code {
            true => span.to_owned(),
            false => span.replace('<', "&lt;").replace('*', "\\*"),
        }
    });
    let text = spans.collect::<Vec<_>>().join("`");
    text.replace('|', "\\|").replace('\n', " ")
}

/// The program, then every visible command, depth first.
fn commands() -> Vec<Command> {
    fn collect(command: &Command, all: &mut Vec<Command>) {
        all.push(command.clone());
        let subcommands = command.get_subcommands();
        for subcommand in subcommands.filter(|one| !one.is_hide_set()) {
            collect(subcommand, all);
        }
    }
    let mut all = Vec::new();
    collect(&crate::help::program(), &mut all);
    all
}

fn full_name(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

fn examples(command: &Command) -> Option<String> {
    let help = command.get_after_help()?.to_string();
    let (_, lines) = help.split_once("Examples:\n")?;
    let lines = lines.lines().map_while(|line| line.strip_prefix("  "));
    Some(lines.map(|line| format!("{line}\n")).collect())
}

fn argument_row(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("`-{short}`, "));
    let mut name = format!("{}`{arg}`", short.unwrap_or_default());
    for alias in arg.get_visible_aliases().unwrap_or_default() {
        let _ = write!(name, ", `--{alias}`");
    }
    let help = arg.get_long_help().or(arg.get_help());
    let mut help = help
        .unwrap_or_else(|| panic!("{arg} has no help"))
        .to_string();
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let values: Vec<&str> = values.iter().map(|value| value.get_name()).collect();
        if !values.is_empty() && !arg.is_hide_possible_values_set() {
            let _ = write!(help, " [possible values: {}]", values.join(", "));
        }
        if let ([default], false) = (arg.get_default_values(), arg.is_hide_default_value_set()) {
            let _ = write!(help, " [default: {}]", default.display());
        }
    }
    if let Some(variable) = arg.get_env() {
        let _ = write!(help, " [env: `{}`]", variable.display());
    }
    format!("| {} | {} |\n", cell(&name), cell(&help))
}

/// The command whose section describes the options that the command `name` shares with it.
fn base_command<'a>(name: &str, all: &'a [Command]) -> Option<&'a Command> {
    let base = match name.rsplit_once(' ')? {
        (group, "edit" | "set" | "check") => format!("{group} add"),
        ("vigilmon maintenance", "add") => "vigilmon silence add".to_owned(),
        _ => return None,
    };
    all.iter().find(|one| full_name(one) == base)
}

/// Whether `base` has the same argument and help. It may append to the help, such as a default.
fn describes(base: &Command, arg: &Arg) -> bool {
    let row = argument_row(arg);
    let start = row.trim_end_matches(" |\n");
    base.get_arguments()
        .any(|one| !one.is_hide_set() && argument_row(one).starts_with(start))
}

/// The command's arguments as one table per help heading, then the names of those that `base`
/// describes.
fn argument_tables(command: &Command, base: Option<&Command>, is_program: bool) -> String {
    let mut inherited: Vec<String> = Vec::new();
    let mut tables: Vec<(&str, String)> = Vec::new();
    let arguments = command.get_positionals();
    for arg in arguments.chain(command.get_arguments().filter(|arg| !arg.is_positional())) {
        let is_shared = arg.is_global_set() || ["help", "version"].contains(&arg.get_id().as_str());
        if arg.is_hide_set() || (is_shared && !is_program) {
            continue;
        }
        if let (Some(base), Some(long)) = (base, arg.get_long())
            && describes(base, arg)
        {
            inherited.push(format!("`--{long}`"));
            continue;
        }
        let heading = arg.get_help_heading().unwrap_or("Arguments and options");
        match tables.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, rows)) => rows.push_str(&argument_row(arg)),
            None => tables.push((heading, argument_row(arg))),
        }
    }
    let table = |(heading, rows)| format!("\n| {heading} | Description |\n|---|---|\n{rows}");
    let mut text: String = tables.into_iter().map(table).collect();
    if let Some(base) = base
        && !inherited.is_empty()
    {
        inherited.sort_unstable();
        let name = full_name(base);
        let _ = writeln!(
            text,
            "\nOptions shared with [`{name}`](#{}): {}.",
            name.replace(' ', "-"),
            inherited.join(", ")
        );
    }
    text
}

fn command_reference() -> String {
    let mut page = String::new();
    let all = commands();
    for command in &all {
        let name = full_name(command);
        let depth = name.split(' ').count();
        let level = "#".repeat(depth.clamp(2, 3));
        let about = command.get_long_about().or(command.get_about());
        let about = about
            .unwrap_or_else(|| panic!("{name} has no help"))
            .to_string();
        let (summary, details) = about.split_once("\n\n").unwrap_or((&about, ""));
        let _ = write!(
            page,
            "\n{level} {name}\n\n{}.",
            summary.trim_end_matches('.')
        );
        let aliases = command.get_visible_aliases().map(|one| format!("`{one}`"));
        match &aliases.collect::<Vec<_>>()[..] {
            [] => page.push('\n'),
            [alias] => page.push_str(&format!(" Alias: {alias}.\n")),
            aliases => page.push_str(&format!(" Aliases: {}.\n", aliases.join(", "))),
        }
        if !details.is_empty() {
            let _ = writeln!(page, "\n{details}");
        }
        if let Some(examples) = examples(command) {
            let _ = write!(page, "\n```sh\n{examples}```\n");
        }
        if depth == 1 {
            page.push_str("\n| Command | Description |\n|---|---|\n");
            for one in command.get_subcommands().filter(|one| !one.is_hide_set()) {
                let about = cell(&one.get_about().unwrap().to_string());
                let _ = writeln!(page, "| [`{0}`](#vigilmon-{0}) | {about} |", one.get_name());
            }
        }
        if name == "vigilmon up" {
            page.push_str(
                "\nSee [Server settings](server-settings.md#vigilmon-up) for its options.\n",
            );
        } else {
            let base = base_command(name, &all);
            page.push_str(&argument_tables(command, base, depth == 1));
        }
    }
    page
}

fn type_name<M>(value: &ValueType<M>) -> &'static str {
    match value {
        ValueType::Name
        | ValueType::Text(_)
        | ValueType::Body(_)
        | ValueType::TimeZone(_)
        | ValueType::Word(..) => "string",
        ValueType::Secret(_) | ValueType::SecretBody(_) | ValueType::Basic(_) => "secret",
        ValueType::Image(_) | ValueType::Certificates(_) | ValueType::PrivateKey(_) => "file",
        ValueType::Duration(_) => "duration",
        ValueType::Durations(_) => "list of durations",
        ValueType::Count(_) => "integer",
        ValueType::Boolean(_) => "boolean",
        ValueType::Words(..)
        | ValueType::Events(_)
        | ValueType::Texts(_)
        | ValueType::Names(_)
        | ValueType::Regions(_)
        | ValueType::Joined(_) => "list of strings",
        ValueType::Labels(_)
        | ValueType::Matchers(_)
        | ValueType::RequestHeaders(_)
        | ValueType::ResponseHeaders(_)
        | ValueType::Pairs(_) => "map of strings",
        ValueType::Secrets(_) => "map of secrets",
        ValueType::Steps(_) | ValueType::HttpSteps(_) => "list of maps",
        ValueType::Map(_) | ValueType::Kind(..) => "map",
    }
}

/// The keys of a table, followed by a section for each nested table.
///
/// `printed` maps each row to the first section that has it. Later sections link to that section,
/// unless the key is required.
fn key_tables<M: Default>(
    path: &str,
    table: &Table<M>,
    printed: &mut BTreeMap<String, String>,
) -> String {
    let mut text = String::new();
    if let Some(rule) = &table.one_of {
        let _ = writeln!(
            text,
            "\nSpecify exactly one of `{}`.",
            rule.keys.join("`, `")
        );
    }
    text.push_str("\n| Key | Type | Default | Description |\n|---|---|---|---|\n");
    let mut nested = String::new();
    let mut shared: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for key in table.keys {
        let default = match &key.value {
            _ if key.required => "required",
            ValueType::Boolean(_) => "false",
            _ => key.documented_default().unwrap_or_default(),
        };
        let alias = key.also.map(|alias| format!(" (or `{alias}`)"));
        let row = format!(
            "| `{}`{} | {} | {default} | {} |\n",
            key.name,
            alias.unwrap_or_default(),
            type_name(&key.value),
            cell(key.help),
        );
        let first = printed
            .entry(row.clone())
            .or_insert_with(|| path.to_owned());
        if key.required || first.as_str() == path {
            text.push_str(&row);
        } else {
            shared.entry(first.clone()).or_default().push(key.name);
        }
        let path = format!("{path}.{}", key.name);
        let tables = match &key.value {
            ValueType::Map(inner) | ValueType::Kind(inner, _) if !inner.keys.is_empty() => {
                key_tables(&path, inner, printed)
            }
            ValueType::Steps(_) => key_tables(&path, &STEP, printed),
            ValueType::HttpSteps(_) => key_tables(&path, &HTTP_STEP, printed),
            _ => continue,
        };
        let _ = write!(nested, "\n### {path}\n{tables}");
    }
    for (section, keys) in shared {
        let _ = writeln!(
            text,
            "\nKeys shared with [`{section}`](#{}): `{}`.",
            section.replace('.', ""),
            keys.join("`, `")
        );
    }
    text + &nested
}

fn yaml_reference() -> String {
    let section = |(list, help): (&str, &str)| {
        let printed = &mut BTreeMap::new();
        let tables = match list {
            "regions" => key_tables(list, &REGION, printed),
            "channels" => key_tables(list, &CHANNEL, printed),
            "routes" => key_tables(list, &ROUTE, printed),
            "monitors" => key_tables(list, &MONITOR, printed),
            "heartbeats" => key_tables(list, &HEARTBEAT, printed),
            "status_pages" => key_tables(list, &STATUS_PAGE, printed),
            "silences" => key_tables(list, &SILENCE, printed),
            "maintenance" => key_tables(list, &MAINTENANCE, printed),
            "objectives" => key_tables(list, &OBJECTIVE, printed),
            _ => panic!("{list} has no key table"),
        };
        format!("\n## {list}\n\n{help}.\n{tables}")
    };
    LISTS.map(section).concat()
}

/// Splits a command line into words, as a shell does.
pub(crate) fn words(line: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut quote = None;
    for c in line.chars() {
        match (quote, c) {
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (None, ' ') => words.push(String::new()),
            _ => words.last_mut().unwrap().push(c),
        }
    }
    words.retain(|word| !word.is_empty());
    words
}

#[test]
fn the_command_reference_is_current() {
    assert_current("commands.md", &command_reference());
}

#[test]
fn the_yaml_reference_is_current() {
    assert_current("yaml.md", &yaml_reference());
}

#[test]
fn the_examples_in_help_are_valid_commands() {
    let all: String = commands().iter().filter_map(examples).collect();
    assert!(all.contains("vigilmon channel add"), "{all}");
    for line in all.replace("\\\n", " ").lines() {
        if let Err(error) = Arguments::try_parse_from(words(line)) {
            panic!("{line}\n{error}");
        }
    }
}
