//! A ping load generator. Each job pings its URL repeatedly over its own connection, and records
//! the responses.
//!
//! A ping's run ID is its sequence number. A ping without a response is not retried, and may or may
//! not have been stored.

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, RwLock, RwLockWriteGuard};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The same timeout as in the tutorials' clients.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// A set of pinging jobs, which stop when it is dropped.
pub struct PingLoad {
    jobs: Vec<Arc<Job>>,
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

struct Job {
    address: String,
    path: String,
    stats: Mutex<Seen>,
}

/// The ping statistics of one job.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// The number of attempts.
    pub sent: u64,
    /// The sequence numbers that returned 200, in order.
    pub answered: Vec<u64>,
    /// The status codes of other responses.
    pub refused: Vec<u16>,
    /// The highest latency of a 200 response.
    pub slowest: Duration,
}

struct Shared {
    stopped: AtomicBool,
    /// Read-locked by each ping while it is in flight.
    in_flight: RwLock<()>,
}

impl PingLoad {
    /// Starts one job per URL, which sleeps for `interval` between pings.
    #[must_use]
    pub fn start(urls: &[String], interval: Duration) -> Self {
        let jobs: Vec<Arc<Job>> = urls.iter().map(|url| Arc::new(Job::new(url))).collect();
        let shared = Arc::new(Shared {
            stopped: AtomicBool::new(false),
            in_flight: RwLock::new(()),
        });
        let work = |job: &Arc<Job>| {
            let (job, shared) = (Arc::clone(job), Arc::clone(&shared));
            thread::spawn(move || job.work(&shared, interval))
        };
        let threads = jobs.iter().map(work).collect();
        Self {
            jobs,
            shared,
            threads,
        }
    }

    /// Waits for in-flight pings, and blocks new ones while the guard lives.
    pub fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.shared.in_flight.write().expect("no job panics")
    }

    /// The statistics of each job, in the order of the URLs.
    #[must_use]
    pub fn seen(&self) -> Vec<Seen> {
        let seen = |job: &Arc<Job>| job.stats.lock().expect("no job panics").clone();
        self.jobs.iter().map(seen).collect()
    }

    /// The number of pings that have returned 200.
    #[must_use]
    pub fn answered(&self) -> usize {
        let answered = |job: &Arc<Job>| job.stats.lock().expect("no job panics").answered.len();
        self.jobs.iter().map(answered).sum()
    }
}

impl Drop for PingLoad {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            // A job's panic has already been printed.
            let _ = thread.join();
        }
    }
}

impl Job {
    fn new(url: &str) -> Self {
        let target = url
            .strip_prefix("http://")
            .expect("the URL starts with http://");
        let (address, path) = target.split_once('/').unwrap_or((target, ""));
        Self {
            address: address.to_owned(),
            path: path.to_owned(),
            stats: Mutex::default(),
        }
    }

    fn work(&self, shared: &Shared, interval: Duration) {
        let mut connection = None;
        let mut number = 0;
        while !shared.stopped.load(Ordering::Relaxed) {
            let in_flight = shared.in_flight.read().expect("no job panics");
            number += 1;
            let sent = Instant::now();
            let response = self.ping(&mut connection, number);
            let duration = sent.elapsed();
            {
                let mut stats = self.stats.lock().expect("no job panics");
                stats.sent = number;
                match response {
                    Ok(200) => {
                        stats.answered.push(number);
                        stats.slowest = stats.slowest.max(duration);
                    }
                    Ok(status) => stats.refused.push(status),
                    Err(_) => connection = None,
                }
            }
            drop(in_flight);
            thread::sleep(interval);
        }
    }

    /// Returns the status code, or an error if there is no response.
    fn ping(&self, cached: &mut Option<BufReader<TcpStream>>, number: u64) -> io::Result<u16> {
        let connection = match cached {
            Some(connection) => connection,
            None => {
                let stream = TcpStream::connect(&self.address)?;
                stream.set_nodelay(true)?;
                stream.set_read_timeout(Some(PING_TIMEOUT))?;
                stream.set_write_timeout(Some(PING_TIMEOUT))?;
                cached.insert(BufReader::new(stream))
            }
        };
        let (path, host) = (&self.path, &self.address);
        let request = format!("GET /{path}?rid={number} HTTP/1.1\r\nHost: {host}\r\n\r\n");
        connection.get_mut().write_all(request.as_bytes())?;
        read_response(connection)
    }
}

/// Reads a whole response and returns its status code.
fn read_response(connection: &mut impl BufRead) -> io::Result<u16> {
    let mut line = String::new();
    let broken = || io::Error::from(io::ErrorKind::UnexpectedEof);
    connection.read_line(&mut line)?;
    let status = line.split(' ').nth(1).and_then(|word| word.parse().ok());
    let status = status.ok_or_else(broken)?;
    let mut length = 0;
    loop {
        line.clear();
        if connection.read_line(&mut line)? == 0 {
            return Err(broken());
        }
        match line.trim_end().split_once(':') {
            Some((name, value)) if name.eq_ignore_ascii_case("content-length") => {
                length = value.trim().parse().map_err(|_| broken())?;
            }
            Some(_) => {}
            None => break,
        }
    }
    connection.read_exact(&mut vec![0; length])?;
    Ok(status)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::target::Target;
    use crate::wait;

    #[test]
    fn successful_pings_are_recorded_and_none_is_sent_while_paused() {
        let target = Target::start();
        let ping_load = PingLoad::start(&[target.url(), target.url()], Duration::ZERO);
        let limit = Duration::from_secs(10);
        wait::until_true("more than 50 pings succeed", limit, || {
            ping_load.answered() > 50
        });
        let quiet = ping_load.pause();
        let seen = ping_load.seen();
        assert_eq!(target.hits().len(), ping_load.answered());
        for seen in &seen {
            assert_eq!(
                seen.answered.iter().copied().max(),
                Some(seen.sent),
                "the last ping sent has succeeded"
            );
        }
        drop(quiet);
        let before = ping_load.answered();
        wait::until_true("pings resume after the pause", limit, || {
            ping_load.answered() > before
        });
    }
}
