//! Sessions with the relay: how one begins, and what each receiver of a mail is answered.
//!
//! One refused receiver does not end the transaction: the mail goes to those whom the relay took.

use std::collections::VecDeque;
use std::error::Error;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use lettre::Address;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt, Rset};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use tokio::net::UdpSocket;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;
use vigilmon_common::notify::delivery::smtp::{Cause, Stage};
use vigilmon_common::notify::delivery::{Failure, FailureKind};
use vigilmon_runtime::tls_failure::TlsFailure;

use super::address::needs_utf8;
use super::one_line;
use super::priority::Claim;
use super::relay::{Encryption, Smtp, is_full_name};

/// How long the relay may take for each answer before it has the text.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// How long all receivers of a mail may take together. Some relays ask the receivers' servers.
const RECEIVERS_WITHIN: Duration = Duration::from_secs(120);
/// How long the relay may take once it has the text (RFC 5321, 4.5.3.2.6, asks for ten minutes). If
/// it were given up sooner, a slow one would deliver each attempt.
const TEXT_WITHIN: Duration = Duration::from_secs(300);
/// How long one address of the relay is tried.
const CONNECT_WITHIN: Duration = Duration::from_secs(10);
/// How long a session that is not needed any more may take to end.
const GOODBYE_WITHIN: Duration = Duration::from_secs(1);
/// Sessions at once.
const SESSIONS_MAX: usize = 4;
/// Longest answer that is repeated, in characters.
const SAID_MAX: usize = 200;

/// The error for an address that is not ASCII.
pub(crate) const NEEDS_UTF8: &str =
    "this address requires SMTPUTF8, which the SMTP server does not support";

/// What a failure begins with that is no answer of the relay.
pub(super) const UNUSABLE: &str = "SMTP connection failed: ";

/// Opens sessions, and hands one on when further mails wait for it.
pub(crate) struct Sessions {
    smtp: Smtp,
    tls: Option<TlsParameters>,
    places: Semaphore,
    waiting: AtomicUsize,
    free: Mutex<VecDeque<AsyncSmtpConnection>>,
}

/// A session with the relay that takes mails.
pub(crate) struct Session<'a> {
    connection: AsyncSmtpConnection,
    /// Something went wrong on the way: an answer may still come, and be taken for that to another
    /// question.
    is_broken: bool,
    of: &'a Sessions,
    _place: SemaphorePermit<'a>,
    _claim: Claim<'a>,
}

/// Why an email to a single recipient was not sent.
pub(crate) enum SendError {
    /// The failure does not depend on the email, so the next one would fail too.
    Server(Failure),
    /// The failure may be specific to this recipient or message.
    Email(Failure),
}

/// What the relay answered to one mail.
pub(crate) struct Answers {
    /// Of those whom it refused: which of the receivers, and why.
    pub(crate) refused: Vec<(usize, Failure)>,
    /// What it said to the text; `None`: it took no receiver, and got no text.
    pub(crate) taken: Option<String>,
}

/// Why a step of a session failed.
enum Trouble {
    Answer(smtp::Error),
    Silence(Duration),
}

impl Sessions {
    /// # Errors
    /// TLS cannot be set up for the relay's name.
    pub(crate) fn new(smtp: Smtp) -> Result<Self, smtp::Error> {
        Ok(Self {
            tls: smtp.tls()?,
            smtp,
            places: Semaphore::new(SESSIONS_MAX),
            waiting: AtomicUsize::new(0),
            free: Mutex::default(),
        })
    }

