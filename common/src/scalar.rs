//! Single values as people and templates write them: `True`, `yes`, `"3"`, `Critical`.
//!
//! Helm, Ansible and Jinja put quotes around numbers and write truths in the way of their own language; a
//! value whose meaning is plain is taken. Flags, YAML keys and the daemons' settings read alike by
//! these functions. Durations are [`crate::duration`]'s.

/// A text that is no truth.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use true or false")]
pub struct InvalidTruth;

/// Reads a truth: the words of YAML 1.1, and `1` and `0`, in any case.
///
/// # Errors
/// The text is none of them.
pub fn truth(text: &str) -> Result<bool, InvalidTruth> {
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
    word.map(|(_, truth)| *truth).ok_or(InvalidTruth)
}

/// Reads a whole number; `3.0`, as templates write numbers that went through a float, is one.
#[must_use]
pub fn count(text: &str) -> Option<u32> {
    let text = text.trim();
    let whole = match text.split_once('.') {
        Some((whole, zeros)) if !zeros.is_empty() && zeros.bytes().all(|b| b == b'0') => whole,
        _ => text,
    };
    whole.parse().ok()
}

/// The one of these words that is meant, in any case.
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
    fn truths_are_read_in_the_ways_of_templates() {
        for yes in ["true", "True", "TRUE", "yes", "On", " 1 "] {
            assert_eq!(truth(yes), Ok(true), "{yes}");
        }
        for no in ["false", "False", "NO", "off", "0"] {
            assert_eq!(truth(no), Ok(false), "{no}");
        }
        for neither in ["", "2", "ja", "truee", "None"] {
            assert_eq!(truth(neither), Err(InvalidTruth), "{neither}");
        }
    }

    #[test]
    fn whole_numbers_are_read_and_parts_are_not() {
        assert_eq!(
            (count("3"), count(" 3 "), count("3.0")),
            (Some(3), Some(3), Some(3))
        );
        for bad in ["", "-1", "1.5", "3.", ".0", "1e3", "three", "4294967296"] {
            assert_eq!(count(bad), None, "{bad}");
        }
    }

    #[test]
    fn words_are_meant_in_any_case() {
        let words = ["critical", "info"];
        assert_eq!(word("CRITICAL", &words), Some("critical"));
        assert_eq!(word("Info ", &words), Some("info"));
        assert_eq!(word("inf", &words), None);
    }
}
