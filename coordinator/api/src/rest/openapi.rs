//! Serves the OpenAPI document and the reference page that is rendered from it.
//!
//! Neither needs a token, because they describe the API and contain no data. Both are generated on
//! the first request.

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::State;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};

mod collections;
pub(super) mod document;
mod errors;
mod examples;
mod hosted;
mod reference;

/// The page has no scripts or forms, and loads nothing from other hosts.
const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'none'; \
                      base-uri 'none'; frame-ancestors 'none'";

/// The routes `/api/openapi.json` and `/api/docs`.
pub(super) fn router(public_url: &str) -> Router {
    let files = Files {
        public_url: public_url.to_owned(),
        document: OnceLock::new(),
        page: OnceLock::new(),
    };
    Router::new()
        .route("/api/openapi.json", get(serve_document))
        .route("/api/docs", get(serve_page))
        .with_state(Arc::new(files))
}

struct Files {
    public_url: String,
    document: OnceLock<Bytes>,
    page: OnceLock<Bytes>,
}

async fn serve_document(State(files): State<Arc<Files>>) -> Response {
    let generate = || document::generate(&files.public_url).to_string().into();
    let headers = [
        (CONTENT_TYPE, "application/json"),
        // Otherwise a browser requests /favicon.ico, which can be outside the base path.
        (
            CONTENT_SECURITY_POLICY,
            "default-src 'none'; frame-ancestors 'none'",
        ),
        (CACHE_CONTROL, "no-cache"),
    ];
    (headers, files.document.get_or_init(generate).clone()).into_response()
}

async fn serve_page(State(files): State<Arc<Files>>) -> Response {
    let page = files.page.get_or_init(|| {
        let page = reference::render(&document::generate(&files.public_url));
        page.expect("the template only writes strings").into()
    });
    let headers = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CACHE_CONTROL, "no-cache"),
    ];
    (headers, Html(page.clone())).into_response()
}
