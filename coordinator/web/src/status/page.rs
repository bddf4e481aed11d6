//! Renders the HTML of a status page. Style and script are inline, so that a visit needs only one
//! request.

use std::sync::LazyLock;

use askama::Template;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use sha2::{Digest, Sha256};
use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_api::markdown::Markdown;
use vigilmon_api::texts::{Texts, utc};
use vigilmon_common::status_page::notice::{LISTED_MAX, Notice};
use vigilmon_common::status_page::{PostStatus, PublicStatus, StatusPage};

use super::bar::date;
use super::document::{CACHING, Document};
use super::group::{Group, groups};
use super::maintenance::{Announcement, announcements};
use super::notice::{self, NoticeView, PostTime};
use super::request::Mount;
use super::view::{DAYS, Entry, View};

/// The maximum number of entries named below the headline.
const NAMED_MAX: usize = 8;
/// The maximum number of resolved notices with their posts. Older ones are only linked.
const PAST_MAX: usize = 10;
/// The path of the list of all resolved notices, relative to its status page.
pub(super) const HISTORY: &str = "history";

/// What a document shows between the header and the footer.
#[derive(Clone, Copy)]
pub(super) enum Content<'a> {
    Status,
    Notice(&'a Notice<'a>),
    History,
}

static STYLE: LazyLock<String> =
    LazyLock::new(|| compact(include_str!("../../assets/status/page.css")));
static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    let morph = include_str!("../../assets/morph.js");
    let days = include_str!("../../assets/status/days.js");
    let page = include_str!("../../assets/status/page.js");
    compact(&[morph, days, page].join("\n").replace("export ", ""))
});

/// Removes indentation and the lines that are comments, because every visit transfers the source.
fn compact(source: &str) -> String {
    let is_comment = |line: &str| {
        let continues_block = line.starts_with("* ") && !line.starts_with("* {");
        continues_block || ["//", "/*", "*/"].iter().any(|it| line.starts_with(it))
    };
    let lines = source.lines().map(str::trim);
    Vec::from_iter(lines.filter(|line| !line.is_empty() && !is_comment(line))).join("\n")
}

#[derive(Template)]
#[template(path = "status/page.html")]
struct Page<'a> {
    lang: &'static str,
    texts: &'static Texts,
    title: &'a str,
    /// The page's own URL, relative to any URL that serves it.
    url: String,
    headline: &'a str,
    /// The text of a link preview, which only a public page has.
    description: String,
    is_public: bool,
    status: &'static str,
    /// The names of the affected entries.
    affected_text: String,
    icon: String,
    /// The prefix of relative links to the page's resources.
    below: &'a str,
    mark: &'a str,
    style: &'a str,
    script: &'static str,
    /// The relative URL of the page by its ID, which survives a rename. Empty on a custom domain.
    permalink: String,
    /// Its URL contains a digest, so that an open page loads a new logo.
    logo: Option<String>,
    website: Option<&'a str>,
    footer: Markdown,
    has_accent: bool,
    subscriptions: bool,
    /// On the page of one notice, it replaces the banner and the lists.
    notice: Option<NoticeView<'a>>,
    /// Whether `older` replaces them.
    is_history: bool,
    /// The link from those pages to the status page.
    back: String,
    open: Vec<NoticeView<'a>>,
    announcements: Vec<Announcement>,
    groups: Vec<Group<'a>>,
    /// The caption of all bars.
    period: String,
    past: Vec<NoticeView<'a>>,
    /// The time, link and title of each further resolved notice.
    older: Vec<(PostTime, String, Option<&'a str>)>,
    /// Whether only the history lists further notices.
    has_more: bool,
    today: String,
    now: String,
    now_text: String,
}

#[derive(Template)]
#[template(path = "status/not_found.html")]
struct NotFound<'a> {
    lang: &'static str,
    texts: &'static Texts,
    style: &'static str,
    back: Option<&'a str>,
}

