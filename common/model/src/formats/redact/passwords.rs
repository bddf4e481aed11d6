//! Finds the passwords of URLs and connection strings in a response, such as an error message.

use std::ops::Range;

/// How much of a URL is searched, in bytes.
const URL_MAX: usize = 2048;
/// Limits the bytes searched in all URLs, because nested ones overlap. Any further text is masked.
const SEARCHED_MAX: usize = 256 * URL_MAX;
/// Some JSON and HTML encoders escape slashes.
const SEPARATORS: [&str; 3] = ["://", r":\/\/", ":&#x2F;&#x2F;"];
const PARAMETERS: [&[u8]; 3] = [b"password", b"passwd", b"pwd"];
/// Including their escaped forms in JSON and HTML.
const QUOTES: [&str; 8] = [
    "'", "\"", "\\\"", "&quot;", "&#34;", "&apos;", "&#39;", "&#x27;",
];

/// The passwords that start before `limit`. If the text `is_partial`, it may end within one.
pub(super) fn find(text: &str, limit: usize, is_partial: bool) -> Vec<Range<usize>> {
    let mut found = in_urls(text, limit, is_partial);
    found.extend(in_parameters(text, limit));
    found
}

pub(super) fn in_urls(text: &str, limit: usize, is_partial: bool) -> Vec<Range<usize>> {
    let (mut found, mut searched) = (Vec::new(), 0);
    for (at, _) in text[..limit].match_indices(':') {
        let Some(separator) = SEPARATORS.iter().find(|it| text[at..].starts_with(**it)) else {
            continue;
        };
        if searched > SEARCHED_MAX {
            found.push(at..limit);
            break;
        }
        let start = at + separator.len();
        let rest = &text[start..text.floor_char_boundary(start + URL_MAX)];
        let url = rest
            .split(|it: char| it.is_whitespace() || matches!(it, '"' | '<' | '>'))
            .next()
            .unwrap_or_default();
        searched += url.len();
        let is_cut = url.len() == rest.len() && (is_partial || start + rest.len() < text.len());
        let is_web = ["http", "https"].iter().any(|it| text[..at].ends_with(it));
        found.extend(
            in_user_info(url, is_cut, is_web)
                .map(|it| start + it.start..start + it.end)
                .filter(|it| it.start < limit),
        );
    }
    found
}

/// Error messages repeat malformed URLs too, so a password may contain `@`, `/`, `?` and `#`.
fn in_user_info(url: &str, is_cut: bool, is_web: bool) -> Option<Range<usize>> {
    let (user, rest) = url.split_once(':')?;
    let after_digits = rest.trim_start_matches(|it: char| it.is_ascii_digit());
    let is_port = after_digits.len() < rest.len() && after_digits.starts_with(['/', '\\', '?']);
    // An `@` is common only in a query, or in the path of a web page.
    let precedes_host = !is_web && rest.split('?').next()?.contains('@');
    if (is_port && !precedes_host) || user.contains(['/', '?', '#', '[']) {
        return None;
    }
    let length = rest.rfind('@').or(is_cut.then_some(rest.len()))?;
    Some(user.len() + 1..user.len() + 1 + length)
}

/// The values of `password=` and its short forms, in a query or a connection string.
fn in_parameters(text: &str, limit: usize) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for (at, _) in text[..limit].match_indices('=') {
        let before = &text.as_bytes()[..at];
        let is_name =
            |name: &[u8]| before[at.saturating_sub(name.len())..].eq_ignore_ascii_case(name);
        // Skipping nested ones keeps the search linear.
        let is_nested = found.last().is_some_and(|it| at < it.end);
        if is_nested || !PARAMETERS.into_iter().any(is_name) {
            continue;
        }
        let rest = &text[at + 1..];
        let quote = QUOTES.into_iter().find(|it| rest.starts_with(it));
        let start = at + 1 + quote.map_or(0, str::len);
        let value = &text[start..];
        let length = match quote {
            Some(quote) => closing_quote(value, quote),
            None => value.find(|it: char| it.is_whitespace() || ";&\"<>".contains(it)),
        };
        found.extend((start < limit).then_some(start..start + length.unwrap_or(value.len())));
    }
    found
}

/// The first quote that is neither doubled nor escaped, or the end of the line.
fn closing_quote(value: &str, quote: &str) -> Option<usize> {
    let mut at = 0;
    loop {
        let rest = &value[at..];
        let escape = [quote, "\\"].into_iter().find(|it| {
            rest.strip_prefix(it)
                .is_some_and(|after| after.starts_with(quote))
        });
        at += match escape {
            Some(escape) => escape.len() + quote.len(),
            None if rest.starts_with(quote) || rest.starts_with('\n') => return Some(at),
            None => rest.chars().next()?.len_utf8(),
        };
    }
}

#[cfg(test)]
mod tests {
    use crate::redact::SentSecrets;
    use crate::result::EXCERPT_MAX;

    #[test]
    fn only_the_password_of_a_url_is_masked() {
        for template in [
            "cannot reach postgres://app:…@db:5432/shop, mail ops@example.com",
            "redis://:…@cache and amqp://user@host:…@[::1]:5672",
            r#"{"dsn":"mysql:\/\/app:…@db\/shop","to":"a@b"}"#,
            "jdbc:postgresql://db:5432/shop?user=app&Password=…&sslpassword=…&ssl=true",
            "Uid=app;Pwd=…;Database=shop or passwd=… db=shop",
            "redis:&#x2F;&#x2F;app:…@cache",
            "https://example.com/?next=ftp://a:…@files",
            "http://host:8080/@ana https://host/a:b@c http://[::1]:80/@a git://git@host:22/x",
        ] {
            for password in ["hunter2", "p@ss/w:ö#rd", "1234", "7/xYz"] {
                assert_eq!(
                    SentSecrets::default().mask(&template.replace('…', password)),
                    template
                );
            }
        }
    }

    #[test]
    fn a_quoted_password_is_masked_up_to_its_quote() {
        for template in [
            "password='…' a",
            r#"Password="…";a"#,
            r#"{"e":"password=\"…\" a"}"#,
            "password='…",
            "password='…\nnext line",
            "<p>Password=&quot;…&quot;;a</p>",
            "password=&#39;…&#39; a",
        ] {
            for password in ["p; a&ß", ",x9k", "> a"] {
                let text = template.replace('…', password);
                assert_eq!(SentSecrets::default().mask(&text), template);
            }
        }
        for text in ["password='a''b' c", r"password='a\'b' c"] {
            assert_eq!(SentSecrets::default().mask(text), "password='…' c");
        }
        for text in ["password= a", "password=''"] {
            assert_eq!(SentSecrets::default().mask(text), text);
        }
    }

    #[test]
    fn text_after_too_many_nested_urls_is_masked() {
        let masked = SentSecrets::default().mask(&"://a/".repeat(10_000));
        assert!(masked.len() < 2_000 && masked.ends_with('…'));
    }

    #[test]
    fn a_password_that_is_cut_off_is_masked() {
        let text = ".".repeat(EXCERPT_MAX - 16) + "redis://a:hunter2-hunter2@cache";
        for (end, is_partial) in [(text.len(), false), (EXCERPT_MAX, true)] {
            assert!(
                SentSecrets::default()
                    .excerpt(&text[..end], is_partial)
                    .ends_with("redis://a:…")
            );
        }
    }
}
