//! Turns a submitted status page into a draft: hashes its password, and keeps the stored values of
//! the settings that the request omits.

use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{PasswordHash, StatusPage, StatusPageDraft, parse_password};
use vigilmon_engine::channels::MAIL_REMEDY;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::convert::status_page::draft_from_wire;
use vigilmon_proto::v1;

use super::{ApiError, Editor, Result};

/// A submitted status page that no longer contains a plaintext password.
pub(super) struct SubmittedPage {
    wire: v1::StatusPage,
    password: PasswordChange,
}

enum PasswordChange {
    Omitted,
    /// The placeholder for the stored password, which must exist.
    Keep,
    Remove,
    Set(PasswordHash),
    Invalid(Problems),
}

impl SubmittedPage {
    /// A password that matches the stored one keeps its hash, so it is no change and ends no session.
    pub(super) async fn hash(
        ctx: &Editor,
        mut wire: v1::StatusPage,
        stored: Option<&StatusPage>,
    ) -> Result<Self> {
        let password = match wire.password.take().as_deref() {
            None => PasswordChange::Omitted,
            Some(MASK) => PasswordChange::Keep,
            Some("") => PasswordChange::Remove,
            Some(text) => new_password(ctx, text, stored).await?,
        };
        Ok(Self { wire, password })
    }

    pub(super) const fn with_hash(wire: v1::StatusPage, hash: PasswordHash) -> Self {
        Self {
            wire,
            password: PasswordChange::Set(hash),
        }
    }

    pub(super) fn name(&self) -> &str {
        self.wire.name.trim()
    }

    pub(super) fn into_draft(
        self,
        ctx: &Editor,
        stored: Option<&StatusPage>,
        problems: &mut Problems,
    ) -> StatusPageDraft {
        let had_subscriptions = stored.is_some_and(|page| page.subscriptions);
        let subscriptions = self.wire.subscriptions.unwrap_or(had_subscriptions);
        if subscriptions && !had_subscriptions && ctx.channel_checker().mail.is_none() {
            let message = "cannot be enabled because the coordinator has no SMTP server";
            problems.add("subscriptions", message, MAIL_REMEDY);
        }
        let stored_password = stored.and_then(|page| page.password.clone());
        let password = match self.password {
            PasswordChange::Keep if stored_password.is_none() => {
                let message = "cannot keep the stored password because this page has none";
                problems.add("password", message, "specify the password");
                None
            }
            PasswordChange::Omitted | PasswordChange::Keep => stored_password,
            PasswordChange::Remove => None,
            PasswordChange::Set(hash) => Some(hash),
            PasswordChange::Invalid(found) => {
                problems.extend(found);
                stored_password
            }
        };
        let draft = draft_from_wire(self.wire, problems);
        StatusPageDraft {
            may_be_empty: stored.is_some_and(|page| page.entries.is_empty()),
            subscriptions,
            notify_after: draft.notify_after.or(stored.map(|page| page.notify_after)),
            password,
            ..draft
        }
    }
}

async fn new_password(
    ctx: &Editor,
    text: &str,
    stored: Option<&StatusPage>,
) -> Result<PasswordChange> {
    let password = match parse_password(text) {
        Ok(password) => password,
        Err(problems) => return Ok(PasswordChange::Invalid(problems)),
    };
    let busy = || ApiError::Unavailable("too many passwords are being hashed".to_owned());
    let ticket = || ctx.hasher().ticket().ok_or_else(busy);
    if let Some(hash) = stored.and_then(|page| page.password.as_ref()) {
        let verdict = ticket()?.verify(password.clone(), Some(hash.expose().to_owned()));
        if verdict.await.ok_or_else(busy)? {
            return Ok(PasswordChange::Set(hash.clone()));
        }
    }
    let hash = ticket()?.hash(password).await.ok_or_else(busy)?;
    Ok(PasswordChange::Set(PasswordHash::new(hash)))
}
