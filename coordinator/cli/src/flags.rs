//! Generates flags from the key tables, and parses them into API messages.
//!
//! Check and channel types share flags: `--max-latency` sets different fields in an HTTP check and
//! a TCP check. The type comes from a type flag such as `--tcp`, otherwise from the message, and
//! otherwise it is the first type that has the flag. A flag that the type does not support is an
//! error.

use std::any::Any;
use std::collections::{HashMap, HashSet};
use std::marker::PhantomData;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, Resettable, Str};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};
use vigilmon_common::matcher::{Matcher, parse_labels};
use vigilmon_common::rotation::{SHIFT_PATH, parse_shift};
use vigilmon_common::{duration, scalar};
use vigilmon_proto::keys::text::{self as value, Unreadable};
use vigilmon_proto::keys::{
    CHANNEL, Case, Field, Flag, HEARTBEAT, Key, MATCH, MONITOR, OBJECTIVE, REPORT, ROUTE,
    STATUS_PAGE, Syntax, Table, ValueType, Words,
};
use vigilmon_proto::{convert, v1};

use crate::configuration::StepsFile;
use crate::context::{self, header_value, secret};
use crate::failure::{Failure, exit};
use crate::{local_zone, logo, pem};

mod commas;
mod edit;
mod empty;
mod entries;
mod errors;
mod help;
mod policy;
mod removed;
mod steps;

pub(crate) use edit::Edited;
pub(crate) use empty::non_empty;
pub(crate) use errors::FlagErrors;
pub(crate) use policy::PolicyFlags;

/// The maximum size of a body, in bytes.
const BODY_MAX: usize = 1024 * 1024;

/// A message that can be built from flags.
pub(crate) trait FromFlags: Clone + Default + 'static {
    /// The tables that define the flags, in help order. Type-specific flags follow.
    const TABLES: &'static [&'static Table<Self>];
    /// The prefix of this message's paths in an update mask.
    const WITHIN: &'static str;
}

impl FromFlags for v1::MonitorSpec {
    const TABLES: &'static [&'static Table<Self>] = &[&MONITOR];
    const WITHIN: &'static str = "spec.";
}

impl FromFlags for v1::HeartbeatSpec {
    const TABLES: &'static [&'static Table<Self>] = &[&HEARTBEAT];
    const WITHIN: &'static str = "spec.";
}

impl FromFlags for v1::Channel {
    const TABLES: &'static [&'static Table<Self>] = &[&CHANNEL, &REPORT];
    const WITHIN: &'static str = "";
}

impl FromFlags for v1::StatusPage {
    const TABLES: &'static [&'static Table<Self>] = &[&STATUS_PAGE];
    const WITHIN: &'static str = "";
}

impl FromFlags for v1::Objective {
    const TABLES: &'static [&'static Table<Self>] = &[&OBJECTIVE];
    const WITHIN: &'static str = "";
}

impl FromFlags for v1::Route {
    const TABLES: &'static [&'static Table<Self>] = &[&MATCH, &ROUTE];
    const WITHIN: &'static str = "";
}

/// The flags of a message, to be flattened into the arguments of a command.
pub(crate) struct Flags<M> {
    matches: ArgMatches,
    /// The file of `--steps`, once it has been read.
    steps: OnceLock<StepsFile>,
    message: PhantomData<fn() -> M>,
}

/// How an empty string in a list flag is treated.
#[derive(Clone, Copy)]
pub(crate) enum EmptyText {
    /// It is sent, and the coordinator rejects it, because a new monitor has nothing to clear.
    Kept,
    /// It clears the list if it is the only value.
    Clears,
    /// It is ignored.
    Skipped,
}

/// A message, and the update mask paths of the specified flags.
pub(crate) struct ParsedFlags<M: 'static> {
    pub(crate) message: M,
    pub(crate) mask: Vec<String>,
    /// The errors of invalid flags, which are omitted from the message.
    pub(crate) errors: FlagErrors,
    /// The `--add-X` and `--remove-X` flags, which depend on the stored lists.
    changes: Vec<entries::ListChange<M>>,
}

