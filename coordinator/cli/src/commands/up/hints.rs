//! Tests that the commands, flags and variables in the messages of all binaries exist.
//!
//! It reads the string literals of the sources, so it cannot check what a placeholder expands to.
//! It belongs to `up`, because only that module may link the daemons.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use clap::{Arg, Command, CommandFactory};
use regex::Regex;

use crate::Arguments;

/// Test code, and sources that list the flags of other programs.
const SKIPPED: [&str; 7] = [
    "/test",
    "commands/up/hints.rs",
    "cli/src/reference.rs",
    "cli/src/usage.rs",
    "heartbeat/snippets.rs",
    "init/kubernetes.rs",
    "join_token/command",
];
/// The flags of Cargo, Docker and `mariadb-dump` in other sources, and a variable without a flag.
const WITHOUT_ARGUMENT: [&str; 5] = [
    "--locked",
    "--path",
    "--result-file",
    "--user",
    "VIGILMON_AGENT_TOKEN",
];
/// The first prevents a start without the second.
const PAIRS: [(&str, &str); 2] = [
    ("--smtp-url", "--smtp-from"),
    ("VIGILMON_SMTP_URL", "VIGILMON_SMTP_FROM"),
];

#[test]
fn hints_use_only_existing_commands_flags_and_variables() {
    let mut programs = [
        Arguments::command(),
        vigilmon_coordinator::arguments::Arguments::command(),
        vigilmon_agent::flags::Flags::command(),
    ];
    let mut known = BTreeSet::from(WITHOUT_ARGUMENT.map(str::to_owned));
    for program in &mut programs {
        program.build();
        add_arguments(program, &mut known);
    }
    let argument = Regex::new(r"(?:^|[ `(])(--[a-z][a-z0-9-]*|VIGILMON_[A-Z_]+)(\{?)").unwrap();
    let command = Regex::new(r"`(vigilmon(?:-agent|-coordinator)?) ([^`]+)`").unwrap();
    let (mut problems, mut commands) = (Vec::new(), 0);
    for text in messages() {
        for found in argument.captures_iter(&text) {
            if found[2].is_empty() && !known.contains(&found[1]) {
                problems.push(format!("unknown {}: {text}", &found[1]));
            }
        }
        for found in command.captures_iter(&text) {
            commands += 1;
            let program = programs.iter().find(|it| *it.get_name() == found[1]);
            let problem = check(program.unwrap(), &found[2]).err();
            problems.extend(problem.map(|it| format!("{it}: {text}")));
        }
        for (first, second) in PAIRS {
            if text.contains(first) && !text.contains(second) {
                problems.push(format!("{first} without {second}: {text}"));
            }
        }
    }
    assert!(commands > 100, "only {commands} commands were found");
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn add_arguments(command: &Command, known: &mut BTreeSet<String>) {
    for argument in command.get_arguments() {
        known.extend(argument.get_long().map(|long| format!("--{long}")));
        known.extend(argument.get_env().map(|it| it.display().to_string()));
    }
    for subcommand in command.get_subcommands() {
        add_arguments(subcommand, known);
    }
}

/// A hint may be only the name of a command. With a flag, it must have all required flags.
fn check(mut command: &Command, line: &str) -> Result<(), String> {
    let mut used: Vec<&Arg> = Vec::new();
    let mut words = line.split(' ');
    while let Some(word) = words.next() {
        if let Some(long) = word.strip_prefix("--") {
            let mut all = command.get_arguments();
            let found = all.find(|it| it.get_long() == long.split('=').next());
            match found.ok_or(format!("unknown {word}"))? {
                global if global.is_global_set() => drop(words.next()),
                own => used.push(own),
            }
        } else if command.has_subcommands() {
            if word.starts_with('{') {
                return Ok(());
            }
            let found = command.find_subcommand(word);
            command = found.ok_or(format!("unknown command {word}"))?;
        }
    }
    let required = command.get_opts().filter(|it| it.is_required_set());
    let mut missing = required.filter(|it| !used.is_empty() && !used.contains(it));
    missing
        .next()
        .map_or(Ok(()), |it| Err(format!("missing {it}")))
}

/// The string literals that have several words.
fn messages() -> Vec<String> {
    let token = r##"(?s)//[^\n]*|\br#".*?"#|'(?:\\.|[^\\'])'|"((?:\\.|[^"\\])*)""##;
    let (token, wrap) = (Regex::new(token).unwrap(), Regex::new(r"\\\n\s*").unwrap());
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let crates = ["common", "coordinator", "probe-agent", "proto"];
    let mut pending = Vec::from(crates.map(str::to_owned));
    let mut messages = Vec::new();
    while let Some(name) = pending.pop() {
        let path = root.join(&name);
        if SKIPPED.iter().any(|it| name.contains(it)) {
            continue;
        }
        if path.is_dir() {
            let entries = fs::read_dir(path).unwrap().map(Result::unwrap);
            pending.extend(entries.map(|it| format!("{name}/{}", it.file_name().display())));
        } else if path.extension().is_some_and(|it| it == "rs") {
            let source = fs::read_to_string(path).unwrap();
            let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let literals = token.captures_iter(code).filter_map(|it| it.get(1));
            messages.extend(literals.map(|it| wrap.replace_all(it.as_str(), "").into_owned()));
        }
    }
    messages.retain(|text| text.contains(' '));
    messages
}
