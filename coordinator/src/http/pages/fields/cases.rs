//! Radio buttons that select which fields are shown. CSS hides the others, so no script is needed.

use super::{Choice, Field, Given, Input, Layout, Look};

/// The selected case, or the first one if the submitted value is unknown.
fn selected(selector: &Look, values: &Given) -> &'static str {
    let mut cases = selector.called.iter();
    let found = cases.find(|(case, _)| *case == values.one(selector.path));
    found
        .or(selector.called.first())
        .map_or("", |(case, _)| case)
}

/// Whether the field belongs to a case that is not selected.
pub(super) fn is_hidden(layout: &Layout, look: &Look, values: &Given) -> bool {
    let selected = layout.selector().map(|(_, it)| selected(it, values));
    !look.case.is_empty() && selected != Some(look.case)
}

pub(super) fn selector(look: &Look, values: &Given) -> Field {
    let choice = |(case, label): &(&str, &str)| Choice {
        value: (*case).to_owned(),
        name: (*label).to_owned(),
        chosen: *case == selected(look, values),
    };
    Field {
        name: look.path.to_owned(),
        id: look.path.to_owned(),
        label: look.label.to_owned(),
        hint: look.hint.unwrap_or_default().to_owned(),
        like: String::new(),
        wrong: String::new(),
        begins: false,
        made_of: String::new(),
        wide: true,
        case: "",
        local_zone: false,
        input: Input::Cases(look.called.iter().map(choice).collect()),
    }
}
