//! The API methods that manage routes and explain the routing of a monitor, heartbeat or alert.

use std::collections::BTreeMap;

use vigilmon_common::id::RouteId;
use vigilmon_common::monitor::Severity;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::explain::{self, Explanation};
use vigilmon_common::notify::gaps::Gaps;
use vigilmon_common::notify::hold::Reason;
use vigilmon_common::notify::matching::{MatchInput, silence_matches, silenced};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::WithStoredNames;
use vigilmon_proto::convert::channel::route_to_wire;
use vigilmon_proto::convert::route::{draft_from_wire, explanation_to_wire, updated};
use vigilmon_proto::v1;

use super::holds::Holds;
use super::warnings::{new_gaps, route_warnings, unrouted_since};
use super::{
    Editor, Object, Result, Viewer, dependency, error, etag, names, page, silence, subjects,
};

/// The route that an update replaces, and its expected version.
type Replaces = (RouteId, Option<u64>);

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListRoutesRequest,
) -> Result<v1::ListRoutesResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let found = page.of(ctx.directory().routes().values(), |one| one.name.as_str());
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

pub async fn create(ctx: &Editor, request: v1::CreateRouteRequest) -> Result<v1::Route> {
    save(ctx, new_draft(ctx, request)?, None).await
}

pub async fn validate_create(ctx: &Editor, request: v1::CreateRouteRequest) -> Result<()> {
    let name = request.route.as_ref().map_or("", |it| &it.name);
    let taken = names::in_use(ctx, Object::Route, name, "");
    error::combine_problems(taken, new_draft(ctx, request))
}