impl<M> std::fmt::Debug for Flags<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Headers, passwords, tokens and URLs of channels are secrets.
        f.debug_struct("Flags").finish_non_exhaustive()
    }
}

impl<M: FromFlags> Args for Flags<M> {
    fn augment_args(command: Command) -> Command {
        let is_edit = command.get_name() == "edit";
        let headings = help::type_headings::<M>();
        command.args(flags::<M>().flat_map(|(key, flag)| {
            let mut args = vec![setting_arg(key, flag, is_edit)];
            if is_edit && entries::list_path(key).is_some() {
                args.extend(entries::args(key, flag));
            }
            let heading = key.presentation.heading.map(Str::from);
            let heading = heading.or_else(|| headings.get(flag.id()).map(Str::from));
            args.into_iter()
                .map(move |arg| arg.help_heading(Resettable::from(heading.clone())))
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<M: FromFlags> FromArgMatches for Flags<M> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self {
            matches: matches.clone(),
            steps: OnceLock::new(),
            message: PhantomData,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.matches = matches.clone();
        Ok(())
    }
}

/// A check type or channel type.
struct Kind<M: 'static> {
    name: &'static str,
    table: &'static Table<M>,
    case: &'static Case<M>,
}

/// All types of a message, in table order.
fn kinds<M: FromFlags>() -> impl Iterator<Item = Kind<M>> {
    let keys = M::TABLES.iter().flat_map(|table| table.keys);
    keys.filter_map(|key| match &key.value {
        ValueType::Kind(table, case) => Some(Kind {
            name: key.name,
            table,
            case,
        }),
        _ => None,
    })
}

impl<M> Kind<M> {
    /// The IDs of this type's flags.
    fn ids(&self) -> impl Iterator<Item = &'static str> {
        let keys = self.table.keys.iter();
        keys.filter_map(|key| key.flag.as_ref().map(Flag::id))
    }

    /// The key that a flag sets for this type.
    fn key(&self, id: &str) -> Option<&'static Key<M>> {
        let has = |key: &&Key<M>| key.flag.as_ref().is_some_and(|flag| flag.id() == id);
        self.table.keys.iter().find(has)
    }

    /// Whether the flag `id` selects this type.
    fn is_chosen_by(&self, id: &str) -> bool {
        let underscored = id.chars().map(|c| if c == '-' { '_' } else { c });
        self.name.chars().eq(underscored) && self.key(id).is_some()
    }

    /// The flag that selects this type.
    fn flag(&self) -> String {
        format!("--{}", self.name.replace('_', "-"))
    }
}

/// The keys that have flags, without duplicate flags. Type flags come first.
fn flags<M: FromFlags>() -> impl Iterator<Item = (&'static Key<M>, &'static Flag)> {
    let keys = M::TABLES.iter().flat_map(|table| table.keys);
    let keys = keys.chain(kinds::<M>().flat_map(|kind| kind.table.keys));
    let all = keys.filter_map(|key| Some((key, key.flag.as_ref()?)));
    let mut seen = HashSet::new();
    let mut unique: Vec<_> = all.filter(|(_, flag)| seen.insert(flag.id())).collect();
    let type_flags: HashSet<_> = kinds::<M>()
        .filter_map(|kind| kind.ids().find(|id| kind.is_chosen_by(id)))
        .collect();
    unique.sort_by_cached_key(|(_, flag)| !type_flags.contains(flag.id()));
    unique.into_iter()
}

/// The flag that sets a key, with its help.
fn setting_arg<M: FromFlags>(key: &Key<M>, flag: &'static Flag, is_edit: bool) -> Arg {
    let arg = arg(key, flag).help(help::text(key, flag, is_edit));
    if matches!(&key.value, ValueType::Duration(field) if field.path == SHIFT_PATH) {
        return arg.value_parser(move |text: &str| {
            let is_cleared = is_edit && text.is_empty();
            (!is_cleared).then(|| parse_shift(text)).transpose()
        });
    }
    if is_edit && matches!(key.value, ValueType::Duration(_) | ValueType::Durations(_)) {
        return arg.value_parser(duration_or_empty);
    }
    arg
}

fn arg<M>(key: &Key<M>, flag: &'static Flag) -> Arg {
    let arg = Arg::new(flag.id())
        .long(flag.id())
        .value_name(flag.value_name())
        .visible_aliases(key.also.filter(|alias| *alias != flag.id()))
        .allow_hyphen_values(flag.allows_hyphen);
    match &key.value {
        // Inline PEM starts with `-`, so clap would treat it as an unknown flag and print it.
        ValueType::Certificates(_) | ValueType::PrivateKey(_) => arg.allow_hyphen_values(true),
        ValueType::Duration(_) => arg.value_parser(|text: &str| duration::parse(text).map(Some)),
        ValueType::Durations(_) => arg
            .value_parser(|text: &str| duration::parse(text).map(Some))
            .value_delimiter(',')
            .action(ArgAction::Append),
        ValueType::Count(_) => arg.value_parser(value_parser!(u32)),
        // This flag always has a value, so the value may be a separate argument.
        ValueType::Boolean(_) if flag.value_name() == "on|off" => {
            arg.value_parser(|text: &str| scalar::parse_bool(text).map_err(|_| "use on or off"))
        }
        ValueType::Boolean(_) => arg
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .value_parser(scalar::parse_bool),
        ValueType::Word(words, _) if words.remedy.is_none() => arg
            .value_parser(PossibleValuesParser::new(words.list()))
            .hide_possible_values(true)
            .ignore_case(true),
        ValueType::Names(_)
        | ValueType::Regions(_)
        | ValueType::Words(..)
        | ValueType::Events(_) => arg.value_delimiter(',').action(ArgAction::Append),
        ValueType::Texts(_)
        | ValueType::Labels(_)
        | ValueType::Matchers(_)
        | ValueType::RequestHeaders(_)
        | ValueType::ResponseHeaders(_)
        | ValueType::Pairs(_)
        | ValueType::Secrets(_)
        | ValueType::Steps(_) => arg.action(ArgAction::Append),
        ValueType::Name
        | ValueType::Text(_)
        | ValueType::Image(_)
        | ValueType::Body(_)
        | ValueType::SecretBody(_)
        | ValueType::TimeZone(_)
        | ValueType::Secret(_)
        | ValueType::Basic(_)
        | ValueType::Word(..)
        | ValueType::Joined(_)
        | ValueType::HttpSteps(_)
        | ValueType::Map(_)
        | ValueType::Kind(..) => arg,
    }
}

/// A clap value parser for `edit`, where an empty string clears the setting.
fn duration_or_empty(text: &str) -> Result<Option<Duration>, duration::InvalidDuration> {
    (!text.is_empty())
        .then(|| duration::parse(text))
        .transpose()
}

/// An empty message of the named type, or `None` if this version does not know the type.
pub(crate) fn of_kind<M: FromFlags>(name: &str) -> Option<M> {
    let kind = kinds::<M>().find(|kind| kind.name == name)?;
    let mut message = M::default();
    (kind.case.choose)(&mut message);
    Some(message)
}

impl<M: FromFlags> Flags<M> {
    pub(crate) fn has(&self, id: &str) -> bool {
        self.matches.try_contains_id(id).unwrap_or(false)
    }

