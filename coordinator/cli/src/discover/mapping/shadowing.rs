//! Finds the routes whose HTTP check cannot detect a stopped container.
//!
//! Traefik removes the routers of such a container. If another one serves a shorter prefix, it then
//! receives the requests, and often responds with 200.

use std::collections::{HashMap, HashSet};

use super::hosts;
use crate::discover::source::{Object, Route, Transient, Workload};

/// The paths that containers serve, by host. Stopped containers count, so that an outage removes no
/// heartbeat.
pub(super) struct Prefixes(HashMap<String, HashSet<String>>);

impl Prefixes {
    pub(super) fn of(objects: &[Object]) -> Self {
        let mut paths = HashMap::<String, HashSet<String>>::new();
        let services = objects.iter().filter(|it| is_service(it));
        for route in services.flat_map(|it| &it.routes) {
            if let Some(host) = route.literal_host()
                && !route.is_below_root
            {
                let path = route.path.as_deref().unwrap_or("/");
                paths.entry(host).or_default().insert(path.to_owned());
            }
        }
        Self(paths)
    }

    /// The routes of an object that another container would take over.
    pub(super) fn shadowed(&self, object: &Object) -> Vec<Route> {
        if !is_service(object) {
            return Vec::new();
        }
        let mut routes = hosts(&object.routes);
        for route in routes.iter_mut().filter(|it| it.is_below_root) {
            // Nothing else distinguishes a pattern from the host's other routes.
            route.path = object.settings.get("path").cloned();
        }
        // Each has the object's shortest path, so a shorter one belongs to another container.
        routes.retain(|route| {
            let path = route.path.as_deref().unwrap_or("/");
            let mut others = self.0.get(&route.host).into_iter().flatten();
            others.any(|it| it.len() < path.len() && path.starts_with(it.as_str()))
        });
        routes
    }
}

fn is_service(object: &Object) -> bool {
    matches!(object.workload, Some(Workload::Container(_)))
        && object.transient != Some(Transient::OneOff)
}
