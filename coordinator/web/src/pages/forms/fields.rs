//! Generates form fields from the key tables, and converts between form values and API messages.
//!
//! A [`Layout`] sets the appearance and order of the common keys. Other keys appear under
//! *Advanced* automatically. A form describes the whole object: an empty field means the default,
//! never "unchanged".

use std::collections::BTreeSet;

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_api::api::Resources;
use vigilmon_common::heartbeat::SuggestedSchedule;
use vigilmon_common::notify::service::Service;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::project::Project;
use vigilmon_common::report::{REMOVAL_REMEDY, accepts_reports};
use vigilmon_common::rotation::TYPE as ROTATION;
use vigilmon_common::status_page::{EntryParts, LOGO_MAX};
use vigilmon_common::{dependency, duration, scalar};
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{self, Key, Table, ValueType};

use crate::pages::alerts::channels::choice_label;
use crate::pages::components::code_spans::{CodeSpans, as_sentence};

mod cases;
mod form_values;
mod http_steps;
mod layout;
mod password;
mod secrets;
mod untouched;

pub(crate) use form_values::FormValues;
use http_steps::field_texts;
pub(crate) use layout::{
    ANNOTATIONS, DEPENDENCIES, FieldLayout, Group, LABELS, Layout, NOTIFY, Values, field_layout,
};
use password::PasswordInput;
use secrets::{has_leftover_mask, trim_mask, without_secret};

/// The group for keys that a layout does not list.
pub(crate) const ADVANCED_GROUP: &str = "Advanced";
const HIDDEN_BODY_HINT: &str =
    "The stored value is hidden. To change it, enter all of it, including its secrets.";
/// The number of empty rows for new escalation steps.
const SPARE_STEPS: usize = 2;
/// The maximum number of names suggested below a list.
const SUGGESTED_NAMES_MAX: usize = 200;
/// The maximum number of labels listed below a field that selects by label.
const LISTED_LABELS_MAX: usize = 10;
/// The suggested intervals of a monitor.
const CHECK_INTERVALS: &[&str] = &["10s", "30s", "1m", "5m", "15m", "1h"];

/// The form for one key table and, if the table has several types, for one of them.
pub(crate) struct Form<M: 'static> {
    pub(crate) table: &'static Table<M>,
    /// Empty if the table has no types.
    pub(crate) kind: &'static str,
    pub(crate) layout: &'static Layout,
}

/// A key and its path, as used in validation errors.
struct Leaf<M: 'static> {
    path: String,
    key: &'static Key<M>,
}

#[derive(Default)]
pub(crate) struct FormOptions {
    notify_hint: &'static str,
    labels_hint: String,
    /// Pairs of ID and name.
    channels: Vec<(String, String)>,
    /// The IDs of the channels that are limited to reports, which are not offered as a fallback or member.
    report_only: Vec<String>,
    /// The IDs of the channels that are rotations.
    rotations: BTreeSet<String>,
    regions: Vec<(String, String)>,
    /// Names of monitors and heartbeats, for forms that offer them.
    watched: Vec<String>,
    /// The number of further names that are not in `watched`.
    omitted_watched: usize,
    /// Whether the form creates an object.
    is_new: bool,
}

/// A concurrently edited field that saving would overwrite.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct OverwrittenField {
    pub(crate) field: String,
    pub(crate) from: String,
    pub(crate) to: String,
}

#[derive(Template)]
#[template(path = "pages/forms/fields.html")]
pub(crate) struct Fields {
    groups: Vec<FieldGroup>,
    /// Errors that belong to no field.
    pub(crate) others: Vec<String>,
    /// Whether the form cannot be saved until an SMTP server is configured.
    pub(crate) lacks_smtp: bool,
    /// Whether the form is for a channel that is limited to reports.
    pub(crate) is_report_only: bool,
}

struct FieldGroup {
    title: &'static str,
    open: bool,
    fields: Vec<Field>,
}

