//! How much 90 days of uptime history slow down the overview, a status page and startup.

use std::time::{Duration, Instant};

use vigilmon_tests::background::wait_for;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs;
use vigilmon_tests::up::{Options, REGIONS, Up};

use crate::{api, pages, status_page};

const MONITORS: usize = 10_000;
const DAYS: &str = "90";
/// The number of monitors on the status page.
const ENTRIES: usize = 50;

pub(crate) fn print() {
    let mut up = Up::start(&Options::coordinator());
    up.cli().ok(&["region", "add", REGIONS[0]]);
    wait_for(async {
        let channel = api::connect(&up).await;
        let specs = (0..MONITORS).map(|n| (format!("load-{n}"), api::http_spec(n)));
        api::add_monitors(channel, &api::token(&up), specs).await;
    });
    let shown: Vec<String> = (0..ENTRIES).map(|n| format!("load-{n}")).collect();
    status_page::publish(&up, &shown);
    let without = Timings::measure(&mut up);

    up.stop();
    let generated = ProcessBuilder::new(programs::vigilmon("vigilmon-with-history"))
        .args([up.data().into_os_string(), DAYS.into()])
        .command()
        .output()
        .expect("the command can be started");
    assert!(generated.status.success(), "{generated:?}");
    let with = Timings::measure(&mut up);
    println!("\nuptime: {MONITORS} monitors with {DAYS} days of history / without");
    let ratio = |what: &str, with: Duration, without: Duration| {
        let ratio = with.as_secs_f64() / without.as_secs_f64();
        println!("  {what:<12} {ratio:.2}   ({with:.1?} / {without:.1?})");
    };
    println!("  target <= 1.2 for the pages");
    ratio("overview", with.overview, without.overview);
    ratio("status page", with.status_page, without.status_page);
    ratio("start", with.start, without.start);
}

struct Timings {
    start: Duration,
    overview: Duration,
    status_page: Duration,
}

impl Timings {
    fn measure(up: &mut Up) -> Self {
        Self {
            start: time_restart(up),
            overview: pages::median(up, "/"),
            status_page: pages::median(up, "/status/acme"),
        }
    }
}

fn time_restart(up: &mut Up) -> Duration {
    let start = Instant::now();
    up.start_again(&Options::coordinator());
    start.elapsed()
}
