//! Password fields. They are always displayed empty, so an empty field keeps the stored password, and
//! a checkbox removes it.

use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::spec::MASK;

use super::FormValues;

pub(super) struct PasswordInput {
    /// Whether to offer the checkbox.
    pub(super) is_stored: bool,
    pub(super) is_removed: bool,
    /// The form was rejected after a password was entered. Submitting it again without the password
    /// would silently drop it.
    pub(super) must_retype: bool,
}

impl PasswordInput {
    pub(super) fn of(values: &FormValues, path: &str) -> Self {
        let (text, is_removed) = (values.one(path), values.removes_password(path));
        Self {
            is_stored: text == MASK || is_removed,
            is_removed,
            must_retype: !matches!(text, "" | MASK) && !is_removed,
        }
    }
}

impl FormValues {
    /// The value of a password field for the API, which also replaces the submitted text: the new
    /// password exactly as typed, the placeholder to keep the stored one, or an empty string for none.
    pub(crate) fn resolve_password(
        &mut self,
        path: &str,
        is_stored: bool,
        problems: &mut Problems,
    ) -> String {
        match (self.one(path).is_empty(), self.removes_password(path)) {
            (true, false) if is_stored => self.set(path, MASK),
            (false, true) => {
                let message = "the password cannot be both changed and removed";
                problems.add(path, message, "leave the field empty or clear the checkbox");
            }
            _ => {}
        }
        self.one(path).to_owned()
    }

    fn removes_password(&self, path: &str) -> bool {
        !self.one(&format!("{path}.remove")).is_empty()
    }
}
