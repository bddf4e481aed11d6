//! Extracts the visible text of an HTML error page, whose source usually begins with styles.

use html5gum::{DefaultEmitter, Token, Tokenizer};
use vigilmon_model::redact::SentSecrets;

/// Debug pages continue with variables and settings.
const CHARACTERS_MAX: usize = 300;
/// How many bytes of text are extracted. A long token that starts in the excerpt must fit, to be recognized.
const EXTRACTED_MAX: usize = 8 * 1024;
const INVISIBLE: [&str; 6] = ["script", "style", "svg", "template", "noscript", "iframe"];
/// Elements that do not separate words.
const INLINE: [&str; 14] = [
    "a", "b", "code", "em", "font", "i", "kbd", "mark", "samp", "small", "span", "strong", "u",
    "wbr",
];

/// The masked start of the page's text, unless it has none.
pub(crate) fn excerpt(html: &str, is_partial: bool, secrets: &SentSecrets) -> Option<String> {
    let text = visible_text(&secrets.mask_in_markup(html));
    let masked = secrets.excerpt(&text, is_partial || text.len() >= EXTRACTED_MAX);
    let start: String = masked.chars().take(CHARACTERS_MAX).collect();
    Some(start.trim_end().to_owned()).filter(|it| !it.is_empty())
}

fn visible_text(html: &str) -> String {
    let is_among = |names: &[&str], name: &[u8]| names.iter().any(|it| it.as_bytes() == name);
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let (mut text, mut invisible_depth) = (String::new(), 0_usize);
    for Ok(token) in Tokenizer::new_with_emitter(html, emitter) {
        match token {
            // Only in SVG does `/>` close an element.
            Token::StartTag(tag) if is_among(&INVISIBLE, &tag.name) => {
                invisible_depth +=
                    usize::from(!(tag.self_closing && tag.name.as_slice() == b"svg"));
            }
            Token::EndTag(tag) if is_among(&INVISIBLE, &tag.name) => {
                invisible_depth = invisible_depth.saturating_sub(1)
            }
            _ if invisible_depth > 0 => {}
            Token::StartTag(tag) if !is_among(&INLINE, &tag.name) => append(&mut text, " "),
            Token::EndTag(tag) if !is_among(&INLINE, &tag.name) => append(&mut text, " "),
            Token::String(string) => append(&mut text, &String::from_utf8_lossy(&string)),
            _ => {}
        }
        if text.len() >= EXTRACTED_MAX {
            break;
        }
    }
    text
}

/// Appends `more`, with each run of whitespace as one space.
fn append(text: &mut String, more: &str) {
    for character in more.chars() {
        if !character.is_whitespace() {
            text.push(character);
        } else if !text.is_empty() && !text.ends_with(' ') {
            text.push(' ');
        }
    }
}

#[cfg(test)]
mod tests {
    use url::Url;

    use super::*;

    /// It is also in `tests/fuzz/page-text/dict`.
    const TOKEN: &str = "vm7Qx2Lk9-Tr4Zp8Wn3_Hs6Jd1.Fy5Bc0Gv7Ma2Ue9Ri4Xo8Nw3";

    /// A credential in the query of a redirect, and the password of a connection string. Also in that file.
    const REDIRECT_TOKEN: &str = "FwoG/Zx9+Yd2Kq7Lr4Ts1Vb8Nm5Hc3Jp6Wa0Ue";
    const PASSWORD: &str = "password=Qz8Rt5Yk2Mw9Bn4Xc7Vd1Lf6";

    fn secrets() -> SentSecrets {
        let mut secrets = SentSecrets::default();
        secrets.add(TOKEN);
        let parameters = [("X-Amz-Security-Token", REDIRECT_TOKEN)];
        secrets.add_redirect(&Url::parse_with_params("https://s3.test/", parameters).unwrap());
        secrets
    }

    fn assert_limited_and_masked(html: &str) {
        let secrets = secrets();
        for is_partial in [false, true] {
            let text = excerpt(html, is_partial, &secrets).unwrap_or_default();
            assert!(text.chars().count() <= CHARACTERS_MAX);
            let source = secrets.excerpt(html, is_partial);
            for secret in [TOKEN, REDIRECT_TOKEN, PASSWORD] {
                assert!(
                    !text.contains(secret) && !source.contains(secret),
                    "{text}\n{source}"
                );
            }
        }
    }

    #[cfg(fuzz_target = "page-text")]
    libfuzzer_sys::fuzz_target!(|input: &str| assert_limited_and_masked(input));

    #[test]
    fn a_token_that_markup_splits_is_masked() {
        for (start, end) in [TOKEN, REDIRECT_TOKEN, PASSWORD].map(|it| it.split_at(12)) {
            for markup in ["<wbr>", "<!-- -->", "<style>p {}</style>"] {
                let html = format!("<p>{start}{markup}{end}").repeat(200);
                assert_limited_and_masked(&html);
                assert!(!excerpt(&html, false, &secrets()).unwrap().contains(end));
            }
        }
    }
}
