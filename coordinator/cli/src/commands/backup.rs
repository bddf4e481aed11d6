//! `vigilmon backup`: streams a backup to a file or to standard output.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;
use tokio_stream::StreamExt;
use vigilmon_proto::v1;

use super::done;
use crate::atomic_file::AtomicFile;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

/// The file name that selects standard output.
const STDOUT: &str = "-";
/// A backup is readable by its owner alone.
const MODE: u32 = 0o600;
/// Printed after every backup.
const KEYS_NOTE: &str =
    "the backup contains no keys; store DATA/secret.key, ca.pem and ca.key separately";

#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  vigilmon backup vigilmon.backup")]
pub(crate) struct BackupArgs {
    /// File to write (with mode 0600), or - for standard output
    file: PathBuf,
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(args: &BackupArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let is_stdout = args.file == Path::new(STDOUT);
    if is_stdout && io::stdout().is_terminal() {
        return Err(Failure::usage(
            "standard output is a terminal, which would corrupt the backup",
            "redirect it to a file; omit -t from `docker exec`, or add -T to `docker compose exec`",
        ));
    }
    let response = client.admin().backup(v1::BackupRequest {}).await?;
    let mut chunks = response.into_inner();
    if is_stdout {
        let mut out = io::stdout().lock();
        while let Some(chunk) = chunks.try_next().await? {
            out.write_all(&chunk.data)
                .map_err(|e| write_error(STDOUT, &e))?;
        }
        out.flush().map_err(|e| write_error(STDOUT, &e))?;
        output::note(KEYS_NOTE);
        return Ok(exit::DONE);
    }
    let shown = args.file.display().to_string();
    let mut file = AtomicFile::create(&args.file, MODE).map_err(|e| write_error(&shown, &e))?;
    let mut bytes = 0_u64;
    while let Some(chunk) = chunks.try_next().await? {
        bytes += chunk.data.len() as u64;
        file.write_all(&chunk.data)
            .map_err(|e| write_error(&shown, &e))?;
    }
    file.finish().map_err(|e| write_error(&shown, &e))?;
    let value = json!({ "file": shown, "bytes": bytes });
    done(format, &format!("wrote {shown} ({bytes} bytes)"), &value);
    output::note(KEYS_NOTE);
    Ok(exit::DONE)
}

fn write_error(file: &str, error: &io::Error) -> Failure {
    let hint = "specify a file in a writable directory";
    Failure::new(exit::FAILED, format!("cannot write {file}: {error}"), hint)
}
