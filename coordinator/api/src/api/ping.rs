//! Pings, ping URLs and the project's ping key.
//!
//! Anyone who knows a ping URL can report success, so only editors can view URLs and the key.

use vigilmon_common::heartbeat::{Heartbeat, PINGS_KEPT, marks};
use vigilmon_proto::convert::heartbeat::ping_to_wire;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_store::secret::{OpenError, SecretKey};
use vigilmon_store::token;

use super::{ApiError, Editor, Object, Result, Viewer, error, heartbeat, page};

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListPingsRequest,
) -> Result<v1::ListPingsResponse> {
    let size = page::size(request.page_size)?;
    let heartbeat = heartbeat::find(ctx, &request.r#ref)?;
    // Read all retained pings, because a run may have started before the requested page.
    let pings = ctx.pings(heartbeat.id, PINGS_KEPT).await?;
    let views = ctx.heartbeat_views(Some(vec![heartbeat.id])).await?;
    let view = views.get(&heartbeat.id);
    let marks = marks(&pings, view.map_or(&[], |view| &view.abandoned_starts));
    let wire = pings.iter().zip(&marks).take(size);
    Ok(v1::ListPingsResponse {
        pings: wire.map(|(ping, mark)| ping_to_wire(ping, mark)).collect(),
    })
}

pub(crate) async fn body(ctx: &Viewer, request: v1::GetPingBodyRequest) -> Result<v1::PingBody> {
    let heartbeat = heartbeat::find(ctx, &request.r#ref)?;
    let data = ctx
        .ping_body(heartbeat.id, request.number)
        .await?
        .ok_or_else(|| {
            let (number, name) = (request.number, &heartbeat.spec.name);
            ApiError::NotFound {
                object: Object::PingBody,
                reference: format!("{number} of {name}"),
                message: format!(
                    "the body of ping {number} of heartbeat `{name}` does not exist; only the last 10 \
                     bodies and the last failure's body are retained, among a heartbeat's last 100 pings"
                ),
            }
        })?;
    Ok(v1::PingBody { data })
}

pub(crate) async fn url(ctx: &Editor, request: v1::GetPingUrlRequest) -> Result<v1::PingUrl> {
    let heartbeat = heartbeat::find(ctx, &request.r#ref)?;
    let url = current_url(ctx, &heartbeat).map_err(|cause| {
        let hint = "pings are still accepted; run `vigilmon heartbeat rotate` to create a new URL";
        error::rejected(format!("the ping URL cannot be shown: {cause}"), hint)
    })?;
    let now = ctx.now();
    let mut valid = heartbeat.tokens.iter().filter(|token| token.is_valid(now));
    Ok(v1::PingUrl {
        url,
        former_until_time: valid.find_map(|token| token.until).map(timestamp),
    })
}

/// Returns the ping key, which is created on first use.
pub(crate) async fn key(ctx: &Editor, _: v1::GetPingKeyRequest) -> Result<v1::PingKey> {
    let key = match ctx.ping_key() {
        Some(key) => key,
        None => {
            ctx.first_ping_key(token::project_key(ctx.secret_key()).1)
                .await?
        }
    };
    let secret = ctx.secret_key().unseal_text(&key.sealed).map_err(|cause| {
        let hint = "slug pings are still accepted; run `vigilmon heartbeat key --rotate` to create a \
                    new key, which invalidates URLs that use the old key";
        error::rejected(format!("the project's ping key cannot be shown: {cause}"), hint)
    })?;
    Ok(key_to_wire(ctx, &secret))
}

pub(crate) async fn rotate_key(ctx: &Editor, _: v1::RotatePingKeyRequest) -> Result<v1::PingKey> {
    let (secret, record) = token::project_key(ctx.secret_key());
    ctx.set_ping_key(record).await?;
    Ok(key_to_wire(ctx, &secret))
}

pub fn current_url(ctx: &Editor, heartbeat: &Heartbeat) -> Result<String, OpenError> {
    url_with_base(ctx.public_url(), ctx.secret_key(), heartbeat)
}

/// The current ping URL of a heartbeat. `base` has no trailing slash.
pub fn url_with_base(
    base: &str,
    key: &SecretKey,
    heartbeat: &Heartbeat,
) -> Result<String, OpenError> {
    let current = heartbeat.tokens.iter().find(|token| token.until.is_none());
    let token = key.unseal_text(current.map_or(&[], |token| &token.sealed))?;
    Ok(format!("{base}/ping/{}", *token))
}

pub(super) fn url_for(ctx: &Editor, token: &str) -> String {
    format!("{}/ping/{token}", ctx.public_url())
}

fn key_to_wire(ctx: &Editor, key: &str) -> v1::PingKey {
    v1::PingKey {
        key: key.to_owned(),
        url_prefix: url_for(ctx, &format!("s/{key}/")),
    }
}
