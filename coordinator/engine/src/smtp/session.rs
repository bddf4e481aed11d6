//! Opens and reuses SMTP sessions, runs transactions and classifies their errors.
//!
//! A rejected recipient does not abort the transaction. The accepted ones still receive the email.

use std::collections::VecDeque;
use std::error::Error;
use std::mem::DropGuard;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use lettre::Address;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt, Rset};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use parking_lot::Mutex;
use tokio::net::UdpSocket;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::timeout;
use vigilmon_common::notify::delivery::smtp::{Cause, Stage, login_secrets};
use vigilmon_common::notify::delivery::{Failure, FailureKind};
use vigilmon_common::redact::SentSecrets;
use vigilmon_runtime::tls_failure::TlsFailure;

use super::address::needs_utf8;
use super::one_line;
use super::priority::Claim;
use super::relay::{Encryption, Smtp, is_fully_qualified};

/// The timeout for each reply before the message is sent.
const REPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for all `RCPT TO` commands together. Some servers verify each recipient remotely.
const RECIPIENTS_TIMEOUT: Duration = Duration::from_secs(120);
/// The timeout for the reply to the message (RFC 5321, 4.5.3.2.6, recommends ten minutes). With a
/// short one, a slow server would deliver a duplicate on each retry.
const DATA_TIMEOUT: Duration = Duration::from_secs(300);
/// The connect timeout for each IP address of the server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for `QUIT`, and for testing an idle connection.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of concurrent sessions.
const SESSIONS_MAX: usize = 4;
/// How many characters of a reply an error quotes.
const QUOTED_REPLY_MAX: usize = 200;

/// The error for an address that is not ASCII.
pub(crate) const NEEDS_UTF8: &str =
    "this address requires SMTPUTF8, which the SMTP server does not support";

/// The end of an error whose cause is the authentication method, and not the credentials.
pub const PASSWORDS_DISABLED_ADVICE: &str =
    "enable SMTP passwords for the account, or use a relay connector or another SMTP service";
/// The phrases with which Microsoft 365 rejects passwords as a method. It uses their code, 5.7.139,
/// for a wrong password too.
const PASSWORDS_DISABLED: [&str; 4] = [
    "basic authentication is disabled",
    "basic authentication is not supported",
    "smtpclientauthentication is disabled",
    "security defaults policy",
];

/// The prefix of errors that are not SMTP replies.
pub(super) const CONNECTION_FAILED: &str = "SMTP connection failed: ";

/// A session pool. A connection is reused only if another email is waiting.
pub struct Sessions {
    smtp: Smtp,
    tls: Option<TlsParameters>,
    permits: Semaphore,
    waiting: AtomicUsize,
    free: Mutex<VecDeque<AsyncSmtpConnection>>,
    /// The latest accepted email, or failure that affects all emails.
    results: watch::Sender<Result<(), String>>,
}

pub struct Session<'a> {
    connection: AsyncSmtpConnection,
    /// Set after an error. A late reply could otherwise be attributed to the next command.
    is_broken: bool,
    /// Whether a reply after `MAIL FROM` has rejected the sender in this transaction.
    is_sender_rejected: bool,
    /// What errors must not quote from a reply.
    secrets: SentSecrets,
    pool: &'a Sessions,
    _permit: SemaphorePermit<'a>,
    _claim: Claim<'a>,
}

/// Why an email to a single recipient was not sent.
pub(crate) enum SendError {
    /// The failure does not depend on the email, so the next one would fail too.
    Server(Failure),
    /// The failure may be specific to this recipient or message.
    Email(Failure),
}

/// The server's replies in one transaction.
pub struct Replies {
    /// The index and error of each rejected recipient.
    pub rejected: Vec<(usize, Failure)>,
    /// The reply code for the accepted message. `None` if no recipient received it.
    pub(crate) accepted: Option<String>,
}

enum StepError {
    Smtp(smtp::Error),
    Timeout(Duration),
}

impl Sessions {
    /// # Errors
    /// TLS cannot be set up for the server's name.
    pub fn new(smtp: Smtp) -> Result<Self, smtp::Error> {
        Ok(Self {
            tls: smtp.tls()?,
            smtp,
            permits: Semaphore::new(SESSIONS_MAX),
            waiting: AtomicUsize::new(0),
            free: Mutex::default(),
            results: watch::Sender::new(Ok(())),
        })
    }

