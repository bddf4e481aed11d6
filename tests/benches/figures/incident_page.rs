//! The time of an incident's page during a large outage, compared with a small installation.
//!
//! All incidents begin together, which is the worst case for "What led to it". Both installations
//! are timed in turn, so that they share the machine's load. `VIGILMON_BENCH_MONITORS` sets the
//! larger size.

use std::time::Duration;

use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::words;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{REGIONS, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::installation::{self, APPLY, Installation};
use crate::site::{MANY_HOSTS, Site};
use crate::{env_number, metrics, pages, timing};

const MONITORS: u64 = 100_000;
const SMALL: usize = 100;
/// The monitors of these hosts fail, which is 3%.
const FAILING_HOSTS: usize = 3;
const ROUNDS: usize = 5;
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

struct Run {
    _agent: Agent,
    coordinator: Up,
    failing: usize,
}

pub(crate) fn print() {
    let monitors = env_number("VIGILMON_BENCH_MONITORS", MONITORS) as usize;
    let site = Site::with_many_hosts();
    (0..FAILING_HOSTS).for_each(|host| site.set_failing(host, true));
    let runs = [SMALL, monitors].map(|monitors| Run::start(&site, monitors));
    let paths = runs.each_ref().map(Run::wait_for_incidents);
    let rounds =
        [(); ROUNDS].map(|()| [0, 1].map(|n| pages::median(&runs[n].coordinator, &paths[n])));
    let [small, large] = [0, 1].map(|n| timing::median(&rounds.map(|round| round[n])));
    println!(
        "\nincident page, {monitors} monitors with {} open incidents, one region:",
        runs[1].failing
    );
    println!(
        "  {large:.2?}, with {SMALL} monitors {small:.2?}: {:.2} x   (target <= 2)",
        large.div_duration_f64(small)
    );
}

impl Run {
    fn start(site: &Site, monitors: usize) -> Self {
        let coordinator = Up::start(&Installation::options(Build::Current));
        let agent = Agent::start(&coordinator, REGIONS[0]);
        let fails = |n: usize| n % usize::from(MANY_HOSTS) < FAILING_HOSTS;
        let monitor = |n: usize| site.monitor(n, if fails(n) { "30s" } else { "2m" });
        installation::write_monitors(&coordinator, (0..monitors).map(monitor));
        coordinator.cli().ok(&words(APPLY));
        Self {
            _agent: agent,
            coordinator,
            failing: (0..monitors).filter(|n| fails(*n)).count(),
        }
    }

    /// Returns the path of one incident's page.
    fn wait_for_incidents(&self) -> String {
        let up = &self.coordinator;
        wait::until_true_slow("all incidents are open", WAIT_TIMEOUT, || {
            metrics::monitors_down(up) >= self.failing as u64
        });
        let monitor = up.cli().json(&["monitor", "show", "load-0"]);
        let id = monitor["incident"].as_str().expect("the monitor is down");
        let path = format!("/incidents/{id}");
        Visitor::operator(up)
            .get(&path)
            .shows("Began around the same time as");
        path
    }
}
