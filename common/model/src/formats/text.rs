//! Decodes text files as editors, shells and spreadsheets save them, detects confusable
//! characters, and shortens text and lists for messages.
//!
//! | Start of the file | Encoding |
//! |---|---|
//! | A UTF-8, UTF-16LE or UTF-16BE byte order mark (BOM) | As indicated, with the BOM removed |
//! | Anything else | UTF-8 |
//!
//! Legacy code pages are rejected rather than guessed: the same byte is `ä` in one and `ń` in
//! another. Line endings are preserved. [`value`] extracts a single value, such as a token.

use std::borrow::{Borrow, Cow};

const BOM: char = '\u{feff}';

/// A decoding error. Messages never quote the input, which may be a secret.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidText {
    /// Invalid UTF-8, most often Windows-1252 or Latin-1, or invalid UTF-16.
    #[error(
        "is not valid UTF-8 or UTF-16 (line {line}, column {column}), and may be Windows-1252 or \
         truncated; save it as UTF-8"
    )]
    Encoding {
        /// From 1.
        line: usize,
        /// From 1, in characters.
        column: usize,
    },
    /// A NUL character. A crash can leave a file full of them. UTF-16 without a BOM also has them.
    #[error(
        "is corrupt or binary (line {line} contains a NUL byte); if it is UTF-16 without a byte \
         order mark, save it as UTF-8"
    )]
    Binary {
        /// From 1.
        line: usize,
    },
}

impl InvalidText {
    /// The one-based line and column.
    #[must_use]
    pub const fn position(self) -> (usize, usize) {
        match self {
            Self::Encoding { line, column } => (line, column),
            Self::Binary { line } => (line, 1),
        }
    }
}

/// Decodes the contents of a file.
///
/// # Errors
/// The encoding is unsupported, or the file is corrupt.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, InvalidText> {
    // A BOM overrides UTF-8, so this also decodes UTF-16.
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // This comes first, because UTF-16 without a BOM is often invalid UTF-8 too.
    if let Some(at) = text.find('\0') {
        return Err(InvalidText::Binary {
            line: line_of(&text[..at]),
        });
    }
    if is_malformed {
        let before = text
            .split(char::REPLACEMENT_CHARACTER)
            .next()
            .unwrap_or_default();
        let last_line = before.rsplit('\n').next().unwrap_or_default();
        return Err(InvalidText::Encoding {
            line: line_of(before),
            column: last_line.chars().count() + 1,
        });
    }
    Ok(text)
}

/// The text of bytes that begin with a UTF-16 BOM. Malformed sequences are replaced.
#[must_use]
pub fn from_utf16(bytes: &[u8]) -> Option<String> {
    let (text, encoding, _) = encoding_rs::UTF_8.decode(bytes);
    (encoding != encoding_rs::UTF_8).then(|| text.into_owned())
}

/// The one-based line number at the end of `before`.
fn line_of(before: &str) -> usize {
    before.matches('\n').count() + 1
}

/// Why a text is not a single value.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidValue {
    /// Empty or only whitespace.
    #[error("is empty")]
    Empty,
    #[error("contains multiple lines; remove everything except the value")]
    Lines,
}

/// Extracts a single value, such as a token or URL, from a file or variable. Strips surrounding
/// whitespace and quotes, because editors add a final newline and `docker --env-file` keeps quotes.
pub fn value(text: &str) -> Result<&str, InvalidValue> {
    line(unquoted(trimmed(text)))
}

/// Like [`value`], but keeps quotes.
pub fn line(text: &str) -> Result<&str, InvalidValue> {
    match trimmed(text) {
        "" => Err(InvalidValue::Empty),
        text if text.contains(['\n', '\r']) => Err(InvalidValue::Lines),
        text => Ok(text),
    }
}

fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || c == BOM)
}

