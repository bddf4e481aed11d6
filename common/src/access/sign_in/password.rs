//! Password length and normalization.

use std::fmt;

use icu_normalizer::ComposingNormalizerBorrowed;

/// The minimum length of a new password, in Unicode characters.
pub const LENGTH_MIN: usize = 12;
/// The maximum length of a new password, in Unicode characters.
pub const LENGTH_MAX: usize = 256;

/// A password in Unicode NFC, so that it matches however a keyboard composes accented letters.
/// Case and whitespace are significant.
#[derive(Clone)]
pub struct Password(String);

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidPassword {
    #[error("The password is too short. Use {LENGTH_MIN} to {LENGTH_MAX} characters.")]
    TooShort,
    #[error("The password is too long. Use {LENGTH_MIN} to {LENGTH_MAX} characters.")]
    TooLong,
}

impl Password {
    /// A password to verify. Its length is not checked: it is simply wrong if it does not match.
    #[must_use]
    pub fn entered(text: &str) -> Self {
        let normalizer = ComposingNormalizerBorrowed::new_nfc();
        Self(normalizer.normalize(text).into_owned())
    }

    /// A password to set.
    pub fn parse(text: &str) -> Result<Self, InvalidPassword> {
        let password = Self::entered(text);
        match password.length() {
            ..LENGTH_MIN => Err(InvalidPassword::TooShort),
            LENGTH_MIN..=LENGTH_MAX => Ok(password),
            _ => Err(InvalidPassword::TooLong),
        }
    }

    /// The number of Unicode characters.
    pub(crate) fn length(&self) -> usize {
        self.0.chars().count()
    }

    /// The input of the password hash.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_length_is_counted_in_composed_characters() {
        for character in ["a", " ", "\u{e9}", "e\u{301}", "\u{1f511}"] {
            let error = |length| Password::parse(&character.repeat(length)).err();
            assert_eq!(error(0), Some(InvalidPassword::TooShort));
            assert_eq!(error(11), Some(InvalidPassword::TooShort));
            assert_eq!(error(12), None);
            assert_eq!(error(256), None);
            assert_eq!(error(257), Some(InvalidPassword::TooLong));
        }
    }

    #[test]
    fn only_the_composition_of_characters_is_normalized() {
        let bytes = |text| Password::entered(text).as_bytes().to_vec();
        assert_eq!(bytes("caf\u{e9}"), bytes("cafe\u{301}"));
        assert_eq!(bytes(" Cafe "), b" Cafe ");
        assert!(!format!("{:?}", Password::entered("canary")).contains("canary"));
    }
}
