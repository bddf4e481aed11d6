//! Why a sign-in or account form was rejected. No message contains a password or a code.

use std::time::Duration;

use vigilmon_common::account::{AccountError, InvalidEmail};
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::project::InvalidProjectName;
use vigilmon_common::sign_in::password::InvalidPassword;
use vigilmon_store::secret::OpenError;

#[derive(Debug, thiserror::Error)]
pub enum Rejection {
    #[error("Wrong email address or password.")]
    WrongCredentials,
    #[error("Wrong password.")]
    WrongPassword,
    #[error("Wrong code. Enter the current 6-digit code from your authenticator app.")]
    WrongCode,
    #[error("This sign-in has expired. Enter your password again.")]
    ChallengeExpired,
    #[error(transparent)]
    InvalidEmail(#[from] InvalidEmail),
    #[error(transparent)]
    InvalidPassword(#[from] InvalidPassword),
    #[error("The project name is not valid: {0}.")]
    InvalidProject(#[from] InvalidProjectName),
    /// The address can make its next attempt after this time.
    #[error("Too many failed attempts for this email address. Wait a minute, then try again.")]
    Throttled(Duration),
    #[error("Wrong setup code. Use the code that the server printed at its latest start.")]
    WrongSetupCode,
    /// The client can make its next attempt after this time.
    #[error("Too many attempts. Wait a minute, then try again.")]
    SetupThrottled(Duration),
    /// The next sign-up is possible after this time.
    #[error("Too many sign-ups. Try again in {}.", pluralize(.0.as_secs().div_ceil(60).max(1), "minute"))]
    TooManySignUps(Duration),
    /// The public URL is the only setting in the setup form that can be invalid.
    #[error("Public URL: {}", .0.to_string().trim_start_matches("public_url: "))]
    InvalidSettings(Problems),
    /// The queue for password hashing is full.
    #[error("Too many sign-in attempts are in progress. Wait a few seconds, then try again.")]
    Busy,
    #[error("Cannot decrypt the account's TOTP secret: {0}.")]
    UnreadableSecret(#[from] OpenError),
    #[error(transparent)]
    Account(#[from] AccountError),
}

/// All problems of one form.
#[derive(Debug, Default)]
pub struct Rejections(Vec<Rejection>);

impl Rejections {
    pub fn as_slice(&self) -> &[Rejection] {
        &self.0
    }

    /// Returns the value, or records the error.
    pub(super) fn check<T>(&mut self, result: Result<T, impl Into<Rejection>>) -> Option<T> {
        result.map_err(|error| self.0.push(error.into())).ok()
    }
}

impl<E: Into<Rejection>> From<E> for Rejections {
    fn from(error: E) -> Self {
        Self(vec![error.into()])
    }
}
