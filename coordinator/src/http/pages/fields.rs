//! The fields of forms, made of the tables of keys: what was sent becomes a message of the public API, and a
//! message the texts of the fields.
//!
//! A [`Layout`] says how the usual keys look, and in which order they come. A key that it does not name has its field
//! under *Advanced*: a new one appears by itself. A form says everything: an empty field is the default, never "as it was".

use std::collections::BTreeSet;

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_common::dependency;
use vigilmon_common::duration;
use vigilmon_common::fleet::coverage::abbreviated;
use vigilmon_common::heartbeat::Spelling;
use vigilmon_common::monitor::ServerUrl;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::project::Project;
use vigilmon_common::redact::{is_secret_header, url_like};
use vigilmon_common::scalar;
use vigilmon_common::status_page::{EntryParts, LOGO_MAX};
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{self, Key, Syntax, Table, ValueType};

use crate::api::Resources;

mod cases;
mod given;
mod layout;
mod password;
mod untouched;

pub(super) use given::{Given, Sent};
pub(super) use layout::{ANNOTATIONS, DEPENDENCIES, Group, Layout, Look, NOTIFY, Values, look};
use password::PasswordInput;

/// The group of the keys that a layout does not name.
const MORE: &str = "Advanced";
/// Rows for steps that are there to be filled in.
const SPARE_STEPS: usize = 2;
/// Names that are offered below a list of them.
const OFFERED_MAX: usize = 200;

/// The form of an object with this table of keys, of one kind where it has kinds.
pub(super) struct Form<M: 'static> {
    pub(super) table: &'static Table<M>,
    /// Empty where there are none.
    pub(super) kind: &'static str,
    pub(super) layout: &'static Layout,
}

/// A key, by the path that problems name.
struct Leaf<M: 'static> {
    path: String,
    key: &'static Key<M>,
}

/// What there is to choose from.
#[derive(Default)]
pub(super) struct Lists {
    notify_hint: String,
    /// By id, with their names.
    channels: Vec<(String, String)>,
    regions: Vec<(String, String)>,
    /// Names of monitors and heartbeats, for forms that offer them.
    watched: Vec<String>,
}

/// What saving would change of what somebody else saved meanwhile.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Over {
    pub(super) field: String,
    pub(super) from: String,
    pub(super) to: String,
}

/// All fields of a form.
#[derive(Template)]
#[template(path = "pages/fields.html")]
pub(super) struct Fields {
    groups: Vec<ShownGroup>,
    /// What is wrong and belongs to no field.
    pub(super) others: Vec<String>,
}

struct ShownGroup {
    title: &'static str,
    open: bool,
    fields: Vec<Field>,
}

#[derive(Template)]
#[template(path = "pages/field.html")]
struct Field {
    /// What browsers send it as: the path of its key.
    name: String,
    id: String,
    label: String,
    hint: String,
    like: String,
    wrong: String,
    /// Whether the cursor begins here.
    begins: bool,
    /// The field that a script makes its text of.
    made_of: String,
    /// Whether it needs the whole width.
    wide: bool,
    /// The case for which it is shown, if any.
    case: &'static str,
    /// Whether a script fills in the time zone of the browser.
    local_zone: bool,
    input: Input,
}

/// Both are made of templates, which escape what users wrote.
impl HtmlSafe for Fields {}
impl HtmlSafe for Field {}

enum Input {
    /// A text, with suggestions.
    Line(String, Vec<String>),
    /// A text as it is, line ends and all.
    Area(String),
    /// One text in a line, and those that have several lines themselves.
    Lines(String, Vec<String>),
    /// One entry in a line, with names that can be added.
    Names(String, Offered),
    /// A picture as a `data:` URL, for which a script shows a file picker.
    Image(String),
    /// A text, beside which a script shows a colour picker.
    Colour(String),
    Password(PasswordInput),
    One(Vec<Choice>),
    Several(Vec<Choice>),
    Cases(Vec<Choice>),
    Truth(bool),
    /// After how long, and whom; with what there is to choose from.
    Steps(Vec<(String, String)>, Vec<String>),
}

