//! The `vigilmon` CLI: the client of a coordinator, and `up`, which runs a whole installation in
//! one process.

use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Arg, CommandFactory, FromArgMatches, Parser};
use vigilmon_common::text::Lookalike;
use vigilmon_runtime::{environment, telemetry, terminal};

use crate::failure::exit;

mod aliases;
mod atomic_file;
mod client;
mod commands;
mod configuration;
mod context;
mod discover;
mod failure;
mod flags;
mod format;
mod help;
mod import;
mod local_zone;
mod logo;
mod moment;
mod output;
mod pages;
mod pem;
#[cfg(test)]
mod reference;
mod usage;

/// An open, self-hosted, distributed uptime monitor
#[derive(Debug, Parser)]
#[command(
    name = "vigilmon",
    version = commands::version(),
    propagate_version = true,
    term_width = 80,
    mut_subcommands = aliases::add,
    after_help = "Examples:\n  vigilmon up --demo\n  vigilmon monitor add api https://api.example.com/health"
)]
pub(crate) struct ArgumentsOf<C: clap::Subcommand> {
    #[command(flatten)]
    context: context::ContextFlags,
    /// Output format: table, json or yaml; `uptime` also supports csv
    #[arg(
        short,
        long,
        global = true,
        value_enum,
        value_name = "FORMAT",
        default_value_t,
        hide_possible_values = true,
        help_heading = context::GLOBAL,
        hide_env = true,
        env = "VIGILMON_OUTPUT"
    )]
    output: output::Output,
    /// Disable colored output
    #[arg(
        long,
        global = true,
        help_heading = context::GLOBAL,
        hide_env = true,
        value_parser = vigilmon_common::scalar::parse_bool,
        env = "VIGILMON_NO_COLOR"
    )]
    no_color: bool,
    #[command(subcommand)]
    command: C,
}

pub(crate) type Arguments = ArgumentsOf<commands::Command>;

/// Parses the command line, if possible without building the parsers of all other commands.
fn matches() -> Result<clap::ArgMatches, clap::Error> {
    if commands::Invoked::has_parser()
        && let Ok(matches) = environment::matches::<ArgumentsOf<commands::Invoked>>()
    {
        return Ok(matches);
    }
    environment::matches::<Arguments>()
}

/// Recreates a usage error without environment variables, because clap's usage line shows every
/// supplied argument as required.
fn usage_error(error: clap::Error) -> clap::Error {
    if !error.use_stderr() {
        // Help output must still list the variables.
        return error;
    }
    let bare = |arg: Arg| arg.env(None::<&'static str>);
    let command = Arguments::command().mut_args(bare);
    let command = command.mut_subcommands(|one| one.mut_args(bare));
    command.try_get_matches().err().unwrap_or(error)
}

/// A hint about the first argument with a lookalike character, as pasted from web pages and chats.
/// The argument is identified by position, because it may be a secret. There is no hint if
/// `error_text` already identifies the character.
fn lookalike(arguments: impl Iterator<Item = String>, error_text: &str) -> Option<String> {
    let mut arguments = arguments.enumerate();
    arguments.find_map(|(index, argument)| {
        let (at, one) = Lookalike::first(&argument)?;
        if error_text.contains("(U+") || error_text.contains(&format!("`{}`", one.character)) {
            return None;
        }
        let remedy = match (at, one.replacement) {
            (0, Some('-')) => "use `--`".to_owned(),
            _ => one.remedy(),
        };
        let at = at + 1;
        Some(format!(
            "hint: argument {index} contains {one} at position {at}: {remedy}, unless it is intentional"
        ))
    })
}

fn print_lookalike_hint(error_text: &str) {
    let arguments = std::env::args_os().map(|argument| argument.to_string_lossy().into_owned());
    if let Some(hint) = lookalike(arguments, error_text) {
        output::note(&hint);
    }
}

/// Prints the requested help or version, or the usage error. Returns the exit code.
fn print_help_or_error(mut error: clap::Error) -> u8 {
    let arguments = std::env::args_os().skip(1);
    let arguments: Vec<String> = arguments.map(|it| it.to_string_lossy().into()).collect();
    let program = help::program();
    let command = help::selected(&program, &arguments);
    let is_short = arguments.iter().any(|argument| argument == "-h");
    match error.kind() {
        ErrorKind::DisplayHelp if is_short => output::lines(&help::short(command)),
        ErrorKind::DisplayHelp if help::path(command).is_empty() => {
            output::lines(&help::overview(&program));
        }
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            help::short(command).iter().for_each(|it| output::note(it));
        }
        _ if error.use_stderr() => {
            usage::improve(&mut error, command, &arguments);
            terminal::print_usage_error(&error);
            print_lookalike_hint("");
        }
        _ => error.exit(),
    }
    match error.use_stderr() {
        true => exit::USAGE,
        false => exit::DONE,
    }
}

/// Parses the arguments, runs the command and returns its exit code.
pub fn main() -> ExitCode {
    let arguments = match matches().and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => arguments,
        Err(error) => return ExitCode::from(print_help_or_error(usage_error(error))),
    };
    if arguments.no_color {
        anstream::ColorChoice::Never.write_global();
    }
    if let Some(project) = &arguments.context.project {
        output::select_project(project);
    }
    let result = commands::run(&arguments.command, &arguments.context, arguments.output);
    telemetry::flush();
    match result {
        Ok(code) => ExitCode::from(code),
        Err(failure) => {
            output::failure(&failure);
            if matches!(failure.code, exit::FAILED | exit::USAGE | exit::NOT_FOUND) {
                let error_text = [&failure.messages[..], &failure.remedies, &[failure.hint]];
                print_lookalike_hint(&error_text.concat().concat());
            }
            ExitCode::from(failure.code)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_argument_with_a_lookalike_is_identified_by_position() {
        let hint_for = |arguments: &[&str], error_text: &str| {
            lookalike(arguments.iter().map(ToString::to_string), error_text)
        };
        let named = |arguments: &[&str]| hint_for(arguments, "");
        let dash = named(&[
            "vigilmon",
            "monitor",
            "add",
            "x",
            "–http",
            "https://example.com",
        ]);
        let error_text = "argument 4 contains a typographic dash (U+2013) at position 1: use `--`";
        assert!(
            dash.as_deref()
                .is_some_and(|hint| hint.contains(error_text)),
            "{dash:?}"
        );
        let secret = named(&["vigilmon", "hunter2\u{a0}"]).unwrap();
        assert!(!secret.contains("hunter"), "{secret}");
        assert_eq!(named(&["vigilmon", "Störung", "支付"]), None);
        let rejection = "remove `’`: names can contain only letters, digits, spaces and . _ -";
        assert_eq!(hint_for(&["vigilmon", "Ana’s blog"], rejection), None);
    }

    #[test]
    fn help_lists_environment_variables_and_usage_errors_ignore_them() {
        let help = ["vigilmon", "up", "--help"];
        let help = Arguments::try_parse_from(help)
            .err()
            .map(usage_error)
            .unwrap();
        assert!(!help.use_stderr());
        assert!(help.to_string().contains("VIGILMON_HTTP"), "{help}");
    }
}
