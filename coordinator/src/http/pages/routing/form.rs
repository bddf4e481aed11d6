//! The form of a route, for a new one or one that is edited.

use axum::Form as Posted;
use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_common::id::RouteId;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::channel::route_to_wire;
use vigilmon_proto::convert::route::draft_from_wire;
use vigilmon_proto::keys::ROUTE;
use vigilmon_proto::v1;

use super::{LIST, find};
use crate::engine::CommandError;
use crate::http::pages::fields::{Form, Given, Group, Layout, Sent, look};
use crate::http::pages::form_page::{About, Asking, Link, Stored, add_new, by, version};
use crate::http::pages::guard::Editor;
use crate::http::pages::{Pages, Wanted, no, see_other};
use crate::web_sessions::SignedIn;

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
pub(crate) async fn new(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
) -> Response {
    asking(&pages, &user, wanted, None).begin()
}

/// Saves a new one.
pub(crate) async fn add(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Posted(sent): Sent,
) -> Response {
    let asking = asking(&pages, &user, wanted, None);
    take(asking, None, Given::sent(sent)).await
}

/// The form, filled with what a route is.
pub(crate) async fn edit(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> Response {
    match find(&pages.site.engine, &reference) {
        Ok(route) => asking(&pages, &user, wanted, Some(&route)).begin(),
        Err(error) => no(&error),
    }
}

/// Saves what was edited, unless somebody else saved it meanwhile.
pub(crate) async fn save(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
    Posted(sent): Sent,
) -> Response {
    match find(&pages.site.engine, &reference) {
        Ok(route) => {
            let asking = asking(&pages, &user, wanted, Some(&route));
            take(asking, Some(route.id), Given::sent(sent)).await
        }
        Err(error) => no(&error),
    }
}

/// The form of a new route, or of a stored one.
fn asking<'a>(
    pages: &'a Pages,
    user: &'a SignedIn,
    wanted: Wanted,
    edited: Option<&Route>,
) -> Asking<'a, v1::Route> {
    Asking {
        pages,
        user,
        wanted,
        here: "alerts",
        list: Link::to(LIST, "Routing"),
        can_try: false,
        form: Form {
            table: &ROUTE,
            kind: "",
            layout: &LAYOUT,
        },
        about: match edited {
            Some(route) => About::Edited(stored(route)),
            None => About::New {
                heading: "New route",
                form: "/new/route".to_owned(),
                kinds: Vec::new(),
                like: None,
            },
        },
    }
}

fn stored(route: &Route) -> Stored<v1::Route> {
    Stored {
        name: route.name.to_string(),
        // Channels by id.
        message: route_to_wire(route, "", &|_| None),
        version: route.version,
        page: path(route),
        form: format!("{LIST}/{}/edit", route.id),
    }
}

/// Its place in the list: a route has no page of its own.
fn path(route: &Route) -> String {
    format!("{LIST}#r-{}", route.id)
}

async fn take(asking: Asking<'_, v1::Route>, edited: Option<RouteId>, given: Given) -> Response {
    if let Some(response) = asking.skip_untouched(&given) {
        return response;
    }
    let engine = &asking.pages.site.engine;
    let now = |id: RouteId| find(engine, &id.to_string()).map(|route| stored(&route));
    let mut problems = Problems::none();
    let route = asking.read(&given, &mut problems);
    if let Some(id) = edited
        && problems.is_empty()
        && asking.is_late(&given)
    {
        return asking.too_late(given, &route, now(id));
    }
    let named = v1::Route {
        name: given.one("name").trim().to_owned(),
        ..route.clone()
    };
    let draft = draft_from_wire(named, &mut problems);
    if let Err(found) = draft.check(&*engine.directory().read()) {
        add_new(&mut problems, found);
    }
    if !problems.is_empty() {
        return asking.answer(&given, &problems);
    }
    let over = edited.map(|id| (id, Some(version(&given))));
    match (
        engine.save_route(by(asking.user), draft, over).await,
        edited,
    ) {
        (Ok(route), _) => see_other(&path(&route)),
        (Err(CommandError::Conflict { .. }), Some(id)) => asking.too_late(given, &route, now(id)),
        (Err(error), _) => asking.refused(&given, error),
    }
}
