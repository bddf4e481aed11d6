//! The response to a form that was saved: a redirect, or first a page with the API's warnings.

use askama::Template;
use axum::response::Response;

use crate::pages::{Frame, RenderMode, see_other};

#[derive(Template)]
#[template(path = "pages/forms/saved.html", blocks = ["main"])]
struct SavedPage<'a> {
    frame: Frame,
    heading: &'a str,
    path: &'a str,
    warnings: Vec<String>,
}

/// Continues to `path`, immediately if there are no warnings.
pub(crate) fn respond(
    frame: Frame,
    render_mode: &RenderMode,
    heading: &str,
    path: &str,
    warnings: Vec<String>,
) -> Response {
    if warnings.is_empty() {
        return see_other(path);
    }
    let page = SavedPage {
        frame,
        heading,
        path,
        warnings,
    };
    render_mode.respond(&page.frame, &page, &page.as_main())
}
