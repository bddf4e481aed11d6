//! Renders the HTML of a status page. Style and script are inline, so that a visit needs only one
//! request.

use std::sync::LazyLock;

use askama::Template;
use askama::filters::HtmlSafe;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use sha2::{Digest, Sha256};
use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_api::texts::{Texts, minute, utc};
use vigilmon_common::status_page::{
    Post, PublicStatus, StatusPage, Text, notices, open_notice, parts,
};
use vigilmon_common::uptime::{Outage, Uptime};

use super::document::{CACHING, Document};
use super::maintenance::{Announcement, announcements};
use super::view::{DAYS, Entry, View};

/// The maximum number of outages listed per entry. The bar shows all of them.
const OUTAGES_MAX: usize = 5;
/// The maximum number of entries named below the headline.
const NAMED_MAX: usize = 8;
/// The maximum number of resolved notices. Older ones appear only in the feed.
const PAST_MAX: usize = 10;
/// The width of one day in the bar, including the gap. It must match the stylesheet.
const DAY_WIDTH: usize = 8;
const SPACE: usize = 2;
const HEIGHT: f64 = 34.0;
/// The minimum height of an outage, so that short ones are visible.
const OUTAGE_MIN: f64 = 3.0;

const STYLE: &str = include_str!("../../assets/status/page.css");
static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    let morph = include_str!("../../assets/morph.js").replace("export ", "");
    format!("{morph}\n{}", include_str!("../../assets/status/page.js"))
});

#[derive(Template)]
#[template(path = "status/page.html")]
struct Page<'a> {
    lang: &'static str,
    texts: &'static Texts,
    title: &'a str,
    slug: &'a str,
    headline: &'a str,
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
    /// A digest of the logo, so that an open page loads a new one.
    logo_version: Option<String>,
    has_accent: bool,
    subscriptions: bool,
    notice: Option<Vec<PostView<'a>>>,
    announcements: Vec<Announcement<'a>>,
    groups: Vec<Group<'a>>,
    past: Vec<Vec<PostView<'a>>>,
    width: usize,
    bar: String,
    days_ago: String,
    now: String,
    now_text: String,
}

struct Group<'a> {
    name: &'a str,
    entries: Vec<EntryView<'a>>,
}

struct EntryView<'a> {
    name: &'a str,
    status: &'static str,
    status_text: &'a str,
    uptime: String,
    bar: Bar,
    heading: String,
    outages: Vec<OutageView>,
    more: String,
}

struct OutageView {
    from: String,
    from_text: String,
    length: String,
}

#[derive(Template)]
#[template(path = "status/post.html")]
struct PostView<'a> {
    status: &'static str,
    at: String,
    at_text: String,
    parts: Vec<Text<'a>>,
}

/// The template escapes user input.
impl HtmlSafe for PostView<'_> {}

#[derive(Template)]
#[template(path = "status/not_found.html")]
struct NotFound<'a> {
    lang: &'static str,
    texts: &'static Texts,
    style: &'static str,
    back: Option<&'a str>,
}

/// The SVG paths of an entry's uptime bar. Adjacent days of the same type share a shape.
#[derive(Debug, Default, Eq, PartialEq)]
struct Bar {
    /// Days with data.
    known: String,
    /// Days without data.
    unknown: String,
    /// The unobserved share of each day with data.
    gaps: String,
    /// The share of maintenance.
    maintenance: String,
    /// The share of downtime.
    down: String,
}

