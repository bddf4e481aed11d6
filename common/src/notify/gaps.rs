//! Finds channels and warnings that no route covers. [`super::unheard`] does the same for outages.

use std::collections::BTreeSet;

use vigilmon_model::name::Name;

use crate::fleet::coverage::abbreviated;
use crate::heartbeat::Heartbeat;
use crate::notify::channel::event;
use crate::notify::matching::{Case, picks};
use crate::notify::routing::Routing;
use crate::notify::unheard::Watched;

/// The channels and warnings that default routing would cover, but the current routes do not.
#[derive(Debug, Default)]
pub struct Gaps {
    /// The enabled channels that no route, `notify` list, fallback, rotation or report uses.
    channels: BTreeSet<Name>,
    /// The monitors whose `degraded` warnings reach no channel.
    slow: BTreeSet<Name>,
}

impl Gaps {
    /// Finds the gaps of a project. Each monitor comes with whether it can send `degraded` warnings.
    pub fn find<'a>(
        monitors: impl Iterator<Item = (Watched<'a>, bool)>,
        heartbeats: impl Iterator<Item = &'a Heartbeat>,
        routing: &Routing,
    ) -> Self {
        let mut gaps = Self::default();
        if routing.routes.is_empty() {
            return gaps;
        }
        let mut used: BTreeSet<_> = routing
            .channels
            .values()
            .filter_map(|it| it.fallback)
            .collect();
        for route in routing.routes.values() {
            used.extend(
                route
                    .to
                    .iter()
                    .chain(route.then.iter().flat_map(|step| &step.to)),
            );
        }
        used.extend(&routing.with_report);
        for (id, rotation) in routing.rotations() {
            used.extend(rotation.members.iter().flatten());
            used.extend(rotation.otherwise);
            used.extend(routing.expand(&[id]));
        }
        used.extend(heartbeats.flat_map(|it| &it.spec.notify));
        for (monitor, has_degraded_warnings) in monitors {
            used.extend(monitor.notify);
            let slow = Case {
                warning: Some(event::DEGRADED),
                ..Case::outage(monitor.name, monitor.labels, monitor.severity.lower())
            };
            if !monitor.paused
                && has_degraded_warnings
                && picks(&slow, monitor.notify, routing).is_empty()
            {
                gaps.slow.insert(monitor.name.clone());
            }
        }
        let rotations = routing
            .rotations()
            .filter_map(|(id, _)| routing.channels.get(&id));
        let unused = routing
            .default_channels()
            .chain(rotations)
            .filter(|it| it.disabled.is_none() && !used.contains(&it.id));
        gaps.channels = unused.map(|it| it.name.clone()).collect();
        gaps
    }

    /// The gaps that did not exist in `before`.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        Self {
            channels: &self.channels - &before.channels,
            slow: &self.slow - &before.slow,
        }
    }

    /// A problem and its remedy for each type of gap.
    pub fn problems(&self) -> impl Iterator<Item = (String, &'static str)> {
        [
            (
                "no route sends alerts to",
                &self.channels,
                "add each channel to a route, or delete it",
            ),
            (
                "no channel receives degraded warnings for",
                &self.slow,
                "add a route for the event `degraded`",
            ),
        ]
        .into_iter()
        .filter(|(_, names, _)| !names.is_empty())
        .map(|(text, names, remedy)| {
            (
                format!("{text} {}", abbreviated(names.iter().map(Name::as_str))),
                remedy,
            )
        })
    }
}
