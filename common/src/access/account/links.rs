//! One-time links. Each is consumed in the same update as its effect.
//!
//! The admin of a trusted project sees its invitation links, and can use one to create an account for
//! someone else's address. Three rules keep such an account from gaining that person's access:
//!
//! - A role is granted only to an account that presents the invitation link, or that is being created
//!   for an address that the identity provider has verified.
//! - An invitation never changes the credentials of an existing account.
//! - The account is unverified. When the owner of the address resets the password, its sessions end
//!   and its identity is unlinked.

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use super::{
    Account, AccountChange, AccountError, Accounts, Email, Identity, LINK_LIFETIME, LINKS_MAX,
    Link, LinkPurpose, Member, MemberRole, Update,
};
use crate::web_session::Digest;

/// What a valid link allows.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum LinkTarget {
    Invitation {
        email: Email,
        project: ProjectId,
        role: MemberRole,
        /// Whether the user must sign in to accept it.
        has_account: bool,
    },
    SignUp {
        email: Email,
    },
    Reset {
        email: Email,
    },
}

/// Who accepts an invitation.
pub enum Invitee {
    /// A new user, with the hash of their password.
    Password(String),
    /// A new user who has signed in at the identity provider.
    Identity(Identity),
    /// A user who is signed in to this account.
    Account(Email),
}

impl Accounts {
    /// Looks up a link without consuming it.
    #[must_use]
    pub fn link_target(&self, digest: &Digest, now: Time) -> Option<LinkTarget> {
        if let Some(member) = self.invited(digest, now) {
            return Some(LinkTarget::Invitation {
                email: member.email.clone(),
                project: member.project,
                role: member.role,
                has_account: self.accounts.contains_key(&member.email),
            });
        }
        let link = self.links.get(digest).filter(|it| it.expires_at > now)?;
        let email = link.email.clone();
        Some(match link.purpose {
            LinkPurpose::SignUp => LinkTarget::SignUp { email },
            LinkPurpose::ForgottenPassword | LinkPurpose::OperatorReset => {
                LinkTarget::Reset { email }
            }
        })
    }

    /// Activates an invited member. For a new user, also creates the account and starts `session`.
    ///
    /// # Errors
    /// The link is not a valid invitation, or the joiner does not match the invited address.
    pub fn accept_invitation(
        &self,
        link: &Digest,
        invitee: Invitee,
        session: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        let invited = self.invited(link, now).ok_or(AccountError::InvalidLink)?;
        let mut account = Account {
            email_verified: invited.invitation.is_some_and(|it| it.verifies_email),
            ..Account::new(invited.email.clone(), now)
        };
        match invitee {
            Invitee::Password(hash) => account.password_hash = Some(hash),
            Invitee::Identity(identity) => account.identity = Some(identity),
            Invitee::Account(email) => return self.join(invited, &email),
        }
        let roles = [(invited.project, invited.role)];
        self.create(account, "invitation", &roles, session)
    }

    fn join(&self, invited: &Member, signed_in: &Email) -> Result<Update, AccountError> {
        if invited.email != *signed_in || !self.accounts.contains_key(signed_in) {
            return Err(AccountError::WrongAccount);
        }
        let member = Member {
            invitation: None,
            ..invited.clone()
        };
        let mut update = Update::default();
        update.put_member(member, "member.join");
        Ok(update)
    }

    /// Creates a sign-up link for an address without an account.
    ///
    /// # Errors
    /// The address has an account, or too many links are pending.
    pub fn request_sign_up(
        &self,
        email: Email,
        link: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        if self.accounts.contains_key(&email) {
            return Err(AccountError::AccountExists);
        }
        self.request_link(Link::new(link, email, LinkPurpose::SignUp, now))
    }

    /// Creates an account as the admin of a new project, and starts `session`.
    ///
    /// # Errors
    /// The link is not a valid sign-up link.
    pub fn sign_up(
        &self,
        link: &Digest,
        password_hash: String,
        project: ProjectId,
        session: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        let Some(LinkTarget::SignUp { email }) = self.link_target(link, now) else {
            return Err(AccountError::InvalidLink);
        };
        let account = Account {
            password_hash: Some(password_hash),
            ..Account::new(email, now)
        };
        self.create(account, "sign-up", &[(project, MemberRole::Admin)], session)
    }

