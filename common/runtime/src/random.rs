//! Randomness from the operating system's generator. No other module reads it directly.

use rand::TryRng;
use rand::rngs::SysRng;
use vigilmon_model::time::Time;

/// Cryptographically secure random bytes.
///
/// # Panics
/// The operating system's generator fails. There is no safe fallback.
#[must_use]
pub fn bytes<const N: usize>() -> [u8; N] {
    let mut out = [0; N];
    SysRng
        .try_fill_bytes(&mut out)
        .expect("the operating system provides random bytes");
    out
}

/// A uniformly distributed random number.
#[must_use]
pub fn number() -> u64 {
    u64::from_be_bytes(bytes())
}

/// A fraction in `0.0..1.0`, for jitter.
#[must_use]
pub fn fraction() -> f64 {
    // An `f64` represents 53 bits exactly.
    #[expect(clippy::cast_precision_loss, reason = "53 bits fit a double exactly")]
    let top = (number() >> 11) as f64;
    top / 9_007_199_254_740_992.0
}

/// A secret token: `prefix` followed by 256 random bits in hexadecimal.
#[must_use]
pub fn token(prefix: &str) -> String {
    let mut out = prefix.to_owned();
    for byte in bytes::<32>() {
        out.push(char::from_digit(u32::from(byte >> 4), 16).unwrap_or('0'));
        out.push(char::from_digit(u32::from(byte & 15), 16).unwrap_or('0'));
    }
    out
}

/// A secret of `N` letters and digits, with nearly 6 bits of entropy each, for values that users
/// copy, such as URLs.
#[must_use]
pub fn alphanumeric<const N: usize>() -> String {
    const ALPHABET: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    let mut out = String::with_capacity(N);
    while out.len() < N {
        // Reject bytes from 248 (4 × 62) up to avoid modulo bias.
        let unbiased = bytes::<32>().into_iter().filter(|byte| *byte < 248);
        let chars = unbiased.map(|byte| char::from(ALPHABET[usize::from(byte % 62)]));
        out.extend(chars.take(N - out.len()));
    }
    out
}

/// The timestamp and random bytes for a new ID.
#[must_use]
pub fn for_id(now: Time) -> (Time, [u8; 10]) {
    (now, bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_unique() {
        let one = token("vtk_");
        assert_eq!(one.len(), 4 + 64);
        assert_ne!(one, token("vtk_"));
    }

    #[test]
    fn alphanumeric_uses_the_whole_alphabet() {
        let long = alphanumeric::<2000>();
        assert_eq!(long.len(), 2000);
        let kinds: std::collections::BTreeSet<char> = long.chars().collect();
        assert_eq!(kinds.len(), 62);
        assert_ne!(alphanumeric::<22>(), alphanumeric::<22>());
    }

    #[test]
    fn a_fraction_is_below_one() {
        for _ in 0..1000 {
            assert!((0.0..1.0).contains(&fraction()));
        }
    }
}
