//! Job output: the part of a ping's body that is stored, and the part that notifications quote.

use super::ping::without_hidden;
use super::{BODY_KEPT_MAX, MESSAGE_MAX, failure_message};

/// How much of the beginning of an oversized body is stored, in bytes. The rest of the limit is used
/// for its end, where errors usually are.
const HEAD_KEPT: usize = 2_000;
/// Separates the lines of an excerpt.
const LINE_BREAK: &str = " | ";
/// In a URL, a secret follows each of these.
const PING_PATHS: [&str; 5] = [
    "/ping/",
    "/p/",
    "/api/push/",
    "/api/heartbeat/",
    "/api/heartbeats/",
];
/// A slash as it is written in text, in a form and in JSON.
const SLASHES: [&str; 4] = ["/", "%2F", "%2f", "\\/"];
/// Ends the line that replaces the middle of an oversized body.
const OMITTED: &str = " bytes omitted ...]\n";

/// The bytes to store for a body of `size` bytes: all of them, or its beginning, a line that marks
/// the omission, and its end. `held` is the body, or at least [`BODY_KEPT_MAX`] bytes from each end.
#[must_use]
pub fn stored_output(held: &[u8], size: u64) -> Vec<u8> {
    if held.len() <= BODY_KEPT_MAX {
        return held.to_vec();
    }
    let marker = |kept: usize| {
        let omitted = size.saturating_sub(u64::try_from(kept).unwrap_or(u64::MAX));
        format!("\n[... {omitted}{OMITTED}")
    };
    let head = &held[..next_character(held, HEAD_KEPT)];
    // The marker's length depends on the number in it, so the tail shrinks until everything fits.
    let mut tail = &held[held.len() - (BODY_KEPT_MAX - head.len())..];
    loop {
        let kept = head.len() + tail.len();
        let marker = marker(kept);
        if kept + marker.len() <= BODY_KEPT_MAX {
            return [head, marker.as_bytes(), tail].concat();
        }
        tail = &tail[next_character(tail, 1)..];
    }
}

/// The first position from `at` that is not inside a UTF-8 character.
fn next_character(bytes: &[u8], at: usize) -> usize {
    let is_continuation = |byte: &&u8| (0x80..0xc0).contains(*byte);
    at + bytes[at..]
        .iter()
        .take(3)
        .take_while(is_continuation)
        .count()
}

/// The last lines of a job's output as a failure message. `None` for blank output.
#[must_use]
pub fn output_excerpt(output: &[u8]) -> Option<Box<str>> {
    with_last_lines(output, |lines| {
        let mut lines = lines.filter_map(|line| {
            let line = line.trim();
            match line.char_indices().nth_back(MESSAGE_MAX - 1) {
                Some((at, first)) if at > 0 => {
                    failure_message(&format!("…{}", &line[at + first.len_utf8()..]))
                }
                _ => failure_message(line),
            }
        });
        let mut excerpt = String::from(lines.next()?);
        for line in lines {
            let longer = format!("{line}{LINE_BREAK}{excerpt}");
            // Two characters are reserved for the ellipsis.
            if longer.chars().count() > MESSAGE_MAX - 2 {
                if !excerpt.starts_with('…') && excerpt.chars().count() <= MESSAGE_MAX - 2 {
                    excerpt.insert_str(0, "… ");
                }
                break;
            }
            excerpt = longer;
        }
        Some(excerpt.into())
    })
}

/// The beginning of the last line that [`output_excerpt`] quotes.
#[must_use]
pub fn last_output_line(output: &[u8]) -> Option<Box<str>> {
    with_last_lines(output, |mut lines| {
        Iterator::find_map(&mut lines, |it| failure_message(&it))
    })
}

