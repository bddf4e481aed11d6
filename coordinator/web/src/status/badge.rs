//! Renders embeddable SVG badges for the entries of a status page.

use askama::Template;
use unicode_width::UnicodeWidthStr;
use vigilmon_api::texts::Texts;
use vigilmon_common::uptime::Percent;

use super::document::Document;
use super::page::color;
use super::view::Entry;

/// The padding on each side of a text, in pixels.
const MARGIN: usize = 6;
/// The width of a character column, in tenths of a pixel. The SVG stretches its text to fit.
const COLUMN: usize = 68;

#[derive(Template)]
#[template(path = "status/badge.svg", escape = "html")]
struct Badge<'a> {
    label: &'a str,
    status_text: &'a str,
    color: &'static str,
    left: usize,
    right: usize,
    width: usize,
}

/// A badge with the entry's status, or with `uptime` if that is set.
pub(super) fn badge(
    entry: &Entry,
    texts: &'static Texts,
    uptime: Option<Option<Percent>>,
) -> Option<Document> {
    let status_text = match uptime {
        Some(Some(share)) => texts.percent(share),
        Some(None) => texts.no_data.clone(),
        None => entry.status_text(texts).to_owned(),
    };
    let width = |text: &str| (text.width() * COLUMN).div_ceil(10) + 2 * MARGIN;
    let (left, right) = (width(&entry.label), width(&status_text));
    let badge = Badge {
        label: &entry.label,
        status_text: &status_text,
        color: color(entry.status.status.status),
        left,
        right,
        width: left + right,
    };
    Some(Document::xml("image/svg+xml", &badge.render().ok()?))
}
