//! Lenient parsing of booleans, integers and keywords: `True`, `yes`, `"3"`, `Critical`.
//!
//! Helm, Ansible and Jinja quote numbers and have their own spellings of booleans, so any
//! unambiguous value is accepted. Flags, YAML keys and daemon settings all use these functions. For
//! durations, see [`crate::duration`].

/// An invalid boolean.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use true or false")]
pub struct InvalidBoolean;

/// Parses a boolean: the YAML 1.1 spellings, `1` or `0`, ignoring case.
pub fn parse_bool(text: &str) -> Result<bool, InvalidBoolean> {
    const WORDS: [(&str, bool); 12] = [
        ("true", true),
        ("yes", true),
        ("on", true),
        ("y", true),
        ("t", true),
        ("1", true),
        ("false", false),
        ("no", false),
        ("off", false),
        ("n", false),
        ("f", false),
        ("0", false),
    ];
    let text = text.trim();
    let word = WORDS
        .iter()
        .find(|(word, _)| word.eq_ignore_ascii_case(text));
    word.map(|(_, value)| *value).ok_or(InvalidBoolean)
}

/// Parses an integer. Also accepts `3.0`, which templates produce from floats.
#[must_use]
pub fn count(text: &str) -> Option<u32> {
    let text = text.trim();
    let whole = match text.split_once('.') {
        Some((whole, zeros)) if !zeros.is_empty() && zeros.bytes().all(|b| b == b'0') => whole,
        _ => text,
    };
    whole.parse().ok()
}

/// Finds `text` in `words`, ignoring case.
#[must_use]
pub fn word<'a>(text: &str, words: &[&'a str]) -> Option<&'a str> {
    let text = text.trim();
    let mut words = words.iter().copied();
    words.find(|word| word.eq_ignore_ascii_case(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn template_spellings_of_booleans_are_accepted() {
        for yes in ["true", "True", "TRUE", "yes", "On", " 1 "] {
            assert_eq!(parse_bool(yes), Ok(true), "{yes}");
        }
        for no in ["false", "False", "NO", "off", "0"] {
            assert_eq!(parse_bool(no), Ok(false), "{no}");
        }
        for neither in ["", "2", "ja", "truee", "None"] {
            assert_eq!(parse_bool(neither), Err(InvalidBoolean), "{neither}");
        }
    }

    #[test]
    fn integers_are_accepted_and_fractions_are_rejected() {
        assert_eq!(
            (count("3"), count(" 3 "), count("3.0")),
            (Some(3), Some(3), Some(3))
        );
        for bad in ["", "-1", "1.5", "3.", ".0", "1e3", "three", "4294967296"] {
            assert_eq!(count(bad), None, "{bad}");
        }
    }

    #[test]
    fn keywords_are_case_insensitive() {
        let words = ["critical", "info"];
        assert_eq!(word("CRITICAL", &words), Some("critical"));
        assert_eq!(word("Info ", &words), Some("info"));
        assert_eq!(word("inf", &words), None);
    }
}
