//! Derives an agent's default number of concurrent checks from its file descriptor and memory limits.

use std::path::Path;

use vigilmon_model::schedule::Limits;

use crate::descriptors;

/// The highest number of concurrent checks.
pub const CHECKS_MAX: u32 = 65_536;
/// The allowance for a waiting check, with its TLS session and its socket.
const BYTES_PER_CHECK: u64 = 48 * 1024;

#[must_use]
pub fn standalone() -> Limits {
    limits(descriptors::for_checks(), memory_limit(Path::new("/")))
}

/// The combined limits of the agents that share their process with a coordinator. Call this before the
/// coordinator starts, because it reduces the connection limits of the listeners.
#[must_use]
pub fn reserve_built_in() -> Limits {
    let descriptors = descriptors::set_aside_for_checks();
    limits(descriptors, memory_limit(Path::new("/")))
}

/// The size limit of a download: `wanted` bytes, or an eighth of the memory limit if that is less. Checks may
/// use half of that memory, and the agent itself needs about 20 MB.
#[must_use]
pub fn download_max(wanted: usize) -> usize {
    let share = memory_limit(Path::new("/")).and_then(|it| usize::try_from(it / 8).ok());
    share.map_or(wanted, |it| it.min(wanted))
}

fn limits(descriptors: u64, memory: Option<u64>) -> Limits {
    let by_memory = memory.unwrap_or(u64::MAX) / 2 / BYTES_PER_CHECK;
    let checks = u32::try_from(descriptors.min(by_memory));
    Limits {
        checks: checks.unwrap_or(u32::MAX).clamp(1, CHECKS_MAX),
        ..Limits::default()
    }
}

/// The lowest of the machine's memory and the limits of this process's cgroups, in bytes.
/// See <https://docs.kernel.org/admin-guide/cgroup-v2.html>.
fn memory_limit(root: &Path) -> Option<u64> {
    let read = |path: &str| std::fs::read_to_string(root.join(path)).unwrap_or_default();
    let machine = read("proc/meminfo").lines().find_map(|line| {
        let kibibytes = line.strip_prefix("MemTotal:")?.split_whitespace().next()?;
        kibibytes.parse::<u64>().ok()?.checked_mul(1024)
    });
    let mut limits = Vec::from_iter(machine);
    for line in read("proc/self/cgroup").lines() {
        let (mount, files, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("", &["memory.max", "memory.high"][..], group),
            [_, "memory", group] => ("memory", &["memory.limit_in_bytes"][..], group),
            _ => continue,
        };
        // The limits of ancestors apply too, and a container sees its own group as the root.
        for group in Path::new(group).ancestors().map(Path::display) {
            let values = files
                .iter()
                .map(|file| read(&format!("sys/fs/cgroup/{mount}/{group}/{file}")));
            limits.extend(values.filter_map(|value| value.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scarcer_resource_determines_the_limit() {
        assert_eq!(limits(900, Some(1 << 30)).checks, 900);
        assert_eq!(limits(60_000, Some(96 << 20)).checks, 1024);
        assert_eq!(limits(1 << 20, None).checks, CHECKS_MAX);
        assert_eq!(limits(0, None).checks, 1);
    }

    #[test]
    fn the_lowest_memory_limit_applies() {
        let root = tempfile::tempdir().unwrap();
        let after = |path: &str, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
            memory_limit(root.path())
        };
        assert_eq!(
            after("proc/self/cgroup", "4:memory:/docker/1\n0::/a.slice/b\n"),
            None
        );
        assert_eq!(
            after("proc/meminfo", "MemTotal:    8 kB\nMemFree: 1 kB\n"),
            Some(8192)
        );
        assert_eq!(
            after("sys/fs/cgroup/a.slice/b/memory.max", "max\n"),
            Some(8192)
        );
        assert_eq!(
            after("sys/fs/cgroup/a.slice/memory.max", "5000\n"),
            Some(5000)
        );
        assert_eq!(
            after("sys/fs/cgroup/memory/memory.limit_in_bytes", "4000\n"),
            Some(4000)
        );
    }
}
