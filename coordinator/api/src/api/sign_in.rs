//! Single-use links that sign in to the dashboard. Creating one is equivalent to creating a token.

use vigilmon_common::web_session::LINK_FOR;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_store::Role;

use super::{Admin, Result};
use crate::web_sessions;

pub(crate) async fn create_link(
    ctx: &Admin,
    request: v1::CreateSignInLinkRequest,
) -> Result<v1::CreateSignInLinkResponse> {
    let role = match request.read_only {
        true => Role::Viewer,
        false => ctx.role(),
    };
    let now = ctx.now();
    let secret = ctx.sign_in_link(role, now)?;
    Ok(v1::CreateSignInLinkResponse {
        url: web_sessions::link_url(ctx.public_url(), &secret),
        expire_time: Some(timestamp(now + LINK_FOR)),
    })
}
