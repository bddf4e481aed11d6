//! The one-time code that allows a visitor to create the first account of a new installation.
//!
//! An operator can choose a weak code, so attempts are counted before the code is compared.

use std::net::IpAddr;
use std::num::NonZeroU32;
use std::time::Duration;

use sha2::{Digest as _, Sha256};
use vigilmon_model::rate_limit::RateLimiter;
use vigilmon_model::time::Time;

use super::web_session::Digest;

/// The number of characters in a generated code, each of which has 5 random bits.
pub const LENGTH: usize = 12;
/// Omits I, O, 0 and 1, which are easily confused.
const ALPHABET: &[u8; 32] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
/// Attempts per minute. The total is higher, so that one client cannot block the others.
const ATTEMPTS_PER_CLIENT: NonZeroU32 = NonZeroU32::new(10).unwrap();
const ATTEMPTS_TOTAL: NonZeroU32 = NonZeroU32::new(30).unwrap();

/// A code such as `7KQD-M2XW-9HRT`.
#[must_use]
pub fn generate(random: [u8; LENGTH]) -> String {
    let character = |byte: &u8| char::from(ALPHABET[usize::from(*byte) % ALPHABET.len()]);
    let groups = random
        .chunks(4)
        .map(|it| it.iter().map(character).collect());
    groups.collect::<Vec<String>>().join("-")
}

/// A code without the case, spaces and hyphens, which do not matter.
#[must_use]
pub fn normalize(code: &str) -> String {
    let significant = code.chars().filter(|c| !c.is_whitespace() && *c != '-');
    significant.flat_map(char::to_uppercase).collect()
}

/// The form in which a code is kept and compared.
#[must_use]
pub fn digest(code: &str) -> Digest {
    Sha256::digest(normalize(code)).into()
}

/// Why an attempt failed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CodeRejected {
    /// The code is not the current one.
    Wrong,
    /// The next attempt is allowed after this time.
    RateLimited(Duration),
}

/// Verifies attempts against one code.
#[derive(Debug)]
pub struct SetupCode {
    digest: Digest,
    by_client: RateLimiter<IpAddr>,
    total: RateLimiter<()>,
}

impl SetupCode {
    /// Starts without any attempts.
    #[must_use]
    pub fn new(code: &str) -> Self {
        Self {
            digest: digest(code),
            by_client: RateLimiter::new(ATTEMPTS_PER_CLIENT),
            total: RateLimiter::new(ATTEMPTS_TOTAL),
        }
    }

    /// The result of [`digest`] for this code.
    #[must_use]
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// Counts and verifies an attempt.
    ///
    /// # Errors
    /// The code is wrong, or there were too many attempts, in which case it is not compared.
    pub fn verify(&mut self, code: &str, client: IpAddr, now: Time) -> Result<(), CodeRejected> {
        let admitted = self.by_client.admit(client, now);
        admitted
            .and_then(|()| self.total.admit((), now))
            .map_err(|it| CodeRejected::RateLimited(Duration::from_secs(it.retry_after_seconds)))?;
        match digest(code) == self.digest {
            true => Ok(()),
            false => Err(CodeRejected::Wrong),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time::from_millis(1_000_000);

    fn client(n: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, n])
    }

    #[test]
    fn case_spaces_and_hyphens_do_not_matter() {
        let text = generate([0, 1, 2, 3, 8, 13, 24, 31, 32, 64, 254, 255]);
        assert_eq!(text, "ABCD-JP29-AA89");
        let mut code = SetupCode::new(&text);
        assert_eq!(code.verify(" abcd jp29aa89\n", client(1), NOW), Ok(()));
        for wrong in ["", "ABCD-JP29", "ABCD-JP29-AA88"] {
            assert_eq!(code.verify(wrong, client(1), NOW), Err(CodeRejected::Wrong));
        }
    }

    #[test]
    fn attempts_are_limited_per_client_and_in_total() {
        let minute = Duration::from_secs(60);
        let limited = Err(CodeRejected::RateLimited(minute));
        let mut code = SetupCode::new("right");
        for n in 1..=3 {
            for _ in 0..10 {
                assert_eq!(code.verify("x", client(n), NOW), Err(CodeRejected::Wrong));
            }
            assert_eq!(code.verify("right", client(n), NOW), limited);
        }
        assert_eq!(code.verify("right", client(4), NOW), limited);
        assert_eq!(code.verify("right", client(1), NOW + minute), Ok(()));
    }
}
