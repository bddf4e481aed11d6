//! Finds API, agent and join tokens that were entered in the wrong place, so that no error, log
//! line or stored name repeats them.

use std::ops::Range;

use crate::join_token::{AGENT_PREFIX, API_PREFIX, InvalidJoinToken, JoinToken, PREFIX};
use crate::problem::Problems;

/// Half of the hexadecimal digits of an API or agent token.
const HEX_DIGITS_MIN: usize = 32;
/// From this length, a word with the prefix is a join token even if its header is damaged.
const JOIN_CHARS_MIN: usize = 64;

/// Whether the text contains a token, even a truncated one.
#[must_use]
pub fn contains_token(text: &str) -> bool {
    find_body(text).is_some()
}

/// The text with every token shortened to its prefix and `…`.
#[must_use]
pub fn mask_tokens(mut text: &str) -> String {
    let mut masked = String::with_capacity(text.len());
    while let Some(body) = find_body(text) {
        masked.push_str(&text[..body.start]);
        masked.push('…');
        text = &text[body.end..];
    }
    masked + text
}

/// Adds a problem and returns `true` if a value that would be stored or shown contains a token.
pub fn reject_token(field: &str, value: &str, problems: &mut Problems) -> bool {
    let is_token = contains_token(value);
    if is_token {
        let remedy = "use another value, because this one is not kept secret";
        problems.add(field, "must not contain a token", remedy);
    }
    is_token
}

/// The part of the first token that follows its prefix.
fn find_body(text: &str) -> Option<Range<usize>> {
    text.match_indices("vt").find_map(|(start, _)| {
        let (before, word) = text.split_at(start);
        let mut prefixes = [API_PREFIX, AGENT_PREFIX, PREFIX].into_iter();
        let prefix = prefixes.find(|prefix| word.starts_with(prefix))?;
        if !is_word_boundary(before) {
            return None;
        }
        let rest = &word[prefix.len()..];
        let body = &rest[..word_length(rest)];
        // A join token can have the prefix of another kind, if that character was altered.
        let length =
            if JoinToken::resembles(body) || body.len() >= JOIN_CHARS_MIN && prefix == PREFIX {
                wrapped_length(word) - prefix.len()
            } else if body.bytes().take_while(u8::is_ascii_hexdigit).count() >= HEX_DIGITS_MIN {
                body.len()
            } else {
                return None;
            };
        let body_start = start + prefix.len();
        Some(body_start..body_start + length)
    })
}

/// The color codes in a log line end with a letter, but are not part of the next word.
fn is_word_boundary(before: &str) -> bool {
    let is_color_code = before.strip_suffix('m').is_some_and(|code| {
        let code = code.trim_end_matches(|c: char| c.is_ascii_digit() || c == ';');
        code.ends_with("\u{1b}[")
    });
    is_color_code || !before.ends_with(|c: char| c.is_ascii_alphanumeric())
}

fn word_length(text: &str) -> usize {
    let is_token_char = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    text.bytes().take_while(is_token_char).count()
}

/// The length of the join token that starts the text. If it is wrapped, the last lines contain the
/// secret.
fn wrapped_length(text: &str) -> usize {
    let mut end = word_length(text);
    while JoinToken::parse(&text[..end]) == Err(InvalidJoinToken::Truncated) {
        let next_line = text[end..].trim_start_matches(['\r', '\n']);
        match word_length(next_line) {
            0 => break,
            length => end = text.len() - next_line.len() + length,
        }
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::join_token::parse_address;
    use crate::name::Region;

    fn plain(prefix: &str) -> String {
        format!("{prefix}{}", "0123456789abcdef".repeat(4))
    }

    fn join() -> String {
        let addresses = vec![parse_address("a.example", 8441).unwrap()];
        let (region, secret) = (Region::parse("eu").unwrap(), plain(AGENT_PREFIX).into());
        let token = JoinToken::new(addresses, region, secret, vec![7; 400], None);
        token.unwrap().encode().expose().to_owned()
    }

    #[test]
    fn whole_truncated_altered_and_wrapped_tokens_are_masked() {
        let join = join();
        for token in [
            &plain(API_PREFIX)[..],
            &plain(AGENT_PREFIX)[..36],
            &join,
            &join[..12],
            &join.replacen("vtj_A", "vtj_B", 1),
            &join.replacen(PREFIX, AGENT_PREFIX, 1),
            &format!("{}\r\n{}\n{}", &join[..80], &join[80..160], &join[160..]),
        ] {
            let text = |token: &str| format!("ü`{token}` /a/{token}: \u{1b}[0m{token}");
            let masked = format!("{}…", &token[..4]);
            assert_eq!(mask_tokens(&text(token)), text(&masked));
        }
        assert_eq!(mask_tokens(&format!("{join}\nnext")), "vtj_…\nnext");
    }

    #[test]
    fn names_that_only_resemble_a_token_are_kept() {
        for text in [
            "/etc/vigilmon/vta_eu-west-1_production_agent_token",
            "vtj_eu-west-1_production_join_token_of_the_agent",
            "govts_of_the_world_status_page_and_monitors",
            &plain("govta_"),
            "vta_… vtk_0123 vtü vt",
        ] {
            assert!(!contains_token(text), "{text}");
        }
    }
}
