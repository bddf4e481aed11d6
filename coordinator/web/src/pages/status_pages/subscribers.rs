//! The subscribers of a status page, for editors.

use askama::Template;
use axum::Form;
use axum::extract::{Path, Query, State};
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, Object};
use vigilmon_proto::{convert, v1};

use super::path;
use crate::pages::components::format::HtmlTime;
use crate::pages::components::params::with_query;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

/// The search text and the page token of the list.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct View {
    q: String,
    after: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Removal {
    email: String,
    /// The list to return to.
    #[serde(flatten)]
    view: View,
}

struct Row {
    email: String,
    is_confirmed: bool,
    since: Option<HtmlTime>,
}

struct Paging {
    first: Option<String>,
    next: Option<String>,
}

#[derive(Template)]
#[template(path = "pages/subscribers.html", blocks = ["main"])]
struct SubscribersPage {
    frame: Frame,
    title: String,
    /// The dashboard path of the status page.
    path: String,
    subscriptions: bool,
    confirmed: u32,
    pending: u32,
    view: View,
    rows: Vec<Row>,
    paging: Paging,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    Query(view): Query<View>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "status-pages", "Subscribers");
    let public = ctx.status_page(&reference)?;
    let request = request!(ListSubscribersRequest {
        r#ref: reference,
        page_token: view.after.clone(),
        search: view.q.clone()
    });
    let listed = api::subscriber::list(&ctx, request).await?;
    let row = |subscriber: v1::Subscriber| Row {
        is_confirmed: subscriber.state() == v1::SubscriberState::Confirmed,
        since: subscriber
            .since
            .as_ref()
            .map(convert::time)
            .map(HtmlTime::at),
        email: subscriber.email,
    };
    let (path, next) = (path(public.page.id), listed.next_page_token);
    let page = SubscribersPage {
        frame,
        title: public.page.title.clone(),
        subscriptions: public.page.subscriptions,
        confirmed: listed.confirmed_count,
        pending: listed.pending_count,
        rows: listed.subscribers.into_iter().map(row).collect(),
        paging: Paging {
            first: (!view.after.is_empty()).then(|| list_path(&path, &view.q, "")),
            next: (!next.is_empty()).then(|| list_path(&path, &view.q, &next)),
        },
        path,
        view,
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

pub(crate) async fn remove(
    ctx: Editor,
    Path(reference): Path<String>,
    Form(Removal { email, view }): Form<Removal>,
) -> PageResult {
    let page = path(ctx.status_page(&reference)?.page.id);
    let request = request!(DeleteSubscriberRequest {
        r#ref: reference,
        email
    });
    match api::subscriber::delete(&ctx, request).await {
        // The address may have unsubscribed since the list was shown.
        Ok(_)
        | Err(ApiError::NotFound {
            object: Object::Subscriber,
            ..
        }) => Ok(see_other(&list_path(&page, &view.q, &view.after))),
        Err(error) => Err(error.into()),
    }
}

fn list_path(page: &str, search: &str, after: &str) -> String {
    let pairs = [("q", search), ("after", after)].into_iter();
    let mut query = url::form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(pairs.filter(|(_, value)| !value.is_empty()));
    with_query(&format!("{page}/subscribers"), &query.finish())
}
