//! The form that adds an override to a rotation.

use jiff::civil::DateTime;
use vigilmon_api::api::Resources;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::rotation::Rotation;

use crate::pages::alerts::channels::choice_label;
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::forms::fields::{FormValues, format_problem};

/// The fields, which have the names that the API uses in its problems.
const FIELDS: [&str; 3] = ["to", "at", "until"];

pub(super) struct OverrideForm {
    pub(super) choices: Vec<Choice>,
    pub(super) to_errors: Vec<CodeSpans>,
    pub(super) times: [TimeField; 2],
    pub(super) other_errors: Vec<CodeSpans>,
    pub(super) has_errors: bool,
}

pub(super) struct Choice {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) is_chosen: bool,
}

pub(super) struct TimeField {
    pub(super) name: &'static str,
    pub(super) label: &'static str,
    pub(super) hint: &'static str,
    pub(super) value: String,
    pub(super) errors: Vec<CodeSpans>,
}

impl OverrideForm {
    pub(super) fn new(
        directory: &Resources,
        rotation: &Rotation,
        values: &FormValues,
        problems: &Problems,
    ) -> Self {
        let errors = |field: Option<&str>| -> Vec<CodeSpans> {
            let own = problems.as_slice().iter();
            let own = own.filter(|one| field_of(one) == field);
            let text = |one: &Problem| match field {
                Some("to") if values.lines("to").is_empty() => {
                    "Select at least one channel.".to_owned()
                }
                Some("until") if is_reversed(values) => "Until must be later than From.".to_owned(),
                _ => format_problem(one),
            };
            own.map(|one| CodeSpans::new(text(one))).collect()
        };
        let time = |name: &'static str, label, hint| TimeField {
            name,
            label,
            hint,
            value: values.one(name).to_owned(),
            errors: errors(Some(name)),
        };
        let channels = directory.channels().values();
        let mut channels: Vec<&Channel> = channels.filter(|it| !it.kind.is_rotation()).collect();
        // Members usually cover for each other, so they come first.
        channels.sort_by_cached_key(|channel| {
            let mut members = rotation.members.iter().flatten();
            (!members.any(|id| *id == channel.id), channel.name.clone())
        });
        let chosen = values.lines("to");
        let choices = channels.into_iter().map(|channel| Choice {
            id: channel.id.to_string(),
            name: choice_label(channel.name.as_str(), directory.is_report_only(channel.id)),
            is_chosen: chosen.contains(&channel.id.to_string()),
        });
        Self {
            choices: choices.collect(),
            to_errors: errors(Some("to")),
            times: [
                time("at", "From", "Leave empty to start now."),
                time("until", "Until", "The schedule resumes at this time."),
            ],
            other_errors: errors(None),
            has_errors: !problems.is_empty(),
        }
    }
}

/// Whether both times are valid and the end is not after the start.
fn is_reversed(values: &FormValues) -> bool {
    let time = |name: &str| values.one(name).parse::<DateTime>().ok();
    matches!((time("at"), time("until")), (Some(from), Some(until)) if until <= from)
}

fn field_of(problem: &Problem) -> Option<&'static str> {
    let name = match problem.field.split(['.', '[']).next()? {
        // The form specifies the duration by its end.
        "duration" => "until",
        name => name,
    };
    FIELDS.into_iter().find(|field| *field == name)
}