    /// Receives each later accepted email, and each failure that does not depend on its recipients or text.
    pub(crate) fn results(&self) -> watch::Receiver<Result<(), String>> {
        self.results.subscribe()
    }

    fn setup_failed(&self, error: &StepError, secrets: &SentSecrets) -> Failure {
        let failure = error.failure(Stage::Setup, secrets);
        self.results
            .send_modify(|it| *it = Err(failure.text.clone()));
        failure
    }

    /// Reuses an idle session or opens a new one.
    pub async fn open(&self) -> Result<Session<'_>, Failure> {
        self.open_with(self.smtp.priority.regular().await).await
    }

    /// Opens a low-priority session, once no other session with the SMTP server is open. Release it
    /// when [`Self::is_bulk_preempted`].
    pub(crate) async fn open_bulk(&self) -> Result<Session<'_>, Failure> {
        self.open_with(self.smtp.priority.bulk().await).await
    }

    pub(crate) fn is_bulk_preempted(&self) -> bool {
        self.smtp.priority.is_bulk_preempted()
    }

    async fn open_with<'a>(&'a self, claim: Claim<'a>) -> Result<Session<'a>, Failure> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        // The email also stops waiting if it is canceled.
        let waiter = DropGuard::new(&self.waiting, |waiting| {
            waiting.fetch_sub(1, Ordering::Relaxed);
        });
        let permit = timeout(REPLY_TIMEOUT, self.permits.acquire()).await;
        drop(waiter);
        let Ok(Ok(permit)) = permit else {
            let text = format!("all {SESSIONS_MAX} connections to the SMTP server are busy");
            return Err(Failure::transient(text));
        };
        let login = self.smtp.user();
        let secrets = login.map(|(user, password)| login_secrets(user, password.expose()));
        let secrets = secrets.unwrap_or_default();
        let connection = match self.take_idle().await {
            Some(connection) => connection,
            None => self.connect().await.map_err(|error| {
                claim.connection_failed();
                let failure = self.setup_failed(&error, &secrets);
                match error.is_reply() {
                    true => failure,
                    false => Failure::unreachable(failure.text),
                }
            })?,
        };
        Ok(Session {
            connection,
            is_broken: false,
            is_sender_rejected: false,
            secrets,
            pool: self,
            _permit: permit,
            _claim: claim,
        })
    }

    /// Takes an idle connection that is still alive.
    async fn take_idle(&self) -> Option<AsyncSmtpConnection> {
        loop {
            let free = self.free.lock().pop_front();
            let mut connection = free?;
            if let Ok(true) = timeout(QUIT_TIMEOUT, connection.test_connected()).await {
                return Some(connection);
            }
        }
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, StepError> {
        let (host, port) = self.smtp.address();
        let hello = self.hello().await;
        let encryption = self.smtp.encryption();
        let implicit_tls = self
            .tls
            .clone()
            .filter(|_| encryption == Encryption::Wrapped);
        let limit = Some(CONNECT_TIMEOUT);
        let connecting =
            AsyncSmtpConnection::connect_tokio1((host, port), limit, &hello, implicit_tls, None);
        let mut connection = with_timeout(REPLY_TIMEOUT, connecting).await?;
        let use_starttls = match encryption {
            Encryption::Required => true,
            Encryption::Opportunistic => connection.can_starttls(),
            Encryption::Wrapped | Encryption::None => false,
        };
        if let Some(tls) = self.tls.clone().filter(|_| use_starttls) {
            with_timeout(REPLY_TIMEOUT, connection.starttls(tls, &hello)).await?;
        }
        if let Some((user, password)) = self.smtp.user() {
            let credentials = Credentials::new(user.to_owned(), password.expose().to_owned());
            let known = [Mechanism::Plain, Mechanism::Login];
            with_timeout(REPLY_TIMEOUT, connection.auth(&known, &credentials)).await?;
        }
        Ok(connection)
    }

    /// The `EHLO` argument. Strict servers require a fully qualified name or a bracketed address
    /// (RFC 5321, 4.1.4).
    async fn hello(&self) -> ClientId {
        if let Some(name) = self.smtp.hello() {
            return ClientId::Domain(name.to_owned());
        }
        match ClientId::default() {
            ClientId::Domain(name) if is_fully_qualified(&name) => ClientId::Domain(name),
            _ => match self.own_address().await {
                Some(IpAddr::V4(v4)) => ClientId::Ipv4(v4),
                Some(IpAddr::V6(v6)) => ClientId::Ipv6(v6),
                None => ClientId::Ipv4(Ipv4Addr::LOCALHOST),
            },
        }
    }

    /// The local IP address on the route to the server. Connecting a UDP socket sends nothing.
    async fn own_address(&self) -> Option<IpAddr> {
        let found = timeout(
            CONNECT_TIMEOUT,
            tokio::net::lookup_host(self.smtp.address()),
        )
        .await;
        let relay = found.ok()?.ok()?.next()?;
        let any: SocketAddr = match relay {
            SocketAddr::V4(_) => ([0; 4], 0).into(),
            SocketAddr::V6(_) => ([0_u16; 8], 0).into(),
        };
        let socket = UdpSocket::bind(any).await.ok()?;
        socket.connect(relay).await.ok()?;
        Some(socket.local_addr().ok()?.ip())
    }
}

