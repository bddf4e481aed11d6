//! Channels and routes as notifications are decided on.

use std::collections::BTreeMap;

use crate::id::{ChannelId, Epoch, RouteId};
use crate::incident::{Incident, Subject};
use crate::name::Region;
use crate::notify::body::Body;
use crate::notify::channel::{Channel, Route};
use crate::outcome::ReasonCode;
use crate::silence::Silence;

/// What of the configuration a notification is decided on, as it stands now.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Routing {
    /// Every channel of the project.
    pub channels: BTreeMap<ChannelId, Channel>,
    /// Every route of the project.
    pub routes: BTreeMap<RouteId, Route>,
    /// Every silence that is kept, oldest first.
    pub silences: Vec<Silence>,
    /// Display names of regions that the operator set; the others follow from the region's id.
    pub region_names: BTreeMap<Region, String>,
    /// The coordinator's address for people, for links.
    pub public_url: String,
    /// The store's life: a part of every key.
    pub epoch: Epoch,
}

impl Routing {
    /// The channel that gets a copy of what this one cannot deliver.
    pub(super) fn fallback(&self, channel: ChannelId) -> Option<ChannelId> {
        let fallback = self.channels.get(&channel)?.fallback?;
        self.channels.contains_key(&fallback).then_some(fallback)
    }

    /// Whether an incident is the failure of this very channel.
    pub(super) fn tells_own_failure(&self, incident: &Incident, channel: ChannelId) -> bool {
        match &incident.subject {
            Subject::System(facts) if incident.reason.code == ReasonCode::ChannelFailing => {
                let channel = self.channels.get(&channel);
                channel.is_some_and(|c| c.name.as_str() == facts.about)
            }
            Subject::System(_) | Subject::Monitor(_) => false,
        }
    }

    /// The operator's names of the regions in a body, frozen with the row.
    pub(super) fn names_in(&self, body: &Body) -> BTreeMap<Region, String> {
        let Some(regions) = &body.data.regions else {
            return BTreeMap::new();
        };
        let named = |region: &&Region| {
            let lists = [
                &regions.failing,
                &regions.passing,
                &regions.stale,
                &regions.abstaining,
            ];
            lists
                .iter()
                .any(|l| l.iter().any(|id| id == region.as_str()))
        };
        let set = self.region_names.iter();
        set.filter(|(region, _)| named(region))
            .map(|(region, name)| (region.clone(), name.clone()))
            .collect()
    }
}
