//! Why a command on accounts failed.

/// A failed command changes nothing and does not consume a link.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum AccountError {
    #[error("this link is not valid, has expired or has already been used; request a new one")]
    InvalidLink,
    #[error("an account with this email address already exists; sign in to it")]
    AccountExists,
    #[error("this invitation is for another email address; sign in with the invited address")]
    WrongAccount,
    #[error("the first account has already been created; ask an admin for an invitation")]
    SetupDone,
    #[error("the account's credentials have changed; sign in again")]
    StaleCredentials,
    #[error("this code has already been used; wait for the next one")]
    CodeUsed,
    #[error("this single sign-on identity is linked to another account; sign in to that account")]
    IdentityInUse,
    #[error("the identity provider returned an empty or oversized issuer or subject")]
    InvalidIdentity,
    #[error("this project name is not available; choose another one")]
    ProjectExists,
    #[error("no account has this email address")]
    UnknownAccount,
    #[error("the project has no member with this email address")]
    UnknownMember,
    #[error("this email address is already a member of the project")]
    AlreadyMember,
    #[error("the project would have no admin left")]
    LastAdmin,
    /// The message states the limit.
    #[error("{0}")]
    Limit(String),
    /// The coordinator is stopping, or its store has failed.
    #[error("{0}")]
    Unavailable(String),
}
