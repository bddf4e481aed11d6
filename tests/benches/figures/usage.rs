//! What a process has used, as the system accounts it.

use std::fs;

/// The unit of the system's accounting, on every Linux that we know.
const TICKS_PER_SECOND: f64 = 100.0;

/// Seconds of CPU that a process has used.
pub(crate) fn cpu(process: u32) -> f64 {
    spent(&format!("/proc/{process}/stat"))
}

/// Seconds of CPU that the thread which asks has used.
pub(crate) fn cpu_of_thread() -> f64 {
    spent("/proc/thread-self/stat")
}

/// Seconds of CPU that a process and its children have used, those that have ended too.
pub(crate) fn cpu_with_children(process: u32) -> f64 {
    let all = fs::read_dir("/proc").expect("the system has it").flatten();
    let all = all.filter_map(|one| fs::read_to_string(one.path().join("stat")).ok());
    let all = all.filter(|stat| stat.contains(") "));
    let family = all.filter(|stat| {
        stat.starts_with(&format!("{process} ")) || sum(stat, 1..2) == f64::from(process)
    });
    family.map(|stat| sum(&stat, 11..15)).sum::<f64>() / TICKS_PER_SECOND
}

fn spent(stat: &str) -> f64 {
    sum(&fs::read_to_string(stat).expect("it runs"), 11..13) / TICKS_PER_SECOND
}

/// Adds up fields of a `stat` file, counted from the one behind the name.
fn sum(stat: &str, wanted: std::ops::Range<usize>) -> f64 {
    let (_, fields) = stat.rsplit_once(") ").expect("its name is in parentheses");
    let ticks = |field: usize| {
        let text = fields.split(' ').nth(field).expect("the system writes it");
        text.parse::<f64>().expect("it is a number")
    };
    wanted.map(ticks).sum()
}

/// Memory that a process holds, in MB.
pub(crate) fn resident(process: u32) -> f64 {
    memory(process, "VmRSS:")
}

/// The most memory that a process ever held, in MB.
pub(crate) fn peak(process: u32) -> f64 {
    memory(process, "VmHWM:")
}

fn memory(process: u32, field: &str) -> f64 {
    let status = fs::read_to_string(format!("/proc/{process}/status")).expect("it runs");
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|line| line.split_whitespace().next());
    let kib: f64 = kib
        .and_then(|kib| kib.parse().ok())
        .expect("the system writes it");
    kib * 1024.0 / 1e6
}
