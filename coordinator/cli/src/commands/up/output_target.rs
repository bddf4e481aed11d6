//! Detects where the standard output of `vigilmon up` goes, which decides whether it may contain a
//! sign-in link.
//!
//! A terminal is not enough: `docker run -t` allocates one and stores its output as the container
//! log. Files such as `/.dockerenv` are no help either. They also exist in a development container,
//! whose terminals are not logged, and some runtimes do not create them.

use std::fs;
use std::io::IsTerminal;
use std::os::unix::fs::MetadataExt;

use vigilmon_runtime::environment;

/// A container's log is the output of its first process. If that is a terminal, the runtime also
/// mounts it as the console, which a process of another user can still inspect.
const CONTAINER_LOGS: [&str; 2] = ["/proc/1/fd/1", "/dev/console"];

/// Where the standard output goes.
#[derive(Clone, Copy, Debug)]
pub(super) enum OutputTarget {
    /// An interactive terminal.
    Terminal,
    /// A file, a pipe or the journal.
    Log,
    /// The log of a container, with the command that runs a program in that container.
    Container(&'static str),
}

impl OutputTarget {
    pub(super) fn detect() -> Self {
        if std::process::id() == 1 || CONTAINER_LOGS.into_iter().any(is_stdout) {
            return Self::Container(exec_command());
        }
        match std::io::stdout().is_terminal() {
            true => Self::Terminal,
            false => Self::Log,
        }
    }
}

fn is_stdout(path: &str) -> bool {
    let identity = |path: &str| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    identity(path).is_some_and(|file| identity("/proc/self/fd/1") == Some(file))
}

fn exec_command() -> &'static str {
    if environment::var_os("KUBERNETES_SERVICE_HOST").is_some() {
        "kubectl exec POD --"
    } else if environment::var("container").as_deref() == Some("podman") {
        "podman exec NAME"
    } else {
        "docker exec NAME"
    }
}
