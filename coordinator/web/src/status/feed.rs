//! Renders the Atom feed and the JSON summary of a status page.

use std::collections::HashSet;
use std::time::Duration;

use askama::Template;
use serde::Serialize;
use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_api::markdown::Markdown;
use vigilmon_api::texts::{Texts, utc};
use vigilmon_api::token;
use vigilmon_common::id::{MonitorId, StatusPageId};
use vigilmon_common::maintenance::PublicWindow;
use vigilmon_common::status_page::notice::{Impact, LISTED_MAX, Notice, PageDetails};
use vigilmon_common::status_page::{Post, StatusPage};
use vigilmon_common::text::truncate_after;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{CombinedPeriod, OutagePeriod, Percent, Span};

use super::document::Document;
use super::view::{Entry, View};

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
    /// Later than `at` if a post was corrected.
    updated: Time,
    id: String,
    title: String,
    /// The Atom type of `text`: `text` or `html`.
    content_type: &'static str,
    text: String,
    /// The URL of a post's notice. Other updates link to the page.
    link: Option<String>,
}

/// Posts, the start and end of each outage, and the announcement and end of each maintenance window,
/// newest first.
pub(super) fn feed(public: &PublicPage, view: &View, url: &str) -> Option<Document> {
    let page = &public.page;
    let texts = Texts::of(page.language);
    // An import would otherwise appear as new entries in every reader.
    let latest = view.details.latest(&public.posts, LISTED_MAX).into_iter();
    let announced: HashSet<u64> = latest
        .map(|it| it.number)
        .filter(|it| !view.details.is_backdated(*it))
        .collect();
    let mut posts = Vec::new();
    for notice in view.details.notices(&public.posts) {
        for post in notice
            .posts
            .iter()
            .filter(|it| announced.contains(&it.number))
        {
            posts.push((
                post.number,
                of_post(post, &view.details, &notice, url, texts, page),
            ));
        }
    }
    posts.sort_by_key(|(number, _)| *number);
    let posts = posts.into_iter().map(|(_, item)| item);
    // A monitor that is listed twice would otherwise produce duplicate IDs.
    let mut seen = HashSet::new();
    let outages = view
        .entries
        .iter()
        .filter(|entry| seen.insert(&entry.keys))
        .flat_map(|entry| of_entry(entry, &shared_labels(entry, view), texts, page.id));
    let mut items: Vec<Item> = outages.chain(posts).collect();
    items.extend(of_windows(view, texts, page.id));
    // The sort is stable, so the later of two updates in the same millisecond comes first.
    items.sort_by_key(|item| item.at);
    items.reverse();
    items.truncate(ITEMS_MAX);
    let newest = items.iter().map(|item| item.updated).max();
    let feed = Feed {
        lang: page.language.as_str(),
        id: format!("urn:uuid:{}", page.id),
        url,
        own: join_url(url, "feed.atom"),
        title: &page.title,
        updated: newest.unwrap_or(page.created_at).to_rfc3339(),
        items,
    };
    let kind = "application/atom+xml; charset=utf-8";
    Some(Document::xml(kind, &feed.render().ok()?))
}

/// An entry ID that is independent of the page's name and host, because feed readers deduplicate by
/// it.
fn id(page: StatusPageId, key: &str) -> String {
    format!("urn:uuid:{}", uuid(page, key))
}

fn uuid(page: StatusPageId, key: &str) -> String {
    let digest = token::digest(&format!("{page} {key}"));
    let half = std::array::from_fn(|index| digest[index]);
    StatusPageId::from_digest(half).to_string()
}

/// Identifies an update about one occurrence of a window. Only its digest is public.
fn window_update(window: &PublicWindow, event: &str) -> String {
    let key = window.key;
    format!(
        "maintenance {} {} {event}",
        key.window,
        key.scheduled_at.as_millis()
    )
}

fn of_windows(view: &View, texts: &Texts, page: StatusPageId) -> Vec<Item> {
    let item = |window: &PublicWindow, event: &str, at, (title, text)| Item {
        at,
        updated: at,
        id: id(page, &window_update(window, event)),
        title,
        content_type: "text",
        text,
        link: None,
    };
    // A window that ended while the view was built is in both lists.
    let listed = view.windows.iter();
    let listed = listed.filter(|it| view.completed_windows.iter().all(|done| done.key != it.key));
    let announced = view.completed_windows.iter().chain(listed);
    let announced = announced.map(|it| {
        item(
            it,
            "scheduled",
            it.announced_at,
            texts.maintenance_scheduled(it),
        )
    });
    let completed = view.completed_windows.iter();
    let completed =
        completed.map(|it| item(it, "completed", it.ends_at, texts.maintenance_completed(it)));
    announced.chain(completed).collect()
}

fn join_url(url: &str, path: &str) -> String {
    format!("{}/{path}", url.trim_end_matches('/'))
}

fn of_post(
    post: &Post,
    details: &PageDetails,
    notice: &Notice<'_>,
    url: &str,
    texts: &Texts,
    page: &StatusPage,
) -> Item {
    let text = Markdown::parse(&post.text);
    let first = notice
        .title
        .map_or_else(|| text.first_line(), str::to_owned);
    let first = truncate_after(&first, TITLE_MAX).into_owned();
    let mut html = text.to_string();
    let facts = texts.announced_facts(page, details, notice, post);
    html.extend(
        facts
            .iter()
            .map(|it| format!("<p>{}</p>", Markdown::plain(it))),
    );
    Item {
        at: post.at,
        updated: details.updated_at(post),
        id: id(page.id, &format!("post {}", post.number)),
        title: format!("{}{}{first}", texts.post_label(details, post), texts.colon),
        content_type: "html",
        text: html,
        link: Some(notice.url(url)),
    }
}

