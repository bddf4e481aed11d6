//! Backups of a running coordinator.

use bytes::Bytes;
use futures_util::stream;
use vigilmon_proto::v1;

use super::{Operator, Result, Streaming};
use crate::store::backup;

/// The size of one message, in bytes. It is below gRPC's default limit.
const CHUNK: usize = 256 * 1024;

pub(crate) async fn create(
    ctx: &Operator,
    _: v1::BackupRequest,
) -> Result<Streaming<v1::BackupChunk>> {
    let checkpoint = ctx.checkpoint_heartbeats().await?;
    let (state, version) = (&ctx.stores().state, env!("CARGO_PKG_VERSION"));
    let file = Bytes::from(backup::of_running(state, version, ctx.now(), checkpoint).await?);
    let starts = (0..file.len()).step_by(CHUNK);
    Ok(Streaming::new(stream::iter(starts.map(move |at| {
        let data = file.slice(at..file.len().min(at + CHUNK));
        v1::BackupChunk { data }
    }))))
}
