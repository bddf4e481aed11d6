//! Help text and headings of the flags that the key tables define.

use std::collections::HashMap;

use vigilmon_proto::keys::{Flag, Key, ValueType};

use super::entries::list_path;
use super::{FromFlags, Kind, kinds};

/// The flag's description, how to pass several values, and its default.
pub(super) fn text<M: FromFlags>(key: &Key<M>, flag: &Flag, is_edit: bool) -> String {
    let syntax = match &key.value {
        ValueType::Texts(_)
        | ValueType::Labels(_)
        | ValueType::Matchers(_)
        | ValueType::RequestHeaders(_)
        | ValueType::ResponseHeaders(_)
        | ValueType::Secrets(_)
        | ValueType::Steps(_) => " (repeatable)",
        ValueType::Names(_)
        | ValueType::Regions(_)
        | ValueType::Words(..)
        | ValueType::Events(_) => " (comma-separated)",
        _ => "",
    };
    if is_edit && list_path(key).is_some() {
        return match syntax.strip_suffix(')') {
            Some(syntax) => format!("{}{syntax}; replaces the list)", flag.help),
            None => format!("{} (replaces the list)", flag.help),
        };
    }
    // An edit keeps the stored value of a flag that is omitted, so defaults do not apply.
    match key.documented_default().filter(|_| !is_edit) {
        Some(default) => format!("{}{syntax} [default: {default}]", flag.help),
        None => format!("{}{syntax}", flag.help),
    }
}

/// The headings of the flags that apply to only some check or channel types, by flag ID.
pub(super) fn type_headings<M: FromFlags>() -> HashMap<&'static str, String> {
    let kinds: Vec<_> = kinds::<M>().collect();
    let mut supporting: HashMap<_, Vec<_>> = HashMap::new();
    for kind in &kinds {
        for id in kind.ids() {
            supporting.entry(id).or_default().push(kind);
        }
    }
    supporting.retain(|_, types| types.len() < kinds.len());
    let headings = supporting.into_iter();
    headings
        .filter_map(|(id, types)| Some((id, heading(&types)?)))
        .collect()
}

fn heading<M>(types: &[&Kind<M>]) -> Option<String> {
    let (last, others) = types.split_last()?;
    if others.is_empty() {
        return Some(format!("Options for {}s", last.table.noun()));
    }
    let others: Vec<String> = others.iter().map(|kind| kind.flag()).collect();
    Some(format!(
        "Options for {} and {}",
        others.join(", "),
        last.flag()
    ))
}
