//! The entries of list settings, and the `--add-X` and `--remove-X` flags that change single entries.
//!
//! Entries are handled as the text that the flag accepts. The API returns `…` for a secret and keeps
//! the stored secret when it receives `…`, so the other entries can be sent back unchanged.

use std::collections::BTreeMap;

use clap::{Arg, ArgAction};
use vigilmon_common::duration;
use vigilmon_common::matcher::{Matcher, Operator, parse_labels};
use vigilmon_common::name::is_same;
use vigilmon_common::shell::shell_word;
use vigilmon_common::status_page::EntryParts;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{Flag, Key, ValueType, text as value};

use super::{FlagErrors, Flags, FromFlags, header, invalid_flag, label_map, pair};
use crate::failure::{Failure, exit};

/// The entries to add to and remove from one list.
pub(super) struct ListChange<M: 'static> {
    key: &'static Key<M>,
    flag: &'static Flag,
    add: Vec<String>,
    remove: Vec<String>,
}

/// The update mask path of a list setting, or `None` if the setting is not a list.
pub(super) fn list_path<M>(key: &Key<M>) -> Option<&'static str> {
    match &key.value {
        ValueType::Texts(field)
        | ValueType::Names(field)
        | ValueType::Regions(field)
        | ValueType::Events(field) => Some(field.path),
        ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => Some(field.path),
        ValueType::Words(_, field) => Some(field.path),
        ValueType::Durations(field) => Some(field.path),
        ValueType::Labels(field) => Some(field.path),
        ValueType::Matchers(fields) => Some(fields.labels.path),
        ValueType::Steps(field) => Some(field.path),
        ValueType::Secrets(field) => Some(field.path),
        _ => None,
    }
}

/// The `--add-X` and `--remove-X` flags of a list. To keep the help short, it lists only those for
/// labels, request headers and secrets.
pub(super) fn args<M>(key: &Key<M>, flag: &'static Flag) -> [Arg; 2] {
    let (add_help, remove_help, remove_value) = match key.value {
        ValueType::Matchers(_) => (
            "Add a matcher, and keep the others; key=value replaces the value of that key (repeatable)",
            "Remove a matcher, or all matchers of a key (repeatable)",
            "KEY|MATCHER",
        ),
        ValueType::Labels(_) if key.has_label_text() => (
            "Add a label or change its value, and keep the other labels (repeatable)",
            "Remove a label (repeatable)",
            "KEY",
        ),
        ValueType::RequestHeaders(_) => (
            "Add a header or change its value, and keep the other headers (repeatable)",
            "Remove a header (repeatable)",
            "NAME",
        ),
        ValueType::Secrets(_) => (
            "Add a secret or change its value, and keep the other secrets (repeatable)",
            "Remove a secret (repeatable)",
            "NAME",
        ),
        _ => ("", "", flag.value_name()),
    };
    let has_commas = super::arg(key, flag).get_value_delimiter();
    let is_plural = matches!(key.value, ValueType::Names(_) | ValueType::Regions(_));
    let singular = flag.id().strip_suffix('s').filter(|_| is_plural);
    let alias = singular.or(key.also).filter(|alias| *alias != flag.id());
    let arg = |verb: &str, value_name: &'static str, help: &'static str| {
        let id = format!("{verb}-{}", flag.id());
        Arg::new(id.clone())
            .long(id)
            .aliases(alias.map(|alias| format!("{verb}-{alias}")))
            .value_name(value_name)
            .value_delimiter(has_commas)
            .action(ArgAction::Append)
            .conflicts_with(flag.id())
            .help(help)
            .hide(help.is_empty())
    };
    [
        arg("add", flag.value_name(), add_help),
        arg("remove", remove_value, remove_help),
    ]
}

/// The entries that are in effect: those of the message, or else those of the default.
pub(super) fn effective<M: FromFlags>(key: &Key<M>, message: &M) -> Vec<String> {
    let entries = stored(key, message);
    // A default such as `all` or `all except system` does not spell out its entries.
    let default = key.documented_default();
    match default.filter(|text| !["all", "always"].contains(text) && !text.contains(' ')) {
        Some(default) if entries.is_empty() => default.split(',').map(str::to_owned).collect(),
        _ => entries,
    }
}

