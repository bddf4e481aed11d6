//! The page of a one-time link: an invitation, a sign-up or a password reset. Only an accepted form
//! consumes the link.

use axum::Form;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Deserialize;
use vigilmon_api::api::access::account::Rejections;
use vigilmon_common::account::{Email, LinkTarget, MemberRole};
use vigilmon_common::id::ProjectId;

use super::form::{AccountForm, Input, Link, message};
use super::{code, signed_in};
use crate::pages::auth::guard::{sign_in_path, user};
use crate::pages::auth::sign_in;
use crate::pages::{Pages, error_page, see_other};

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    password: String,
    project: String,
}

pub(super) async fn page(
    State(pages): State<Pages>,
    Path(link): Path<String>,
    headers: HeaderMap,
) -> Response {
    form(&pages, &headers, &link, "", Rejections::default())
}

pub(super) async fn submit(
    State(pages): State<Pages>,
    Path(link): Path<String>,
    headers: HeaderMap,
    Form(fields): Form<Fields>,
) -> Response {
    let (accounts, password) = (&pages.accounts, &fields.password);
    let enter = |project, secret: String| {
        sign_in::signed_in(&pages, &headers, &secret, &home(&pages, project))
    };
    let result = match accounts.link(&link) {
        None => return invalid_link(),
        Some(LinkTarget::Invitation {
            project,
            has_account: true,
            ..
        }) => {
            let Some(user) = signed_in(&pages, &headers) else {
                let mut page = form(&pages, &headers, &link, "", Rejections::default());
                *page.status_mut() = StatusCode::FORBIDDEN;
                return page;
            };
            let joined = accounts.join_as(&link, &user).await;
            joined.map(|()| see_other(&home(&pages, project)))
        }
        Some(LinkTarget::Invitation { email, project, .. }) => {
            let joined = accounts.join(&link, &email, password).await;
            joined.map(|secret| enter(project, secret))
        }
        Some(LinkTarget::SignUp { email }) => {
            let created = accounts
                .sign_up(&link, &email, password, &fields.project)
                .await;
            created.map(|(project, secret)| enter(project, secret))
        }
        Some(LinkTarget::Reset { .. }) => {
            let reset = accounts.reset_password(&link, password).await;
            reset.map(|step| code::proceed(&pages, &headers, step, "/"))
        }
    };
    result.unwrap_or_else(|rejections| form(&pages, &headers, &link, &fields.project, rejections))
}

/// The path of a project's overview.
fn home(pages: &Pages, project: ProjectId) -> String {
    format!("{}/", pages.accounts.project(project).dashboard_path())
}

fn form(
    pages: &Pages,
    headers: &HeaderMap,
    link: &str,
    project_name: &str,
    rejections: Rejections,
) -> Response {
    let Some(target) = pages.accounts.link(link) else {
        return invalid_link();
    };
    let path = format!("/account/join/{link}");
    let password = Input::NewPassword("password");
    match target {
        LinkTarget::Invitation {
            email,
            project,
            role,
            has_account,
        } => {
            let invitation = Invitation {
                title: format!("Join {}", pages.accounts.project(project).name),
                path,
                email,
                role,
            };
            match has_account {
                true => invitation.for_account(pages, headers, rejections),
                false => invitation.for_new_user(pages, link, rejections),
            }
        }
        LinkTarget::SignUp { email } => {
            let text = format!("Choose a password for {email}, and a name for your project.");
            let inputs = [password, Input::Project(project_name)];
            AccountForm::new(pages, &path, &inputs, "Create account", rejections)
                .username(email.as_str())
                .page("Create your account", &text, &[])
        }
        LinkTarget::Reset { email } => {
            let text = format!("Choose a new password for {email}. All its sessions will end.");
            let sso = format!("/account/oidc?reset={link}");
            let sso = (pages.has_sso() && pages.accounts.is_operator_reset(link))
                .then(|| Link::new(&sso, "Use single sign-on instead"));
            AccountForm::new(pages, &path, &[password], "Set password", rejections)
                .username(email.as_str())
                .page("Reset your password", &text, sso.as_slice())
        }
    }
}

struct Invitation {
    title: String,
    path: String,
    email: Email,
    role: MemberRole,
}

impl Invitation {
    fn for_new_user(&self, pages: &Pages, link: &str, rejections: Rejections) -> Response {
        let text = self.text("Choose a password to create your account.");
        let sso = format!("/account/oidc?invitation={link}");
        let sso = pages
            .has_sso()
            .then(|| Link::new(&sso, "Join with single sign-on"));
        let inputs = [Input::NewPassword("password")];
        AccountForm::new(pages, &self.path, &inputs, "Join", rejections)
            .username(self.email.as_str())
            .page(&self.title, &text, sso.as_slice())
    }

    /// An invitation never sets the password of an existing account. Its owner must sign in.
    fn for_account(&self, pages: &Pages, headers: &HeaderMap, rejections: Rejections) -> Response {
        let title = &self.title;
        let current = signed_in(pages, headers);
        if current
            .as_ref()
            .is_some_and(|it| it.account.email == self.email)
        {
            let form = AccountForm::new(pages, &self.path, &[], "Join", rejections);
            return form.page(title, &self.text("Select Join to accept."), &[]);
        }
        if current.is_some() || user(pages, headers).is_some() {
            let text = self.text("You are signed in as someone else. Switch accounts to join.");
            let action = format!("/sign-out{}", sign_in::return_query(&self.path));
            let form = AccountForm::new(pages, &action, &[], "Sign out", rejections);
            return form.page(title, &text, &[]);
        }
        let text = self.text("This address already has an account. Sign in, then select Join.");
        message(
            pages,
            title,
            &text,
            &[Link::new(&sign_in_path(&self.path), "Sign in")],
        )
    }

    fn text(&self, instruction: &str) -> String {
        let Self { email, role, .. } = self;
        format!("{email} is invited to this project with the {role} role. {instruction}")
    }
}

fn invalid_link() -> Response {
    error_page(
        StatusCode::GONE,
        "This link is not valid",
        "It has expired, has already been used, or was replaced by a newer link.",
        "Invitations are valid for 7 days, and other links for one hour. Request a new link, or \
         sign in if you already have an account.",
    )
}
