//! What an importer produces: objects that refer to each other by ID, with their warnings.

use std::collections::HashSet;

use vigilmon_common::annotations::DESCRIPTION_MAX;
use vigilmon_common::monitor::draft::LABELS_MAX;
use vigilmon_common::redact;

use super::report::one_line;
use super::{Fields, Text, names};

/// The type of an object, in the order of the output.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Kind {
    Channel,
    Route,
    Monitor,
    Heartbeat,
    StatusPage,
    Maintenance,
}

impl Kind {
    pub(super) const ALL: [Self; 6] = [
        Self::Channel,
        Self::Route,
        Self::Monitor,
        Self::Heartbeat,
        Self::StatusPage,
        Self::Maintenance,
    ];

    /// The top-level key of a configuration file.
    pub(super) const fn list(self) -> &'static str {
        match self {
            Self::Channel => "channels",
            Self::Route => "routes",
            Self::Monitor => "monitors",
            Self::Heartbeat => "heartbeats",
            Self::StatusPage => "status_pages",
            Self::Maintenance => "maintenance",
        }
    }

    pub(super) const fn noun(self) -> &'static str {
        match self {
            Self::Channel => "channel",
            Self::Route => "route",
            Self::Monitor => "monitor",
            Self::Heartbeat => "heartbeat",
            Self::StatusPage => "status page",
            Self::Maintenance => "maintenance window",
        }
    }

    pub(super) const fn is_check(self) -> bool {
        matches!(self, Self::Monitor | Self::Heartbeat)
    }
}

/// The index of an object in its [`Import`].
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(crate) struct Id(pub(super) usize);

#[derive(Debug, Default)]
pub(crate) struct Import {
    pub(super) objects: Vec<Object>,
    pub(super) warnings: Vec<String>,
    pub(super) notes: Vec<String>,
    /// The warnings and notes so far.
    seen: HashSet<String>,
}

impl Import {
    pub(crate) fn add(&mut self, object: Object) -> Id {
        self.objects.push(object);
        Id(self.objects.len() - 1)
    }

    /// Records an object that cannot be imported. References to it are removed later.
    pub(crate) fn skip(&mut self, kind: Kind, title: &str, reason: impl Into<String>) -> Id {
        let mut object = Object::new(kind, title);
        object.skipped = Some(reason.into());
        self.add(object)
    }

    pub(crate) fn object_mut(&mut self, id: Id) -> &mut Object {
        &mut self.objects[id.0]
    }

    /// Adds a warning that is about no particular object.
    pub(crate) fn warn(&mut self, text: impl Into<String>) {
        let text = one_line(&text.into());
        if self.seen.insert(text.clone()) {
            self.warnings.push(text);
        }
    }

    /// Adds a note about a difference that applies to all checks. It is printed once.
    pub(crate) fn note(&mut self, text: impl Into<String>) {
        let text = text.into();
        if !self.seen.contains(&text) {
            self.notes.push(one_line(&text));
            self.seen.insert(text);
        }
    }
}

/// An entry of a status page.
#[derive(Clone, Debug)]
pub(super) struct PageEntry {
    pub(super) heading: Option<String>,
    pub(super) checks: Vec<Id>,
    /// The public name, if the checks form a component.
    pub(super) component: Option<String>,
}

/// A monitor, channel or other object.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) fields: Fields,
    /// The settings below the check type or service.
    pub(crate) options: Fields,
    pub(super) kind: Kind,
    /// Its name in the other tool.
    pub(super) title: String,
    /// Distinguishes objects with the same title.
    pub(super) qualifier: Option<String>,
    /// Assigned when the import is finished.
    pub(super) name: String,
    /// The check type or service.
    pub(super) type_name: Option<&'static str>,
    pub(super) labels: Vec<(String, String)>,
    pub(super) references: Vec<(&'static str, Id)>,
    pub(super) entries: Vec<PageEntry>,
    pub(super) warnings: Vec<String>,
    /// The original text of each assertion that is not checked.
    pub(super) unconverted: Vec<String>,
    /// Whether it has a lost or doubtful value that only a warning about the whole import reports.
    pub(super) is_inexact: bool,
    /// Why it is not imported.
    pub(super) skipped: Option<String>,
}

impl Object {
    fn new(kind: Kind, title: &str) -> Self {
        // Titles are printed to standard error, and one that is a URL can contain credentials.
        let title = match title.contains("://") && title.contains(['@', '?']) {
            true => one_line(&redact::url_like(title)),
            false => one_line(title),
        };
        Self {
            fields: Fields::default(),
            options: Fields::default(),
            kind,
            title,
            qualifier: None,
            name: String::new(),
            type_name: None,
            labels: Vec::new(),
            references: Vec::new(),
            entries: Vec::new(),
            warnings: Vec::new(),
            unconverted: Vec::new(),
            is_inexact: false,
            skipped: None,
        }
    }

    pub(crate) fn monitor(title: &str, check_type: &'static str) -> Self {
        let mut monitor = Self::new(Kind::Monitor, title);
        monitor.set_type(check_type);
        monitor
    }

    pub(crate) fn heartbeat(title: &str) -> Self {
        Self::new(Kind::Heartbeat, title)
    }

    pub(crate) fn channel(title: &str, service: &'static str) -> Self {
        let mut channel = Self::new(Kind::Channel, title);
        channel.set_type(service);
        channel
    }