pub(super) fn page(public: &PublicPage, view: &View, below: &str, mark: &str) -> Option<Document> {
    let page = &public.page;
    let texts = Texts::of(page.language);
    let open = open_notice(&public.posts);
    let latest_status = open.and_then(<[Post]>::last).map(|post| post.status);
    let resolved = notices(&public.posts)
        .into_iter()
        .skip(usize::from(open.is_some()));
    let style = style(page);
    let text = Page {
        lang: page.language.as_str(),
        texts,
        title: &page.title,
        slug: page.slug.as_str(),
        headline: texts.headline(view.measured, latest_status),
        status: view.status.as_str(),
        affected_text: affected_text(view),
        icon: icon(view.status),
        below,
        mark,
        style: &style,
        script: &SCRIPT,
        permalink: match below {
            "" => String::new(),
            _ => page.id.to_string(),
        },
        logo_version: page
            .logo
            .as_ref()
            .map(|logo| URL_SAFE.encode(&Sha256::digest(&logo.bytes)[..6])),
        has_accent: page.accent.is_some(),
        subscriptions: page.subscriptions,
        notice: open.map(|notice| notice_view(notice, texts)),
        announcements: announcements(view, texts),
        groups: groups(view, texts),
        past: resolved
            .take(PAST_MAX)
            .map(|notice| notice_view(notice, texts))
            .collect(),
        width: DAYS as usize * DAY_WIDTH - SPACE,
        bar: texts.bar(DAYS),
        days_ago: texts.days_ago(DAYS),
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
        style: STYLE,
        back: of.map(|(_, back)| back),
    };
    let style = hash(STYLE);
    let policy = format!("default-src 'none'; style-src {style}; img-src data:");
    let policy = [(CONTENT_SECURITY_POLICY, policy)];
    let caching = [(CACHE_CONTROL, CACHING)];
    let text = page.render().unwrap_or_default();
    (StatusCode::NOT_FOUND, policy, caching, Html(text)).into_response()
}

/// The names of the entries with the worst status. Empty if all entries have the same status.
fn affected_text(view: &View) -> String {
    // An open notice sets the headline then, and it may be about anything.
    if Some(view.status) != view.measured {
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
    let accent = page
        .accent
        .map(|accent| format!(":root{{--accent:{accent}}}"));
    format!("{STYLE}{}", accent.unwrap_or_default())
}

pub(super) fn hash(text: &str) -> String {
    format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)))
}

/// The favicon: a dot in the color of the status.
fn icon(status: PublicStatus) -> String {
    let colour = colour(status).trim_start_matches('#');
    format!(
        "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 9 9'%3E%3Ccircle cx='4.5' \
         cy='4.5' r='4' fill='%23{colour}'/%3E%3C/svg%3E"
    )
}

/// The color of a status, readable both on white and behind white text.
pub(super) const fn colour(status: PublicStatus) -> &'static str {
    match status {
        PublicStatus::Up => "#2a7448",
        PublicStatus::Unknown => "#5c666c",
        PublicStatus::Maintenance => "#2f5d8a",
        PublicStatus::Degraded => "#85600f",
        PublicStatus::Partial | PublicStatus::Down => "#b0332b",
    }
}

fn notice_view<'a>(notice: &'a [Post], texts: &'static Texts) -> Vec<PostView<'a>> {
    let newest_first = notice.iter().rev();
    newest_first.map(|post| post_view(post, texts)).collect()
}

fn post_view<'a>(post: &'a Post, texts: &'static Texts) -> PostView<'a> {
    PostView {
        status: texts.post(post.status),
        at: post.at.to_rfc3339(),
        at_text: utc(post.at),
        parts: parts(&post.text),
    }
}

/// Groups the entries, in the order of each group's first appearance.
fn groups<'a>(view: &'a View, texts: &'static Texts) -> Vec<Group<'a>> {
    let mut groups: Vec<Group<'a>> = Vec::new();
    for entry in &view.entries {
        let shown = entry_view(entry, texts);
        match groups.iter_mut().find(|group| group.name == entry.group) {
            Some(group) => group.entries.push(shown),
            None => groups.push(Group {
                name: &entry.group,
                entries: vec![shown],
            }),
        }
    }
    groups
}

