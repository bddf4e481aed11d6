//! Serves the stylesheets and scripts that are embedded in the binary.

use std::sync::LazyLock;

use axum::extract::Path;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};

use super::plain_error;
use crate::response::entity_tag;

struct Asset {
    name: &'static str,
    kind: &'static str,
    text: &'static str,
    tag: String,
}

/// An asset whose text is the concatenation of the listed files, or the file of its name.
macro_rules! asset {
    ($kind:expr, $name:literal) => {
        asset!($kind, $name, [$name,])
    };
    ($kind:expr, $name:literal, [$($file:literal,)+]) => {{
        let text = concat!($(include_str!(concat!("../../assets/", $file))),+);
        Asset { name: $name, kind: $kind, text, tag: entity_tag(text) }
    }};
}

const CSS: &str = "text/css; charset=utf-8";
const JS: &str = "text/javascript; charset=utf-8";

#[rustfmt::skip] // One line per file.
static ASSETS: LazyLock<Vec<Asset>> = LazyLock::new(|| vec![
    asset!(CSS, "pages.css", [
        "css/base.css",
        "css/details.css",
        "css/forms.css",
        "css/settings.css",
        "css/navigation.css",
        "css/demo_bar.css",
        "css/agents.css",
        "css/incident.css",
        "css/incidents.css",
        "css/overview.css",
        "css/bulk.css",
        "css/changes.css",
        "css/first_steps.css",
        "css/wall.css",
        "css/annotations.css",
        "css/history.css",
        "css/incident_context.css",
        "css/comparison.css",
        "css/monitor.css",
        "css/policy_preview.css",
        "css/reports.css",
        "css/objectives.css",
        "css/rotation.css",
        "css/silences.css",
        "css/status_pages.css",
        "css/wide.css",
    ]),
    asset!(CSS, "reference.css"),
    asset!(JS, "backdated-form.js"),
    asset!(JS, "charts.js"),
    asset!(JS, "demo-bar.js"),
    asset!(JS, "enter.js"),
    asset!(JS, "filters.js"),
    asset!(JS, "filter-form.js"),
    asset!(JS, "forms.js"),
    asset!(JS, "live.js"),
    asset!(JS, "history.js"),
    asset!(JS, "invite-form.js"),
    asset!(JS, "morph.js"),
    asset!(JS, "navigation.js"),
    asset!(JS, "once.js"),
    asset!(JS, "pages.js"),
    asset!(JS, "period.js"),
    asset!(JS, "selection.js"),
    asset!(JS, "silence-form.js"),
    asset!(JS, "tab.js"),
    asset!(JS, "times.js"),
    asset!(JS, "unsaved.js"),
    asset!(JS, "wall.js"),
    asset!("image/svg+xml", "icon.svg"),
]);

pub(super) async fn serve(Path(name): Path<String>, headers: HeaderMap) -> Response {
    let Some(asset) = ASSETS.iter().find(|asset| asset.name == name) else {
        return plain_error(StatusCode::NOT_FOUND, "file not found");
    };
    let known = headers
        .get(IF_NONE_MATCH)
        .is_some_and(|tag| *tag == asset.tag);
    // Always revalidate, so that an upgrade takes effect immediately.
    let caching = [(CACHE_CONTROL, "no-cache"), (ETAG, asset.tag.as_str())];
    if known {
        return (StatusCode::NOT_MODIFIED, caching).into_response();
    }
    (caching, [(CONTENT_TYPE, asset.kind)], asset.text).into_response()
}
