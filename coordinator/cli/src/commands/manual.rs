//! `vigilmon completion` and `vigilmon man`: generate shell completions and man pages from the clap
//! definitions.
//!
//! The page of `vigilmon monitor add` is `vigilmon-monitor-add`. If such a name collides with a
//! daemon, like `vigilmon-agent`, the subcommand's page gets [`COMMAND_SUFFIX`]. All pages are in
//! section 1 so that they can share a directory: `man` looks for section 8 only in `man8`.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::{Args, Command, CommandFactory};
use clap_complete::Shell;
use clap_mangen::Man;

use super::up::daemons;
use crate::Arguments;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

const NAME: &str = "vigilmon";
/// The footer of every page.
const SOURCE: &str = concat!("vigilmon ", env!("CARGO_PKG_VERSION"));
/// Appended to a subcommand's page name if a daemon has the same name.
const COMMAND_SUFFIX: &str = "-command";

#[derive(Args, Debug)]
pub(crate) struct CompletionArgs {
    /// Shell: bash, zsh, fish, elvish or powershell
    #[arg(value_enum, hide_possible_values = true)]
    shell: Shell,
}

#[derive(Args, Debug)]
pub(crate) struct ManArgs {
    /// Output directory, created if it does not exist
    #[arg(value_name = "DIRECTORY")]
    directory: PathBuf,
}

pub(crate) fn completion(args: &CompletionArgs) -> Result<u8, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Arguments::command(), NAME, &mut script);
    output::lines(&[String::from_utf8_lossy(&script).trim_end()]);
    Ok(exit::DONE)
}

/// Writes a manual page for each command, and for the daemons.
pub(crate) fn man(args: &ManArgs, format: Format) -> Result<u8, Failure> {
    let shown = args.directory.display();
    let written = fs::create_dir_all(&args.directory).and_then(|()| write(&args.directory));
    written.map_err(|error| {
        let message = format!("cannot write to {shown}: {error}");
        let hint = "specify a writable directory";
        Failure::new(exit::FAILED, message, hint)
    })?;
    let value = serde_json::json!({ "folder": args.directory });
    Ok(super::done(
        format,
        &format!("wrote man pages to {shown}"),
        &value,
    ))
}

fn write(directory: &Path) -> io::Result<()> {
    for page in pages()? {
        fs::write(directory.join(format!("{}.1", page.name)), page.text)?;
    }
    Ok(())
}

struct Page {
    name: String,
    text: String,
}

/// The pages of all binaries.
fn pages() -> io::Result<Vec<Page>> {
    let daemons = daemons::command_lines();
    let daemon_names = daemons
        .each_ref()
        .map(|daemon| daemon.get_name().to_owned());
    let mut pages = Vec::new();
    for program in [Arguments::command()].into_iter().chain(daemons) {
        let mut program = program.disable_help_subcommand(true);
        program.build();
        add(&program, &daemon_names, &mut pages)?;
    }
    Ok(pages)
}

/// Adds the pages of a command and, recursively, its subcommands.
fn add(command: &Command, daemon_names: &[String], pages: &mut Vec<Page>) -> io::Result<()> {
    let name = command.get_display_name().unwrap_or(command.get_name());
    let is_program = command.get_bin_name().is_none_or(|line| line == name);
    let clashes = |name: &str| daemon_names.iter().any(|program| program == name);
    let mut text = Vec::new();
    let mut page = Page {
        name: name.to_owned(),
        text: String::new(),
    };
    if !is_program && clashes(name) {
        page.name.push_str(COMMAND_SUFFIX);
    }
    let shown = command.clone().display_name(&page.name);
    Man::new(shown).source(SOURCE).render(&mut text)?;
    // Add spaces so that a long list of alternatives can wrap.
    page.text = String::from_utf8_lossy(&text).replace(r"\fR|\fB", r"\fR | \fB");
    // Subcommand references are derived from the page name, so remove the suffix from them.
    let (listed, corrected) = (roff(&format!("{}-", page.name)), roff(&format!("{name}-")));
    page.text = page.text.replace(&listed, &corrected);
    for subcommand in command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set())
    {
        let subcommand_name = format!("{name}-{}", subcommand.get_name());
        if clashes(&subcommand_name) {
            let (listed, corrected) = (
                roff(&subcommand_name),
                roff(&format!("{subcommand_name}{COMMAND_SUFFIX}")),
            );
            page.text = page
                .text
                .replace(&format!("{listed}(1)"), &format!("{corrected}(1)"));
        }
        add(subcommand, daemon_names, pages)?;
    }
    if is_program {
        page.text.push_str(&see_also(&page.name, daemon_names));
    }
    pages.push(page);
    Ok(())
}

/// The SEE ALSO section: the other binaries, and the subcommand with the same name.
fn see_also(name: &str, programs: &[String]) -> String {
    let programs = programs.iter().map(String::as_str).chain([NAME]);
    let others = programs.filter(|program| *program != name);
    let mut others: Vec<String> = others.map(|other| format!("{}(1)", roff(other))).collect();
    let command = name.strip_prefix(&format!("{NAME}-"));
    let commands = Arguments::command();
    if let Some(command) = command.and_then(|command| commands.find_subcommand(command)) {
        let page = roff(&format!("{name}{COMMAND_SUFFIX}"));
        let line = roff(&format!("{NAME} {}", command.get_name()));
        others.push(format!("{page}(1) for the command `{line}`"));
    }
    format!(".SH \"SEE ALSO\"\n{}\n", others.join(", "))
}

/// Escapes a name for roff.
fn roff(name: &str) -> String {
    name.replace('-', "\\-")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(name: &str) -> String {
        let pages = pages().unwrap();
        let named: Vec<_> = pages.iter().filter(|page| page.name == name).collect();
        assert_eq!(named.len(), 1, "{name}");
        named[0].text.clone()
    }

    #[test]
    fn a_daemon_and_the_command_of_its_name_have_a_page_each() {
        let daemon = page("vigilmon-agent");
        assert!(daemon.contains("VIGILMON_AGENT_TOKEN_FILE"), "{daemon}");
        assert!(daemon.contains("vigilmon\\-agent\\-command(1)"), "{daemon}");
        let command = page("vigilmon-agent-command");
        assert!(
            command.contains("NAME\nvigilmon\\-agent\\-command \\- "),
            "{command}"
        );
        assert!(command.contains("\\fBvigilmon agent\\fR"), "{command}");
        assert!(
            command.contains("\nvigilmon\\-agent\\-list(1)"),
            "{command}"
        );
        let all = page("vigilmon");
        assert!(all.contains("\nvigilmon\\-agent\\-command(1)\n"), "{all}");
        assert!(page("vigilmon-coordinator").contains("VIGILMON_REGIONS"));
        page("vigilmon-coordinator-restore");
    }

    #[test]
    fn every_page_that_is_referred_to_exists_once() {
        let pages = pages().unwrap();
        let mut names: Vec<&str> = pages.iter().map(|page| page.name.as_str()).collect();
        names.sort_unstable();
        assert!(names.windows(2).all(|pair| pair[0] != pair[1]), "{names:?}");
        for page in &pages {
            for word in page.text.split_whitespace() {
                let Some((name, _)) = word.split_once("(1)") else {
                    continue;
                };
                let name = name.replace('\\', "");
                assert!(names.contains(&name.as_str()), "{}: {name}", page.name);
            }
        }
    }
}
