//! Serves Uptime Kuma's status page API and redirects its links, so that widgets and bookmarks
//! survive a migration. The documents disclose nothing that the page does not.
//!
//! See <https://github.com/louislam/uptime-kuma/blob/master/server/routers/status-page-router.js>.

use std::cmp::Reverse;

use axum::Json;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use serde_json::{Map, Value, json};
use vigilmon_api::api::access::status_page::PublicPage;
use vigilmon_api::texts::Texts;
use vigilmon_common::status_page::PublicStatus;

use super::cors;
use super::document::Document;
use super::request::{Mount, PageRequest};
use super::view::View;

/// High enough that a script with an old Uptime Kuma ID finds nothing, instead of another service.
const FIRST_ID: u32 = 1_000_001;

#[derive(Clone, Copy, Eq, Hash, PartialEq)]
pub(super) enum Endpoint {
    Page,
    Heartbeats,
}

/// The endpoint and lowercase slug in an absolute path.
pub(super) fn parse(path: &str) -> Option<(Endpoint, String)> {
    let rest = path
        .trim_start_matches('/')
        .strip_prefix("api/status-page/")?;
    let rest = rest.trim_end_matches('/');
    Some(match rest.strip_prefix("heartbeat/") {
        Some(slug) => (Endpoint::Heartbeats, slug.to_ascii_lowercase()),
        None => (Endpoint::Page, rest.to_ascii_lowercase()),
    })
}

pub(super) fn not_found(method: &Method) -> Response {
    let body = Json(json!({"status": "fail", "msg": "Status Page Not Found"}));
    cors::apply(method, true, (StatusCode::NOT_FOUND, body).into_response())
}

/// The redirect is temporary, because the domain may later serve the dashboard.
pub(super) fn redirect(visit: &PageRequest) -> Option<Response> {
    let segments: Vec<&str> = visit.path.trim_end_matches('/').split('/').collect();
    let is_own = |slug: &str| {
        visit.mount == Mount::CustomDomain
            && slug.eq_ignore_ascii_case(visit.public.page.slug.as_str())
    };
    let target = match segments[..] {
        ["rss"] => visit.link("feed.atom"),
        ["status" | "status-page"] if visit.mount == Mount::CustomDomain => visit.page_link(),
        ["status", slug] if is_own(slug) => visit.page_link(),
        ["status", slug, "rss"] if is_own(slug) => visit.link("feed.atom"),
        _ => return None,
    };
    Some(Redirect::temporary(&target).into_response())
}

pub(super) fn page(public: &PublicPage, view: &View) -> Document {
    let mut ids = FIRST_ID..;
    let mut groups = Vec::new();
    for ((name, entries), position) in view.groups().into_iter().zip(1_u32..) {
        let entries = entries.into_iter().zip(&mut ids);
        let list = Vec::from_iter(entries.map(|(entry, id)| json!({"id": id, "name": entry.name})));
        groups.push(json!({"id": position, "name": name, "weight": position, "monitorList": list}));
    }
    let incidents = incidents(public, view);
    let body = json!({
        "config": {"slug": public.page.slug.as_str(), "title": public.page.title},
        "incident": incidents.first(),
        "incidents": incidents,
        "maintenanceList": [],
        "publicGroupList": groups,
    });
    Document::new("application/json", body.to_string())
}

fn incidents(public: &PublicPage, view: &View) -> Vec<Value> {
    let untitled = Texts::of(public.page.language).notice.as_str();
    let mut notices = view.details.open_notices(&public.posts);
    notices.sort_by_key(|notice| Reverse(notice.number));
    let incidents = notices.iter().map(|notice| {
        json!({
            "id": notice.number,
            "title": notice.title.unwrap_or(untitled),
            "content": notice.latest().text,
            "style": "warning",
            "pin": true,
            // Homepage would read a time without a zone as local time.
            "createdDate": notice.posts.first().map(|post| post.at.to_rfc3339()),
        })
    });
    incidents.collect()
}

pub(super) fn heartbeats(view: &View) -> Document {
    let time = view.now.to_rfc3339().replace('T', " ");
    let time = time.trim_end_matches('Z');
    let (mut beats, mut fractions) = (Map::new(), Map::new());
    let entries = view.groups().into_iter().flat_map(|(_, entries)| entries);
    for (entry, id) in entries.zip(FIRST_ID..) {
        let status = match entry.status.status.status {
            PublicStatus::Down | PublicStatus::Partial => 0,
            PublicStatus::Up | PublicStatus::Degraded => 1,
            PublicStatus::Unknown => 2,
            PublicStatus::Maintenance => 3,
        };
        // Dashy skips an empty list, which would shift its labels.
        let list = json!([{"status": status, "time": time, "msg": "", "ping": null}]);
        beats.insert(id.to_string(), list);
        // Homarr rejects `null`.
        if let Some(percent) = entry.uptime.last_24_hours.uptime() {
            let fraction = (percent.as_f64() * 100.0).round() / 10_000.0;
            fractions.insert(format!("{id}_24"), json!(fraction));
        }
    }
    let body = json!({"heartbeatList": beats, "uptimeList": fractions});
    Document::new("application/json", body.to_string())
}
