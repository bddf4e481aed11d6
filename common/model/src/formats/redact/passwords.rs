//! Finds the passwords of URLs and connection strings in a response, such as an error message.

use std::ops::Range;

/// How much of a URL is searched, in bytes.
const URL_MAX: usize = 2048;
/// Limits the bytes searched in all URLs, because nested ones overlap. Any further text is masked.
const SEARCHED_MAX: usize = 256 * URL_MAX;
/// Some JSON and HTML encoders escape slashes.
const SEPARATORS: [&str; 3] = ["://", r":\/\/", ":&#x2F;&#x2F;"];
const PARAMETER: &[u8] = b"password";
/// The last is a quote within a JSON string.
const QUOTES: [&str; 3] = ["'", "\"", "\\\""];

/// The passwords that start before `limit`. If the text `is_partial`, it may end within one.
pub(super) fn find(text: &str, limit: usize, is_partial: bool) -> Vec<Range<usize>> {
    let mut found = in_urls(text, limit, is_partial);
    found.extend(in_parameters(text, limit));
    found
}

fn in_urls(text: &str, limit: usize, is_partial: bool) -> Vec<Range<usize>> {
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

/// The values of `password=`, in a query or a connection string. A quoted value ends at its quote.
fn in_parameters(text: &str, limit: usize) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for (at, _) in text[..limit].match_indices('=') {
        let name = text.as_bytes()[..at].last_chunk::<{ PARAMETER.len() }>();
        // Skipping nested ones keeps the search linear.
        let is_nested = found.last().is_some_and(|it| at < it.end);
        if is_nested || !name.is_some_and(|it| it.eq_ignore_ascii_case(PARAMETER)) {
            continue;
        }
        let value = &text[at + 1..];
        let quote = QUOTES.into_iter().find(|it| value.starts_with(it));
        let rest = &value[quote.map_or(0, str::len)..];
        // A quote that a delimiter follows closes the text around an empty value.
        let quote = quote.filter(|_| !rest.starts_with([',', '}', ']', '>', ' ']));
        let (value, length) = match quote {
            Some(quote) => (rest, rest.find(quote)),
            None => (
                value,
                value.find(|it: char| it.is_whitespace() || ";&\"<>".contains(it)),
            ),
        };
        let start = text.len() - value.len();
        found.extend((start < limit).then_some(start..start + length.unwrap_or(value.len())));
    }
    found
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
        ] {
            assert_eq!(
                SentSecrets::default().mask(&template.replace('…', "p; a&ß")),
                template
            );
        }
        for text in [
            r#"{"dsn":"password=","a":"b"}"#,
            "password= a",
            "password=''",
        ] {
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
