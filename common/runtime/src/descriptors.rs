//! Raises the file descriptor limit and divides it among listeners and checks.
//!
//! The default soft limit, commonly 1024, protects programs that use `select`. Vigilmon can safely
//! go up to the hard limit.

use std::io;
use std::os::fd::AsRawFd;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The highest limit to request.
const DESCRIPTORS_MAX: u64 = 65_536;

/// Descriptors set aside before any listener gets a share.
const RESERVED: u64 = 64;

/// The share of the agents that run in the same process as a coordinator.
static BUILT_IN_CHECKS: AtomicU64 = AtomicU64::new(0);

/// The connection limit of each of the coordinator's listeners. Together they always leave
/// descriptors for the stores and for outgoing notifications.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ConnectionBudget {
    /// Pings, pages and health checks.
    pub http: usize,
    /// Agents, API clients and other coordinators.
    pub grpc: usize,
    /// The separate metrics listener.
    pub metrics: usize,
}

impl ConnectionBudget {
    /// Divides a process's file descriptor limit among the listeners.
    #[must_use]
    pub fn of(descriptors: u64) -> Self {
        let reserved = RESERVED + BUILT_IN_CHECKS.load(Ordering::Relaxed);
        let shared = usize::try_from(descriptors.saturating_sub(reserved)).unwrap_or(usize::MAX);
        Self {
            http: (shared / 2).clamp(4, 4096),
            grpc: (shared / 4).clamp(4, 16_384),
            metrics: (shared / 32).clamp(4, 256),
        }
    }
}

/// Raises the soft limit towards the hard limit, and returns the limit in effect.
#[must_use]
pub fn raise() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let current = limit.current.unwrap_or(DESCRIPTORS_MAX);
    let target = limit
        .maximum
        .unwrap_or(DESCRIPTORS_MAX)
        .min(DESCRIPTORS_MAX);
    if target <= current {
        return current;
    }
    let raised = Rlimit {
        current: Some(target),
        maximum: limit.maximum,
    };
    match setrlimit(Resource::Nofile, raised) {
        Ok(()) => target,
        Err(_) => current,
    }
}

/// Checks use only the descriptors below this number. The rest remain for everything else.
fn check_ceiling() -> u64 {
    static LIMIT: LazyLock<u64> = LazyLock::new(raise);
    *LIMIT - (*LIMIT / 4).min(4096)
}

/// The number of descriptors for the checks of a standalone agent.
pub(crate) fn for_checks() -> u64 {
    check_ceiling().saturating_sub(RESERVED / 2)
}

/// Takes two thirds of the listeners' descriptors for the checks of built-in agents, and returns their number.
pub(crate) fn set_aside_for_checks() -> u64 {
    let share = raise().saturating_sub(RESERVED) * 2 / 3;
    BUILT_IN_CHECKS.store(share, Ordering::Relaxed);
    share
}

/// Closes a check's new socket if it uses a reserved descriptor. The kernel assigns the lowest free
/// number, so this limits checks however many sockets each of them opens.
///
/// # Errors
/// `EMFILE`, as if the process had reached its limit.
pub fn admit_check_socket<S: AsRawFd>(socket: S) -> io::Result<S> {
    match u64::try_from(socket.as_raw_fd()) {
        Ok(number) if number < check_ceiling() => Ok(socket),
        Ok(_) | Err(_) => Err(Errno::MFILE.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listeners_leave_descriptors_for_stores_and_notifications() {
        for descriptors in [128, 256, 1024, 8192, 65_536, 1 << 20] {
            let budget = ConnectionBudget::of(descriptors);
            let used = (budget.http + budget.grpc + budget.metrics) as u64;
            let left = descriptors - used;
            assert!(left >= RESERVED.max(descriptors / 5), "{budget:?}");
        }
    }

    #[test]
    fn raise_returns_the_effective_limit() {
        let reported = raise();
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(limit.current.unwrap_or(DESCRIPTORS_MAX), reported);
        assert_eq!(raise(), reported, "raising it again changes nothing");
    }
}
