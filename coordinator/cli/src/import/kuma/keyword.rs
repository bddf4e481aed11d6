//! Converts keywords. Uptime Kuma parses a JSON response and searches its compact serialization. A
//! keyword that a server can write differently in JSON therefore becomes a regular expression that
//! allows escapes, and whitespace between tokens.

use vigilmon_common::assertion::PATTERN_MAX;

use super::tables::Row;
use crate::import::{Object, pattern};

const PUNCTUATION: [char; 6] = ['{', '}', '[', ']', ':', ','];
/// The ASCII characters that the JSON encoders of Go, Gson and .NET write as `\uXXXX`.
const HTML_SENSITIVE: &str = "<>&'+=`";
const SPACE: &str = r"\s*";
/// Matches up to any position of a response that starts like JSON. Other responses are not decoded.
const WITHIN_JSON: &str = r#"\A\s*(?:[\[{"](?s:.*))?"#;

pub(super) fn convert(row: &Row, monitor: &mut Object) {
    let Some(keyword) = row.text("keyword") else {
        monitor.warn("it has no keyword, so only the status is checked");
        return;
    };
    let (literal_key, regex_key) = if row.flag("invert_keyword") {
        ("not_contains", "not_matches")
    } else {
        ("contains", "matches")
    };
    let mut tokens = json_tokens(&keyword).unwrap_or_else(|| vec![&keyword]);
    if tokens.len() > 1 && tokens.iter().any(|token| token.trim().is_empty()) {
        tokens = vec![&keyword];
        monitor.warn(
            "its keyword has whitespace between JSON tokens, so Uptime Kuma never found it in a \
             JSON response, and now it can match; use a `json` assertion",
        );
    }
    let tokens: Vec<String> = tokens.into_iter().map(token_pattern).collect();
    let (plain, in_json) = (pattern::escape(&keyword), tokens.join(SPACE));
    if in_json != plain {
        let regex = format!("{plain}|{WITHIN_JSON}{in_json}");
        if regex.len() <= PATTERN_MAX {
            return monitor.options.push(regex_key, regex);
        }
        monitor.warn(
            "its keyword is too long for a regular expression, so it is not found in JSON that \
             has escapes or whitespace; shorten it, or use a `json` assertion",
        );
    }
    monitor.options.push(literal_key, &*keyword);
}

pub(super) fn original(row: &Row) -> String {
    let negation = if row.flag("invert_keyword") {
        "not "
    } else {
        ""
    };
    format!(
        "{negation}contains {}",
        row.text("keyword").unwrap_or_default()
    )
}

/// A regular expression for a token, which a server may write with JSON escapes.
fn token_pattern(token: &str) -> String {
    let letters: Vec<char> = token.chars().collect();
    // An encoder escapes adjacent non-ASCII characters alike, which keeps the expression short.
    let runs = letters.chunk_by(|one, next| !one.is_ascii() && !next.is_ascii());
    let run_pattern = |run: &[char]| {
        let text = String::from_iter(run);
        let plain = pattern::escape(&text);
        if text == "/" {
            r"\\?/".to_owned()
        } else if text.is_ascii() && !HTML_SENSITIVE.contains(&text) {
            plain
        } else {
            let escape = |unit| format!(r"\\u{unit:04x}");
            let escapes: Vec<String> = text.encode_utf16().map(escape).collect();
            format!("(?:{plain}|(?i:{}))", escapes.concat())
        }
    };
    runs.map(run_pattern).collect()
}

/// Splits a fragment of JSON that has several tokens. Returns `None` for any other text.
fn json_tokens(keyword: &str) -> Option<Vec<&str>> {
    // The fragment may start inside a string, as `status":"ok"` does.
    let split = |in_string| tokenize(keyword, in_string).filter(|tokens| tokens.len() > 1);
    let tokens = split(false).or_else(|| split(true))?;
    let has = |prefixes: &[char]| tokens.iter().any(|token| token.starts_with(prefixes));
    // `12:30` and `1, 2` are text.
    let is_json = keyword.contains('"') || has(&['{', '}', '[', ']']) || keyword.starts_with(':');
    (has(&PUNCTUATION) && is_json).then_some(tokens)
}

fn tokenize(mut rest: &str, starts_in_string: bool) -> Option<Vec<&str>> {
    let mut tokens = Vec::new();
    if starts_in_string {
        let (token, tail) = rest.split_at(string_length(rest));
        tokens.push(token);
        rest = tail;
    }
    let mut follows_value = starts_in_string;
    while let Some(first) = rest.chars().next() {
        let is_value = !PUNCTUATION.contains(&first) && !first.is_whitespace();
        let length = if first == '"' {
            1 + string_length(&rest[1..])
        } else if is_value {
            let ends = |it: char| it == '"' || it.is_whitespace() || PUNCTUATION.contains(&it);
            let length = rest.find(ends).unwrap_or(rest.len());
            is_literal(&rest[..length]).then_some(length)?
        } else {
            first.len_utf8()
        };
        if is_value && follows_value {
            return None;
        }
        follows_value = is_value || (follows_value && first.is_whitespace());
        let (token, tail) = rest.split_at(length);
        tokens.push(token);
        rest = tail;
    }
    Some(tokens)
}

/// The length of the rest of a JSON string, including its closing quote if there is one.
fn string_length(text: &str) -> usize {
    let mut escaped = false;
    for (at, letter) in text.char_indices() {
        if letter == '"' && !escaped {
            return at + 1;
        }
        escaped = letter == '\\' && !escaped;
    }
    text.len()
}

/// Whether text is a number, `true`, `false` or `null`, or the start of one.
fn is_literal(text: &str) -> bool {
    let mut words = ["true", "false", "null"].into_iter();
    words.any(|word| word.starts_with(text))
        || text
            .chars()
            .all(|it| it.is_ascii_digit() || "+-.e".contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_matches_with_and_without_json_escapes() {
        let regex = regex::Regex::new(&token_pattern("ü/📦.")).unwrap();
        assert!(regex.is_match("ü/📦.") && regex.is_match(r"\u00FC\/\ud83d\udce6."));
        assert!(!regex.is_match("ü/📦x"));
    }

    #[test]
    fn only_json_fragments_are_split_into_tokens() {
        for (keyword, tokens) in [
            (r#""a":1"#, r#""a"|:|1"#),
            (r#"status":"ok"#, r#"status"|:|"ok"#),
            (r#"":"ok""#, r#""|:|"ok""#),
            (r#"{"a b":"x: \", y"}"#, r#"{|"a b"|:|"x: \", y"|}"#),
            (r#""a": true"#, r#""a"|:| |true"#),
            (r#"":true"#, r#""|:|true"#),
            ("[]", "[|]"),
        ] {
            assert_eq!(json_tokens(keyword).unwrap().join("|"), tokens);
        }
        for text in [
            "ok",
            "Status: up",
            "12:30",
            r#""ok""#,
            r#"<a id="x">"#,
            "[OK]",
        ] {
            assert_eq!(json_tokens(text), None, "{text}");
        }
    }
}
