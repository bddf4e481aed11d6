//! The whole system at work: a coordinator and an agent in each of three regions, as processes of
//! their own, that check many monitors for minutes. What they use is the system's own account.
//!
//! `VIGILMON_BENCH_MONITORS` and `VIGILMON_BENCH_MINUTES` make it larger or longer.

use std::time::{Duration, Instant};

use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

use crate::site::{EVERY_SECONDS, Site};
use crate::usage::{cpu, peak, resident};
use crate::{api, given, pages};

const MONITORS: u64 = 10_000;
const MINUTES: u64 = 2;
/// The number of groups in the grouped overview.
const TEAMS: u64 = 20;
/// By then each monitor was checked everywhere, and the pace of the slots is reached.
const SETTLED_WITHIN: Duration = Duration::from_secs(300);
/// What Uptime Kuma was seen to do in one CPU-second, on a machine of two cores.
const KUMA: f64 = 392.0;

pub(crate) fn print() {
    let monitors = given("VIGILMON_BENCH_MONITORS", MONITORS);
    let span = Duration::from_secs(60 * given("VIGILMON_BENCH_MINUTES", MINUTES));
    let regions = REGIONS.len() as u64;
    let site = Site::start();
    let mut coordinator = Up::start(&Options::coordinator());
    let mut agents = REGIONS.map(|region| Agent::start(&coordinator, region));
    let start = Instant::now();
    wait_for(async {
        let channel = api::connect(&coordinator).await;
        let specs = (0..monitors).map(|n| {
            let mut spec = site.spec(n);
            spec.labels
                .insert("team".to_owned(), format!("team-{}", n % TEAMS));
            (format!("load-{n}"), spec)
        });
        api::add_monitors(channel, &api::token(&coordinator), specs).await;
    });
    let added = start.elapsed();
    wait::until_true("every region checks at its slots", SETTLED_WITHIN, || {
        site.checks() >= monitors * regions * 2
    });

    let mut processes = vec![("coordinator", coordinator.process().id())];
    for (region, agent) in REGIONS.iter().zip(&mut agents) {
        processes.push((region, agent.process().id()));
    }
    let used = || -> Vec<f64> { processes.iter().map(|(_, process)| cpu(*process)).collect() };
    let (before, first) = (used(), site.checks());
    std::thread::sleep(span);
    let (after, checks) = (used(), (site.checks() - first) as f64);
    let spent: Vec<f64> = before.iter().zip(after).map(|(b, a)| a - b).collect();

    println!(
        "\nthe whole system: {monitors} monitors x {regions} regions x {EVERY_SECONDS} s, for \
         {span:.0?} (added in {added:.1?}):"
    );
    println!(
        "  checks: {:.0}/s of {:.0}/s due",
        checks / span.as_secs_f64(),
        (monitors * regions) as f64 / EVERY_SECONDS as f64
    );
    for ((name, process), spent) in processes.iter().zip(&spent) {
        report(name, *process, *spent, checks);
    }
    println!(
        "  in all {:.0} checks per CPU-second   (target >= {:.0}: 20 x Uptime Kuma)",
        checks / spent.iter().sum::<f64>(),
        KUMA * 20.0
    );
    pages::report(&coordinator);
}

/// One process: what it holds, and what it spent on each thousand of the checks.
fn report(name: &str, process: u32, spent: f64, checks: f64) {
    let target = match name {
        "coordinator" => "target < 250 MB at 10000 monitors",
        _ => "target < 30 MB at 5000 monitors",
    };
    println!(
        "  {name:<13} {:>6.1} MB, {:>6.1} MB at most, {:>6.3} CPU-s per 1000 checks of all   ({target})",
        resident(process),
        peak(process),
        spent / checks * 1000.0,
    );
}
