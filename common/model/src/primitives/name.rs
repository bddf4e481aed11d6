//! Validates resource names, display names and region IDs.

use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

mod characters;

pub use characters::{Class, composed, composed_values, has_labels, is_same};

/// In characters.
pub const NAME_MAX: usize = 100;
/// In characters.
const DISPLAY_NAME_MAX: usize = 60;
/// In characters.
pub const REGION_MAX: usize = 40;

/// A resource name: 1–100 letters and digits of any script, spaces and `. _ - ' : & ( ) #`. It
/// contains a letter or digit, and neither starts nor ends with one of `. _ - ' : &`. Case-sensitive,
/// and normalized to NFC so that identical-looking names compare equal.
#[derive(Clone, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Name(Arc<str>);

/// A region tag: lower-case letters, digits and single `-` between them, such as `us-east`.
#[derive(Clone, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Region(Arc<str>);

/// An invalid name or region ID. The message describes the valid form.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidName {
    #[error(
        "use 1 to {NAME_MAX} letters, digits, spaces and . _ - ' : & ( ) #, with at least one \
         letter or digit, and without . _ - ' : & at the start or end"
    )]
    Name,
    /// The name contains an invalid character. The string describes the fix.
    #[error("{0}")]
    Character(String),
    #[error("use 1 to {DISPLAY_NAME_MAX} characters on a single line")]
    DisplayName,
    #[error(
        "use 1 to {REGION_MAX} lowercase letters and digits, optionally separated by single \
         hyphens, such as us-east"
    )]
    Region,
}

impl Name {
    /// Validates a name, after trimming the whitespace that copied text often has.
    pub fn parse(text: &str) -> Result<Self, InvalidName> {
        let text = composed(text.trim());
        let edge = |c: Option<char>| c.is_some_and(|c| Class::of(c) != Class::Separator);
        characters::check(&text)?;
        let fits = text.chars().count() <= NAME_MAX;
        let has_letter = text.chars().any(|c| Class::of(c) == Class::Letter);
        if fits && has_letter && edge(text.chars().next()) && edge(text.chars().next_back()) {
            Ok(Self(text.into()))
        } else {
            Err(InvalidName::Name)
        }
    }

    /// The text as a name, if code that derives names keeps it unchanged. Such code replaces `'`, `:`
    /// and `&`, so that the same source yields the same name in every release.
    #[must_use]
    pub fn verbatim(text: &str) -> Option<Self> {
        let name = Self::parse(text).ok();
        name.filter(|_| !text.contains(['\'', ':', '&']))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for Name {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl Region {
    /// Validates a region ID.
    pub fn parse(text: &str) -> Result<Self, InvalidName> {
        let part = |p: &str| {
            !p.is_empty()
                && p.bytes()
                    .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit())
        };
        if text.len() <= REGION_MAX && text.split('-').all(part) {
            Ok(Self(text.into()))
        } else {
            Err(InvalidName::Region)
        }
    }

    /// The ID, as shown in the CLI, JSON, logs and metrics.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The default display name. Two-letter parts are uppercased and others are capitalized:
    /// `us-east` → `US-East`.
    #[must_use]
    pub fn display_name(&self) -> String {
        let shown = |part: &str| match part.len() {
            2 => part.to_ascii_uppercase(),
            _ => part[..1].to_ascii_uppercase() + &part[1..],
        };
        self.0.split('-').map(shown).collect::<Vec<_>>().join("-")
    }
}

/// Validates a display name, trims it and normalizes it to NFC.
///
/// # Errors
/// The name is empty, too long, or contains a control character.
pub fn display_name(text: &str) -> Result<String, InvalidName> {
    let text = text.trim();
    let fits = (1..=DISPLAY_NAME_MAX).contains(&text.chars().count());
    if fits && !text.chars().any(char::is_control) {
        Ok(composed(text).into_owned())
    } else {
        Err(InvalidName::DisplayName)
    }
}

macro_rules! text_form {
    ($($name:ident)*) => {$(
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }
        impl FromStr for $name {
            type Err = InvalidName;
            fn from_str(text: &str) -> Result<Self, InvalidName> {
                Self::parse(text)
            }
        }
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }
        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
                Self::parse(&text).map_err(serde::de::Error::custom)
            }
        }
    )*};
}

text_form!(Name Region);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_a_letter_or_digit_and_no_separator_at_the_ends() {
        for good in [
            "api",
            "Plex (living room)",
            "#alerts",
            "C#",
            "Mom's NAS",
            "API: checkout",
            "R&D wiki",
            "a",
            "Shop 2.0_eu-west",
            "a  b",
            "Störung",
            "支付",
        ] {
            assert_eq!(Name::parse(good).unwrap().as_str(), good);
        }
        for bad in [
            "",
            " ",
            "-api",
            "api-",
            "(#)",
            "'api'",
            "api:",
            ":api",
            "&api",
            "api &",
            "支付.",
            &"x".repeat(101),
            &"ö".repeat(101),
        ] {
            assert_eq!(Name::parse(bad), Err(InvalidName::Name), "{bad}");
        }
        assert!(Name::parse(&"支".repeat(NAME_MAX)).is_ok());
        assert_eq!(Name::parse(" api\n").unwrap().as_str(), "api");
    }

    #[test]
    fn default_region_display_names_are_capitalized() {
        let shown = |id: &str| Region::parse(id).unwrap().display_name();
        assert_eq!(shown("us-east"), "US-East");
        assert_eq!(shown("ap-southeast"), "AP-Southeast");
        assert_eq!(shown("berlin"), "Berlin");
        for bad in ["", "US", "us--east", "-us", "us_east", "a b"] {
            assert!(Region::parse(bad).is_err(), "{bad}");
        }
    }
}