    /// The value of a string flag.
    pub(crate) fn text(&self, id: &str) -> Option<&str> {
        self.matches.get_one::<String>(id).map(String::as_str)
    }

    /// The type flag, such as `--tcp`, if one was specified.
    pub(crate) fn kind(&self) -> Option<&'static Flag> {
        let mut specified = flags::<M>().filter(|(_, flag)| self.has(flag.id()));
        let chooses = |id: &str| kinds::<M>().any(|kind| kind.is_chosen_by(id));
        specified.find_map(|(_, flag)| chooses(flag.id()).then_some(flag))
    }

    pub(crate) fn has_type_specific_flag(&self) -> bool {
        let mut specified = flags::<M>().filter(|(_, flag)| self.specified_as(flag).is_some());
        specified.any(|(_, flag)| kinds::<M>().any(|kind| kind.key(flag.id()).is_some()))
    }

    /// Applies the specified flags to `message`.
    pub(crate) fn read(&self, mut message: M, empty: EmptyText) -> ParsedFlags<M> {
        let mut kind = kinds::<M>().find(|kind| (kind.case.is)(&message));
        if let Some(flag) = self.kind() {
            kind = kinds().find(|kind| kind.is_chosen_by(flag.id()));
        }
        if let Some(kind) = &kind {
            (kind.case.choose)(&mut message);
        }
        let mut parsed = ParsedFlags {
            message,
            mask: Vec::new(),
            errors: FlagErrors::default(),
            changes: Vec::new(),
        };
        for (key, flag) in flags::<M>() {
            let Some(name) = self.specified_as(flag) else {
                continue;
            };
            let mut supporting = kinds::<M>().filter(|one| one.key(flag.id()).is_some());
            let key = match (&kind, supporting.next()) {
                (Some(kind), Some(other)) => kind.key(flag.id()).ok_or_else(|| {
                    let message = format!("{name}: not an option of {}", kind.table.noun);
                    let supporting = std::iter::once(other).chain(supporting);
                    let supporting: Vec<String> = supporting.map(|one| one.flag()).collect();
                    // The key `to` of an email channel, for example, has the flag `--email`.
                    let same = kind.table.key(key.name).filter(|_| key.name == flag.id());
                    let own = same.or_else(|| match key.name {
                        "expect" => kind.table.key("expect_value"),
                        "contains" | "expect_value" => kind.table.key("expect"),
                        _ => None,
                    });
                    let hint = match own.and_then(|it| it.flag.as_ref()) {
                        Some(own) => format!("use {} instead", own.name()),
                        None if key.name == "over_tls" && kind.table.key("url").is_some() => {
                            "remove it, and enable TLS in the URL".to_owned()
                        }
                        None => format!("remove it; it applies only to {}", supporting.join(", ")),
                    };
                    Failure::usage(message, hint)
                }),
                // The flag applies to all types, or no type is selected.
                (_, None) | (None, Some(_)) => Ok(key),
            };
            match parsed.errors.record(key) {
                Some(key) if self.has(flag.id()) => self.read_one(key, flag, empty, &mut parsed),
                Some(key) => {
                    let change = self.list_change(key, flag, &mut parsed.errors);
                    parsed.changes.push(change);
                }
                None => {}
            }
        }
        parsed
    }

