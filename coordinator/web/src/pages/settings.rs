//! The settings of a project: members, API tokens, plan usage, the audit log and diagnostics. Every
//! role can view the plan. Diagnostics and server settings are for operators, and the other pages for admins.

use axum::http::StatusCode;
use axum::response::Response;
use vigilmon_api::api::{RequiredRole, Viewer};
use vigilmon_common::account::MemberRole;
use vigilmon_common::problem::Problems;
use vigilmon_proto::v1;

use super::see_other;
use crate::pages::forms::fields::format_problem;

pub(super) mod audit;
pub(super) mod diagnostics;
pub(super) mod members;
pub(super) mod plan;
pub(super) mod server;
pub(super) mod tokens;

const NAV_ITEM: &str = "settings";
/// The fields of the forms that use [`FormErrors`].
const FIELDS: [&str; 16] = [
    "addresses",
    "agent_name",
    "email",
    "footer",
    "label",
    "public_url",
    "region",
    "role",
    "sharing",
    "sign_up",
    "smtp_from",
    "smtp_port",
    "smtp_url",
    "suspension_reason",
    "to",
    "ttl",
];

/// Redirects to the first page that the user's role can view.
pub(super) async fn redirect(ctx: Viewer) -> Response {
    see_other(match ctx.has_role(RequiredRole::Admin) {
        true if ctx.is_operator() => "/settings/server",
        true => "/settings/members",
        false => "/settings/plan",
    })
}

/// The errors of a form that is displayed again with its input.
pub(super) struct FormErrors(pub(super) Problems);

impl FormErrors {
    pub(super) fn none() -> Self {
        Self(Problems::none())
    }

    pub(super) fn of(&self, field: &str) -> String {
        self.matching(|other| other == field)
    }

    /// The errors that belong to no field, such as an exceeded quota.
    pub(super) fn general(&self) -> String {
        self.matching(|field| !FIELDS.contains(&field))
    }

    fn matching(&self, matches: impl Fn(&str) -> bool) -> String {
        let problems = self.0.as_slice().iter().filter(|it| matches(&it.field));
        problems.map(format_problem).collect::<Vec<_>>().join("\n")
    }

    pub(super) fn status(&self) -> StatusCode {
        match self.0.is_empty() {
            true => StatusCode::OK,
            false => StatusCode::UNPROCESSABLE_ENTITY,
        }
    }
}

/// An unknown role becomes `Unspecified`, which the API layer rejects.
fn parse_role(text: &str) -> v1::Role {
    match text.parse() {
        Ok(MemberRole::Admin) => v1::Role::Admin,
        Ok(MemberRole::Editor) => v1::Role::Editor,
        Ok(MemberRole::Viewer) => v1::Role::Viewer,
        Err(_) => v1::Role::Unspecified,
    }
}

const fn role_name(role: v1::Role) -> &'static str {
    match role {
        v1::Role::Admin => "admin",
        v1::Role::Editor => "editor",
        v1::Role::Viewer => "viewer",
        v1::Role::Unspecified => "unknown",
    }
}
