//! The SMTP client: server settings, sessions and per-recipient results.
//!
//! Callers compose the emails. The API layer also uses the client to probe the server's
//! reachability and SMTPUTF8 support.

use std::time::Duration;

use vigilmon_common::notify::delivery::Failure;

pub mod address;
pub mod message;
mod priority;
mod relay;
mod session;
#[cfg(test)]
pub(crate) mod testkit;

pub use relay::{CaCertificates, Encryption, Hello, Server, Smtp, URL_FIELD};
use session::CONNECTION_FAILED;
pub(crate) use session::{NEEDS_UTF8, Replies, SendError, Session};
pub use session::{PASSWORDS_DISABLED_ADVICE, Sessions};

/// The timeout for probing the server.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

impl Smtp {
    /// Checks that the server accepts a connection and the credentials.
    ///
    /// # Errors
    /// The cause, in one line without secrets.
    pub async fn reach(&self) -> Result<(), String> {
        self.takes_utf8().await.map(drop)
    }

    /// Whether the server supports SMTPUTF8, which allows non-ASCII local parts.
    ///
    /// # Errors
    /// The cause of a failed connection, in one line without secrets.
    pub async fn takes_utf8(&self) -> Result<bool, String> {
        let sessions = Sessions::new(self.clone()).map_err(|error| error.to_string())?;
        let probe = async {
            let session = sessions
                .open()
                .await
                .map_err(|Failure { text, .. }| text.trim_prefix(CONNECTION_FAILED).to_owned())?;
            let supports_utf8 = session.supports_utf8();
            session.release().await;
            Ok(supports_utf8)
        };
        let result = tokio::time::timeout(PROBE_TIMEOUT, probe).await;
        result.unwrap_or_else(|_| Err(format!("no response within {}s", PROBE_TIMEOUT.as_secs())))
    }
}

/// The text without line breaks and other control characters.
pub(crate) fn one_line(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

#[cfg(test)]
mod tests;
