//! Applies a project's daily email limit to a delivery attempt.
//!
//! Emails are counted before they are sent, so concurrent attempts cannot exceed the limit. Those
//! that the SMTP server does not accept are refunded, so retries do not use up the quota.

use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::delivery::{Attempted, DeliveryOutcome, FailureKind};
use vigilmon_common::notify::outbox::OutboxEntrySubject;
use vigilmon_common::report;
use vigilmon_common::time::Time;

use super::attempt::{Attempt, Senders};
use super::email;
use super::worker::Channels;

/// Sends a notification, unless it would exceed the email limit of the channel's project.
pub(super) async fn within_email_limit(
    channels: &dyn Channels,
    senders: &Senders,
    channel: &Channel,
    attempt: &Attempt<'_>,
    now: Time,
) -> Attempted {
    let send = Box::pin(senders.send(channel, attempt, now));
    let (entry, limit) = (&attempt.entries[0], channels.email_limit(channel));
    let to = match &channel.kind {
        ChannelKind::Email { to } if limit.is_some() || !channel.project.is_default() => {
            attempt.untrusted.as_ref().map_or(to, |it| &it.members)
        }
        _ => return send.await,
    };
    let recipients = email::recipient_count(to, &entry.recipients);
    if recipients == 0 {
        return send.await;
    }
    let count = |emails: usize| u32::try_from(emails).unwrap_or(u32::MAX);
    let is_report = entry.event == report::EVENT;
    let reserved = match is_report {
        true => channels.reserve_report_emails(channel, count(recipients)),
        false => channels.reserve_emails(channel, count(recipients)),
    };
    let reserved_at = match reserved.await {
        Ok(at) => at,
        Err(failure) => {
            // A test reports the error to its caller, and a limit of 0 disables email.
            let is_test = matches!(entry.subject, OutboxEntrySubject::Test(_));
            // The notice quotes the project's name and plan, which are not for customers.
            let is_internal = !is_report && !channels.is_report_only(channel);
            if failure.kind == FailureKind::Permanent && !is_test && is_internal && limit != Some(0)
            {
                Box::pin(senders.send_limit_notice(channel, attempt, to, &failure.text, now)).await;
            }
            return Attempted::failed(failure);
        }
    };
    let attempted = send.await;
    let unsent = match &attempted.outcome {
        DeliveryOutcome::Delivered => 0,
        DeliveryOutcome::ByReceiver {
            reached: true,
            rejected_recipients,
        } => rejected_recipients.len().min(recipients),
        DeliveryOutcome::ByReceiver { .. }
        | DeliveryOutcome::Failed(_)
        | DeliveryOutcome::Withheld(_)
        | DeliveryOutcome::Skipped(_) => recipients,
    };
    if unsent > 0 {
        channels
            .refund_emails(channel, count(unsent), reserved_at)
            .await;
    }
    attempted
}
