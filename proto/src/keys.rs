//! Tables of all configuration keys. Each row defines a key's name in files, value type, API field,
//! help text and flag.
//!
//! CLI flags, file parsing and validation, `export`, the JSON Schema and the dashboard's forms are
//! all derived from these tables. To add a key, add a row.

use std::collections::HashMap;

use crate::v1;

/// Inserts the keys that monitors and heartbeats share at the `;`. Uses the caller's `spec!` and imports.
macro_rules! with_alerting_keys {
    ($($before:expr),+; $($after:expr,)+) => { &[
        $($before,)+
        key("severity", Word(&SEVERITIES, spec!(severity)), "Incident severity: critical, warning or info")
            .default(|_| "critical")
            .flag("--severity <SEVERITY>"),
        key("labels", Labels(spec!(labels)), "Labels for routing and filtering").also("label")
            .flag_with_help("--label <K=V>", "Label for routing and filtering, as key=value"),
        key("notify", Names(spec!(notify)), "Channels to notify instead of the default channels; routes add to them")
            .flag("--notify <CHANNEL>"),
        key("depends_on", Names(spec!(depends_on)),
            "Monitors and heartbeats that it depends on, up to 10; its notifications are held while one is down")
            .flag("--depends-on <NAME>"),
        key("description", Text(spec!(description)),
            "Notes for responders, shown in the dashboard and in notifications; up to 1,000 characters")
            .flag("--description <TEXT>").allow_hyphen(),
        key("runbook_url", Text(spec!(runbook_url)), "HTTP or HTTPS URL of the runbook, linked from incidents and notifications")
            .flag("--runbook-url <URL>"),
        $($after,)+
    ] };
}

#[macro_use]
mod field;
mod api_path;
mod channel;
pub mod check;
mod heartbeat;
mod matchers;
mod monitor;
mod objective;
mod presentation;
mod route;
mod silence;
mod status_page;
pub mod text;

pub use channel::REPORT;
pub use channel::{CHANNEL, REGION};
pub use check::multistep::HTTP_STEP;
pub use field::{Case, Field};
pub use heartbeat::HEARTBEAT;
pub use matchers::MatcherFields;
pub use monitor::MONITOR;
pub use objective::OBJECTIVE;
pub use presentation::{Presentation, Summary, Syntax};
pub use route::{MATCH, ROUTE, STEP};
pub use silence::{MAINTENANCE, SILENCE};
pub use status_page::STATUS_PAGE;

/// The top-level lists of a configuration file, with their descriptions.
pub const LISTS: [(&str, &str); 9] = [
    ("regions", "Regions from which agents run checks"),
    ("channels", "Notification channels"),
    ("routes", "Rules that send notifications to channels"),
    ("monitors", "Targets that agents check"),
    ("heartbeats", "Jobs that report to a ping URL"),
    ("status_pages", "Public status pages"),
    ("silences", "Silences, such as quiet hours"),
    ("maintenance", "Maintenance windows"),
    (
        "objectives",
        "Uptime targets of services, with error budgets",
    ),
];

/// A map with known keys, which sets fields of the message `M`.
pub struct Table<M: 'static> {
    /// The described object, with its article: `a monitor`.
    pub noun: &'static str,
    /// In output order.
    pub keys: &'static [Key<M>],
    pub one_of: Option<OneOf>,
}

/// A group of keys of which exactly one must be specified.
pub struct OneOf {
    pub keys: &'static [&'static str],
    /// The term for a key of this group in error messages: `type`.
    pub noun: &'static str,
    /// The hint shown if several are specified.
    pub remedy: &'static str,
    /// Dependent keys, each with the group member that it belongs to.
    pub parts: &'static [(&'static str, &'static str)],
}

impl OneOf {
    /// The rule that a monitor or channel has exactly one type.
    const fn kind(keys: &'static [&'static str]) -> Self {
        Self {
            keys,
            noun: "type",
            remedy: "define a separate entry for each",
            parts: &[],
        }
    }
}

/// A configuration key.
pub struct Key<M: 'static> {
    /// The name in configuration files.
    pub name: &'static str,
    /// An accepted alias.
    pub also: Option<&'static str>,
    pub value: ValueType<M>,
    pub required: bool,
    /// The description in the reference, the JSON Schema and forms.
    pub help: &'static str,
    pub flag: Option<Flag>,
    /// The default value, which `export` omits.
    pub default: fn(&M) -> &'static str,
    /// How a text value is read and masked.
    pub syntax: Syntax,
    /// How forms, help and summaries display it.
    pub presentation: Presentation,
    /// The documented default, if it differs from `default`.
    default_text: Option<&'static str>,
}

