//! The feed of a page, and what it says to machines.

use std::collections::HashSet;

use askama::Template;
use serde::Serialize;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::Post;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Percent, Span};

use super::document::Document;
use super::page::utc;
use super::texts::Texts;
use super::view::{Entry, View};
use crate::api::access::status_page::PublicPage;
use crate::token;

/// Most entries of a feed.
const ITEMS_MAX: usize = 100;
/// Characters of a post that are repeated in the title of its entry.
const TITLE_MAX: usize = 200;

#[derive(Template)]
#[template(path = "status/feed.xml", escape = "html")]
struct Feed<'a> {
    lang: &'static str,
    id: String,
    url: &'a str,
    own: String,
    title: &'a str,
    updated: String,
    items: Vec<Item>,
}

/// One update. Its content is not revised by later updates, because many readers only show new IDs.
struct Item {
    at: Time,
    id: String,
    title: String,
    text: String,
}

/// Posts and the start and end of each outage, newest first.
pub(super) fn feed(one: &PublicPage, view: &View, url: &str) -> Option<Document> {
    let page = &one.page;
    let texts = Texts::of(page.language);
    let posts = one.posts.iter().map(|post| of_post(post, texts, page.id));
    // A monitor that is listed twice would otherwise produce duplicate IDs.
    let mut seen = HashSet::new();
    let outages = view
        .entries
        .iter()
        .filter(|entry| seen.insert(entry.watched))
        .flat_map(|entry| of_entry(entry, texts, page.id));
    let mut items: Vec<Item> = outages.chain(posts).collect();
    // The sort is stable, so the later of two updates in the same millisecond comes first.
    items.sort_by_key(|item| item.at);
    items.reverse();
    items.truncate(ITEMS_MAX);
    let newest = items.first().map_or(page.created_at, |item| item.at);
    let feed = Feed {
        lang: page.language.as_str(),
        id: format!("urn:uuid:{}", page.id),
        url,
        own: below(url, "feed.atom"),
        title: &page.title,
        updated: newest.to_rfc3339(),
        items,
    };
    let kind = "application/atom+xml; charset=utf-8";
    Some(Document::xml(kind, &feed.render().ok()?))
}

/// The same whatever the page is called and at whichever host: readers know by it what they have seen.
fn id(page: StatusPageId, what: &str) -> String {
    let digest = token::digest(&format!("{page} {what}"));
    let half = std::array::from_fn(|place| digest[place]);
    format!("urn:uuid:{}", StatusPageId::from_digest(half))
}

/// What belongs to a page, below its URL.
fn below(url: &str, path: &str) -> String {
    format!("{}/{path}", url.trim_end_matches('/'))
}

fn of_post(post: &Post, texts: &Texts, page: StatusPageId) -> Item {
    let mut first = post.text.lines().next().unwrap_or_default().to_owned();
    if let Some((end, _)) = first.char_indices().nth(TITLE_MAX) {
        first.replace_range(end.., "…");
    }
    Item {
        at: post.at,
        id: id(page, &format!("post {}", post.number)),
        title: format!("{}: {first}", texts.post(post.status)),
        text: post.text.clone(),
    }
}

/// The most recent outage updates of an entry, oldest first. Their IDs contain no name, so they survive
/// renames.
fn of_entry(entry: &Entry, texts: &Texts, page: StatusPageId) -> Vec<Item> {
    let periods = &entry.daily.periods;
    let mut items = Vec::new();
    for period in &periods[periods.len().saturating_sub(ITEMS_MAX)..] {
        let item = |event: &str, at, (title, text)| Item {
            at,
            id: id(
                page,
                &format!("outage {} {} {event}", period.incident, period.number),
            ),
            title,
            text,
        };
        let from = period.from;
        items.push(item(
            "start",
            from,
            texts.outage_started(&entry.label, &utc(from)),
        ));
        if let Some(to) = period.to {
            let length = Span { from, to }.length();
            items.push(item(
                "end",
                to,
                texts.outage_ended(&entry.label, &utc(to), length),
            ));
        }
    }
    items
}

#[derive(Serialize)]
struct Summary<'a> {
    title: &'a str,
    status: &'static str,
    entries: Vec<EntryOf<'a>>,
    posts: Vec<PostOf<'a>>,
}

#[derive(Serialize)]
struct EntryOf<'a> {
    name: &'a str,
    group: &'a str,
    status: &'static str,
    since: Time,
    uptime_percent: Option<f64>,
    coverage_percent: Option<f64>,
}

#[derive(Serialize)]
struct PostOf<'a> {
    at: Time,
    status: &'static str,
    text: &'a str,
}

/// The page as JSON.
pub(super) fn summary(one: &PublicPage, view: &View) -> Option<Document> {
    let summary = Summary {
        title: &one.page.title,
        status: view.status.as_str(),
        entries: view.entries.iter().map(EntryOf::from).collect(),
        posts: one.posts.iter().rev().map(PostOf::from).collect(),
    };
    let text = serde_json::to_string(&summary).ok()?;
    Some(Document::new("application/json", text))
}

impl<'a> From<&'a Entry> for EntryOf<'a> {
    fn from(entry: &'a Entry) -> Self {
        let whole = &entry.daily.whole;
        Self {
            name: &entry.name,
            group: &entry.group,
            status: entry.standing.status.as_str(),
            since: entry.standing.since,
            uptime_percent: whole.uptime().map(Percent::as_f64),
            coverage_percent: whole.coverage().map(Percent::as_f64),
        }
    }
}

impl<'a> From<&'a Post> for PostOf<'a> {
    fn from(post: &'a Post) -> Self {
        Self {
            at: post.at,
            status: post.status.as_str(),
            text: &post.text,
        }
    }
}
