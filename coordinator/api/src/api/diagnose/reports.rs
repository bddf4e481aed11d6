//! Findings about report-only channels, whose failures open no incident.

use vigilmon_common::notify::routing::Routing;
use vigilmon_common::shell::shell_word;
use vigilmon_proto::v1::{Finding, FindingLevel};
use vigilmon_store::{DeliveryPlace, DeliveryResult};

use super::{finding, limited};
use crate::api::Viewer;

/// How many of a channel's newest attempts are searched for one that ended a delivery.
const ATTEMPTS_MAX: usize = 50;

/// The report-only channels whose latest delivery is dead. Disabled ones have their own finding.
pub(super) async fn undelivered(ctx: &Viewer, routing: &Routing) -> Vec<Finding> {
    let channels = routing.channels.values();
    let mut found = Vec::new();
    for channel in channels {
        if !routing.report_only.contains(&channel.id) || channel.disabled.is_some() {
            continue;
        }
        // The caller reports a store failure.
        let attempts = ctx.deliveries(channel, DeliveryPlace::END, ATTEMPTS_MAX);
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
            found.push(finding("reports", FindingLevel::Warn, text, &remedy));
        }
    }
    limited("reports", found)
}
