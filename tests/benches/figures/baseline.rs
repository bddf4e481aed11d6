//! Compares a rate with that of the baseline.

use std::process::Command;
use std::{fs, thread};

use vigilmon_tests::programs::Build;
use vigilmon_tests::up::Up;

const ROUNDS: usize = 5;

/// Measures the current build and the baseline in turn, so that both run at the same machine speed.
pub(crate) fn compare<T>(label: &str, mut builds: [T; 2], mut rate: impl FnMut(&mut T) -> f64) {
    print_ratio(label, || builds.each_mut().map(&mut rate));
}

/// Measures both coordinators concurrently on the same core. A virtual core's speed changes within
/// seconds, which hides small differences between short measurements in turn.
pub(crate) fn compare_on_one_core(label: &str, mut builds: [Up; 2], rate: fn(&mut Up) -> f64) {
    builds.iter_mut().for_each(pin_to_first_core);
    print_ratio(label, || {
        thread::scope(|scope| {
            let running = builds.each_mut().map(|up| scope.spawn(|| rate(up)));
            running.map(|it| it.join().expect("the measurement completes"))
        })
    });
}

fn pin_to_first_core(up: &mut Up) {
    let status = fs::read_to_string("/proc/self/status").expect("/proc is mounted");
    let (_, allowed) = status
        .split_once("Cpus_allowed_list:\t")
        .expect("Linux lists the allowed cores");
    let first: String = allowed.chars().take_while(char::is_ascii_digit).collect();
    let output = Command::new("taskset")
        .args(["--all-tasks", "--cpu-list", "--pid", &first])
        .arg(up.process().id().to_string())
        .output()
        .expect("util-linux is installed");
    assert!(output.status.success(), "taskset failed: {output:?}");
}

/// Prints the median of several rounds. Each returns the rates of the current build and the baseline.
pub(crate) fn print_ratio(label: &str, mut round: impl FnMut() -> [f64; 2]) {
    let mut ratios = [(); ROUNDS].map(|()| {
        let [current, baseline] = round();
        current / baseline
    });
    ratios.sort_by(f64::total_cmp);
    println!(
        "  {label} {:.2} of {}   (median of {ratios:.2?})",
        ratios[ROUNDS / 2],
        Build::Baseline,
    );
}
