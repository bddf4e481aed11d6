//! A bounded queue between the threads that log and the one that writes, so that a full pipe or a
//! hung disk blocks only the writer. It neither formats nor masks lines.

use std::io::Write;
use std::mem::take;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// The most bytes that wait for the writer: a burst of several thousand lines.
const BYTES_MAX: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Queue {
    state: Mutex<State>,
    pushed: Condvar,
    written: Condvar,
}

#[derive(Default)]
struct State {
    lines: Vec<String>,
    bytes: usize,
    dropped: u64,
    is_writing: bool,
    /// Whether a flush has timed out during the current write.
    is_stalled: bool,
}

impl State {
    fn has_work(&self) -> bool {
        !self.lines.is_empty() || self.dropped > 0
    }
}

impl Queue {
    /// Queues a line, or drops it if the queue is full.
    pub(super) fn push(&self, line: String) {
        let mut state = self.state.lock();
        if state.bytes + line.len() > BYTES_MAX {
            state.dropped += 1;
        } else {
            state.bytes += line.len();
            state.lines.push(line);
        }
        drop(state);
        self.pushed.notify_one();
    }

    /// Waits for lines and writes them. `report_dropped` may push a line, which follows them.
    pub(super) fn write_next(&self, out: &mut impl Write, report_dropped: impl FnOnce(u64)) {
        let mut state = self.state.lock();
        self.pushed
            .wait_while(&mut state, |state| !state.has_work());
        let State { lines, dropped, .. } = take(&mut *state);
        state.is_writing = true;
        drop(state);
        if dropped > 0 {
            report_dropped(dropped);
        }
        for line in lines {
            // A failed write to the log cannot be reported.
            let _ = out.write_all(line.as_bytes());
        }
        let mut state = self.state.lock();
        state.is_writing = false;
        state.is_stalled = false;
        self.written.notify_all();
    }

    /// Waits until all lines are written. One blocked write costs the timeout only once.
    pub(super) fn flush(&self, timeout: Duration) {
        let mut state = self.state.lock();
        let is_pending =
            |state: &mut State| !state.is_stalled && (state.is_writing || state.has_work());
        self.written.wait_while_for(&mut state, is_pending, timeout);
        state.is_stalled |= is_pending(&mut state);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::{io, thread};

    use super::*;

    #[test]
    fn a_blocked_writer_blocks_no_caller_and_dropped_lines_are_counted() {
        let queue = &Queue::default();
        let (mut reader, mut pipe) = io::pipe().unwrap();
        let large = "x".repeat(BYTES_MAX);
        let mut log = String::new();
        queue.push(large.clone());
        thread::scope(|scope| {
            scope.spawn(move || {
                for _ in 0..3 {
                    queue.write_next(&mut pipe, |count| queue.push(format!("{count} dropped")));
                }
            });
            // The first line exceeds the pipe's capacity, so the writer blocks in it.
            reader.read_exact(&mut [0]).unwrap();
            queue.push(large.clone());
            queue.push("lost".to_owned());
            queue.push("lost".to_owned());
            queue.flush(Duration::from_millis(1));
            reader.read_to_string(&mut log).unwrap();
        });
        assert_eq!(log.trim_start_matches('x'), "2 dropped");
        assert_eq!(log.find('2'), Some(BYTES_MAX * 2 - 1));
    }

    #[test]
    fn a_flush_waits_for_the_queued_lines() {
        let queue = Queue::default();
        let file = tempfile::NamedTempFile::new().unwrap();
        queue.push("last line".to_owned());
        thread::scope(|scope| {
            scope.spawn(|| queue.write_next(&mut file.as_file(), |_| {}));
            queue.flush(Duration::from_secs(60));
            assert_eq!(std::fs::read_to_string(file.path()).unwrap(), "last line");
        });
    }
}