impl FieldGroup {
    /// The labels of the fields, which a closed group shows.
    fn contents(&self) -> String {
        let labels: Vec<&str> = self.fields.iter().map(|it| it.label.as_str()).collect();
        match labels == [self.title] {
            true => String::new(),
            false => labels.join(" · "),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/forms/field.html")]
struct Field {
    /// The `name` attribute, which is the key's path.
    name: String,
    id: String,
    label: String,
    hint: String,
    placeholder: String,
    error: String,
    autofocus: bool,
    /// The ID of the field from which a script derives this field's value.
    derived_from: String,
    /// The name of the enhancement that a script applies, if any.
    script: &'static str,
    /// Whether the field spans the full width.
    wide: bool,
    /// The case for which it is shown, if any.
    case: &'static str,
    /// Whether a script fills in the time zone of the browser.
    local_zone: bool,
    input: Input,
}

/// Both are rendered by templates, which escape user input.
impl HtmlSafe for Fields {}
impl HtmlSafe for Field {}

enum Input {
    /// A single-line input with suggestions.
    Line(String, Vec<String>),
    /// A text area whose line breaks are part of the value.
    TextArea(String),
    /// A text area that does not wrap, because errors refer to its lines.
    Code(String),
    /// A list with one entry per line, and separately its multiline entries.
    Lines(String, Vec<String>),
    /// A list with one entry per line, and suggested names.
    Names(String, SuggestedNames),
    /// An image as a `data:` URL, for which a script shows a file picker.
    Image(String),
    /// A text input to which a script adds a color picker.
    Color(String),
    DateTime(String),
    Password(PasswordInput),
    Select(Vec<Choice>),
    MultiSelect(Vec<Choice>),
    Radios(Vec<Choice>),
    Checkbox(bool),
    /// The delay and channels of each escalation step.
    Steps(Vec<(String, Vec<Choice>)>),
}

/// Names that can be added to a list.
struct SuggestedNames {
    /// Each name and whether it is already listed. A script suggests a listed name once it is
    /// removed.
    names: Vec<(String, bool)>,
    /// The number of omitted names.
    more: usize,
}

impl SuggestedNames {
    /// The number of names that are not on the list.
    fn others(&self) -> usize {
        self.names
            .iter()
            .filter(|(_, is_listed)| !is_listed)
            .count()
    }
}

struct Choice {
    value: String,
    name: String,
    chosen: bool,
}

impl Fields {
    /// Shows the project's default and minimum at the field for the check interval, if there is one.
    pub(crate) fn show_minimum_interval(&mut self, layout: &Layout, project: &Project) {
        let Some(minimum) = project.limits().min_every else {
            return;
        };
        for field in self.groups.iter_mut().flat_map(|group| &mut group.fields) {
            let field_layout = layout.field(&field.name);
            if field_layout.is_some_and(|field| field.values == Values::CheckInterval) {
                field.placeholder = duration::format(project.default_interval());
                field.error = field.error.replace('`', "");
                if let Input::Line(_, presets) = &mut field.input {
                    presets.retain(|it| duration::parse(it).is_ok_and(|it| it >= minimum));
                }
                field.hint += &format!(
                    " The minimum in this project is {}.",
                    duration::format(minimum)
                );
            }
        }
    }

    /// Notes at the recipients of an email channel that an untrusted project can email only members.
    pub(crate) fn show_recipient_restriction(&mut self, project: &Project) {
        for field in self.groups.iter_mut().flat_map(|group| &mut group.fields) {
            if !project.trusted && field.name == "email.to" {
                field.hint += " Only members of this project can receive email.";
            }
        }
    }

    /// Removes the field of a key that this form cannot set.
    pub(crate) fn remove(&mut self, name: &str) {
        for group in &mut self.groups {
            group.fields.retain(|field| field.name != name);
        }
    }

    /// Makes a script fill in the browser's time zone if this field is empty.
    pub(crate) fn default_to_local_zone(&mut self, name: &str) {
        for field in self.groups.iter_mut().flat_map(|group| &mut group.fields) {
            field.local_zone |= field.name == name;
        }
    }

    pub(crate) fn is_for_rotation(&self) -> bool {
        let mut fields = self.groups.iter().flat_map(|group| &group.fields);
        fields.any(|field| field.name.starts_with(ROTATION))
    }

    pub(crate) fn has_invalid_field(&self) -> bool {
        let mut fields = self.groups.iter().flat_map(|group| &group.fields);
        fields.any(|field| !field.error.is_empty())
    }

    pub(crate) fn focus_first(&mut self) {
        let mut fields = self.groups.iter_mut().flat_map(|group| &mut group.fields);
        if let Some(first) = fields.next() {
            first.autofocus = true;
        }
    }
}

/// Describes which channels are notified in addition to those selected under [`NOTIFY`].
fn notify_hint(directory: &Resources) -> &'static str {
    if directory.routes().values().all(|it| it.is_to_nobody()) {
        "Only the selected channels are notified. Select none to notify all, except those that are limited to reports or off duty."
    } else {
        "If a route matches, its channels are also notified."
    }
}

/// Lists the labels in use, or explains how to add one.
fn labels_hint(directory: &Resources) -> String {
    match directory.suggested_labels() {
        [] => "No monitor has a label yet. Select monitors on the overview, and then “Label”."
            .to_owned(),
        labels if labels.len() > LISTED_LABELS_MAX => {
            format!("In use: {}, …", labels[..LISTED_LABELS_MAX].join(", "))
        }
        labels => format!("In use: {}", labels.join(", ")),
    }
}

impl FormOptions {
    pub(crate) fn of(directory: &Resources) -> Self {
        let channels = directory.channel_names().into_iter();
        let regions = directory.usable_region_ids().into_iter();
        let ids = directory.channels().keys();
        let report_only = ids.filter(|id| directory.is_report_only(**id));
        let rotations = directory
            .channels()
            .values()
            .filter(|it| it.kind.is_rotation());
        Self {
            rotations: rotations.map(|it| it.id.to_string()).collect(),
            report_only: report_only.map(ToString::to_string).collect(),
            channels: channels
                .map(|(name, id)| (id.to_string(), name.to_string()))
                .collect(),
            regions: regions
                .map(|region| (region.to_string(), directory.display_name(&region)))
                .collect(),
            notify_hint: notify_hint(directory),
            labels_hint: labels_hint(directory),
            ..Self::default()
        }
    }

    /// Adds the names that the form shows: enough suggestions, and those that are already entered. The
    /// dependents of the `edited` monitor or heartbeat are left out, because they would create a cycle.
    pub(crate) fn with_watched(
        mut self,
        directory: &Resources,
        values: &FormValues,
        edited: Option<&str>,
    ) -> Self {
        let edited = edited.and_then(|id| directory.find_watched(id));
        let dependents = edited.map(|(id, _)| directory.dependencies().dependents(id));
        let dependents = BTreeSet::from_iter(directory.names_of(&dependents.unwrap_or_default()));
        let entered = values.all_lines().map(|line| EntryParts::of(line).name);
        let entered = entered.filter_map(|name| Some(directory.find_watched(name)?.1.to_string()));
        let mut entered: BTreeSet<String> = entered.filter(|it| !dependents.contains(it)).collect();
        let first = watched_names(directory).filter(|name| !dependents.contains(name));
        self.watched = first.take(SUGGESTED_NAMES_MAX + entered.len()).collect();
        for name in &self.watched {
            entered.remove(name);
        }
        self.watched.extend(entered);
        let total = directory.monitor_count() + directory.heartbeat_count();
        self.omitted_watched = total.saturating_sub(dependents.len() + self.watched.len());
        self
    }

    /// Adds the most frequent label keys of incoming alerts to the labels in use.
    pub(crate) fn with_alert_keys(mut self, keys: &[String]) -> Self {
        if !keys.is_empty() {
            let keys = keys[..keys.len().min(LISTED_LABELS_MAX)].join(", ");
            let hint = self.labels_hint.trim_end_matches('.');
            self.labels_hint = format!("{hint}. Incoming alerts have: {keys}");
        }
        self
    }

    pub(crate) const fn for_new_object(mut self) -> Self {
        self.is_new = true;
        self
    }

    /// Removes the edited channel, which cannot be its own fallback.
    pub(crate) fn without_channel(mut self, id: &str) -> Self {
        self.channels.retain(|(channel, _)| channel != id);
        self
    }

    /// The ID and name of each channel that is not a rotation.
    fn ordinary_channels(&self) -> impl Iterator<Item = &(String, String)> {
        self.channels
            .iter()
            .filter(|(id, _)| !self.rotations.contains(id))
    }

    /// The ID and label of a channel, given its ID and name.
    fn channel_choice(&self, (id, name): &(String, String)) -> (String, String) {
        (
            id.clone(),
            choice_label(name, self.report_only.contains(id)),
        )
    }

    /// Replaces the channel IDs in `text` with names.
    fn with_channel_names(&self, text: &str) -> String {
        let channels = self.channels.iter();
        channels.fold(text.to_owned(), |text, (id, name)| text.replace(id, name))
    }
}

/// The names of all monitors, then of all heartbeats.
pub(crate) fn watched_names(directory: &Resources) -> impl Iterator<Item = String> {
    let monitors = directory.monitors().map(|one| one.spec.name.to_string());
    let heartbeats = directory.heartbeats().map(|one| one.spec.name.to_string());
    monitors.chain(heartbeats)
}

impl<M: Default + 'static> Form<M> {
    fn leaves(&self) -> Vec<Leaf<M>> {
        fn collect_leaves<M>(
            table: &'static Table<M>,
            kind: &str,
            prefix: &str,
            leaves: &mut Vec<Leaf<M>>,
        ) {
            for key in table.keys.iter().filter(|key| key.presentation.in_forms) {
                match &key.value {
                    _ if kind == ROTATION && ["fallback", "report"].contains(&key.name) => {}
                    ValueType::Map(_)
                        if key.name == "report"
                            && Service::named(kind).is_some_and(|it| !accepts_reports(it)) => {}
                    ValueType::Map(inner) if table.api_path(key.name).is_some() => {
                        collect_leaves(inner, kind, &format!("{prefix}{}.", key.name), leaves);
                    }
                    // This nesting exists only in files, so error paths omit it.
                    ValueType::Map(inner) => collect_leaves(inner, kind, prefix, leaves),
                    ValueType::Kind(inner, _) if key.name == kind => {
                        collect_leaves(inner, kind, &format!("{kind}."), leaves);
                    }
                    ValueType::Kind(..) => {}
                    _ => leaves.push(Leaf {
                        path: format!("{prefix}{}", key.name),
                        key,
                    }),
                }
            }
        }
        let mut leaves = Vec::new();
        collect_leaves(self.table, self.kind, "", &mut leaves);
        leaves
    }

    /// The form values for `message`. Fields with their default value stay empty.
    pub(crate) fn filled(&self, name: &str, message: &M, lists: &FormOptions) -> FormValues {
        let mut values = FormValues::default();
        values.set("name", name);
        for leaf in self.leaves() {
            let widget = Widget::of(leaf.key, self.layout.field(&leaf.path));
            let texts = non_default_texts(leaf.key, message);
            let texts = match widget {
                Widget::Steps => texts
                    .iter()
                    .map(|text| lists.with_channel_names(text))
                    .collect(),
                _ => texts,
            };
            values.fill(&leaf.path, widget, texts);
        }
        values
    }

    /// Parses the form into a message. Invalid values are added to `problems` and omitted.
    ///
    /// Browsers normalize line endings, so a value that differs from `stored` only in those keeps
    /// the stored text.
    pub(crate) fn read(
        &self,
        values: &FormValues,
        stored: Option<&M>,
        problems: &mut Problems,
    ) -> M {
        let mut message = M::default();
        for key in self.table.keys {
            if let ValueType::Kind(_, case) = &key.value
                && key.name == self.kind
            {
                (case.choose)(&mut message);
            }
        }
        let filled =
            stored.map(|stored| (stored, self.filled("", stored, &FormOptions::default())));
        for leaf in self.leaves() {
            // An untouched field keeps its stored value. An empty one leaves its key unset.
            if let Some((stored, filled)) = &filled
                && !non_default_texts::<M>(leaf.key, stored).is_empty()
                && self.is_field_untouched(&leaf, values, filled)
                && untouched::copy_stored(leaf.key, stored, &mut message)
            {
                continue;
            }
            if let ValueType::HttpSteps(field) = &leaf.key.value {
                // Without steps, validation would also report that the stored secrets have moved.
                let steps = http_steps::read(values.one(&leaf.path), &leaf.path, problems)
                    .or_else(|| (field.get)(stored?).cloned());
                (field.set)(&mut message, steps.unwrap_or_default());
                continue;
            }
            let field_layout = self.layout.field(&leaf.path);
            let widget = Widget::of(leaf.key, field_layout);
            let mut texts = values.texts(&leaf.path, widget, leaf.key);
            let kept = stored.map(|stored| leaf.key.texts(stored));
            // A password input never shows the placeholder.
            let shows_mask = stored.is_some()
                && field_layout.is_none_or(|field| field.values != Values::Password);
            for text in &mut texts {
                trim_mask(leaf.key, text);
                if field_layout.is_some_and(|field| field.in_seconds) {
                    *text = with_unit(text);
                }
                let mut kept = kept.iter().flatten();
                let is_in_hidden_value = text.contains(MASK) && kept.clone().any(|it| it == MASK);
                if let Some(kept) =
                    kept.find(|kept| form_values::normalize_line_endings(kept) == *text)
                {
                    text.clone_from(kept);
                } else if shows_mask && (is_in_hidden_value || has_leftover_mask(leaf.key, text)) {
                    let remedy = format!(
                        "enter the whole value without the {MASK}, including its secrets, or use the CLI to store this character"
                    );
                    problems.add(&leaf.path, "the new value contains the placeholder", remedy);
                }
            }
            for error in leaf.key.read(&texts, &mut message) {
                let remedy = match widget {
                    Widget::Steps => "enter a delay such as 15m and the channels to notify",
                    _ => error.remedy.as_str(),
                };
                problems.add(&leaf.path, error.message, remedy);
            }
        }
        message
    }

    /// Builds the fields for display, each with its errors.
    pub(crate) fn fields(
        &self,
        values: &FormValues,
        lists: &FormOptions,
        problems: &Problems,
    ) -> Fields {
        let mut leaves = self.leaves();
        let mut groups: Vec<(&'static str, Vec<Leaf<M>>)> = Vec::new();
        for group in self.layout.groups {
            let mut own = Vec::new();
            for field_layout in group.fields {
                if let Some(at) = leaves
                    .iter()
                    .position(|leaf| leaf.path == field_layout.path)
                {
                    own.push(leaves.remove(at));
                }
            }
            groups.push((group.title, own));
        }
        let (needed, others): (Vec<_>, Vec<_>) =
            leaves.into_iter().partition(|leaf| leaf.key.required);
        if let Some((_, first)) = groups.first_mut() {
            first.extend(needed);
        }
        match groups
            .iter_mut()
            .find(|(title, _)| *title == ADVANCED_GROUP)
        {
            Some((_, more)) => more.extend(others),
            None => groups.push((ADVANCED_GROUP, others)),
        }
        groups.retain(|(_, leaves)| !leaves.is_empty());

        let paths: Vec<&String> = groups
            .iter()
            .flat_map(|(_, leaves)| leaves.iter().map(|leaf| &leaf.path))
            .collect();
        let has_no_field = |one: &&Problem| !paths.iter().any(|path| is_about(one, path));
        let general_errors = problems.as_slice().iter().filter(has_no_field);
        let general_errors = general_errors.map(format_problem_with_field).collect();
        let first_invalid = paths
            .iter()
            .find(|path| problems.as_slice().iter().any(|one| is_about(one, path)));
        let first = paths.first().filter(|_| values.is_blank());
        let focused_path = first_invalid
            .or(first)
            .map_or_default(|path| (*path).clone());
        let shown = groups.iter().map(|(title, leaves)| {
            let field = |leaf: &Leaf<M>| Field {
                autofocus: leaf.path == focused_path,
                ..self.field(leaf, values, lists, problems)
            };
            let fields: Vec<Field> = leaves.iter().map(field).collect();
            FieldGroup {
                title,
                open: fields.iter().any(|one| !one.error.is_empty())
                    || leaves.iter().any(|leaf| self.is_set(leaf, values, lists)),
                fields,
            }
        });
        let mut groups: Vec<FieldGroup> = shown.collect();
        if let (Some((at, field_layout)), Some(first)) =
            (self.layout.selector(), groups.first_mut())
        {
            first.fields.insert(
                at.min(first.fields.len()),
                cases::selector(field_layout, values),
            );
        }
        Fields {
            groups,
            others: general_errors,
            lacks_smtp: false,
            is_report_only: false,
        }
    }

    /// Whether a field differs from its default.
    fn is_set(&self, leaf: &Leaf<M>, values: &FormValues, lists: &FormOptions) -> bool {
        let widget = Widget::of(leaf.key, self.layout.field(&leaf.path));
        let texts = values.texts(&leaf.path, widget, leaf.key);
        let all_regions =
            matches!(leaf.key.value, ValueType::Regions(_)) && texts.len() == lists.regions.len();
        let default = (leaf.key.default)(&M::default());
        !texts.is_empty() && texts != [default] && !all_regions
    }

    fn field(
        &self,
        leaf: &Leaf<M>,
        values: &FormValues,
        lists: &FormOptions,
        problems: &Problems,
    ) -> Field {
        let field_layout = self.layout.field(&leaf.path);
        let own = problems.as_slice().iter();
        let own = own.filter(|one| is_about(one, &leaf.path));
        let error = match &leaf.key.value {
            ValueType::HttpSteps(_) => {
                let own: Vec<&Problem> = own.collect();
                http_steps::errors(values.one(&leaf.path), &leaf.path, &own)
            }
            _ => own.map(format_problem).collect::<Vec<_>>().join("\n"),
        };
        let input = self.input(leaf, values, lists);
        let is_body = matches!(
            leaf.key.value,
            ValueType::Body(_) | ValueType::SecretBody(_)
        );
        let hint = field_layout
            .and_then(|field| field.new_hint.filter(|_| lists.is_new).or(field.hint))
            .unwrap_or(if leaf.path == NOTIFY.path {
                lists.notify_hint
            } else {
                leaf.key.help
            });
        Field {
            id: leaf.path.replace('.', "-"),
            label: field_layout
                .map_or_else(|| title(leaf.key.name), |field| field.label.to_owned()),
            hint: match field_layout.map(|field| field.values) {
                Some(Values::LabelSelector) => format!("{hint} {}", lists.labels_hint),
                _ if is_body && values.one(&leaf.path) == MASK => HIDDEN_BODY_HINT.to_owned(),
                _ => hint.to_owned(),
            },
            placeholder: layout::placeholder(field_layout, leaf.key.documented_default()),
            error,
            autofocus: false,
            derived_from: field_layout
                .map_or("", |field| field.derived_from)
                .replace('.', "-"),
            script: field_layout.map_or("", |field| field.script),
            wide: match &input {
                Input::Line(..) => {
                    !field_layout.is_some_and(|field| field.short) && !is_short(leaf.key)
                }
                Input::Select(_) | Input::Color(_) | Input::DateTime(_) => false,
                _ => true,
            },
            case: field_layout.map_or("", |field| field.case),
            // In a visible field that was stored or submitted, an empty value means UTC.
            local_zone: field_layout.is_some_and(|field_layout| {
                let is_unsaved = lists.is_new && field_layout.case.is_empty();
                field_layout.values == Values::TimeZones
                    && (cases::is_hidden(self.layout, field_layout, values)
                        || (is_unsaved && problems.is_empty()))
            }),
            input,
            name: leaf.path.clone(),
        }
    }

    fn input(&self, leaf: &Leaf<M>, values: &FormValues, lists: &FormOptions) -> Input {
        let field_layout = self.layout.field(&leaf.path);
        let path = &leaf.path;
        let line = || values.one(path).to_owned();
        let value_source = field_layout.map_or(Values::FromKey, |field| field.values);
        match Widget::of(leaf.key, field_layout) {
            Widget::Line if matches!(leaf.key.value, ValueType::Image(_)) => Input::Image(line()),
            Widget::Line if value_source == Values::Color => Input::Color(line()),
            Widget::Line if value_source == Values::DateTime => Input::DateTime(line()),
            Widget::Line if value_source == Values::Password => {
                Input::Password(PasswordInput::of(values, path))
            }
            // Browsers remove the line breaks between URLs from a single-line input.
            Widget::Line if value_source == Values::Urls && lists.is_new => {
                Input::Lines(line(), Vec::new())
            }
            Widget::Line => Input::Line(line(), suggestions(value_source)),
            Widget::TextArea if matches!(leaf.key.value, ValueType::HttpSteps(_)) => {
                Input::Code(line())
            }
            Widget::TextArea => Input::TextArea(line()),
            Widget::Lines if value_source == Values::Watched => {
                let mut offered = offered_names(&values.lines(path), &lists.watched);
                offered.more += lists.omitted_watched;
                if path == dependency::FIELD {
                    offered.names.retain(|(name, _)| name != values.one("name"));
                }
                Input::Names(line(), offered)
            }
            Widget::Lines if value_source == Values::Members => {
                let listed: Vec<String> = line()
                    .split(['+', '\n'])
                    .map(|name| name.trim().to_owned())
                    .collect();
                let members = lists
                    .ordinary_channels()
                    .filter(|(id, _)| !lists.report_only.contains(id));
                let names = members.map(|(_, name)| name.clone());
                Input::Names(line(), offered_names(&listed, &names.collect::<Vec<_>>()))
            }
            Widget::Lines => Input::Lines(
                line(),
                values.all(&form_values::multiline_field(path)).to_vec(),
            ),
            Widget::Checkbox if value_source == Values::Choices => Input::Radios(choices(
                offered(leaf.key, field_layout, lists),
                &values.texts(path, Widget::Checkbox, leaf.key),
            )),
            Widget::Checkbox => Input::Checkbox(scalar::parse_bool(&line()) == Ok(true)),
            Widget::Steps => {
                let names = lists.channels.iter();
                let names =
                    names.map(|channel| (channel.1.clone(), lists.channel_choice(channel).1));
                let mut steps = values.steps(path);
                steps.resize(steps.len() + SPARE_STEPS, Default::default());
                let rows = steps
                    .into_iter()
                    .map(|(after, to)| (after.to_owned(), choices(names.clone().collect(), to)));
                Input::Steps(rows.collect())
            }
            Widget::Select => {
                let chosen = match values.one(path) {
                    "" => (leaf.key.default)(&M::default()),
                    chosen => chosen,
                };
                let mut all = offered(leaf.key, field_layout, lists);
                if value_source == Values::Channels {
                    all.retain(|(id, _)| id == chosen || !lists.report_only.contains(id));
                    all.insert(0, (String::new(), "none".to_owned()));
                }
                Input::Select(choices(all, &[chosen.to_owned()]))
            }
            Widget::MultiSelect => Input::MultiSelect(choices(
                offered(leaf.key, field_layout, lists),
                values.all(path),
            )),
        }
    }

    /// The differences between the stored and the submitted message, labeled as in the form.
    pub(crate) fn changes(
        &self,
        (stored_name, stored): (&str, &M),
        (name, submitted): (&str, &M),
        lists: &FormOptions,
    ) -> Vec<OverwrittenField> {
        let mut changes = Vec::new();
        let mut note = |field: String, from: String, to: String| {
            if from != to {
                let or_none = |text: String| match text.as_str() {
                    "" => "–".to_owned(),
                    _ => text,
                };
                let (from, to) = (or_none(from), or_none(to));
                changes.push(OverwrittenField { field, from, to });
            }
        };
        let label = self
            .layout
            .field("name")
            .map_or("Name", |field| field.label);
        note(label.to_owned(), stored_name.to_owned(), name.to_owned());
        for leaf in self.leaves() {
            let field_layout = self.layout.field(&leaf.path);
            let label =
                field_layout.map_or_else(|| title(leaf.key.name), |field| field.label.to_owned());
            let display_value = |message: &M| {
                let mut texts = field_texts(leaf.key, message);
                if texts.is_empty() && field_layout.is_none_or(|field| field.case.is_empty()) {
                    texts.push((leaf.key.default)(message).to_owned());
                }
                let texts = texts.into_iter();
                let texts: Vec<_> = texts.map(|text| without_secret(leaf.key, text)).collect();
                match &leaf.key.value {
                    ValueType::Steps(_) | ValueType::Names(_) | ValueType::Text(_) => {
                        lists.with_channel_names(&texts.join(", "))
                    }
                    ValueType::Boolean(_) if texts == ["true"] => "yes".to_owned(),
                    ValueType::Boolean(_) => "no".to_owned(),
                    _ => texts.join(", "),
                }
            };
            let (from, to) = (display_value(stored), display_value(submitted));
            if from == to {
                continue;
            }
            let or_label = |text: String, name: &str| match text.as_str() {
                "" => text,
                _ => name.to_owned(),
            };
            match &leaf.key.value {
                // The text of an image or certificate is not readable.
                ValueType::Image(_) => note(
                    label,
                    or_label(from, "current image"),
                    or_label(to, "new image"),
                ),
                ValueType::Certificates(_) => {
                    note(
                        label,
                        or_label(from, "current certificate"),
                        or_label(to, "new certificate"),
                    );
                }
                _ => note(label, from, to),
            }
        }
        changes
    }
}

/// How a form represents the values of a key.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Widget {
    Line,
    TextArea,
    Lines,
    Select,
    MultiSelect,
    Checkbox,
    Steps,
}

impl Widget {
    fn of<M>(key: &Key<M>, field_layout: Option<&FieldLayout>) -> Self {
        let of_channels = field_layout.is_some_and(|field| field.values == Values::Channels);
        match &key.value {
            ValueType::Text(_) if of_channels => Self::Select,
            ValueType::Text(_)
                if field_layout.is_some_and(|field| field.values == Values::Choices) =>
            {
                Self::Select
            }
            ValueType::Text(_)
                if field_layout.is_some_and(|field| field.values == Values::Multiline) =>
            {
                Self::TextArea
            }
            ValueType::Names(_) if of_channels => Self::MultiSelect,
            ValueType::Name
            | ValueType::Text(_)
            | ValueType::Image(_)
            | ValueType::TimeZone(_)
            | ValueType::Secret(_)
            | ValueType::Basic(_)
            | ValueType::Duration(_)
            | ValueType::Durations(_)
            | ValueType::Count(_)
            | ValueType::Joined(_)
            | ValueType::Map(_)
            | ValueType::Kind(..) => Self::Line,
            ValueType::Body(_)
            | ValueType::SecretBody(_)
            | ValueType::Certificates(_)
            | ValueType::HttpSteps(_)
            | ValueType::PrivateKey(_) => Self::TextArea,
            ValueType::Word(..) => Self::Select,
            ValueType::Words(..) | ValueType::Events(_) | ValueType::Regions(_) => {
                Self::MultiSelect
            }
            ValueType::Names(_)
            | ValueType::Texts(_)
            | ValueType::Labels(_)
            | ValueType::Matchers(_)
            | ValueType::RequestHeaders(_)
            | ValueType::Pairs(_)
            | ValueType::Secrets(_)
            | ValueType::ResponseHeaders(_) => Self::Lines,
            ValueType::Boolean(_) => Self::Checkbox,
            ValueType::Steps(_) => Self::Steps,
        }
    }
}

impl Field {
    /// The common input attributes. They contain only key paths, so they need no escaping.
    fn attributes(&self) -> String {
        let mut text = format!("id=\"{}\"", self.id);
        if self.autofocus {
            text.push_str(" autofocus");
        }
        if !self.derived_from.is_empty() {
            text.push_str(&format!(" data-made-of=\"{}\"", self.derived_from));
        }
        if !self.script.is_empty() {
            text.push_str(&format!(" data-script=\"{}\"", self.script));
        }
        if self.local_zone {
            text.push_str(" data-zone");
        }
        format!("{text}{} name=\"{}\"", self.described(), self.name)
    }