    /// A session that another mail has left, or a new one.
    pub(crate) async fn open(&self) -> Result<Session<'_>, Failure> {
        self.open_with(self.smtp.priority.regular().await).await
    }

    /// Opens a low-priority session, once no other session with the SMTP server is open. Leave it
    /// when [`Self::is_bulk_preempted`].
    pub(crate) async fn open_bulk(&self) -> Result<Session<'_>, Failure> {
        self.open_with(self.smtp.priority.bulk().await).await
    }

    pub(crate) fn is_bulk_preempted(&self) -> bool {
        self.smtp.priority.is_bulk_preempted()
    }

    async fn open_with<'a>(&'a self, claim: Claim<'a>) -> Result<Session<'a>, Failure> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let place = timeout(ANSWER_WITHIN, self.places.acquire()).await;
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        let Ok(Ok(place)) = place else {
            let text = format!("all {SESSIONS_MAX} connections to the SMTP server are busy");
            return Err(Failure::transient(text));
        };
        let connection = match self.left().await {
            Some(connection) => connection,
            None => self.connect().await.map_err(|trouble| {
                claim.connection_failed();
                trouble.failure(Stage::Setup)
            })?,
        };
        Ok(Session {
            connection,
            is_broken: false,
            of: self,
            _place: place,
            _claim: claim,
        })
    }

    /// A session that was left and still lives.
    async fn left(&self) -> Option<AsyncSmtpConnection> {
        loop {
            let free = self.free().pop_front();
            let mut connection = free?;
            if let Ok(true) = timeout(GOODBYE_WITHIN, connection.test_connected()).await {
                return Some(connection);
            }
        }
    }

    fn free(&self) -> std::sync::MutexGuard<'_, VecDeque<AsyncSmtpConnection>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, Trouble> {
        let (host, port) = self.smtp.address();
        let hello = self.hello().await;
        let encryption = self.smtp.encryption();
        let wrapped = self
            .tls
            .clone()
            .filter(|_| encryption == Encryption::Wrapped);
        let limit = Some(CONNECT_WITHIN);
        let connecting =
            AsyncSmtpConnection::connect_tokio1((host, port), limit, &hello, wrapped, None);
        let mut connection = within(ANSWER_WITHIN, connecting).await?;
        let asks = match encryption {
            Encryption::Required => true,
            Encryption::Opportunistic => connection.can_starttls(),
            Encryption::Wrapped | Encryption::None => false,
        };
        if let Some(tls) = self.tls.clone().filter(|_| asks) {
            within(ANSWER_WITHIN, connection.starttls(tls, &hello)).await?;
        }
        if let Some((user, password)) = self.smtp.user() {
            let credentials = Credentials::new(user.to_owned(), password.expose().to_owned());
            let known = [Mechanism::Plain, Mechanism::Login];
            within(ANSWER_WITHIN, connection.auth(&known, &credentials)).await?;
        }
        Ok(connection)
    }

    /// What follows EHLO: relays that are strict take a full host name or an address in brackets
    /// (RFC 5321, 4.1.4).
    async fn hello(&self) -> ClientId {
        if let Some(name) = self.smtp.hello() {
            return ClientId::Domain(name.to_owned());
        }
        match ClientId::default() {
            ClientId::Domain(name) if is_full_name(&name) => ClientId::Domain(name),
            _ => match self.own_address().await {
                Some(IpAddr::V4(v4)) => ClientId::Ipv4(v4),
                Some(IpAddr::V6(v6)) => ClientId::Ipv6(v6),
                None => ClientId::Ipv4(Ipv4Addr::LOCALHOST),
            },
        }
    }

    /// The address by which this machine reaches the relay. Connecting a UDP socket sends nothing.
    async fn own_address(&self) -> Option<IpAddr> {
        let found = timeout(CONNECT_WITHIN, tokio::net::lookup_host(self.smtp.address())).await;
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

impl Answers {
    /// Some receivers were refused, and those who were not got nothing either.
    fn not_even(mut refused: Vec<(usize, Failure)>, receivers: usize, why: &Failure) -> Self {
        let known: Vec<usize> = refused.iter().map(|(place, _)| *place).collect();
        let others = (0..receivers).filter(|place| !known.contains(place));
        refused.extend(others.map(|place| (place, why.clone())));
        Self {
            refused,
            taken: None,
        }
    }
}

impl Session<'_> {
    /// Whether the relay offers SMTPUTF8.
    pub(crate) fn takes_utf8(&self) -> bool {
        self.connection
            .server_info()
            .supports_feature(Extension::SmtpUtfEight)
    }

    /// Whether the session cannot send another email.
    pub(crate) const fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Sends an email to one recipient.
    pub(crate) async fn send_one(
        &mut self,
        from: &Address,
        to: &Address,
        text: &[u8],
    ) -> Result<(), SendError> {
        if needs_utf8(to) && !self.takes_utf8() {
            let failure = Failure::new(FailureKind::Permanent, NEEDS_UTF8);
            return Err(SendError::Email(failure));
        }
        let transaction = async {
            let begun = self.begin(from, std::slice::from_ref(to)).await;
            begun.map_err(|trouble| (Stage::Setup, trouble))?;
            let added = self.add_recipient(to).await;
            added.map_err(|trouble| (Stage::Recipient, trouble))?;
            let sent = self.hand_over(text).await;
            sent.map_err(|trouble| (Stage::Data, trouble))
        };
        let Err((stage, trouble)) = transaction.await else {
            return Ok(());
        };
        let failure = trouble.failure(stage);
        if trouble.cause(stage) == Cause::Sender || failure.kind == FailureKind::Doubtful {
            // An open session would delay alerts while the mailing is paused.
            self.is_broken = true;
            return Err(SendError::Server(failure));
        }
        self.is_broken = stage == Stage::Data || trouble.ends_session() || !self.reset().await;
        Err(SendError::Email(failure))
    }

    /// Sends one mail to those of its receivers whom the relay takes.
    ///
    /// # Errors
    /// None of them got it, and none was refused for a reason of its own.
    pub(crate) async fn send(
        &mut self,
        from: &Address,
        to: &[Address],
        text: &[u8],
    ) -> Result<Answers, Failure> {
        if self.is_broken {
            return Err(Failure::transient("the SMTP server closed the session"));
        }
        if let Err(trouble) = self.begin(from, to).await {
            self.is_broken = true;
            return Err(trouble.failure(Stage::Setup));
        }
        self.complete(to, text).await
    }

    /// Completes the transaction that [`Self::begin`] started.
    async fn complete(&mut self, to: &[Address], text: &[u8]) -> Result<Answers, Failure> {
        let refused = match self.add_recipients(to).await {
            Ok(refused) => refused,
            Err(trouble) => {
                self.is_broken = true;
                return Err(trouble.failure(Stage::Recipient));
            }
        };
        if refused.len() == to.len() {
            // Where this fails, so does the next mail, and says why.
            self.is_broken = !self.reset().await;
            let taken = None;
            return Ok(Answers { refused, taken });
        }
        match self.hand_over(text).await {
            Ok(said) => Ok(Answers {
                refused,
                taken: Some(said),
            }),
            Err(trouble) => {
                self.is_broken = true;
                if refused.is_empty() {
                    return Err(trouble.failure(Stage::Data));
                }
                Ok(Answers::not_even(
                    refused,
                    to.len(),
                    &trouble.failure(Stage::Data),
                ))
            }
        }
    }

    /// Starts a transaction with `MAIL FROM`.
    async fn begin(&mut self, from: &Address, to: &[Address]) -> Result<(), Trouble> {
        let mut parameters = Vec::new();
        if needs_utf8(from) || to.iter().any(needs_utf8) {
            parameters.push(MailParameter::SmtpUtfEight);
            parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
        }
        let begin = Mail::new(Some(from.clone()), parameters);
        within(ANSWER_WITHIN, self.connection.command(begin)).await?;
        Ok(())
    }

    /// Sends `RCPT TO` for each recipient. Returns the positions of the rejected ones, with the reasons.
    async fn add_recipients(&mut self, to: &[Address]) -> Result<Vec<(usize, Failure)>, Trouble> {
        let asking = async {
            let mut refused = Vec::new();
            for (place, receiver) in to.iter().enumerate() {
                match self.add_recipient(receiver).await {
                    Ok(()) => {}
                    Err(trouble) if trouble.ends_session() => return Err(trouble),
                    Err(trouble) => refused.push((place, trouble.failure(Stage::Recipient))),
                }
            }
            Ok(refused)
        };
        let asked = timeout(RECEIVERS_WITHIN, asking).await;
        asked.unwrap_or(Err(Trouble::Silence(RECEIVERS_WITHIN)))
    }

    async fn add_recipient(&mut self, to: &Address) -> Result<(), Trouble> {
        let command = Rcpt::new(to.clone(), Vec::new());
        within(ANSWER_WITHIN, self.connection.command(command)).await?;
        Ok(())
    }

    /// Aborts the transaction. Returns whether the session is still usable.
    async fn reset(&mut self) -> bool {
        within(ANSWER_WITHIN, self.connection.command(Rset))
            .await
            .is_ok()
    }

    /// Hands the text over; the code of the answer.
    async fn hand_over(&mut self, text: &[u8]) -> Result<String, Trouble> {
        within(ANSWER_WITHIN, self.connection.command(Data)).await?;
        // lettre writes the final dot separately, which Nagle's algorithm delays by 40 ms per email.
        let data = String::from_utf8_lossy(text).replace("\r\n.", "\r\n..") + "\r\n.\r\n";
        let response = within(TEXT_WITHIN, self.connection.command(data)).await?;
        Ok(response.code().to_string())
    }

    /// Leaves the session to a mail that waits for one, or ends it.
    pub(crate) async fn leave(mut self) {
        if self.is_broken {
            return;
        }
        if self.of.waiting.load(Ordering::Relaxed) > 0 {
            self.of.free().push_back(self.connection);
        } else {
            // The mail is sent: how the session ends changes nothing.
            let _ = timeout(GOODBYE_WITHIN, self.connection.quit()).await;
        }
    }
}

