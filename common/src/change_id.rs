//! The IDs of recorded changes to the configuration.

use std::fmt;

use vigilmon_model::time::Time;

const ID_RADIX: u32 = 36;
/// The length of a change ID until the year 2059.
const ID_LENGTH: usize = 8;

/// Identifies a change within its project. It is the time in milliseconds, written in base 36, so IDs
/// ascend, and a mistyped one is unlikely to exist.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct ChangeId(pub u64);

impl ChangeId {
    /// Follows every ID.
    pub const END: Self = Self(u64::MAX);

    /// No change at or after `time` has a lower ID.
    #[must_use]
    pub fn first_at(time: Time) -> Self {
        Self(time.as_millis().max(0).cast_unsigned())
    }

    /// The ID of the change after this one, even if the clock has not advanced.
    #[must_use]
    pub fn next(self, now: Time) -> Self {
        Self::first_at(now).max(Self(self.0 + 1))
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let is_word = text.len() >= ID_LENGTH && text.bytes().all(|it| it.is_ascii_alphanumeric());
        let number = u64::from_str_radix(text, ID_RADIX).ok();
        number.filter(|it| is_word && *it < u64::MAX).map(Self)
    }
}

impl fmt::Display for ChangeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let radix = u64::from(ID_RADIX);
        let rests =
            std::iter::successors(Some(self.0), |rest| Some(rest / radix).filter(|it| *it > 0));
        let digit = |rest: u64| char::from_digit(u32::try_from(rest % radix).ok()?, ID_RADIX);
        let digits: Vec<char> = rests.filter_map(digit).collect();
        write!(f, "{:0>ID_LENGTH$}", String::from_iter(digits.iter().rev()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_ids_ascend_as_words_and_round_trip() {
        let now = Time::parse_rfc3339("2027-01-02T11:00:00Z").unwrap();
        let first = ChangeId::default().next(now);
        let (second, third) = (first.next(now), first.next(now).next(Time::EPOCH));
        let words = [ChangeId(5), first, second, third].map(|it| it.to_string());
        assert!(words.is_sorted_by(|a, b| a < b), "{words:?}");
        assert_eq!(
            ChangeId::parse(&format!(" {}", words[1].to_uppercase())),
            Some(first)
        );
        for malformed in ["", "api", "+0000005", "my3k-2x9a", &"z".repeat(20)] {
            assert_eq!(ChangeId::parse(malformed), None, "{malformed}");
        }
    }
}
