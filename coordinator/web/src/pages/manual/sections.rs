//! Splits a rendered page at its headings. This is not a general HTML parser: it relies on the
//! output of `build.rs`, which has no raw HTML and an `id` on every heading.

/// A heading and the content up to the next heading of any level.
pub(super) struct Section<'a> {
    pub(super) level: u8,
    pub(super) anchor: &'a str,
    /// Plain text.
    pub(super) heading: String,
    pub(super) html: &'a str,
}

pub(super) fn split(html: &str) -> impl Iterator<Item = Section<'_>> {
    let mut rest = &html[next_heading(html)..];
    std::iter::from_fn(move || {
        let (level, tail) = rest.strip_prefix("<h")?.split_once(" id=\"")?;
        let (anchor, tail) = tail.split_once("\">")?;
        let (heading, tail) = tail.split_once("</h")?;
        let (_, tail) = tail.split_once('>')?;
        let (html, next) = tail.split_at(next_heading(tail));
        rest = next;
        Some(Section {
            level: level.parse().ok()?,
            anchor,
            heading: plain_text(heading),
            html,
        })
    })
}

/// The offset of the first heading, or the length if there is none.
fn next_heading(html: &str) -> usize {
    let mut tags = html.match_indices("<h").map(|(at, _)| at);
    let heading = tags.find(|at| html[at + 2..].starts_with(|c: char| c.is_ascii_digit()));
    heading.unwrap_or(html.len())
}

pub(super) fn plain_text(html: &str) -> String {
    let mut text = String::with_capacity(html.len());
    for part in html.split('<') {
        let (tag, content) = part.split_once('>').unwrap_or(("", part));
        // Cells are the only blocks that no line break separates.
        if matches!(tag, "/td" | "/th") {
            text.push(' ');
        }
        text.push_str(content);
    }
    text.trim()
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&amp;", "&")
}