/// The CLI flag for a key.
pub struct Flag {
    /// As help shows it: `--every <DURATION>`.
    usage: &'static str,
    pub help: &'static str,
    /// Whether its value may begin with `-`.
    pub allows_hyphen: bool,
}

/// The type of a key's value, and the field that it sets.
pub enum ValueType<M: 'static> {
    /// The name of the object, which is not a field of `M`.
    Name,
    /// A string of one or more lines.
    Text(Field<M, String>),
    /// A string whose flag can also read a file.
    Body(Field<M, String>),
    /// A secret `Body`. `keep` retains the stored value.
    SecretBody(Field<M, String>),
    /// An image as a `data:` URL. Flags and configuration files specify a path.
    Image(Field<M, String>),
    /// PEM certificates. Flags and configuration files specify a path.
    Certificates(Field<M, String>),
    /// A secret PEM private key. Flags and configuration files specify a path.
    PrivateKey(Field<M, String>),
    /// A time zone name. An empty flag value, as from an unset shell variable, is rejected.
    TimeZone(Field<M, String>),
    /// A secret string. `keep` retains the stored value.
    Secret(Field<M, String>),
    /// `user:password`; a secret.
    Basic(Field<M, v1::BasicAuth>),
    /// An enum value.
    Word(&'static Words, Field<M, i32>),
    /// An enum value or a list of them.
    Words(&'static Words, Field<M, Vec<i32>>),
    /// One or more event names from [`vigilmon_common::notify::channel::event`].
    Events(Field<M, Vec<String>>),
    /// Such as `30s`.
    Duration(Field<M, prost_types::Duration>),
    /// A duration or a list of them.
    Durations(Field<M, Vec<prost_types::Duration>>),
    /// A non-negative integer.
    Count(Field<M, u32>),
    /// A boolean.
    Boolean(Field<M, bool>),
    /// A string or a list of strings.
    Texts(Field<M, Vec<String>>),
    /// Like `Texts`, but without commas, which separate the values in a flag.
    Names(Field<M, Vec<String>>),
    /// Like `Names`, but an edit cannot remove all of them.
    Regions(Field<M, Vec<String>>),
    /// A string or a list of strings, joined by commas.
    Joined(Field<M, String>),
    /// A map of strings, or one or more `key=value` strings.
    Labels(Field<M, HashMap<String, String>>),
    /// Like `Labels`, but strings may use every operator.
    Matchers(MatcherFields<M>),
    /// A map of strings, or one or more `Name: value` strings. `keep` retains a stored secret.
    RequestHeaders(Field<M, Vec<v1::Header>>),
    /// Response headers. Like `RequestHeaders`, but without secrets.
    ResponseHeaders(Field<M, Vec<v1::Header>>),
    /// A list of escalation steps, each a map with the keys of [`STEP`].
    Steps(Field<M, Vec<v1::RouteStep>>),
    /// A map with known keys.
    Map(&'static Table<M>),
    /// A map whose presence selects the check or channel type.
    Kind(&'static Table<M>, Case<M>),
    /// A map of strings, or one or more `name=value` strings. It keeps its order and repeated names.
    Pairs(Field<M, Vec<v1::NamedValue>>),
    /// `Pairs` whose values are secrets. `keep` retains the stored value of the same name.
    Secrets(Field<M, Vec<v1::NamedValue>>),
    /// A list of maps with the keys of [`HTTP_STEP`]. Its text form only describes them.
    HttpSteps(Field<M, Vec<v1::HttpStep>>),
}

/// The names of an enum's values.
pub struct Words {
    /// The term for a value in error messages: `severity`.
    pub noun: &'static str,
    /// Names and numbers, in display order.
    pub all: &'static [(&'static str, i32)],
    /// Values that are accepted but not displayed.
    pub unlisted: &'static [(&'static str, i32)],
    /// The hint for an invalid value. If `None`, clap rejects invalid values and help lists the
    /// valid ones.
    pub remedy: Option<&'static str>,
}

