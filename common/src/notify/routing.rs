//! The part of a project's configuration that notifications depend on.

use std::collections::BTreeMap;

use vigilmon_model::id::{ChannelId, Epoch, RouteId};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::ReasonCode;

use crate::incident::{Incident, Subject};
use crate::notify::body::Body;
use crate::notify::channel::{Channel, Route};
use crate::silence::Silence;

/// A snapshot of a project's notification configuration.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Routing {
    pub channels: BTreeMap<ChannelId, Channel>,
    pub routes: BTreeMap<RouteId, Route>,
    /// All retained silences, oldest first.
    pub silences: Vec<Silence>,
    /// Custom region display names. The others are derived from the region ID.
    pub region_names: BTreeMap<Region, String>,
    /// The base URL for links.
    pub public_url: String,
    /// The store epoch, which is part of every idempotency key.
    pub epoch: Epoch,
}

impl Routing {
    /// A channel's fallback channel, if it exists.
    pub(super) fn fallback(&self, channel: ChannelId) -> Option<ChannelId> {
        let fallback = self.channels.get(&channel)?.fallback?;
        self.channels.contains_key(&fallback).then_some(fallback)
    }

    /// Whether the incident reports the failure of this channel.
    pub(super) fn is_own_failure(&self, incident: &Incident, channel: ChannelId) -> bool {
        match &incident.subject {
            Subject::System(facts) if incident.reason.code == ReasonCode::ChannelFailing => {
                let channel = self.channels.get(&channel);
                channel.is_some_and(|c| c.name.as_str() == facts.about)
            }
            Subject::System(_) | Subject::Monitor(_) => false,
        }
    }

    /// The custom display names of the regions in a payload, to be stored in its outbox entry.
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
