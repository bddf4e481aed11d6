//! Rules for signing in to an account: passwords, one-time codes and rate limits.
//!
//! The coordinator does the hashing and the encryption, and stores the accounts.

pub mod mail_limit;
pub mod password;
pub mod throttle;
pub mod totp;

use sha2::{Digest, Sha256};

/// Identifies an email address in a rate limiter. Its size does not depend on the input.
type AddressKey = [u8; 32];

fn address_key(address: &str) -> AddressKey {
    Sha256::digest(address.as_bytes()).into()
}