static SEVERITIES: Words = Words {
    noun: "severity",
    all: &[
        ("critical", v1::Severity::Critical as i32),
        ("warning", v1::Severity::Warning as i32),
        ("info", v1::Severity::Info as i32),
    ],
    unlisted: &[],
    remedy: Some("use critical, warning or info"),
};

/// Finds the flag for a key path such as `http.method`, in any resource type.
#[must_use]
pub fn flag_of(path: &str) -> Option<&'static Flag> {
    let in_monitors = MONITOR.flag(path).or_else(|| HEARTBEAT.flag(path));
    let in_routing = || CHANNEL.flag(path).or_else(|| ROUTE.flag(path));
    // Status pages come first, because their `monitors` key is also an alias in matchers.
    let in_page_or_matcher = || STATUS_PAGE.flag(path).or_else(|| MATCH.flag(path));
    let found = in_monitors.or_else(in_routing).or_else(in_page_or_matcher);
    found.or_else(|| OBJECTIVE.flag(path))
}

/// Replaces flags with key names (`--json` with `json`), for messages shown outside the CLI.
#[must_use]
pub fn without_flags(text: &str) -> String {
    let is_ours = |id: &str| {
        let in_monitors = MONITOR.has_flag(id) || HEARTBEAT.has_flag(id);
        in_monitors || CHANNEL.has_flag(id) || ROUTE.has_flag(id)
    };
    let mut output = String::new();
    let text = without_edit_note(text);
    let mut rest = text.as_str();
    while let Some((before, after)) = rest.split_once("--") {
        let end = after.find(|c: char| !c.is_ascii_lowercase() && c != '-');
        let (id, after) = after.split_at(end.unwrap_or(after.len()));
        output.push_str(before);
        // A name can contain two hyphens too.
        match is_ours(id) && !before.ends_with(char::is_alphanumeric) {
            true => output.push_str(&id.replace('-', "_")),
            false => output.extend(["--", id]),
        }
        rest = after;
    }
    output + rest
}

/// Removes the note on the flags that change single entries of a list, which only the CLI has.
fn without_edit_note(text: &str) -> String {
    let (before, note) = text
        .split_once(" (in an edit, use --")
        .unwrap_or((text, ""));
    [before, note.split_once(')').map_or("", |(_, after)| after)].concat()
}

/// A remedy without its closing note on the flag that clears a stored value. `None` if it has none.
#[must_use]
pub fn without_clearing_note(remedy: &str) -> Option<&str> {
    let start = remedy.strip_suffix(" clears a stored value)")?;
    start.rsplit_once(" (").map(|(remedy, _)| remedy)
}

impl<M: 'static> Table<M> {
    fn has_flag(&self, id: &str) -> bool {
        self.keys.iter().any(|key| match &key.value {
            ValueType::Map(table) | ValueType::Kind(table, _) => table.has_flag(id),
            _ => key.flag.as_ref().is_some_and(|flag| flag.id() == id),
        })
    }

    fn flag(&self, path: &str) -> Option<&'static Flag> {
        let (name, below) = path.split_once('.').unwrap_or((path, ""));
        let key = self.key(name)?;
        match &key.value {
            ValueType::Map(table) | ValueType::Kind(table, _) => table.flag(below),
            _ => key.flag.as_ref(),
        }
    }

    /// The described object, without its article: `monitor`.
    #[must_use]
    pub fn noun(&self) -> &'static str {
        self.noun
            .split_once(' ')
            .map_or(self.noun, |(_, noun)| noun)
    }

    #[must_use]
    pub fn names(&self) -> Vec<&'static str> {
        self.keys.iter().map(|key| key.name).collect()
    }

    /// Looks up a key by name or alias.
    #[must_use]
    pub fn key(&self, name: &str) -> Option<&'static Key<M>> {
        let named = |key: &&Key<M>| key.name == name || key.also == Some(name);
        self.keys.iter().find(named)
    }
}

impl<M: 'static> ValueType<M> {
    /// Whether this is a list type that also accepts a single value.
    #[must_use]
    pub const fn is_list(&self) -> bool {
        matches!(
            self,
            Self::Texts(_)
                | Self::Names(_)
                | Self::Regions(_)
                | Self::Joined(_)
                | Self::Words(..)
                | Self::Events(_)
                | Self::Durations(_)
        )
    }

    /// Whether this is a map of strings or a list of pairs.
    #[must_use]
    pub const fn is_pairs(&self) -> bool {
        matches!(
            self,
            Self::Labels(_)
                | Self::Matchers(_)
                | Self::RequestHeaders(_)
                | Self::ResponseHeaders(_)
                | Self::Pairs(_)
                | Self::Secrets(_)
        )
    }
}

