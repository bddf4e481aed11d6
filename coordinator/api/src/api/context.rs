//! Authentication and role-typed contexts.
//!
//! [`Viewer`], [`Editor`], [`Admin`] and [`Operator`] each prove that the caller has that role, and each
//! dereferences to the previous one. The engine is private to this module, so a function can run only
//! the commands that its context exposes. Within the API layer, every context can read the directory.

use std::ops::Deref;
use std::sync::Arc;

use http::{HeaderMap, header};
use tokio_util::sync::CancellationToken;
use vigilmon_common::account::{Account, Email};
use vigilmon_common::phrase::ONLY_OPERATORS;
use vigilmon_common::project::{Project, ProjectName, Suspended};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{Actor, Handle};
use vigilmon_store::backup::automatic::AutoBackups;
use vigilmon_store::{ApiTokenRecord, Role, token};

use super::access::account::AccountAccess;
use super::hasher::Hasher;
use super::{Api, ApiError, Object, Result, ServerSettings, not_found};
use crate::account_mail::AccountMailer;
use crate::web_sessions::SignedIn;

mod admin;
mod caller;
mod demo;
mod editor;
mod incident_context;
mod resources;
mod viewer;

use caller::{Caller, Grant};
pub use resources::Resources;

/// Creates contexts from credentials. Cheap to clone.
#[derive(Clone)]
pub struct Gateway {
    api: Arc<Api>,
    mailer: Option<AccountMailer>,
    hasher: Hasher,
    settings: Option<Arc<ServerSettings>>,
    backups: Option<Arc<AutoBackups>>,
    unclean_start: Option<Time>,
    has_alive_url: bool,
}

impl Gateway {
    pub fn new(api: Api) -> Self {
        let mailer = api.server_info.smtp.clone().and_then(|smtp| {
            AccountMailer::new(api.engine.clone(), smtp, Arc::clone(&api.public_url))
                .inspect_err(|error| tracing::error!(%error, "cannot send account emails"))
                .ok()
        });
        let hasher = Hasher::new(api.server_info.http_connections);
        Self {
            api: Arc::new(api),
            mailer,
            hasher,
            settings: None,
            backups: None,
            unclean_start: None,
            has_alive_url: false,
        }
    }

    /// Enables the methods and pages for server settings, and setup.
    #[must_use]
    pub fn with_settings(mut self, settings: ServerSettings) -> Self {
        self.settings = Some(Arc::new(settings));
        self
    }

    /// Lets `doctor` report these automatic backups. `None` means that they are disabled.
    #[must_use]
    pub fn with_backups(self, backups: Option<Arc<AutoBackups>>) -> Self {
        Self { backups, ..self }
    }

    /// Lets `doctor` report that the process started at this time after an unclean shutdown.
    #[must_use]
    pub fn with_unclean_start(self, unclean_start: Option<Time>) -> Self {
        Self {
            unclean_start,
            ..self
        }
    }

    /// Lets `doctor` report why the dead man's switch receives no requests.
    #[must_use]
    pub fn with_alive_url(self, has_alive_url: bool) -> Self {
        Self {
            has_alive_url,
            ..self
        }
    }

    pub fn server_settings(&self) -> Option<&ServerSettings> {
        self.settings.as_deref()
    }

    /// Whether a visitor with the setup code can create the first account.
    pub fn offers_setup(&self) -> bool {
        self.server_settings()
            .is_some_and(ServerSettings::offers_setup)
    }

    /// Authenticates the bearer token in the `Authorization` header.
    pub fn authenticate(&self, headers: &HeaderMap) -> Result<Viewer> {
        let missing = ApiError::Unauthenticated("this call requires `authorization: Bearer vtk_…`");
        let header = headers.get(header::AUTHORIZATION).ok_or(missing)?;
        let header = header.to_str().unwrap_or_default().trim();
        let token = match header.split_once(' ').unwrap_or((header, "")) {
            (scheme, _) if !scheme.eq_ignore_ascii_case("bearer") => {
                Err("the `authorization` header lacks the Bearer scheme; send `Bearer vtk_…`")
            }
            (_, "") => Err("the token in the `authorization` header is empty; send `Bearer vtk_…`"),
            (_, token) => self
                .api
                .engine
                .api_token(token.trim())
                .ok_or("this token is unknown, expired or revoked"),
        };
        let token = token.map_err(ApiError::Unauthenticated)?;
        let role = token.role;
        self.token_viewer(SignedIn { token, role })
    }

    /// Authenticates a dashboard session. An account starts in `default` if it is a member, and
    /// otherwise in its first project. Without a project, it has no context.
    pub fn session(&self, secret: &str) -> Option<Viewer> {
        let engine = &self.api.engine;
        let Some(account) = self.account(secret) else {
            let user = self.api.web_sessions.user(secret, engine, self.now());
            return self.token_viewer(user?).ok();
        };
        let projects = engine.memberships(&account.email).into_iter();
        let (home, _) = projects.min_by_key(|(project, _)| !project.id.is_default())?;
        let caller = Caller::Account {
            email: account.email.clone(),
            session: token::digest(secret),
        };
        self.viewer(Arc::new(caller), engine.in_project_of(home.id))
    }

