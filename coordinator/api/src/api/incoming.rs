//! The URL for incoming alerts. Anyone who knows it can page, so only editors can view it.

use vigilmon_proto::v1;
use vigilmon_store::{IncomingKey, token};

use super::{Editor, Result, error};

/// The path before the key.
pub const INCOMING_PATH: &str = "/ping/alerts";

/// Returns the URL, whose key is created on first use.
pub async fn url(ctx: &Editor, _: v1::GetIncomingUrlRequest) -> Result<v1::IncomingUrl> {
    let key = match ctx.incoming_key() {
        Some(key) => key,
        None => {
            ctx.set_incoming_key(token::incoming_key(ctx.secret_key()), false)
                .await?
        }
    };
    to_wire(ctx, &key)
}

pub async fn rotate_url(ctx: &Editor, _: v1::RotateIncomingUrlRequest) -> Result<v1::IncomingUrl> {
    let key = ctx
        .set_incoming_key(token::incoming_key(ctx.secret_key()), true)
        .await?;
    to_wire(ctx, &key)
}

fn to_wire(ctx: &Editor, key: &IncomingKey) -> Result<v1::IncomingUrl> {
    let secret = ctx.secret_key().unseal_text(&key.sealed).map_err(|cause| {
        let hint =
            "alerts are still accepted; to replace the URL, run `vigilmon incoming url --rotate`";
        error::rejected(
            format!("the URL for incoming alerts cannot be shown: {cause}"),
            hint,
        )
    })?;
    let url = format!("{}{INCOMING_PATH}/{}", ctx.public_url(), *secret);
    Ok(v1::IncomingUrl { url })
}
