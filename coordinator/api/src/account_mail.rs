//! Emails to accounts: the one-time links for invitations, sign-up and password reset, and the notice of a
//! suspension.
//!
//! They bypass the outbox, because it would store the links. An email is therefore retried only while
//! this coordinator leads. No text comes from a tenant, which could otherwise email anyone.

use std::sync::Arc;
use std::time::Duration;

use lettre::Address;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use tokio::sync::{Semaphore, oneshot};
use vigilmon_common::account::{AccountError, Email, MemberRole, link_url};
use vigilmon_common::notify::delivery::{Failure, FailureKind};
use vigilmon_common::project::{ProjectName, Suspension};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::smtp::{Sessions, Smtp, message};
use vigilmon_runtime::random;
use vigilmon_runtime::supervisor::Policy;

/// The maximum number of emails that are waiting or being sent. Further ones are dropped.
const QUEUE_MAX: usize = 1000;
/// The maximum number of concurrent SMTP connections.
const CONNECTIONS_MAX: usize = 2;
/// Shorter than the timeout of a page request.
const TEST_TIMEOUT: Duration = Duration::from_secs(8);
/// How long an invitation waits for the outcome of its email.
const INVITATION_WAIT: Duration = Duration::from_secs(5);
/// The delays before the retries that follow a temporary failure.
const RETRY_DELAYS: [Duration; 3] = [
    Duration::from_secs(5),
    Duration::from_mins(1),
    Duration::from_mins(10),
];

/// Sends account emails in the background. Cheap to clone.
#[derive(Clone)]
pub struct AccountMailer(Arc<Inner>);

struct Inner {
    engine: Handle,
    public_url: Arc<str>,
    sessions: Sessions,
    from: Mailbox,
    queue: Arc<Semaphore>,
    connections: Semaphore,
}

/// The parts of an email that are known before its link is created.
struct Template {
    /// Identifies the email in the log.
    kind: &'static str,
    subject: &'static str,
    introduction: String,
    /// How long its link is valid. `None` if it has no link.
    lifetime: Option<&'static str>,
}

impl AccountMailer {
    /// A mailer whose links begin with `public_url`.
    ///
    /// # Errors
    /// TLS cannot be set up for the SMTP server's name.
    pub fn new(engine: Handle, smtp: Smtp, public_url: Arc<str>) -> anyhow::Result<Self> {
        let from = smtp.sender();
        Ok(Self(Arc::new(Inner {
            engine,
            public_url,
            sessions: Sessions::new(smtp)?,
            from,
            queue: Arc::new(Semaphore::new(QUEUE_MAX)),
            connections: Semaphore::new(CONNECTIONS_MAX),
        })))
    }

    /// Emails an invitation link. Returns false if the email is abandoned within [`INVITATION_WAIT`].
    pub async fn send_invitation(
        &self,
        to: Email,
        project: &ProjectName,
        role: MemberRole,
        secret: String,
    ) -> bool {
        let template = Template {
            kind: "invitation",
            subject: "You are invited to a Vigilmon project",
            introduction: format!(
                "You are invited to the Vigilmon project \"{project}\" with the {role} role.\n\
                 To join it, open this link:"
            ),
            lifetime: Some("7 days"),
        };
        let (report, failure) = oneshot::channel();
        let on_failure = move || report.send(()).unwrap_or_default();
        self.enqueue(to, template, async { Ok(Some(secret)) }, on_failure);
        !matches!(
            tokio::time::timeout(INVITATION_WAIT, failure).await,
            Ok(Ok(()))
        )
    }

    /// Creates and emails a sign-up link, unless the address has an account. The time that this call
    /// takes does not depend on the address. `on_failure` is called if the email is abandoned.
    pub fn send_sign_up_link(&self, to: Email, on_failure: impl FnOnce() + Send + 'static) {
        let template = Template {
            kind: "sign-up",
            subject: "Create your Vigilmon account",
            introduction: "To create your Vigilmon account, open this link:".to_owned(),
            lifetime: Some("one hour"),
        };
        let (engine, email) = (self.0.engine.clone(), to.clone());
        let link = async move { engine.create_sign_up_link(email).await };
        self.enqueue(to, template, link, on_failure);
    }

    /// Creates and emails a password reset link, if the address has an account. The time that this
    /// call takes does not depend on the address.
    /// `on_failure` is called if the email is abandoned.
    pub fn send_reset_link(&self, to: Email, on_failure: impl FnOnce() + Send + 'static) {
        let template = Template {
            kind: "password reset",
            subject: "Reset your Vigilmon password",
            introduction: "To set a new password for your Vigilmon account, open this link:"
                .to_owned(),
            lifetime: Some("one hour"),
        };
        let (engine, email) = (self.0.engine.clone(), to.clone());
        let link = async move { engine.create_reset_link(email).await };
        self.enqueue(to, template, link, on_failure);
    }