/// Names that can be added to a list.
struct Offered {
    /// Each with whether it is on the list: then a script offers it once it is not.
    names: Vec<(String, bool)>,
    /// How many more there are.
    more: usize,
}

impl Offered {
    /// How many are not on the list.
    fn others(&self) -> usize {
        self.names.iter().filter(|(_, is_on_it)| !is_on_it).count()
    }
}

struct Choice {
    value: String,
    name: String,
    chosen: bool,
}

impl Fields {
    /// Shows the project's default and minimum at the field for the check interval, if there is one.
    pub(super) fn show_minimum_interval(&mut self, layout: &Layout, project: &Project) {
        let Some(minimum) = project.limits().min_every else {
            return;
        };
        for field in self.groups.iter_mut().flat_map(|group| &mut group.fields) {
            let look = layout.look(&field.name);
            if look.is_some_and(|look| look.values == Values::CheckInterval) {
                field.like = duration::format(project.default_interval());
                field.wrong = field.wrong.replace('`', "");
                field.hint += &format!(
                    " The minimum in this project is {}.",
                    duration::format(minimum)
                );
            }
        }
    }

    /// Notes at the recipients of an email channel that an untrusted project can email only members.
    pub(super) fn show_recipient_restriction(&mut self, project: &Project) {
        for field in self.groups.iter_mut().flat_map(|group| &mut group.fields) {
            if !project.trusted && field.name == "email.to" {
                field.hint += " Only members of this project can receive email.";
            }
        }
    }

    /// Removes the field of a key that this form cannot set.
    pub(super) fn remove(&mut self, name: &str) {
        for group in &mut self.groups {
            group.fields.retain(|field| field.name != name);
        }
    }

    /// Makes a script fill in the browser's time zone if this field is empty.
    pub(super) fn default_to_local_zone(&mut self, name: &str) {
        for field in self.groups.iter_mut().flat_map(|group| &mut group.fields) {
            field.local_zone |= field.name == name;
        }
    }

    pub(super) fn has_invalid_field(&self) -> bool {
        let mut fields = self.groups.iter().flat_map(|group| &group.fields);
        fields.any(|field| !field.wrong.is_empty())
    }

    /// Puts the cursor into the first field.
    pub(super) fn begin(&mut self) {
        let mut fields = self.groups.iter_mut().flat_map(|group| &mut group.fields);
        if let Some(first) = fields.next() {
            first.begins = true;
        }
    }
}

/// Who is notified apart from the channels that are selected under [`NOTIFY`].
fn notify_hint(directory: &Resources) -> String {
    let routed: BTreeSet<_> = directory.routes().values().flat_map(|it| &it.to).collect();
    let names = routed
        .iter()
        .filter_map(|id| Some(directory.channels().get(id)?.name.as_str()));
    match routed.is_empty() {
        true => "Only the selected channels are notified. Select none to notify all.".to_owned(),
        false => format!(
            "Matching routes also notify their channels: {}.",
            abbreviated(names.collect::<BTreeSet<_>>().into_iter())
        ),
    }
}

impl Lists {
    pub(super) fn of(directory: &Resources, layout: &Layout) -> Self {
        let watched = layout
            .has(Values::Watched)
            .then(|| watched_names(directory));
        let channels = directory.channel_names().into_iter();
        let regions = directory.usable_region_ids().into_iter();
        Self {
            channels: channels
                .map(|(name, id)| (id.to_string(), name.to_string()))
                .collect(),
            regions: regions
                .map(|region| (region.to_string(), directory.display_name(&region)))
                .collect(),
            watched: watched.into_iter().flatten().collect(),
            notify_hint: notify_hint(directory),
        }
    }

