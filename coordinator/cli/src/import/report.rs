//! The finished import: the configuration, its warnings and a summary.

use std::collections::HashMap;

use vigilmon_common::plural::pluralize;

use super::{Document, Import, Kind, Object, yaml};

pub(crate) struct Report {
    objects: Vec<Object>,
    /// Warnings about no particular object.
    general: Vec<String>,
    pub(crate) notes: Vec<String>,
}

impl Report {
    pub(super) fn new(import: Import) -> Self {
        Self {
            objects: import.objects,
            general: import.warnings,
            notes: import.notes,
        }
    }

    fn checks(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|it| it.kind.is_check())
    }

    fn imported(&self, kind: Kind) -> impl Iterator<Item = &Object> {
        let objects = self.objects.iter();
        objects.filter(move |it| it.kind == kind && it.is_imported())
    }

    pub(crate) fn has_checks(&self) -> bool {
        self.checks().any(Object::is_imported)
    }

    pub(super) fn has_skipped_checks(&self) -> bool {
        !self.checks().all(Object::is_imported)
    }

    /// Each distinct warning on one line, which starts with the objects that it applies to.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut groups: Vec<(String, Vec<&Object>)> = Vec::new();
        let mut positions = HashMap::new();
        for object in &self.objects {
            let texts = match &object.skipped {
                Some(reason) => vec![format!("skipped: {reason}")],
                None => object.warnings.clone(),
            };
            for text in texts {
                let position = *positions.entry(text.clone()).or_insert_with(|| {
                    groups.push((text, Vec::new()));
                    groups.len() - 1
                });
                groups[position].1.push(object);
            }
        }
        let lines = groups.iter().map(|(text, objects)| line(objects, text));
        self.general.iter().cloned().chain(lines).collect()
    }

    pub(crate) fn summary(&self) -> String {
        let (mut exact, mut changed, mut skipped) = (0, 0, 0);
        for check in self.checks() {
            let is_exact = check.warnings.is_empty() && !check.is_inexact;
            match (check.is_imported(), is_exact) {
                (true, true) => exact += 1,
                (true, false) => changed += 1,
                (false, _) => skipped += 1,
            }
        }
        let total = pluralize(self.checks().count(), "check");
        let mut summary = format!(
            "{total}: {exact} imported exactly, {changed} imported with changes, {skipped} skipped"
        );
        let others = Kind::ALL.into_iter().filter(|kind| !kind.is_check());
        let others = others.map(|kind| (self.imported(kind).count(), kind.noun()));
        let others = others.filter(|(count, _)| *count > 0);
        let others: Vec<String> = others.map(|(count, noun)| pluralize(count, noun)).collect();
        if !others.is_empty() {
            summary.extend(["\nalso imported: ", &others.join(", ")]);
        }
        summary
    }

    /// The configuration, with each warning as a comment.
    pub(crate) fn yaml(&self) -> String {
        let mut out = String::new();
        let header =
            "Created by `vigilmon import`. Review the warnings, then run `vigilmon apply -f FILE`.";
        yaml::comment(&mut out, 0, header);
        let skipped = self.objects.iter().filter_map(skipped);
        for warning in self.general.iter().cloned().chain(skipped) {
            yaml::comment(&mut out, 0, &format!("warning: {warning}"));
        }
        for kind in Kind::ALL {
            for (index, object) in self.imported(kind).enumerate() {
                out.push('\n');
                if index == 0 {
                    out.extend([kind.list(), ":\n"]);
                }
                if kind.is_check() && object.name != object.title && !object.title.is_empty() {
                    yaml::comment(&mut out, 2, &format!("original name: {}", object.title));
                }
                for warning in &object.warnings {
                    yaml::comment(&mut out, 2, &format!("warning: {warning}"));
                }
                yaml::item(&mut out, 2, &object.sorted_document());
            }
        }
        out
    }

    /// The configuration as JSON, which `apply` also accepts.
    pub(crate) fn json(&self) -> String {
        let lists = Kind::ALL.into_iter().filter_map(|kind| {
            let items: Vec<Document> = self.imported(kind).map(Object::sorted_document).collect();
            (!items.is_empty()).then(|| (kind.list().to_owned(), items.into()))
        });
        let json = serde_json::to_string_pretty(&Document::Map(lists.collect()));
        json.expect("a document has only string keys") + "\n"
    }
}

/// Lists objects by kind: `monitors "a", "b" and heartbeat "c"`.
fn subjects(objects: &[&Object]) -> String {
    let lists = Kind::ALL.into_iter().filter_map(|kind| {
        let objects = objects.iter().filter(|it| it.kind == kind);
        let titles: Vec<String> = objects.map(|it| it.quoted_title()).collect();
        let plural = if titles.len() > 1 { "s" } else { "" };
        (!titles.is_empty()).then(|| format!("{}{plural} {}", kind.noun(), titles.join(", ")))
    });
    lists.collect::<Vec<_>>().join(" and ")
}

fn skipped(object: &Object) -> Option<String> {
    let reason = object.skipped.as_ref()?;
    Some(line(&[object], &format!("skipped: {reason}")))
}

/// A warning with its objects. A skipped row without a name is identified by the line in its reason.
fn line(objects: &[&Object], text: &str) -> String {
    match objects {
        [only] if only.title.is_empty() && text.starts_with("skipped: line ") => one_line(text),
        _ => one_line(&format!("{}: {text}", subjects(objects))),
    }
}

/// Makes text safe for a terminal and for a YAML comment.
pub(super) fn one_line(text: &str) -> String {
    text.replace(yaml::needs_escape, " ").trim().to_owned()
}
