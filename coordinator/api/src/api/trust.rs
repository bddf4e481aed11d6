//! The restrictions on untrusted projects that depend on the caller or on the project's members.

use vigilmon_common::notify::email::addresses;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::StatusPage;
use vigilmon_engine::channels::MEMBERS_REMEDY;
use vigilmon_engine::smtp;
use vigilmon_proto::v1::channel::Kind;

use super::{ApiError, Editor, Result, Viewer};

/// Adds a problem for each email recipient who is not an active member of an untrusted project.
pub(super) fn check_recipients(ctx: &Editor, kind: Option<&Kind>, problems: &mut Problems) {
    let Some(Kind::Email(email)) = kind.filter(|_| !ctx.is_trusted()) else {
        return;
    };
    for address in addresses(&email.to) {
        // A malformed address has its own problem.
        if smtp::address::parse(&address).is_some() && !ctx.is_member(&address) {
            let message = format!("`{address}` is not a member of this project");
            problems.add("email.to", message, MEMBERS_REMEDY);
        }
    }
}

/// Fails if the caller may not give the page its custom domain. Nothing proves that a project owns a
/// domain, so it could otherwise take over any hostname that points to the coordinator.
pub(super) fn authorize_host(
    ctx: &Viewer,
    stored: Option<&StatusPage>,
    page: &StatusPage,
) -> Result<()> {
    let is_kept = page.host.is_none() || stored.is_some_and(|stored| stored.host == page.host);
    if is_kept || ctx.is_trusted() || ctx.is_operator() {
        return Ok(());
    }
    Err(ApiError::Denied {
        message: format!(
            "permission denied: in an untrusted project, only an operator can set the custom domain \
             of status page `{}`",
            page.slug
        ),
        hint: "omit the host or leave it unchanged, and ask an operator to set it",
    })
}

/// Fails if the caller may not add subscribers without their confirmation. An untrusted project could
/// otherwise email anyone.
pub(super) fn authorize_subscribers(ctx: &Viewer) -> Result<()> {
    if ctx.is_trusted() || ctx.is_operator() {
        return Ok(());
    }
    Err(ApiError::Denied {
        message: "permission denied: in an untrusted project, only an operator can add subscribers"
            .to_owned(),
        hint: "ask an operator to add them, or let them subscribe on the status page",
    })
}
