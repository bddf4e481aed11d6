//! Changes to the signed-in user's own password and second factor. Each requires the current password,
//! and wrong input counts toward the same limit as at sign-in.

use vigilmon_common::sign_in::password::Password;

use super::totp::TotpSecret;
use super::{AccountAccess, Rejection, Rejections, Result, SignedIn};

impl AccountAccess {
    /// Also ends the account's other sessions.
    pub async fn change_password(&self, user: &SignedIn, current: &str, new: &str) -> Result<()> {
        let mut problems = Rejections::default();
        let confirmed = problems.check(self.confirm_password(user, current).await);
        if confirmed.is_some() {
            self.refund_attempt(user);
        }
        let new = problems.check(Password::parse(new));
        let ((), new) = confirmed.zip(new).ok_or(problems)?;
        let (credentials, hash) = (user.account.credentials(), self.hash(new).await?);
        let changed = self.engine.change_password(credentials, hash, &user.secret);
        Ok(changed.await?)
    }

    /// The `otpauth://` URI and the Base32 key of the secret that [`Self::enable_totp`] expects.
    pub fn proposed_totp(&self, user: &SignedIn) -> (String, String) {
        let secret = TotpSecret::proposed(&self.key, user);
        (secret.uri(&user.account.email), secret.to_base32())
    }

    pub async fn enable_totp(&self, user: &SignedIn, code: &str, password: &str) -> Result<()> {
        let secret = TotpSecret::proposed(&self.key, user);
        let step = self.confirm_both(user, &secret, code, password).await?;
        let (credentials, totp) = (user.account.credentials(), secret.seal(&self.key, step));
        Ok(self.engine.enable_totp(credentials, totp).await?)
    }

    pub async fn disable_totp(&self, user: &SignedIn, code: &str, password: &str) -> Result<()> {
        let Some(totp) = &user.account.totp else {
            return Ok(());
        };
        let secret = TotpSecret::unseal(&self.key, totp)?;
        let step = self.confirm_both(user, &secret, code, password).await?;
        let credentials = user.account.credentials();
        Ok(self.engine.disable_totp(credentials, Some(step)).await?)
    }

    /// Verifies a code and the password as one attempt, and returns the code's time step.
    async fn confirm_both(
        &self,
        user: &SignedIn,
        secret: &TotpSecret,
        code: &str,
        password: &str,
    ) -> Result<u64> {
        let confirmed = self.confirm_password(user, password).await;
        // An attempt that was not counted must not reveal whether the code is correct.
        if let Err(limited @ (Rejection::Throttled(_) | Rejection::Busy)) = confirmed {
            return Err(limited.into());
        }
        let mut problems = Rejections::default();
        let step = problems.check(secret.step_of(code, self.now()));
        let confirmed = problems.check(confirmed);
        let (step, ()) = step.zip(confirmed).ok_or(problems)?;
        self.refund_attempt(user);
        Ok(step)
    }

    async fn confirm_password(&self, user: &SignedIn, password: &str) -> Result<(), Rejection> {
        let account = &*user.account;
        let attempt = self.attempt_password(account.email.as_str(), Some(account), password);
        attempt.await?.ok_or(Rejection::WrongPassword)
    }

    fn refund_attempt(&self, user: &SignedIn) {
        self.limits
            .lock()
            .attempts
            .refund(user.account.email.as_str());
    }
}