    /// Removes the dependents of the edited object, because each would create a cycle as its parent.
    pub(super) fn without_dependents(mut self, directory: &Resources, id: &str) -> Self {
        if let Some((id, _)) = directory.find_watched(id) {
            let dependents = directory.names_of(&directory.dependencies().dependents(id));
            let dependents: BTreeSet<String> = dependents.into_iter().collect();
            self.watched.retain(|name| !dependents.contains(name));
        }
        self
    }

    /// A text with the names of channels in place of their ids.
    fn named(&self, text: &str) -> String {
        let channels = self.channels.iter();
        channels.fold(text.to_owned(), |text, (id, name)| text.replace(id, name))
    }
}

/// The names of all monitors, then of all heartbeats.
pub(super) fn watched_names(directory: &Resources) -> impl Iterator<Item = String> {
    let monitors = directory.monitors().map(|one| one.spec.name.to_string());
    let heartbeats = directory.heartbeats().map(|one| one.spec.name.to_string());
    monitors.chain(heartbeats)
}

impl<M: Default + 'static> Form<M> {
    fn leaves(&self) -> Vec<Leaf<M>> {
        fn below<M>(table: &'static Table<M>, kind: &str, within: &str, leaves: &mut Vec<Leaf<M>>) {
            for key in table.keys.iter().filter(|key| key.presentation.in_forms) {
                match &key.value {
                    // Only files have it: no problem names it.
                    ValueType::Map(inner) => below(inner, kind, within, leaves),
                    ValueType::Kind(inner, _) if key.name == kind => {
                        below(inner, kind, &format!("{kind}."), leaves);
                    }
                    ValueType::Kind(..) => {}
                    _ => leaves.push(Leaf {
                        path: format!("{within}{}", key.name),
                        key,
                    }),
                }
            }
        }
        let mut leaves = Vec::new();
        below(self.table, self.kind, "", &mut leaves);
        leaves
    }

    /// The form filled with what a message says. A value that is the default leaves its field empty.
    pub(super) fn filled(&self, name: &str, message: &M, lists: &Lists) -> Given {
        let mut given = Given::default();
        given.set("name", name);
        for leaf in self.leaves() {
            let way = Way::of(leaf.key, self.layout.look(&leaf.path));
            let texts = said(leaf.key, message);
            let texts = match way {
                Way::Steps => texts.iter().map(|text| lists.named(text)).collect(),
                _ => texts,
            };
            given.fill(&leaf.path, way, texts);
        }
        given
    }

    /// The message that a form makes. What cannot be read is noted at its field, and left out.
    ///
    /// Browsers write all line ends of a text alike: one that differs from a text of `stored` in nothing else
    /// is that text.
    pub(super) fn read(&self, given: &Given, stored: Option<&M>, problems: &mut Problems) -> M {
        let mut message = M::default();
        for key in self.table.keys {
            if let ValueType::Kind(_, case) = &key.value
                && key.name == self.kind
            {
                (case.choose)(&mut message);
            }
        }
        let filled = stored.map(|stored| (stored, self.filled("", stored, &Lists::default())));
        for leaf in self.leaves() {
            // An untouched field keeps its stored value. An empty one leaves its key unset.
            if let Some((stored, filled)) = &filled
                && !said::<M>(leaf.key, stored).is_empty()
                && self.is_field_untouched(&leaf, given, filled)
                && untouched::copy_stored(leaf.key, stored, &mut message)
            {
                continue;
            }
            let way = Way::of(leaf.key, self.layout.look(&leaf.path));
            let mut texts = given.texts(&leaf.path, way, leaf.key);
            let kept = stored.map(|stored| leaf.key.texts(stored));
            for text in &mut texts {
                let mut kept = kept.iter().flatten();
                if let Some(kept) = kept.find(|kept| given::with_plain_line_ends(kept) == *text) {
                    text.clone_from(kept);
                }
            }
            for wrong in leaf.key.read(&texts, &mut message) {
                let remedy = match way {
                    Way::Steps => "enter a delay such as 15m and the channels to notify",
                    _ => wrong.remedy,
                };
                problems.add(&leaf.path, wrong.message, remedy);
            }
        }
        message
    }

    /// The fields as they are shown, each with what is wrong with it.
    pub(super) fn fields(&self, given: &Given, lists: &Lists, problems: &Problems) -> Fields {
        let mut leaves = self.leaves();
        let mut groups: Vec<(&'static str, Vec<Leaf<M>>)> = Vec::new();
        for group in self.layout.groups {
            let mut own = Vec::new();
            for look in group.looks {
                if let Some(at) = leaves.iter().position(|leaf| leaf.path == look.path) {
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
        match groups.iter_mut().find(|(title, _)| *title == MORE) {
            Some((_, more)) => more.extend(others),
            None => groups.push((MORE, others)),
        }
        groups.retain(|(_, leaves)| !leaves.is_empty());

        let paths: Vec<&String> = groups
            .iter()
            .flat_map(|(_, leaves)| leaves.iter().map(|leaf| &leaf.path))
            .collect();
        let of_none = |one: &&Problem| !paths.iter().any(|path| is_about(one, path));
        let apart = problems.as_slice().iter().filter(of_none);
        let apart = apart.map(with_its_field).collect();
        let first_wrong = paths
            .iter()
            .find(|path| problems.as_slice().iter().any(|one| is_about(one, path)));
        let first = paths.first().filter(|_| given.is_blank());
        let begins_at = first_wrong
            .or(first)
            .map_or_else(String::new, |path| (*path).clone());
        let shown = groups.iter().map(|(title, leaves)| {
            let field = |leaf: &Leaf<M>| Field {
                begins: leaf.path == begins_at,
                ..self.field(leaf, given, lists, problems)
            };
            let fields: Vec<Field> = leaves.iter().map(field).collect();
            ShownGroup {
                title,
                open: fields.iter().any(|one| !one.wrong.is_empty())
                    || leaves.iter().any(|leaf| self.is_set(leaf, given, lists)),
                fields,
            }
        });
        let mut groups: Vec<ShownGroup> = shown.collect();
        if let (Some((at, look)), Some(first)) = (self.layout.selector(), groups.first_mut()) {
            first
                .fields
                .insert(at.min(first.fields.len()), cases::selector(look, given));
        }
        Fields {
            groups,
            others: apart,
        }
    }

    /// Whether a field says something else than the default.
    fn is_set(&self, leaf: &Leaf<M>, given: &Given, lists: &Lists) -> bool {
        let way = Way::of(leaf.key, self.layout.look(&leaf.path));
        let texts = given.texts(&leaf.path, way, leaf.key);
        let all_regions =
            matches!(leaf.key.value, ValueType::Regions(_)) && texts.len() == lists.regions.len();
        let default = (leaf.key.default)(&M::default());
        !texts.is_empty() && texts != [default] && !all_regions
    }

    fn field(&self, leaf: &Leaf<M>, given: &Given, lists: &Lists, problems: &Problems) -> Field {
        let look = self.layout.look(&leaf.path);
        let own = problems.as_slice().iter();
        let own = own.filter(|one| is_about(one, &leaf.path));
        let wrong = own.map(in_words).collect::<Vec<_>>().join("\n");
        let default = (leaf.key.default)(&M::default());
        let like = look.map_or("", |look| look.like);
        let input = self.input(leaf, given, lists);
        Field {
            id: leaf.path.replace('.', "-"),
            label: look.map_or_else(|| title(leaf.key.name), |look| look.label.to_owned()),
            hint: look
                .and_then(|look| look.hint)
                .unwrap_or(if leaf.path == NOTIFY.path {
                    &lists.notify_hint
                } else {
                    leaf.key.help
                })
                .to_owned(),
            like: if like.is_empty() { default } else { like }.to_owned(),
            wrong,
            begins: false,
            made_of: look.map_or("", |look| look.made_of).replace('.', "-"),
            wide: match &input {
                Input::Line(..) => !look.is_some_and(|look| look.short) && !is_short(leaf.key),
                Input::One(_) | Input::Colour(_) => false,
                _ => true,
            },
            case: look.map_or("", |look| look.case),
            // Only while the field is hidden: in a visible one, an empty value means UTC.
            local_zone: look.is_some_and(|look| {
                look.values == Values::TimeZones && cases::is_hidden(self.layout, look, given)
            }),
            input,
            name: leaf.path.clone(),
        }
    }

    fn input(&self, leaf: &Leaf<M>, given: &Given, lists: &Lists) -> Input {
        let look = self.layout.look(&leaf.path);
        let path = &leaf.path;
        let line = || given.one(path).to_owned();
        let values = look.map_or(Values::OfKey, |look| look.values);
        match Way::of(leaf.key, look) {
            Way::Line if matches!(leaf.key.value, ValueType::Image(_)) => Input::Image(line()),
            Way::Line if values == Values::Colour => Input::Colour(line()),
            Way::Line if values == Values::Password => {
                Input::Password(PasswordInput::of(given, path))
            }
            Way::Line => Input::Line(line(), suggestions(values)),
            Way::Area => Input::Area(line()),
            Way::Lines if values == Values::Watched => {
                let mut offered = offered_names(&given.lines(path), &lists.watched);
                if path == dependency::FIELD {
                    offered.names.retain(|(name, _)| name != given.one("name"));
                }
                Input::Names(line(), offered)
            }
            Way::Lines => Input::Lines(line(), given.all(&given::whole(path)).to_vec()),
            Way::Truth => Input::Truth(scalar::truth(&line()) == Ok(true)),
            Way::Steps => {
                let names = lists.channels.iter().map(|(_, name)| name.clone());
                let mut steps = given.steps(path);
                steps.resize(steps.len() + SPARE_STEPS, Default::default());
                Input::Steps(steps, names.collect())
            }
            Way::One => {
                let chosen = match given.one(path) {
                    "" => (leaf.key.default)(&M::default()),
                    chosen => chosen,
                };
                let mut all = offered(leaf.key, look, lists);
                if values == Values::Channels {
                    all.insert(0, (String::new(), "none".to_owned()));
                }
                Input::One(choices(all, &[chosen.to_owned()]))
            }
            Way::Several => {
                Input::Several(choices(offered(leaf.key, look, lists), given.all(path)))
            }
        }
    }

    /// What a message would change of another one, in the words of the form.
    pub(super) fn changes(
        &self,
        (stored_name, stored): (&str, &M),
        (name, wanted): (&str, &M),
        lists: &Lists,
    ) -> Vec<Over> {
        let mut changes = Vec::new();
        let mut note = |field: String, from: String, to: String| {
            if from != to {
                let or_none = |text: String| match text.as_str() {
                    "" => "–".to_owned(),
                    _ => text,
                };
                let (from, to) = (or_none(from), or_none(to));
                changes.push(Over { field, from, to });
            }
        };
        let label = self.layout.look("name").map_or("Name", |look| look.label);
        note(label.to_owned(), stored_name.to_owned(), name.to_owned());
        for leaf in self.leaves() {
            let look = self.layout.look(&leaf.path);
            let label = look.map_or_else(|| title(leaf.key.name), |look| look.label.to_owned());
            let said = |message: &M| {
                let mut texts = leaf.key.texts(message);
                if texts.is_empty() && look.is_none_or(|look| look.case.is_empty()) {
                    texts.push((leaf.key.default)(message).to_owned());
                }
                let texts = texts.into_iter();
                let texts: Vec<_> = texts.map(|text| without_secret(leaf.key, text)).collect();
                match &leaf.key.value {
                    ValueType::Steps(_) | ValueType::Names(_) | ValueType::Text(_) => {
                        lists.named(&texts.join(", "))
                    }
                    ValueType::Truth(_) if texts == ["true"] => "yes".to_owned(),
                    ValueType::Truth(_) => "no".to_owned(),
                    _ => texts.join(", "),
                }
            };
            let (from, to) = (said(stored), said(wanted));
            if from == to {
                continue;
            }
            let called = |text: String, name: &str| match text.as_str() {
                "" => text,
                _ => name.to_owned(),
            };
            match &leaf.key.value {
                // Nobody reads a picture or a certificate that is written as text.
                ValueType::Image(_) => note(
                    label,
                    called(from, "current image"),
                    called(to, "new image"),
                ),
                ValueType::Certificates(_) => {
                    note(
                        label,
                        called(from, "current certificate"),
                        called(to, "new certificate"),
                    );
                }
                _ => note(label, from, to),
            }
        }
        changes
    }
}

/// How texts stand in a form.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Way {
    Line,
    Area,
    Lines,
    One,
    Several,
    Truth,
    Steps,
}

impl Way {
    fn of<M>(key: &Key<M>, look: Option<&Look>) -> Self {
        let of_channels = look.is_some_and(|look| look.values == Values::Channels);
        match &key.value {
            ValueType::Text(_) if of_channels => Self::One,
            ValueType::Text(_) if look.is_some_and(|look| look.values == Values::Choices) => {
                Self::One
            }
            ValueType::Text(_) if look.is_some_and(|look| look.values == Values::Multiline) => {
                Self::Area
            }
            ValueType::Names(_) if of_channels => Self::Several,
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
            | ValueType::PrivateKey(_) => Self::Area,
            ValueType::Word(..) => Self::One,
            ValueType::Words(..) | ValueType::Events(_) | ValueType::Regions(_) => Self::Several,
            ValueType::Names(_)
            | ValueType::Texts(_)
            | ValueType::Labels(_)
            | ValueType::RequestHeaders(_)
            | ValueType::AnswerHeaders(_) => Self::Lines,
            ValueType::Truth(_) => Self::Truth,
            ValueType::Steps(_) => Self::Steps,
        }
    }
}

impl Field {
    /// What every input has. It is made of paths of keys, which are ours.
    fn attributes(&self) -> String {
        let mut text = format!("id=\"{}\"", self.id);
        if self.begins {
            text.push_str(" autofocus");
        }
        if !self.made_of.is_empty() {
            text.push_str(&format!(" data-made-of=\"{}\"", self.made_of));
        }
        if self.local_zone {
            text.push_str(" data-zone");
        }
        format!("{text}{} name=\"{}\"", self.described(), self.name)
    }

    fn described(&self) -> String {
        let id = &self.id;
        match (self.wrong.is_empty(), self.hint.is_empty()) {
            (false, _) => format!(" aria-invalid=\"true\" aria-describedby=\"{id}-wrong\""),
            (true, false) => format!(" aria-describedby=\"{id}-hint\""),
            (true, true) => String::new(),
        }
    }
}

/// What stands at a key, unless that is the default.
fn said<M>(key: &Key<M>, message: &M) -> Vec<String> {
    let texts = key.texts(message);
    let default = (key.default)(message);
    if texts == [default] {
        Vec::new()
    } else {
        texts
    }
}

/// A text of a key as a change may show it: of a secret that was typed only that it is another one.
fn without_secret<M>(key: &Key<M>, text: String) -> String {
    let (name, secret) = match &key.value {
        ValueType::Text(_)
            if key.syntax == Syntax::ServerUrl && ServerUrl::contains_password(&text) =>
        {
            return url_like(&text);
        }
        ValueType::SecretBody(_) | ValueType::Secret(_) | ValueType::PrivateKey(_) => {
            ("", text.as_str())
        }
        ValueType::Basic(_) => text.split_at(text.find(':').map_or(0, |colon| colon + 1)),
        ValueType::RequestHeaders(_) => match text.split_once(": ") {
            Some((name, value)) if is_secret_header(name) => (&text[..name.len() + 2], value),
            Some(_) | None => return text,
        },
        _ => return text,
    };
    match secret {
        MASK => text,
        _ => format!("{name}new value"),
    }
}

fn is_about(problem: &Problem, path: &str) -> bool {
    let rest = problem.field.strip_prefix(path);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// What is wrong, and what to do. A form has no flags.
pub(super) fn in_words(problem: &Problem) -> String {
    if problem.field.is_empty() {
        return sentences(&problem.message, &problem.remedy);
    }
    let schedule = Spelling::of_remedy(&problem.remedy).filter(|_| problem.field == "cron");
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

/// What to do, for readers of a form: they have no flags, and use pages instead of commands.
fn without_commands(remedy: &str) -> String {
    let remedy = keys::without_clearing_note(remedy)
        .unwrap_or(remedy)
        .replace("with `vigilmon channel add`", "under Alerts > Channels")
        .replace("with `vigilmon member invite`", "under Settings > Members");
    keys::without_flags(&remedy)
}

/// The same, of what has no field in a form.
fn with_its_field(problem: &Problem) -> String {
    match problem.field.as_str() {
        "" => in_words(problem),
        field => format!("{field}: {}", in_words(problem)),
    }
}

/// An error that belongs to no field, and its remedy, as full sentences without backticks.
pub(super) fn sentences(message: &str, remedy: &str) -> String {
    let sentence = |text: &str| {
        // A name or an email address at the start keeps its case.
        let first_word = text.split([' ', ',', ':']).next().unwrap_or_default();
        let is_word = first_word.chars().all(|it| it.is_ascii_lowercase());
        let mut text = text.trim_end_matches('.').replace('`', "");
        if is_word && let Some(initial) = text.get_mut(..1) {
            initial.make_ascii_uppercase();
        }
        text + "."
    };
    match remedy {
        "" => sentence(message),
        _ => format!(
            "{} {}",
            sentence(message),
            sentence(&without_commands(remedy))
        ),
    }
}

/// Whether its values are a word or a number: two such fields stand side by side.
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
        Values::TimeZones => jiff::tz::db()
            .available()
            .map(|zone| zone.to_string())
            .collect(),
        _ => Vec::new(),
    }
}

/// Values with what people call them.
fn offered<M>(key: &Key<M>, look: Option<&Look>, lists: &Lists) -> Vec<(String, String)> {
    let called = look.map_or(&[][..], |look| look.called);
    let word = |word: &&str| {
        let name = called.iter().find(|(known, _)| known == word);
        let name = name.map_or(*word, |(_, name)| name);
        ((*word).to_owned(), name.to_owned())
    };
    let words = |words: &[&str]| words.iter().map(word).collect();
    match &key.value {
        ValueType::Regions(_) => lists.regions.clone(),
        ValueType::Word(all, _) | ValueType::Words(all, _) => words(&all.list()),
        ValueType::Events(_) => words(&vigilmon_common::notify::channel::event::ALL),
        _ if look.is_some_and(|look| look.values == Values::Channels) => lists.channels.clone(),
        _ => called.iter().map(|(value, _)| word(value)).collect(),
    }
}

/// The names that a list of entries, each `[GROUP/]NAME[=PUBLIC NAME]`, can have besides.
fn offered_names(entries: &[String], watched: &[String]) -> Offered {
    let names = entries.iter().map(|entry| EntryParts::of(entry).name);
    let listed: BTreeSet<&str> = names.collect();
    let all = watched.iter();
    let (on_it, others): (Vec<_>, Vec<_>) = all.partition(|name| listed.contains(name.as_str()));
    let more = others.len().saturating_sub(OFFERED_MAX);
    let others = others.into_iter().take(OFFERED_MAX);
    let others = others.map(|name| (name.clone(), false));
    let on_it = on_it.into_iter().take(OFFERED_MAX);
    let on_it = on_it.map(|name| (name.clone(), true));
    Offered {
        names: others.chain(on_it).collect(),
        more,
    }
}

/// All that is offered, and what is chosen without being offered any more.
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

/// A key's name for people, where its layout has none: `expect_status` is `Expect status`.
pub(super) fn title(name: &str) -> String {
    let words = name.replace('_', " ");
    let mut letters = words.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(letters).collect()
}

#[cfg(test)]
mod tests;
