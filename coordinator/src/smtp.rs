//! The operator's mail relay: how it is reached, and what it answers to each receiver of a mail.
//!
//! Mails are made by the notifier. The API asks the relay whether it can be reached, and which
//! addresses it takes.

use std::time::Duration;

use vigilmon_common::notify::delivery::Failure;

pub(crate) mod address;
pub(crate) mod message;
mod priority;
mod relay;
mod session;
#[cfg(test)]
pub(crate) mod testkit;

pub use relay::{Authorities, Encryption, Hello, Smtp, URL_FIELD};
use session::UNUSABLE;
pub(crate) use session::{Answers, NEEDS_UTF8, SendError, Session, Sessions};

/// How long the relay may take to answer when it is only looked at.
const REACH_PATIENCE: Duration = Duration::from_secs(5);

impl Smtp {
    /// Whether the relay takes a connection and lets us in.
    ///
    /// # Errors
    /// Why not, in one line without secrets.
    pub async fn reach(&self) -> Result<(), String> {
        self.takes_utf8().await.map(drop)
    }

    /// Whether the relay takes addresses that are not ASCII before the `@` (SMTPUTF8).
    ///
    /// # Errors
    /// It cannot be asked, and why, in one line without secrets.
    pub async fn takes_utf8(&self) -> Result<bool, String> {
        let sessions = Sessions::new(self.clone()).map_err(|error| error.to_string())?;
        let looking = async {
            let session = sessions.open().await.map_err(|Failure { text, .. }| {
                let cause = text.strip_prefix(UNUSABLE);
                cause.map(str::to_owned).unwrap_or(text)
            })?;
            let takes_utf8 = session.takes_utf8();
            session.leave().await;
            Ok(takes_utf8)
        };
        let looked = tokio::time::timeout(REACH_PATIENCE, looking).await;
        looked.unwrap_or_else(|_| Err(format!("no response within {}s", REACH_PATIENCE.as_secs())))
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
