//! Memory, CPU and response times at two sizes, with separate daemons in three regions.
//!
//! Both installations wait for the memory reading together. The large one is then timed while the
//! small one runs, and the small one alone, so other load never makes a ratio look better.
//! The baseline follows in the same way, but without the operations that have no relative goal.
//! The machine's speed can change in the meantime, so [`compare_concurrently`] also compares the
//! rates of both builds, and [`alternating`] their response times.
//!
//! `VIGILMON_BENCH_MONITORS` sets the larger size, and `VIGILMON_BENCH_WAIT_SECONDS` the time from
//! `apply` to the memory reading.

mod alternating;
mod table;

use std::thread;
use std::time::{Duration, Instant};

use vigilmon_tests::command_line::words;
use vigilmon_tests::programs::Build;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{REGIONS, Up};

use crate::installation::{self, APPLY, Installation};
use crate::site::Site;
use crate::timing::{self, median};
use crate::usage::{CpuClock, anonymous, peak, resident};
use crate::{alerts, env_number, metrics, pages};
use table::{Column, Value};

const MONITORS: u64 = 100_000;
const WAIT_SECONDS: u64 = 360;
const EVERY: &str = "2m";
/// The first monitors have targets that can fail. Their short interval shortens only the wait for the
/// first failed check, which is not measured.
const FAILING: usize = 15;
const FAILING_EVERY: &str = "10s";
/// Runs of a command, unless they take longer than [`COMMAND_BUDGET`] together.
const COMMAND_RUNS: usize = 15;
const COMMAND_BUDGET: Duration = Duration::from_secs(1);
/// The goal of operations whose time must not depend on the number of monitors.
const CONSTANT: &str = "2x the smaller size";
const OTHER_COMMANDS: [&str; 3] = ["uptime", "doctor", "export"];
const OVERVIEWS: [&str; 4] = ["/", "/?group=team", "/?q=load-99", "/?sort=uptime"];

pub(crate) fn print() {
    let monitors = env_number("VIGILMON_BENCH_MONITORS", MONITORS) as usize;
    let sizes = [monitors / 10, monitors];
    let site = Site::with_many_hosts();
    if Build::baseline().is_some() {
        compare_concurrently(&site, monitors / 2);
    }
    let (current, coordinator) = measure(&site, Build::Current, sizes);
    println!(
        "\nscale: separate daemons, {} regions, every {EVERY}, nginx as the target:",
        REGIONS.len()
    );
    table::print(sizes, &current);
    let baseline = Build::baseline().map(|build| {
        let (baseline, baseline_coordinator) = measure(&site, build, sizes);
        println!(
            "\nscale of {}, and the current build relative to it:",
            Build::Baseline
        );
        table::print_baseline(sizes, &baseline, &current);
        alternating::print(monitors, [coordinator, baseline_coordinator]);
        baseline
    });
    let mut columns = current.iter().chain(baseline.iter().flatten());
    assert!(columns.all(Column::is_complete), "a measurement failed");
}

/// Measures both builds at the same time. Each has half of the larger size, because two large
/// installations would saturate a small machine.
fn compare_concurrently(site: &Site, monitors: usize) {
    let mut runs = [Build::Current, Build::Baseline].map(|it| Run::start(site, it, monitors));
    // The second `apply` competed with the first installation, so their times are not comparable.
    for run in &mut runs {
        run.column = Column::default();
    }
    measure_steady_states(&mut runs);
    println!("\nscale of both builds at the same time:");
    table::print_builds(monitors, runs.each_ref().map(|it| &it.column));
}

fn measure_steady_states([first, second]: &mut [Run; 2]) {
    let wait = Duration::from_secs(env_number("VIGILMON_BENCH_WAIT_SECONDS", WAIT_SECONDS));
    thread::scope(|scope| {
        scope.spawn(|| first.measure_steady_state(wait));
        second.measure_steady_state(wait);
    });
}

/// Also returns the stopped coordinator of the larger size.
fn measure(site: &Site, build: Build, sizes: [usize; 2]) -> ([Column; 2], Up) {
    let mut runs = sizes.map(|monitors| Run::start(site, build, monitors));
    measure_steady_states(&mut runs);
    let [small, large] = runs;
    let (large, coordinator) = large.measure_operations();
    let (small, _) = small.measure_operations();
    ([small, large], coordinator)
}

/// The installation of one size.
struct Run {
    installation: Installation,
    failing: Vec<Target>,
    applied_at: Instant,
    column: Column,
}

impl Run {
    fn start(site: &Site, build: Build, monitors: usize) -> Self {
        let (installation, failing) = (Installation::start(build), alerts::targets(FAILING));
        let monitor = |n: usize| match failing.get(n) {
            Some(target) => installation::monitor(n, &target.url(), FAILING_EVERY),
            None => site.monitor(n, EVERY),
        };
        installation::write_monitors(&installation.coordinator, (0..monitors).map(monitor));
        let duration = timing::once(|| command(&installation.coordinator, APPLY));
        let mut column = Column::default();
        column.add("apply", "", || Value::Time(duration));
        Self {
            installation,
            failing,
            applied_at: Instant::now(),
            column,
        }
    }

