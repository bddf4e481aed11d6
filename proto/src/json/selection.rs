//! The fields of a message that a list request selects, such as `name` and `state.status`.
//!
//! A selection is applied to encoded messages, so it supports every field of every message type.

use vigilmon_common::problem::Problems;
use vigilmon_common::text::excerpt;

use super::tables::{Field, Message};
use super::wire::{Wire, next_field, put_bytes};

/// The request field with the paths.
pub const FIELDS: &str = "fields";
/// The number of the field with the items, in every list response.
const ITEMS: u32 = 1;

/// A tree of selected fields. `None` selects all fields.
#[derive(Debug)]
pub struct Selection(Option<Vec<(&'static Field, Selection)>>);

impl Selection {
    pub const ALL: &'static Self = &Self(None);

    /// Parses comma-separated paths in a message type such as `Monitor`. An empty list selects all
    /// fields. Unknown paths select nothing, and are returned as problems.
    #[must_use]
    pub fn parse(message: &str, lists: &[impl AsRef<str>]) -> (Self, Problems) {
        let mut problems = Problems::none();
        if lists.is_empty() {
            return (Self(None), problems);
        }
        let message = Message::find(message).expect("callers pass the name of an API message");
        let mut selection = Self(Some(Vec::new()));
        for path in lists.iter().flat_map(|list| list.as_ref().split(',')) {
            match resolve(message, path.trim()) {
                Some(fields) => selection.add(&fields),
                None if problems.is_empty() => problems.add(
                    FIELDS,
                    format!("unknown field `{}`", excerpt(path)),
                    "use paths such as `name` or `state.status`",
                ),
                None => {}
            }
        }
        (selection, problems)
    }

    #[must_use]
    pub const fn is_all(&self) -> bool {
        self.0.is_none()
    }

    /// The selection within a field, given its protobuf name. `None` if the field is not selected.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Self> {
        self.find(|field| field.name == name)
    }

    /// Whether any part of a field is selected.
    #[must_use]
    pub fn includes(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Whether only fields with these names are selected.
    #[must_use]
    pub fn is_within(&self, names: &[&str]) -> bool {
        let mut fields = self.0.iter().flatten();
        !self.is_all() && fields.all(|(field, _)| names.contains(&field.name))
    }

    /// Removes the fields that are not selected from each item of an encoded list response.
    #[must_use]
    pub fn apply_to_items(&self, response: Vec<u8>) -> Vec<u8> {
        if self.is_all() {
            return response;
        }
        let mut out = Vec::with_capacity(response.len());
        copy(&response, &mut out, &|number| match number {
            ITEMS => Some(self),
            _ => Some(Self::ALL),
        });
        out
    }

    pub(super) fn by_number(&self, number: u32) -> Option<&Self> {
        self.find(|field| field.number == number)
    }

    fn find(&self, predicate: impl Fn(&Field) -> bool) -> Option<&Self> {
        let Some(fields) = &self.0 else {
            return Some(self);
        };
        let found = fields.iter().find(|(field, _)| predicate(field));
        found.map(|(_, selection)| selection)
    }

    fn add(&mut self, path: &[&'static Field]) {
        let [first, rest @ ..] = path else {
            self.0 = None;
            return;
        };
        let Some(fields) = &mut self.0 else { return };
        let known = fields.iter().position(|it| it.0.number == first.number);
        let position = known.unwrap_or_else(|| {
            fields.push((*first, Self(Some(Vec::new()))));
            fields.len() - 1
        });
        fields[position].1.add(rest);
    }
}

/// The fields along a path, which can use protobuf or JSON names.
fn resolve(message: Message, path: &str) -> Option<Vec<&'static Field>> {
    let mut parent = Some(message);
    let step = |name| {
        let field = parent?.field(name)?;
        parent = field.message();
        Some(field)
    };
    path.split('.').map(step).collect()
}

/// Appends the fields of an encoded message for which `select` returns a selection.
fn copy<'a>(mut rest: &[u8], out: &mut Vec<u8>, select: &dyn Fn(u32) -> Option<&'a Selection>) {
    let mut nested = Vec::new();
    loop {
        let start = rest;
        let Ok((number, value)) = next_field(&mut rest) else {
            return;
        };
        match (select(number), value) {
            (None, _) => {}
            (Some(selection), Wire::Bytes(message)) if !selection.is_all() => {
                nested.clear();
                nested.reserve(message.len());
                copy(message, &mut nested, &|number| selection.by_number(number));
                put_bytes(number, &nested, out);
            }
            (Some(_), _) => out.extend_from_slice(&start[..start.len() - rest.len()]),
        }
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::v1;

    fn monitor(id: &str, region: &str) -> v1::Monitor {
        let region = v1::RegionState {
            region: region.to_owned(),
            declined: true,
            ..Default::default()
        };
        v1::Monitor {
            id: id.to_owned(),
            name: "api".to_owned(),
            state: Some(v1::MonitorState {
                regions: vec![region; 2],
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    fn page(monitor: v1::Monitor) -> Vec<u8> {
        let page = v1::ListMonitorsResponse {
            monitors: vec![monitor; 2],
            next_page_token: "n:api".to_owned(),
            total_size: 3,
        };
        page.encode_to_vec()
    }

    fn selected(lists: &[&str]) -> Vec<u8> {
        let (selection, _) = Selection::parse("Monitor", lists);
        selection.apply_to_items(page(monitor("7", "eu")))
    }

    #[test]
    fn only_the_selected_fields_of_the_items_remain() {
        assert_eq!(selected(&[]), page(monitor("7", "eu")));
        let nested = ["name, state.regions.declined"];
        assert_eq!(selected(&nested), page(monitor("", "")));
        for overlapping in [
            ["state,name", "state.status"],
            ["state.status", "name,state"],
        ] {
            assert_eq!(selected(&overlapping), page(monitor("", "eu")));
        }
    }

    #[test]
    fn an_unknown_path_selects_nothing_and_is_reported() {
        for path in ["", "nmae", "name.first", "state.", "spec.labels.team"] {
            assert!(!Selection::parse("Monitor", &[path]).1.is_empty(), "{path}");
            assert_eq!(selected(&[path]), page(v1::Monitor::default()), "{path}");
        }
    }

    #[test]
    fn the_items_of_every_selectable_list_are_its_first_field() {
        let all = crate::json::Rpc::all().iter();
        for rpc in all.filter(|rpc| rpc.input.field(FIELDS).is_some()) {
            let items = rpc.output.fields().iter().find(|field| field.repeated);
            assert_eq!(items.map(|it| it.number), Some(ITEMS), "{}", rpc.name);
        }
    }
}
