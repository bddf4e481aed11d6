//! Detects the fields that the user did not change, so that they keep their stored values.
//!
//! A form cannot represent every value. Browsers remove line breaks from single-line inputs, normalize
//! them in text areas and submit checkboxes in display order, and reading a field trims it.

use vigilmon_proto::keys::{Field, Key, ValueType};

use super::form_values::normalize_line_endings;
use super::{Form, FormValues, Leaf, Widget};

impl<M: Default + 'static> Form<M> {
    /// Whether `sent` is what a browser submits for the unchanged form `filled`.
    pub(crate) fn is_untouched(&self, sent: &FormValues, filled: &FormValues) -> bool {
        let leaves = self.leaves();
        leaves
            .iter()
            .all(|leaf| self.is_field_untouched(leaf, sent, filled))
    }

    pub(super) fn is_field_untouched(
        &self,
        leaf: &Leaf<M>,
        sent: &FormValues,
        filled: &FormValues,
    ) -> bool {
        let widget = Widget::of(leaf.key, self.layout.field(&leaf.path));
        let submitted = |values: &FormValues| {
            let texts = values.texts(&leaf.path, widget, leaf.key).into_iter();
            let texts = texts.map(|text| normalize_line_endings(&text).replace('\0', "\u{fffd}"));
            let mut texts: Vec<String> = texts.collect();
            match widget {
                Widget::Line => texts.iter_mut().for_each(|text| text.retain(|c| c != '\n')),
                Widget::MultiSelect => texts.sort(),
                Widget::Select => texts.retain(|text| text != (leaf.key.default)(&M::default())),
                Widget::Steps => texts.iter_mut().for_each(sort_channels),
                Widget::TextArea | Widget::Lines | Widget::Checkbox => {}
            }
            texts
        };
        submitted(sent) == submitted(filled)
    }
}

/// Sorts the channels of an escalation step, `DELAY=CHANNEL,CHANNEL`.
fn sort_channels(step: &mut String) {
    if let Some((after, to)) = step.split_once('=') {
        let mut to: Vec<&str> = to.split(',').collect();
        to.sort_unstable();
        *step = format!("{after}={}", to.join(","));
    }
}

/// Copies the stored value of a key. Returns `false` if there is none, or if the text of the field
/// represents it exactly.
pub(super) fn copy_stored<M: 'static>(key: &Key<M>, stored: &M, message: &mut M) -> bool {
    fn copy<M, T: Clone>(field: &Field<M, T>, stored: &M, message: &mut M) -> bool {
        let value = (field.get)(stored).cloned();
        value.map(|value| (field.set)(message, value)).is_some()
    }
    match &key.value {
        ValueType::Text(field) | ValueType::Body(field) => copy(field, stored, message),
        ValueType::Texts(field)
        | ValueType::Names(field)
        | ValueType::Regions(field)
        | ValueType::Events(field) => copy(field, stored, message),
        ValueType::Words(_, field) => copy(field, stored, message),
        ValueType::Labels(field) => copy(field, stored, message),
        ValueType::Matchers(fields) => {
            copy(&fields.labels, stored, message) && copy(&fields.others, stored, message)
        }
        ValueType::HttpSteps(field) => copy(field, stored, message),
        ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => {
            copy(field, stored, message)
        }
        _ => false,
    }
}
