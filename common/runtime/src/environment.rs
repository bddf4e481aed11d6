//! Reads environment variables, and treats an empty one as unset.
//!
//! Compose files, Helm templates and `EnvironmentFile=` produce `NAME=` for a value that was left
//! out. Flags are not affected: `--proxy ''` is an explicit value.

use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgMatches, Command, CommandFactory, Parser};
use vigilmon_model::text;
use vigilmon_model::text::InvalidValue;

use crate::terminal;

/// The exception: an empty list of reference targets overrides the list in an agent's config file,
/// as it did in earlier releases.
const KEPT_IF_EMPTY: &str = "VIGILMON_REFERENCES";

/// The value of a variable, unless it is unset or empty.
#[must_use]
pub fn var_os(name: impl AsRef<OsStr>) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !is_empty(value))
}

/// Like [`var_os`], with invalid UTF-8 replaced so that the caller reports an invalid value.
#[must_use]
pub fn var(name: &str) -> Option<String> {
    var_os(name).map(|value| value.to_string_lossy().into_owned())
}

/// The hostname that the kernel reports, unless it is empty.
#[must_use]
pub fn host_name() -> Option<String> {
    let system = rustix::system::uname();
    let name = system.nodename().to_string_lossy();
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

/// Like [`Parser::parse`], but ignores empty variables.
#[must_use]
pub fn parse<T: Parser>() -> T {
    let matches = matches::<T>().unwrap_or_else(|error| exit(&error));
    T::from_arg_matches(&matches).unwrap_or_else(|error| exit(&error.format(&mut T::command())))
}

fn exit(error: &clap::Error) -> ! {
    terminal::print_usage_error(error);
    std::process::exit(error.exit_code())
}

/// Matches the arguments of the process, and ignores empty variables.
///
/// # Errors
/// The arguments are invalid, or they request the help or the version.
pub fn matches<T: CommandFactory>() -> Result<ArgMatches, clap::Error> {
    match without_empty_variables(T::command()).try_get_matches() {
        // The help must also list the variables that are empty.
        Err(help) if !help.use_stderr() => {
            Err(T::command().try_get_matches().err().unwrap_or(help))
        }
        result => result,
    }
}

fn without_empty_variables(command: Command) -> Command {
    let detach = |arg: Arg| {
        let name = arg.get_env().filter(|name| *name != KEPT_IF_EMPTY);
        let value = name.and_then(std::env::var_os);
        match value.is_some_and(|value| is_empty(&value)) {
            true => arg.env(None::<&'static str>),
            false => arg,
        }
    };
    command
        .mut_args(detach)
        .mut_subcommands(without_empty_variables)
}

/// Whitespace and bare quotes count as empty: `docker --env-file` keeps the quotes of `NAME=""`.
fn is_empty(value: &OsStr) -> bool {
    matches!(
        text::value(&value.to_string_lossy()),
        Err(InvalidValue::Empty)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hostname_is_the_one_that_uname_prints() {
        let output = std::process::Command::new("uname").arg("-n").output();
        let printed = String::from_utf8(output.unwrap().stdout).unwrap();
        assert_eq!(host_name().as_deref(), Some(printed.trim()));
    }

    #[test]
    fn whitespace_and_bare_quotes_count_as_empty() {
        for empty in ["", " ", "\t\r\n", "\"\"", "' '"] {
            assert!(is_empty(OsStr::new(empty)), "{empty:?}");
        }
        for set in ["0", " a ", "\"", "a\nb"] {
            assert!(!is_empty(OsStr::new(set)), "{set:?}");
        }
    }
}
