//! A real SMTP server with optional TLS and authentication, which records the messages it receives.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use tempfile::TempDir;

use crate::authority::Authority;
use crate::process::{Process, ProcessBuilder};
use crate::{ports, programs, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// The file name of the CA certificate.
const CA_FILE: &str = "ca.pem";

/// A reply for [`MailServer::refuse`]: the message is stored, but not acknowledged until the next
/// call.
pub const HOLD: &str = "250 hold";

/// The server's TLS mode.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Protection {
    /// Plaintext.
    None,
    /// STARTTLS is required.
    StartTls,
    /// Implicit TLS.
    Wrapped,
}

/// A server that accepts every message by default.
pub struct MailServer {
    server: Process,
    port: u16,
    protection: Protection,
    mailbox: PathBuf,
    directory: TempDir,
}

/// A message as it was received.
#[derive(Clone, Debug, Deserialize)]
pub struct Mail {
    /// The envelope's sender.
    pub from: String,
    /// The envelope's recipients.
    pub to: Vec<String>,
    pub subject: String,
    /// The text part.
    pub text: Option<String>,
    /// The HTML part.
    pub html: Option<String>,
    /// All headers.
    pub headers: std::collections::BTreeMap<String, String>,
    /// Seconds since the epoch.
    pub received_at: f64,
    /// Whether it came over TLS.
    pub encrypted: bool,
    /// The authenticated user.
    pub login: Option<String>,
    /// The client's EHLO name.
    pub hello: String,
}

impl MailServer {
    /// Starts a server without TLS or authentication.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with(Protection::None, None)
    }

    /// Starts a plaintext server with additional arguments for `apps/smtp/server.py`.
    #[must_use]
    pub fn start_as(arguments: &[&str]) -> Self {
        Self::launch(Protection::None, None, arguments)
    }

    /// Starts a server with this TLS mode and a private CA. `login` is the required user and
    /// password.
    #[must_use]
    pub fn start_with(protection: Protection, login: Option<(&str, &str)>) -> Self {
        Self::launch(protection, login, &[])
    }

    fn launch(protection: Protection, login: Option<(&str, &str)>, arguments: &[&str]) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-mail-").expect("a temporary directory can be created");
        let mailbox = directory.path().join("kept");
        let port = ports::free();
        let mut builder = ProcessBuilder::new(programs::python("python"))
            .args([programs::tests().join("apps/smtp/server.py")])
            .args([port.to_string()])
            .args([&mailbox])
            .args(arguments);
        match protection {
            Protection::None => {}
            Protection::StartTls => builder = with_tls(builder, directory.path(), "--starttls"),
            Protection::Wrapped => builder = with_tls(builder, directory.path(), "--wrapped"),
        }
        if let Some((user, password)) = login {
            builder = builder.args(["--user", user, "--password", password]);
        }
        let mut mail = Self {
            server: builder.start(&directory.path().join("log")),
            port,
            protection,
            mailbox,
            directory,
        };
        wait::until_true("the mail server listens", START_TIMEOUT, || {
            mail.server.must_run();
            mail.server.log().contains("listening")
        });
        mail
    }

    /// The URL for `VIGILMON_SMTP_URL`, without credentials.
    #[must_use]
    pub fn url(&self) -> String {
        self.url_for(None)
    }

    /// Its address, as `HOST:PORT`.
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The URL with optional credentials.
    #[must_use]
    pub fn url_for(&self, login: Option<(&str, &str)>) -> String {
        let (scheme, query) = match self.protection {
            Protection::None => ("smtp", "?tls=none"),
            Protection::StartTls => ("smtp", "?tls=required"),
            Protection::Wrapped => ("smtps", ""),
        };
        let base = format!("{scheme}://127.0.0.1:{}{query}", self.port);
        let mut url = reqwest::Url::parse(&base).expect("the SMTP URL is valid");
        if let Some((user, password)) = login {
            url.set_username(user).expect("the URL has a host");
            url.set_password(Some(password))
                .expect("the URL has a host");
        }
        url.into()
    }

    /// Rejects these addresses with these replies, and accepts all others. The address `DATA` sets
    /// the reply to every message, and `AUTH` the reply to every login.
    pub fn refuse(&self, rejections: &[(&str, &str)]) {
        let lines = rejections
            .iter()
            .map(|(address, reply)| format!("{address} {reply}\n"));
        let (new, file) = (self.directory.path().join("new"), "kept.refused");
        // Replace the file atomically, because the server may read it at any time.
        fs::write(&new, lines.collect::<String>()).expect("the directory is writable");
        fs::rename(new, self.directory.path().join(file)).expect("the file can be renamed");
    }

    /// The subjects of one recipient's messages, in order.
    #[must_use]
    pub fn subjects_to(&self, address: &str) -> Vec<String> {
        let messages = self.messages().into_iter();
        let received = messages.filter(|mail| mail.to.iter().any(|to| to == address));
        received.map(|mail| mail.subject).collect()
    }

    /// The invitation, sign-up and reset links that one recipient received, in order.
    #[must_use]
    pub fn links_to(&self, address: &str) -> Vec<String> {
        let messages = self.messages().into_iter();
        let received = messages.filter(|mail| mail.to.iter().any(|to| to == address));
        let links = received.filter_map(|mail| {
            let text = mail.text?;
            let mut words = text.split_whitespace();
            let link = words.find(|word| word.contains("/account/join/"));
            link.map(str::to_owned)
        });
        links.collect()
    }

    /// Waits for an element of [`Self::links_to`].
    #[track_caller]
    #[must_use]
    pub fn link_to(&self, address: &str, index: usize) -> String {
        wait::until("the email with the link arrives", DELIVERY_TIMEOUT, || {
            self.links_to(address).into_iter().nth(index)
        })
    }

    /// The CA certificate file, if the server uses TLS.
    #[must_use]
    pub fn authority(&self) -> Option<PathBuf> {
        let file = self.directory.path().join(CA_FILE);
        (self.protection != Protection::None).then_some(file)
    }

    pub fn stop(&mut self) {
        self.server.kill();
    }

    /// All messages so far, in order.
    #[must_use]
    pub fn messages(&self) -> Vec<Mail> {
        let mailbox = fs::read_to_string(&self.mailbox).unwrap_or_default();
        // The last line may still be being written.
        let whole = mailbox.rsplit_once('\n').map_or("", |(whole, _)| whole);
        whole
            .lines()
            .map(|line| serde_json::from_str(line).expect("each line is a JSON message"))
            .collect()
    }
}

/// Creates a CA and a loopback certificate, and adds the server's TLS arguments.
fn with_tls(builder: ProcessBuilder, directory: &Path, mode_flag: &str) -> ProcessBuilder {
    let authority = Authority::new();
    fs::write(directory.join(CA_FILE), authority.pem()).expect("the directory is writable");
    let [certificate, key] = authority.issue(directory, |_| {});
    builder
        .args([mode_flag, "--cert"])
        .args([certificate])
        .args(["--key"])
        .args([key])
}