    fn read_one(&self, key: &Key<M>, flag: &Flag, empty: EmptyText, parsed: &mut ParsedFlags<M>) {
        let (id, name) = (flag.id(), flag.name());
        let text = || self.one::<String>(id);
        let all = || self.all::<String>(id);
        let list = || match (empty, self.raw(id)) {
            (EmptyText::Clears, list) if list == [""] => Vec::new(),
            (EmptyText::Skipped, list) => list.into_iter().filter(|it| !it.is_empty()).collect(),
            (EmptyText::Kept | EmptyText::Clears, list) => list,
        };
        match &key.value {
            ValueType::Text(field) if key.syntax == Syntax::ServerUrl => {
                parsed.set(field, secret(name, &text()));
            }
            ValueType::Text(field) | ValueType::Joined(field) => parsed.set(field, Ok(text())),
            ValueType::Image(field) => parsed.set(field, image(name, &text())),
            ValueType::Certificates(field) | ValueType::PrivateKey(field) => {
                let read = pem::read(&text(), Path::new(""));
                let read = read
                    .map_err(|error| Failure::new(exit::FAILED, format!("{name}: {error}"), ""));
                parsed.set(field, read);
            }
            ValueType::Body(field) | ValueType::SecretBody(field) => {
                parsed.set(field, body(name, text()))
            }
            ValueType::TimeZone(field) => parsed.set(field, time_zone(name, text())),
            ValueType::Secret(field) => parsed.set(field, secret(name, &text())),
            ValueType::Basic(field) => parsed.set(field, basic(name, &text())),
            ValueType::Word(words, field) => parsed.set(field, word(name, words, &text())),
            ValueType::Words(words, field) => {
                parsed.set(field, parse_all(&all(), |text| word(name, words, text)));
            }
            ValueType::Duration(field) => match self.one::<Option<Duration>>(id) {
                Some(span) => parsed.set(field, Ok(convert::duration(span))),
                None => parsed.mask.push(format!("{}{}", M::WITHIN, field.path)),
            },
            ValueType::Durations(field) => {
                let spans = self
                    .all::<Option<Duration>>(id)
                    .into_iter()
                    .flatten()
                    .map(convert::duration);
                parsed.set(field, Ok(spans.collect()));
            }
            ValueType::Count(field) => parsed.set(field, Ok(self.one(id))),
            ValueType::Boolean(field) => parsed.set(field, Ok(self.one(id))),
            ValueType::Regions(field) => parsed.set(field, Ok(all())),
            ValueType::Texts(field) | ValueType::Names(field) | ValueType::Events(field) => {
                parsed.set(field, Ok(list()));
            }
            ValueType::Labels(field) => {
                parsed.set(field, label_map(name, &all(), |text| key.map_entries(text)));
            }
            ValueType::Matchers(fields) => {
                let read =
                    |text: &str| Matcher::parse_list(text).map_err(invalid_flag(name, exit::USAGE));
                let lists: Option<Vec<_>> = parsed.errors.record(parse_all(&all(), read));
                fields.set(&mut parsed.message, lists.unwrap_or_default().concat());
                parsed
                    .mask
                    .extend(fields.paths().map(|path| format!("{}{path}", M::WITHIN)));
            }
            ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => {
                parsed.set(field, parse_all(&all(), |text| header(name, text)));
            }
            ValueType::Steps(field) => {
                parsed.set(field, parse_all(&all(), |text| step(name, text)))
            }
            ValueType::Pairs(field) | ValueType::Secrets(field) => {
                parsed.set(field, parse_all(&all(), |text| pair(name, text)));
            }
            ValueType::HttpSteps(field) => {
                let read = self.read_steps(name, &text(), &mut parsed.errors);
                let mut steps = parsed.errors.record(read).unwrap_or_default();
                // Nothing is saved after an error. This avoids a second one about missing steps.
                if steps.is_empty() && !parsed.errors.is_empty() {
                    steps.push(v1::HttpStep::default());
                }
                parsed.set(field, Ok(steps));
            }
            // These have no flag. Each key of a map has its own.
            ValueType::Name | ValueType::Map(_) | ValueType::Kind(..) => {}
        }
    }