    /// Whether an error below the input could be off screen.
    const fn is_tall(&self) -> bool {
        matches!(
            self.input,
            Input::Steps(_) | Input::TextArea(_) | Input::Code(_) | Input::Names(..)
        )
    }

    fn described(&self) -> String {
        let id = &self.id;
        match (self.error.is_empty(), self.hint.is_empty()) {
            (false, _) => format!(" aria-invalid=\"true\" aria-describedby=\"{id}-wrong\""),
            (true, false) => format!(" aria-describedby=\"{id}-hint\""),
            (true, true) => String::new(),
        }
    }
}

/// Appends the unit of seconds to a bare number.
pub(crate) fn with_unit(duration: &str) -> String {
    match duration.trim().parse::<u64>() {
        Ok(seconds) => format!("{seconds}s"),
        Err(_) => duration.to_owned(),
    }
}

/// The values of a key, or none if it has its default.
fn non_default_texts<M>(key: &Key<M>, message: &M) -> Vec<String> {
    let texts = field_texts(key, message);
    let default = (key.default)(message);
    if texts == [default] {
        Vec::new()
    } else {
        texts
    }
}

fn is_about(problem: &Problem, path: &str) -> bool {
    let rest = problem.field.strip_prefix(path);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Formats a problem and its remedy for a form, without CLI flags.
pub(crate) fn format_problem(problem: &Problem) -> String {
    if problem.field.is_empty() {
        return sentences(&problem.message, &problem.remedy);
    }
    let schedule =
        SuggestedSchedule::of_remedy(&problem.remedy).filter(|_| problem.field == "cron");
    // In the API, the name of the field is the subject.
    let message = match problem.message.starts_with("is not ") {
        true => format!("this {}", problem.message),
        false => problem.message.clone(),
    };
    match (schedule, problem.remedy.as_str()) {
        (Some(schedule), _) => format!("{message}; use {}", schedule.fields()),
        (None, "") => message,
        (None, remedy) => format!("{message}; {}", without_commands(remedy)),
    }
}

/// Rewrites a remedy for the dashboard: removes flags and replaces commands with pages.
fn without_commands(remedy: &str) -> String {
    let remedy = keys::without_clearing_note(remedy)
        .unwrap_or(remedy)
        .replace("with `vigilmon channel add`", "under Alerts > Channels")
        .replace("with `vigilmon member invite`", "under Settings > Members")
        .replace(REMOVAL_REMEDY, "to stop the report, delete the channel; you can undo that in Changes for up to 30 days");
    keys::without_flags(&remedy)
}

/// Formats a problem whose field is not in the form, prefixed with the field's name.
fn format_problem_with_field(problem: &Problem) -> String {
    match problem.field.as_str() {
        "" => format_problem(problem),
        field => format!("{field}: {}", format_problem(problem)),
    }
}

/// An error that belongs to no field, and its remedy, as full sentences without backticks.
pub(crate) fn sentences(message: &str, remedy: &str) -> String {
    let sentence = |text: &str| as_sentence(&text.replace('`', ""));
    match remedy {
        "" => sentence(message),
        _ => format!(
            "{} {}",
            sentence(message),
            sentence(&without_commands(remedy))
        ),
    }
}

/// Whether the key's values are short enough for a half-width field.
fn is_short<M>(key: &Key<M>) -> bool {
    matches!(
        key.value,
        ValueType::Duration(_) | ValueType::Durations(_) | ValueType::Count(_)
    )
}

/// The values that a text field suggests.
fn suggestions(values: Values) -> Vec<String> {
    match values {
        Values::Suggested(values) => values.iter().map(|value| (*value).to_owned()).collect(),
        Values::CheckInterval => suggestions(Values::Suggested(CHECK_INTERVALS)),
        // The host's database has names that other hosts lack, such as `localtime`.
        Values::TimeZones => jiff::tz::TimeZoneDatabase::bundled()
            .available()
            .map(|zone| zone.to_string())
            .collect(),
        _ => Vec::new(),
    }
}

/// The value and label of each option.
fn offered<M>(
    key: &Key<M>,
    field_layout: Option<&FieldLayout>,
    lists: &FormOptions,
) -> Vec<(String, String)> {
    let labels = field_layout.map_or(&[][..], |field| field.option_labels);
    let word = |word: &&str| {
        let name = labels.iter().find(|(known, _)| known == word);
        let name = name.map_or(*word, |(_, name)| name);
        ((*word).to_owned(), name.to_owned())
    };
    let words = |words: &[&str]| words.iter().map(word).collect();
    match &key.value {
        ValueType::Regions(_) => lists.regions.clone(),
        ValueType::Word(all, _) | ValueType::Words(all, _) => words(&all.list()),
        ValueType::Events(_) => words(&vigilmon_common::notify::channel::event::ALL),
        _ if field_layout.is_some_and(|field| field.omits_rotations) => lists
            .ordinary_channels()
            .map(|it| lists.channel_choice(it))
            .collect(),
        _ if field_layout.is_some_and(|field| field.values == Values::Channels) => {
            // A channel with the name of a further option takes its place.
            let is_free = |value: &&str| lists.channels.iter().all(|(_, name)| name != value);
            let further = labels
                .iter()
                .map(|(value, _)| value)
                .filter(|it| is_free(it));
            let channels = lists.channels.iter().map(|it| lists.channel_choice(it));
            channels.chain(further.map(word)).collect()
        }
        _ => labels.iter().map(|(value, _)| word(value)).collect(),
    }
}

/// The names to suggest for a list of `[GROUP/]NAME[=PUBLIC NAME]` entries.
fn offered_names(entries: &[String], watched: &[String]) -> SuggestedNames {
    let names = entries.iter().map(|entry| EntryParts::of(entry).name);
    let listed: BTreeSet<&str> = names.collect();
    let all = watched.iter();
    let (already_listed, others): (Vec<_>, Vec<_>) =
        all.partition(|name| listed.contains(name.as_str()));
    let more = others.len().saturating_sub(SUGGESTED_NAMES_MAX);
    let others = others.into_iter().take(SUGGESTED_NAMES_MAX);
    let others = others.map(|name| (name.clone(), false));
    let already_listed = already_listed.into_iter().take(SUGGESTED_NAMES_MAX);
    let already_listed = already_listed.map(|name| (name.clone(), true));
    SuggestedNames {
        names: others.chain(already_listed).collect(),
        more,
    }
}

/// The available options, followed by selected values that are no longer available.
fn choices(offered: Vec<(String, String)>, chosen: &[String]) -> Vec<Choice> {
    let gone = chosen
        .iter()
        .filter(|one| offered.iter().all(|(value, _)| value != *one));
    let gone: Vec<_> = gone.map(|one| (one.clone(), one.clone())).collect();
    let choice = |(value, name): (String, String)| Choice {
        chosen: chosen.contains(&value),
        value,
        name,
    };
    offered.into_iter().chain(gone).map(choice).collect()
}

/// The default label of a key: `expect_status` becomes `Expect status`.
pub(crate) fn title(name: &str) -> String {
    let words = name.replace('_', " ");
    let mut letters = words.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(letters).collect()
}

#[cfg(test)]
mod tests;
