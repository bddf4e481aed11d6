//! Access for visitors who use single sign-on. It carries out the decisions of
//! `vigilmon_common::oidc::decision`.

use std::sync::Arc;

use url::Url;
use vigilmon_common::account::{
    Account, AccountError, Email, Identity, Invitee, LinkTarget, MemberRole,
};
use vigilmon_common::id::ProjectId;
use vigilmon_common::oidc::claims::Profile;
use vigilmon_common::oidc::decision::{Decision, Purpose, Rejection, decide};
use vigilmon_common::project::ProjectName;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_store::secret::SecretKey;

use crate::oidc::{Client, Intent, OidcError, Pending};

#[derive(Clone)]
pub struct OidcAccess {
    engine: Handle,
    key: SecretKey,
    client: Arc<Client>,
}

/// A completed sign-in.
pub struct Completed {
    pub email: Email,
    /// The secret of a new session, or `None` if the current one continues.
    pub session: Option<String>,
    /// The dashboard path to open.
    pub to: String,
}

#[derive(Debug, thiserror::Error)]
pub enum SsoError {
    #[error(transparent)]
    Oidc(#[from] OidcError),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error("{unknown}. The provider returned the address {0}", unknown = Rejection::Unknown)]
    UnknownAddress(Email),
    #[error(
        "the provider returned {0} without an `email_verified` or `xms_edov` claim; open your \
         invitation link, or ask an operator to add one of these claims to the ID token"
    )]
    NoVerificationClaim(Email),
    #[error(transparent)]
    Account(#[from] AccountError),
    #[error("your session ended before the identity was linked; sign in and try again")]
    SessionEnded,
    #[error(
        "new users from your domain join project {0}, which does not exist; ask an operator to \
         create it or to correct --oidc-join"
    )]
    UnknownProject(ProjectName),
}

impl OidcAccess {
    pub fn new(engine: Handle, key: SecretKey, client: Client) -> Self {
        let client = Arc::new(client);
        Self {
            engine,
            key,
            client,
        }
    }

    /// The projects of the `--oidc-join` rules.
    pub fn join_projects(&self) -> Arc<[ProjectName]> {
        self.client.settings.join.projects().cloned().collect()
    }

    /// Whether an identity belongs to the configured provider.
    pub fn is_current(&self, identity: &Identity) -> bool {
        identity.issuer == self.client.settings.issuer.as_str()
    }

    /// Returns the provider's URL, and the value of the cookie that the callback requires.
    pub async fn start(&self, intent: Intent) -> Result<(Url, String), SsoError> {
        match &intent {
            Intent::Invitation { secret } => drop(self.invited(secret)?),
            Intent::Reset { secret } => drop(self.reset_account(secret)?),
            Intent::SignIn { .. } | Intent::Link { .. } => {}
        }
        let pending = Pending::new(intent, self.now());
        let url = self.client.authorization_url(&pending).await?;
        Ok((url, pending.to_cookie(&self.key)))
    }

    /// The sign-in in a cookie, if it is the one that a callback's `state` refers to.
    pub fn pending(&self, cookie: &str, state: &str) -> Option<Pending> {
        Pending::from_cookie(cookie, &self.key, state, self.now())
    }

