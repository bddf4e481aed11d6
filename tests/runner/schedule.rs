//! Runs the selected tests concurrently and reports their results.

use std::cmp::Reverse;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{fmt, fs, thread};

use tempfile::NamedTempFile;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::{database, programs};

use crate::table::{Level, Schedule, Store};
use crate::{BROWSER, Flags};

const COSTLIEST_SHOWN: usize = 20;
const PANIC_WORDS_SHOWN: usize = 60;
/// Runs a command, writes the output of `times` to the file `$1`, and exits with the command's status.
const MEASURE: &str = r#"file=$1; shift; "$@"; status=$?; times >"$file"; exit $status"#;
/// A test that runs this long is reported, in case it hangs.
const SLOW: Duration = Duration::from_secs(300);
/// In a run with a level, a test that runs this long is killed, so that CI still prints its log.
/// Other runs have no limit, because `VIGILMON_ROUNDS` makes a test arbitrarily long.
const TIME_LIMIT: Duration = Duration::from_mins(20);
/// More tests only delay each other, until targets time out and agents discard slow responses.
/// The early tests are exempt, because they mostly wait.
const TESTS_PER_CPU: usize = 4;

/// One run of one test.
pub(crate) struct Job<'a> {
    pub(crate) name: &'a str,
    pub(crate) store: Store,
    pub(crate) level: Level,
    pub(crate) schedule: Schedule,
}

/// A phase starts when the previous one has finished.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
enum Phase {
    Shared,
    Timed,
    Browser,
    Alone,
}

impl Phase {
    fn concurrency(&self) -> usize {
        match self {
            Self::Shared => usize::MAX,
            Self::Timed => 8,
            Self::Browser => 3,
            Self::Alone => 1,
        }
    }
}

struct Outcome {
    job: String,
    /// The reason, which the summary repeats because a log is often read from its end.
    failure: Option<String>,
    /// Includes the descendants that were waited for, but not the shared PostgreSQL server.
    cpu_time: Duration,
}

/// Returns whether all tests passed.
pub(crate) fn run(mut jobs: Vec<Job>, flags: &Flags) -> bool {
    println!("running {} tests", jobs.len());
    let uses_postgres = jobs.iter().any(|job| job.store == Store::Postgres);
    let postgres = uses_postgres.then(database::start_server);
    // A fixed shuffle separates the tests of a module, which are often all costly.
    let position = |job: &Job| BuildHasherDefault::<DefaultHasher>::new().hash_one(job.to_string());
    jobs.sort_by_cached_key(|job| (job.phase(), job.schedule, position(job)));
    let cpus = thread::available_parallelism().expect("the number of CPUs is known");
    let limit = flags.level.map(|_| TIME_LIMIT);
    let outcomes = Mutex::new(Vec::new());
    for phase in jobs.chunk_by(|a, b| a.phase() == b.phase()) {
        let queue = Mutex::new(phase.iter().peekable());
        let next = |worker: usize| {
            let has_cpu = worker < TESTS_PER_CPU * cpus.get();
            let mut queue = queue.lock().unwrap();
            queue.next_if(|job| has_cpu || job.schedule == Schedule::Early)
        };
        let (outcomes, postgres) = (&outcomes, postgres.as_ref());
        thread::scope(|scope| {
            for worker in 0..phase[0].phase().concurrency().min(flags.test_threads.get()) {
                scope.spawn(move || {
                    while let Some(job) = next(worker) {
                        let outcome = job.execute(flags, postgres, limit);
                        outcomes.lock().unwrap().push(outcome);
                    }
                });
            }
        });
    }
    report(outcomes.into_inner().unwrap(), flags)
}

fn report(mut outcomes: Vec<Outcome>, flags: &Flags) -> bool {
    let total = outcomes.len();
    if total > COSTLIEST_SHOWN && flags.level != Some(Level::Quick) {
        println!("\ntests with the most CPU time:");
        outcomes.sort_by_key(|outcome| Reverse(outcome.cpu_time));
        for outcome in &outcomes[..COSTLIEST_SHOWN] {
            println!("{:6.1}s  {}", outcome.cpu_time.as_secs_f64(), outcome.job);
        }
    }
    println!();
    let mut failed = 0;
    for Outcome { job, failure, .. } in &outcomes {
        if let Some(failure) = failure {
            println!("FAILED  {job}\n        {failure}");
            failed += 1;
        }
    }
    let result = if failed == 0 { "ok" } else { "FAILED" };
    println!(
        "test result: {result}. {} passed; {failed} failed",
        total - failed
    );
    failed == 0
}

