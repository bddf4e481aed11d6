//! The warning after an unclean shutdown, and its effect on the dead man's switch.

use rustix::process::Signal;
use vigilmon_tests::up::{Options, Up};

use crate::fixture::WAIT_TIMEOUT;

const WARNING: &str = "the previous run did not shut down cleanly";

fn doctor_warns(up: &Up) -> bool {
    up.cli()
        .run(&["doctor", "-o", "json"])
        .out
        .contains(WARNING)
}

#[test]
fn only_the_start_after_a_kill_warns() {
    for options in [Options::coordinator(), Options::new()] {
        let (mut up, mut kills) = (Up::start(&options), 0);
        for signal in [Signal::KILL, Signal::TERM, Signal::KILL, Signal::INT] {
            up.process().signal(signal);
            up.process().wait(WAIT_TIMEOUT);
            up.start_again(&options);
            kills += usize::from(signal == Signal::KILL);
            assert_eq!(up.process().log().matches(WARNING).count(), kills);
            assert_eq!(doctor_warns(&up), signal == Signal::KILL, "{signal:?}");
        }
    }
}
