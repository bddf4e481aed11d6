//! The maintenance windows on a status page.

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_api::markdown::Markdown;
use vigilmon_api::texts::{Texts, minute, utc};
use vigilmon_common::maintenance::PublicWindow;

use super::view::View;

/// A window with all of its listed occurrences.
#[derive(Template)]
#[template(path = "status/maintenance.html")]
pub(super) struct Announcement {
    heading: &'static str,
    text: Markdown,
    affected: String,
    next: Period,
    later: Vec<Period>,
    later_heading: String,
}

/// Its template escapes the text of users.
impl HtmlSafe for Announcement {}

#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<time datetime="{{ from }}">{{ from_text }}</time> – <time datetime="{{ to }}">{{ to_text }}</time>"#
)]
struct Period {
    from: String,
    from_text: String,
    to: String,
    to_text: String,
}

impl HtmlSafe for Period {}

impl Period {
    fn of(window: &PublicWindow) -> Self {
        Self {
            from: minute(window.starts_at),
            from_text: utc(window.starts_at),
            to: minute(window.ends_at),
            to_text: utc(window.ends_at),
        }
    }
}

/// One announcement for each window, in the order of their next occurrences.
pub(super) fn announcements(view: &View, texts: &'static Texts) -> Vec<Announcement> {
    let mut groups: Vec<(&PublicWindow, Vec<Period>)> = Vec::new();
    for window in &view.windows {
        let mut all = groups.iter_mut();
        match all.find(|(next, _)| next.key.window == window.key.window) {
            Some((_, later)) => later.push(Period::of(window)),
            None => groups.push((window, Vec::new())),
        }
    }
    let announcement = |(next, later): (&PublicWindow, Vec<Period>)| Announcement {
        heading: match next.starts_at <= view.now {
            true => &texts.maintenance_in_progress,
            false => &texts.maintenance_planned,
        },
        text: Markdown::plain(texts.announcement(next)),
        affected: texts.affected(&next.affected),
        next: Period::of(next),
        later_heading: texts.more_dates(later.len()),
        later,
    };
    groups.into_iter().map(announcement).collect()
}
