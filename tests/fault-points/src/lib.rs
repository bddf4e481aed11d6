//! Kills the process at a named point of [`vigilmon_runtime::fault`], without any cleanup.
//!
//! `VIGILMON_FAULT` has the form `NAME[:N][@FILE]`. `:N` skips the first N hits. With `@FILE`, hits
//! count only once that file exists. `VIGILMON_FAULT_CLOCK_BEHIND` sets the wall clock back by that many
//! seconds. `VIGILMON_FAULT_ADDRESS_CHECK_SPEED` divides the waits between address checks.

use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use rustix::process::{Signal, getpid, kill_process};
use vigilmon_runtime::fault;

struct Trigger {
    name: String,
    passes: AtomicU32,
    armed_by: Option<PathBuf>,
}

static TRIGGER: OnceLock<Trigger> = OnceLock::new();

/// Reads `VIGILMON_FAULT` and installs the hook. Call this first in `main`.
pub fn install() {
    if let Ok(seconds) = std::env::var("VIGILMON_FAULT_CLOCK_BEHIND") {
        let seconds = seconds.parse().expect("the offset is a number");
        fault::set_clock_behind(Duration::from_secs(seconds));
    }
    if let Ok(factor) = std::env::var("VIGILMON_FAULT_ADDRESS_CHECK_SPEED") {
        fault::set_address_check_speed(factor.parse().expect("the factor is a number"));
    }
    let Ok(text) = std::env::var("VIGILMON_FAULT") else {
        return;
    };
    let (text, file) = text
        .split_once('@')
        .map_or((&*text, None), |(text, file)| (text, Some(file)));
    let (name, passes) = text.split_once(':').unwrap_or((text, "0"));
    let _ = TRIGGER.set(Trigger {
        name: name.to_owned(),
        passes: AtomicU32::new(passes.parse().expect("`:N` is a number")),
        armed_by: file.map(Into::into),
    });
    fault::install(reached);
}

fn reached(name: &str) {
    let Some(trigger) = TRIGGER.get().filter(|trigger| trigger.name == name) else {
        return;
    };
    if trigger.armed_by.as_ref().is_some_and(|file| !file.exists()) {
        return;
    }
    let passes = &trigger.passes;
    let left = passes.try_update(Ordering::AcqRel, Ordering::Acquire, |n| n.checked_sub(1));
    if left.is_err() {
        tracing::warn!(point = name, "fault point ends the process");
        vigilmon_runtime::telemetry::flush();
        kill_self();
    }
}

/// Sends SIGKILL directly. A `kill` command would inherit the lock of the data directory until its `exec`,
/// and could still hold it when the test starts the next process.
fn kill_self() -> ! {
    let _ = kill_process(getpid(), Signal::KILL);
    std::process::abort()
}