    /// Skips the first third of the wait, which contains the first checks by default.
    /// The timers of monitors that were created together also expire together, every one or two
    /// intervals, so a shorter span would miss or overstate their cost.
    fn measure_steady_state(&mut self, wait: Duration) {
        let span = wait * 2 / 3;
        thread::sleep((wait / 3).saturating_sub(self.applied_at.elapsed()));
        let before = metrics::successful_checks(&self.installation.coordinator);
        let coordinator = self.installation.coordinator_id();
        let [us, eu, ap] = self.installation.agent_ids();
        let cpu = CpuClock::measure([coordinator, us, eu, ap], span);
        let results = (metrics::successful_checks(&self.installation.coordinator) - before) as f64;

        self.add_memory(wait);
        let column = &mut self.column;
        column.add("successful checks per second", "2500 are due", || {
            Value::Number(results / span.as_secs_f64())
        });
        column.add("results per coordinator CPU-second", "", || {
            Value::Number(results / cpu[0])
        });
        column.add("checks per CPU-second, all daemons", "", || {
            Value::Number(results / cpu.iter().sum::<f64>())
        });
    }

    fn add_memory(&mut self, wait: Duration) {
        let coordinator = self.installation.coordinator_id();
        let agents = self.installation.agent_ids().map(resident);
        let (steady, peak) = (resident(coordinator), peak(coordinator));
        let label = format!("coordinator memory {} s after apply", wait.as_secs());
        for (label, goal, value) in [
            (&*label, "400 MB (100 at 10000)", Value::Megabytes(steady)),
            (
                "  of which anonymous",
                "",
                Value::Megabytes(anonymous(coordinator)),
            ),
            ("  peak until then", "", Value::Megabytes(peak)),
            (
                "  peak / steady size",
                "under 2x",
                Value::Multiple(peak / steady),
            ),
            (
                "largest agent's memory",
                "100 MB",
                Value::Megabytes(agents.into_iter().fold(0.0, f64::max)),
            ),
        ] {
            self.column.add(label, goal, || value);
        }
    }

    /// Stops the installation afterwards, and returns its coordinator.
    fn measure_operations(mut self) -> (Column, Up) {
        self.add_command("monitor show", "monitor show load-99", CONSTANT);
        self.add_page("/monitors/load-1", CONSTANT);
        self.add_page("/agents", CONSTANT);
        self.add_command("monitor list", "monitor list", "");
        if self.installation.coordinator.build() == Build::Current {
            self.add_other_operations();
        }
        self.add_restart();
        self.installation.coordinator.process().kill();
        (self.column, self.installation.coordinator)
    }

    fn add_other_operations(&mut self) {
        for line in OTHER_COMMANDS {
            self.add_command(line, line, "");
        }
        self.add_command("apply, unchanged", APPLY, "");
        for path in OVERVIEWS {
            self.add_page(path, "");
        }
        let coordinator = self.installation.coordinator_id();
        self.column
            .add("coordinator's peak memory after these", "", || {
                Value::Megabytes(peak(coordinator))
            });
        self.add_alert_latency();
    }

    fn add_command(&mut self, label: &str, line: &str, goal: &'static str) {
        self.column.add(label, goal, || {
            let run = || command(&self.installation.coordinator, line);
            Value::Time(median(&timing::repeat(COMMAND_RUNS, COMMAND_BUDGET, run)))
        });
    }

    fn add_page(&mut self, path: &str, goal: &'static str) {
        self.column.add(&format!("GET {path}"), goal, || {
            Value::Time(pages::median(&self.installation.coordinator, path))
        });
    }

    fn add_alert_latency(&mut self) {
        self.column
            .add("first failed check to webhook", "15ms", || {
                let (cli, receiver) = (self.installation.coordinator.cli(), Receiver::start());
                alerts::add_webhook(&cli, &receiver);
                let latencies = alerts::fail(&self.failing, &receiver);
                cli.ok(&["channel", "remove", alerts::HOOK]);
                Value::Time(median(&latencies))
            });
    }

    fn add_restart(&mut self) {
        let coordinator = &mut self.installation.coordinator;
        let options = Installation::options(coordinator.build());
        let mut monitors_up = 0;
        self.column.add("restart until ready", "", || {
            monitors_up = metrics::monitors_up(coordinator);
            coordinator.stop();
            Value::Time(timing::once(|| coordinator.start_again(&options)))
        });
        self.column
            .add("  then until the votes are restored", "", || {
                Value::Time(timing::once(|| {
                    metrics::wait_until_up(coordinator, monitors_up);
                }))
            });
    }
}

fn command(coordinator: &Up, line: &str) {
    let done = coordinator.cli().run(&words(line));
    // `doctor` exits with 1 if its report has a finding.
    let has_report = line == "doctor" && done.code == 1 && !done.out.is_empty();
    assert!(done.code == 0 || has_report, "{line}: {}", done.err);
}