    /// The values of a flag as they were typed. Empty if the command has no such flag.
    fn raw(&self, id: &str) -> Vec<String> {
        let occurrences = self.matches.try_get_raw_occurrences(id).ok().flatten();
        let mut values = Vec::new();
        for pieces in occurrences.into_iter().flatten() {
            let pieces = pieces.map(|text| text.to_string_lossy().into_owned());
            values.extend(commas::rejoin(pieces));
        }
        values
    }

    fn one<T: Any + Clone + Default + Send + Sync>(&self, id: &str) -> T {
        self.matches.get_one(id).cloned().unwrap_or_default()
    }

    fn all<T: Any + Clone + Send + Sync>(&self, id: &str) -> Vec<T> {
        let values = self.matches.get_many(id);
        values.into_iter().flatten().cloned().collect()
    }
}

impl<M: FromFlags> ParsedFlags<M> {
    /// Sets a field. Its path is added to the mask even if parsing failed.
    fn set<T>(&mut self, field: &Field<M, T>, read: Result<T, Failure>) {
        self.mask.push(format!("{}{}", M::WITHIN, field.path));
        if let Some(value) = self.errors.record(read) {
            (field.set)(&mut self.message, value);
        }
    }
}

/// Converts a parse error to a failure that identifies the flag.
fn invalid_flag<E: Into<Unreadable>>(flag: &str, code: u8) -> impl Fn(E) -> Failure {
    move |error| {
        let Unreadable { message, remedy } = error.into();
        Failure::new(code, format!("{flag}: {message}"), remedy)
    }
}

fn word(flag: &str, words: &Words, text: &str) -> Result<i32, Failure> {
    value::word(words, text).map_err(invalid_flag(flag, exit::FAILED))
}

