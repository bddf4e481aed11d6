//! Commands that save and remove routes.

use std::collections::HashMap;

use vigilmon_common::id::RouteId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::references::WithStoredNames;
use vigilmon_runtime::random;
use vigilmon_store::Change;
use vigilmon_store::undo::{ObjectKind, Removed};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, check_etag, not_found};

impl ProjectFleet<'_> {
    pub(crate) async fn save_route(
        &mut self,
        by: &Actor,
        draft: RouteDraft,
        replaces: Option<(RouteId, Option<u64>)>,
    ) -> Result<Route, Failure> {
        let now = self.context.clock.now();
        let former = match replaces {
            None => None,
            Some((id, etag)) => Some(self.find_route(id, etag)?),
        };
        let mut route = draft.check(&WithStoredNames {
            names: &*self.directory.read(),
            stored: former.as_ref().map_or(&[], |former| &former.monitors),
            labels: former
                .as_ref()
                .map(|it| it.labels.equalities())
                .unwrap_or_default(),
        })?;
        let named = self
            .directory
            .read()
            .route(route.name.as_str())
            .map(|r| r.id);
        if named.is_some() && named != former.as_ref().map(|f| f.id) {
            return Err(name_taken(&route.name).into());
        }
        let (at, random) = random::for_id(now);
        route.id = former
            .as_ref()
            .map_or_else(|| RouteId::new(at, random), |f| f.id);
        route.project = self.project.id;
        route.created_at = former.as_ref().map_or(now, |f| f.created_at);
        route.version = former.as_ref().map_or(1, |f| f.version + 1);
        let action = if former.is_some() {
            "route.update"
        } else {
            "route.create"
        };
        let object = format!("route {}", route.id);
        let mut changes = vec![
            Change::PutRoute(Box::new(route.clone())),
            audit::entry(by, action, &object, route.name.as_str(), "", now),
        ];
        let version = self.directory.read().route_version(&route, &HashMap::new());
        changes.extend(self.record_save(by, &version));
        self.commit(changes).await?;
        self.directory.write().put_route(route.clone());
        self.publish_directory();
        Ok(route)
    }

    pub(crate) async fn remove_route(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<(), Failure> {
        let found = self.directory.read().route(reference).cloned();
        let route = found.ok_or_else(|| not_found(Object::Route, reference))?;
        let now = self.context.clock.now();
        let object = format!("route {}", route.id);
        let changes = vec![
            Change::RemoveRoute(route.id),
            audit::entry(by, "route.remove", &object, route.name.as_str(), "", now),
        ];
        let removed = Removed::of(self.stored_version(ObjectKind::Route, route.id.as_bytes()));
        self.commit_removal(by, &removed, changes, |it| it.remove_route(route.id))
            .await?;
        self.publish_directory();
        Ok(())
    }

    fn find_route(&self, id: RouteId, etag: Option<u64>) -> Result<Route, CommandError> {
        let found = self.directory.read().routes().get(&id).cloned();
        let found = found.ok_or_else(|| not_found(Object::Route, &id.to_string()))?;
        check_etag(etag, found.version, Object::Route, found.name.as_str())?;
        Ok(found)
    }
}

fn name_taken(name: &Name) -> CommandError {
    CommandError::Exists {
        object: Object::Route,
        name: name.as_str().to_owned(),
    }
}
