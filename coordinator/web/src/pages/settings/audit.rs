//! The audit log, newest first.

use askama::Template;
use axum::extract::{Query, State};
use vigilmon_api::api;
use vigilmon_api::api::Admin;
use vigilmon_proto::{convert, v1};

use super::NAV_ITEM;
use crate::pages::components::format::HtmlTime;
use crate::pages::components::list::{Cursor, Paging};
use crate::pages::{Frame, PageResult, Pages, RenderMode};

#[derive(Template)]
#[template(path = "pages/settings/audit.html", blocks = ["main"])]
struct AuditPage {
    frame: Frame,
    rows: Vec<Row>,
    paging: Paging,
}

struct Row {
    at: Option<HtmlTime>,
    entry: v1::AuditEntry,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    Query(cursor): Query<Cursor>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, NAV_ITEM, "Audit log");
    let page_token = cursor.token();
    let listed = api::audit::list(&ctx, request!(ListAuditEntriesRequest { page_token })).await?;
    let row = |entry: v1::AuditEntry| Row {
        at: entry.time.as_ref().map(convert::time).map(HtmlTime::at),
        entry,
    };
    let page = AuditPage {
        frame,
        rows: listed.entries.into_iter().map(row).collect(),
        paging: cursor.paging("/settings/audit", &listed.next_page_token),
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}
