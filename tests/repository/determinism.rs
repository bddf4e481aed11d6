//! Requires `biased` in each `select!` that the simulator runs.

use crate::assert_no_findings;
use crate::files;

/// Path prefixes of the asynchronous code that the simulator runs.
const SIMULATED: &[&str] = &["coordinator/engine/src/engine", "tests/sim/"];

/// Without `biased`, tokio polls the branches in random order, so a seed can have several traces.
#[test]
fn every_select_in_simulated_code_is_biased() {
    let mut findings = Vec::new();
    for prefix in SIMULATED {
        let mut selects = 0;
        for file in files::rust().filter(|file| file.path.starts_with(prefix)) {
            for (start, call) in file.text.match_indices("select!") {
                selects += 1;
                let (before, after) = file.text.split_at(start + call.len());
                let branches = after.trim_start_matches([' ', '\n', '{', '(']);
                if !branches.starts_with("biased;") {
                    findings.push(format!("{}:{}", file.path, before.lines().count()));
                }
            }
        }
        assert!(selects > 0, "no `select!` was found in {prefix}");
    }
    assert_no_findings("begin each `select!` with `biased;`:", &findings);
}