impl Replies {
    /// Keeps the individual rejections, and fails all other recipients with `failure`.
    fn all_failed(
        mut rejected: Vec<(usize, Failure)>,
        recipients: usize,
        failure: &Failure,
    ) -> Self {
        let known: Vec<usize> = rejected.iter().map(|(index, _)| *index).collect();
        let others = (0..recipients).filter(|index| !known.contains(index));
        rejected.extend(others.map(|index| (index, failure.clone())));
        Self {
            rejected,
            accepted: None,
        }
    }
}

impl Session<'_> {
    pub(crate) fn supports_utf8(&self) -> bool {
        self.connection
            .server_info()
            .supports_feature(Extension::SmtpUtfEight)
    }

    /// Masks a secret of the message in errors, because a content filter can quote it.
    pub(crate) fn add_secret(&mut self, secret: &str) {
        self.secrets.add(secret);
    }

    /// Whether the session cannot send another email.
    pub(crate) const fn is_broken(&self) -> bool {
        self.is_broken
    }

    pub(crate) async fn send_one(
        &mut self,
        from: &Address,
        to: &Address,
        text: &[u8],
    ) -> Result<(), SendError> {
        if needs_utf8(to) && !self.supports_utf8() {
            let failure = Failure::new(FailureKind::Permanent, NEEDS_UTF8);
            return Err(SendError::Email(failure));
        }
        let transaction = async {
            let begun = self.begin(from, std::slice::from_ref(to)).await;
            begun.map_err(|error| (Stage::Setup, error))?;
            let added = self.add_recipient(to).await;
            added.map_err(|error| (Stage::Recipient, error))?;
            let sent = self.send_data(text).await;
            sent.map_err(|error| (Stage::Data, error))
        };
        let Err((stage, error)) = transaction.await else {
            return Ok(());
        };
        let failure = error.failure(stage, &self.secrets);
        if error.cause(stage) == Cause::Sender || failure.kind == FailureKind::ConfigError {
            // An open session would delay alerts while the mailing is paused.
            self.is_broken = true;
            return Err(SendError::Server(failure));
        }
        self.is_broken = stage == Stage::Data || error.ends_session() || !self.reset().await;
        Err(SendError::Email(failure))
    }

    /// Sends one email to the recipients that the server accepts.
    ///
    /// # Errors
    /// The transaction failed as a whole, without a result per recipient.
    pub async fn send(
        &mut self,
        from: &Address,
        to: &[Address],
        text: &[u8],
    ) -> Result<Replies, Failure> {
        if self.is_broken {
            return Err(Failure::transient("the SMTP server closed the session"));
        }
        if let Err(error) = self.begin(from, to).await {
            self.is_broken = true;
            return Err(self.pool.setup_failed(&error, &self.secrets));
        }
        self.is_sender_rejected = false;
        let replies = self.complete(to, text).await;
        if replies.as_ref().is_ok_and(|it| it.accepted.is_some()) {
            self.pool.results.send_modify(|it| *it = Ok(()));
        } else if self.is_sender_rejected {
            // The reply can contain the address of a tenant.
            let error = "the sender was rejected, or its sending limit was reached".to_owned();
            self.pool.results.send_modify(|it| *it = Err(error));
        }
        replies
    }

    /// The failure of a step after `MAIL FROM`.
    fn rejection(&mut self, error: &StepError, stage: Stage) -> Failure {
        self.is_sender_rejected |= error.cause(stage) == Cause::Sender;
        error.failure(stage, &self.secrets)
    }

    /// Completes the transaction that [`Self::begin`] started.
    async fn complete(&mut self, to: &[Address], text: &[u8]) -> Result<Replies, Failure> {
        let rejected = match self.add_recipients(to).await {
            Ok(rejected) => rejected,
            Err(error) => {
                self.is_broken = true;
                return Err(self.rejection(&error, Stage::Recipient));
            }
        };
        if rejected.len() == to.len() {
            // If the reset fails, the next email reports the broken session.
            self.is_broken = !self.reset().await;
            let accepted = None;
            return Ok(Replies { rejected, accepted });
        }
        match self.send_data(text).await {
            Ok(code) => Ok(Replies {
                rejected,
                accepted: Some(code),
            }),
            Err(error) => {
                self.is_broken = true;
                let failure = self.rejection(&error, Stage::Data);
                match rejected.is_empty() {
                    true => Err(failure),
                    false => Ok(Replies::all_failed(rejected, to.len(), &failure)),
                }
            }
        }
    }

    /// Starts a transaction with `MAIL FROM`.
    async fn begin(&mut self, from: &Address, to: &[Address]) -> Result<(), StepError> {
        let mut parameters = Vec::new();
        if needs_utf8(from) || to.iter().any(needs_utf8) {
            parameters.push(MailParameter::SmtpUtfEight);
            parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
        }
        let begin = Mail::new(Some(from.clone()), parameters);
        with_timeout(REPLY_TIMEOUT, self.connection.command(begin)).await?;
        Ok(())
    }

    /// Sends `RCPT TO` for each recipient. Returns the positions of the rejected ones, with the reasons.
    async fn add_recipients(&mut self, to: &[Address]) -> Result<Vec<(usize, Failure)>, StepError> {
        let commands = async {
            let mut rejected = Vec::new();
            for (index, recipient) in to.iter().enumerate() {
                match self.add_recipient(recipient).await {
                    Ok(()) => {}
                    Err(error) if error.ends_session() => return Err(error),
                    Err(error) => rejected.push((index, self.rejection(&error, Stage::Recipient))),
                }
            }
            Ok(rejected)
        };
        let result = timeout(RECIPIENTS_TIMEOUT, commands).await;
        result.unwrap_or(Err(StepError::Timeout(RECIPIENTS_TIMEOUT)))
    }

    async fn add_recipient(&mut self, to: &Address) -> Result<(), StepError> {
        let command = Rcpt::new(to.clone(), Vec::new());
        with_timeout(REPLY_TIMEOUT, self.connection.command(command)).await?;
        Ok(())
    }

    /// Aborts the transaction. Returns whether the session is still usable.
    async fn reset(&mut self) -> bool {
        with_timeout(REPLY_TIMEOUT, self.connection.command(Rset))
            .await
            .is_ok()
    }

    /// Sends the message and returns the reply code.
    async fn send_data(&mut self, text: &[u8]) -> Result<String, StepError> {
        with_timeout(REPLY_TIMEOUT, self.connection.command(Data)).await?;
        let response = with_timeout(DATA_TIMEOUT, self.connection.message(text)).await?;
        Ok(response.code().to_string())
    }

    /// Passes the connection to a waiting email, or closes it.
    pub async fn release(mut self) {
        if self.is_broken {
            return;
        }
        if self.pool.waiting.load(Ordering::Relaxed) > 0 {
            self.pool.free.lock().push_back(self.connection);
        } else {
            // The email is already sent, so a failed `QUIT` does not matter.
            let _ = timeout(QUIT_TIMEOUT, self.connection.quit()).await;
        }
    }
}

