//! The form for creating and editing a route.

use std::fmt::Display;

use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_api::api;
use vigilmon_api::api::route::{create, update, validate_create, validate_update};
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::notify::exclusion::NOBODY;
use vigilmon_common::problem::Problems;
use vigilmon_common::target_list::Names;
use vigilmon_proto::convert::channel::route_to_wire;
use vigilmon_proto::keys::ROUTE;
use vigilmon_proto::v1;

use super::LIST;
use crate::pages::forms::fields::{Form, FormValues, Group, Layout, field_layout};
use crate::pages::forms::form_page::{FormMode, FormRequest, Link, Stored, submit, version};
use crate::pages::forms::saved::with_unrouted;
use crate::pages::{PageResult, Pages, RenderMode};

static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            fields: &[
                field_layout("name", "Name").example("critical").hint("A new route without a name is named after its channels."),
                field_layout("severity", "Severities").hint("Select none to match all severities."),
                field_layout("labels", "Labels")
                    .label_selector()
                    .hint("One per line: key=value, key!=value, key=~regex or key!~regex. All incoming alerts have incoming=true."),
                field_layout("to", "Channels")
                    .channels()
                    .option_labels(&[(NOBODY, "Nobody")])
                    .hint("These channels are notified immediately. Select only “Nobody” to exclude what the route matches."),
            ],
        },
        Group {
            title: "Escalation",
            fields: &[field_layout("then", "Escalation steps").hint(
                "Notify more channels if the incident is not acknowledged. Delays are measured from the start of \
                 the incident and must increase with each step.",
            ),
            field_layout("remind", "Remind after")
                .hint("Later reminders are sent at increasing intervals. Leave empty to disable.")],
        },
        Group {
            title: "Advanced",
            fields: &[
                field_layout("monitor", "Monitors and heartbeats")
                    .hint("Match only these monitors and heartbeats. One name per line."),
                field_layout("event", "Events").hint("Select none to match all events except system."),
                field_layout("scope", "Scopes").hint("Select none to match only the global scope."),
            ],
        },
    ],
};

pub(crate) async fn new(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
) -> Response {
    form_request(&pages, &ctx, render_mode, None).initial_response()
}

pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    handle_form(form_request(&pages, &ctx, render_mode, None), values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    Ok(form_request(&pages, &ctx, render_mode, Some(load(&ctx, &reference)?)).initial_response())
}

/// Updates a route, unless it was changed concurrently.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    values: FormValues,
) -> PageResult {
    let request = form_request(&pages, &ctx, render_mode, Some(load(&ctx, &reference)?));
    handle_form(request, values).await
}

fn form_request<'a>(
    pages: &'a Pages,
    ctx: &'a Editor,
    render_mode: RenderMode,
    edited: Option<Stored<v1::Route>>,
) -> FormRequest<'a, v1::Route> {
    FormRequest {
        pages,
        ctx,
        render_mode,
        nav_item: "alerts",
        list: Link::to(LIST, "Routing"),
        can_test: false,
        load,
        form: Form {
            table: &ROUTE,
            kind: "",
            layout: &LAYOUT,
        },
        mode: match edited {
            Some(stored) => FormMode::Edited(stored),
            None => FormMode::New {
                heading: "New route",
                form: "/new/route".to_owned(),
                kinds: Vec::new(),
                original: None,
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

/// The route's anchor in the list. Routes have no detail page.
fn path(id: impl Display) -> String {
    format!("{LIST}#r-{id}")
}

async fn handle_form(form_request: FormRequest<'_, v1::Route>, values: FormValues) -> PageResult {
    if let Some(response) = form_request.skip_untouched(&values) {
        return Ok(response);
    }
    let mut problems = Problems::none();
    let route = form_request.read(&values, &mut problems);
    if problems.is_empty() && form_request.is_stale(&values) {
        return form_request.conflict_response(values, &route);
    }
    let mut name = form_request.name(&values, &mut problems);
    if name.is_empty() && form_request.edited_id().is_none() {
        name = proposed_name(form_request.ctx, &route);
    }
    let mut named = v1::Route {
        name,
        etag: version(&values).to_string(),
        ..route.clone()
    };
    named.make_matchers_explicit();
    let (ctx, named) = (form_request.ctx, Some(named));
    let saved = if let Some(r#ref) = form_request.edited_id() {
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
        Ok(saved) => {
            let warnings = with_unrouted(saved.warnings, saved.unheard);
            Ok(form_request.saved_response("Route saved", &path(saved.id), warnings))
        }
        Err(error) => form_request.error_response(values, &route, error),
    }
}

/// An unused name that lists the channels which the route notifies immediately.
fn proposed_name(ctx: &Viewer, route: &v1::Route) -> String {
    let channels = route.to.iter();
    let channels = channels.filter_map(|reference| api::channel::find(ctx, reference).ok());
    let channels: Vec<String> = channels.map(|it| it.name.to_string()).collect();
    let name = match channels.is_empty() {
        true => "route".to_owned(),
        false => channels.join("-"),
    };
    let resources = ctx.resources();
    let taken = resources.routes().values().map(|it| it.name.to_string());
    Names::new(taken).unused(&name)
}
