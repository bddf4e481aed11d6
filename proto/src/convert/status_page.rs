//! Converts status pages between API messages and domain types.

use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{
    Language, NOTIFY_AFTER_DEFAULT, PageEntry, Post, PostStatus, StatusPage, StatusPageDraft,
};

use super::spec::{MASK, optional_span};
use super::{duration, timestamp};
use crate::v1;

impl v1::StatusPage {
    /// Replaces each unset setting except the password with its default, because an unset
    /// one keeps the stored value. For callers that specify the complete settings.
    #[must_use]
    pub fn with_explicit_subscriptions(mut self) -> Self {
        self.website.get_or_insert_default();
        self.footer.get_or_insert_default();
        self.response_times.get_or_insert_default();
        self.subscriptions.get_or_insert_default();
        self.notify_after
            .get_or_insert(duration(NOTIFY_AFTER_DEFAULT));
        self
    }
}

/// Applies an update with a field mask to a stored status page.
///
/// # Errors
/// The mask contains an unknown field.
pub fn updated(
    stored: &v1::StatusPage,
    update: &v1::StatusPage,
    mask: &[String],
) -> Result<v1::StatusPage, Problems> {
    const FIELDS: &[&str] = &[
        "name",
        "title",
        "monitors",
        "logo",
        "accent",
        "language",
        "host",
        "password",
        "subscriptions",
        "notify_after",
        "website",
        "footer",
        "response_times",
    ];
    let mut merged = super::mask::merge_flat(
        ("vigilmon.v1.StatusPage", FIELDS),
        stored,
        (&update.name, update),
        mask,
    )?;
    if !mask.is_empty() {
        // A field that is unset now was named in the mask, which resets it.
        merged = merged.with_explicit_subscriptions();
        merged.password.get_or_insert_default();
    }
    Ok(merged)
}

/// Converts a page to a draft, and adds values that cannot be converted to `problems`. The caller must
/// hash the password and set it in the draft.
#[must_use]
pub fn draft_from_wire(wire: v1::StatusPage, problems: &mut Problems) -> StatusPageDraft {
    let language = match v1::Language::try_from(wire.language) {
        Ok(v1::Language::Unspecified) => "",
        Ok(known) => Language::from(known).as_str(),
        Err(_) => {
            let message = format!("this version does not support the value {}", wire.language);
            problems.add("language", message, "omit it");
            ""
        }
    };
    StatusPageDraft {
        slug: wire.name,
        title: wire.title,
        monitors: wire.monitors,
        may_be_empty: false,
        logo: wire.logo,
        accent: wire.accent,
        language: language.to_owned(),
        host: wire.host,
        subscriptions: wire.subscriptions.unwrap_or_default(),
        notify_after: optional_span("notify_after", wire.notify_after.as_ref(), problems),
        password: None,
        website: wire.website,
        footer: wire.footer,
        response_times: wire.response_times,
    }
}

/// A page for a response, with the current names of its monitors and heartbeats. The caller fills
/// in the URL, website, footer, `response_times` and posts.
#[must_use]
pub fn status_page_to_wire(
    page: &StatusPage,
    project: &str,
    name: &dyn Fn(MonitorId) -> Option<Name>,
) -> v1::StatusPage {
    let entries = page.entries.iter();
    v1::StatusPage {
        id: page.id.to_string(),
        name: page.slug.to_string(),
        project: project.to_owned(),
        etag: page.version.to_string(),
        title: page.title.clone(),
        monitors: entries
            .filter_map(|entry| Some(entry_text(entry, &name(entry.watched)?)))
            .collect(),
        logo: page
            .logo
            .as_ref()
            .map_or_default(vigilmon_common::status_page::Logo::data_url),
        accent: page.accent.map_or_default(|accent| accent.to_string()),
        language: v1::Language::from(page.language).into(),
        host: page.host.clone().unwrap_or_default(),
        subscriptions: Some(page.subscriptions),
        notify_after: Some(duration(page.notify_after)),
        password: Some(page.password.as_ref().map_or("", |_| MASK).to_owned()),
        create_time: Some(timestamp(page.created_at)),
        url: String::new(),
        posts: Vec::new(),
        mailings: None,
        website: None,
        footer: None,
        response_times: None,
        warnings: Vec::new(),
    }
}

/// `[GROUP/]NAME[=PUBLIC NAME]`. The public name is omitted if it equals the internal name.
fn entry_text(entry: &PageEntry, name: &Name) -> String {
    let mut text = match entry.group.as_str() {
        "" => name.to_string(),
        group => format!("{group}/{name}"),
    };
    if entry.name != name.as_str() {
        text.extend(["=", &entry.name]);
    }
    text
}

/// A post without the fields that describe its notice.
#[must_use]
pub fn post_to_wire(post: &Post) -> v1::StatusPagePost {
    v1::StatusPagePost {
        number: post.number,
        create_time: Some(timestamp(post.at)),
        status: v1::PostStatus::from(post.status).into(),
        text: post.text.clone(),
        ..Default::default()
    }
}

/// Decodes a post's status. Returns `None` if it is unspecified or unknown.
#[must_use]
pub fn post_status(wire: i32) -> Option<PostStatus> {
    match v1::PostStatus::try_from(wire).ok()? {
        v1::PostStatus::Unspecified => None,
        v1::PostStatus::Investigating => Some(PostStatus::Investigating),
        v1::PostStatus::Identified => Some(PostStatus::Identified),
        v1::PostStatus::Monitoring => Some(PostStatus::Monitoring),
        v1::PostStatus::Resolved => Some(PostStatus::Resolved),
    }
}

impl From<PostStatus> for v1::PostStatus {
    fn from(status: PostStatus) -> Self {
        match status {
            PostStatus::Investigating => Self::Investigating,
            PostStatus::Identified => Self::Identified,
            PostStatus::Monitoring => Self::Monitoring,
            PostStatus::Resolved => Self::Resolved,
        }
    }
}

impl From<Language> for v1::Language {
    fn from(language: Language) -> Self {
        match language {
            Language::English => Self::En,
            Language::German => Self::De,
            Language::French => Self::Fr,
            Language::Spanish => Self::Es,
            Language::Chinese => Self::Zh,
        }
    }
}

impl From<v1::Language> for Language {
    fn from(language: v1::Language) -> Self {
        match language {
            v1::Language::Unspecified | v1::Language::En => Self::English,
            v1::Language::De => Self::German,
            v1::Language::Fr => Self::French,
            v1::Language::Es => Self::Spanish,
            v1::Language::Zh => Self::Chinese,
        }
    }
}
