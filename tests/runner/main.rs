//! Runs the end-to-end and browser tests as `table.txt` specifies, each in its own process.
//!
//! `tests/run` builds the test executables and calls this program.

mod schedule;
mod table;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Parser;

use schedule::Job;
use table::{Level, Table};

/// The group of the tests in the browser suite. The other groups are the modules of the end-to-end suite.
const BROWSER: &str = "browser::";

#[derive(Parser)]
#[command(override_usage = "tests/run e2e -- [OPTIONS] [FILTERS]...")]
struct Flags {
    #[arg(long, hide = true, env = "VIGILMON_TEST_E2E")]
    e2e: PathBuf,
    #[arg(long, hide = true, env = "VIGILMON_TEST_WEB")]
    web: PathBuf,
    /// Run only the tests of this level
    #[arg(long)]
    level: Option<Level>,
    /// Run only the tests of these groups
    #[arg(long)]
    group: Vec<String>,
    /// Run every test that can use either store on all of them
    #[arg(long)]
    all_stores: bool,
    /// Run only the tests whose name contains one of these strings
    filters: Vec<String>,
    /// Omit the tests whose name contains this string
    #[arg(long)]
    skip: Vec<String>,
    /// Match the end of test names instead of any part
    #[arg(long)]
    exact: bool,
    /// List the selected tests without running them
    #[arg(long)]
    list: bool,
    /// Also print the output of tests that pass
    #[arg(long, aliases = ["nocapture", "no-capture"])]
    show_output: bool,
    /// Print only the tests that fail
    #[arg(long, short)]
    quiet: bool,
    /// Maximum number of concurrent tests; short tests are also limited to four per CPU
    #[arg(long, default_value = "12")]
    test_threads: NonZeroUsize,
}

impl Flags {
    fn selects(&self, name: &str, level: Level) -> bool {
        let (group, _) = name.split_once("::").expect("a test is in a group");
        let matches = |filter: &String| match self.exact {
            true => name.ends_with(filter),
            false => name.contains(filter),
        };
        self.level.is_none_or(|selected| selected == level)
            && (self.group.is_empty() || self.group.iter().any(|selected| selected == group))
            && (self.filters.is_empty() || self.filters.iter().any(matches))
            && !self.skip.iter().any(matches)
    }
}

fn main() -> ExitCode {
    let flags = Flags::parse();
    let tests = [list(&flags.e2e, ""), list(&flags.web, BROWSER)].concat();
    let table = match Table::parse(include_str!("table.txt"), &tests) {
        Ok(table) => table,
        Err(problems) => {
            eprintln!("tests/runner/table.txt:\n  {}", problems.join("\n  "));
            return ExitCode::FAILURE;
        }
    };
    let mut jobs = Vec::new();
    for name in &tests {
        let row = table.row(name).expect("the table was validated");
        for (store, level) in row.runs(flags.all_stores) {
            jobs.push(Job {
                name,
                store,
                level,
                schedule: row.schedule,
            });
        }
    }
    jobs.retain(|job| flags.selects(job.name, job.level));
    if flags.list {
        jobs.iter().for_each(|job| println!("{job}"));
    } else if !schedule::run(jobs, &flags) {
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn list(executable: &Path, prefix: &str) -> Vec<String> {
    let output = Command::new(executable).arg("--list").output();
    let output = output.expect("the test executable can be started");
    let text = String::from_utf8_lossy(&output.stdout);
    let names = text.lines().filter_map(|line| line.strip_suffix(": test"));
    names.map(|name| format!("{prefix}{name}")).collect()
}
