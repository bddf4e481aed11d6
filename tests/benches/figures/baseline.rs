//! Compares a rate with that of the baseline.

use vigilmon_tests::programs::Build;

const ROUNDS: usize = 5;

/// Measures the current build and the baseline in turn, so that both run at the same machine speed.
pub(crate) fn compare<T>(label: &str, mut builds: [T; 2], mut rate: impl FnMut(&mut T) -> f64) {
    print_ratio(label, || builds.each_mut().map(&mut rate));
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
