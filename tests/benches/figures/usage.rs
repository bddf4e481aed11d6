//! Reads the resource usage of a process from the operating system.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

/// `USER_HZ`, the unit of CPU accounting on Linux.
const TICKS_PER_SECOND: f64 = 100.0;

/// The CPU time of a process in nanoseconds, for loads that are too light to measure in ticks.
///
/// The kernel reports it only for running threads, so the clock is polled and remembers those that end.
pub(crate) struct CpuClock {
    process: u32,
    threads: HashMap<OsString, u64>,
}

impl CpuClock {
    /// Shorter than the 10 seconds for which a blocking thread of Tokio idles before it ends.
    const POLL: Duration = Duration::from_secs(1);

    /// Waits for `span`, and returns the seconds of CPU that each process used in it.
    pub(crate) fn measure<const N: usize>(processes: [u32; N], span: Duration) -> [f64; N] {
        let seconds = Self::measure_all(&processes, span);
        std::array::from_fn(|n| seconds[n])
    }

    /// Like [`Self::measure`], for a number of processes that varies.
    pub(crate) fn measure_all(processes: &[u32], span: Duration) -> Vec<f64> {
        let mut clocks: Vec<Self> = processes.iter().copied().map(Self::new).collect();
        let mut read = || clocks.iter_mut().map(Self::read).collect::<Vec<_>>();
        let (start, before) = (Instant::now(), read());
        let mut after = before.clone();
        while let Some(left) = span.checked_sub(start.elapsed()) {
            std::thread::sleep(left.min(Self::POLL));
            after = read();
        }
        let seconds = |(after, before): (u64, u64)| (after - before) as f64 / 1e9;
        after.into_iter().zip(before).map(seconds).collect()
    }

    /// The seconds of CPU that a process uses during `action`. It omits threads that end meanwhile.
    pub(crate) fn measure_action(process: u32, action: impl FnOnce()) -> f64 {
        let mut clock = Self::new(process);
        let before = clock.read();
        action();
        (clock.read() - before) as f64 / 1e9
    }

    fn new(process: u32) -> Self {
        let threads = HashMap::new();
        Self { process, threads }
    }

    fn read(&mut self) -> u64 {
        let threads =
            fs::read_dir(format!("/proc/{}/task", self.process)).expect("the process is running");
        for thread in threads.flatten() {
            if let Some(nanos) = read_nanos(&thread.path()) {
                self.threads.insert(thread.file_name(), nanos);
            }
        }
        self.threads.values().sum()
    }
}

/// The CPU time of the thread with this directory in `/proc`, or `None` if it has ended.
fn read_nanos(thread: &Path) -> Option<u64> {
    let text = fs::read_to_string(thread.join("schedstat")).ok()?;
    let nanos = text.split(' ').next().and_then(|it| it.parse().ok());
    Some(nanos.expect("the first field is a number"))
}

/// Seconds of CPU that a process has used.
pub(crate) fn cpu(process: u32) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).expect("the process is running");
    sum(&stat, 11..13) / TICKS_PER_SECOND
}

/// Seconds of CPU that the calling thread has used.
pub(crate) fn cpu_of_thread() -> f64 {
    let nanos =
        read_nanos(Path::new("/proc/thread-self")).expect("the current thread is listed in /proc");
    nanos as f64 / 1e9
}

/// Seconds of CPU that a process and its children have used, including children that have exited.
pub(crate) fn cpu_with_children(process: u32) -> f64 {
    let all = fs::read_dir("/proc").expect("/proc is readable").flatten();
    let all = all.filter_map(|entry| fs::read_to_string(entry.path().join("stat")).ok());
    let all = all.filter(|stat| stat.contains(") "));
    let family = all.filter(|stat| {
        stat.starts_with(&format!("{process} ")) || sum(stat, 1..2) == f64::from(process)
    });
    family.map(|stat| sum(&stat, 11..15)).sum::<f64>() / TICKS_PER_SECOND
}

/// Adds up fields of a `stat` file. Index 0 is the field after the process name.
fn sum(stat: &str, indices: std::ops::Range<usize>) -> f64 {
    let (_, fields) = stat
        .rsplit_once(") ")
        .expect("the process name is in parentheses");
    let ticks = |field: usize| {
        let text = fields
            .split(' ')
            .nth(field)
            .expect("the stat file has this field");
        text.parse::<f64>().expect("the value is a number")
    };
    indices.map(ticks).sum()
}

/// Resident memory in MB.
pub(crate) fn resident(process: u32) -> f64 {
    memory(process, "VmRSS:")
}

/// The part of [`resident`] that is not mapped from files such as the binary.
pub(crate) fn anonymous(process: u32) -> f64 {
    memory(process, "RssAnon:")
}

/// Peak resident memory in MB.
pub(crate) fn peak(process: u32) -> f64 {
    memory(process, "VmHWM:")
}

/// The bytes written to the block device that holds `path`, and its cache flushes, by all processes.
/// `None` if the file system has no block device.
pub(crate) fn device_writes(path: &Path) -> Option<[f64; 2]> {
    const SECTOR_BYTES: f64 = 512.0;
    let device = fs::metadata(path).ok()?.dev();
    let major = (device >> 8) & 0xfff;
    let minor = (device & 0xff) | ((device >> 12) & 0xfff00);
    let stat = fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).ok()?;
    let field = |n| stat.split_whitespace().nth(n)?.parse::<f64>().ok();
    Some([field(6)? * SECTOR_BYTES, field(15)?])
}

fn memory(process: u32, name: &str) -> f64 {
    let text =
        fs::read_to_string(format!("/proc/{process}/status")).expect("the process is running");
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let kibibytes = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
    kibibytes.expect("a running process has this field") * 1024.0 / 1e6
}