/// The distinct public names of the entries that show the same monitor.
fn shared_labels<'a>(entry: &Entry, view: &'a View) -> Vec<&'a str> {
    let mut seen = HashSet::new();
    let same = view
        .entries
        .iter()
        .filter(|it| it.keys == entry.keys && seen.insert(&it.name));
    same.map(|it| it.label.as_str()).collect()
}

/// The most recent outage updates of an entry, oldest first. Their IDs contain no name, so they survive
/// renames.
fn of_entry(entry: &Entry, labels: &[&str], texts: &Texts, page: StatusPageId) -> Vec<Item> {
    let label = &labels.join(&texts.list_separator);
    let is_combined = entry.is_combined || labels.len() > 1;
    let periods = &entry.uptime.periods;
    let mut items = Vec::new();
    let skipped = periods.len().saturating_sub(ITEMS_MAX);
    for (index, period) in periods.iter().enumerate().skip(skipped) {
        let item = |event: &str, of, at, (title, text)| Item {
            at,
            updated: at,
            id: id(page, &outage_update(entry, of, event)),
            title,
            content_type: "text",
            text,
            link: None,
        };
        let (from, last) = (period.first.1.from, period.last.1);
        items.push(item(
            "start",
            period.first,
            from,
            texts.outage_started(label, is_combined, &utc(from)),
        ));
        if let Some(to) = last.to {
            let length = Span { from, to }.length() + downtime_before(period, &periods[..index]);
            let update = match last.is_interrupted {
                true => texts.outage_interrupted(label, &utc(to), length),
                false => texts.outage_ended(label, &utc(to), length),
            };
            items.push(item("end", period.last, to, update));
        }
    }
    items
}

/// Identifies the start or end of a member's outage period.
fn outage_update(
    entry: &Entry,
    (member, period): (MonitorId, OutagePeriod),
    event: &str,
) -> String {
    let update = format!("outage {} {} {event}", period.incident, period.number);
    // The period of a shared member also appears in other entries.
    match entry.keys.first().filter(|_| !entry.keys.contains(&member)) {
        Some(key) => format!("{update} {key}"),
        None => update,
    }
}

/// The length of the earlier parts of an outage that maintenance windows interrupted.
fn downtime_before(period: &CombinedPeriod, earlier: &[CombinedPeriod]) -> Duration {
    let incidents = [period.first.1.incident, period.last.1.incident];
    let parts = earlier.iter().rev().map(|it| (it.first.1.from, it.last.1));
    parts
        .take_while(|(_, last)| incidents.contains(&last.incident) && last.is_interrupted)
        .filter_map(|(from, last)| Some(last.to?.since(from)))
        .sum()
}

#[derive(Serialize)]
struct Summary<'a> {
    title: &'a str,
    status: &'static str,
    entries: Vec<EntryJson<'a>>,
    posts: Vec<PostJson<'a>>,
    maintenance: Vec<WindowJson<'a>>,
}

#[derive(Serialize)]
struct WindowJson<'a> {
    id: String,
    status: &'static str,
    starts_at: Time,
    ends_at: Time,
    text: &'a str,
    affected: &'a [String],
}

#[derive(Serialize)]
struct EntryJson<'a> {
    name: &'a str,
    group: &'a str,
    status: &'static str,
    since: Time,
    uptime_percent: Option<f64>,
    coverage_percent: Option<f64>,
}

#[derive(Serialize)]
struct PostJson<'a> {
    at: Time,
    started_at: Option<Time>,
    status: &'static str,
    title: Option<&'a str>,
    text: &'a str,
    affects: Vec<String>,
    down: Vec<String>,
    recovered: Vec<String>,
}

/// The page as JSON.
pub(super) fn summary(public: &PublicPage, view: &View) -> Option<Document> {
    let texts = Texts::of(public.page.language);
    let windows = view.windows.iter().map(|window| WindowJson {
        id: uuid(public.page.id, &window_update(window, "scheduled")),
        status: match window.starts_at <= view.now {
            true => "in_progress",
            false => "scheduled",
        },
        starts_at: window.starts_at,
        ends_at: window.ends_at,
        text: texts.announcement(window),
        affected: &window.affected,
    });
    let (page, details) = (&public.page, &view.details);
    let oldest_first = details.latest(&public.posts, LISTED_MAX).into_iter();
    let posts = oldest_first.rev().map(|post| PostJson {
        at: post.at,
        started_at: details.started_at(post.number),
        status: post.status.as_str(),
        title: details.title(post.number),
        text: &post.text,
        affects: details.affected_names(page, post.number, &Impact::FAILING),
        down: details.affected_names(page, post.number, &[Impact::Down]),
        recovered: details.affected_names(page, post.number, &[Impact::Recovered]),
    });
    let summary = Summary {
        title: &public.page.title,
        status: view.status.as_str(),
        entries: view.entries.iter().map(EntryJson::from).collect(),
        posts: posts.collect(),
        maintenance: windows.collect(),
    };
    let text = serde_json::to_string(&summary).ok()?;
    Some(Document::new("application/json", text))
}

impl<'a> From<&'a Entry> for EntryJson<'a> {
    fn from(entry: &'a Entry) -> Self {
        let whole = &entry.uptime.daily.whole;
        Self {
            name: &entry.name,
            group: &entry.group,
            status: entry.status.status.status.as_str(),
            since: entry.status.status.since,
            uptime_percent: whole.uptime().map(Percent::as_f64),
            coverage_percent: whole.coverage().map(Percent::as_f64),
        }
    }
}
