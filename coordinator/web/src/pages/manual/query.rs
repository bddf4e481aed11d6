//! Parses a search query, and decides which words of a text match it. Ranking is in `search`.

use std::ops::Range;

/// Enough for a pasted error message. The search field has the same `maxlength`.
const CHARS_MAX: usize = 300;
/// The work of a search grows with the number of terms.
const TERMS_MAX: usize = 24;

/// The weight of a match with any form of a term. A prefix or a synonym has weight 1.
pub(super) const FULL_WEIGHT: usize = 4;
/// Shorter stems and prefixes, in bytes, match too many unrelated words.
const STEM_MIN: usize = 3;
const PREFIX_MIN: usize = 4;
/// English endings, each before its own suffixes.
const ENDINGS: [&str; 9] = ["ies", "ied", "ing", "ed", "es", "ly", "s", "y", "e"];
/// A word that users search for, and the start of the manual's term for it.
const SYNONYMS: [(&str, &str); 8] = [
    ("2fa", "totp"),
    ("alarm", "alert"),
    ("alert", "notification"),
    ("k8s", "kubernetes"),
    ("mfa", "totp"),
    ("mute", "silence"),
    ("ssl", "certificate"),
    ("sso", "oidc"),
];
/// Words of questions that an answer need not contain.
const STOP_WORDS: &str = "a an and are but can did do does for get how i in is it my of the to \
                          what when where why with";

pub(super) struct Query<'a> {
    /// The part of the input that is within the limits.
    pub(super) text: &'a str,
    pub(super) is_truncated: bool,
    pub(super) terms: Vec<Term>,
}

pub(super) struct Term {
    stem: String,
    synonym: Option<&'static str>,
    /// Whether it must directly follow the previous term, as `after` does in `down_after`.
    is_joined: bool,
    /// False for a stop word, which counts only as part of a phrase.
    pub(super) is_required: bool,
}

/// A word of a text that matches a term.
pub(super) struct Match {
    /// The index of the term.
    pub(super) term: usize,
    pub(super) weight: usize,
    /// Whether the previous word matches the previous term.
    pub(super) continues_phrase: bool,
    pub(super) bytes: Range<usize>,
}

impl<'a> Query<'a> {
    pub(super) fn parse(input: &'a str) -> Self {
        let end = input.char_indices().nth(CHARS_MAX).map(|(at, _)| at);
        let text = &input[..end.unwrap_or(input.len())];
        let end = words(text).nth(TERMS_MAX).map(|word| word.start);
        let text = text[..end.unwrap_or(text.len())].trim();
        let mut terms = Vec::new();
        for token in text.split_whitespace() {
            let is_negation = token.ends_with("n't") || token.ends_with("n’t");
            let token = if is_negation { "not" } else { token };
            for (index, bytes) in words(token).enumerate() {
                let word = lowercase(&token[bytes]).collect::<String>();
                terms.push(Term {
                    stem: stem(&word).to_owned(),
                    synonym: synonym(&word),
                    is_joined: index > 0,
                    is_required: index > 0 || !STOP_WORDS.split(' ').any(|stop| stop == word),
                });
            }
        }
        if terms.iter().all(|term| !term.is_required) {
            for term in &mut terms {
                term.is_required = true;
            }
        }
        Self {
            text,
            is_truncated: text.len() < input.trim().len(),
            terms,
        }
    }

    /// The matches in the order of the text. A word can match several terms.
    pub(super) fn matches(&self, text: &str) -> Vec<Match> {
        let mut matches: Vec<Match> = Vec::new();
        let mut word = String::new();
        // The matches of the previous word.
        let mut previous: Range<usize> = 0..0;
        for bytes in words(text) {
            word.clear();
            word.extend(lowercase(&text[bytes.clone()]));
            let start = matches.len();
            for (index, term) in self.terms.iter().enumerate() {
                let Some(weight) = term.weight(&word) else {
                    continue;
                };
                let before = &matches[previous.clone()];
                let continues_phrase = before.iter().any(|it| it.term + 1 == index);
                if continues_phrase || !term.is_joined {
                    matches.push(Match {
                        term: index,
                        weight,
                        continues_phrase,
                        bytes: bytes.clone(),
                    });
                }
            }
            previous = start..matches.len();
        }
        matches
    }
}

impl Term {
    fn weight(&self, word: &str) -> Option<usize> {
        let stem = self.stem.as_str();
        let Some(rest) = word.strip_prefix(stem) else {
            return self
                .synonym
                .is_some_and(|it| word.starts_with(it))
                .then_some(1);
        };
        // The last letter can double, as in "running". The stem of "killed" is therefore "kil".
        let undoubled = rest.strip_prefix(|c: char| stem.ends_with(c));
        let is_ending = ENDINGS
            .into_iter()
            .chain([""])
            .any(|ending| ending == rest || Some(ending) == undoubled);
        if rest.is_empty() || (is_ending && stem.len() >= STEM_MIN) {
            return Some(FULL_WEIGHT);
        }
        (stem.len() >= PREFIX_MIN).then_some(1)
    }
}

/// The byte ranges of the runs of letters and digits.
pub(super) fn words(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].find(char::is_alphanumeric)?;
        let length = text[start..].find(|c: char| !c.is_alphanumeric());
        end = length.map_or(text.len(), |length| start + length);
        Some(start..end)
    })
}

fn lowercase(word: &str) -> impl Iterator<Item = char> {
    word.chars().flat_map(char::to_lowercase)
}

fn synonym(word: &str) -> Option<&'static str> {
    let found = SYNONYMS.iter().find(|(known, _)| stem(known) == stem(word));
    found.map(|(_, term)| *term)
}

fn stem(word: &str) -> &str {
    let mut stems = ENDINGS
        .iter()
        .filter_map(|ending| word.strip_suffix(*ending));
    let Some(stem) = stems.find(|stem| stem.len() >= STEM_MIN) else {
        return word;
    };
    let is_doubled = matches!(stem.as_bytes(), [.., a, b] if a == b && a.is_ascii_alphabetic());
    if is_doubled && stem.len() > STEM_MIN && matches!(&word[stem.len()..], "ing" | "ed") {
        return &stem[..stem.len() - 1];
    }
    stem
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_with_a_double_letter_match_each_other() {
        for pair in [
            ["kill", "killed"],
            ["install", "installing"],
            ["pass", "passed"],
            ["run", "running"],
        ] {
            for [query, text] in [pair, [pair[1], pair[0]]] {
                let weight = Query::parse(query)
                    .matches(text)
                    .first()
                    .map(|it| it.weight);
                assert_eq!(weight, Some(FULL_WEIGHT), "{query} in {text}");
            }
        }
    }
}
