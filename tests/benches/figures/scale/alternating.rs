//! Times the current build and the baseline in turn, so that both run at the same machine speed.
//! The agents are stopped, because two large installations would saturate a small machine.

use std::thread;
use std::time::Duration;

use vigilmon_tests::up::Up;

use super::{OVERVIEWS, command, table};
use crate::installation::Installation;
use crate::pages;
use crate::timing::{self, median};

const ROUNDS: usize = 5;
/// The time for a coordinator to finish the work that follows its start.
const SETTLE_TIME: Duration = Duration::from_secs(5);

/// Takes the stopped coordinators of the current build and of the baseline.
pub(super) fn print(monitors: usize, mut coordinators: [Up; 2]) {
    println!("\nboth builds in turn, without agents, median of {ROUNDS}:");
    table::print_builds_header(monitors);
    let rounds = [(); ROUNDS].map(|()| coordinators.each_mut().map(measure));
    let medians = |time: &dyn Fn(&Times) -> Duration| {
        [0, 1].map(|build| median(&rounds.each_ref().map(|round| time(&round[build]))))
    };
    table::print_times("start until ready", medians(&|it| it.start));
    table::print_times("monitor list", medians(&|it| it.list));
    for (index, path) in OVERVIEWS.iter().enumerate() {
        table::print_times(&format!("GET {path}"), medians(&|it| it.overviews[index]));
    }
}

struct Times {
    start: Duration,
    list: Duration,
    overviews: [Duration; OVERVIEWS.len()],
}

fn measure(coordinator: &mut Up) -> Times {
    let options = Installation::options(coordinator.build());
    let start = timing::once(|| coordinator.start_again(&options));
    thread::sleep(SETTLE_TIME);
    let list = timing::once(|| command(coordinator, "monitor list"));
    let overviews = OVERVIEWS.map(|path| pages::median(coordinator, path));
    coordinator.stop();
    Times {
        start,
        list,
        overviews,
    }
}
