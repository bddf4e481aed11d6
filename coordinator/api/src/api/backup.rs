//! Backups of a running coordinator.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use vigilmon_proto::v1;
use vigilmon_store::backup;

use super::{ApiError, Operator, Result, Streaming};

/// The size of one message, in bytes. It is below gRPC's default limit.
const CHUNK: usize = 256 * 1024;

pub(crate) async fn create(
    ctx: &Operator,
    _: v1::BackupRequest,
) -> Result<Streaming<v1::BackupChunk>> {
    let checkpoint = ctx.checkpoint_heartbeats().await?;
    ctx.checkpoint_uptime().await?;
    let pieces = backup::stream(ctx.stores().clone(), ctx.now(), checkpoint).await?;
    let chunks = pieces.map_err(ApiError::from).map_ok(|piece| {
        let piece = Bytes::from(piece);
        stream::iter((0..piece.len()).step_by(CHUNK).map(move |at| {
            let data = piece.slice(at..piece.len().min(at + CHUNK));
            Ok(v1::BackupChunk { data })
        }))
    });
    Ok(Streaming {
        messages: chunks.try_flatten().boxed(),
        cursor: None,
    })
}
