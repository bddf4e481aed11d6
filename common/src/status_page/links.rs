//! Finds the URLs in a post and separates them from the punctuation of the surrounding sentence.

use icu_properties::CodePointMapData;
use icu_properties::props::{GeneralCategory, GeneralCategoryGroup};

/// Characters that occur inside words, and therefore in paths: middle dots, the Hebrew geresh and
/// gershayim, the Tibetan syllable separator, joiners, hyphens and the en dash.
const WORD_JOINERS: &str = "·・\u{5f3}\u{5f4}\u{f0b}\u{200c}\u{200d}\u{2010}\u{2011}–";
/// ASCII punctuation that is valid inside a URL, but belongs to the sentence at its end.
const TRAILING: &str = ".,;:!?'*_~|";
/// The first code point of the Chinese, Japanese and Korean blocks.
const CJK_START: char = '\u{2e80}';

/// A part of a text.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Text<'a> {
    /// Text that is displayed unchanged.
    Plain(&'a str),
    /// An HTTP or HTTPS URL.
    Link(&'a str),
}

/// Splits a text into links and plain text. Concatenating the parts returns the text.
#[must_use]
pub fn parts(text: &str) -> Vec<Text<'_>> {
    let mut parts = Vec::new();
    let mut rest = text;
    while let Some(at) = next_link(rest) {
        let (before, candidate) = rest.split_at(at);
        let link = candidate[..link_end(candidate)]
            .trim_end_matches(|c| TRAILING.contains(c) || WORD_JOINERS.contains(c));
        if !before.is_empty() {
            parts.push(Text::Plain(before));
        }
        let is_url = url::Url::parse(link).is_ok_and(|url| url.has_host());
        parts.push(match is_url {
            true => Text::Link(link),
            false => Text::Plain(link),
        });
        rest = &candidate[link.len()..];
    }
    if !rest.is_empty() {
        parts.push(Text::Plain(rest));
    }
    parts
}

/// The offset of the next scheme that does not continue a word.
fn next_link(text: &str) -> Option<usize> {
    let begins = |at: usize| {
        let before = text[..at].chars().next_back();
        before.is_none_or(|c| !c.is_ascii_alphanumeric())
    };
    let offsets = ["http://", "https://"].map(|scheme| {
        let mut found = text.match_indices(scheme).map(|(at, _)| at);
        found.find(|at| begins(*at))
    });
    offsets.into_iter().flatten().min()
}

/// The offset of the first character that cannot be part of the URL at the start of `text`.
fn link_end(text: &str) -> usize {
    let mut open_brackets = Vec::new();
    for (at, c) in text.char_indices() {
        let next = text[at + c.len_utf8()..].chars().next();
        let ends = match c {
            '(' | '[' | '{' => {
                open_brackets.push(at);
                false
            }
            ')' | ']' | '}' => open_brackets.pop().is_none(),
            '<' | '>' | '"' | '`' => true,
            // Chinese and Japanese text has no space after punctuation.
            ',' | ';' | '!' | '\'' => next.is_some_and(|next| next >= CJK_START),
            // An apostrophe, as in `L’Oréal`, unless it closes a quotation.
            '’' => !next.is_some_and(|next| next.is_alphabetic() && next < CJK_START),
            _ if c.is_ascii() => !c.is_ascii_graphic(),
            _ => !is_word_character(c),
        };
        if ends {
            // A bracket that is still open starts a remark, as in `https://example.com(see below)`.
            return open_brackets.first().copied().unwrap_or(at);
        }
    }
    open_brackets.first().copied().unwrap_or(text.len())
}

fn is_word_character(c: char) -> bool {
    let words = GeneralCategoryGroup::Letter
        .union(GeneralCategoryGroup::Mark)
        .union(GeneralCategoryGroup::Number);
    words.contains(CodePointMapData::<GeneralCategory>::new().get(c)) || WORD_JOINERS.contains(c)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_punctuation_of_any_language_are_not_part_of_a_link() {
        let url = "https://example.net/faq";
        for (before, after) in [
            ("Read “", "” first."),
            ("„", "“,"),
            ("‘", "’."),
            ("‘", "’获取"),
            ("'", "'."),
            ("«", "»"),
            ("»", "«"),
            ("«\u{202f}", "\u{202f}»"),
            ("‹", "›"),
            ("『", "』を"),
            ("【", "】查看"),
            ("《", "》"),
            ("＜", "＞"),
            ("(", ")后"),
            ("[FAQ](", ")s"),
            ("`", "`"),
            ("¿", "?"),
            ("", "…"),
            ("", "—or call"),
            ("", "– or call"),
            ("", "،"),
            ("", "؟"),
            ("", "।"),
            ("", "．"),
            ("", ",谢谢"),
            ("", "(see below)"),
            ("", "\u{200f}."),
            ("", "🙏"),
        ] {
            let text = format!("{before}{url}{after}");
            let mut expected = vec![Text::Plain(before), Text::Link(url), Text::Plain(after)];
            expected.retain(|part| *part != Text::Plain(""));
            assert_eq!(parts(&text), expected);
        }
    }

    #[test]
    fn punctuation_inside_a_url_is_kept() {
        for url in [
            "https://example.net/wiki/Diffie–Hellman_(protocol)",
            "https://example.net/l’état",
            "https://example.net/データ・センター",
            "https://example.net/स्थिति",
            "https://example.net/?ids=1,2&tags[]",
            "http://[2001:db8::1]",
        ] {
            assert_eq!(parts(url), [Text::Link(url)]);
        }
    }
}