pub(super) fn page(
    public: &PublicPage,
    view: &View,
    mount: Mount,
    mark: &str,
    content: Content<'_>,
) -> Option<Document> {
    let page = &public.page;
    let texts = Texts::of(page.language);
    let (path, only) = match content {
        Content::Status => (String::new(), None),
        Content::Notice(it) => (notice::path(it.number), Some(it)),
        Content::History => (HISTORY.to_owned(), None),
    };
    let (is_status, is_history) = (
        matches!(content, Content::Status),
        matches!(content, Content::History),
    );
    let back = mount.page_link(&page.slug, &path);
    let below = match mount {
        Mount::CustomDomain if is_status => String::new(),
        _ => format!("{}/", back.trim_end_matches('/')),
    };
    let up = "../".repeat(path.split('/').count());
    let (url, permalink) = match is_status {
        true => (back.clone(), page.id.to_string()),
        false => (format!("{below}{path}"), format!("{up}{}/{path}", page.id)),
    };
    let notices = view.details.notices(&public.posts);
    // With several open notices, the headline is that of the least advanced one.
    let is_current = |status: &PostStatus| {
        let mut open = notices.iter().filter(|it| it.is_open());
        open.any(|it| it.current.status == *status)
    };
    let state = texts.headline(view.headline, PostStatus::ALL.into_iter().find(is_current));
    let (open, resolved): (Vec<_>, Vec<_>) = notices.iter().partition(|it| it.is_open());
    let (past, older) = match content {
        Content::Status => {
            let listed = &resolved[..resolved.len().min(LISTED_MAX)];
            listed.split_at(listed.len().min(PAST_MAX))
        }
        Content::Notice(_) => Default::default(),
        Content::History => resolved.split_at(0),
    };
    let link = |it: &Notice<'_>| format!("{below}{}", notice::path(it.number));
    let listed = |it| NoticeView::of(page, &view.details, it, Some(link(it)), texts);
    let linked = |it| {
        (
            PostTime::of(&view.details, view.details.summary_post(it)),
            link(it),
            it.title,
        )
    };
    let notice = only.map(|it| NoticeView::of(page, &view.details, it, None, texts));
    let affected_text = affected_text(view);
    let style = style(page);
    let text = Page {
        lang: page.language.as_str(),
        texts,
        title: &page.title,
        url,
        headline: match &notice {
            Some(it) => it.heading,
            None if is_history => &texts.past,
            None => state,
        },
        description: match only {
            Some(it) => texts.post(it.current.status).to_owned(),
            None if affected_text.is_empty() => state.to_owned(),
            None => format!("{state}{}{affected_text}", texts.colon),
        },
        is_public: page.password.is_none(),
        status: view.status.as_str(),
        affected_text,
        icon: icon(view.status),
        below: &below,
        mark,
        style: &style,
        script: &SCRIPT,
        permalink: match mount {
            Mount::Path => permalink,
            Mount::CustomDomain => String::new(),
        },
        logo: page
            .logo
            .as_ref()
            .map(|logo| format!("{below}logo?v={}", short_digest(&logo.bytes))),
        website: view.details.website(),
        footer: Markdown::parse(&view.details.footer),
        has_accent: page.accent.is_some(),
        subscriptions: page.subscriptions,
        notice,
        is_history,
        back,
        open: open.into_iter().map(listed).collect(),
        announcements: announcements(view, texts),
        groups: match is_status {
            true => groups(view, texts),
            false => Vec::new(),
        },
        period: texts.bar(DAYS),
        past: past.iter().copied().map(listed).collect(),
        older: older.iter().copied().map(linked).collect(),
        has_more: resolved.len() > LISTED_MAX,
        today: date(view.now),
        now: view.now.to_rfc3339(),
        now_text: utc(view.now),
    };
    let mut document = Document::new("text/html; charset=utf-8", text.render().ok()?);
    let policy = format!(
        "default-src 'none'; style-src {}; script-src {}; img-src 'self' data:; connect-src 'self'; \
         base-uri 'none'; form-action 'self'",
        hash(&style),
        hash(&SCRIPT)
    );
    let headers = &mut document.headers;
    headers.insert(
        CONTENT_SECURITY_POLICY,
        HeaderValue::from_str(&policy).ok()?,
    );
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    Some(document)
}

/// The 404 page, in the language of the status page that it links to, or else in English.
pub(super) fn not_found(of: Option<(&StatusPage, &str)>) -> Response {
    let language = of.map(|(page, _)| page.language).unwrap_or_default();
    let page = NotFound {
        lang: language.as_str(),
        texts: Texts::of(language),
        style: STYLE.as_str(),
        back: of.map(|(_, back)| back),
    };
    let style = hash(&STYLE);
    let policy = format!("default-src 'none'; style-src {style}; img-src data:");
    let policy = [(CONTENT_SECURITY_POLICY, policy)];
    let caching = [(CACHE_CONTROL, CACHING)];
    let text = page.render().unwrap_or_default();
    (StatusCode::NOT_FOUND, policy, caching, Html(text)).into_response()
}

/// The names of the entries with the worst status. Empty if all entries have the same status.
fn affected_text(view: &View) -> String {
    // An open notice sets the headline then, and it may be about anything.
    if Some(view.status) != view.headline {
        return String::new();
    }
    let status_of = |one: &Entry| one.status.measured();
    let worst = view.entries.iter().filter_map(status_of).max();
    if worst == Some(PublicStatus::Up) {
        return String::new();
    }
    let affected = view.entries.iter().filter(|one| status_of(one) == worst);
    let names: Vec<&str> = affected.map(|one| one.label.as_str()).collect();
    if names.len() == view.entries.len() {
        return String::new();
    }
    let more = if names.len() > NAMED_MAX { ", …" } else { "" };
    names[..names.len().min(NAMED_MAX)].join(", ") + more
}

pub(super) fn style(page: &StatusPage) -> String {
    let accent = page.accent.map(|accent| {
        let text = accent.text_color();
        format!(":root{{--accent:{accent};--on-accent:{text}}}")
    });
    format!("{}{}", *STYLE, accent.unwrap_or_default())
}

/// Eight characters that are valid in a URL and in an element's ID.
pub(super) fn short_digest(bytes: &[u8]) -> String {
    URL_SAFE.encode(&Sha256::digest(bytes)[..6])
}

pub(super) fn hash(text: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)))
}

/// The favicon: a dot in the color of the status.
fn icon(status: PublicStatus) -> String {
    let color = color(status).trim_start_matches('#');
    format!(
        "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 9 9'%3E%3Ccircle cx='4.5' \
         cy='4.5' r='4' fill='%23{color}'/%3E%3C/svg%3E"
    )
}

/// The color of a status, readable both on white and behind white text.
pub(super) const fn color(status: PublicStatus) -> &'static str {
    match status {
        PublicStatus::Up => "#2a7448",
        PublicStatus::Unknown => "#5c666c",
        PublicStatus::Maintenance => "#2f5d8a",
        PublicStatus::Degraded => "#85600f",
        PublicStatus::Partial | PublicStatus::Down => "#b0332b",
    }
}
