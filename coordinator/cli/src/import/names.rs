//! Derives valid, unique names and labels from arbitrary text.

use std::collections::{HashMap, HashSet};

use vigilmon_common::heartbeat;
use vigilmon_common::name::{NAME_MAX, Name, composed};
use vigilmon_common::text::truncate_chars;

use super::report::one_line;
use super::{Kind, Object};

/// The name of the route that is added to every import with channels.
pub(super) const SYSTEM_ROUTE: &str = "vigilmon-system";

const SLUG_MAX: usize = 60;
const LABEL_KEY_MAX: usize = 63;
const LABEL_VALUE_MAX: usize = 200;
/// Limit on the title, headings and public names of a status page.
const PUBLIC_TEXT_MAX: usize = 100;
/// Room for the number that makes a derived name unique.
const SUFFIX_MAX: usize = 8;

/// The names that are in use in one namespace.
#[derive(Default)]
pub(super) struct Taken {
    names: HashSet<String>,
    /// The last number that was appended to each name, so that many duplicates take linear time.
    numbers: HashMap<String, usize>,
}

impl Taken {
    /// Reserves `name`, or else the first free name that `numbered` returns, starting at 2.
    pub(super) fn reserve(&mut self, name: &str, numbered: impl Fn(usize) -> String) -> String {
        let mut unique = name.to_owned();
        while !self.names.insert(unique.clone()) {
            let number = self.numbers.entry(name.to_owned()).or_insert(1);
            *number += 1;
            unique = numbered(*number);
        }
        unique
    }
}

impl FromIterator<String> for Taken {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> Self {
        Self {
            names: names.into_iter().collect(),
            numbers: HashMap::new(),
        }
    }
}

/// Names every object. Titles that are valid names take precedence over derived names.
pub(super) fn assign(objects: &mut [Object]) {
    let namespace = |kind: Kind| if kind.is_check() { Kind::Monitor } else { kind };
    let mut uses: HashMap<(Kind, String), usize> = HashMap::new();
    for object in objects.iter_mut() {
        object.name = derive(object.kind, &object.title);
        let key = (namespace(object.kind), object.name.clone());
        *uses.entry(key).or_default() += 1;
    }
    let mut taken: HashMap<Kind, Taken> = HashMap::new();
    let routes = taken.entry(Kind::Route).or_default();
    routes.names.insert(SYSTEM_ROUTE.to_owned());
    let mut pending = Vec::new();
    for object in objects.iter_mut() {
        let kind = namespace(object.kind);
        if uses[&(kind, object.name.clone())] == 1 {
            object.qualifier = None;
        }
        if let Some(qualifier) = &object.qualifier {
            object.name = derive(object.kind, &format!("{qualifier} {}", object.name));
        }
        let names = &mut taken.entry(kind).or_default().names;
        if object.name != object.title || !names.insert(object.name.clone()) {
            pending.push(object);
        }
    }
    for object in pending {
        let taken = taken.entry(namespace(object.kind)).or_default();
        let (name, kind) = (object.name.as_str(), object.kind);
        object.name = taken.reserve(name, |number| numbered(kind, name, number));
    }
    make_slugs_unique(objects, taken.entry(Kind::Monitor).or_default());
}

/// Heartbeats whose names differ only in case or punctuation would have the same ping URL slug.
fn make_slugs_unique(objects: &mut [Object], taken: &mut Taken) {
    let mut slugs = HashSet::new();
    for object in objects.iter_mut().filter(|it| it.kind == Kind::Heartbeat) {
        let name = object.name.clone();
        while !slugs.insert(heartbeat::slug(&object.name)) {
            object.name = taken.reserve(&name, |number| numbered(Kind::Heartbeat, &name, number));
        }
    }
}

fn numbered(kind: Kind, name: &str, number: usize) -> String {
    let limit = match kind {
        Kind::StatusPage => SLUG_MAX,
        _ => NAME_MAX,
    };
    let start: String = name.chars().take(limit - SUFFIX_MAX).collect();
    let separator = if start.contains(' ') { ' ' } else { '-' };
    format!("{}{separator}{number}", start.trim_end())
}

fn derive(kind: Kind, title: &str) -> String {
    if kind == Kind::StatusPage {
        let is_allowed = |c: char| c.is_ascii_alphanumeric();
        let slug = sanitized(&title.to_ascii_lowercase(), SLUG_MAX, is_allowed).replace(' ', "-");
        return if slug.is_empty() { "status" } else { &slug }.to_owned();
    }
    if let Some(name) = Name::verbatim(title) {
        return name.to_string();
    }
    let is_ascii = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let is_letter = |c: char| !c.is_ascii() && Name::parse(&format!("a{c}a")).is_ok();
    let title = composed(title).replace(['\'', '\u{2019}'], "");
    let title = title.replace("https://", "").replace("http://", "");
    // Combining marks are valid only in some positions.
    Name::parse(&sanitized(&title, NAME_MAX, |c| {
        is_ascii(c) || is_letter(c)
    }))
    .or_else(|_| Name::parse(&sanitized(&title, NAME_MAX, is_ascii)))
    .map_or_else(|_| kind.noun().to_owned(), |name| name.to_string())
}

/// Replaces each run of other characters with a space if it contains one, or else with a hyphen.
fn sanitized(text: &str, limit: usize, is_allowed: impl Fn(char) -> bool) -> String {
    let mut kept = String::new();
    let mut separator = None;
    for c in text.chars() {
        if is_allowed(c) {
            kept.extend(separator.take());
            kept.push(c);
        } else if c.is_whitespace() || separator.is_none() {
            separator = Some(if c.is_whitespace() { ' ' } else { '-' });
        }
    }
    let is_separator = |c: char| " ._-".contains(c);
    let kept = kept.trim_start_matches(is_separator).chars().take(limit);
    let kept: String = kept.collect();
    kept.trim_end_matches(is_separator).to_owned()
}

/// A valid label. A key in another script cannot be a key, so it becomes the value of `tag`.
pub(super) fn label(key: &str, value: &str) -> (String, String) {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    let valid = match key.len() <= LABEL_KEY_MAX && key.chars().all(is_allowed) {
        true => key.to_owned(),
        false => sanitized(key, LABEL_KEY_MAX, is_allowed).replace(' ', "-"),
    };
    let loses_letters = key.chars().any(|c| !c.is_ascii() && c.is_alphanumeric());
    let (key, value) = match (valid.is_empty() || loses_letters, value) {
        (false, _) => (valid, one_line(value)),
        (true, "") => ("tag".to_owned(), one_line(key)),
        (true, _) => ("tag".to_owned(), one_line(&format!("{key}: {value}"))),
    };
    (key, shortened(&value, LABEL_VALUE_MAX))
}

/// A valid title, heading or public name for a status page, unless the text is blank.
pub(super) fn public_text(text: &str) -> Option<String> {
    let text = one_line(text);
    let words: Vec<&str> = text.split_whitespace().collect();
    (!words.is_empty()).then(|| shortened(&words.join(" "), PUBLIC_TEXT_MAX))
}

/// A public name that differs from others by a number.
pub(super) fn numbered_public_text(text: &str, number: usize) -> String {
    let start = shortened(text, PUBLIC_TEXT_MAX - SUFFIX_MAX);
    format!("{start} ({number})")
}

/// The text in NFC, with at most `limit` characters.
pub(super) fn shortened(text: &str, limit: usize) -> String {
    truncate_chars(&composed(text), limit).into_owned()
}
