//! Memory, CPU and response times at two sizes, with separate daemons in three regions.
//!
//! Both installations wait for the memory reading together. The large one is then timed while the
//! small one runs, and the small one alone, so other load never makes a ratio look better.
//!
//! `VIGILMON_BENCH_MONITORS` sets the larger size, and `VIGILMON_BENCH_WAIT_SECONDS` the time from
//! `apply` to the memory reading.

mod table;

use std::thread;
use std::time::{Duration, Instant};

use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::REGIONS;

use crate::installation::{self, APPLY, Installation};
use crate::pages::{self, PAGES, Responses};
use crate::site::Site;
use crate::timing::{self, median};
use crate::usage::{CpuClock, peak, resident};
use crate::{alerts, env_number, metrics, storms};
use table::{Column, Value};

const MONITORS: u64 = 100_000;
const WAIT_SECONDS: u64 = 180;
const EVERY: &str = "2m";
/// The first monitors have targets that can fail. Their short interval shortens only the wait for the
/// first failed check, which is not measured.
const FAILING: usize = 15;
const FAILING_EVERY: &str = "10s";
const MONITORS_PER_HEARTBEAT: usize = 10;
/// Runs of a command, unless they take longer than [`COMMAND_BUDGET`] together.
const COMMAND_RUNS: usize = 5;
const COMMAND_BUDGET: Duration = Duration::from_secs(1);
/// Commands that change nothing, and their goals.
const COMMANDS: [(&str, &str); 12] = [
    ("monitor list", "4s"),
    ("uptime", "2.5s"),
    ("uptime --since 180d", ""),
    ("monitor list --status up", ""),
    ("monitor list --label team=t1", ""),
    ("monitor list --status down", ""),
    ("monitor show load-99", ""),
    ("monitor results load-99", ""),
    ("agent list", ""),
    ("region list", ""),
    ("doctor", ""),
    ("export", ""),
];
const ROUTES: [&str; 6] = [
    "/api/v1/monitors",
    "/api/v1/monitors?page_size=1000",
    "/api/v1/uptime",
    "/api/v1/metrics?labels=team=t1",
    "/metrics",
    "/reports/uptime",
];

pub(crate) fn print() {
    let monitors = env_number("VIGILMON_BENCH_MONITORS", MONITORS) as usize;
    let wait = Duration::from_secs(env_number("VIGILMON_BENCH_WAIT_SECONDS", WAIT_SECONDS));
    let sizes = [monitors / 10, monitors];
    println!(
        "\nscale: separate daemons, {} regions, every {EVERY}, nginx as the target:",
        REGIONS.len()
    );
    let site = Site::with_many_hosts();
    let [mut small, mut large] = sizes.map(|monitors| Run::start(&site, monitors));
    thread::scope(|scope| {
        scope.spawn(|| small.measure_steady_state(wait));
        large.measure_steady_state(wait);
    });
    let (large, _) = large.measure_operations();
    let (small, pages) = small.measure_operations();
    table::print(sizes, &small, &large);
    println!(
        "\npages at {} monitors (goal for the overview: < 20 ms, < 150 kB):",
        sizes[0]
    );
    pages::print(&pages);
    assert!(
        small.is_complete() && large.is_complete(),
        "a measurement failed"
    );
}

/// The installation of one size.
struct Run<'a> {
    installation: Installation,
    site: &'a Site,
    failing: Vec<Target>,
    monitors: usize,
    applied_at: Instant,
    column: Column,
}

impl<'a> Run<'a> {
    fn start(site: &'a Site, monitors: usize) -> Self {
        let mut run = Self {
            installation: Installation::start(),
            site,
            failing: alerts::targets(FAILING),
            monitors,
            applied_at: Instant::now(),
            column: Column::default(),
        };
        run.write_monitors(EVERY);
        let took = timing::once(|| command(&run.installation, APPLY));
        run.applied_at = Instant::now();
        run.column.add("apply", "", || Value::Time(took));
        run
    }

    fn write_monitors(&self, last_every: &str) {
        let monitor = |n| match self.failing.get(n) {
            Some(target) => installation::monitor(n, &target.url(), FAILING_EVERY),
            None if n + 1 == self.monitors => self.site.monitor(n, last_every),
            None => self.site.monitor(n, EVERY),
        };
        let monitors = (0..self.monitors).map(monitor);
        installation::write_monitors(&self.installation.coordinator, monitors);
    }