async fn with_timeout<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, smtp::Error>>,
) -> Result<T, StepError> {
    match timeout(limit, step).await {
        Ok(reply) => reply.map_err(StepError::Smtp),
        Err(_) => Err(StepError::Timeout(limit)),
    }
}

/// The innermost error, which for a rejection is the text of the reply.
fn root_cause(mut error: &(dyn Error + 'static)) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    one_line(&error.to_string())
}

/// Whether a reply rejects passwords as an authentication method.
fn rejects_passwords(stage: Stage, reply: &str) -> bool {
    let reply = reply.to_ascii_lowercase();
    // At later stages, this code is about the message: REQUIRETLS (RFC 8689), or DKIM at Gmail.
    let has_code = stage == Stage::Setup && reply.split(' ').next() == Some("5.7.30");
    has_code || PASSWORDS_DISABLED.iter().any(|it| reply.contains(it))
}

impl StepError {
    fn is_reply(&self) -> bool {
        matches!(self, Self::Smtp(error) if error.status().is_some())
    }

    /// Whether the connection failed or the server is closing it (421).
    fn ends_session(&self) -> bool {
        match self {
            Self::Smtp(error) => error.status().is_none_or(|code| code.to_string() == "421"),
            Self::Timeout(_) => true,
        }
    }

    fn cause(&self, stage: Stage) -> Cause {
        match self {
            Self::Smtp(error) if error.status().is_some() => Cause::of(stage, &root_cause(error)),
            Self::Smtp(_) | Self::Timeout(_) if stage == Stage::Setup => Cause::Sender,
            Self::Smtp(_) | Self::Timeout(_) => Cause::Unknown,
        }
    }

    /// The error to report, and whether to retry.
    fn failure(&self, stage: Stage, secrets: &SentSecrets) -> Failure {
        let error = match self {
            Self::Smtp(error) => error,
            Self::Timeout(limit) => {
                let seconds = limit.as_secs();
                let text = format!("the SMTP server did not respond within {seconds}s");
                return Failure::transient(text);
            }
        };
        let cause = secrets.quote(&root_cause(error), QUOTED_REPLY_MAX);
        let Some(code) = error.status().map(|code| code.to_string()) else {
            let trust_remedy = match cause.contains("CaUsedAsEndEntity") {
                true => "configure the SMTP server with a non-CA certificate (CA:FALSE)",
                false => "specify the server's CA certificate with --smtp-ca-file",
            };
            return Failure::transient(match TlsFailure::of(error, trust_remedy) {
                Some(tls) => format!("{CONNECTION_FAILED}{}; {}", tls.cause, tls.remedy),
                None => format!("{CONNECTION_FAILED}{cause}"),
            });
        };
        let text = match stage == Stage::Recipient && !self.ends_session() {
            true => format!("{code} {cause}"),
            false => format!("the SMTP server returned {code} {cause}"),
        };
        // An address such as `helo@example.com` may be rejected too.
        let mut words = cause
            .split(' ')
            .filter(|word| !word.trim_end_matches('.').contains(['@', '.']))
            .flat_map(|word| word.split(|c: char| !c.is_ascii_alphanumeric()));
        let is_about_hello = words
            .any(|word| word.eq_ignore_ascii_case("helo") || word.eq_ignore_ascii_case("ehlo"));
        let (kind, advice) = match code.as_str() {
            "530" | "534" | "535" | "538" => (
                FailureKind::ConfigError,
                Some("check the username and password in the SMTP settings"),
            ),
            _ if is_about_hello => (
                FailureKind::ConfigError,
                Some("set --smtp-hello to a hostname that the SMTP server accepts"),
            ),
            _ if error.is_permanent() => match self.cause(stage) {
                Cause::Email => (FailureKind::Permanent, None),
                Cause::Sender | Cause::Unknown => (FailureKind::Rejected, None),
            },
            _ => (FailureKind::ServerError, None),
        };
        let passwords = rejects_passwords(stage, &root_cause(error));
        match passwords.then_some(PASSWORDS_DISABLED_ADVICE).or(advice) {
            Some(advice) => Failure::new(kind, format!("{text}; {advice}")),
            None => Failure::new(kind, text),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use vigilmon_common::redact::Secret;

    use super::*;

    #[tokio::test]
    async fn a_canceled_email_is_no_longer_counted_as_waiting() {
        let url = Secret::new("smtp://127.0.0.1:1?tls=none");
        let sessions = Sessions::new(Smtp::parse(&url, "vigilmon@example.org").unwrap()).unwrap();
        sessions.permits.forget_permits(SESSIONS_MAX);
        let mut opening = Box::pin(sessions.open());
        assert!(opening.as_mut().now_or_never().is_none());
        assert_eq!(sessions.waiting.load(Ordering::Relaxed), 1);
        drop(opening);
        assert_eq!(sessions.waiting.load(Ordering::Relaxed), 0);
    }
}
