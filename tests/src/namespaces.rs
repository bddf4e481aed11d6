//! Command prefixes that run a program in its own namespaces, for `Plan::within`.

use std::ffi::OsString;
use std::path::Path;

use rustix::process::getuid;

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
