//! Routes.

use vigilmon_common::id::RouteId;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::explain::{self, Explanation};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::channel::route_to_wire;
use vigilmon_proto::convert::route::{draft_from_wire, explanation_to_wire, updated};
use vigilmon_proto::v1;

use super::warnings::unrouted_since;
use super::{Editor, Object, Result, Viewer, error, etag, page};

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListRoutesRequest,
) -> Result<v1::ListRoutesResponse> {
    let page = page::ByName::asked(request.page_size, &request.page_token)?;
    let found = page.of(ctx.resources().routes().values(), |one| one.name.as_str());
    let wire = found.iter().map(|one| to_wire(ctx, one));
    let (routes, next_page_token) = page.fill(wire, |one| &one.name);
    Ok(v1::ListRoutesResponse {
        routes,
        next_page_token,
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetRouteRequest) -> Result<v1::Route> {
    Ok(to_wire(ctx, &find(ctx, &request.r#ref)?))
}

pub(crate) async fn create(ctx: &Editor, request: v1::CreateRouteRequest) -> Result<v1::Route> {
    let given = request.route.ok_or_else(|| error::absent("route"))?;
    save(ctx, draft(given)?, None).await
}

pub(crate) async fn update(ctx: &Editor, request: v1::UpdateRouteRequest) -> Result<v1::Route> {
    let given = request.route.ok_or_else(|| error::absent("route"))?;
    let stored = find(ctx, &request.r#ref)?;
    let replaces = (stored.id, etag(&given.etag));
    let mask = request.update_mask.unwrap_or_default().paths;
    let wanted = updated(&to_wire(ctx, &stored), &given, &mask)?;
    save(ctx, draft(wanted)?, Some(replaces)).await
}

pub(crate) async fn delete(
    ctx: &Editor,
    request: v1::DeleteRouteRequest,
) -> Result<v1::DeleteRouteResponse> {
    let stored = find(ctx, &request.r#ref)?;
    error::check_etag(&request.etag, stored.version, Object::Route, &request.r#ref)?;
    let before = ctx.configuration();
    ctx.remove_route(&stored.id.to_string()).await?;
    Ok(v1::DeleteRouteResponse {
        unheard: unrouted_since(ctx, &before),
    })
}

pub(crate) async fn explain(
    ctx: &Viewer,
    request: v1::ExplainRequest,
) -> Result<v1::ExplainResponse> {
    let routing = ctx.routing();
    // Monitors and heartbeats share one namespace.
    let (name, explanations, warnings) = match ctx.heartbeat(&request.monitor) {
        Ok(heartbeat) => {
            let incidents = explain::explain_heartbeat(&heartbeat, &routing);
            (heartbeat.spec.name.to_string(), incidents, Vec::new())
        }
        Err(_) => {
            let monitor = ctx.monitor(&request.monitor)?;
            let warnings = explain::explain_warnings(&monitor, &routing);
            let incidents = explain::explain(&monitor, &routing);
            (monitor.spec.name.to_string(), incidents, warnings)
        }
    };
    let to_wire = |all: &[Explanation]| {
        let all = all.iter().map(|one| explanation_to_wire(one, &routing));
        all.collect()
    };
    Ok(v1::ExplainResponse {
        monitor: name,
        explanations: to_wire(&explanations),
        warnings: to_wire(&warnings),
    })
}

/// Finds a route by ID or name.
pub(crate) fn find(ctx: &Viewer, reference: &str) -> Result<Route> {
    let found = ctx.resources().route(reference).cloned();
    found.ok_or_else(|| error::not_found(Object::Route, reference))
}

async fn save(
    ctx: &Editor,
    draft: RouteDraft,
    replaces: Option<(RouteId, Option<u64>)>,
) -> Result<v1::Route> {
    let before = ctx.configuration();
    let saved = ctx.save_route(draft, replaces).await?;
    Ok(v1::Route {
        unheard: unrouted_since(ctx, &before),
        ..to_wire(ctx, &saved)
    })
}

fn draft(wire: v1::Route) -> Result<RouteDraft, Problems> {
    let mut problems = Problems::none();
    let draft = draft_from_wire(wire, &mut problems);
    problems.or(draft)
}

fn to_wire(ctx: &Viewer, route: &Route) -> v1::Route {
    let missing_monitors = ctx.resources().missing_monitors(&route.monitors);
    v1::Route {
        missing_monitors,
        ..route_to_wire(route, ctx.project(), &|id| ctx.channel_name(id))
    }
}
