//! Derives the slugs that identify heartbeats in ping URLs. A name is rejected if its slug is
//! taken.

use percent_encoding::{CONTROLS, utf8_percent_encode};
use vigilmon_model::name::{Class, composed};
use vigilmon_model::problem::Problem;

/// Lowercases and normalizes a name, and joins its runs of letters, digits and marks with `-`.
/// Different names can have the same slug.
#[must_use]
pub fn slug(name: &str) -> String {
    let mut slug = String::with_capacity(name.len());
    for c in composed(name).chars() {
        match Class::of(c) {
            Class::Letter | Class::Mark => slug.push(c),
            Class::Joiner => {}
            Class::Separator | Class::Punctuation | Class::Other => {
                if !slug.is_empty() && !slug.ends_with('-') {
                    slug.push('-');
                }
            }
        }
    }
    slug.truncate(slug.trim_end_matches('-').len());
    if slug.is_ascii() {
        slug.make_ascii_lowercase();
        return slug;
    }
    // A Turkish `İ` would become an `i` with a second dot.
    let lower = slug.to_lowercase().replace("i\u{307}", "i");
    composed(&lower).into_owned()
}

/// Percent-encodes a slug's non-ASCII characters.
#[must_use]
pub fn slug_in_url(slug: &str) -> String {
    utf8_percent_encode(slug, CONTROLS).to_string()
}

/// The validation error for a name that has the same slug as heartbeat `other`.
#[must_use]
pub fn slug_taken(name: &str, other: &str) -> Problem {
    Problem {
        field: "name".to_owned(),
        message: format!(
            "`{name}` has the same ping URL slug (`{}`) as heartbeat `{other}`",
            slug(name)
        ),
        remedy: "choose a name that differs in more than case, spaces and punctuation".to_owned(),
        dangling: false,
    }
}

#[cfg(test)]
mod tests {
    use percent_encoding::percent_decode_str;
    use proptest::prelude::*;
    use vigilmon_model::name::Name;

    use super::*;

    /// Whether `text` is a valid name and its own slug.
    fn is_slug(text: &str) -> bool {
        slug(text) == text && Name::parse(text).is_ok()
    }

    #[test]
    fn slugs_keep_the_letters_of_any_script_in_lower_case() {
        for (name, expected) in [
            ("Nightly  Cleanup_2.0", "nightly-cleanup-2-0"),
            ("DB.backup", "db-backup"),
            ("Mom's R&D: backup", "mom-s-r-d-backup"),
            ("Störung", "störung"),
            ("STO\u{308}RUNG", "störung"),
            ("支付 EU", "支付-eu"),
            ("İstanbul", "istanbul"),
            ("ΟΔΟΣ 1", "οδος-1"),
            ("สำรอง", "สำรอง"),
            ("می\u{200c}خواهم", "میخواهم"),
            ("--", ""),
        ] {
            assert_eq!(slug(name), expected, "{name}");
        }
    }

    #[test]
    fn a_slug_in_a_url_is_percent_encoded() {
        assert_eq!(slug_in_url("störung-1"), "st%C3%B6rung-1");
    }

    #[test]
    fn only_a_canonical_slug_is_its_own_slug() {
        for good in [
            "a",
            "nightly-cleanup",
            "2nd",
            "störung",
            "支付",
            &"x".repeat(100),
        ] {
            assert!(is_slug(good), "{good}");
        }
        let long = "x".repeat(101);
        for bad in [
            "", "-a", "a-", "a--b", "A", "Ö", "a_b", "a%20b", "o\u{308}", "\u{301}a", &long,
        ] {
            assert!(!is_slug(bad), "{bad}");
        }
    }

    /// The slug algorithm from when names were ASCII only. Existing ping URLs must not change.
    fn legacy_slug(name: &str) -> String {
        let lower = name.to_ascii_lowercase();
        let parts = lower.split(|c: char| !c.is_ascii_alphanumeric());
        parts
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join("-")
    }

    proptest! {
        #[test]
        fn slugs_of_ascii_names_are_backward_compatible(name in "[A-Za-z0-9][A-Za-z0-9 ._-]{0,99}") {
            prop_assert_eq!(slug(&name), legacy_slug(&name));
        }

        #[test]
        fn slugs_are_idempotent_and_round_trip_through_urls(name in "[a-zA-Z0-9 ._\\-öÅİΣςẞ가ाक支ǅ]{1,30}") {
            let slug = slug(&name);
            prop_assert_eq!(super::slug(&slug), slug.as_str());
            let url = slug_in_url(&slug);
            prop_assert_eq!(percent_decode_str(&url).decode_utf8_lossy(), slug.as_str());
            if let Ok(name) = Name::parse(&name) {
                prop_assert!(is_slug(&super::slug(name.as_str())), "{}", name);
            }
        }
    }
}
