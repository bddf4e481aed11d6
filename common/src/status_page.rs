//! Public status pages: their configuration, validation and overall status, but not their
//! rendering.
//!
//! A page publishes its title, groups, public names, times and posts. It never publishes targets,
//! reasons, labels or internal names.
//!
//! Renaming a monitor does not change its public name, because customers and badges on other sites
//! rely on it.

use std::time::Duration;

use url::Url;
use vigilmon_model::id::{MonitorId, ProjectId, StatusPageId};
use vigilmon_model::time::Time;

mod appearance;
mod component;
mod draft;
mod image;
mod links;
pub mod mailing;
pub mod notice;
mod password;
mod post;
pub mod response_times;
mod status;
pub mod subscriber;

pub use appearance::{Accent, LOGO_MAX, Language, Logo, LogoKind};
pub use component::Component;
pub use draft::{
    ENTRIES_MAX, EntryParts, StatusPageDraft, ValidationContext, host_taken, parse_footer,
};
pub use links::{Text, parts};
pub use password::{Digest, PasswordHash, VerifiedReaders, parse_password};
pub use post::post_text;
pub use post::{POSTS_MAX, Post, PostStatus, TEXT_MAX, text};
pub use status::{EntryStatus, Inactivity};
pub use status::{PageEntryStatus, PublicStatus};

/// Longest name of a page.
const SLUG_MAX: usize = 60;
/// The default of [`StatusPage::notify_after`].
pub const NOTIFY_AFTER_DEFAULT: Duration = Duration::from_mins(5);

/// A status page as it is stored, without its posts.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StatusPage {
    pub id: StatusPageId,
    /// The last segment of the page's URL.
    pub slug: Slug,
    pub title: String,
    /// In display order.
    pub entries: Vec<PageEntry>,
    pub logo: Option<Logo>,
    /// The background color of the title.
    pub accent: Option<Accent>,
    /// The language of the built-in texts.
    pub language: Language,
    /// A custom domain that serves only this page.
    pub host: Option<String>,
    /// Whether visitors can subscribe to updates by email.
    pub subscriptions: bool,
    /// How long an outage must last before subscribers are notified.
    pub notify_after: Duration,
    /// The hash of the password that visitors must enter. `None` for a public page.
    pub password: Option<PasswordHash>,
    /// The number of the newest post, even if it was deleted.
    pub last_post_number: u64,
    pub created_at: Time,
    /// Incremented on every save.
    pub version: u64,
    pub project: ProjectId,
}

/// A monitor or heartbeat on a page.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PageEntry {
    /// The monitor or heartbeat.
    pub watched: MonitorId,
    /// The group heading. Empty if ungrouped.
    pub group: String,
    /// The name shown to visitors.
    pub name: String,
}

impl StatusPage {
    /// The IDs of the entries, in display order.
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

    /// The page's URL. A custom domain uses the scheme and port of the coordinator's public URL.
    #[must_use]
    pub fn url(&self, public_url: &str) -> String {
        let custom = self.host.as_ref().and_then(|host| {
            let mut url = Url::parse(public_url).ok()?;
            url.set_host(Some(host)).ok()?;
            url.set_path("/");
            Some(url.into())
        });
        custom
            .unwrap_or_else(|| format!("{}/status/{}", public_url.trim_end_matches('/'), self.slug))
    }
}

/// The name of a page: 1 to 60 of `a-z`, `0-9` and `-`.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Slug(String);

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use 1 to {SLUG_MAX} characters from a-z, 0-9 and -, such as {0}")]
pub struct InvalidSlug(String);

impl Slug {
    /// Validates a page name.
    ///
    /// # Errors
    /// The name is empty, too long or has invalid characters. The error suggests a similar valid
    /// name.
    pub fn parse(text: &str) -> Result<Self, InvalidSlug> {
        let text = text.trim();
        let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if (1..=SLUG_MAX).contains(&text.len()) && text.chars().all(fits) {
            return Ok(Self(text.to_owned()));
        }
        let suggestion: String = text.to_lowercase().chars().take(SLUG_MAX).collect();
        let words = suggestion
            .split(|c| !fits(c))
            .filter(|word| !word.is_empty());
        let suggestion = words.collect::<Vec<_>>().join("-");
        Err(InvalidSlug(match suggestion.as_str() {
            "" => "acme".to_owned(),
            _ => suggestion,
        }))
    }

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
