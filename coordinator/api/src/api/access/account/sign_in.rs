//! Sign-in with a password, followed by a code if the account has TOTP.

use std::sync::Arc;
use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use subtle::ConstantTimeEq;
use vigilmon_common::account::{Account, Email};
use vigilmon_common::sign_in::password::Password;
use vigilmon_common::time::Time;

use super::totp::TotpSecret;
use super::{AccountAccess, Rejection, Result};

/// The time allowed between the password and the code.
pub const CHALLENGE_LIFETIME: Duration = Duration::from_mins(10);

/// What follows a correct password.
pub enum NextStep {
    /// The user is signed in. This is the session's secret.
    Session(String),
    /// The user must enter a code. This signed challenge proves that the password was correct.
    Code(String),
}

impl AccountAccess {
    /// An unknown address, a malformed one and a wrong password have the same cost and the same result.
    pub async fn sign_in(&self, address: &str, password: &str) -> Result<NextStep> {
        let email = Email::parse(address).ok();
        let account = email.as_ref().and_then(|email| self.engine.account(email));
        let address = email.as_ref().map_or(address, Email::as_str);
        let attempt = self.attempt_password(address, account.as_deref(), password);
        let is_correct = attempt.await?;
        let account = account.filter(|_| is_correct);
        let account = account.ok_or(Rejection::WrongCredentials)?;
        self.limits.lock().attempts.refund(address);
        self.after_password(&account).await
    }

    /// Completes a sign-in, and returns the session's secret.
    pub async fn enter_code(&self, challenge: &str, code: &str) -> Result<String> {
        let account = self.challenged(challenge);
        let account = account.ok_or(Rejection::ChallengeExpired)?;
        let totp = account.totp.as_ref().ok_or(Rejection::ChallengeExpired)?;
        self.count_attempt(account.email.as_str(), true)?;
        let step = TotpSecret::unseal(&self.key, totp)?.step_of(code, self.now())?;
        self.start_session(&account, Some(step)).await
    }

    pub(super) async fn after_password(&self, account: &Account) -> Result<NextStep> {
        if account.totp.is_some() {
            let expires_at = self.now() + CHALLENGE_LIFETIME;
            return Ok(NextStep::Code(self.challenge(account, expires_at)));
        }
        Ok(NextStep::Session(self.start_session(account, None).await?))
    }

    /// Counts a failed attempt, then verifies the password. If the whole form is correct, the caller
    /// must refund the attempt.
    pub(super) async fn attempt_password(
        &self,
        address: &str,
        account: Option<&Account>,
        password: &str,
    ) -> Result<bool, Rejection> {
        let ticket = self.hasher.ticket().ok_or_else(|| self.busy())?;
        self.count_attempt(address, account.is_some())?;
        let stored = account.and_then(|account| account.password_hash.clone());
        let verdict = ticket.verify(Password::entered(password), stored).await;
        verdict.ok_or_else(|| {
            self.limits.lock().attempts.refund(address);
            self.busy()
        })
    }

    pub(super) async fn hash(&self, password: Password) -> Result<String, Rejection> {
        let ticket = self.hasher.ticket().ok_or_else(|| self.busy())?;
        ticket.hash(password).await.ok_or_else(|| self.busy())
    }

    async fn start_session(&self, account: &Account, totp_step: Option<u64>) -> Result<String> {
        let credentials = account.credentials();
        let secret = self.engine.start_session(credentials, totp_step).await?;
        self.reset_attempts(&account.email);
        tracing::info!(account = %account.email, "signed in with a password");
        Ok(secret)
    }

    fn count_attempt(&self, address: &str, has_account: bool) -> Result<(), Rejection> {
        // The clock is read under the lock, so that attempts are counted in order.
        let mut limits = self.limits.lock();
        let admitted = limits.attempts.admit(address, has_account, self.now());
        admitted.map_err(|wait| {
            self.metrics().sign_in_throttled.inc();
            Rejection::Throttled(wait)
        })
    }

    fn busy(&self) -> Rejection {
        self.metrics().sign_in_busy.inc();
        Rejection::Busy
    }

    /// `ADDRESS.EXPIRY.MAC`. It needs no storage, and any change of credentials invalidates it.
    fn challenge(&self, account: &Account, expires_at: Time) -> String {
        let address = BASE64URL_NOPAD.encode(account.email.as_str().as_bytes());
        let claims = format!("{address}.{}", expires_at.as_millis());
        let (created, version) = (account.created_at.as_millis(), account.version);
        let signed = format!("sign-in challenge\0{claims}\0{created}\0{version}");
        let mac = BASE64URL_NOPAD.encode(&self.key.derive(signed.as_bytes()));
        format!("{claims}.{mac}")
    }

    fn challenged(&self, challenge: &str) -> Option<Arc<Account>> {
        let mut parts = challenge.split('.');
        let address = BASE64URL_NOPAD.decode(parts.next()?.as_bytes()).ok()?;
        let expires_at = Time::from_millis(parts.next()?.parse().ok()?);
        let email = Email::parse(std::str::from_utf8(&address).ok()?).ok()?;
        let account = self.engine.account(&email)?;
        let expected = self.challenge(&account, expires_at);
        let is_authentic = bool::from(expected.as_bytes().ct_eq(challenge.as_bytes()));
        (is_authentic && self.now() < expires_at).then_some(account)
    }
}