fn unquoted(text: &str) -> &str {
    const QUOTES: [(char, char); 4] = [('"', '"'), ('\'', '\''), ('“', '”'), ('‘', '’')];
    let inside = |(open, close): (char, char)| text.strip_circumfix(open, close);
    QUOTES.into_iter().find_map(inside).map_or(text, trimmed)
}

/// A confusable or invisible character.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Lookalike {
    pub character: char,
    /// A description, such as `a no-break space`.
    pub name: &'static str,
    /// The ASCII replacement, if there is an obvious one.
    pub replacement: Option<char>,
}

impl std::fmt::Display for Lookalike {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} (U+{:04X})", self.name, u32::from(self.character))
    }
}

impl Lookalike {
    /// Returns `None` for an ordinary character.
    #[must_use]
    pub fn of(character: char) -> Option<Self> {
        let (name, replacement) = match character {
            '\u{a0}' | '\u{202f}' => ("a no-break space", Some(' ')),
            '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => {
                ("a non-standard space", Some(' '))
            }
            BOM => ("a byte order mark", None),
            '\u{200b}'..='\u{200d}' | '\u{2060}' => ("a zero-width character", None),
            '\u{ad}' => ("a soft hyphen", None),
            '\u{61c}'
            | '\u{200e}'
            | '\u{200f}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}' => ("a text direction mark", None),
            '\u{1b}' => ("a terminal escape character", None),
            '\u{2028}' | '\u{2029}' | '\u{85}' => ("a non-standard line break", Some('\n')),
            '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{7f}'..='\u{9f}' => {
                ("a control character", None)
            }
            '“' | '”' | '„' | '‟' | '″' => ("a typographic quote", Some('"')),
            '‘' | '’' | '‚' | '‛' | '′' => ("a typographic quote", Some('\'')),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", Some('-')),
            // Chinese and Japanese input methods produce full-width forms of ASCII.
            '\u{ff01}'..='\u{ff5e}' => {
                let plain = u32::from(character) - 0xff01 + u32::from('!');
                ("a full-width character", char::from_u32(plain))
            }
            _ => return None,
        };
        Some(Self {
            character,
            name,
            replacement,
        })
    }

    /// The first lookalike in `text`, with its zero-based character index.
    #[must_use]
    pub fn first(text: &str) -> Option<(usize, Self)> {
        let mut characters = text.chars().enumerate();
        characters.find_map(|(at, c)| Some((at, Self::of(c)?)))
    }

    /// The first invisible lookalike. Visible ones may be intentional, and so may a joiner after a
    /// non-ASCII character, which some scripts require.
    #[must_use]
    pub fn first_invisible(text: &str) -> Option<(usize, Self)> {
        let mut before = ' ';
        for (at, c) in text.chars().enumerate() {
            let joins = matches!(c, '\u{200c}' | '\u{200d}') && !before.is_ascii();
            let is_invisible =
                |lookalike: &Self| lookalike.replacement.is_none_or(char::is_whitespace);
            if let Some(found) = Self::of(c).filter(is_invisible).filter(|_| !joins) {
                return Some((at, found));
            }
            before = c;
        }
        None
    }

    #[must_use]
    pub fn remedy(self) -> String {
        match self.replacement {
            Some(' ') => "replace it with a regular space".to_owned(),
            Some('\n') => "replace it with a regular line break".to_owned(),
            Some(replacement) => format!("replace it with `{replacement}`"),
            None => "remove it".to_owned(),
        }
    }
}

/// Whether a character is a likely copy-and-paste artifact: whitespace, a quote, or a control or
/// invisible character.
#[must_use]
pub fn is_paste_artifact(c: char) -> bool {
    const QUOTES: &str = "\"'`´‘’“”„«»";
    const INVISIBLE: &str = "\u{200b}\u{200e}\u{200f}\u{2060}\u{feff}\u{fffd}";
    c.is_whitespace() || c.is_control() || QUOTES.contains(c) || INVISIBLE.contains(c)
}

