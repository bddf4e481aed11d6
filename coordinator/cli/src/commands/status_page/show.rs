//! Formats status pages as text and JSON.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use vigilmon_common::status_page::{EntryParts, Logo, LogoKind};
use vigilmon_proto::keys::STATUS_PAGE;
use vigilmon_proto::v1;

use super::{mailings, post};
use crate::format;

/// The maximum number of posts in text output.
const POSTS_SHOWN: usize = 10;

/// One line of `status-page list`.
pub(super) fn row(page: &v1::StatusPage) -> [String; 4] {
    let entries = page.monitors.iter().map(|it| EntryParts::of(it));
    let components =
        BTreeSet::from_iter(entries.map(|it| (it.group, it.public.unwrap_or(it.name))));
    [
        page.name.clone(),
        page.title.clone(),
        components.len().to_string(),
        page.url.clone(),
    ]
}

pub(super) fn access(page: &v1::StatusPage) -> &'static str {
    if page.password().is_empty() {
        "public"
    } else {
        "private (password protected)"
    }
}

/// The output of `status-page show`. Entries use the syntax of `--monitors`.
pub(super) fn lines(page: &v1::StatusPage) -> Vec<String> {
    let mut lines = format::wrapped(&format!("{}: ", page.name), &page.title);
    let mut add_field = |label: &str, value: &str| {
        lines.extend(format::wrapped_field(label, value));
    };
    add_field("URL", &page.url);
    add_field("Access", access(page));
    if page.monitors.is_empty() {
        add_field("Entries", "none");
    }
    for (index, entry) in page.monitors.iter().enumerate() {
        add_field(if index == 0 { "Entries" } else { "" }, entry);
    }
    if let Some(logo) = logo(page) {
        let kind = match logo.kind {
            LogoKind::Png => "PNG",
            LogoKind::Svg => "SVG",
        };
        add_field("Logo", &format!("{kind}, {} bytes", logo.bytes.len()));
    }
    if !page.accent.is_empty() {
        add_field("Accent color", &page.accent);
    }
    if !page.website().is_empty() {
        add_field("Website", page.website());
    }
    for (index, line) in page.footer().lines().enumerate() {
        add_field(if index == 0 { "Footer" } else { "" }, line);
    }
    if page.response_times() {
        add_field("Response time", "shown");
    }
    add_field("Language", &setting(page, "language"));
    if !page.host.is_empty() {
        add_field("Custom domain", &page.host);
    }
    add_field(
        "Subscriptions",
        if page.subscriptions() { "on" } else { "off" },
    );
    if page.subscriptions() {
        add_field("Notify after", &setting(page, "notify_after"));
    }
    let mut listed = BTreeSet::new();
    for post in page.posts.iter().filter(|post| post.notice_open) {
        let label = if listed.is_empty() {
            "Open notices"
        } else {
            ""
        };
        if listed.insert(&post.title) {
            let title = Some(post.title.as_str()).filter(|title| !title.is_empty());
            add_field(label, title.unwrap_or("(no title)"));
        }
    }
    lines.extend(page.mailings.iter().flat_map(mailings::lines));
    if page.posts.is_empty() {
        lines.extend(format::wrapped_field("Posts", "none"));
        return lines;
    }
    lines.push("  Posts".to_owned());
    lines.extend(page.posts.iter().take(POSTS_SHOWN).flat_map(post::lines));
    if page.posts.len() > POSTS_SHOWN {
        lines.push("    older posts not shown; use -o json to list more".to_owned());
    }
    lines
}

/// Omits the posts.
pub(super) fn to_json(page: &v1::StatusPage) -> Value {
    let logo = logo(page);
    json!({
        "id": page.id,
        "name": page.name,
        "title": page.title,
        "url": page.url,
        "entries": page.monitors.iter().map(|text| entry(text)).collect::<Value>(),
        "logo": logo.map(|logo| json!({
            "media_type": logo.kind.media_type(),
            "bytes": logo.bytes.len(),
        })),
        "accent": format::text(&page.accent),
        "website": format::text(page.website()),
        "footer": format::text(page.footer()),
        "response_times": page.response_times(),
        "language": setting(page, "language"),
        "host": format::text(&page.host),
        "password_protected": !page.password().is_empty(),
        "subscriptions": page.subscriptions(),
        "notify_after_seconds": format::seconds(format::span(page.notify_after.as_ref())),
        "created_at": format::time_json(page.create_time.as_ref()),
        "etag": page.etag,
    })
}

fn entry(text: &str) -> Value {
    let EntryParts {
        group,
        name,
        public,
    } = EntryParts::of(text);
    json!({ "group": group, "name": public.unwrap_or(name), "monitor": name })
}

fn logo(page: &v1::StatusPage) -> Option<Logo> {
    Logo::parse(&page.logo).ok()
}

/// A setting as its flag accepts it.
fn setting(page: &v1::StatusPage, name: &str) -> String {
    let key = STATUS_PAGE.key(name);
    key.map_or_default(|key| key.texts(page).concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_is_readable_at_80_columns_and_shows_its_newest_posts() {
        let post = |number| v1::StatusPagePost {
            number,
            status: v1::PostStatus::Identified.into(),
            text: "A cause that takes many words. ".repeat(5) + "\n\nThe end.",
            ..Default::default()
        };
        let page = v1::StatusPage {
            name: "acme".to_owned(),
            title: "Everything that Acme runs ".repeat(4),
            monitors: vec!["Core/api=Public API".to_owned(), "shop".to_owned()],
            posts: (1..=12).rev().map(post).collect(),
            ..Default::default()
        };
        let lines = lines(&page);
        let is_wide = |line: &&String| line.chars().count() > format::COLUMNS;
        assert_eq!(lines.iter().find(is_wide), None);
        let has = |text: &str| lines.iter().any(|line| line == text);
        assert!(
            has("  Entries       Core/api=Public API") && has("                shop"),
            "{lines:#?}"
        );
        assert!(has("      3  -  identified") && !has("      2  -  identified"));
        assert_eq!(
            lines.last().unwrap(),
            "    older posts not shown; use -o json to list more"
        );
    }

    #[test]
    fn an_entry_is_split_into_group_name_and_monitor() {
        let of = |group, name, monitor| json!({ "group": group, "name": name, "monitor": monitor });
        assert_eq!(entry("api"), of(None::<&str>, "api", "api"));
        assert_eq!(entry("Core/api"), of(Some("Core"), "api", "api"));
        assert_eq!(
            entry("Core/api=Public API"),
            of(Some("Core"), "Public API", "api")
        );
    }
}
