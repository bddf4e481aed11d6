//! The channels of an [audience](crate::notify::audience).

use std::collections::BTreeSet;

use vigilmon_model::id::ChannelId;

use crate::notify::channel::event;
use crate::notify::matching::{MatchInput, SelectionRule, includes_event, select_channels};
use crate::notify::routing::Routing;

/// Returns the channels to notify when a monitor is down below its quorum, including the silenced
/// ones. `monitor` is the global incident that it would have with a quorum, and `notify` is its own
/// channel list.
///
/// The recipients are the channels of that incident and of the routes for system incidents. If
/// there are none, the default channels are notified, as for any other system incident.
#[must_use]
pub fn outage_channels(
    monitor: &MatchInput<'_>,
    notify: &[ChannelId],
    routing: &Routing,
) -> BTreeSet<ChannelId> {
    let system = MatchInput::system(monitor.severity);
    let own = select_channels(monitor, notify, routing).into_iter();
    let own = own.filter(|(_, by)| includes_event(by.events(), event::OPENED));
    let routed = select_channels(&system, &[], routing).into_iter();
    let routed = routed.filter(|(_, by)| matches!(by, SelectionRule::Route(_)));
    let mut channels: BTreeSet<_> = own.chain(routed).map(|(channel, _)| channel).collect();
    if channels.is_empty() {
        channels.extend(routing.default_recipients(monitor));
    }
    channels
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fleet::system;
    use crate::fleet::unevaluated::outages;
    use crate::incident::{IncidentLog, NotifiedChannel, Scope};
    use crate::notify::channel::Route;
    use crate::notify::plan::plan;
    use crate::notify::testkit::{START, channel_id, incident, route, routing};

    fn for_events(n: u8, event: &str) -> Route {
        Route {
            events: vec![event.to_owned()],
            ..route(n, &[n])
        }
    }

    #[test]
    fn a_system_route_does_not_add_a_channel_that_was_left_out() {
        let routes = vec![for_events(1, "system"), for_events(2, "system")];
        let routing = routing(&[1, 2], routes);
        let cause = outages::cause(outages::resource(1), &[], &BTreeSet::new(), START);
        let mut incident = system::open(&mut IncidentLog::default(), cause, routing.epoch, START);
        incident.notified = vec![NotifiedChannel {
            channel: channel_id(1),
            events: Vec::new(),
            opened: false,
        }];
        let entries = plan(&mut incident, &[], &routing, START, &mut || 1);
        let notified: Vec<_> = entries.iter().map(|entry| entry.channel).collect();
        assert_eq!(notified, [channel_id(1)]);
    }

    #[test]
    fn the_channels_of_the_monitor_and_of_system_routes_are_notified_or_else_all() {
        let incident = incident(Scope::Global);
        for (routes, notify, expected) in [
            (vec![], None, &[1, 2, 3, 4][..]),
            (vec![route(1, &[1])], None, &[1]),
            (vec![route(1, &[1])], Some(3), &[1, 3]),
            (vec![route(1, &[1]), for_events(2, "system")], None, &[1, 2]),
            (vec![for_events(1, "resolved")], None, &[1, 2, 3, 4]),
        ] {
            let routing = routing(&[1, 2, 3, 4], routes);
            let notify: Vec<_> = notify.into_iter().map(channel_id).collect();
            let found = outage_channels(&MatchInput::of(&incident), &notify, &routing);
            let expected = expected.iter().copied().map(channel_id).collect();
            assert_eq!(found, expected);
        }
    }
}
