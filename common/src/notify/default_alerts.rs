//! What a channel receives although nothing refers to it, according to [`select_channels`].

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::Severity;
use vigilmon_model::text::abbreviated;

use crate::incident::Scope;
use crate::notify::channel::Channel;
use crate::notify::matching::{MatchInput, MatchSubject, SelectionRule, select_channels};
use crate::notify::on_call::OnCall;
use crate::notify::routing::Routing;

/// What default routing sends to a channel, or to the members of a rotation.
#[derive(Clone, Copy, Debug)]
pub struct DefaultAlerts {
    /// The alerts of monitors and heartbeats without assigned channels.
    pub monitors: bool,
    /// The system incidents that no route matches.
    pub system: bool,
    /// Whether the channel receives neither until its next shift.
    pub is_off_duty: bool,
}

impl DefaultAlerts {
    #[must_use]
    pub fn of(channel: ChannelId, mut routing: Routing) -> Self {
        let is_off_duty = routing.on_call.is_off_duty(channel);
        // Without a schedule, the result covers every shift.
        routing.on_call = OnCall::default();
        let members = routing.expand(&[channel]);
        let [monitors, system] =
            recipients(&routing).map(|all| members.iter().any(|id| all.contains(id)));
        Self {
            monitors,
            system,
            is_off_duty,
        }
    }
}

/// Returns a warning if a change of the rotation `former` leaves channels without any rotation, so
/// that default routing notifies them at all times. `after` is the routing after the change.
#[must_use]
pub fn former_members_warning(former: &Channel, after: &Routing) -> Option<String> {
    let rotation = former.kind.rotation()?;
    let [monitors, system] = recipients(after);
    let members = rotation.member_channels().chain(rotation.otherwise);
    let members = members
        .filter(|id| system.contains(id) && !after.rotations().any(|(_, it)| it.refers_to(*id)));
    let channels = members.filter_map(|id| after.channels.get(&id));
    let enabled = channels.filter(|it| it.disabled.is_none());
    let names: BTreeSet<&str> = enabled.map(|it| it.name.as_str()).collect();
    let (is, receives, them) = match names.len() {
        0 => return None,
        1 => ("is", "it receives", "it"),
        _ => ("are", "they receive", "them"),
    };
    let (alerts, routes) = match monitors.is_empty() {
        true => (
            "the system incidents that no route matches",
            "a `system` route",
        ),
        false => (
            "system incidents and the alerts of all monitors and heartbeats without assigned channels",
            "a route for alerts and a `system` route",
        ),
    };
    Some(format!(
        "{} {is} no longer in a rotation, so at all times {receives} {alerts}; to prevent that, \
         delete {them}, or add {routes}",
        abbreviated(names)
    ))
}

/// The channels to which default routing sends the alerts of monitors, and system incidents.
fn recipients(routing: &Routing) -> [BTreeSet<ChannelId>; 2] {
    let labels = &BTreeMap::new();
    let monitor = (Scope::Global, MatchSubject::Monitor { name: "", labels });
    [monitor, (Scope::System, MatchSubject::System)].map(|(scope, about)| {
        let all = Severity::ALL.into_iter().flat_map(|severity| {
            let input = MatchInput {
                severity,
                scope,
                subject: about,
                warning: None,
            };
            select_channels(&input, &[], routing)
        });
        let by_default = all.filter(|(_, rule)| matches!(rule, SelectionRule::Default));
        by_default.map(|(id, _)| id).collect()
    })
}
