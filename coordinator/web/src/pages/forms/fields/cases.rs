//! Radio buttons that select which fields are shown. CSS hides the others, so no script is needed.

use super::{Choice, Field, FieldLayout, FormValues, Input, Layout};

/// The selected case, or the first one if the submitted value is unknown.
fn selected(selector: &FieldLayout, values: &FormValues) -> &'static str {
    let mut cases = selector.option_labels.iter();
    let found = cases.find(|(case, _)| *case == values.one(selector.path));
    found
        .or(selector.option_labels.first())
        .map_or("", |(case, _)| case)
}

/// Whether the field belongs to a case that is not selected.
pub(super) fn is_hidden(layout: &Layout, field_layout: &FieldLayout, values: &FormValues) -> bool {
    let selected = layout.selector().map(|(_, it)| selected(it, values));
    !field_layout.case.is_empty() && selected != Some(field_layout.case)
}

pub(super) fn selector(field_layout: &FieldLayout, values: &FormValues) -> Field {
    let choice = |(case, label): &(&str, &str)| Choice {
        value: (*case).to_owned(),
        name: (*label).to_owned(),
        chosen: *case == selected(field_layout, values),
    };
    Field {
        name: field_layout.path.to_owned(),
        id: field_layout.path.to_owned(),
        label: field_layout.label.to_owned(),
        hint: field_layout.hint.unwrap_or_default().to_owned(),
        placeholder: String::new(),
        error: String::new(),
        autofocus: false,
        derived_from: String::new(),
        script: "",
        wide: true,
        case: "",
        local_zone: false,
        input: Input::Radios(field_layout.option_labels.iter().map(choice).collect()),
    }
}
