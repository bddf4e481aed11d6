//! The password of a private status page, and the credentials that are known to match it.
//!
//! The coordinator computes the hashes and digests.

use std::collections::HashMap;
use std::fmt;

use vigilmon_model::problem::Problems;

use crate::sign_in::password::{LENGTH_MAX, Password};

/// The number of readers whose credentials are remembered, across all pages.
const READERS_MAX: usize = 10_000;
/// The number of wrong passwords after which a reader's credentials are forgotten.
const MISMATCHES_MAX: u32 = 100;

/// A salted password hash in the PHC string format. It is never printed.
#[derive(Clone, Eq, PartialEq)]
pub struct PasswordHash(String);

impl PasswordHash {
    /// Wraps a PHC string.
    #[must_use]
    pub const fn new(hash: String) -> Self {
        Self(hash)
    }

    /// The PHC string, for verification and storage.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordHash(…)")
    }
}

/// Validates a new password for a page. There is no minimum length.
///
/// # Errors
/// It is blank or too long, or it cannot be typed into a form. The error does not contain it.
pub fn parse_password(text: &str) -> Result<Password, Problems> {
    let password = Password::entered(text);
    let message = if text.trim().is_empty() {
        "contains only whitespace"
    } else if text.chars().any(char::is_control) {
        "contains a line break or another control character"
    } else if password.length() > LENGTH_MAX {
        "is too long"
    } else {
        return Ok(password);
    };
    let mut problems = Problems::none();
    let remedy = format!("use 1 to {LENGTH_MAX} characters on a single line");
    problems.add("password", message, remedy);
    Err(problems)
}

/// A keyed digest, which a client can neither compute nor observe.
pub type Digest = Vec<u8>;

/// The passwords that readers have sent with HTTP Basic authentication and that were verified.
///
/// A lookup is not rate-limited, so that guesses do not lock out a verified reader. To keep lookups
/// from becoming a way to guess, an entry belongs to one reader and survives only a limited number of
/// wrong passwords.
#[derive(Default)]
pub struct VerifiedReaders(HashMap<Digest, Verified>);

struct Verified {
    password: Digest,
    mismatches: u32,
}

impl VerifiedReaders {
    /// Whether this password was verified for this reader.
    pub fn check(&mut self, reader: &Digest, password: &Digest) -> bool {
        let Some(verified) = self.0.get_mut(reader) else {
            return false;
        };
        if verified.password == *password {
            return true;
        }
        verified.mismatches += 1;
        if verified.mismatches >= MISMATCHES_MAX {
            self.0.remove(reader);
        }
        false
    }

    /// Remembers a verified password. Returns whether another reader was evicted to make room.
    pub fn insert(&mut self, reader: Digest, password: Digest) -> bool {
        let is_full = self.0.len() >= READERS_MAX && !self.0.contains_key(&reader);
        if is_full && let Some(arbitrary) = self.0.keys().next().cloned() {
            self.0.remove(&arbitrary);
        }
        let verified = Verified {
            password,
            mismatches: 0,
        };
        self.0.insert(reader, verified);
        is_full
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_any_single_line_of_up_to_256_characters() {
        for valid in ["x", " a:b ", "pässwört 密码", &"e\u{301}".repeat(256)] {
            assert!(parse_password(valid).is_ok(), "{valid}");
        }
        for (invalid, cause) in [
            (" \u{a0}", "only whitespace"),
            ("canary\n", "line break"),
            ("canary\0", "control character"),
            ("canary".repeat(43).as_str(), "too long"),
        ] {
            let error = parse_password(invalid).unwrap_err().to_string();
            assert!(
                error.contains(cause) && !error.contains("canary"),
                "{error}"
            );
        }
        assert!(!format!("{:?}", PasswordHash::new("canary".to_owned())).contains("canary"));
    }

    #[test]
    fn a_verified_password_counts_for_one_reader_and_survives_few_guesses() {
        let (reader, other, right, wrong) = (vec![1], vec![2], vec![3], vec![4]);
        let mut readers = VerifiedReaders::default();
        readers.insert(reader.clone(), right.clone());
        assert!(!readers.check(&other, &right));
        for _ in 0..MISMATCHES_MAX {
            assert!(readers.check(&reader, &right));
            assert!(!readers.check(&reader, &wrong));
        }
        assert!(!readers.check(&reader, &right));
    }

    #[test]
    fn the_number_of_readers_is_limited() {
        let mut readers = VerifiedReaders::default();
        let all = (0..READERS_MAX + 3).map(|n| n.to_be_bytes().to_vec());
        let evictions = all.filter(|reader| readers.insert(reader.clone(), vec![0]));
        assert_eq!(evictions.count(), 3);
        assert_eq!(readers.0.len(), READERS_MAX);
    }
}
