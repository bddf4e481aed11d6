//! Decides which account an authenticated identity signs in to, is linked to, or creates.
//!
//! An email address never selects an existing account. Otherwise, anyone who can set that address
//! at the provider could take over the account and bypass its TOTP.

use super::claims::Profile;
use super::join::JoinRules;
use crate::account::{Account, Email, MemberRole};
use crate::project::ProjectName;

/// Why the user went to the provider.
#[derive(Clone, Copy)]
pub enum Purpose<'a> {
    SignIn,
    /// To accept a valid invitation.
    Invitation {
        /// The invited address, which can differ from the one at the provider.
        email: &'a Email,
        /// The secret in the invitation's link.
        secret: &'a str,
    },
    /// To link the identity to this account, to which the user is signed in.
    Link(&'a Account),
}

pub enum Decision<'a> {
    /// Start a session for the identity's account.
    SignIn(&'a Account),
    /// Accept the invitation for the identity's account, and start a session.
    Accept {
        /// The invited account.
        account: &'a Account,
        /// The secret in the invitation's link.
        secret: &'a str,
    },
    /// Create the invited account with this identity.
    CreateInvited {
        /// The invited address.
        email: &'a Email,
        /// The secret in the invitation's link.
        secret: &'a str,
    },
    /// Create an account with this identity and these roles.
    Create(Email, Vec<(ProjectName, MemberRole)>),
    /// Link the identity to this account.
    Link(&'a Account),
}

/// Why an identity is not accepted. Each message is shown to the user.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Rejection {
    /// No rule applies.
    #[error(
        "no account is linked to this identity; open your invitation link, or ask a project admin \
         for an invitation. If you have a password, sign in with it and link single sign-on on \
         your account page. If single sign-on worked before, ask an operator to run `vigilmon user \
         reset`"
    )]
    Unknown,
    /// The rules cannot be evaluated.
    #[error(
        "the provider did not return a valid email address; open your invitation link, or ask a \
         project admin for an invitation"
    )]
    NoEmail,
    /// A rule matches, but anyone could have entered the address.
    #[error(
        "the provider has not verified {0}; verify the address there, open your invitation link, \
         or ask a project admin for an invitation"
    )]
    Unverified(Email),
    /// The address has an account that is not linked to this identity.
    #[error(
        "an account for {0} already exists; sign in with its password, then link single sign-on on \
         your account page. If it has no password, ask an operator to run `vigilmon user reset {0}`"
    )]
    AccountExists(Email),
    /// The identity belongs to another account than the one that is invited or signed in.
    #[error(
        "this identity is linked to the account {0}; sign out at the provider, then try again with \
         another identity"
    )]
    IdentityInUse(Email),
    /// Replacing the identity could lock out a user who has no password.
    #[error(
        "your account is already linked to another identity at this provider; to replace it, ask \
         an operator to run `vigilmon user reset`"
    )]
    AlreadyLinked,
}

/// `linked` is the account that has the profile's identity.
pub fn decide<'a>(
    purpose: Purpose<'a>,
    profile: &Profile,
    linked: Option<&'a Account>,
    rules: &JoinRules,
    has_account: impl Fn(&Email) -> bool,
) -> Result<Decision<'a>, Rejection> {
    let is_available = |email: &Email| match has_account(email) {
        true => Err(Rejection::AccountExists(email.clone())),
        false => Ok(()),
    };
    match (purpose, linked) {
        (Purpose::SignIn, Some(account)) => Ok(Decision::SignIn(account)),
        (Purpose::SignIn, None) if rules.is_empty() => Err(Rejection::Unknown),
        (Purpose::SignIn, None) => {
            let email = profile.email.as_ref().ok_or(Rejection::NoEmail)?;
            let roles = rules.roles_for(email);
            if roles.is_empty() {
                return Err(Rejection::Unknown);
            }
            // This comes first, so that only an address's owner learns whether it has an account.
            if profile.email_verified != Some(true) {
                return Err(Rejection::Unverified(email.clone()));
            }
            is_available(email)?;
            Ok(Decision::Create(email.clone(), roles))
        }
        (Purpose::Invitation { email, secret }, Some(account)) if account.email == *email => {
            Ok(Decision::Accept { account, secret })
        }
        (Purpose::Invitation { email, secret }, None) => {
            is_available(email).map(|()| Decision::CreateInvited { email, secret })
        }
        (Purpose::Link(current), Some(account)) if account.email == current.email => {
            Ok(Decision::SignIn(account))
        }
        (Purpose::Link(current), None) => match &current.identity {
            Some(old) if old.issuer == profile.identity.issuer => Err(Rejection::AlreadyLinked),
            Some(_) | None => Ok(Decision::Link(current)),
        },
        (Purpose::Invitation { .. } | Purpose::Link(_), Some(other)) => {
            Err(Rejection::IdentityInUse(other.email.clone()))
        }
    }
}
