//! The channels that an outage of a monitor or heartbeat notifies, for its page.

use vigilmon_api::api::{self, Viewer};
use vigilmon_common::duration;
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::Scope;
use vigilmon_common::notify::explain::{SelectedBy, SelectedChannel};
use vigilmon_common::notify::routing::Routing;

/// Each recipient, such as `lead (after 15m)`. The caller must not hold the directory lock.
pub(crate) fn recipients(ctx: &Viewer, id: MonitorId) -> Vec<String> {
    let routing = ctx.effective_routing();
    let (_, incidents, _) =
        api::route::explanations(ctx, &id.to_string(), &routing).unwrap_or_default();
    let outages = incidents.iter().filter(|it| it.scope == Scope::Global);
    outages
        .flat_map(|it| &it.selected)
        .filter_map(|selected| describe(selected, &routing))
        .collect()
}

fn describe(selected: &SelectedChannel, routing: &Routing) -> Option<String> {
    let channel = routing.channels.get(&selected.channel)?;
    let mut notes = Vec::new();
    for by in &selected.by {
        if let SelectedBy::Rotation(id) = by {
            notes.extend(
                routing
                    .channels
                    .get(id)
                    .map(|it| format!("on call for {}", it.name)),
            );
        }
    }
    notes.extend(
        selected
            .after
            .map(|delay| format!("after {}", duration::format(delay))),
    );
    if !selected.events.is_empty() {
        notes.push(format!("only {}", selected.events.join(", ")));
    }
    if channel.disabled.is_some() {
        notes.push("disabled".to_owned());
    } else if routing.failing.contains(&channel.id) {
        notes.push("failing".to_owned());
    }
    Some(if notes.is_empty() {
        channel.name.to_string()
    } else {
        format!("{} ({})", channel.name, notes.join(", "))
    })
}
