//! Registers the token files of `--provision` while this coordinator is the leader.
//!
//! The directory is polled, because the kubelet updates a Secret volume without any signal. Tokens
//! are only ever added: deleting a file does not revoke its token, so a failed mount cannot lock
//! out agents.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use vigilmon_common::problem::Problems;
use vigilmon_engine::engine::Handle;
use vigilmon_store::provision;
use vigilmon_store::provision::{Registration, TokenFile};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Lasts for one leadership term.
pub(super) struct Provisioner {
    directory: PathBuf,
    keys: PathBuf,
    /// The digests that need no further registration or warning.
    handled: HashSet<[u8; 32]>,
    /// The problems of the previous poll, which are not logged again.
    reported: Problems,
}

impl Provisioner {
    fn new(directory: PathBuf, keys: PathBuf) -> Self {
        Self {
            directory,
            keys,
            handled: HashSet::new(),
            reported: Problems::none(),
        }
    }

    /// Registers the tokens that exist now, so that they work from the first request.
    pub(super) async fn start(directory: PathBuf, keys: PathBuf, engine: &Handle) -> Self {
        let mut provisioner = Self::new(directory, keys);
        provisioner.poll(|token| engine.provision(token)).await;
        if provisioner.handled.is_empty() && provisioner.reported.is_empty() {
            tracing::warn!(
                directory = %provisioner.directory.display(),
                "no token files to provision; create them with `vigilmon-coordinator init`"
            );
        }
        provisioner
    }

    pub(super) async fn run(mut self, engine: Handle) -> anyhow::Result<()> {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            self.poll(|token| engine.provision(token)).await;
        }
    }

    /// A token that cannot be registered is retried at the next poll.
    async fn poll<F, E>(&mut self, register: impl Fn(TokenFile) -> F)
    where
        F: Future<Output = Result<Registration, E>>,
        E: ToString,
    {
        let (directory, keys) = (self.directory.clone(), self.keys.clone());
        let read = tokio::task::spawn_blocking(move || provision::read(&directory, &keys));
        let (tokens, mut problems) = match read.await {
            Ok(read) => read,
            Err(error) => return tracing::error!(%error, "cannot read the token files"),
        };
        for token in tokens {
            let digest = token.digest;
            if self.handled.contains(&digest) {
                continue;
            }
            let file = self.directory.join(&token.name).display().to_string();
            match register(token).await {
                Ok(registration) => {
                    self.handled.insert(digest);
                    log(&file, registration);
                }
                Err(error) => problems.add(file, error.to_string(), "it will be retried"),
            }
        }
        for error in problems.as_slice() {
            if !self.reported.as_slice().contains(error) {
                tracing::error!(%error, "cannot provision a token");
            }
        }
        self.reported = problems;
    }
}

fn log(file: &str, registration: Registration) {
    match registration {
        Registration::Added => tracing::info!(%file, "token provisioned"),
        Registration::Exists => {}
        Registration::Revoked => tracing::warn!(
            %file,
            "provisioned token is revoked or expired and stays invalid; delete the file, and run \
             `vigilmon-coordinator init` again if you need a new token"
        ),
        Registration::OtherScope => tracing::warn!(
            %file,
            "provisioned token already exists for another region or role, which it keeps; delete \
             the file and run `vigilmon-coordinator init` again"
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[tokio::test]
    async fn a_failed_registration_is_retried_and_does_not_block_other_tokens() {
        let directory = tempfile::tempdir().unwrap();
        for (name, digit) in [("eu.token", "1"), ("us.token", "2")] {
            let token = format!("vta_{}", digit.repeat(64));
            std::fs::write(directory.path().join(name), token).unwrap();
        }
        let mut provisioner = Provisioner::new(directory.path().into(), directory.path().into());
        let attempts = RefCell::new(Vec::new());
        let register = |token: TokenFile| {
            attempts.borrow_mut().push(token.name);
            std::future::ready(match attempts.borrow().len() {
                1 => Err("the store is unavailable"),
                _ => Ok(Registration::Added),
            })
        };
        for _ in 0..3 {
            provisioner.poll(register).await;
        }
        assert_eq!(attempts.take(), ["eu.token", "us.token", "eu.token"]);
    }
}
