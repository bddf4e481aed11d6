//! The warning after an unclean shutdown, its effect on the dead man's switch, and crash loops.

use std::time::{Duration, UNIX_EPOCH};

use rustix::process::Signal;
use vigilmon_common::time::Time;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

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
            // The coordinator creates this file after it has begun to serve requests.
            wait::until_true("the run is marked", WAIT_TIMEOUT, || {
                up.data().join("running").exists()
            });
            up.process().signal(signal);
            up.process().wait(WAIT_TIMEOUT);
            up.start_again(&options);
            kills += usize::from(signal == Signal::KILL);
            assert_eq!(up.process().log().matches(WARNING).count(), kills);
            assert_eq!(doctor_warns(&up), signal == Signal::KILL, "{signal:?}");
        }
    }
}

#[test]
fn a_crash_loop_does_not_request_the_alive_url_but_a_restart_does() {
    let watcher = Target::start();
    let options = Options::coordinator().args(&["--alive-url", &watcher.url()]);
    let wait_for = |count| {
        wait::until_true("the alive URL is requested", WAIT_TIMEOUT, || {
            watcher.hits().len() >= count
        })
    };
    let mut up = Up::start(&Options::coordinator());
    up.cli()
        .ok(&["channel", "add", "hook", "--webhook", "http://127.0.0.1:1/"]);
    up.stop();
    up.start_again(&options);
    wait_for(1);
    for _ in 0..2 {
        up.start_again(&options);
        assert!(doctor_warns(&up));
    }
    up.stop();
    assert_eq!(watcher.hits().len(), 1);
    up.start_again(&options);
    wait_for(2);
}

#[test]
fn a_crash_loop_is_notified_once_and_ends_with_a_graceful_restart() {
    let mut fixture = Fixture::start();
    let events = |fixture: &Fixture| {
        let mut all = fixture.receiver.messages(HOOK);
        all.retain(|it| it.body["data"]["reason"]["code"] == "crash_loop");
        Vec::from_iter(all.iter().map(|it| it.kind().to_owned()))
    };
    let two_minutes_ago = Time::EPOCH + UNIX_EPOCH.elapsed().unwrap() - Duration::from_mins(2);
    let file = fixture.up.data().join("running");
    std::fs::write(file, two_minutes_ago.to_rfc3339()).unwrap();
    for expected in [&[][..], &["system.opened"], &["system.opened"]] {
        fixture.restart();
        fixture.wait_for_checks(2);
        wait::until_true("the loop is notified", WAIT_TIMEOUT, || {
            events(&fixture) == expected
        });
    }
    fixture.up.stop();
    fixture.up.start_again(&Options::new());
    wait::until_true("the loop has ended", WAIT_TIMEOUT, || {
        events(&fixture) == ["system.opened", "system.resolved"]
    });
}
