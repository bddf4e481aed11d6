//! The setup of a new installation by a visitor who has the setup code.

use std::net::IpAddr;

use url::Url;
use vigilmon_common::account::Email;
use vigilmon_common::setup_code::CodeRejected;
use vigilmon_common::sign_in::password::Password;
use vigilmon_engine::settings::Edit;

use super::{AccountAccess, Rejection, Rejections, Result};
use crate::api::ServerSettings;

/// The input of the setup form. A locked setting is `None`.
pub struct FirstRun<'a> {
    pub code: &'a str,
    pub email: &'a str,
    pub password: &'a str,
    pub public_url: Option<String>,
    pub private_networks: Option<bool>,
    pub client: IpAddr,
    /// The origin of the form in the browser.
    pub origin: Option<Url>,
}

impl AccountAccess {
    /// Creates the operator's account and stores the settings. Returns the secret of its session.
    pub async fn set_up_with_code(
        &self,
        settings: &ServerSettings,
        input: FirstRun<'_>,
    ) -> Result<String> {
        let mut problems = Rejections::default();
        let code = match settings.verify_setup_code(input.code, input.client) {
            Err(CodeRejected::RateLimited(wait)) => {
                return Err(Rejection::SetupThrottled(wait).into());
            }
            verified => problems.check(verified.map_err(|_| Rejection::WrongSetupCode)),
        };
        let email = problems.check(Email::parse(input.email));
        let password = problems.check(Password::parse(input.password));
        let edit = Edit {
            public_url: input.public_url,
            private_networks: input.private_networks,
            origin: input.origin,
            ..Edit::default()
        };
        let validated = settings.validate(edit.clone());
        let is_valid = problems.check(validated.map_err(Rejection::InvalidSettings));
        let (Some(code), Some(email), Some(password), Some(())) = (code, email, password, is_valid)
        else {
            return Err(problems);
        };
        let hash = self.hash(password).await?;
        let revise = settings.reviser(edit);
        let created = self
            .engine
            .set_up_installation(email.clone(), hash, move |stored| {
                let mut revision = revise(stored)?;
                revision.settings.used_setup_code = Some(code);
                Ok(revision)
            });
        let (session, version) = created.await?;
        self.reset_attempts(&email);
        tracing::info!(account = %email, "first account created with the setup code");
        // The account exists, so a delay must not cost the visitor the session.
        let _ = settings.applied(version).await;
        Ok(session)
    }
}
