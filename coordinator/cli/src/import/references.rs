//! Replaces references with names. References to skipped objects are removed.

use std::collections::{HashMap, HashSet};

use vigilmon_common::status_page::ENTRIES_MAX;

use super::model::PageEntry;
use super::names::{self, Taken};
use super::{Document, Id, Kind, Object};

/// The API's limit on the length of a list.
pub(super) const LIST_MAX: usize = 1000;
/// The key that selects the checks of a route or maintenance window.
const MONITOR: &str = "monitor";

/// Splits an object whose list is too long for one object. Returns the additional objects.
pub(super) fn split(object: &mut Object) -> Vec<Object> {
    let mut pages = paginated(std::mem::take(&mut object.entries)).into_iter();
    let entries = pages.next().unwrap_or_default();
    let references = std::mem::take(&mut object.references).into_iter();
    let (checks, others): (Vec<_>, Vec<_>) = references.partition(|(key, _)| *key == MONITOR);
    object.references = others;
    let mut more = Vec::new();
    for chunk in pages {
        let mut page = object.clone();
        page.fields.remove("host");
        page.warnings.clear();
        page.entries = chunk;
        more.push(page);
    }
    if !more.is_empty() {
        object.warn(format!(
            "a page has at most {ENTRIES_MAX} entries, so the others are on additional pages"
        ));
    }
    for chunk in checks.chunks(LIST_MAX).skip(1) {
        let mut copy = object.clone();
        copy.warnings.clear();
        copy.references.extend(chunk);
        more.push(copy);
    }
    object.entries = entries;
    object.references.extend(checks.into_iter().take(LIST_MAX));
    more
}

/// Distributes entries over pages, without dividing a component.
fn paginated(entries: Vec<PageEntry>) -> Vec<Vec<PageEntry>> {
    let (mut pages, mut used) = (Vec::<Vec<_>>::new(), 0);
    for entry in entries {
        used += entry.checks.len();
        match pages.last_mut().filter(|_| used <= ENTRIES_MAX) {
            Some(page) => page.push(entry),
            None => {
                used = entry.checks.len();
                pages.push(vec![entry]);
            }
        }
    }
    pages
}

/// Writes the references of an object into its fields. The objects that it refers to must have been
/// validated.
pub(super) fn resolve(objects: &mut [Object], id: Id) {
    let object = &objects[id.0];
    let lists = ["notify", "to", MONITOR].map(|key| {
        let targets = targets(object, key);
        (
            key,
            (!targets.is_empty()).then(|| names_of(objects, &targets)),
        )
    });
    let (entries, warnings) = entries(objects, object);
    warn_about_lost_channels(objects, id);

    let object = &mut objects[id.0];
    warnings.into_iter().for_each(|it| object.warn(it));
    for (key, names) in lists {
        match (key, names) {
            (_, None) => {}
            ("to", Some(names)) if names.is_empty() => skip(object, "channels"),
            // An empty list would select all checks.
            (MONITOR, Some(names)) if names.is_empty() => skip(object, "checks"),
            (_, Some(names)) if names.is_empty() => {}
            (MONITOR, Some(names)) if object.kind == Kind::Route => {
                object.fields.edit_map("match", |it| it.set(key, names));
            }
            (_, Some(names)) => object.fields.set(key, names),
        }
    }
    if !entries.is_empty() {
        object.fields.set("monitors", entries);
    } else if object.kind == Kind::StatusPage {
        skip(object, "checks");
    }
}

fn skip(object: &mut Object, missing: &str) {
    object.skipped = Some(format!("none of its {missing} were imported"));
}

/// The checks that a route selects by name.
pub(super) fn checks_of(route: &Object) -> Vec<Id> {
    targets(route, MONITOR)
}

/// The channels that a check or route notifies.
pub(super) fn channels_of(object: &Object) -> Vec<Id> {
    [targets(object, "notify"), targets(object, "to")].concat()
}

fn targets(object: &Object, key: &str) -> Vec<Id> {
    let references = object.references.iter().filter(|(it, _)| *it == key);
    references.map(|(_, id)| *id).collect()
}

/// The names of the imported objects, each once.
fn names_of(objects: &[Object], ids: &[Id]) -> Vec<Document> {
    let mut seen = HashSet::new();
    let unique = ids.iter().filter(|id| seen.insert(**id));
    let imported = unique
        .map(|id| &objects[id.0])
        .filter(|it| it.is_imported());
    imported.map(|it| it.name.as_str().into()).collect()
}

fn warn_about_lost_channels(objects: &mut [Object], id: Id) {
    for channel in channels_of(&objects[id.0]) {
        if objects[channel.0].is_imported() {
            continue;
        }
        let warning = format!(
            "{} was skipped and is not notified; add another channel to `notify`",
            objects[channel.0].subject()
        );
        let mut affected = checks_of(&objects[id.0]);
        if affected.is_empty() {
            affected.push(id);
        }
        for one in affected {
            objects[one.0].warn(warning.clone());
        }
    }
}

/// The entries of a status page, as `[HEADING/]NAME[=PUBLIC NAME]`, and the warnings about its components.
fn entries(objects: &[Object], page: &Object) -> (Vec<String>, Vec<String>) {
    let mut shown = HashSet::new();
    let mut taken: HashMap<Option<&str>, Taken> = HashMap::new();
    let (mut entries, mut warnings) = (Vec::new(), Vec::new());
    let is_exclusive = |id: &Id| {
        page.entries
            .iter()
            .filter(|it| it.checks.contains(id))
            .count()
            == 1
    };
    for entry in &page.entries {
        let heading = entry.heading.as_deref();
        let checks = Vec::from_iter(
            entry
                .checks
                .iter()
                .copied()
                .filter(|it| objects[it.0].is_imported()),
        );
        let public = match (&entry.component, checks.first()) {
            (Some(name), _) if !checks.iter().any(is_exclusive) => {
                warnings.push(format!("the group \"{name}\" is omitted, because it has no imported member that only it lists; review `monitors`"));
                continue;
            }
            (Some(name), _) => {
                if checks.len() < entry.checks.len() {
                    warnings.push(format!("the group \"{name}\" ignores its skipped members; replace them, and add them to `monitors`"));
                }
                names::public_text(name).unwrap_or_else(|| "Group".to_owned())
            }
            (None, Some(&id)) if shown.insert((heading, id)) => {
                names::public_text(&objects[id.0].title)
                    .unwrap_or_else(|| objects[id.0].name.clone())
            }
            (None, _) => continue,
        };
        // Unrelated entries with equal names would form a component.
        let numbered = |number| names::numbered_public_text(&public, number);
        let public = taken.entry(heading).or_default().reserve(&public, numbered);
        for name in checks.iter().map(|it| &objects[it.0].name) {
            let mut text = heading.map(|it| format!("{it}/")).unwrap_or_default();
            text.push_str(name);
            if public != *name {
                text.extend(["=", &public]);
            }
            entries.push(text);
        }
    }
    (entries, warnings)
}