    /// Creates a password reset link. The account is unchanged until the link is used.
    ///
    /// # Errors
    /// The address has no account, or too many links are pending.
    pub fn request_reset(
        &self,
        email: Email,
        link: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        self.account(&email).ok_or(AccountError::UnknownAccount)?;
        self.request_link(Link::new(link, email, LinkPurpose::ForgottenPassword, now))
    }

    /// Clears an account's credentials and sessions, and creates a link that sets a new password.
    ///
    /// # Errors
    /// The address has no account.
    pub fn reset_account(
        &self,
        email: &Email,
        link: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        let account = self.account(email).ok_or(AccountError::UnknownAccount)?;
        let account = Account {
            password_hash: None,
            totp: None,
            identity: None,
            ..account.next_version()
        };
        let mut update = Update::default();
        self.revoke_access(&mut update, email, None);
        update.put_account(account, "user.reset", "");
        let link = Link::new(link, email.clone(), LinkPurpose::OperatorReset, now);
        update.changes.push(AccountChange::PutLink(link));
        Ok(update)
    }

    /// Sets a new password and ends all sessions. The second factor stays enabled.
    ///
    /// # Errors
    /// The link is not a valid password reset link.
    pub fn reset_password(
        &self,
        link: &Digest,
        password_hash: String,
        now: Time,
    ) -> Result<Update, AccountError> {
        let Some(LinkTarget::Reset { email }) = self.link_target(link, now) else {
            return Err(AccountError::InvalidLink);
        };
        let account = self.account(&email).ok_or(AccountError::InvalidLink)?;
        let account = Account {
            password_hash: Some(password_hash),
            identity: account.identity.clone().filter(|_| account.email_verified),
            email_verified: true,
            ..account.next_version()
        };
        let mut update = Update::default();
        self.revoke_access(&mut update, &email, None);
        update.put_account(account, "user.password_reset", "");
        Ok(update)
    }

    /// The account of a valid link from [`Self::reset_account`].
    #[must_use]
    pub fn operator_reset(&self, link: &Digest, now: Time) -> Option<&Account> {
        let link = self.links.get(link)?;
        let is_valid = link.purpose == LinkPurpose::OperatorReset && link.expires_at > now;
        self.accounts
            .get(&link.email)
            .filter(|_| is_valid)
            .map(|it| &**it)
    }

    /// Links an identity to an account that an operator has reset, and starts `session`. A link that
    /// was requested by email cannot do this, because single sign-on would bypass the account's TOTP.
    ///
    /// # Errors
    /// The link is not a valid operator's link, or the identity belongs to another account.
    pub fn reset_identity(
        &self,
        link: &Digest,
        identity: Identity,
        session: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        let old = self.operator_reset(link, now);
        let old = old.ok_or(AccountError::InvalidLink)?;
        self.check_unused(&identity)?;
        let account = Account {
            identity: Some(identity),
            email_verified: true,
            ..old.next_version()
        };
        let mut update = Update::default();
        self.revoke_access(&mut update, &old.email, None);
        update.put_account(account, "user.sso_link", "");
        self.add_session(&mut update, &old.email, session, now);
        Ok(update)
    }

    /// Stores a link in place of the address's previous one with the same purpose.
    fn request_link(&self, link: Link) -> Result<Update, AccountError> {
        if self.links.len() >= LINKS_MAX {
            let message = "too many links are pending; try again in an hour";
            return Err(AccountError::Limit(message.to_owned()));
        }
        let is_replaced = |it: &&Link| it.email == link.email && it.purpose == link.purpose;
        let replaced = self.links.values().filter(is_replaced);
        let mut changes = Vec::from_iter(replaced.map(|it| AccountChange::RemoveLink(it.digest)));
        changes.push(AccountChange::PutLink(link));
        Ok(changes.into())
    }
}

impl Link {
    fn new(digest: Digest, email: Email, purpose: LinkPurpose, now: Time) -> Self {
        Self {
            digest,
            email,
            purpose,
            expires_at: now + LINK_LIFETIME,
        }
    }
}
