//! Reports the list entries and settings that an edit removed.
//!
//! The report compares two API responses, so it shows what the coordinator saved and cannot contain
//! a secret.

use vigilmon_proto::keys::{Flag, Key, ValueType};

use super::entries::{effective, list_path, quoted};
use super::{Flags, FromFlags, flags, kinds};

impl<M: FromFlags> Flags<M> {
    /// One line for each entry or setting of `before` that `after` lacks, followed by hints.
    pub(crate) fn removed(&self, before: &M, after: &M) -> Vec<String> {
        let (mut lines, mut hints) = (Vec::new(), Vec::new());
        let type_of = |message: &M| kinds::<M>().find(|kind| (kind.case.is)(message));
        let (old_type, new_type) = (type_of(before), type_of(after));
        let type_change = match (&old_type, &new_type) {
            (Some(old), Some(new)) if old.name != new.name => {
                format!(" (the type changed from {} to {})", old.name, new.name)
            }
            _ => String::new(),
        };
        for (key, flag) in flags::<M>() {
            let (id, name) = (flag.id(), flag.name());
            if kinds::<M>().any(|kind| kind.is_chosen_by(id)) {
                continue;
            }
            let (old_key, new_key, cause) = match kinds::<M>().any(|kind| kind.key(id).is_some()) {
                true => (
                    old_type.as_ref().and_then(|kind| kind.key(id)),
                    new_type.as_ref().and_then(|kind| kind.key(id)),
                    type_change.as_str(),
                ),
                false => (Some(key), Some(key), ""),
            };
            let Some(old_key) = old_key else { continue };
            let has_value = self.raw(id).iter().any(|text| !text.is_empty());
            let new_texts = new_key.map(|key| key.texts(after)).unwrap_or_default();
            if list_path(old_key).is_none() {
                let old_texts = old_key.texts(before);
                let was_reset = new_texts.is_empty() || self.has(id) || !cause.is_empty();
                if was_reset && !has_value && old_texts != new_texts && !is_default(old_key, before)
                {
                    let setting = setting(old_key, flag, &old_texts.concat());
                    lines.push(format!("removed {setting}{cause}"));
                } else if has_value
                    && matches!(old_key.value, ValueType::Joined(_))
                    && !is_default(old_key, before)
                {
                    let split = |texts: &[String]| -> Vec<String> {
                        texts.concat().split(',').map(str::to_owned).collect()
                    };
                    let removed = difference(split(&old_texts), &split(&new_texts));
                    lines.extend(
                        removed
                            .iter()
                            .map(|entry| format!("removed {name} {}", quoted(entry))),
                    );
                }
                continue;
            }
            if !cause.is_empty() && is_default(old_key, before) {
                continue;
            }
            let kept = new_key.map(|key| effective(key, after)).unwrap_or_default();
            let removed = difference(effective(old_key, before), &kept);
            if removed.is_empty() {
                continue;
            }
            let line = |entry: &String| format!("removed {name} {}{cause}", quoted(entry));
            lines.extend(removed.iter().map(line));
            let default = new_key.and_then(Key::documented_default);
            if let (Some(default), true) = (default, new_texts.is_empty()) {
                lines.push(format!("{name} now has its default: {default}"));
            } else if has_value {
                hints.push(format!(
                    "hint: {name} replaces the whole list; use --add-{id} or --remove-{id} to \
                     change single entries"
                ));
            }
        }
        lines.extend(hints);
        lines
    }
}

fn is_default<M: FromFlags>(key: &Key<M>, message: &M) -> bool {
    let text = key.texts(message).join(",");
    // A conditional default is documented as `10, or 0 if …`.
    let documented = key.documented_default();
    text.is_empty()
        || text == (key.default)(message)
        || documented.is_some_and(|default| default.split(", or ").next() == Some(text.as_str()))
}

/// A flag with its value, unless the value is a secret or the contents of a file.
fn setting<M>(key: &Key<M>, flag: &Flag, value: &str) -> String {
    match key.value {
        ValueType::Text(_)
        | ValueType::TimeZone(_)
        | ValueType::Joined(_)
        | ValueType::Word(..)
        | ValueType::Duration(_)
        | ValueType::Count(_) => format!("{} {}", flag.name(), quoted(value)),
        _ => flag.name().to_owned(),
    }
}

/// `entries` without one occurrence of each entry in `kept`.
fn difference(mut entries: Vec<String>, kept: &[String]) -> Vec<String> {
    for entry in kept {
        if let Some(position) = entries.iter().position(|other| other == entry) {
            entries.remove(position);
        }
    }
    entries
}
