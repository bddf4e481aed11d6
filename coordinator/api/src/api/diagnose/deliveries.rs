//! Findings about channels whose latest delivery failed and is not retried.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::shell::shell_word;
use vigilmon_proto::v1::{Finding, FindingLevel};
use vigilmon_store::{DeliveryCursor, DeliveryResult};

use super::{finding, watched};
use crate::api::Viewer;

/// How many of a channel's newest attempts are searched for one that ended a delivery.
const ATTEMPTS_MAX: usize = 50;

/// The findings under `channels`, and those under `reports` for channels that receive no alerts.
/// Disabled channels have their own finding.
pub(super) async fn dead(
    ctx: &Viewer,
    routing: &Routing,
) -> (BTreeMap<ChannelId, Finding>, Vec<Finding>) {
    let assigned: BTreeSet<_> = watched(&ctx.directory())
        .flat_map(|it| it.notify)
        .copied()
        .collect();
    let recipients = routing.alert_recipients(&Vec::from_iter(assigned));
    let (mut alerts, mut reports) = (BTreeMap::new(), Vec::new());
    for channel in routing.channels.values() {
        if channel.kind.is_rotation() || channel.disabled.is_some() {
            continue;
        }
        // The caller reports a store failure.
        let attempts = ctx.deliveries(channel, DeliveryCursor::END, ATTEMPTS_MAX);
        let mut attempts = attempts.await.unwrap_or_default().into_iter();
        let latest =
            attempts.find(|it| matches!(it.result, DeliveryResult::Sent | DeliveryResult::Dead));
        if let Some(dead) = latest.filter(|it| it.result == DeliveryResult::Dead) {
            let text = format!(
                "the last delivery to {} failed: {}",
                channel.name, dead.detail
            );
            let name = shell_word(channel.name.as_str());
            let remedy = format!("fix the channel, then run `vigilmon channel test {name}`");
            if recipients.contains(&channel.id) {
                alerts.insert(
                    channel.id,
                    finding("channels", FindingLevel::Warn, text, &remedy),
                );
            } else {
                reports.push(finding("reports", FindingLevel::Warn, text, &remedy));
            }
        }
    }
    (alerts, reports)
}