    /// `current` is the account to which the visitor is signed in.
    pub async fn complete(
        &self,
        pending: &Pending,
        code: &str,
        current: Option<&Account>,
    ) -> Result<Completed, SsoError> {
        // Only the join rules use the address.
        let is_new = |profile: &Profile| {
            matches!(pending.intent, Intent::SignIn { .. })
                && self.engine.account_by_identity(&profile.identity).is_none()
        };
        let profile = self.client.authenticate(code, pending, is_new, self.now());
        let profile = profile.await?;
        let invited;
        let (purpose, to) = match &pending.intent {
            Intent::SignIn { to } => (Purpose::SignIn, to.as_str()),
            Intent::Invitation { secret } => {
                invited = self.invited(secret)?;
                (
                    Purpose::Invitation {
                        email: &invited,
                        secret,
                    },
                    "/",
                )
            }
            Intent::Reset { secret } => {
                let email = self.reset_account(secret)?;
                let session = Some(self.engine.reset_identity(secret, profile.identity).await?);
                let to = "/".to_owned();
                return Ok(Completed { email, session, to });
            }
            Intent::Link { email } => {
                let account = current.filter(|account| account.email.as_str() == email);
                (
                    Purpose::Link(account.ok_or(SsoError::SessionEnded)?),
                    "/account",
                )
            }
        };
        let linked = self.engine.account_by_identity(&profile.identity);
        let rules = &self.client.settings.join;
        let has_account = |email: &Email| self.engine.account(email).is_some();
        let decision = decide(purpose, &profile, linked.as_deref(), rules, has_account);
        let decision = decision.map_err(|rejection| match (rejection, &profile.email) {
            (Rejection::Unknown, Some(email)) => SsoError::UnknownAddress(email.clone()),
            (Rejection::Unverified(email), _) if profile.email_verified.is_none() => {
                SsoError::NoVerificationClaim(email)
            }
            (rejection, _) => rejection.into(),
        })?;
        Box::pin(self.carry_out(decision, profile.identity, to)).await
    }

    async fn carry_out(
        &self,
        decision: Decision<'_>,
        identity: Identity,
        to: &str,
    ) -> Result<Completed, SsoError> {
        let engine = &self.engine;
        let mut joined = None;
        let (email, session) = match decision {
            // The provider is responsible for a second factor, so no TOTP code is required.
            Decision::SignIn(account) => {
                let session = engine.start_session(account.credentials(), None).await?;
                (account.email.clone(), Some(session))
            }
            Decision::Accept { account, secret } => {
                let invitee = Invitee::Account(account.email.clone());
                joined = Some(engine.accept_invitation(secret, invitee).await?.0);
                let session = engine.start_session(account.credentials(), None).await?;
                (account.email.clone(), Some(session))
            }
            Decision::CreateInvited { email, secret } => {
                let invitee = Invitee::Identity(identity);
                let (project, session) = engine.accept_invitation(secret, invitee).await?;
                joined = Some(project);
                (email.clone(), session)
            }
            Decision::Create(email, roles) => {
                let roles = self.existing(roles)?;
                let session = engine.create_account_from_identity(email.clone(), identity, roles);
                (email, Some(session.await?))
            }
            Decision::Link(account) => {
                engine
                    .link_identity(account.credentials(), identity)
                    .await?;
                (account.email.clone(), None)
            }
        };
        let prefix = joined.map(|id| engine.in_project_of(id).project().dashboard_path());
        let to = prefix.unwrap_or_default() + to;
        Ok(Completed { email, session, to })
    }

    /// The address that a valid invitation is for.
    fn invited(&self, secret: &str) -> Result<Email, AccountError> {
        match self.engine.account_link(secret) {
            Some(LinkTarget::Invitation { email, .. }) => Ok(email),
            _ => Err(AccountError::InvalidLink),
        }
    }

    /// The address that a valid link from `user reset` is for.
    fn reset_account(&self, secret: &str) -> Result<Email, AccountError> {
        match self.engine.account_link(secret) {
            Some(LinkTarget::Reset { email }) if self.engine.is_operator_reset(secret) => Ok(email),
            _ => Err(AccountError::InvalidLink),
        }
    }

    /// Skips projects that do not exist, unless the account would have no project.
    fn existing(
        &self,
        roles: Vec<(ProjectName, MemberRole)>,
    ) -> Result<Vec<(ProjectId, MemberRole)>, SsoError> {
        let (mut found, mut missing) = (Vec::new(), None);
        for (name, role) in roles {
            match self.engine.in_project(name.as_str()) {
                Some(engine) => found.push((engine.project().id, role)),
                None => {
                    tracing::warn!(project = %name, "--oidc-join specifies an unknown project");
                    missing = Some(name);
                }
            }
        }
        match missing {
            Some(name) if found.is_empty() => Err(SsoError::UnknownProject(name)),
            _ => Ok(found),
        }
    }

    fn now(&self) -> Time {
        self.engine.clock().now()
    }
}
