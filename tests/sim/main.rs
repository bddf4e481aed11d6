//! A deterministic simulator that injects faults to find wrong decisions in the production engine.
//! See `docs/development/simulator.md`.

mod agent;
mod coordinator;
mod fault_phase;
mod faults;
mod graph;
mod link;
mod maintenance;
mod mutants;
mod oracle;
mod outbox;
mod recovery;
mod rng;
mod rotation;
mod session;
mod simulation;
mod store;
mod world;

use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use clap::Parser;

use mutants::{MUTANTS, Mutant};
use simulation::{Counts, Report};
use world::World;

/// The coordinator's allocator, which is faster than glibc's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const DEFAULT_SEEDS: u64 = 2500;
/// `--sample` runs every seventh default seed. A shorter range would omit whole scenarios, which depend
/// on a seed's size and last three digits. Seven is coprime to ten, so every last digit occurs.
const SAMPLE_STEP: u64 = 7;
/// `--sample` also runs one world of each scenario with missing votes.
const ALWAYS_SAMPLED: Range<u64> = 710..720;
/// Seeds that found a bug in the product or in an oracle.
const REGRESSIONS: &[u64] = &[
    23,         // stored notifications waited for a clock that was set back
    50,         // replayed votes resolved an incident later
    94,         // results that waited in a link lost their order
    141,        // a resolution in the future misdated the next incident
    553,        // an idle agent hid that its region was blind
    644,        // no confirmation check after too few successes
    708,        // a returned and a lost region covered a monitor, although never together
    719,        // the incident of two lost regions hid an outage in the third
    730,        // an outage joined a round that had found nothing
    1168,       // replayed votes opened an incident later
    1608,       // a clock that was set back delayed a fired step for the incoming member
    1831,       // a digest's link covered a relapse that was recognized after the digest
    2352,       // an agent that was lost in the future kept its monitors
    2444,       // an incident was resolved during a replay
    4219,       // one replayed success resolved an incident
    101_119,    // an incident was opened during a replay
    112_473,    // results from before and after a clock step were replayed together
    1_000_024,  // the oracle counted a check of the previous assignment
    1_001_925,  // a held notification waited for the warm-up, although its incident was newer
    1_002_967,  // the oracle ignored a window during an outage without a quorum
    1_003_904,  // an escalation step waited for the warm-up, although its incident was newer
    1_007_905,  // the oracle ignored a clock that was set forward during a grace period
    1_007_991,  // the oracle applied a window to a ping that was missed just before it
    702_950,    // the oracle did not know that a new agent inherits a Down vote
    705_765,    // a `down_after` below the timeout delayed the alert by a timeout
    706_794,    // an agent that declined all monitors hid that its region was blind
    710_926,    // a flapping incident never ended after an edit and the loss of a region
    711_863,    // an edit of an ancestor's regions released its dependents
    801_119,    // two short restarts used up the retries of a ping
    2_004_873,  // the oracle ignored a dependent's own outage during its grace period
    2_005_876,  // removing the ancestor did not end a grace period
    2_006_817,  // an agent that declined each of its checks hid that its region was blind
    2_007_153,  // the oracle took a request for a missing vote for a renewal
    2_008_857,  // a dependent that relapsed just before its flapping ancestor was not held
    2_010_828,  // a restart after a clock step lost the flapping history
    2_012_877,  // a successor that never voted kept its predecessor's Up vote
    2_014_854,  // a clock that was set back extended a heartbeat's grace period
    2_016_536,  // a crash during an edit kept the recoveries of the previous target
    3_003_777,  // a first failure in a vote summary started no confirmation round
    6_000_503,  // the oracle took the failure of a redundant built-in region for a vote
    6_002_596,  // the oracle ignored a named region that had begun to decline
    6_003_568,  // the incident of a lost region hid a denial in another region
    6_003_635,  // the oracle ignored that `down_after` began with a smaller quorum
    6_009_399,  // the oracle counted the veto of an agent that was still reconnecting
    6_013_910,  // the oracle counted an opening in maintenance that the same commit resolved
    6_017_610,  // the replay counted timeouts that a later check had superseded
    7_002_890,  // the oracle ignored the confirmation checks of a slow ancestor
    8_000_637,  // the oracle counted `down_after` from the pass of a region that no longer voted
    8_001_489,  // the oracle ignored an affected built-in region that was lost
    8_001_893,  // an edit that kept the votes delayed the alert of an unknown monitor
    8_003_678, // the oracle counted `down_after` from a pass, although the monitor was already unknown
    9_001_560, // the recovery phase ended only one of two equal faults, which the drill found
    10_000_394, // a held opening was released after a widening from global to global
    10_001_453, // a long restart after the clock was set back lost a relapse
    10_001_514, // the oracle forgot an incident whose resolution was committed, but not yet published
    10_001_572, // the first pass after a fault reported a monitor whose own incident had alerted
    876,        // an ancestor's widening from global to global held its dependent indefinitely
    61,         // a total outage ended the quarantine of a blocked region
    226,        // a narrowed incident was never resolved, and a restart sent it again
    676,        // a total outage within a maintenance window paged afterward
    97,         // a forced resolution muted the next total outage
    11_000_582, // a clock that is set forward ends a narrowed incident early, but not its flapping hold
    11_000_602, // the oracle counted a held regional opening as a page
    11_002_380, // after the clock was set back, an ancestor's old incident held a dependent indefinitely
    12_001_712, // the drill counted its ten minutes of passes from before a relapse had paged
    13_001_833, // a replayed failure hid the streak in a summary, so a restart ended a mute
];
/// The minimum coverage of the default seeds, so that the oracles cannot pass vacuously.
const HOURS_MIN: f64 = 1000.0;
const SITUATIONS: &[&str] = &[
    "back-fills",
    "blind regions",
    "broken backends with a warning",
    "crash loops timed",
    "denials timed after a pass",
    "dependents that outlast an outage beside a blocked region",
    "drills",
    "drills behind a region that keeps failing",
    "escalations",
    "failing members replaced",
    "flapping monitors",
    "global incidents",
    "global incidents closed as unobserved",
    "graceful shutdowns",
    "handoffs by a clock step",
    "handoffs during an incident",
    "handoffs during downtime",
    "incidents handed over",
    "kills at the commit of an incident",
    "links used after a widening or relapse",
    "manual resolutions",
    "mutes after a forced resolution",
    "mutes restored after a total outage",
    "narrowed incidents resolved",
    "outages beside a blocked region",
    "outages excluded from uptime",
    "outages suppressed by a window",
    "outages suppressed by an ancestor",
    "outages that outlast a window",
    "outages that outlast an ancestor's",
    "outages timed",
    "outages timed after a rollout",
    "outages timed on a hanging host",
    "outages timed through a restart",
    "outages timed with a declining region",
    "outages timed with built-in regions",
    "outages timed with dead resolvers",
    "outages timed with dependencies",
    "outages without a quorum",
    "overdue monitors with a verdict",
    "overrides",
    "overrides removed",
    "pages about channels after a lost uplink",
    "quarantines",
    "receivers that an ancestor does not cover",
    "refuted incidents",
    "refuted incidents without a quorum",
    "regional incidents",
    "relapses",
    "relapses after an acknowledgment",
    "relapses despite an event filter",
    "repeated messages",
    "reports of minor monitors",
    "reports of unevaluated monitors",
    "rollouts",
    "short outages ignored",
    "superseded reports of channels",
    "suspensions",
    "system incidents handed over",
    "unobserved ends",
    "uses of a digest's link",
    "widenings",
    "widenings despite an event filter",
    "widenings from global to global",
    "windows ended early",
];
/// The number of seeds that run twice to verify determinism.
const REPEATED: usize = 50;
/// These seeds also run twice. They have both dependencies and maintenance windows.
const REPEATED_WITH_HOLDS: Range<u64> = 900..910;
/// The number of failing seeds that are minimized and printed.
const SHOWN: usize = 3;

