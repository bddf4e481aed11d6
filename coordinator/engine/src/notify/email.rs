//! Sends email notifications through the operator's SMTP server, as text with an HTML alternative.
//!
//! The Message-ID is derived from the idempotency key, so a repeat after a crash is recognizable as
//! a duplicate. The emails of one incident reference a common root and form a thread. The address
//! policy does not apply to the SMTP server.

use askama::Template;
use lettre::Address;
use lettre::message::{Mailbox, Message as Mail, MultiPart};
use parking_lot::Mutex;
use vigilmon_common::id::ProjectId;
use vigilmon_common::notify::delivery::limit_notice::Notified;
use vigilmon_common::notify::delivery::{
    Attempted, DeliveryOutcome, Failure, FailureKind, RejectedRecipient,
};
use vigilmon_common::notify::message::{Fact, Message};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject, Recipients, message_key};
use vigilmon_common::time::Time;

use crate::smtp::{self, Replies, Session, Sessions, Smtp, address};

mod report;

pub(super) struct Mailer {
    /// The SMTP server's host and port.
    pub(super) server: (String, u16),
    pub(super) sessions: Sessions,
    from: Mailbox,
    notified: Mutex<Notified>,
}

struct Recipient {
    /// The normalized address that identifies the recipient in the outbox.
    identity: String,
    address: Address,
}

/// The combined result of up to two SMTP transactions. ASCII and UTF-8 recipients are separated,
/// because downstream servers may lack SMTPUTF8.
#[derive(Default)]
struct Outcome {
    accepted: usize,
    response: String,
    rejections: Vec<RejectedRecipient>,
    /// How many of the rejections are due to a failed transaction, not to the recipient.
    transaction_failures: usize,
}

#[derive(Template)]
#[template(path = "mail.html")]
struct MailPage<'a> {
    title: &'a str,
    color: String,
    facts: &'a [Fact],
    link: Option<&'a str>,
    link_to: &'a str,
    runbook_url: Option<&'a str>,
    ack_link: Option<&'a str>,
}

impl Mailer {
    /// # Errors
    /// TLS cannot be set up for the SMTP server's name.
    pub(super) fn new(smtp: Smtp) -> anyhow::Result<Self> {
        let (from, (host, port)) = (smtp.sender(), smtp.address());
        let server = (host.to_owned(), port);
        let sessions = Sessions::new(smtp)?;
        Ok(Self {
            server,
            sessions,
            from,
            notified: Mutex::default(),
        })
    }

    /// Sends one email for all `entries`, which must have the same recipients.
    pub(super) async fn send(
        &self,
        to: &[String],
        entries: &[OutboxEntry],
        message: &Message,
    ) -> Attempted {
        let entry = &entries[0];
        let receivers = match select_recipients(to, &entry.recipients) {
            Ok(receivers) => receivers,
            Err(text) => return Attempted::failed(Failure::new(FailureKind::Permanent, text)),
        };
        if receivers.is_empty() {
            return Attempted::withheld(match &entry.recipients.only {
                Some(only) => format!("{only} is no longer a recipient of this channel"),
                None => "every recipient was rejected or has a separate delivery".to_owned(),
            });
        }
        let opened = match entry.subject {
            OutboxEntrySubject::Report(_) => Box::pin(self.sessions.open_bulk()).await,
            _ => self.sessions.open().await,
        };
        let mut session = match opened {
            Ok(session) => session,
            Err(failure) => return Attempted::failed(failure),
        };
        let mut outcome = Outcome::default();
        let (utf8, plain): (Vec<_>, Vec<_>) = receivers
            .into_iter()
            .partition(|recipient| address::needs_utf8(&recipient.address));
        for group in [plain, utf8].iter().filter(|group| !group.is_empty()) {
            let replies = self.send_to(&mut session, group, entries, message).await;
            outcome.add(group, replies);
        }
        session.release().await;
        outcome.attempted()
    }

    /// Sends the limit notice to the recipients of `blocked` who have not received it today.
    pub(super) async fn send_once_a_day(
        &self,
        project: ProjectId,
        to: &[String],
        blocked: &OutboxEntry,
        notice: &Message,
        now: Time,
    ) {
        let notified = || self.notified.lock();
        let mut due = select_recipients(to, &blocked.recipients).unwrap_or_default();
        let mut entry = blocked.clone();
        entry.key.push_str("_limit");
        let done = due.extract_if(.., |it| !notified().claim(project, &it.identity, now));
        entry.recipients.without.extend(done.map(|it| it.identity));
        if due.is_empty() {
            return;
        }
        let attempted = self.send(to, &[entry], notice).await;
        match attempted.outcome {
            DeliveryOutcome::Delivered => return,
            DeliveryOutcome::ByReceiver {
                mut rejected_recipients,
                ..
            } => {
                rejected_recipients.retain(|rejection| !rejection.is_final());
                due.retain(|it| {
                    rejected_recipients
                        .iter()
                        .any(|one| one.receiver == it.identity)
                });
            }
            DeliveryOutcome::Failed(_)
            | DeliveryOutcome::Withheld(_)
            | DeliveryOutcome::Skipped(_) => {}
        }
        tracing::warn!(channel = %blocked.channel, error = attempted.detail, "email limit notice not sent");
        for recipient in due {
            notified().release(project, recipient.identity);
        }
    }

