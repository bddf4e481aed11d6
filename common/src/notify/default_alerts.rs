//! What a channel receives although nothing refers to it, according to [`picks`].

use std::collections::BTreeMap;

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::Severity;

use crate::incident::Scope;
use crate::notify::matching::{About, Case, SelectionRule, picks};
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
        let receives = |scope: Scope, about: About<'_>| {
            Severity::ALL.into_iter().any(|severity| {
                let case = Case {
                    severity,
                    scope,
                    about,
                    warning: None,
                };
                picks(&case, &[], &routing).iter().any(|(id, rule)| {
                    matches!(rule, SelectionRule::Default) && members.contains(id)
                })
            })
        };
        let labels = &BTreeMap::new();
        Self {
            monitors: receives(Scope::Global, About::Monitor { name: "", labels }),
            system: receives(Scope::System, About::System),
            is_off_duty,
        }
    }
}