/// The entries of a list in a message. An escalation step has one entry per channel.
fn stored<M>(key: &Key<M>, message: &M) -> Vec<String> {
    let texts = key.texts(message);
    if !matches!(key.value, ValueType::Steps(_)) {
        return texts;
    }
    let steps = texts.iter().filter_map(|step| step.split_once('='));
    steps
        .flat_map(|(after, to)| {
            let channels = to.split(", ").filter(|channel| !channel.is_empty());
            channels.map(move |channel| format!("{after}={channel}"))
        })
        .collect()
}

/// A value as a shell argument on one line. Only the name of a secret header is shown.
pub(super) fn quoted(entry: &str) -> String {
    let name = entry
        .strip_suffix(MASK)
        .and_then(|it| it.strip_suffix(": "));
    let entry = name.unwrap_or(entry);
    let escape = |c: char| match c.is_control() {
        true => c.escape_default().to_string(),
        false => c.to_string(),
    };
    shell_word(&entry.chars().map(escape).collect::<String>())
}

impl<M: FromFlags> Flags<M> {
    /// The first of `--X`, `--add-X` and `--remove-X` that was specified.
    pub(super) fn specified_as(&self, flag: &Flag) -> Option<String> {
        let ids = ["", "add-", "remove-"].map(|verb| format!("{verb}{}", flag.id()));
        let id = ids.into_iter().find(|id| !self.raw(id).is_empty())?;
        Some(format!("--{id}"))
    }

    /// Parses the `--add-X` and `--remove-X` flags of a list.
    pub(super) fn list_change(
        &self,
        key: &'static Key<M>,
        flag: &'static Flag,
        errors: &mut FlagErrors,
    ) -> ListChange<M> {
        type Parse<M> = fn(&Key<M>, &str, &str) -> Result<Vec<String>, Failure>;
        let mut read = |verb: &str, parse: Parse<M>| -> Vec<String> {
            let id = format!("{verb}-{}", flag.id());
            let name = format!("--{id}");
            let entries = self.raw(&id).into_iter().map(|text| match text.as_str() {
                "" => Err(super::empty::error(&name)),
                text => parse(key, &name, text),
            });
            let entries = entries.filter_map(|read| errors.record(read));
            entries.flatten().collect()
        };
        let (add, remove) = (read("add", parse_entry), read("remove", parse_pattern));
        if matches!(key.value, ValueType::Labels(_)) {
            errors.record(label_map(flag.name(), &add, |text| key.map_entries(text)));
        }
        ListChange {
            key,
            flag,
            add,
            remove,
        }
    }
}

/// Converts the value of `--add-X` to entries in the form that the API returns.
fn parse_entry<M: FromFlags>(key: &Key<M>, flag: &str, text: &str) -> Result<Vec<String>, Failure> {
    match key.value {
        ValueType::Matchers(_) => {
            let matchers = Matcher::parse_list(text).map_err(invalid_flag(flag, exit::USAGE))?;
            Ok(matchers.iter().map(Matcher::to_string).collect())
        }
        ValueType::Labels(_) if key.has_label_text() => {
            let labels = parse_labels(text).map_err(invalid_flag(flag, exit::USAGE))?;
            let text = |(key, value): (String, String)| Matcher::equal(key, value).to_string();
            Ok(labels.into_iter().map(text).collect())
        }
        ValueType::Labels(_) => {
            key.map_entries(text)
                .map_err(invalid_flag(flag, exit::USAGE))?;
            Ok(vec![text.to_owned()])
        }
        ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_) => {
            let header = header(flag, text)?;
            let name = header.name.to_ascii_lowercase();
            Ok(vec![format!("{name}: {}", header.value)])
        }
        ValueType::Secrets(_) => {
            let secret = pair(flag, text)?;
            Ok(vec![format!("{}={}", secret.name, secret.value)])
        }
        _ => {
            let mut message = M::default();
            if let Some(invalid) = key.read(&[text.to_owned()], &mut message).pop() {
                return Err(invalid_flag(flag, exit::USAGE)(invalid));
            }
            let entries = stored(key, &message);
            if entries.is_empty() {
                return Err(super::empty::error(flag));
            }
            Ok(entries)
        }
    }
}