pub async fn update(ctx: &Editor, request: v1::UpdateRouteRequest) -> Result<v1::Route> {
    let input = error::required(request.route, "route")?;
    // The fields outside the mask are copied from `stored`, which would undo a concurrent update.
    let _turn = ctx.lock_applies().await;
    let stored = find(ctx, &request.r#ref)?;
    error::check_etag(
        &input.etag,
        stored.version,
        Object::Route,
        stored.name.as_str(),
    )?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let draft = edited_draft(ctx, &stored, &input, &mask)?;
    save(ctx, draft, Some((stored.id, etag(&input.etag)))).await
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateRouteRequest) -> Result<()> {
    let input = error::required(request.route, "route")?;
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let taken = names::in_use(ctx, Object::Route, &input.name, &request.r#ref);
    error::combine_problems(taken, edited_draft(ctx, &stored, &input, &mask))
}

pub async fn delete(
    ctx: &Editor,
    request: v1::DeleteRouteRequest,
) -> Result<v1::DeleteRouteResponse> {
    let stored = find(ctx, &request.r#ref)?;
    error::check_etag(&request.etag, stored.version, Object::Route, &request.r#ref)?;
    let before = ctx.configuration();
    ctx.remove_route(&stored.id.to_string()).await?;
    Ok(v1::DeleteRouteResponse {
        unheard: unrouted_since(ctx, &before),
        warnings: new_gaps(&before, &ctx.configuration(), ctx.now()),
    })
}

pub async fn explain(ctx: &Viewer, request: v1::ExplainRequest) -> Result<v1::ExplainResponse> {
    let routing = ctx.effective_routing();
    let mut problems = Problems::none();
    match (request.monitor.is_empty(), request.labels.is_empty()) {
        (true, false) if request.labels.keys().any(|key| key.ends_with('!')) => problems.add(
            "labels",
            "has a key that ends in `!`",
            "specify the labels of one alert, as key=value",
        ),
        (true, false) => {
            let labels = request.labels.into_iter().collect();
            return Ok(explain_alert(ctx, &labels, &routing));
        }
        (false, true) => {}
        (true, true) => problems.add(
            "labels",
            "is required without a monitor",
            "specify a monitor or the labels of an alert",
        ),
        (false, false) => problems.add(
            "labels",
            "cannot be combined with a monitor",
            "specify only one of them",
        ),
    }
    problems.or(())?;
    let (name, explanations, warnings) = explanations(ctx, &request.monitor, &routing)?;
    let holds = Holds::of(ctx, &request.monitor);
    let with_holds = |one: &Explanation| {
        let mut wire = explanation_to_wire(one, &routing);
        for (wire, notified) in wire.heard.iter_mut().zip(&one.selected) {
            wire.held = holds
                .as_ref()
                .and_then(|it| it.reason(one, notified))
                .unwrap_or_default();
        }
        wire
    };
    let to_wire = |all: &[Explanation]| all.iter().map(with_holds).collect();
    Ok(v1::ExplainResponse {
        monitor: name,
        explanations: to_wire(&explanations),
        warnings: to_wire(&warnings),
        ancestors: dependency::ancestors(ctx, &request.monitor),
        down_ancestors: dependency::current_outages(ctx, &request.monitor),
        alert_silences: Vec::new(),
    })
}

fn explain_alert(
    ctx: &Viewer,
    labels: &BTreeMap<String, String>,
    routing: &Routing,
) -> v1::ExplainResponse {
    let now = ctx.now();
    let (alert, explanation) = explain::explain_alert(labels, routing, now);
    let input = MatchInput::alert(&alert.details.labels, alert.severity);
    let mut wire = explanation_to_wire(&explanation, routing);
    for (wire, notified) in wire.heard.iter_mut().zip(&explanation.selected) {
        let active = silenced(&input, Some(notified.channel), routing, now);
        wire.held = active
            .map(|it| Reason::Silence(it).to_string())
            .unwrap_or_default();
    }
    let silences = routing.silences.iter();
    let silences = silences.filter(|it| !it.is_over(now) && silence_matches(it, &input));
    v1::ExplainResponse {
        monitor: alert.details.name.clone(),
        explanations: vec![wire],
        alert_silences: silences.map(|it| silence::to_wire(ctx, it)).collect(),
        ..v1::ExplainResponse::default()
    }
}

/// The name of a monitor or heartbeat, and the routing of its incidents and of its warnings.
pub fn explanations(
    ctx: &Viewer,
    reference: &str,
    routing: &Routing,
) -> Result<(String, Vec<Explanation>, Vec<Explanation>)> {
    // Monitors and heartbeats share one namespace.
    if let Ok(heartbeat) = ctx.heartbeat(reference) {
        let incidents = explain::explain_heartbeat(&heartbeat, routing);
        return Ok((heartbeat.spec.name.to_string(), incidents, Vec::new()));
    }
    let monitor = ctx.monitor(reference)?;
    let incidents = explain::explain(&monitor, routing);
    let warnings = explain::explain_warnings(&monitor, routing);
    Ok((monitor.spec.name.to_string(), incidents, warnings))
}

/// The channels and warnings that the routes leave out.
pub fn gaps(ctx: &Viewer) -> Gaps {
    let (routing, directory) = (ctx.routing(), ctx.directory());
    Gaps::find(
        directory.monitors().map(AsRef::as_ref),
        directory.heartbeats().map(AsRef::as_ref),
        Severity::Info,
        &routing,
        directory.overrides(),
        ctx.now(),
    )
}

/// Finds a route by ID or name.
pub fn find(ctx: &Viewer, reference: &str) -> Result<Route> {
    let found = ctx.directory().route(reference).cloned();
    found.ok_or_else(|| error::not_found(Object::Route, reference))
}

async fn save(ctx: &Editor, draft: RouteDraft, replaces: Option<Replaces>) -> Result<v1::Route> {
    let before = ctx.configuration();
    let saved = ctx.save_route(draft, replaces).await?;
    let after = ctx.configuration();
    let mut warnings = new_gaps(&before, &after, ctx.now());
    warnings.extend(route_warnings(ctx, &saved, &after.routing()));
    warnings.extend(subjects::with(ctx, |it| it.route_warning(&saved)));
    Ok(v1::Route {
        unheard: unrouted_since(ctx, &before),
        warnings,
        ..to_wire(ctx, &saved)
    })
}

fn new_draft(ctx: &Viewer, request: v1::CreateRouteRequest) -> Result<RouteDraft> {
    let input = error::required(request.route, "route")?;
    draft(ctx, input, None)
}

fn edited_draft(
    ctx: &Viewer,
    stored: &Route,
    input: &v1::Route,
    mask: &[String],
) -> Result<RouteDraft> {
    let merged = updated(&to_wire(ctx, stored), input, mask)?;
    draft(ctx, merged, Some(stored))
}

/// Converts and validates a route. It may keep the monitor names and labels of the `stored` one.
fn draft(ctx: &Viewer, wire: v1::Route, stored: Option<&Route>) -> Result<RouteDraft> {
    let mut problems = Problems::none();
    let draft = draft_from_wire(wire, &mut problems);
    ctx.project_settings()
        .check_route_patterns(&draft, stored)?;
    let names = WithStoredNames {
        names: &*ctx.directory(),
        stored: stored.map_or(&[], |it| &it.monitors),
        labels: stored.map(|it| it.labels.equalities()).unwrap_or_default(),
    };
    draft.check_new_matchers(stored, &mut problems);
    error::combine_problems(problems, draft.check(&names))?;
    Ok(draft)
}

fn to_wire(ctx: &Viewer, route: &Route) -> v1::Route {
    let missing_monitors = ctx.directory().missing_monitors(&route.monitors);
    v1::Route {
        missing_monitors,
        ..route_to_wire(route, ctx.project(), &|id| ctx.channel_name(id))
    }
}
