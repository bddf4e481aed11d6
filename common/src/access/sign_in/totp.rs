//! Time-based one-time passwords (RFC 6238): 6 digits, 30-second steps, one step of tolerance.
//!
//! The caller computes the HMAC, so this module never sees the secret.

use vigilmon_model::time::Time;

/// The length of a time step.
pub const STEP_SECONDS: u64 = 30;
pub const DIGITS: usize = 6;
const MODULUS: u32 = 1_000_000;

/// HMAC-SHA-1 of a time step as eight big-endian bytes.
pub type Mac = [u8; 20];

/// The time step that a code belongs to, if that is within one step of `now`. Whitespace in the
/// code is ignored.
///
/// The caller must accept only a step later than the last one used. If two steps have the same code,
/// the later one is returned, so that the code cannot be used twice.
pub fn matching_step(entered: &str, now: Time, mac: impl Fn(u64) -> Mac) -> Option<u64> {
    let digits: String = entered.split_whitespace().collect();
    if digits.len() != DIGITS || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let entered: u32 = digits.parse().ok()?;
    let current = now.since(Time::EPOCH).as_secs() / STEP_SECONDS;
    let window = current.saturating_sub(1)..=current + 1;
    window.rev().find(|&step| code(&mac(step)) == entered)
}

/// Dynamic truncation (RFC 4226, section 5.3).
fn code(mac: &Mac) -> u32 {
    let at = usize::from(mac[19] & 0x0f);
    let word = u32::from_be_bytes([mac[at], mac[at + 1], mac[at + 2], mac[at + 3]]);
    (word & 0x7fff_ffff) % MODULUS
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A MAC whose code is the step.
    fn identity(step: u64) -> Mac {
        let mut mac = [0; 20];
        mac[..4].copy_from_slice(&u32::try_from(step).unwrap().to_be_bytes());
        mac
    }

    #[test]
    fn a_code_is_valid_in_its_own_step_and_the_adjacent_ones() {
        let at = |seconds| matching_step("000100", Time::from_secs(seconds), identity);
        assert_eq!(at(2969), None);
        assert_eq!(at(2970), Some(100));
        assert_eq!(at(3059), Some(100));
        assert_eq!(at(3060), None);
    }

    #[test]
    fn a_code_is_six_digits_with_optional_whitespace() {
        let step = |entered| matching_step(entered, Time::from_secs(3000), identity);
        assert_eq!(step(" 000 100\r\n"), Some(100));
        for malformed in ["", "100", "0000100", "+00100", "00010o", "\u{661}0100"] {
            assert_eq!(step(malformed), None, "{malformed}");
        }
    }

    #[test]
    fn a_code_shared_by_several_steps_uses_the_latest() {
        let step = matching_step("000007", Time::from_secs(3000), |_| identity(7));
        assert_eq!(step, Some(101));
    }
}