/// Rejects an empty value instead of assuming UTC, because it suggests an unset variable.
fn time_zone(flag: &str, input: String) -> Result<String, Failure> {
    if input.trim().is_empty() {
        let hint = "use a time zone such as Europe/Berlin or UTC";
        return Err(Failure::usage(format!("{flag}: must not be empty"), hint));
    }
    if input == local_zone::LOCAL {
        return local_zone::name();
    }
    Ok(input)
}

/// Labels of the form key=value. An empty string is an error, because a filter would select more
/// without it.
pub(crate) fn labels(values: &[String]) -> Result<HashMap<String, String>, Failure> {
    if values.iter().any(String::is_empty) {
        return Err(empty::error("--label"));
    }
    label_map("--label", values, |text| Ok(parse_labels(text)?))
}

/// Like [`labels`] for any flag, but skips empty strings.
fn label_map(
    flag: &str,
    values: &[String],
    parse: impl Fn(&str) -> Result<Vec<(String, String)>, Unreadable>,
) -> Result<HashMap<String, String>, Failure> {
    let lists: Vec<_> = parse_all(values, |text| {
        parse(text).map_err(invalid_flag(flag, exit::USAGE))
    })?;
    let mut labels = HashMap::new();
    for (key, value) in lists.concat() {
        let previous = labels.insert(key.clone(), value.clone());
        if let Some(previous) = previous.filter(|previous| *previous != value) {
            crate::output::note(&format!(
                "warning: {flag} `{key}` is specified twice; using `{value}` and ignoring `{previous}`"
            ));
        }
    }
    Ok(labels)
}

/// Parses all non-empty values, and collects all errors.
fn parse_all<T, C: FromIterator<T>>(
    values: &[String],
    read: impl Fn(&str) -> Result<T, Failure>,
) -> Result<C, Failure> {
    let mut errors = FlagErrors::default();
    let values = values.iter().filter(|text| !text.is_empty());
    let read = values
        .filter_map(|text| errors.record(read(text)))
        .collect();
    errors.or(read)
}

fn header(flag: &str, text: &str) -> Result<v1::Header, Failure> {
    let header = value::header(text).map_err(invalid_flag(flag, exit::FAILED))?;
    let value = header_value(flag, &header.value)?;
    Ok(v1::Header { value, ..header })
}

fn pair(flag: &str, text: &str) -> Result<v1::NamedValue, Failure> {
    let pair = value::pair(text).map_err(invalid_flag(flag, exit::USAGE))?;
    let value = header_value(flag, &pair.value)?;
    Ok(v1::NamedValue { value, ..pair })
}

fn basic(flag: &str, input: &str) -> Result<v1::BasicAuth, Failure> {
    let text = secret(flag, input)?;
    if text.is_empty() {
        return Ok(v1::BasicAuth::default());
    }
    value::basic(&text).map_err(invalid_flag(flag, exit::USAGE))
}

fn body(flag: &str, input: String) -> Result<String, Failure> {
    let text = match input.strip_prefix('@') {
        Some(path) => {
            let text = context::file(flag, path, BODY_MAX as u64)?;
            text.trim_end_matches(['\n', '\r']).to_owned()
        }
        None => input,
    };
    if text.len() > BODY_MAX {
        return Err(Failure::usage(
            format!("{flag}: exceeds the limit of 1 MiB"),
            "use a smaller body",
        ));
    }
    Ok(text)
}

/// Loads an image file. An empty path means no image.
fn image(flag: &str, path: &str) -> Result<String, Failure> {
    let read = logo::read(path, Path::new(""));
    read.map_err(|error| Failure::new(exit::FAILED, format!("{flag}: {error}"), logo::REMEDY))
}

/// `5m=CHANNEL,CHANNEL`.
fn step(flag: &str, text: &str) -> Result<v1::RouteStep, Failure> {
    value::step(text).map_err(|error| {
        let hint = format!("use {flag} 5m=CHANNEL");
        Failure::usage(format!("{flag}: {}", error.message), hint)
    })
}

#[cfg(test)]
mod tests;
