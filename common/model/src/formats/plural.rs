//! English plurals for user-facing text.

use std::fmt::Display;

/// A count and its noun: `1 channel`, `2 channels`, `0 entries`.
///
/// `noun` is the singular of a regular English noun. In a phrase, the last word is inflected.
#[must_use]
pub fn pluralize<N: Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    if count == N::from(1) {
        return format!("{count} {noun}");
    }
    match noun.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{count} {stem}ies"),
        _ if noun.ends_with(['s', 'x']) || noun.ends_with("ch") => format!("{count} {noun}es"),
        _ => format!("{count} {noun}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_count_of_one_takes_the_singular() {
        assert_eq!(pluralize(0, "channel"), "0 channels");
        assert_eq!(pluralize(1, "channel"), "1 channel");
        assert_eq!(pluralize(21_usize, "open incident"), "21 open incidents");
    }

    #[test]
    fn regular_spelling_rules_apply() {
        assert_eq!(pluralize(2, "entry"), "2 entries");
        assert_eq!(pluralize(2, "day"), "2 days");
        assert_eq!(pluralize(2, "address"), "2 addresses");
        assert_eq!(pluralize(2, "match"), "2 matches");
    }
}