/// Converts the value of `--remove-X`, which is an entry or only its name.
fn parse_pattern<M: FromFlags>(
    key: &Key<M>,
    flag: &str,
    text: &str,
) -> Result<Vec<String>, Failure> {
    match key.value {
        _ if key.has_label_text() && text.contains(['=', '~']) => parse_entry(key, flag, text),
        ValueType::Labels(_) | ValueType::Matchers(_) => Ok(vec![text.to_owned()]),
        ValueType::Secrets(_) => Ok(text.split('=').take(1).map(str::to_owned).collect()),
        ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_) => {
            Ok(vec![match value::header(text) {
                Ok(header) if header.value.is_empty() => header.name.to_ascii_lowercase(),
                Ok(header) => format!("{}: {}", header.name.to_ascii_lowercase(), header.value),
                Err(_) => text.trim().to_ascii_lowercase(),
            }])
        }
        ValueType::Steps(_) => match duration::parse(text) {
            Ok(after) => Ok(vec![duration::format(after)]),
            Err(_) => parse_entry(key, flag, text),
        },
        _ => parse_entry(key, flag, text),
    }
}

impl<M: FromFlags> ListChange<M> {
    /// Sets the list in `update` to that of `stored` with this change applied, and returns its paths.
    pub(super) fn apply(&self, stored: &M, update: &mut M) -> Result<Vec<String>, Failure> {
        let present = effective(self.key, stored);
        let default = self.key.documented_default();
        let (id, name) = (self.flag.id(), self.flag.name());
        // Adding one entry to a matcher that matches everything would exclude all the others.
        if let (Some(default), true) = (default, present.is_empty()) {
            let message =
                format!("{name} has no entries to change: its default ({default}) applies");
            let hint = format!("specify the whole list with {name}");
            return Err(Failure::new(exit::FAILED, message, hint));
        }
        let mut errors = FlagErrors::default();
        for pattern in &self.remove {
            if !present.iter().any(|entry| self.matches(pattern, entry)) {
                errors.record::<()>(Err(self.absent(pattern, &present)));
            }
        }
        let mut entries = errors.or(present)?;
        entries.retain(|entry| !self.remove.iter().any(|it| self.matches(it, entry)));
        self.add_to(&mut entries);
        if let (Some(default), true) = (default, entries.is_empty()) {
            let message = format!(
                "--remove-{id}: cannot remove the last entry, because the default ({default}) \
                 would apply"
            );
            let hint =
                format!("add another entry with --add-{id}, or replace the list with {name}");
            return Err(Failure::new(exit::FAILED, message, hint));
        }
        self.write(entries, update)?;
        let paths = match &self.key.value {
            ValueType::Matchers(fields) => fields.paths().to_vec(),
            _ => Vec::from_iter(list_path(self.key)),
        };
        Ok(paths
            .iter()
            .map(|path| format!("{}{path}", M::WITHIN))
            .collect())
    }

    /// Appends new entries. One that has the name of an existing entry takes its place.
    fn add_to(&self, entries: &mut Vec<String>) {
        if self.key.has_label_text() {
            return self.add_labels_to(entries);
        }
        let replaces = !matches!(self.key.value, ValueType::Steps(_));
        let add: Vec<String> = self
            .add
            .iter()
            .map(|added| self.completed(added, entries))
            .collect();
        for added in &add {
            let name = self.name_of(added);
            let has_name = |entry: &String| is_same(self.name_of(entry), name);
            let is_present = |entry: &String| entry == added || (name == added && has_name(entry));
            let is_outdated = |entry: &String| replaces && has_name(entry) && !add.contains(entry);
            if entries.iter().any(is_present) {
                continue;
            }
            let position = entries.iter().position(is_outdated);
            entries.retain(|entry| !is_outdated(entry));
            entries.insert(position.unwrap_or(entries.len()), added.clone());
        }
    }

    /// Appends new matchers. An equality replaces the equality of the same key.
    fn add_labels_to(&self, entries: &mut Vec<String>) {
        let equality_key = |entry: &String| {
            let equality = matcher(entry).filter(|it| it.operator == Operator::Equal);
            equality.map(|it| it.key)
        };
        let replaced = Vec::from_iter(self.add.iter().filter_map(equality_key));
        entries.retain(|entry| equality_key(entry).is_none_or(|key| !replaced.contains(&key)));
        entries.extend(self.add.iter().cloned());
    }