    pub(crate) fn route(title: &str) -> Self {
        Self::new(Kind::Route, title)
    }

    pub(crate) fn status_page(slug: &str, title: &str) -> Self {
        let mut page = Self::new(Kind::StatusPage, slug);
        let title = names::public_text(title).unwrap_or_else(|| "Status".to_owned());
        page.fields.set("title", title);
        page
    }

    pub(crate) fn maintenance(title: &str) -> Self {
        Self::new(Kind::Maintenance, title)
    }

    /// Sets the check type or service.
    pub(crate) const fn set_type(&mut self, name: &'static str) {
        self.type_name = Some(name);
    }

    /// Sets a prefix for the name, which is used only if another object has the same title.
    pub(crate) fn qualify(&mut self, qualifier: &str) {
        self.qualifier = Some(one_line(qualifier)).filter(|text| !text.is_empty());
    }

    /// Adds a warning: what differs, and what to do about it.
    pub(crate) fn warn(&mut self, text: impl Into<String>) {
        let text = text.into();
        if !self.warnings.contains(&text) {
            self.warnings.push(text);
        }
    }

    /// Records an assertion that has no equivalent, and adds a warning. `apply` rejects the monitor until
    /// the user has decided about it, because the monitor could stay up during an outage.
    pub(crate) fn drop_assertion(&mut self, original: &str, warning: impl Into<String>) {
        let original = one_line(original);
        if !self.unconverted.contains(&original) {
            self.unconverted.push(original);
        }
        self.warn(warning);
    }

    /// Adds a label. The values of a repeated key are joined with commas.
    pub(crate) fn label(&mut self, key: &str, value: &str) {
        let (key, value) = names::label(key, value);
        if let Some((_, values)) = self.labels.iter_mut().find(|(it, _)| *it == key) {
            if values.is_empty() {
                *values = value;
            } else if !value.is_empty() && values.split(',').all(|it| it != value) {
                *values = names::label(&key, &format!("{values},{value}")).1;
            }
        } else if self.labels.len() < LABELS_MAX {
            self.labels.push((key, value));
        } else {
            self.warn(format!("only the first {LABELS_MAX} labels are imported"));
        }
    }

    /// Adds a label whose value can contain variables.
    pub(crate) fn label_with_variables(&mut self, key: &str, value: &Text) {
        match value.literal() {
            Some(literal) => self.label(key, literal),
            None => {
                let (key, _) = names::label(key, "");
                self.fields.edit_map("labels", |it| it.set(&key, value));
            }
        }
    }

    /// Sets a request header of a check, except for the headers that agents manage.
    pub(crate) fn request_header(&mut self, name: &str, value: impl Into<Text>) {
        match name.to_ascii_lowercase().as_str() {
            "connection" | "content-length" | "keep-alive" | "proxy-connection" | "te"
            | "trailer" | "transfer-encoding" => {}
            "upgrade" if self.type_name == Some("ws") => {}
            "upgrade" => self.warn(format!(
                "the `{name}` header cannot be sent; for a WebSocket server, use a `ws` check"
            )),
            "expect" => self.warn(format!("the `{name}` header cannot be sent")),
            _ => self.options.header(name, value),
        }
    }

    /// Sets the proxy of a check whose tool reports a failure of the proxy as down.
    pub(crate) fn use_proxy(&mut self, url: &str) {
        self.options.set("proxy", url);
        self.warn(
            "a failure of its proxy is inconclusive and sends no alert; add a `tcp` monitor for \
             the proxy",
        );
    }

    /// Sets the description, without control characters and shortened to the limit.
    pub(crate) fn describe(&mut self, text: &str) {
        let text = text.replace("\r\n", "\n");
        let text = text.replace(|c: char| c.is_control() && c != '\n', " ");
        if !text.trim().is_empty() {
            let text = names::shortened(text.trim(), DESCRIPTION_MAX);
            self.fields.set("description", text);
        }
    }

    pub(crate) fn notify(&mut self, channel: Id) {
        self.refer("notify", channel);
    }

    /// Appends the name of another object to a list, once that name is known.
    pub(crate) fn refer(&mut self, key: &'static str, target: Id) {
        self.references.push((key, target));
    }

    /// Adds a check to a status page, under its original name.
    pub(crate) fn show(&mut self, heading: Option<&str>, check: Id) {
        self.add_entry(heading, vec![check], None);
    }

    /// Adds checks to a status page as one component.
    pub(crate) fn show_as(&mut self, heading: Option<&str>, checks: Vec<Id>, name: &str) {
        self.add_entry(heading, checks, Some(name.to_owned()));
    }

    fn add_entry(&mut self, heading: Option<&str>, checks: Vec<Id>, component: Option<String>) {
        self.entries.push(PageEntry {
            // The first `=` of an entry starts its public name.
            heading: heading.and_then(|text| names::public_text(&text.replace('=', "\u{ff1d}"))),
            checks,
            component,
        });
    }

    pub(super) const fn is_imported(&self) -> bool {
        self.skipped.is_none()
    }

    /// How messages refer to it: `monitor "API" (core)`.
    pub(super) fn subject(&self) -> String {
        format!("{} {}", self.kind.noun(), self.quoted_title())
    }

    pub(super) fn quoted_title(&self) -> String {
        match &self.qualifier {
            Some(qualifier) => format!("\"{}\" ({qualifier})", self.title),
            None => format!("\"{}\"", self.title),
        }
    }
}