#[derive(Parser)]
struct Flags {
    /// Number of seeds to run; skips the mutants [default: 2500]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: Option<u64>,
    /// First seed to run; skips the mutants [default: 0]
    #[arg(long)]
    first_seed: Option<u64>,
    /// Print every event of the first seed, with only the faults needed to reproduce its failure
    #[arg(long)]
    trace: bool,
    /// Run the regression seeds and about every seventh default seed; skips the mutants
    #[arg(long, exclusive = true)]
    sample: bool,
}

thread_local!(static SEED: Cell<u64> = const { Cell::new(0) });

fn main() -> ExitCode {
    // tokio would swallow the panic of a task.
    std::panic::set_hook(Box::new(|panic| {
        println!("seed {}: {panic}", SEED.get());
        std::process::exit(1);
    }));
    let flags = Flags::parse();
    let first = flags.first_seed.unwrap_or(0);
    let count = flags.seeds.unwrap_or(DEFAULT_SEEDS);
    let mut seeds: Vec<u64> = (0..count).map(|n| first.wrapping_add(n)).collect();
    let passed = if flags.trace {
        show(first, true)
    } else if flags.seeds.or(flags.first_seed).is_some() {
        all_seeds_pass(
            &seeds,
            REPEATED,
            (count >= DEFAULT_SEEDS).then_some(HOURS_MIN),
        )
    } else {
        seeds.extend(REGRESSIONS.iter().filter(|&&seed| seed >= count));
        let are_caught = flags.sample || catch_all_mutants(&seeds);
        let step = if flags.sample { SAMPLE_STEP } else { 1 };
        seeds.retain(|seed| {
            seed.is_multiple_of(step) || ALWAYS_SAMPLED.contains(seed) || REGRESSIONS.contains(seed)
        });
        all_seeds_pass(&seeds, REPEATED, Some(HOURS_MIN / step as f64)) && are_caught
    };
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn run(seed: u64, mutant: Option<Mutant>) -> Report {
    SEED.set(seed);
    simulation::run(&World::new(seed), mutant, false)
}

/// The first `repeated` seeds run twice, to verify that they are deterministic. With `hours_min`, the
/// seeds must also simulate that long, and reach all [`SITUATIONS`].
fn all_seeds_pass(seeds: &[u64], repeated: usize, hours_min: Option<f64>) -> bool {
    if let [seed] = seeds {
        println!("{}", World::new(*seed));
    }
    let (began, cpu_before) = (Instant::now(), cpu_time());
    let reports = in_parallel(seeds, |&seed| {
        let report = run(seed, None);
        if let Some(violation) = &report.violation {
            println!("seed {seed} failed: {}", violation.invariant);
        }
        report
    });
    let (duration, cpu) = (began.elapsed(), cpu_time() - cpu_before);
    let (mut hash, mut counts, mut failed) = (DefaultHasher::new(), Counts::new(), Vec::new());
    for (index, (&seed, report)) in seeds.iter().zip(&reports).enumerate() {
        let is_repeated = index < repeated || REPEATED_WITH_HOLDS.contains(&seed);
        assert!(
            !is_repeated || run(seed, None).hash == report.hash,
            "two runs of seed {seed} produced different traces"
        );
        report.hash.hash(&mut hash);
        for (situation, count) in &report.counts {
            *counts.entry(situation).or_default() += count;
        }
        failed.extend(report.violation.is_some().then_some(seed));
    }
    for &seed in failed.iter().take(SHOWN) {
        show(seed, false);
    }
    for (situation, count) in &counts {
        println!("{count:9} {situation}");
    }
    let simulated: f64 = reports
        .iter()
        .map(|report| report.simulated.as_secs_f64())
        .sum();
    println!(
        "{:.1} simulated hours in {duration:.1?}: {:.0} simulated seconds per CPU-second",
        simulated / 3600.0,
        simulated / cpu.as_secs_f64().max(0.01)
    );
    println!(
        "seeds: {} passed, {} failed; trace hash {:016x}",
        seeds.len() - failed.len(),
        failed.len(),
        hash.finish()
    );
    if let Some(hours_min) = hours_min {
        assert!(simulated / 3600.0 >= hours_min, "too little simulated time");
        assert_eq!(
            Vec::from_iter(counts.into_keys()),
            SITUATIONS,
            "an expected scenario was never reached"
        );
    }
    failed.is_empty()
}

/// Prints a world with only the faults that its failure needs. Returns whether the seed passed.
fn show(seed: u64, with_trace: bool) -> bool {
    let mut world = World::new(seed);
    let invariant = run(seed, None).violation.map(|it| it.invariant);
    let mut may_shrink = invariant.is_some();
    while std::mem::take(&mut may_shrink) {
        for index in (0..world.faults.len()).rev() {
            let fault = world.faults.remove(index);
            if simulation::run(&world, None, false)
                .violation
                .map(|it| it.invariant)
                == invariant
            {
                may_shrink = true;
            } else {
                world.faults.insert(index, fault);
            }
        }
    }
    print!("\n{world}");
    if let Some(violation) = simulation::run(&world, None, with_trace).violation {
        println!(
            "{:11.3} VIOLATION: {} ({})",
            violation.at.as_secs_f64(),
            violation.invariant,
            violation.about
        );
        println!("  to print every event, run: tests/run sim --first-seed {seed} --trace\n");
    } else {
        println!("seed {seed} passed");
    }
    invariant.is_none()
}

fn catch_all_mutants(seeds: &[u64]) -> bool {
    let caught = in_parallel(MUTANTS, |&(name, mutant, invariant, first)| {
        let (earlier, later) = seeds.split_at(seeds.partition_point(|&seed| seed < first));
        let caught = later.iter().chain(earlier).find_map(|&seed| {
            let violation = run(seed, Some(mutant))
                .violation
                .filter(|it| it.invariant.contains(invariant))?;
            run(seed, None)
                .violation
                .is_none()
                .then_some((seed, violation))
        });
        match &caught {
            Some((seed, violation)) => {
                println!("mutant: {name}\n  seed {seed}: {}", violation.invariant)
            }
            None => println!("mutant: {name}\n  SURVIVED"),
        }
        caught
    });
    let count = caught.iter().flatten().count();
    println!("mutants: {count} of {} caught\n", MUTANTS.len());
    count == MUTANTS.len()
}

/// Maps `items` on all CPUs, preserving their order.
fn in_parallel<T: Sync, R: Send + Sync>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let results: Vec<_> = items.iter().map(|_| std::sync::OnceLock::new()).collect();
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let index = next.fetch_add(1, Ordering::Relaxed)
                    && index < items.len()
                {
                    results[index].get_or_init(|| work(&items[index]));
                }
            });
        }
    });
    results
        .into_iter()
        .filter_map(|result| result.into_inner())
        .collect()
}

/// The CPU time of this process, which Linux counts in hundredths of a second.
fn cpu_time() -> Duration {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let ticks = stat
        .split(' ')
        .skip(13)
        .take(2)
        .map(|ticks| ticks.parse::<u64>().unwrap());
    Duration::from_millis(ticks.sum::<u64>() * 10)
}
