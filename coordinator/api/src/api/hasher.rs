//! Argon2id password hashing, limited so that a burst of requests cannot exhaust the CPU, the
//! memory or the HTTP connections.

use std::sync::Arc;
use std::time::Duration;

use argon2::password_hash::phc::{Output, ParamsString, Salt};
use argon2::{Algorithm, Argon2, Block, Params, PasswordHash, Version};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use vigilmon_common::sign_in::password::Password;
use vigilmon_runtime::random;

/// Hashes that are computed concurrently.
const RUNNING_MAX: usize = 2;
/// Requests that are hashing or waiting to. Each holds an HTTP connection.
const QUEUE_MAX: usize = 64;
/// Shorter than the HTTP server's request timeout, so that the user gets the form back.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(7);
/// glibc keeps freed allocations of up to 32 MiB in per-thread arenas, but always returns larger
/// ones to the kernel. Capacity that is never written uses no memory.
const RESERVED_BLOCKS: usize = (33 << 20) / Block::SIZE;

/// Clones share the limits.
#[derive(Clone)]
pub(super) struct Hasher {
    queue: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

/// A place in the queue, for one hash.
pub(super) struct Ticket {
    place: OwnedSemaphorePermit,
    running: Arc<Semaphore>,
}

/// The permits to compute one hash now.
pub(super) struct Turn {
    _place: OwnedSemaphorePermit,
    _running: OwnedSemaphorePermit,
}

impl Hasher {
    /// The queue holds at most a quarter of the HTTP server's connections.
    pub(super) fn new(http_connections: Option<usize>) -> Self {
        let places = http_connections.map_or(QUEUE_MAX, |limit| (limit / 4).clamp(1, QUEUE_MAX));
        Self {
            queue: Arc::new(Semaphore::new(places)),
            running: Arc::new(Semaphore::new(RUNNING_MAX)),
        }
    }

    /// A hasher that computes one hash at a time.
    pub(super) fn serial(http_connections: Option<usize>) -> Self {
        Self {
            running: Arc::new(Semaphore::new(1)),
            ..Self::new(http_connections)
        }
    }

    /// `None` if the queue is full.
    pub(super) fn ticket(&self) -> Option<Ticket> {
        Some(Ticket {
            place: Arc::clone(&self.queue).try_acquire_owned().ok()?,
            running: Arc::clone(&self.running),
        })
    }
}

impl Ticket {
    /// The hash in the PHC string format. `None` if the wait timed out.
    pub(super) async fn hash(self, password: Password) -> Option<String> {
        self.turn().await?.run(move || hash(&password)).await
    }

    /// As [`Turn::verify`]. `None` if the wait timed out.
    pub(super) async fn verify(self, password: Password, stored: Option<String>) -> Option<bool> {
        self.turn().await?.verify(password, stored).await
    }

    /// `None` if the wait timed out.
    pub(super) async fn turn(self) -> Option<Turn> {
        let running = tokio::time::timeout(QUEUE_TIMEOUT, self.running.acquire_owned());
        Some(Turn {
            _running: running.await.ok()?.ok()?,
            _place: self.place,
        })
    }
}

impl Turn {
    /// Whether the password matches. Without a stored hash it does not, but the check takes as long.
    /// `None` if the runtime is shutting down.
    pub(super) async fn verify(self, password: Password, stored: Option<String>) -> Option<bool> {
        self.run(move || {
            let verdict = stored.and_then(|stored| verify(&password, &stored));
            verdict.unwrap_or_else(|| {
                std::hint::black_box(hash(&password));
                false
            })
        })
        .await
    }

    async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        // The thread owns the permits, because it keeps running if the client disconnects.
        let thread = tokio::task::spawn_blocking(move || {
            let _permits = self;
            work()
        });
        thread.await.ok()
    }
}

fn hash(password: &Password) -> String {
    let salt = Salt::new(&random::bytes::<16>()).expect("16 bytes are a valid salt");
    let params = Params::DEFAULT;
    let hash = PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(&params).expect("the default parameters are valid"),
        hash: Some(compute(password, &salt, params).expect("the default parameters are valid")),
        salt: Some(salt),
    };
    hash.to_string()
}

/// `None` if the stored hash is malformed.
fn verify(password: &Password, stored: &str) -> Option<bool> {
    let stored = PasswordHash::new(stored).ok()?;
    let params = Params::try_from(&stored).ok()?;
    // `Output` compares in constant time.
    Some(compute(password, &stored.salt?, params)? == stored.hash?)
}

fn compute(password: &Password, salt: &[u8], params: Params) -> Option<Output> {
    let mut memory = Vec::with_capacity(RESERVED_BLOCKS);
    memory.resize(params.block_count(), Block::new());
    let mut output = [0; Params::DEFAULT_OUTPUT_LEN];
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into_with_memory(password.as_bytes(), salt, &mut output, memory)
        .ok()?;
    Output::new(&output).ok()
}

#[cfg(test)]
mod tests {
    use argon2::PasswordVerifier;

    use super::*;

    #[tokio::test]
    async fn hashes_are_salted_standard_argon2id_and_match_only_their_password() {
        let hasher = Hasher::new(None);
        let ticket = || hasher.ticket().unwrap();
        let password = || Password::entered("correct horse");
        let stored = ticket().hash(password()).await.unwrap();
        assert!(stored.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"));
        assert_ne!(ticket().hash(password()).await.unwrap(), stored);
        let verified = Argon2::default().verify_password(b"correct horse", stored.as_str());
        assert_eq!(verified, Ok(()));

        for (entered, stored, expected) in [
            ("correct horse", Some(stored.as_str()), true),
            ("correct horse ", Some(stored.as_str()), false),
            ("correct horse", Some("malformed"), false),
            ("", None, false),
        ] {
            let verdict = ticket().verify(Password::entered(entered), stored.map(str::to_owned));
            assert_eq!(verdict.await, Some(expected), "{entered}");
        }
    }

    #[test]
    fn the_queue_leaves_most_connections_free() {
        for (connections, expected) in [(None, 64), (Some(4096), 64), (Some(32), 8)] {
            let hasher = Hasher::new(connections);
            let tickets: Vec<_> = (0..100).filter_map(|_| hasher.ticket()).collect();
            assert_eq!(tickets.len(), expected);
            drop(tickets);
            assert!(hasher.ticket().is_some());
        }
    }

    #[tokio::test]
    async fn a_cancelled_request_holds_its_permits_until_the_hash_ends() {
        let hasher = Hasher::new(Some(4));
        let (started, has_started) = tokio::sync::oneshot::channel();
        let (finish, may_finish) = std::sync::mpsc::channel::<()>();
        let turn = hasher.ticket().unwrap().turn().await.unwrap();
        let request = turn.run(move || {
            started.send(()).unwrap();
            may_finish.recv().unwrap_err();
        });
        tokio::select! {
            _ = request => panic!("the request finished before it was canceled"),
            started = has_started => started.unwrap(),
        }
        assert!(hasher.ticket().is_none());
        assert_eq!(hasher.running.available_permits(), RUNNING_MAX - 1);
        drop(finish);
        drop(hasher.queue.acquire().await.unwrap());
    }
}
