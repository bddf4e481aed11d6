//! Dependencies on the pages of monitors, heartbeats and incidents.

use std::sync::Arc;

use vigilmon_api::api;
use vigilmon_api::api::dependency::{affected, down_ancestors, is_down};
use vigilmon_api::api::{Viewer, alphabetical};
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::Incident;
use vigilmon_proto::v1;

use crate::pages::incident::subject_path;

/// The maximum number of links in one list.
const LINKS_MAX: usize = 20;

/// Links to monitors and heartbeats. Those that are down come first.
#[derive(Default)]
pub(crate) struct Links {
    pub(crate) shown: Vec<Link>,
    /// How many are not shown.
    pub(crate) more: usize,
}

pub(crate) struct Link {
    pub(crate) name: String,
    pub(crate) path: String,
    pub(crate) is_down: bool,
}

impl Links {
    fn new(ctx: &Viewer, ids: &[MonitorId], is_down: impl Fn(MonitorId) -> bool) -> Self {
        let down: Vec<bool> = ids.iter().map(|id| is_down(*id)).collect();
        let directory = ctx.resources();
        let link = |(id, is_down): (&MonitorId, bool)| {
            Some(Link {
                name: directory.watched_name(*id)?.to_string(),
                path: subject_path(*id, &directory)?,
                is_down,
            })
        };
        let mut shown: Vec<Link> = ids.iter().zip(down).filter_map(link).collect();
        shown.sort_by(|a, b| {
            b.is_down
                .cmp(&a.is_down)
                .then_with(|| alphabetical(&a.name, &b.name))
        });
        let more = shown.len().saturating_sub(LINKS_MAX);
        shown.truncate(LINKS_MAX);
        Self { shown, more }
    }
}

/// The parents of a monitor or heartbeat, and its direct and indirect dependents.
#[derive(Default)]
pub(crate) struct Dependencies {
    pub(crate) parents: Links,
    pub(crate) dependents: Links,
    pub(crate) holds_alerts: bool,
}

impl Dependencies {
    /// The caller must not hold the directory lock.
    pub(crate) fn of(ctx: &Viewer, id: MonitorId) -> Self {
        let graph = Arc::clone(ctx.resources().dependencies());
        Self {
            holds_alerts: api::dependency::held_count(ctx, id) > 0,
            parents: Links::new(ctx, graph.parents(id), |id| is_down(ctx, id)),
            dependents: Links::new(ctx, &graph.dependents(id), |id| is_down(ctx, id)),
        }
    }
}

/// An incident's failing ancestors and dependents.
#[derive(Default)]
pub(crate) struct RelatedOutages {
    pub(crate) ancestors: Vec<v1::AncestorIncident>,
    pub(crate) affected: Links,
}

impl RelatedOutages {
    /// Whether an ancestor still holds notifications of the incident.
    pub(crate) fn is_holding(&self) -> bool {
        self.ancestors.iter().any(|ancestor| ancestor.holding)
    }

    pub(crate) async fn of(ctx: &Viewer, incident: &Incident) -> api::Result<Self> {
        let ancestors = down_ancestors(ctx, incident).await?;
        // All of them fail, so none is marked.
        let affected = Links::new(ctx, &affected(ctx, incident), |_| false);
        Ok(Self {
            ancestors,
            affected,
        })
    }
}
