//! Applies a project's daily email limit to a delivery attempt.
//!
//! Emails are counted before they are sent, so concurrent attempts cannot exceed the limit. Those
//! that the SMTP server does not accept are refunded, so retries do not use up the quota.

use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::delivery::{Answer, Attempted};

use super::attempt::Attempt;
use super::email;
use super::worker::Channels;

/// Runs `send`, unless it would exceed the email limit of the channel's project.
pub(super) async fn within_email_limit(
    channels: &dyn Channels,
    channel: &Channel,
    attempt: &Attempt<'_>,
    send: impl Future<Output = Attempted>,
) -> Attempted {
    let recipients = match &channel.kind {
        ChannelKind::Email { to } if !channel.project.is_default() => {
            let to = attempt.untrusted.as_ref().map_or(to, |it| &it.members);
            email::recipient_count(to, &attempt.rows[0].recipients)
        }
        _ => 0,
    };
    if recipients == 0 {
        return send.await;
    }
    let count = |emails: usize| u32::try_from(emails).unwrap_or(u32::MAX);
    let reserved_at = match channels.reserve_emails(channel, count(recipients)).await {
        Ok(at) => at,
        Err(failure) => return Attempted::failed(failure),
    };
    let attempted = send.await;
    let unsent = match &attempted.answer {
        Answer::Delivered => 0,
        Answer::ByReceiver {
            reached: true,
            refusals,
        } => refusals.len().min(recipients),
        Answer::ByReceiver { .. }
        | Answer::Failed(_)
        | Answer::Withheld(_)
        | Answer::Skipped(_) => recipients,
    };
    if unsent > 0 {
        channels
            .refund_emails(channel, count(unsent), reserved_at)
            .await;
    }
    attempted
}