/// User input as an error quotes it: with control characters escaped, and with `…` if it was cut. Mask
/// secrets first, because a part of one is no longer recognized.
#[must_use]
pub fn excerpt(input: &str) -> String {
    const CHARS_MAX: usize = 100;
    let (mut chars, mut shown) = (input.chars(), String::new());
    for c in chars.by_ref().take(CHARS_MAX) {
        if c.is_control() {
            shown.extend(c.escape_default());
        } else {
            shown.push(c);
        }
    }
    shown.extend(chars.next().map(|_| '…'));
    shown
}

/// `text` in at most `max` bytes, including the `…` that marks a cut.
#[must_use]
pub fn truncate(text: &str, max: usize) -> Cow<'_, str> {
    if text.len() <= max {
        return text.into();
    }
    let end = text.floor_char_boundary(max.saturating_sub('…'.len_utf8()));
    format!("{}…", &text[..end]).into()
}

/// `text` in at most `max` characters, including the `…` that marks a cut.
#[must_use]
pub fn truncate_chars(text: &str, max: usize) -> Cow<'_, str> {
    match text.chars().nth(max) {
        Some(_) => truncate_after(text, max.saturating_sub(1)),
        None => text.into(),
    }
}

/// The first `count` characters of `text`, followed by `…` if it has more.
#[must_use]
pub fn truncate_after(text: &str, count: usize) -> Cow<'_, str> {
    match text.char_indices().nth(count) {
        Some((end, _)) => format!("{}…", &text[..end]).into(),
        None => text.into(),
    }
}

/// Joins names as `a, b, c, d, e and 3 more`.
#[must_use]
pub fn abbreviated<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    const NAMES_MAX: usize = 5;
    abbreviated_to(names, NAMES_MAX)
}

