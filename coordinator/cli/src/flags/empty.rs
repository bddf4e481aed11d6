//! Empty flag values, which usually come from an unset shell variable.
//!
//! An empty filter or matcher is an error, because ignoring it would select everything. Any other
//! empty value that is ignored causes a warning. In `edit`, an empty value clears the setting.

use vigilmon_proto::keys::{Table, ValueType};

use super::{FlagErrors, Flags, FromFlags, flags};
use crate::failure::Failure;
use crate::output;

const HINT: &str = "specify a value or omit the flag, and check for an unset shell variable";

/// A clap value parser for a flag whose omission means something else than an empty value.
pub(crate) fn non_empty(text: &str) -> Result<String, String> {
    match text.trim() {
        "" => Err(format!("must not be empty; {HINT}")),
        _ => Ok(text.to_owned()),
    }
}

pub(super) fn error(flag: &str) -> Failure {
    Failure::usage(format!("{flag}: must not be empty"), HINT)
}

impl<M: FromFlags> Flags<M> {
    /// Rejects the empty values that would make these matchers match more.
    pub(crate) fn reject_empty(&self, matchers: &Table<M>, errors: &mut FlagErrors) {
        for key in matchers.keys {
            let Some(flag) = &key.flag else { continue };
            let values = self.raw(flag.id());
            let widens = match key.value {
                // Every label must match, whereas one entry of the other lists is enough.
                ValueType::Labels(_) | ValueType::Matchers(_) => {
                    values.iter().any(String::is_empty)
                }
                _ => !values.is_empty() && values.iter().all(String::is_empty),
            };
            if widens {
                errors.record::<()>(Err(error(flag.name())));
            }
        }
    }

    /// Warns of each flag with an empty value. Call it once the coordinator has accepted a new object.
    pub(crate) fn warn_of_empty_values(&self) {
        for line in self.warnings(|_| true) {
            output::note(&line);
        }
    }

    /// Warnings for an edit, which ignores an empty value only next to other values.
    pub(super) fn empty_entries(&self) -> Vec<String> {
        self.warnings(|values| values.iter().any(|text| !text.is_empty()))
    }

    fn warnings(&self, is_ignored: impl Fn(&[String]) -> bool) -> Vec<String> {
        let ignored = flags::<M>().filter(|(_, flag)| {
            let values = self.raw(flag.id());
            values.iter().any(String::is_empty) && is_ignored(&values)
        });
        ignored
            .map(|(_, flag)| format!("warning: ignored an empty value of {}", flag.name()))
            .collect()
    }
}
