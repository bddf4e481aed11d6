//! The form of a route, for a new one or one that is edited.

use std::fmt::Display;

use axum::Form as Posted;
use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::channel::route_to_wire;
use vigilmon_proto::keys::ROUTE;
use vigilmon_proto::v1;

use super::LIST;
use crate::api::route::{create, update, validate_create, validate_update};
use crate::api::{self, Editor, Viewer};
use crate::http::pages::fields::{Form, Given, Group, Layout, Sent, look};
use crate::http::pages::form_page::{About, Asking, Link, Stored, submit, version};
use crate::http::pages::{PageResult, Pages, Wanted, see_other};

static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            looks: &[
                look("name", "Name").like("critical").hint(""),
                look("to", "Channels").channels().hint("These channels are notified immediately."),
                look("severity", "Severities").hint("Select none to match all severities."),
                look("labels", "Labels")
                    .like("team=web")
                    .hint("Match only monitors and heartbeats with these labels. One key=value pair per line."),
            ],
        },
        Group {
            title: "Escalation",
            looks: &[look("then", "Escalation steps").hint(
                "Notify more channels if the incident is not acknowledged. Delays are measured from the start of \
                 the incident and must increase with each step. Separate channels with commas.",
            ),
            look("remind", "Remind after")
                .like("30m")
                .hint("Later reminders are sent at increasing intervals. Leave empty to disable.")],
        },
        Group {
            title: "Advanced",
            looks: &[
                look("monitor", "Monitors and heartbeats")
                    .like("my-site")
                    .hint("Match only these monitors and heartbeats. One name per line."),
                look("event", "Events").hint("Select none to match all events except system."),
                look("scope", "Scopes").hint("Select none to match only the global scope."),
            ],
        },
    ],
};

/// The empty form.
pub(crate) async fn new(State(pages): State<Pages>, ctx: Editor, wanted: Wanted) -> Response {
    asking(&pages, &ctx, wanted, None).begin()
}

/// Saves a new one.
pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Posted(sent): Sent,
) -> PageResult {
    take(asking(&pages, &ctx, wanted, None), Given::sent(sent)).await
}

/// The form, filled with what a route is.
pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> PageResult {
    Ok(asking(&pages, &ctx, wanted, Some(load(&ctx, &reference)?)).begin())
}

/// Saves what was edited, unless somebody else saved it meanwhile.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
    Posted(sent): Sent,
) -> PageResult {
    let asking = asking(&pages, &ctx, wanted, Some(load(&ctx, &reference)?));
    take(asking, Given::sent(sent)).await
}

/// The form of a new route, or of a stored one.
fn asking<'a>(
    pages: &'a Pages,
    ctx: &'a Editor,
    wanted: Wanted,
    edited: Option<Stored<v1::Route>>,
) -> Asking<'a, v1::Route> {
    Asking {
        pages,
        ctx,
        wanted,
        here: "alerts",
        list: Link::to(LIST, "Routing"),
        can_try: false,
        load,
        form: Form {
            table: &ROUTE,
            kind: "",
            layout: &LAYOUT,
        },
        about: match edited {
            Some(stored) => About::Edited(stored),
            None => About::New {
                heading: "New route",
                form: "/new/route".to_owned(),
                kinds: Vec::new(),
                like: None,
            },
        },
    }
}

fn load(ctx: &Viewer, reference: &str) -> api::Result<Stored<v1::Route>> {
    let route = api::route::find(ctx, reference)?;
    Ok(Stored {
        id: route.id.to_string(),
        name: route.name.to_string(),
        // Channels by id.
        message: route_to_wire(&route, "", &|_| None),
        version: route.version,
        page: path(route.id),
        form: format!("{LIST}/{}/edit", route.id),
    })
}

/// Its place in the list: a route has no page of its own.
fn path(id: impl Display) -> String {
    format!("{LIST}#r-{id}")
}

async fn take(asking: Asking<'_, v1::Route>, given: Given) -> PageResult {
    if let Some(response) = asking.skip_untouched(&given) {
        return Ok(response);
    }
    let mut problems = Problems::none();
    let route = asking.read(&given, &mut problems);
    if problems.is_empty() && asking.is_late(&given) {
        return asking.too_late(given, &route);
    }
    let named = v1::Route {
        name: asking.name(&given, &mut problems),
        etag: version(&given).to_string(),
        ..route.clone()
    };
    let (ctx, named) = (asking.ctx, Some(named));
    let saved = if let Some(r#ref) = asking.edited_id() {
        let request = request!(UpdateRouteRequest {
            r#ref,
            route: named
        });
        submit(ctx, problems, request, validate_update, update).await
    } else {
        let request = request!(CreateRouteRequest { route: named });
        submit(ctx, problems, request, validate_create, create).await
    };
    match saved {
        Ok(saved) => Ok(see_other(&path(saved.id))),
        Err(error) => asking.refused(given, &route, error),
    }
}