    /// A status page entry with the group and the public name of the existing one, where it omits them.
    fn completed(&self, added: &str, entries: &[String]) -> String {
        let new = EntryParts::of(added);
        let old = entries
            .iter()
            .map(|entry| EntryParts::of(entry))
            .find(|old| is_same(old.name, new.name));
        let (ValueType::Names(_), Some(old)) = (&self.key.value, old) else {
            return added.to_owned();
        };
        let group = new.group.or(old.group).map(|group| format!("{group}/"));
        let public = new.public.or(old.public).map(|public| format!("={public}"));
        [
            &group.unwrap_or_default(),
            old.name,
            &public.unwrap_or_default(),
        ]
        .concat()
    }

    fn write(&self, mut entries: Vec<String>, update: &mut M) -> Result<(), Failure> {
        match &self.key.value {
            // `Key::read` would reject a key that is added twice.
            ValueType::Labels(field) => {
                let parse = |text: &str| self.key.map_entries(text);
                (field.set)(update, label_map(self.flag.name(), &entries, parse)?);
                return Ok(());
            }
            ValueType::Steps(_) => entries = steps(&entries),
            _ => {}
        }
        let invalid = self.key.read(&entries, update).pop();
        invalid.map_or(Ok(()), |invalid| {
            Err(invalid_flag(self.flag.name(), exit::FAILED)(invalid))
        })
    }

    /// What identifies an entry: a parameter's key, a header's name, a step's delay or a monitor's name.
    fn name_of<'a>(&self, entry: &'a str) -> &'a str {
        let before = |separator: char| entry.split(separator).next().unwrap_or(entry);
        match self.key.value {
            ValueType::Labels(_) | ValueType::Secrets(_) | ValueType::Steps(_) => before('='),
            ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_) => before(':'),
            ValueType::Names(_) => EntryParts::of(entry).name,
            _ => entry,
        }
    }

    fn matches(&self, pattern: &str, entry: &str) -> bool {
        // The coordinator normalizes the spaces around the operator of a JSON assertion.
        if self.flag.id() == "json" && unspaced(pattern) == unspaced(entry) {
            return true;
        }
        if self.key.has_label_text() {
            return is_same(pattern, entry) || matcher(entry).is_some_and(|it| it.key == pattern);
        }
        let name = self.name_of(entry);
        // The value of a secret header is unknown, so only its name can be compared.
        let is_secret = entry == format!("{name}: {MASK}");
        is_same(pattern, entry)
            || is_same(pattern, name)
            || (is_secret && self.name_of(pattern) == name)
    }

    fn absent(&self, pattern: &str, present: &[String]) -> Failure {
        let shown = match self.key.value {
            // The value may be a secret.
            ValueType::RequestHeaders(_) if pattern != self.name_of(pattern) => {
                format!("{} with this value", quoted(self.name_of(pattern)))
            }
            _ => quoted(pattern),
        };
        let message = format!("--remove-{}: {shown} is not in the list", self.flag.id());
        let present: Vec<String> = present.iter().map(|entry| quoted(entry)).collect();
        let hint = match present.is_empty() {
            true => "the list is empty; omit the flag".to_owned(),
            false => format!("specify one of: {}", present.join(", ")),
        };
        Failure::new(exit::FAILED, message, hint)
    }
}

/// The matcher that an entry of label text stands for.
fn matcher(entry: &str) -> Option<Matcher> {
    Matcher::parse_list(entry).ok()?.pop()
}

/// An assertion without the whitespace outside its quoted strings.
fn unspaced(assertion: &str) -> String {
    let mut is_quoted = false;
    let mut text = assertion.to_owned();
    text.retain(|c| {
        is_quoted ^= matches!(c, '"' | '\'');
        is_quoted || !c.is_whitespace()
    });
    text
}

/// Groups `DELAY=CHANNEL` entries into escalation steps, ordered by delay.
fn steps(entries: &[String]) -> Vec<String> {
    let mut steps = BTreeMap::new();
    for (after, channel) in entries.iter().filter_map(|entry| entry.split_once('=')) {
        steps
            .entry(duration::parse(after).ok())
            .and_modify(|step: &mut String| step.extend([",", channel]))
            .or_insert_with(|| format!("{after}={channel}"));
    }
    steps.into_values().collect()
}