    /// Sends the email to recipients that can share a transaction.
    async fn send_to(
        &self,
        session: &mut Session<'_>,
        to: &[Recipient],
        entries: &[OutboxEntry],
        message: &Message,
    ) -> Result<Replies, Failure> {
        let addresses: Vec<Address> = to.iter().map(|one| one.address.clone()).collect();
        let mut all = addresses.iter().chain([&self.from.email]);
        if all.any(address::needs_utf8) && !session.supports_utf8() {
            let failure = Failure::new(FailureKind::Permanent, smtp::NEEDS_UTF8);
            let rejected = (0..to.len()).map(|index| (index, failure.clone()));
            return Ok(Replies {
                rejected: rejected.collect(),
                accepted: None,
            });
        }
        let mail = self.compose(&addresses, entries, message);
        let mail = mail.map_err(|text| Failure::new(FailureKind::Permanent, text))?;
        let text = mail.formatted();
        if let Some((_, token)) = message.ack_link.as_ref().and_then(|it| it.rsplit_once('/')) {
            session.add_secret(token);
        }
        session.send(&self.from.email, &addresses, &text).await
    }

    fn compose(
        &self,
        to: &[Address],
        entries: &[OutboxEntry],
        message: &Message,
    ) -> Result<Mail, String> {
        let entry = &entries[0];
        let key = message_key(entries);
        let domain = self.from.email.domain();
        // The date is the same in every attempt.
        let mut mail = smtp::message::builder(&self.from, &message.title, entry.created_at, &key);
        // Lets email clients thread the messages of one incident or warning.
        mail = match &entry.subject {
            _ if entries.len() > 1 => mail,
            OutboxEntrySubject::Incident(id) => {
                mail.references(format!("<incident-{id}@{domain}>"))
            }
            OutboxEntrySubject::Warning(id) => mail.references(format!("<warning-{id}@{domain}>")),
            OutboxEntrySubject::Test(_)
            | OutboxEntrySubject::Report(_)
            | OutboxEntrySubject::Shift(_) => mail,
        };
        mail = mail.raw_header(smtp::message::recipients(to));
        let parts = match report::of(entry) {
            Some(summary) => report::parts(message, &summary),
            None => parts(message),
        };
        let (text, html) = parts.map_err(|error| error.to_string())?;
        mail.multipart(MultiPart::alternative_plain_html(text, html))
            .map_err(|error| error.to_string())
    }
}

/// The text and HTML parts of a notification.
fn parts(message: &Message) -> askama::Result<(String, String)> {
    let facts = message.facts_and_labels();
    let page = MailPage {
        title: &message.title,
        color: message.marker.hex(),
        facts: &facts,
        link: message.link.as_deref(),
        link_to: message.link_to,
        runbook_url: message.runbook_url.as_deref(),
        ack_link: message.ack_link.as_deref(),
    };
    Ok((message.to_text(), page.render()?))
}

impl Outcome {
    fn add(&mut self, to: &[Recipient], replies: Result<Replies, Failure>) {
        let rejected = match replies {
            Ok(replies) => {
                if let Some(reply) = replies.accepted {
                    self.accepted += to.len() - replies.rejected.len();
                    self.response = reply;
                }
                replies.rejected
            }
            Err(failure) => {
                self.transaction_failures += to.len();
                (0..to.len()).map(|at| (at, failure.clone())).collect()
            }
        };
        let rejected_recipients = rejected.into_iter().map(|(at, failure)| RejectedRecipient {
            receiver: to[at].identity.clone(),
            failure,
        });
        self.rejections.extend(rejected_recipients);
    }

    fn attempted(mut self) -> Attempted {
        let reached = self.accepted;
        if reached == 0 && self.transaction_failures == self.rejections.len() {
            // Every transaction failed, so report one server failure instead of one per recipient.
            if let Some(first) = self.rejections.pop() {
                return Attempted::failed(first.failure);
            }
        }
        if reached > 0 && self.rejections.is_empty() {
            return Attempted::delivered(format!("accepted by the SMTP server: {}", self.response));
        }
        let summary = RejectedRecipient::summary(&self.rejections);
        let detail = match reached {
            0 => summary,
            _ => {
                let all = reached + self.rejections.len();
                format!("accepted for {reached} of {all} recipients; rejected for {summary}")
            }
        };
        Attempted {
            outcome: DeliveryOutcome::ByReceiver {
                reached: reached > 0,
                rejected_recipients: self.rejections,
            },
            detail,
        }
    }
}

pub(super) fn recipient_count(to: &[String], recipients: &Recipients) -> usize {
    select_recipients(to, recipients).map_or(0, |receivers| receivers.len())
}

/// The channel's recipients that an outbox entry applies to.
fn select_recipients(to: &[String], recipients: &Recipients) -> Result<Vec<Recipient>, String> {
    let mut receivers = Vec::new();
    for text in to {
        let address =
            address::parse(text).ok_or_else(|| format!("`{text}` is not a valid email address"))?;
        let identity = address::identity(&address);
        let is_included = match &recipients.only {
            Some(only) => *only == identity,
            None => !recipients.without.contains(&identity),
        };
        if is_included {
            let address = address::wire_form(&address);
            receivers.push(Recipient { identity, address });
        }
    }
    Ok(receivers)
}

#[cfg(test)]
mod tests;
