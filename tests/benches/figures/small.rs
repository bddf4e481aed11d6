//! Small installations of `vigilmon up` in one region, and the startup time of the CLI.
//!
//! The installations run concurrently, because together they use a few percent of one core.
//! `VIGILMON_BENCH_SECONDS` sets the duration.

use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use tempfile::TempDir;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};

use crate::installation::{self, APPLY};
use crate::site::Site;
use crate::timing::{self, median};
use crate::usage::{CpuClock, anonymous, device_writes, resident};
use crate::{env_number, metrics};

/// The numbers of monitors. The baseline has only the largest.
const SIZES: [usize; 3] = [0, 100, 1000];
const EVERY: &str = "20s";
/// A multiple of the interval, and of the minute in which the coordinator records its uptime.
const SECONDS: u64 = 60;
const CLI_RUNS: usize = 51;

pub(crate) fn print() {
    let span = Duration::from_secs(env_number("VIGILMON_BENCH_SECONDS", SECONDS));
    let site = Site::with_many_hosts();
    let current = SIZES.map(|monitors| (Build::Current, monitors));
    let baseline = Build::baseline().map(|build| (build, SIZES[2]));
    let rows: Vec<_> = current.into_iter().chain(baseline).collect();
    let started = rows
        .iter()
        .map(|&(build, monitors)| start(&site, build, monitors));
    let mut all: Vec<Up> = started.collect();
    for (up, &(_, monitors)) in all.iter().zip(&rows) {
        metrics::wait_until_up(up, monitors as u64);
    }
    let ids: Vec<u32> = all.iter_mut().map(|up| up.process().id()).collect();
    let checks_before: Vec<u64> = all.iter().map(metrics::successful_checks).collect();
    let cpu = CpuClock::measure_all(&ids, span);

    println!("\nsmall: `vigilmon up`, one region, every {EVERY}, for {span:?}:");
    println!("  build   monitors    memory  anonymous  % of a core  checks/CPU-s");
    for (n, (build, monitors)) in rows.into_iter().enumerate() {
        let checks = (metrics::successful_checks(&all[n]) - checks_before[n]) as f64;
        println!(
            "  {build:7} {monitors:>8} {:>6.1} MB {:>7.1} MB {:>12.3} {:>13.0}",
            resident(ids[n]),
            anonymous(ids[n]),
            100.0 * cpu[n] / span.as_secs_f64(),
            checks / cpu[n],
        );
    }
    if let [_, _, current, baseline] = ids[..] {
        println!(
            "  relative to {}: {:.2}x the memory, {:.2}x the CPU time",
            Build::Baseline,
            resident(current) / resident(baseline),
            cpu[2] / cpu[3],
        );
    }

    let (medium, idle) = (all.remove(1), all.remove(0));
    drop(all);
    let cli = idle.cli();
    let [call, reference] = ["region list", "--version"].map(|line| {
        let run = || drop(ok(&cli, line));
        median(&timing::repeat(CLI_RUNS, Duration::MAX, run))
    });
    println!(
        "  CLI, median of {CLI_RUNS}: `region list` {call:.1?} (goal 20ms), `--version` {reference:.1?}"
    );
    drop(idle);
    print_disk_writes(&medium, SIZES[1], span);
}

/// The counters cover the whole device, including the file system's journal and other processes.
fn print_disk_writes(up: &Up, monitors: usize, span: Duration) {
    Command::new("sync").status().expect("`sync` is installed");
    let read = || {
        Some((
            device_writes(up.directory())?,
            metrics::successful_checks(up),
        ))
    };
    let Some((before, checks_before)) = read() else {
        println!("  disk writes: the target directory is not on a block device");
        return;
    };
    thread::sleep(span);
    let (after, checks) = read().expect("the device has counters");
    let [bytes, flushes] = [0, 1].map(|n| after[n] - before[n]);
    println!(
        "  disk writes with {monitors} monitors: {:.0} B per check, {:.0} MB per day, {:.2} flushes per second",
        bytes / (checks - checks_before) as f64,
        bytes / 1e6 * Duration::from_hours(24).div_duration_f64(span),
        flushes / span.as_secs_f64(),
    );
}

/// The data is in the target directory, because `/tmp` can be a tmpfs, whose writes are not counted.
fn start(site: &Site, build: Build, monitors: usize) -> Up {
    let parent = env!("CARGO_TARGET_TMPDIR");
    fs::create_dir_all(parent).expect("the target directory is writable");
    let directory = TempDir::new_in(parent).expect("the target directory is writable");
    let options = Options::new().build(build).args(&["--regions", "local"]);
    let up = Up::start_in(directory, &options);
    if monitors > 0 {
        installation::write_monitors(&up, (0..monitors).map(|n| site.monitor(n, EVERY)));
        ok(&up.cli(), APPLY);
    }
    up
}
