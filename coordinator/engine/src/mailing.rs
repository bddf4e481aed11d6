//! Sends emails to the subscribers of status pages.
//!
//! One task sends one email at a time over one connection, and the engine stores each outcome before
//! it returns the next email. A crash therefore repeats at most one email. The engine decides what is
//! sent to whom, following [`vigilmon_common::status_page::mailing`].

use std::sync::Arc;
use std::time::Duration;

use lettre::Address;
use lettre::message::Mailbox;
use tokio_util::sync::CancellationToken;
use vigilmon_common::notify::delivery::FailureKind;
use vigilmon_common::status_page::mailing::Outcome;
use vigilmon_store::postgres::Lease;

use crate::engine::{EmailResult, Handle, SubscriberEmail};
use crate::smtp::{SendError, Session, Sessions, Smtp, address};

mod compose;
mod content;
#[cfg(test)]
mod tests;

/// How long the email in flight may take when the coordinator stops.
const DRAIN: Duration = Duration::from_millis(1500);
/// The limits of the backoff while the SMTP server is unavailable.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// The task that sends subscriber emails.
pub struct MailingSender {
    engine: Handle,
    sessions: Sessions,
    from: Mailbox,
    public_url: String,
}

impl MailingSender {
    /// # Errors
    /// TLS cannot be set up for the SMTP server's name.
    pub fn new(engine: Handle, smtp: Smtp, public_url: String) -> anyhow::Result<Self> {
        Ok(Self {
            engine,
            from: smtp.sender(),
            sessions: Sessions::new(smtp)?,
            public_url,
        })
    }

    /// Sends emails until `stop`, but only while the lease holds.
    pub async fn run(
        self,
        lease: Option<Arc<Lease>>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let deadline = async {
            stop.cancelled().await;
            if lease.as_ref().is_none_or(|lease| lease.holds()) {
                tokio::time::sleep(DRAIN).await;
            }
        };
        tokio::select! {
            () = Lease::fence(lease.clone(), self.send_all(&stop)) => {}
            () = deadline => {}
        }
        Ok(())
    }

    async fn send_all(&self, stop: &CancellationToken) {
        let mut session = None;
        let mut backoff = Duration::ZERO;
        while !stop.is_cancelled() {
            if self.sessions.is_bulk_preempted() {
                close(&mut session).await;
            }
            let email = match self.engine.next_subscriber_email().await {
                Ok(Some(email)) => email,
                Ok(None) => {
                    close(&mut session).await;
                    stop.run_until_cancelled(self.engine.subscriber_email_due())
                        .await;
                    continue;
                }
                // The engine is stopping.
                Err(_) => return,
            };
            let result = self.send(&mut session, &email).await;
            log(&email, &result);
            let is_broken = session.take_if(|it| it.is_broken()).is_some();
            backoff = match result {
                EmailResult::Unavailable(_) => (backoff * 2).clamp(BACKOFF_MIN, BACKOFF_MAX),
                EmailResult::Responded(Outcome::Deferred, _) if is_broken => BACKOFF_MIN,
                EmailResult::Responded(..) | EmailResult::Withdrawn => Duration::ZERO,
            };
            self.engine.finish_subscriber_email(email, result).await;
            if !backoff.is_zero() {
                stop.run_until_cancelled(tokio::time::sleep(backoff)).await;
            }
        }
        close(&mut session).await;
    }

    async fn send<'a>(
        &'a self,
        session: &mut Option<Session<'a>>,
        email: &SubscriberEmail,
    ) -> EmailResult {
        let rejected = |error: String| EmailResult::Responded(Outcome::Rejected, error);
        let Ok(to) = email.subscriber.email.as_str().parse::<Address>() else {
            return rejected("the recipient's address is invalid".to_owned());
        };
        let to = address::wire_form(&to);
        let message = match compose::message(&self.from, &to, email, &self.public_url) {
            Ok(message) => message,
            Err(error) => return rejected(error.to_string()),
        };
        let session = match session {
            Some(session) => session,
            None => match Box::pin(self.sessions.open_bulk()).await {
                Ok(opened) => session.insert(opened),
                Err(failure) => return EmailResult::Unavailable(failure.text),
            },
        };
        // Opening the session may have taken long.
        if !self.engine.is_subscriber_email_current(email) {
            return EmailResult::Withdrawn;
        }
        match session.send_one(&self.from.email, &to, &message).await {
            Ok(()) => EmailResult::Responded(Outcome::Sent, String::new()),
            Err(SendError::Server(failure)) => EmailResult::Unavailable(redact(&failure.text)),
            Err(SendError::Email(failure)) => {
                let outcome = match failure.kind == FailureKind::Permanent {
                    true => Outcome::Rejected,
                    false => Outcome::Deferred,
                };
                EmailResult::Responded(outcome, redact(&failure.text))
            }
        }
    }
}

async fn close(session: &mut Option<Session<'_>>) {
    if let Some(session) = session.take() {
        session.release().await;
    }
}

/// Removes addresses and links from an SMTP response. Viewers can read it, and links are credentials.
fn redact(response: &str) -> String {
    let is_private = |word: &str| word.contains(['@', '/']);
    let words = response.split(' ');
    let words = words.map(|word| if is_private(word) { "…" } else { word });
    words.collect::<Vec<_>>().join(" ")
}

fn log(email: &SubscriberEmail, result: &EmailResult) {
    let (status_page, subscriber) = (email.page.page.slug.as_str(), email.subscriber.number);
    let job = email.job.as_ref();
    let event = job.map_or("confirmation", |job| job.event.as_str());
    match result {
        EmailResult::Responded(Outcome::Sent, _) => {
            tracing::debug!(status_page, subscriber, event, "subscriber email sent");
        }
        EmailResult::Responded(_, error) | EmailResult::Unavailable(error) => {
            tracing::warn!(
                status_page,
                subscriber,
                event,
                error,
                "subscriber email not sent"
            );
        }
        EmailResult::Withdrawn => {}
    }
}
