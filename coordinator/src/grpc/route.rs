//! Routes.

use tonic::{Request, Response, Status, async_trait};
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::explain::{Explanation, explain, explain_heartbeat, explain_warnings};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::channel::route_to_wire;
use vigilmon_proto::convert::route::{draft_from_wire, explanation_to_wire};
use vigilmon_proto::v1;
use vigilmon_proto::v1::route_service_server::RouteService;

use super::auth::Caller;
use super::{Api, error, etag, page};
use crate::engine::Object;

#[async_trait]
impl RouteService for Api {
    async fn list_routes(
        &self,
        request: Request<v1::ListRoutesRequest>,
    ) -> Result<Response<v1::ListRoutesResponse>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let page = page::ByName::asked(request.page_size, &request.page_token)?;
        let directory = self.engine.directory();
        let found = page.of(directory.read().routes().values(), |one| one.name.as_str());
        let wire = found.iter().map(|one| self.route(one, project));
        let (routes, next_page_token) = page.fill(wire, |one| &one.name);
        Ok(Response::new(v1::ListRoutesResponse {
            routes,
            next_page_token,
        }))
    }

    async fn get_route(
        &self,
        request: Request<v1::GetRouteRequest>,
    ) -> Result<Response<v1::Route>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let route = self.stored_route(&request.r#ref)?;
        Ok(Response::new(self.route(&route, project)))
    }

    async fn create_route(
        &self,
        request: Request<v1::CreateRouteRequest>,
    ) -> Result<Response<v1::Route>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let given = request.route.ok_or_else(|| error::absent("route"))?;
        let configuration = self.engine.configuration();
        let made = self
            .engine
            .save_route(caller.actor(), draft(given)?, None)
            .await;
        let mut made = self.route(&made.map_err(error::status)?, project);
        made.unheard = self.silenced_since(&configuration);
        Ok(Response::new(made))
    }

    async fn update_route(
        &self,
        request: Request<v1::UpdateRouteRequest>,
    ) -> Result<Response<v1::Route>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        let given = request.route.ok_or_else(|| error::absent("route"))?;
        let stored = self.stored_route(&request.r#ref)?;
        let over = (stored.id, etag(&given.etag));
        let before = self.route(&stored, project);
        let paths = request.update_mask.unwrap_or_default().paths;
        let draft = draft(masked(before, given, &paths)?)?;
        let configuration = self.engine.configuration();
        let saved = self
            .engine
            .save_route(caller.actor(), draft, Some(over))
            .await;
        let mut saved = self.route(&saved.map_err(error::status)?, project);
        saved.unheard = self.silenced_since(&configuration);
        Ok(Response::new(saved))
    }

    async fn delete_route(
        &self,
        request: Request<v1::DeleteRouteRequest>,
    ) -> Result<Response<v1::DeleteRouteResponse>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let stored = self.stored_route(&request.r#ref)?;
        error::same_version(&request.etag, stored.version, Object::Route, &request.r#ref)?;
        let configuration = self.engine.configuration();
        let removed = self
            .engine
            .remove_route(caller.actor(), &stored.id.to_string())
            .await;
        removed.map_err(error::status)?;
        Ok(Response::new(v1::DeleteRouteResponse {
            unheard: self.silenced_since(&configuration),
        }))
    }

    async fn explain(
        &self,
        request: Request<v1::ExplainRequest>,
    ) -> Result<Response<v1::ExplainResponse>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let directory = self.engine.routing();
        // Monitors and heartbeats share one name space.
        let (name, explanations, warnings) = match self.engine.heartbeat(&request.monitor) {
            Ok(heartbeat) => {
                let explanations = explain_heartbeat(&heartbeat, &directory);
                (heartbeat.spec.name.to_string(), explanations, Vec::new())
            }
            Err(_) => {
                let monitor = self.engine.monitor(&request.monitor);
                let monitor = monitor.map_err(error::status)?;
                let warnings = explain_warnings(&monitor, &directory);
                let incidents = explain(&monitor, &directory);
                (monitor.spec.name.to_string(), incidents, warnings)
            }
        };
        let to_wire = |all: &[Explanation]| {
            let all = all.iter().map(|one| explanation_to_wire(one, &directory));
            all.collect()
        };
        Ok(Response::new(v1::ExplainResponse {
            monitor: name,
            explanations: to_wire(&explanations),
            warnings: to_wire(&warnings),
        }))
    }
}

impl Api {
    pub(super) fn route(&self, route: &Route, project: &str) -> v1::Route {
        let missing_monitors = self
            .engine
            .directory()
            .read()
            .missing_monitors(&route.monitors);
        v1::Route {
            missing_monitors,
            ..route_to_wire(route, project, &|id| self.channel_name(id))
        }
    }

    fn stored_route(&self, reference: &str) -> Result<Route, Status> {
        let directory = self.engine.directory().read();
        let found = directory.route(reference).cloned();
        found.ok_or_else(|| error::not_found(Object::Route, reference))
    }
}

/// What is stored with the fields replaced that a mask names, or all that can be when it names
/// none.
fn masked(mut stored: v1::Route, given: v1::Route, paths: &[String]) -> Result<v1::Route, Status> {
    if paths.is_empty() {
        let name = if given.name.is_empty() {
            stored.name
        } else {
            given.name.clone()
        };
        return Ok(v1::Route { name, ..given });
    }
    for path in paths {
        match path.as_str() {
            "name" => stored.name.clone_from(&given.name),
            "severities" => stored.severities.clone_from(&given.severities),
            "labels" => stored.labels.clone_from(&given.labels),
            "monitors" => stored.monitors.clone_from(&given.monitors),
            "events" => stored.events.clone_from(&given.events),
            "scopes" => stored.scopes.clone_from(&given.scopes),
            "to" => stored.to.clone_from(&given.to),
            "remind" => stored.remind = given.remind,
            "then" => stored.then.clone_from(&given.then),
            _ => {
                let remedy =
                    "use name, severities, labels, monitors, events, scopes, to, then or remind";
                return Err(error::invalid_field(
                    "update_mask",
                    "contains an unknown field",
                    remedy,
                ));
            }
        }
    }
    Ok(stored)
}

fn draft(wire: v1::Route) -> Result<RouteDraft, Status> {
    let mut problems = Problems::none();
    let draft = draft_from_wire(wire, &mut problems);
    problems
        .or(draft)
        .map_err(|problems| error::invalid(&problems))
}
