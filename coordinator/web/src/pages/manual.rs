//! Serves the manual of this version, which `build.rs` renders, and its search. Neither needs a
//! session.

use askama::Template;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};
use tokio::sync::Mutex;
use vigilmon_common::public_url::BasePath;

use super::components::params::Params;
use super::{Pages, error_page, plain_error};

mod query;
mod search;
mod sections;

use query::Query;
use search::Results;
use sections::Section;

/// The number of second-level headings from which a page has a table of contents.
const TOC_HEADINGS_MIN: usize = 4;

/// The path, title and HTML of each page.
static MANUAL: &[[&str; 3]] = include!(concat!(env!("OUT_DIR"), "/manual.rs"));

/// A search reads the whole manual, so anonymous searches may occupy only one thread.
static SEARCH_LOCK: Mutex<()> = Mutex::const_new(());

#[derive(Template)]
#[template(path = "pages/manual.html")]
struct ManualPage<'a> {
    base: &'a BasePath,
    title: &'a str,
    query: &'a str,
    /// The HTML before and after the table of contents.
    heading: &'a str,
    body: &'a str,
    toc: Vec<Section<'a>>,
}

impl<'a> ManualPage<'a> {
    fn new(base: &'a BasePath, title: &'a str, html: &'a str) -> Self {
        let end = html.find("</h1>").map_or(0, |at| at + "</h1>".len());
        let (heading, body) = html.split_at(end);
        Self {
            base,
            title,
            query: "",
            heading,
            body,
            toc: table_of_contents(html),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/manual_search.html")]
struct SearchPage<'a> {
    base: &'a BasePath,
    title: &'a str,
    query: &'a str,
    is_truncated: bool,
    results: Results<'a>,
}

pub(super) async fn serve(State(pages): State<Pages>, path: Option<Path<String>>) -> Response {
    let path = path.map(|Path(path)| path).unwrap_or_default();
    match MANUAL.iter().find(|[known, ..]| *known == path) {
        Some([_, title, html]) => respond(&ManualPage::new(&pages.base, title, html)),
        None => {
            let text = "The manual has no such page.";
            error_page(StatusCode::NOT_FOUND, "Not found", text, "")
        }
    }
}

pub(super) async fn serve_search(State(pages): State<Pages>, params: Params) -> Response {
    let guard = SEARCH_LOCK.lock().await;
    let (base, input) = (pages.base.clone(), params.one("q").to_owned());
    let searched = tokio::task::spawn_blocking(move || {
        let (_guard, query) = (guard, Query::parse(&input));
        respond(&SearchPage {
            base: &base,
            title: "Search the manual",
            query: query.text,
            is_truncated: query.is_truncated,
            results: search::search(MANUAL, &query),
        })
    });
    let failed = |_| plain_error(StatusCode::INTERNAL_SERVER_ERROR, "the search failed");
    searched.await.unwrap_or_else(failed)
}

fn table_of_contents(html: &str) -> Vec<Section<'_>> {
    let sections = sections::split(html).filter(|section| section.level == 2);
    let mut toc: Vec<_> = sections.collect();
    if toc.len() < TOC_HEADINGS_MIN {
        toc.clear();
    }
    toc
}

fn respond(page: &impl Template) -> Response {
    match page.render() {
        Ok(page) => Html(page).into_response(),
        Err(_) => plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}