    /// Emails the notice of a suspension. Returns false if the queue is full.
    pub fn send_suspension(
        &self,
        to: Email,
        project: &ProjectName,
        suspension: &Suspension,
    ) -> bool {
        let template = Template {
            kind: "suspension",
            subject: "Your Vigilmon project is suspended",
            introduction: format!(
                "{}\n\nProject: {project}\n{}/projects/{project}/",
                suspension.notice(),
                self.0.public_url.trim_end_matches('/'),
            ),
            lifetime: None,
        };
        self.enqueue(to, template, async { Ok(Some(String::new())) }, || {})
    }

    /// `link` yields the link's secret, or `None` if no email is to be sent.
    fn enqueue(
        &self,
        to: Email,
        template: Template,
        link: impl Future<Output = Result<Option<String>, AccountError>> + Send + 'static,
        on_failure: impl FnOnce() + Send + 'static,
    ) -> bool {
        let kind = template.kind;
        let Ok(slot) = Arc::clone(&self.0.queue).try_acquire_owned() else {
            on_failure();
            tracing::warn!(kind, %to, "account email dropped because the queue is full");
            return false;
        };
        let (mailer, tasks) = (Arc::clone(&self.0), &self.0.engine.tasks);
        let stop = tasks.stop_token();
        tasks.spawn("account email", Policy::BestEffort, async move {
            let _slot = slot;
            let send = async {
                match link.await {
                    Ok(Some(secret)) => mailer.deliver(&to, &template, &secret).await,
                    Ok(None) => Ok(()),
                    Err(error) => Err(error.to_string()),
                }
            };
            let sent = stop.run_until_cancelled(send).await;
            if let Err(error) = sent.unwrap_or_else(|| Err("the coordinator stopped".to_owned())) {
                on_failure();
                tracing::warn!(kind, %to, error, "account email not sent");
            }
            Ok(())
        });
        true
    }
}

impl Inner {
    async fn deliver(&self, to: &Email, template: &Template, secret: &str) -> Result<(), String> {
        let recipient = to.as_str().parse::<Address>().map_err(|e| e.to_string())?;
        let message = self.compose(&recipient, template, secret)?;
        let mut delays = RETRY_DELAYS.into_iter();
        loop {
            let Err(failure) = self.attempt(&recipient, &message).await else {
                tracing::info!(kind = template.kind, %to, "account email sent");
                return Ok(());
            };
            // A content filter may quote the link in its response.
            let error = match template.lifetime {
                Some(_) => failure.text.replace(secret, "…"),
                None => failure.text,
            };
            match delays.next() {
                Some(delay) if failure.kind != FailureKind::Permanent => {
                    tracing::warn!(kind = template.kind, %to, error, "account email will be retried");
                    tokio::time::sleep(delay).await;
                }
                _ => return Err(error),
            }
        }
    }

    async fn attempt(&self, to: &Address, message: &[u8]) -> Result<(), Failure> {
        let _connection = self.connections.acquire().await;
        send(&self.sessions, &self.from, to, message).await
    }

    fn compose(&self, to: &Address, template: &Template, secret: &str) -> Result<Vec<u8>, String> {
        let link = template.lifetime.map_or_default(|lifetime| {
            format!(
                "\n{}\n\nThe link is valid for {lifetime} and can be used once.\n\
                 If you did not expect this email, you can ignore it.\n",
                link_url(&self.public_url, secret),
            )
        });
        let text = format!("{}\n{link}", template.introduction);
        let now = self.engine.clock().now();
        plain_email(&self.from, to, template.subject, text, now)
    }
}

/// Sends a test email once, and returns the cause of a failure.
pub(crate) async fn send_test(
    smtp: Smtp,
    to: &Email,
    public_url: &str,
    now: Time,
) -> Result<(), String> {
    let (from, to) = (smtp.sender(), to.as_str().parse::<Address>());
    let to = to.map_err(|e| e.to_string())?;
    let text = format!("Vigilmon at {public_url} can send email through your SMTP server.\n");
    let message = plain_email(&from, &to, "Test email from Vigilmon", text, now)?;
    let sessions = Sessions::new(smtp).map_err(|e| e.to_string())?;
    match tokio::time::timeout(TEST_TIMEOUT, send(&sessions, &from, &to, &message)).await {
        Ok(sent) => sent.map_err(|failure| failure.text),
        Err(_) => Err(format!("no response within {}s", TEST_TIMEOUT.as_secs())),
    }
}

async fn send(
    sessions: &Sessions,
    from: &Mailbox,
    to: &Address,
    message: &[u8],
) -> Result<(), Failure> {
    let mut session = sessions.open().await?;
    let replies = session
        .send(&from.email, std::slice::from_ref(to), message)
        .await;
    session.release().await;
    let rejection = replies?.rejected.pop();
    rejection.map_or(Ok(()), |(_, failure)| Err(failure))
}

fn plain_email(
    from: &Mailbox,
    to: &Address,
    subject: &str,
    text: String,
    now: Time,
) -> Result<Vec<u8>, String> {
    let email = message::builder(from, subject, now, &random::alphanumeric::<22>())
        .to(Mailbox::new(None, to.clone()))
        .header(ContentType::TEXT_PLAIN)
        .body(message::unwrapped(text));
    Ok(email.map_err(|e| e.to_string())?.formatted())
}