    /// The account of a dashboard session, even if it has no project.
    pub fn account(&self, secret: &str) -> Option<Arc<Account>> {
        self.api.engine.account_session(secret)
    }

    /// The access for the account pages. Each call starts with new rate limits.
    pub fn new_account_access(&self, reserved_names: Arc<[ProjectName]>) -> AccountAccess {
        AccountAccess::new(
            &self.api,
            self.mailer().cloned(),
            self.hasher.clone(),
            reserved_names,
        )
    }

    pub(super) const fn hasher(&self) -> &Hasher {
        &self.hasher
    }

    /// `None` if no SMTP server is configured.
    pub(crate) const fn mailer(&self) -> Option<&AccountMailer> {
        self.mailer.as_ref()
    }

    pub fn now(&self) -> Time {
        self.api.engine.clock().now()
    }

    /// The public URL without a trailing slash.
    pub fn public_url(&self) -> &str {
        self.api.public_url.trim_end_matches('/')
    }

    /// Cancelled when open streams must end. Cancelling it does not affect other streams.
    pub fn stop(&self) -> CancellationToken {
        self.api.stop.child_token()
    }

    fn token_viewer(&self, user: SignedIn) -> Result<Viewer> {
        let engine = self.api.engine.in_project(&user.token.project);
        let viewer = engine.and_then(|engine| self.viewer(Arc::new(Caller::Token(user)), engine));
        let viewer = viewer.ok_or(ApiError::Unauthenticated(
            "this token's project was removed",
        ))?;
        viewer.require(RequiredRole::Viewer, None)?;
        Ok(viewer)
    }

    /// The caller's context in the engine's project, if the caller has a role there.
    fn viewer(&self, caller: Arc<Caller>, engine: Handle) -> Option<Viewer> {
        Some(Viewer {
            gateway: self.clone(),
            grant: caller.grant(&engine)?,
            caller,
            project: engine.project(),
            engine: Arc::new(engine),
        })
    }
}

/// The least privileged role that may call a method.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum RequiredRole {
    Viewer,
    Editor,
    Admin,
    /// An admin of the default project, who manages the installation itself.
    Operator,
}

impl RequiredRole {
    /// The token role that satisfies the requirement.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Editor => "editor",
            Self::Admin | Self::Operator => "admin",
        }
    }
}

/// An authenticated caller, who can read one project. Cheap to clone.
#[derive(Clone)]
pub struct Viewer {
    gateway: Gateway,
    caller: Arc<Caller>,
    /// The caller's access to the selected project when it was selected.
    grant: Grant,
    /// Bound to the selected project.
    engine: Arc<Handle>,
    /// The selected project's settings when it was selected.
    project: Arc<Project>,
}

impl Viewer {
    /// The caller's API token. `None` for an account.
    pub(crate) fn token(&self) -> Option<&ApiTokenRecord> {
        match &*self.caller {
            Caller::Token(user) => Some(&user.token),
            Caller::Account { .. } => None,
        }
    }

    /// The address of the caller's account. `None` for a token.
    pub fn email(&self) -> Option<&Email> {
        match &*self.caller {
            Caller::Token(_) => None,
            Caller::Account { email, .. } => Some(email),
        }
    }

    /// The caller's name in the audit log. A token is marked if its label could pass for an account.
    pub fn name(&self) -> String {
        match &*self.caller {
            Caller::Token(user) if user.token.label.contains('@') && self.engine.has_accounts() => {
                format!("{} (token)", user.name())
            }
            Caller::Token(user) => user.name(),
            Caller::Account { email, .. } => email.to_string(),
        }
    }

    /// The effective role in the selected project. A session can have a lower role than its token, and
    /// only operators can change a suspended project.
    pub fn role(&self) -> Role {
        match self.grant.role {
            Role::Admin | Role::Editor if self.check_not_suspended().is_err() => Role::Viewer,
            role => role,
        }
    }

    /// Reads the current settings, because a request can be authorized long before its body arrives.
    fn check_not_suspended(&self) -> Result<(), Suspended> {
        match self.is_operator() {
            true => Ok(()),
            false => self.project_settings().check_active(),
        }
    }

    pub fn project(&self) -> &str {
        self.project.name.as_str()
    }

    /// Whether the caller is an admin of `default`, who can act in every project.
    pub const fn is_operator(&self) -> bool {
        self.grant.is_operator
    }

    /// The current settings of the selected project.
    pub fn project_settings(&self) -> Arc<Project> {
        self.engine().project()
    }

