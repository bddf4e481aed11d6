//! Lists the audit log, newest first.

use vigilmon_common::time::Time;
use vigilmon_proto::convert::{time, timestamp};
use vigilmon_proto::v1;
use vigilmon_store::{AuditEntry, CommitNo, PendingId};

use super::{Admin, Result, page};

pub async fn list(
    ctx: &Admin,
    request: v1::ListAuditEntriesRequest,
) -> Result<v1::ListAuditEntriesResponse> {
    let size = page::size(request.page_size)?;
    let position = page::token(&request.page_token, decode_page_token)?;
    let before = position.unwrap_or((Time::FAR_FUTURE, PendingId::START));
    let mut found = ctx.audit(before, size + 1).await?;
    if let Some(since) = request.since.as_ref().map(time) {
        found.retain(|entry| entry.at >= since);
    }
    let (entries, next_page_token) =
        page::fill_with_token(size, &found, to_wire, encode_page_token);
    Ok(v1::ListAuditEntriesResponse {
        entries,
        next_page_token,
    })
}

fn to_wire(entry: &AuditEntry) -> v1::AuditEntry {
    v1::AuditEntry {
        time: Some(timestamp(entry.at)),
        actor: entry.actor.clone(),
        action: entry.action.clone(),
        object: entry.object.clone(),
        name: entry.name.clone(),
        detail: entry.detail.clone(),
    }
}

/// Encodes an entry's position in the log.
fn encode_page_token(entry: &AuditEntry) -> String {
    let PendingId { commit, place } = entry.place;
    format!("a:{}:{}:{place}", entry.at.as_millis(), commit.0)
}

fn decode_page_token(text: &str) -> Option<(Time, PendingId)> {
    let mut parts = text.strip_prefix("a:")?.splitn(3, ':');
    let at = Time::from_millis(parts.next()?.parse().ok()?);
    let commit = CommitNo(parts.next()?.parse().ok()?);
    let place = parts.next()?.parse().ok()?;
    Some((at, PendingId { commit, place }))
}