const fn key<M: 'static>(name: &'static str, value: ValueType<M>, help: &'static str) -> Key<M> {
    Key {
        name,
        also: None,
        value,
        required: false,
        help,
        flag: None,
        default: |_| "",
        syntax: Syntax::Plain,
        presentation: Presentation::DEFAULT,
        default_text: None,
    }
}

/// The name of a channel, a route, a monitor or a heartbeat.
const fn name<M: 'static>() -> Key<M> {
    let help = "Unique name: 1 to 100 letters, digits, spaces and the characters . _ - ' : & ( ) #";
    key("name", ValueType::Name, help).required()
}

impl<M: Default + 'static> Key<M> {
    /// The default as help and the reference show it, if there is one.
    #[must_use]
    pub fn documented_default(&self) -> Option<&'static str> {
        let omitted = || Some((self.default)(&M::default())).filter(|text| !text.is_empty());
        self.default_text.or_else(omitted)
    }
}

impl<M: 'static> Key<M> {
    const fn required(mut self) -> Self {
        self.required = true;
        self
    }

    const fn also(mut self, name: &'static str) -> Self {
        self.also = Some(name);
        self
    }

    const fn default(mut self, default: fn(&M) -> &'static str) -> Self {
        self.default = default;
        self
    }

    /// Documents a default that `export` writes out or that depends on other keys.
    const fn default_text(mut self, text: &'static str) -> Self {
        self.default_text = Some(text);
        self
    }

    /// Adds a flag with the same help as the key.
    const fn flag(self, usage: &'static str) -> Self {
        let help = self.help;
        self.flag_with_help(usage, help)
    }

    const fn flag_with_help(mut self, usage: &'static str, help: &'static str) -> Self {
        self.flag = Some(Flag {
            usage,
            help,
            allows_hyphen: false,
        });
        self
    }

    /// Lets the value of its flag begin with `-`.
    const fn allow_hyphen(mut self) -> Self {
        if let Some(flag) = &mut self.flag {
            flag.allows_hyphen = true;
        }
        self
    }
}

impl Flag {
    /// The name with its dashes: `--every`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.usage
            .split_once(' ')
            .map_or(self.usage, |(name, _)| name)
    }

    /// The name without its dashes: `every`.
    #[must_use]
    pub fn id(&self) -> &'static str {
        self.name().trim_start_matches('-')
    }

    /// The value placeholder: `DURATION`.
    #[must_use]
    pub fn value_name(&self) -> &'static str {
        let value = self.usage.split_once(" <").map_or("", |(_, value)| value);
        value.trim_end_matches('>')
    }
}

impl Words {
    /// The enum number for a name, ignoring case.
    #[must_use]
    pub fn number(&self, word: &str) -> Option<i32> {
        let mut all = self.all.iter().chain(self.unlisted);
        let found = all.find(|(known, _)| known.eq_ignore_ascii_case(word.trim()));
        found.map(|(_, number)| *number)
    }

    /// The name for an enum number, or an empty string if it is unknown.
    #[must_use]
    pub fn word(&self, number: i32) -> &'static str {
        let mut all = self.all.iter().chain(self.unlisted);
        let found = all.find(|(_, known)| *known == number);
        found.map_or("", |(word, _)| word)
    }

    /// All displayed names.
    #[must_use]
    pub fn list(&self) -> Vec<&'static str> {
        self.all.iter().map(|(word, _)| *word).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_flags_replaces_flags_with_key_names() {
        for (input, expected) in [
            (
                "use --json '$.a == 1' instead",
                "use json '$.a == 1' instead",
            ),
            (
                "set it with --header (in an edit, use --add-header).",
                "set it with header.",
            ),
            ("add --connect-to 10.0.0.1", "add connect_to 10.0.0.1"),
            (
                "`--slack URL`, or `slack:` in a configuration file",
                "`slack URL`, or `slack:` in a configuration file",
            ),
            (
                "start it with --allow-net 10.0.0.0/8",
                "start it with --allow-net 10.0.0.0/8",
            ),
            ("a -- b", "a -- b"),
        ] {
            assert_eq!(without_flags(input), expected);
        }
    }
}
