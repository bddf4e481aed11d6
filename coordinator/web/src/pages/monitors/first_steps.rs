//! The checklist for a new project: add a monitor, add a channel, send a test.
//!
//! Progress is derived from the project's resources and deliveries. Nothing is stored for it.

use std::time::Duration;

use vigilmon_api::api::{DeliveryCursor, DeliveryResult, RequiredRole, Viewer};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::time::Time;

use crate::pages::alerts::channels::new_channel_path;

/// A project is established once it has a monitor or heartbeat of this age.
const ESTABLISHED_AFTER: Duration = Duration::from_hours(7 * 24);
/// A project with more monitors and heartbeats is established.
const MONITORS_MAX: usize = 20;
/// How many channels, and how many deliveries of each, are searched for a successful one.
const CHANNELS_MAX: usize = 10;
const DELIVERIES_MAX: usize = 20;

pub(crate) struct FirstSteps {
    pub(crate) has_monitor: bool,
    /// The channel to test, which is the newest one.
    pub(crate) channel: Option<Channel>,
    /// Whether a test or any other notification has been delivered.
    pub(crate) has_delivery: bool,
    pub(crate) new_channel: &'static str,
}

impl FirstSteps {
    /// `None` if the project has monitors and the user needs no checklist.
    pub(crate) async fn of(ctx: &Viewer) -> Option<Self> {
        let (may_act, now) = (ctx.has_role(RequiredRole::Editor), ctx.now());
        let routing = ctx.routing();
        let (has_monitor, channels) = {
            let resources = ctx.resources();
            let has_monitor = resources.monitors().next().is_some();
            let created = resources.monitors().map(|it| it.created_at);
            let created = created.chain(resources.heartbeats().map(|it| it.created_at));
            if has_monitor && (!may_act || is_established(created, now)) {
                return None;
            }
            let newest = routing.alert_channels().rev().take(CHANNELS_MAX);
            (has_monitor, newest.cloned().collect::<Vec<_>>())
        };
        let has_delivery = has_delivery(ctx, &channels).await;
        (!has_monitor || !has_delivery).then(|| Self {
            has_monitor,
            channel: channels.into_iter().next(),
            has_delivery,
            new_channel: new_channel_path(ctx),
        })
    }

    pub(crate) fn done(&self) -> usize {
        let steps = [self.has_monitor, self.channel.is_some(), self.has_delivery];
        steps.into_iter().filter(|is_done| *is_done).count()
    }
}

fn is_established(created: impl Iterator<Item = Time>, now: Time) -> bool {
    let mut created = created.enumerate();
    created.any(|(index, at)| index >= MONITORS_MAX || now.since(at) >= ESTABLISHED_AFTER)
}

async fn has_delivery(ctx: &Viewer, channels: &[Channel]) -> bool {
    for channel in channels {
        // The overview must work while the store does not.
        let attempts = ctx
            .deliveries(channel, DeliveryCursor::END, DELIVERIES_MAX)
            .await;
        if attempts.is_ok_and(|all| all.iter().any(|it| it.result == DeliveryResult::Sent)) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use std::iter::repeat_n;

    use super::*;

    #[test]
    fn a_project_is_established_by_age_or_size() {
        let (old, now) = (Time::EPOCH, Time::EPOCH + ESTABLISHED_AFTER);
        assert!(!is_established(repeat_n(now, MONITORS_MAX), now));
        assert!(is_established(repeat_n(now, MONITORS_MAX + 1), now));
        assert!(is_established([now, old].into_iter(), now));
    }
}