/// Like [`abbreviated`], with at most `max` names.
#[must_use]
pub fn abbreviated_to(names: impl IntoIterator<Item = impl Borrow<str>>, max: usize) -> String {
    let mut names = names.into_iter();
    let shown = Vec::from_iter(names.by_ref().take(max)).join(", ");
    match names.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Encodes `text` as UTF-16, in the byte order that `bytes` produces.
    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_bom_selects_the_encoding_and_is_removed() {
        for text in ["a: Störung\r\nb: 支付 😀\n", ""] {
            let marked = format!("\u{feff}{text}");
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
            assert_eq!(decode(marked.as_bytes()).unwrap(), text);
            assert_eq!(decode(&utf16(&marked, u16::to_le_bytes)).unwrap(), text);
            assert_eq!(decode(&utf16(&marked, u16::to_be_bytes)).unwrap(), text);
        }
    }

    #[test]
    fn utf_16_without_a_bom_is_rejected_with_its_cause() {
        for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let error = decode(&utf16("a: 1\n", bytes)).unwrap_err();
            assert_eq!(error, InvalidText::Binary { line: 1 });
            assert_eq!(decode(&utf16("a: Büro\n", bytes)), Err(error));
            let message = error.to_string();
            assert!(message.contains("without a byte order mark"), "{message}");
        }
    }

    #[test]
    fn a_legacy_encoding_is_reported_with_its_position() {
        let error = decode(b"a: 1\nname: \xc3\xb6 St\xf6rung\n").unwrap_err();
        assert_eq!(error.position(), (2, 11));
        let message = error.to_string();
        assert!(message.contains("Windows-1252"), "{message}");
        assert!(message.contains("save it as UTF-8"), "{message}");
    }

    #[test]
    fn corrupt_files_are_rejected() {
        assert_eq!(decode(&[0; 64]), Err(InvalidText::Binary { line: 1 }));
        let torn = decode(b"a: 1\nb: \0\0\0").unwrap_err();
        assert_eq!(torn, InvalidText::Binary { line: 2 });
        let half = &utf16("\u{feff}a\nb", u16::to_le_bytes)[..7];
        assert_eq!(
            decode(half),
            Err(InvalidText::Encoding { line: 2, column: 1 })
        );
        assert!(
            decode(&[0xff, 0xfe, 0x00, 0xd8]).is_err(),
            "an unpaired surrogate is invalid"
        );
    }

    #[test]
    fn whitespace_and_quotes_around_a_value_are_removed() {
        for text in [
            "vtk_a",
            "vtk_a\n",
            " vtk_a \r\n\r\n",
            "\u{feff}vtk_a",
            "\"vtk_a\"\n",
            "'vtk_a'",
            "“vtk_a”\u{a0}",
        ] {
            assert_eq!(value(text), Ok("vtk_a"), "{text:?}");
        }
        assert_eq!(value("a \"b\""), Ok("a \"b\""));
        assert_eq!(value("\""), Ok("\""));
        for empty in ["", " \r\n", "\u{feff}", "\"\"", "' '"] {
            assert_eq!(value(empty), Err(InvalidValue::Empty), "{empty:?}");
        }
        assert_eq!(value("a\nb"), Err(InvalidValue::Lines));
    }

    #[test]
    fn lookalikes_are_reported_with_their_replacement() {
        let diagnose = |text: &str| {
            Lookalike::first(text)
                .map(|(at, lookalike)| format!("{at}: {lookalike}, {}", lookalike.remedy()))
        };
        let is = |text: &str, expected: &str| assert_eq!(diagnose(text).as_deref(), Some(expected));
        is(
            "a\u{a0}b",
            "1: a no-break space (U+00A0), replace it with a regular space",
        );
        is(
            "\u{1b}[31m",
            "0: a terminal escape character (U+001B), remove it",
        );
        is("ö–", "1: a typographic dash (U+2013), replace it with `-`");
        is(
            "“ok”",
            "0: a typographic quote (U+201C), replace it with `\"`",
        );
        is(
            "name：x",
            "4: a full-width character (U+FF1A), replace it with `:`",
        );
        assert_eq!(diagnose("Störung 支付 😀\t\r\n"), None);
    }

    #[test]
    fn visible_lookalikes_and_script_joiners_are_allowed() {
        let place = |text| Lookalike::first_invisible(text).map(|(at, _)| at);
        assert_eq!(place("https://example.org/wiki/1914–1918_“x”"), None);
        assert_eq!(place("می\u{200c}خواهم"), None);
        assert_eq!(place("https://example.org/a\u{200b}"), Some(21));
        assert_eq!(place("a\u{a0}b"), Some(1));
        assert_eq!(place("a\u{200d}b"), Some(1));
    }

    proptest! {
        #[test]
        fn decoding_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            let _ = decode(&bytes).map(|text| value(&text).is_ok());
        }

        #[test]
        fn utf_8_is_unchanged(text in "[^\\x00\u{feff}]{0,40}") {
            prop_assert_eq!(decode(text.as_bytes()).unwrap(), text.as_str());
        }
    }

    #[test]
    fn shortened_text_marks_its_cut() {
        assert_eq!(excerpt("a\n\u{1b}'"), "a\\n\\u{1b}'");
        let longest = "é".repeat(100);
        assert_eq!(excerpt(&longest), longest);
        assert_eq!(excerpt(&format!("{longest}x")), format!("{longest}…"));
        assert_eq!(
            [8, 7, 6].map(|max| truncate("éééé", max)),
            ["éééé", "éé…", "é…"]
        );
        assert_eq!(
            [4, 3].map(|max| truncate_chars("éééé", max)),
            ["éééé", "éé…"]
        );
        assert_eq!(
            [4, 3].map(|max| truncate_after("éééé", max)),
            ["éééé", "ééé…"]
        );
    }

    #[test]
    fn a_long_list_counts_the_omitted_names() {
        assert_eq!(
            [3, 2].map(|max| abbreviated_to(["a", "b", "c"], max)),
            ["a, b, c", "a, b and 1 more"]
        );
    }
}