fn entry_view<'a>(entry: &'a Entry, texts: &'static Texts) -> EntryView<'a> {
    let outages = &entry.daily.outages;
    let more = outages.len().saturating_sub(OUTAGES_MAX);
    EntryView {
        name: &entry.name,
        status: entry.status.standing.status.as_str(),
        status_text: texts.entry_status(&entry.status),
        uptime: texts.uptime(&entry.daily.whole, DAYS),
        bar: Bar::of(&entry.daily.days),
        heading: texts.outages(outages.len()),
        outages: outages
            .iter()
            .take(OUTAGES_MAX)
            .map(|outage| outage_view(outage, texts))
            .collect(),
        more: match more {
            0 => String::new(),
            more => texts.more(more),
        },
    }
}

fn outage_view(outage: &Outage, texts: &Texts) -> OutageView {
    let length = texts.span(outage.down);
    OutageView {
        from: minute(outage.from),
        from_text: utc(outage.from),
        length: match outage.to {
            Some(_) => length,
            None => format!("{length}, {}", texts.not_over),
        },
    }
}

impl Bar {
    fn of(days: &[Uptime]) -> Self {
        let mut bar = Self::default();
        let mut runs: Vec<(bool, usize, usize)> = Vec::new();
        for (index, day) in days.iter().enumerate() {
            let known = day.observed + day.maintenance;
            let is_known = !known.is_zero();
            match runs.last_mut() {
                Some((known, _, to)) if *known == is_known => *to = index,
                _ => runs.push((is_known, index, index)),
            }
            if !is_known {
                continue;
            }
            let span = day.span.length().as_secs_f64();
            let x = index * DAY_WIDTH;
            let width = DAY_WIDTH - SPACE;
            let gap = (HEIGHT * (1.0 - known.as_secs_f64() / span)).round();
            if gap > 0.0 {
                bar.gaps
                    .push_str(&format!("M{x} 0h{width}v{gap}h-{width}z"));
            }
            // Downtime is at the bottom, and maintenance directly above it.
            let mut bottom = HEIGHT;
            for (length, path) in [
                (day.down, &mut bar.down),
                (day.maintenance, &mut bar.maintenance),
            ] {
                if !length.is_zero() {
                    let height = (HEIGHT * length.as_secs_f64() / span).round();
                    let height = height.max(OUTAGE_MIN).min(bottom);
                    path.push_str(&format!("M{x} {bottom}v-{height}h{width}v{height}z"));
                    bottom -= height;
                }
            }
        }
        for (is_known, from, to) in runs {
            let length = (to - from + 1) * DAY_WIDTH - SPACE;
            let line = format!("M{} {}h{length}", from * DAY_WIDTH, HEIGHT / 2.0);
            match is_known {
                true => bar.known.push_str(&line),
                false => bar.unknown.push_str(&line),
            }
        }
        bar
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::time::Time;

    use std::time::Duration;

    use vigilmon_common::uptime::{DAY, Span};

    use super::*;

    fn day(observed: Duration, down: Duration) -> Uptime {
        Uptime {
            span: Span {
                from: Time::EPOCH,
                to: Time::EPOCH + DAY,
            },
            observed,
            down,
            maintenance: Duration::ZERO,
            outages: usize::from(!down.is_zero()),
        }
    }

    #[test]
    fn a_day_is_red_in_proportion_to_its_downtime() {
        let minutes = Duration::from_mins;
        let days = [
            day(Duration::ZERO, Duration::ZERO),
            day(Duration::ZERO, Duration::ZERO),
            day(DAY, Duration::ZERO),
            day(DAY, minutes(2)),
            day(DAY, DAY / 2),
            day(DAY / 2, Duration::ZERO),
            Uptime {
                maintenance: DAY,
                ..day(Duration::ZERO, Duration::ZERO)
            },
        ];
        assert_eq!(
            Bar::of(&days),
            Bar {
                unknown: "M0 17h14".to_owned(),
                known: "M16 17h38".to_owned(),
                gaps: "M40 0h6v17h-6z".to_owned(),
                maintenance: "M48 34v-34h6v34z".to_owned(),
                down: "M24 34v-3h6v3zM32 34v-17h6v17z".to_owned(),
            }
        );
    }
}