/// Passes the lines of a text to `select`, last first, without color codes, progress updates and ping URLs.
fn with_last_lines(
    output: &[u8],
    select: impl FnOnce(&mut dyn Iterator<Item = String>) -> Option<Box<str>>,
) -> Option<Box<str>> {
    let end = &output[output.len().saturating_sub(BODY_KEPT_MAX)..];
    let text = String::from_utf8_lossy(end);
    // `curl -F` wraps the log in boundaries and part headers.
    let first = output
        .split(|byte| *byte == b'\r')
        .next()
        .unwrap_or_default();
    let is_multipart = output[first.len()..].starts_with(b"\r\nContent-Disposition:");
    let framing = [first, b"Content-Disposition:", b"Content-Type:"];
    let is_framing = |line: &str| {
        is_multipart
            && framing
                .iter()
                .any(|start| line.as_bytes().starts_with(start))
    };
    let mut lines = text
        .rsplit(['\n', '\r'])
        .filter(|line| !is_framing(line))
        .map(|line| without_ping_urls(&visible_text(line)));
    select(&mut lines)
}

/// Replaces a ping's own token or key with `…`, ignoring case and the NULs of UTF-16 without a BOM.
#[must_use]
pub fn without_ping_secret(output: &[u8], secret: &str) -> Vec<u8> {
    let after_secret = |text| {
        secret.bytes().try_fold(text, |rest: &[u8], byte| {
            let (first, rest) = rest.split_first()?;
            first
                .eq_ignore_ascii_case(&byte)
                .then(|| rest.trim_prefix(b"\0"))
        })
    };
    let (mut masked, mut rest) = (Vec::with_capacity(output.len()), output);
    while let Some((first, tail)) = rest.split_first() {
        rest = match after_secret(rest).filter(|_| !secret.is_empty()) {
            Some(after) => {
                masked.extend("…".as_bytes());
                after
            }
            None => {
                masked.push(*first);
                tail
            }
        };
    }
    masked
}

/// A stored body for someone who must not see ping URLs. Only the lines with one are changed, and
/// the word after an omission, which can be the end of one.
#[must_use]
pub fn redacted_output(output: &[u8]) -> Vec<u8> {
    let mut redacted = Vec::with_capacity(output.len());
    let mut is_cut = false;
    for line in output.split_inclusive(|byte| matches!(byte, b'\n' | b'\r')) {
        let (content, end) = line.split_at(line.trim_ascii_end().len());
        let visible = visible_text(&String::from_utf8_lossy(content));
        let safe = match std::mem::replace(&mut is_cut, line.ends_with(OMITTED.as_bytes())) {
            true => format!("…{}", visible.trim_start_matches(|c| c != ' ')),
            false => visible.clone(),
        };
        match without_ping_urls(&safe) {
            same if same == visible => redacted.extend(line),
            changed => redacted.extend(changed.as_bytes().iter().chain(end)),
        }
    }
    redacted
}

/// Removes what would prevent the redaction. UTF-16 without a BOM has NULs within its color codes.
fn visible_text(line: &str) -> String {
    without_hidden(&without_colors(&line.replace('\0', "")))
}

/// Removes ANSI control sequences, such as `ESC[31m`.
fn without_colors(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| {
        let end = part.find(|c| ('@'..='~').contains(&c));
        end.map_or("", |end| &part[end + 1..])
    });
    std::iter::once(first).chain(rest).collect()
}

