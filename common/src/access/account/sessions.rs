//! Starting, refreshing and ending sessions.

use vigilmon_model::time::Time;

use super::{
    AccountChange, AccountError, Accounts, Credentials, Email, SESSIONS_MAX, Session, Update,
};
use crate::web_session::Digest;

impl Accounts {
    /// An unexpired session.
    #[must_use]
    pub fn session(&self, digest: &Digest, now: Time) -> Option<&Session> {
        self.sessions.get(digest).filter(|it| !it.is_expired(now))
    }

    /// Starts a session for a user whose credentials have been verified.
    ///
    /// # Errors
    /// The credentials have changed since, or the TOTP code has been used before.
    pub fn start_session(
        &self,
        credentials: &Credentials,
        totp_step: Option<u64>,
        session: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        let mut account = self.current(credentials)?;
        let mut update = Update::default();
        self.add_session(&mut update, &account.email, session, now);
        if let Some(step) = totp_step {
            account.use_totp_step(step)?;
            let change = AccountChange::PutAccount(account.into());
            update.changes.push(change);
        }
        Ok(update)
    }

    /// Restarts a session's idle timeout, unless that has happened recently.
    pub fn refresh_session(&self, digest: &Digest, now: Time) -> Update {
        let stale = self.session(digest, now).filter(|it| it.needs_refresh(now));
        let refreshed = stale.map(|session| Session {
            used_at: now,
            ..session.clone()
        });
        Vec::from_iter(refreshed.map(AccountChange::PutSession)).into()
    }

    /// Ends a session if it exists.
    pub fn end_session(&self, digest: &Digest) -> Update {
        let session = self.sessions.get(digest);
        Vec::from_iter(session.map(|it| AccountChange::RemoveSession(it.digest))).into()
    }

    pub(super) fn add_session(
        &self,
        update: &mut Update,
        email: &Email,
        digest: Digest,
        now: Time,
    ) {
        if self.sessions_of(email).count() >= SESSIONS_MAX {
            let oldest = self.sessions_of(email).min_by_key(|it| it.used_at);
            let removal = oldest.map(|it| AccountChange::RemoveSession(it.digest));
            update.changes.extend(removal);
        }
        update.changes.push(AccountChange::PutSession(Session {
            digest,
            email: email.clone(),
            created_at: now,
            used_at: now,
        }));
    }

    /// Deletes an account's links, and all its sessions except `keep`.
    pub(super) fn revoke_access(&self, update: &mut Update, email: &Email, keep: Option<&Digest>) {
        let sessions = self
            .sessions_of(email)
            .filter(|it| Some(&it.digest) != keep);
        let sessions = sessions.map(|it| AccountChange::RemoveSession(it.digest));
        let links = self.links.values().filter(|it| it.email == *email);
        let links = links.map(|it| AccountChange::RemoveLink(it.digest));
        update.changes.extend(sessions.chain(links));
    }
}