async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, smtp::Error>>,
) -> Result<T, Trouble> {
    match timeout(limit, step).await {
        Ok(answer) => answer.map_err(Trouble::Answer),
        Err(_) => Err(Trouble::Silence(limit)),
    }
}

/// The innermost error, which for a rejection is the text of the reply.
fn root_cause(mut error: &(dyn Error + 'static)) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    one_line(&error.to_string())
}

impl Trouble {
    /// Whether nothing more can be asked in this session: it broke, or the relay closes it (421).
    fn ends_session(&self) -> bool {
        match self {
            Self::Answer(error) => error.status().is_none_or(|code| code.to_string() == "421"),
            Self::Silence(_) => true,
        }
    }

    fn cause(&self, stage: Stage) -> Cause {
        match self {
            Self::Answer(error) if error.status().is_some() => Cause::of(stage, &root_cause(error)),
            Self::Answer(_) | Self::Silence(_) if stage == Stage::Setup => Cause::Sender,
            Self::Answer(_) | Self::Silence(_) => Cause::Unknown,
        }
    }

    /// The error to report, and whether to retry.
    fn failure(&self, stage: Stage) -> Failure {
        let error = match self {
            Self::Answer(error) => error,
            Self::Silence(limit) => {
                let seconds = limit.as_secs();
                let text = format!("the SMTP server did not respond within {seconds}s");
                return Failure::transient(text);
            }
        };
        let cause: String = root_cause(error).chars().take(SAID_MAX).collect();
        let Some(code) = error.status().map(|code| code.to_string()) else {
            let trust_remedy = match cause.contains("CaUsedAsEndEntity") {
                true => "configure the SMTP server with a non-CA certificate (CA:FALSE)",
                false => "specify the server's CA certificate with --smtp-ca-file",
            };
            return Failure::transient(match TlsFailure::of(error, trust_remedy) {
                Some(tls) => format!("{UNUSABLE}{}; {}", tls.cause, tls.remedy),
                None => format!("{UNUSABLE}{cause}"),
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
        let of_hello = words
            .any(|word| word.eq_ignore_ascii_case("helo") || word.eq_ignore_ascii_case("ehlo"));
        match code.as_str() {
            "530" | "534" | "535" | "538" => Failure::new(
                FailureKind::Doubtful,
                format!("{text}; check the username and password in VIGILMON_SMTP_URL"),
            ),
            _ if of_hello => Failure::new(
                FailureKind::Doubtful,
                format!("{text}; set --smtp-hello to a hostname that the SMTP server accepts"),
            ),
            _ if error.is_permanent() => match self.cause(stage) {
                Cause::Email => Failure::new(FailureKind::Permanent, text),
                Cause::Sender | Cause::Unknown => Failure::new(FailureKind::Rejected, text),
            },
            _ => Failure::transient(text),
        }
    }
}