/// Redacts ping URLs, which `set -x` and `curl -v` write to a log.
pub(super) fn without_ping_urls(line: &str) -> String {
    let redacted = |word: &str| {
        let slashes = SLASHES.iter().filter(|slash| word.contains(**slash));
        let paths = slashes.flat_map(|slash| PING_PATHS.map(|path| path.replace('/', slash)));
        let secret = paths
            .filter_map(|path| Some(word.find(&path)? + path.len()))
            .min();
        secret.map_or_else(|| word.to_owned(), |at| format!("{}…", &word[..at]))
    };
    line.split(' ').map(redacted).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_and_truncated_ping_urls_are_redacted() {
        for (stored, shown) in [
            ("msg=x%2Fping%2FSECRET", "msg=x%2Fping%2F…"),
            (r"x\/api\/push\/SECRET ok", r"x\/api\/push\/… ok"),
            ("x/p/SECRET,x/ping/SECRET", "x/p/…"),
            (
                "[... 9 bytes omitted ...]\nng/SECRET ok\nend",
                "[... 9 bytes omitted ...]\n… ok\nend",
            ),
            ("\u{1b}[31mno\0 URL \r\n", "\u{1b}[31mno\0 URL \r\n"),
        ] {
            assert_eq!(redacted_output(stored.as_bytes()), shown.as_bytes());
        }
    }

    #[test]
    fn oversized_output_keeps_both_ends_and_counts_the_rest() {
        for filler in ["x", "é", "語", "🙂"] {
            for size in (9_980..10_120).chain([19_970, 109_970, 3_000_000]) {
                let body = format!("first\n{}\nERROR", filler.repeat(size / filler.len()));
                let stored = stored_output(body.as_bytes(), body.len() as u64);
                assert!(stored.len() <= BODY_KEPT_MAX, "{size}");
                let stored = String::from_utf8(stored).expect("no character is split");
                if body.len() <= BODY_KEPT_MAX {
                    assert_eq!(stored, body);
                    continue;
                }
                let (head, rest) = stored.split_once("\n[... ").unwrap();
                let (omitted, tail) = rest.split_once(" bytes omitted ...]\n").unwrap();
                assert!(body.starts_with(head) && body.ends_with(tail) && tail.len() > 7_900);
                let omitted: usize = omitted.parse().unwrap();
                assert_eq!(head.len() + omitted + tail.len(), body.len());
            }
        }
    }

    #[test]
    fn an_excerpt_is_the_last_lines_as_plain_text() {
        let excerpt = |output: &str| output_excerpt(output.as_bytes()).map(String::from);
        assert_eq!(excerpt("disk full\n\n").unwrap(), "disk full");
        assert_eq!(
            excerpt("10%\r\n\u{1b}[1;31mERROR\u{1b}[0m: no space\r\n").unwrap(),
            "10% | ERROR: no space"
        );
        let log = format!("{}no space\n", "copied a file\n".repeat(5_000));
        let long = excerpt(&log).unwrap();
        assert!(
            long.starts_with("… copied") && long.ends_with("file | no space"),
            "{long}"
        );
        assert!(long.chars().count() <= MESSAGE_MAX);
        assert_eq!(
            excerpt("+ curl https://example.org/ping/s3cret/start -m 10").unwrap(),
            "+ curl https://example.org/ping/… -m 10"
        );
        for path in ["api/heartbeat", "api/heartbeats", "api/push", "ping/s", "p"] {
            let shown = excerpt(&format!("GET /{path}/s3cret/backup")).unwrap();
            assert!(!shown.contains("s3cret"), "{shown}");
        }
        let line = excerpt(&format!("first\n{}no space", "é".repeat(300))).unwrap();
        assert!(
            line.starts_with("…é") && line.ends_with("éno space"),
            "{line}"
        );
        assert_eq!(line.chars().count(), MESSAGE_MAX);
        let form = "--b\r\nContent-Disposition: form-data; name=\"log\"\r\nContent-Type: text/plain\r\n\r\nno space\r\n--b--\r\n";
        assert_eq!(excerpt(form).unwrap(), "no space");
        assert_eq!(excerpt(" \n\0"), None);
    }

    #[test]
    fn hidden_characters_do_not_hide_a_ping_url_from_redaction() {
        let line = "curl /ping/s3cret \u{1b}[31mfailed\r\n";
        let utf16 = line.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for output in [utf16, line.replace("pi", "p\u{200b}i\u{7}").into_bytes()] {
            for quote in [output_excerpt, last_output_line] {
                assert_eq!(quote(&output).as_deref(), Some("curl /ping/… failed"));
            }
        }
    }
}
