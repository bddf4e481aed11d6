//! Public status pages: what an operator's customers see of monitors and heartbeats.
//!
//! | public                                             | never                                   |
//! |----------------------------------------------------|-----------------------------------------|
//! | the title, groups, public names, times, posts      | targets, reasons, labels, inner names   |
//!
//! A public name stays as it was saved when its monitor is renamed: customers know it, and badges on
//! other sites name it.
//!
//! This module decides what a page may be and how it stands as a whole. It does not say how it looks.

use std::time::Duration;

use url::Url;

use crate::id::{MonitorId, ProjectId, StatusPageId};
use crate::time::Time;

mod draft;
mod image;
mod links;
mod look;
pub mod mailing;
mod password;
mod post;
mod status;
pub mod subscriber;

pub use draft::{ENTRIES_MAX, EntryParts, Known, StatusPageDraft, host_taken};
pub use links::{Text, parts};
pub use look::{Accent, LOGO_MAX, Language, Logo, LogoKind};
pub use password::{Digest, PasswordHash, VerifiedReaders, parse_password};
pub(crate) use post::public_text;
pub use post::{POSTS_MAX, Post, PostStatus, TEXT_MAX, notices, open_notice, text};
pub use status::{PublicStatus, Standing};

/// Longest name of a page.
const SLUG_MAX: usize = 60;
/// The default of [`StatusPage::notify_after`].
pub const NOTIFY_AFTER_DEFAULT: Duration = Duration::from_mins(5);

/// A status page as it is stored, without its posts.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StatusPage {
    /// Its id.
    pub id: StatusPageId,
    /// Its name, which its URL ends with.
    pub slug: Slug,
    /// What it calls itself.
    pub title: String,
    /// What it shows, in this order.
    pub entries: Vec<PageEntry>,
    /// A picture before the title.
    pub logo: Option<Logo>,
    /// The colour behind the title.
    pub accent: Option<Accent>,
    /// The language of all that Vigilmon writes on it.
    pub language: Language,
    /// A host name that shows this page and nothing else.
    pub host: Option<String>,
    /// Whether visitors can subscribe to updates by email.
    pub subscriptions: bool,
    /// How long an outage must last before subscribers are notified.
    pub notify_after: Duration,
    /// The hash of the password that visitors must enter. `None` for a public page.
    pub password: Option<PasswordHash>,
    /// The number of its newest post, also where that was taken back.
    pub posted: u64,
    /// When it was first saved.
    pub created_at: Time,
    /// Grows with every save.
    pub version: u64,
    /// The project that it belongs to.
    pub project: ProjectId,
}

/// A monitor or heartbeat on a page.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PageEntry {
    /// Which.
    pub watched: MonitorId,
    /// The heading that it stands under; empty: none.
    pub group: String,
    /// What the public calls it.
    pub name: String,
}

impl StatusPage {
    /// The monitors and heartbeats that it shows, in their order.
    #[must_use]
    pub fn watched(&self) -> Vec<MonitorId> {
        self.entries.iter().map(|entry| entry.watched).collect()
    }

    /// Whether an entry in another group has the same public name.
    #[must_use]
    pub fn is_ambiguous(&self, entry: &PageEntry) -> bool {
        let mut others = self.entries.iter();
        others.any(|other| other.name == entry.name && other.group != entry.group)
    }

    /// The name of an entry outside its group: prefixed with the group if it is ambiguous.
    #[must_use]
    pub fn label(&self, entry: &PageEntry) -> String {
        match self.is_ambiguous(entry) && !entry.group.is_empty() {
            true => format!("{} / {}", entry.group, entry.name),
            false => entry.name.clone(),
        }
    }

    /// Where it is seen: at its own host name where it has one, by the scheme and port of the coordinator's
    /// public URL.
    #[must_use]
    pub fn url(&self, public_url: &str) -> String {
        let own = self.host.as_ref().and_then(|host| {
            let mut url = Url::parse(public_url).ok()?;
            url.set_host(Some(host)).ok()?;
            url.set_path("/");
            Some(url.into())
        });
        own.unwrap_or_else(|| format!("{}/status/{}", public_url.trim_end_matches('/'), self.slug))
    }
}

/// The name of a page: 1 to 60 of `a-z`, `0-9` and `-`.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Slug(String);

/// A text that cannot be the name of a page.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use 1 to {SLUG_MAX} characters from a-z, 0-9 and -, such as {0}")]
pub struct InvalidSlug(String);

impl Slug {
    /// Checks and takes a name.
    ///
    /// # Errors
    /// It has other characters, none, or too many. The message has one that is like it.
    pub fn parse(text: &str) -> Result<Self, InvalidSlug> {
        let text = text.trim();
        let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if (1..=SLUG_MAX).contains(&text.len()) && text.chars().all(fits) {
            return Ok(Self(text.to_owned()));
        }
        let like: String = text.to_lowercase().chars().take(SLUG_MAX).collect();
        let words = like.split(|c| !fits(c)).filter(|word| !word.is_empty());
        let like = words.collect::<Vec<_>>().join("-");
        Err(InvalidSlug(match like.as_str() {
            "" => "acme".to_owned(),
            _ => like,
        }))
    }

    /// The name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Display for Slug {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests;
