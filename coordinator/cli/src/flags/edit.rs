//! The read-modify-write cycle that all `edit` commands share.
//!
//! Every update carries the etag of the object that it was computed from. A concurrent edit is
//! therefore never overwritten, and the report of removed entries is exact.

use tonic::{Code, Status};
use vigilmon_proto::keys::ValueType;

use super::{FlagErrors, Flags, FromFlags, ParsedFlags, kinds};
use crate::failure::Failure;
use crate::output;

/// Each conflict means that another edit succeeded, so this many concurrent edits all succeed.
const ATTEMPTS_MAX: usize = 32;

/// A saved object, and the notes to print after the command's result.
pub(crate) struct Edited<O> {
    pub(crate) saved: O,
    pub(crate) notes: Notes,
}

/// What an edit removed or ignored.
pub(crate) struct Notes(Vec<String>);

impl Notes {
    /// Prints to stderr in every output format.
    pub(crate) fn print(&self) {
        self.0.iter().for_each(|line| output::note(line));
    }
}

impl<M: FromFlags> ParsedFlags<M> {
    /// The message and update mask that apply these flags to `stored`.
    pub(crate) fn update_for(&self, stored: &M) -> Result<(M, Vec<String>), Failure> {
        let (mut message, mut mask) = (
            self.message.clone(),
            unsupported_paths(stored, &self.message),
        );
        mask.extend(self.mask.iter().cloned());
        let mut errors = FlagErrors::default();
        for change in &self.changes {
            mask.extend(
                errors
                    .record(change.apply(stored, &mut message))
                    .unwrap_or_default(),
            );
        }
        errors.or((message, mask))
    }
}

/// The paths of the stored options that the new check type does not support. Check types share
/// some fields, and the coordinator rejects a ping or DNS check that still has TLS options.
///
/// These paths must come first in the mask, because the last path determines the type.
fn unsupported_paths<M: FromFlags>(stored: &M, update: &M) -> Vec<String> {
    let type_of = |message: &M| kinds::<M>().find(|kind| (kind.case.is)(message));
    let (Some(old), Some(new)) = (type_of(stored), type_of(update)) else {
        return Vec::new();
    };
    let mut paths = Vec::new();
    for key in old.table.keys {
        let is_supported = key
            .flag
            .as_ref()
            .is_none_or(|flag| new.key(flag.id()).is_some());
        let path = match &key.value {
            _ if is_supported => continue,
            ValueType::Text(field)
            | ValueType::Certificates(field)
            | ValueType::PrivateKey(field) => field.path,
            ValueType::Boolean(field) => field.path,
            ValueType::Duration(field) => field.path,
            ValueType::Durations(field) => field.path,
            _ => continue,
        };
        paths.push(format!("{}{path}", M::WITHIN));
    }
    paths
}

impl<M: FromFlags> Flags<M> {
    /// Fails if an `edit` command has nothing to change.
    pub(crate) fn require_change(&self, command: &str, is_renamed: bool) -> Result<(), Failure> {
        if is_renamed || super::flags::<M>().any(|(_, flag)| self.specified_as(flag).is_some()) {
            return Ok(());
        }
        let hint = format!("run `vigilmon {command} edit --help` to list the flags");
        Err(Failure::usage("no changes specified", hint))
    }

    /// The specified flags, as typed, other than those with these IDs.
    pub(crate) fn specified_except(&self, ids: &[&str]) -> Vec<String> {
        let others = super::flags::<M>().filter(|(_, flag)| !ids.contains(&flag.id()));
        others
            .filter_map(|(_, flag)| self.specified_as(flag))
            .collect()
    }

    /// Applies `parsed` to the object that `get` returns, and retries after a concurrent edit.
    /// `update` must send the etag of the object that it is given.
    pub(crate) async fn save<O>(
        &self,
        mut parsed: ParsedFlags<M>,
        settings: fn(&O) -> M,
        get: impl AsyncFn() -> Result<O, Failure>,
        update: impl AsyncFn(O, M, Vec<String>) -> Result<O, Status>,
    ) -> Result<Edited<O>, Failure> {
        std::mem::take(&mut parsed.errors).or(())?;
        let mut attempts = 1;
        loop {
            let stored = get().await?;
            let before = settings(&stored);
            let (message, mask) = parsed.update_for(&before)?;
            match update(stored, message, mask).await {
                Ok(saved) => {
                    let mut notes = self.empty_entries();
                    notes.extend(self.removed(&before, &settings(&saved)));
                    let notes = Notes(notes);
                    return Ok(Edited { saved, notes });
                }
                Err(status) if status.code() == Code::Aborted && attempts < ATTEMPTS_MAX => {
                    attempts += 1;
                }
                Err(status) => return Err(status.into()),
            }
        }
    }
}

#[cfg(test)]
mod tests;
