//! Authentication and role-typed contexts.
//!
//! [`Viewer`], [`Editor`], [`Admin`] and [`Operator`] each prove that the caller has that role, and each
//! dereferences to the previous one. The engine is private to this module, so a function can run only
//! the commands that its context exposes. Within the API layer, every context can read the directory.

use std::ops::Deref;
use std::sync::Arc;

use http::{HeaderMap, header};
use tokio_util::sync::CancellationToken;
use vigilmon_common::project::{DEFAULT_PROJECT, Project};
use vigilmon_common::time::Time;

use super::{Api, ApiError, Object, Result, not_found};
use crate::engine::{Actor, Handle};
use crate::store::{ApiTokenRecord, Role};
use crate::web_sessions::SignedIn;

mod admin;
mod editor;
mod resources;
mod viewer;

pub(crate) use resources::Resources;

/// Creates contexts from credentials. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Gateway(Arc<Api>);

impl Gateway {
    pub(crate) fn new(api: Api) -> Self {
        Self(Arc::new(api))
    }

    /// Authenticates the bearer token in the `Authorization` header.
    pub(crate) fn authenticate(&self, headers: &HeaderMap) -> Result<Viewer> {
        let missing = ApiError::Unauthenticated("this call requires `authorization: Bearer vtk_…`");
        let header = headers.get(header::AUTHORIZATION).ok_or(missing)?;
        let header = header.to_str().unwrap_or_default().trim();
        let token = match header.split_once(' ').unwrap_or((header, "")) {
            (scheme, _) if !scheme.eq_ignore_ascii_case("bearer") => {
                Err("the `authorization` header lacks the Bearer scheme; send `Bearer vtk_…`")
            }
            (_, "") => Err("the token in the `authorization` header is empty; send `Bearer vtk_…`"),
            (_, token) => self
                .0
                .engine
                .api_token(token.trim())
                .ok_or("this token is unknown, expired or revoked"),
        };
        let token = token.map_err(ApiError::Unauthenticated)?;
        let role = token.role;
        self.viewer(SignedIn { token, role })
    }

    /// Authenticates a dashboard session.
    pub(crate) fn session(&self, secret: &str) -> Option<Viewer> {
        let user = self.0.web_sessions.user(secret, &self.0.engine, self.now());
        self.viewer(user?).ok()
    }

    pub(crate) fn now(&self) -> Time {
        self.0.engine.clock().now()
    }

    /// The public URL without a trailing slash.
    pub(crate) fn public_url(&self) -> &str {
        self.0.public_url.trim_end_matches('/')
    }

    /// Cancelled when open streams must end. Cancelling it does not affect other streams.
    pub(crate) fn stop(&self) -> CancellationToken {
        self.0.stop.child_token()
    }

    fn viewer(&self, user: SignedIn) -> Result<Viewer> {
        let engine = self.0.engine.in_project(&user.token.project);
        let engine = engine.ok_or(ApiError::Unauthenticated(
            "this token's project was removed",
        ))?;
        let viewer = Viewer {
            project: engine.project(),
            engine: Arc::new(engine),
            gateway: self.clone(),
            user: Arc::new(user),
        };
        viewer.require(RequiredRole::Viewer, None)?;
        Ok(viewer)
    }
}

/// The least privileged role that may call a method.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum RequiredRole {
    Viewer,
    Editor,
    Admin,
    /// An admin of the default project, who manages the installation itself.
    Operator,
}

impl RequiredRole {
    /// The token role that satisfies the requirement.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Editor => "editor",
            Self::Admin | Self::Operator => "admin",
        }
    }
}

/// An authenticated caller, who can read one project. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Viewer {
    gateway: Gateway,
    user: Arc<SignedIn>,
    /// Bound to the selected project.
    engine: Arc<Handle>,
    /// The selected project's settings when it was selected.
    project: Arc<Project>,
}

impl Viewer {
    pub(crate) fn token(&self) -> &ApiTokenRecord {
        &self.user.token
    }

    /// The caller's name in the audit log.
    pub(crate) fn name(&self) -> String {
        self.user.name()
    }

    /// The effective role. A session can have a lower role than its token.
    pub(crate) fn role(&self) -> Role {
        self.user.role
    }

    pub(crate) fn project(&self) -> &str {
        self.project.name.as_str()
    }

    /// Whether the caller is an admin of `default`, who can act in every project.
    pub(crate) fn is_operator(&self) -> bool {
        self.role() == Role::Admin && self.token().project == DEFAULT_PROJECT
    }

    /// The current settings of the selected project.
    pub(crate) fn project_settings(&self) -> Arc<Project> {
        self.engine().project()
    }

    /// The projects that the caller can select, sorted by name, with the caller's role in each.
    pub(crate) fn projects(&self) -> Vec<(Arc<Project>, Role)> {
        let all = match self.is_operator() {
            true => self.engine().all_projects(),
            false => vec![self.project_settings()],
        };
        all.into_iter().map(|it| (it, self.role())).collect()
    }

    /// The context for the project that a request selects. An empty name keeps the current project.
    pub(crate) fn in_project(self, name: &str) -> Result<Self> {
        let own = self.project();
        if name.is_empty() || name == own {
            return Ok(self);
        }
        if !self.is_operator() {
            return Err(ApiError::Denied {
                message: format!("this token is for project `{own}`"),
                hint: "specify that project, or omit the project",
            });
        }
        let engine = self.engine.in_project(name);
        let engine = engine.ok_or_else(|| not_found(Object::Project, name))?;
        Ok(Self {
            project: engine.project(),
            engine: Arc::new(engine),
            ..self
        })
    }

    pub(crate) fn has_role(&self, required: RequiredRole) -> bool {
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
        let (default, hint) = match required {
            RequiredRole::Viewer => ("read", "use a token with the admin, editor or viewer role"),
            RequiredRole::Editor => ("make changes", "use a token with the admin or editor role"),
            RequiredRole::Operator if self.role() == Role::Admin => (
                "manage the installation from this project",
                "use an admin token of the `default` project",
            ),
            RequiredRole::Admin | RequiredRole::Operator => (
                "perform administrative operations",
                "use a token with the admin role",
            ),
        };
        let (role, action) = (self.role().as_str(), action.unwrap_or(default));
        let message = format!("permission denied: the {role} role cannot {action}");
        Err(ApiError::Denied { message, hint })
    }

    /// Fails once the token has expired or been revoked. Streams call this periodically.
    pub(super) fn reauthenticate(&self) -> Result<()> {
        match self.engine().api_token_of(&self.token().digest) {
            Some(_) => Ok(()),
            None => Err(ApiError::Unauthenticated(
                "this token is expired or revoked",
            )),
        }
    }

    fn api(&self) -> &Api {
        &self.gateway.0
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
        pub(crate) struct $role($lower);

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