    /// Measures CPU time in the last third of the wait, which by default follows the first checks.
    fn measure_steady_state(&mut self, wait: Duration) {
        thread::sleep((wait * 2 / 3).saturating_sub(self.applied_at.elapsed()));
        let before = metrics::successful_checks(&self.installation.coordinator);
        let coordinator = self.installation.coordinator_id();
        let [us, eu, ap] = self.installation.agent_ids();
        let cpu = CpuClock::measure([coordinator, us, eu, ap], wait / 3);
        let results = (metrics::successful_checks(&self.installation.coordinator) - before) as f64;

        self.add_memory(&format!("{} s after apply", wait.as_secs()), true);
        let column = &mut self.column;
        column.add("successful checks per second", "2500 are due", || {
            Value::Number(results / (wait / 3).as_secs_f64())
        });
        column.add("results per coordinator CPU-second", "100000", || {
            Value::Number(results / cpu[0])
        });
        column.add("checks per CPU-second, all daemons", "", || {
            Value::Number(results / cpu.iter().sum::<f64>())
        });
    }

    fn add_memory(&mut self, when: &str, has_goal: bool) {
        let coordinator = self.installation.coordinator_id();
        let agents = self.installation.agent_ids().into_iter();
        let goal = |goal| if has_goal { goal } else { "" };
        let label = format!("coordinator memory {when}");
        self.column.add(&label, goal("500 MB (120 at 10000)"), || {
            Value::Megabytes(resident(coordinator))
        });
        self.column.add("  peak until then", "", || {
            Value::Megabytes(peak(coordinator))
        });
        let label = format!("largest agent's memory {when}");
        self.column.add(&label, goal("150 MB"), || {
            Value::Megabytes(agents.map(resident).fold(0.0, f64::max))
        });
    }

    /// Stops the installation afterwards. Also returns the details of [`PAGES`].
    fn measure_operations(mut self) -> (Column, Vec<Responses>) {
        for (line, goal) in COMMANDS {
            self.add_command(line, line, goal);
        }
        self.add_command("apply, unchanged", APPLY, "");
        self.write_monitors("3m");
        self.column.add("apply, one edit", "", || {
            Value::Time(timing::once(|| command(&self.installation, APPLY)))
        });
        for path in ROUTES {
            self.add_request(path, "");
        }
        let pages = PAGES.into_iter();
        let pages = pages
            .filter_map(|path| self.add_request(path, ""))
            .collect();
        self.add_memory("after these", false);
        self.add_alert_latency();
        self.add_restart();
        self.add_heartbeats_and_incidents();
        (self.column, pages)
    }

    fn add_command(&mut self, label: &str, line: &str, goal: &'static str) {
        self.column.add(label, goal, || {
            let run = || command(&self.installation, line);
            Value::Time(median(&timing::repeat(COMMAND_RUNS, COMMAND_BUDGET, run)))
        });
    }

    fn add_request(&mut self, path: &'static str, note: &str) -> Option<Responses> {
        let mut measured = None;
        self.column.add(&format!("GET {path}{note}"), "", || {
            let responses = pages::measure(&self.installation.coordinator, path);
            Value::Time(median(&measured.insert(responses).times))
        });
        measured
    }

    fn add_alert_latency(&mut self) {
        self.column
            .add("first failed check to webhook", "15ms", || {
                let (cli, receiver) = (self.installation.coordinator.cli(), Receiver::start());
                alerts::add_webhook(&cli, &receiver);
                let [first, _] = alerts::fail(&self.failing, &receiver);
                cli.ok(&["channel", "remove", alerts::HOOK]);
                Value::Time(median(&first))
            });
    }

    fn add_restart(&mut self) {
        let coordinator = &mut self.installation.coordinator;
        let mut monitors_up = 0;
        self.column.add("restart until ready", "4s", || {
            monitors_up = metrics::monitors_up(coordinator);
            coordinator.stop();
            Value::Time(timing::once(|| {
                coordinator.start_again(&Installation::options());
            }))
        });
        self.column
            .add("  then until the votes are restored", "", || {
                Value::Time(timing::once(|| {
                    metrics::wait_until_up(coordinator, monitors_up);
                }))
            });
    }

    fn add_heartbeats_and_incidents(&mut self) {
        let heartbeats = self.monitors / MONITORS_PER_HEARTBEAT;
        self.column.add("failed heartbeats added", "", || {
            storms::fail_all(&self.installation.coordinator, heartbeats);
            Value::Number(heartbeats as f64)
        });
        for line in ["heartbeat list", "incident list", "incident list --open"] {
            self.add_command(line, line, "");
        }
        for path in ["/api/v1/incidents", "/incidents", "/heartbeats"] {
            self.add_request(path, ", with these");
        }
    }
}

fn command(installation: &Installation, line: &str) {
    let done = installation.coordinator.cli().run(&words(line));
    // `doctor` exits with 1 if its report has a finding.
    let has_report = line == "doctor" && done.code == 1 && !done.out.is_empty();
    assert!(done.code == 0 || has_report, "{line}: {}", done.err);
}
