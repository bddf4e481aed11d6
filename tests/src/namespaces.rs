//! Command prefixes that run a program in its own namespaces, for `ProcessBuilder::within`.

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::Path;

use rustix::process::getuid;

use crate::process::ProcessBuilder;

/// Set for the process that [`enter_network_with`] starts.
const INSIDE: &str = "VIGILMON_TEST_IN_NAMESPACE";

/// `unshare` with these options, in a user namespace unless the tests run as root.
#[must_use]
pub fn unshare(options: &[&str]) -> Vec<OsString> {
    let user: &[&str] = match getuid().is_root() {
        true => &[],
        false => &["--user", "--map-root-user"],
    };
    let words = [&["unshare"], user, options, &["--"]].concat();
    words.into_iter().map(OsString::from).collect()
}

/// Runs the current test again in a network namespace that has `address` on its loopback interface
/// and no route out. Returns `true` in that process, and `false` in the original one after it has passed.
///
/// # Panics
/// The test failed in the namespace.
#[must_use]
pub fn enter_network_with(address: Ipv4Addr) -> bool {
    crate::programs::deny_in_quick_test("a network namespace");
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    let script = "ip link set lo up && ip address add \"$0/32\" dev lo && exec \"$@\"";
    // The PID namespace ends the test's servers together with it.
    let mut within = unshare(&["--net", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    within.extend(["sh", "-c", script, &address.to_string()].map(OsString::from));
    let thread = std::thread::current();
    let test = thread
        .name()
        .expect("the test thread is named after the test");
    let builder = ProcessBuilder::new(std::env::current_exe().expect("the test binary has a path"))
        .args(["--exact", test])
        .env(INSIDE, "1")
        .within(&within);
    let settings = std::env::vars().filter(|(name, _)| name.starts_with("VIGILMON_TEST_"));
    // The shared server is unreachable from the namespace.
    let settings = settings.filter(|(name, _)| name != crate::database::SHARED_PORT);
    let done = builder.command().envs(settings).output();
    let done = done.expect("unshare can be started");
    let [out, err] = [&done.stdout, &done.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    // A name that matches no test would also exit with 0.
    assert!(
        done.status.success() && out.contains(" 1 passed"),
        "{out}{err}"
    );
    false
}

/// Shows `directory` as `/var/lib`, where the CLI looks for `vigilmon/context.toml`.
#[must_use]
pub fn with_var_lib(directory: &Path) -> Vec<OsString> {
    let script = "mount --bind \"$0\" /var/lib && exec \"$@\"";
    let mut words = unshare(&["--mount"]);
    words.extend(["sh", "-c", script].map(OsString::from));
    words.push(directory.into());
    words
}

/// Hides a Vigilmon that is installed on this machine behind the test's own `directory`, so that a
/// CLI without a context file cannot reach it.
#[must_use]
pub fn without_installation(directory: &Path) -> Vec<OsString> {
    match Path::new("/var/lib/vigilmon").symlink_metadata() {
        Ok(_) => with_var_lib(directory),
        Err(_) => Vec::new(),
    }
}