    /// The projects that the caller can select, sorted by name, with the caller's role in each.
    pub fn projects(&self) -> Vec<(Arc<Project>, Role)> {
        match &*self.caller {
            _ if self.is_operator() => {
                let all = self.engine().all_projects().into_iter();
                all.map(|project| (project, Role::Admin)).collect()
            }
            Caller::Token(_) => vec![(self.project_settings(), self.role())],
            Caller::Account { email, .. } => {
                let joined = self.engine().memberships(email).into_iter();
                joined
                    .map(|(project, role)| (project, role.into()))
                    .collect()
            }
        }
    }

    /// The context for the project that a request selects. An empty name keeps the current project.
    pub fn in_project(self, name: &str) -> Result<Self> {
        let own = self.project();
        if name.is_empty() || name == own {
            return Ok(self);
        }
        let engine = self.engine.in_project(name);
        let viewer = engine.and_then(|it| self.gateway.viewer(Arc::clone(&self.caller), it));
        // Only operators learn whether the project exists. While `default` is the only project,
        // they are denied too, which clients of a single-project installation rely on.
        viewer.ok_or_else(|| match self.token() {
            _ if self.is_operator() && self.projects().len() > 1 => {
                not_found(Object::Project, name)
            }
            Some(_) => ApiError::Denied {
                message: format!("this token is for project `{own}`"),
                hint: "specify that project, or omit the project",
            },
            None => ApiError::Denied {
                message: "you are not a member of this project".to_owned(),
                hint: "ask one of its admins for an invitation",
            },
        })
    }

    pub fn has_role(&self, required: RequiredRole) -> bool {
        let granted = match self.role() {
            Role::Admin if self.is_operator() => RequiredRole::Operator,
            Role::Admin => RequiredRole::Admin,
            Role::Editor => RequiredRole::Editor,
            Role::Viewer => RequiredRole::Viewer,
            Role::Ingest => return false,
        };
        granted >= required
    }

    /// Fails unless the caller has the role. `action` replaces the role's default text in the error.
    pub(super) fn require(&self, required: RequiredRole, action: Option<&str>) -> Result<()> {
        if self.has_role(required) {
            return Ok(());
        }
        self.check_not_suspended()?;
        let needs_operator = required == RequiredRole::Operator && self.role() == Role::Admin;
        let (default, hint) = match required {
            RequiredRole::Viewer => ("read", "use a token with the admin, editor or viewer role"),
            RequiredRole::Editor => ("make changes", "use a token with the admin or editor role"),
            RequiredRole::Operator if needs_operator => (
                "manage the installation",
                "use an admin token of the `default` project",
            ),
            RequiredRole::Admin | RequiredRole::Operator => (
                "perform administrative operations",
                "use a token with the admin role",
            ),
        };
        let hint = match self.token() {
            Some(_) => hint,
            None if required == RequiredRole::Operator => "ask an operator to do this",
            None => "ask an admin of the project to change your role",
        };
        let (role, action) = (self.role().as_str(), action.unwrap_or(default));
        let message = match needs_operator {
            true => format!("permission denied: {ONLY_OPERATORS} can {action}"),
            false => format!("permission denied: the {role} role cannot {action}"),
        };
        Err(ApiError::Denied { message, hint })
    }

    /// Fails once the token or the session has ended, or the caller's role has been lowered. Streams
    /// call this periodically.
    pub(super) fn reauthenticate(&self) -> Result<()> {
        self.caller.check_valid(self.engine())?;
        match self.caller.grant(self.engine()) {
            Some(grant) if grant.includes(self.grant) => Ok(()),
            _ => Err(ApiError::Unauthenticated(
                "your role in this project has changed",
            )),
        }
    }

    fn api(&self) -> &Api {
        &self.gateway.api
    }

    fn engine(&self) -> &Handle {
        &self.engine
    }

    fn actor(&self) -> Actor {
        Actor { name: self.name() }
    }
}

impl Deref for Viewer {
    type Target = Gateway;

    fn deref(&self) -> &Gateway {
        &self.gateway
    }
}

impl TryFrom<&Self> for Viewer {
    type Error = ApiError;

    fn try_from(viewer: &Self) -> Result<Self> {
        Ok(viewer.clone())
    }
}

/// Declares a context that extends another one. Its only constructor checks the role.
macro_rules! context {
    ($(#[$doc:meta])* $role:ident extends $lower:ident) => {
        $(#[$doc])*
        #[derive(Clone)]
        pub struct $role($lower);

        impl TryFrom<&Viewer> for $role {
            type Error = ApiError;

            fn try_from(viewer: &Viewer) -> Result<Self> {
                viewer.require(RequiredRole::$role, None)?;
                $lower::try_from(viewer).map(Self)
            }
        }

        impl Deref for $role {
            type Target = $lower;

            fn deref(&self) -> &$lower {
                &self.0
            }
        }
    };
}

context! {
    /// A caller who can also change the project's resources and view its ping URLs.
    Editor extends Viewer
}
context! {
    /// A caller who can also manage tokens, agents and regions, and export secrets.
    Admin extends Editor
}
context! {
    /// A caller who can also back up and diagnose the installation.
    Operator extends Admin
}
