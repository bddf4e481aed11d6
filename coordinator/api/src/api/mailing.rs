//! The pending emails to the subscribers of a status page.

use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::StatusPage;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::Viewer;

/// `None` unless the page has subscriptions enabled.
#[must_use]
pub fn queue(ctx: &Viewer, page: StatusPageId) -> Option<v1::MailingQueue> {
    let status = ctx.mailing_status(page)?;
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    let jobs = status.jobs.into_iter();
    let pending = jobs.map(|(job, remaining, recipients)| v1::Mailing {
        event: job.event.as_str().to_owned(),
        event_time: Some(timestamp(job.at)),
        recipients: count(recipients),
        remaining: count(remaining),
    });
    Some(v1::MailingQueue {
        pending: pending.collect(),
        confirmations: count(status.confirmations),
        last_error: status.last_error,
    })
}

/// The warning for a change that turns off the emails to confirmed subscribers.
pub(super) fn stop_warning(
    ctx: &Viewer,
    before: &StatusPage,
    after: &StatusPage,
) -> Option<String> {
    if !before.subscriptions || after.subscriptions {
        return None;
    }
    let recipients = match ctx.directory().subscribers(after.id).confirmed_count() {
        0 => return None,
        1 => "1 subscriber receives".to_owned(),
        count => format!("{count} subscribers receive"),
    };
    Some(format!(
        "with subscriptions off, {recipients} no further emails, not even pending ones"
    ))
}