impl Job<'_> {
    fn phase(&self) -> Phase {
        match self.schedule {
            Schedule::Alone => Phase::Alone,
            Schedule::Timed => Phase::Timed,
            _ if self.name.starts_with(BROWSER) => Phase::Browser,
            _ => Phase::Shared,
        }
    }

    fn execute(
        &self,
        flags: &Flags,
        postgres: Option<&Postgres>,
        limit: Option<Duration>,
    ) -> Outcome {
        let (executable, name) = match self.name.strip_prefix(BROWSER) {
            Some(name) => (&flags.web, name),
            None => (&flags.e2e, self.name),
        };
        let (store, owners) = match self.store {
            Store::Embedded => ("embedded", "1"),
            Store::Sharded => ("embedded", "2"),
            Store::Postgres => ("postgres", "2"),
        };
        // Reading from a pipe would also wait for any process that the test leaves behind.
        let log = NamedTempFile::new().expect("a temporary file can be created");
        let stream = || log.as_file().try_clone().expect("a file can be shared");
        let times = NamedTempFile::new().expect("a temporary file can be created");
        let mut command = Command::new("sh");
        command.args(["-c", MEASURE, "sh"]).arg(times.path());
        if let Some(limit) = limit {
            // In the foreground, the test still receives Ctrl-C. Its servers end with it.
            let seconds = limit.as_secs_f64().to_string();
            command.args(["timeout", "--foreground", "--signal=KILL", &seconds]);
        }
        command.arg(executable);
        // With only one thread, the test would not run in a thread that has its name.
        command
            .args(["--exact", name, "--no-capture", "--test-threads=2"])
            .env("VIGILMON_TEST_STORE", store)
            .env("VIGILMON_TEST_OWNERS", owners)
            .envs(postgres.map(|server| (database::SHARED_PORT, server.port().to_string())))
            .envs((self.level == Level::Quick).then_some((programs::QUICK, "1")))
            .current_dir(programs::tests())
            .stdin(Stdio::null())
            .stdout(stream())
            .stderr(stream());
        let started = Instant::now();
        let (sender, finished) = mpsc::channel();
        thread::spawn(move || sender.send(command.status().expect("the test can be started")));
        let status = loop {
            match finished.recv_timeout(SLOW) {
                Err(RecvTimeoutError::Timeout) => {
                    println!("test {self} is still running; see {}", log.path().display())
                }
                status => break status.expect("the test was started"),
            }
        };
        let elapsed = started.elapsed();
        let output = fs::read(log.path()).expect("the log can be read");
        let output = String::from_utf8_lossy(&output);
        // An ignored test also exits with 0.
        let passed = status.success() && output.contains(" 1 passed");
        let failure = match limit {
            _ if passed => None,
            Some(limit) if elapsed >= limit => Some("killed at the time limit".to_owned()),
            _ => Some(panic_message(&output)),
        };
        let result = if passed { "ok" } else { "FAILED" };
        let details = if passed && !flags.show_output {
            ""
        } else {
            &output
        };
        if !(passed && flags.quiet) {
            println!("test {self} ... {result} ({elapsed:.1?}){details}");
        }
        let times = fs::read_to_string(times.path()).expect("the times can be read");
        Outcome {
            job: self.to_string(),
            failure,
            // The file is empty if the shell was killed, in which case the test has failed.
            cpu_time: children_cpu_time(&times).unwrap_or_default(),
        }
    }
}

/// The location and the start of the first panic in a test's output, on one line.
fn panic_message(output: &str) -> String {
    let (_, panic) = output.split_once(" panicked at ").unwrap_or(("", output));
    let words = Vec::from_iter(panic.split_whitespace().take(PANIC_WORDS_SHOWN));
    words.join(" ")
}

/// Adds up the user and system time in the second line that `times` prints, such as `1m2.5s 0m0.25s`.
fn children_cpu_time(times: &str) -> Option<Duration> {
    let parse = |time: &str| {
        let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
        let minutes: f64 = minutes.parse().ok()?;
        // Bash uses the decimal separator of the locale.
        let seconds: f64 = seconds.replace(',', ".").parse().ok()?;
        Duration::try_from_secs_f64(minutes * 60.0 + seconds).ok()
    };
    times.lines().nth(1)?.split_whitespace().map(parse).sum()
}

impl fmt::Display for Job<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.store {
            Store::Embedded => f.write_str(self.name),
            Store::Sharded => write!(f, "{} [sharded]", self.name),
            Store::Postgres => write!(f, "{} [postgres]", self.name),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use clap::Parser;

    use super::*;

    #[test]
    fn a_test_that_hangs_fails_at_the_time_limit() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("test");
        fs::write(&path, "#!/bin/sh\necho ' 1 passed'\nexec sleep 1\n").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
        let path = path.to_str().unwrap();
        let flags = Flags::parse_from(["runner", "--e2e", path, "--web", path]);
        let job = Job {
            name: "group::test",
            store: Store::Embedded,
            level: Level::Ci,
            schedule: Schedule::Normal,
        };
        let failure = |limit| job.execute(&flags, None, Some(limit)).failure;
        assert_eq!(failure(TIME_LIMIT), None);
        let killed = failure(Duration::from_millis(1));
        assert_eq!(killed.as_deref(), Some("killed at the time limit"));
    }

    #[test]
    fn cpu_time_is_the_user_and_system_time_of_the_children() {
        for times in [
            "0m9.000000s 0m9.000000s\n1m2.500000s 0m0.250000s\n",
            "0m9,000s 0m9,000s\n1m2,500s 0m0,250s\n",
        ] {
            assert_eq!(
                children_cpu_time(times),
                Some(Duration::from_millis(62_750))
            );
        }
        assert_eq!(children_cpu_time(""), None);
    }
}
