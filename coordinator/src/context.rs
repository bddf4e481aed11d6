//! Reads and writes `DATA/context.toml`, with which the CLI connects to this coordinator. The file
//! is created at the first start, and its token stays valid across restarts.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use vigilmon_engine::engine::{Actor, Handle, NewApiToken};
use vigilmon_runtime::files;

use crate::agents_file::AGENTS_FILE;

pub const FILE: &str = "context.toml";
/// Copied with the keys, so that the CLI and the agents of `vigilmon up` keep their identities.
pub(crate) const TOKEN_FILES: [&str; 2] = [FILE, AGENTS_FILE];
/// The label of the file's token, which incidents and the audit log show as the actor. It is not
/// `admin`, because labels are unique and users give that one to their own tokens.
const LABEL: &str = "local-admin";

/// The CLI's connection settings.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Context {
    /// The coordinator's gRPC URL.
    pub endpoint: String,
    /// The CA certificate to trust.
    pub ca_file: PathBuf,
    pub token: String,
    /// The selected project.
    pub project: String,
}

/// Returns the file's token if it is valid, and otherwise creates one.
pub(crate) async fn token(data: &Path, engine: &Handle) -> anyhow::Result<String> {
    match read(&data.join(FILE)) {
        Ok(former) if engine.api_token(&former.token).is_some() => Ok(former.token),
        _ => {
            let taken = valid_labels(engine);
            let label = unused_label(&taken);
            let new = NewApiToken::admin(&label);
            let (_, secret) = engine.create_api_token(Actor::coordinator(), new).await?;
            // Earlier releases labeled the token with the name of the file.
            if label != LABEL || taken.iter().any(|other| other.starts_with(FILE)) {
                tracing::warn!(
                    label,
                    "created a new context file token; the previous one is still valid, so \
                     revoke it with `vigilmon token revoke` unless it is in use"
                );
            }
            Ok(secret)
        }
    }
}

fn valid_labels(engine: &Handle) -> Vec<String> {
    let mut valid = engine.directory().read().api_tokens();
    valid.retain(|token| engine.api_token_of(&token.digest).is_some());
    valid.iter().map(|token| token.label.clone()).collect()
}

/// The first of `local-admin`, `local-admin-2`, ... that is not taken, so that `token revoke` and
/// the audit log can distinguish the tokens.
fn unused_label(taken: &[String]) -> String {
    let mut label = LABEL.to_owned();
    let mut number = 1;
    while taken.iter().any(|other| other.eq_ignore_ascii_case(&label)) {
        number += 1;
        label = format!("{LABEL}-{number}");
    }
    label
}

/// Writes the file unless it is up to date. `keys` is the directory of the CA certificate.
pub(crate) fn write(data: &Path, endpoint: String, keys: &Path, token: &str) -> anyhow::Result<()> {
    let path = data.join(FILE);
    let former = read(&path).ok();
    let ca_file = keys.join(vigilmon_store::tls::CA_FILE);
    let project = former
        .as_ref()
        .map_or_else(|| "default".to_owned(), |f| f.project.clone());
    let context = Context {
        endpoint,
        ca_file,
        token: token.to_owned(),
        project,
    };
    if former.as_ref() != Some(&context) {
        write_private(&path, &toml::to_string(&context)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Reads a context file.
///
/// # Errors
/// The file is unreadable or corrupt.
pub fn read(path: &Path) -> anyhow::Result<Context> {
    let text = fs::read_to_string(path);
    let text = text.with_context(|| format!("cannot read {}", path.display()))?;
    toml::from_str(&text).with_context(|| format!("{} is corrupt", path.display()))
}

/// Atomically writes a file with mode 0600.
pub fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    files::replace(path, text.as_bytes(), 0o600)
}
