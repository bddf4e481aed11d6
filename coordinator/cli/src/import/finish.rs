//! Turns an importer's objects into a configuration that `apply` accepts, once its `unconverted` lines are
//! resolved.

use std::collections::{BTreeSet, HashSet};
use std::thread;

use vigilmon_common::silence::SILENCES_MAX;
use vigilmon_common::time::Time;
use vigilmon_proto::keys::{
    CHANNEL, HEARTBEAT, MAINTENANCE, MONITOR, ROUTE, STATUS_PAGE, Table, ValueType,
};
use vigilmon_yaml::check::UNCONVERTED;

use super::names::{SYSTEM_ROUTE, Taken};
use super::report::Report;
use super::text::variables;
use super::validation::{replace_unusable, validate};
use super::{Document, Id, Import, Kind, Object, limits, names, redirects, references};

/// Fewer objects are not worth another thread.
const PER_THREAD_MIN: usize = 250;
const BODY_ASSERTIONS: [&str; 5] = ["contains", "not_contains", "matches", "not_matches", "json"];

impl Import {
    /// Names, limits and validates the objects. `now` is needed to validate maintenance windows.
    pub(crate) fn finish(mut self, now: Time) -> Report {
        let objects = self.objects.iter_mut();
        let parts: Vec<Object> = objects.flat_map(references::split).collect();
        self.objects.extend(parts);
        names::assign(&mut self.objects);

        self.keep_unusable_channels(now);
        // An object is validated before those that refer to it.
        self.validate_channels_and_checks(now);
        for id in self.imported(Kind::is_check) {
            references::resolve(&mut self.objects, id);
        }
        for id in self.imported(|kind| kind != Kind::Channel && !kind.is_check()) {
            self.resolve_and_validate(id, now);
        }
        self.remove_duplicates(Kind::StatusPage, "host");
        self.remove_duplicates(Kind::Heartbeat, "token");
        let windows = self.imported(|kind| kind == Kind::Maintenance);
        for id in windows.into_iter().skip(SILENCES_MAX) {
            let reason = format!("a project has at most {SILENCES_MAX} maintenance windows");
            self.object_mut(id).skipped = Some(reason);
        }
        self.add_system_route();
        self.add_common_notes();
        Report::new(self)
    }

    fn imported(&self, is_selected: impl Fn(Kind) -> bool) -> Vec<Id> {
        let objects = self.objects.iter().enumerate();
        let selected = objects.filter(|(_, it)| it.is_imported() && is_selected(it.kind));
        selected.map(|(index, _)| Id(index)).collect()
    }

    /// The environment variables that the imported objects use.
    fn variables(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for object in self.objects.iter().filter(|it| it.is_imported()) {
            for (_, value) in object.fields.0.iter().chain(&object.options.0) {
                collect_variables(value, &mut names);
            }
        }
        names
    }

    fn keep_unusable_channels(&mut self, now: Time) {
        let mut taken = Taken::from_iter(self.variables());
        for id in self.imported(|kind| kind == Kind::Channel) {
            replace_unusable(self.object_mut(id), &mut taken, now);
        }
    }

    /// Uses all processors, because compiling the assertions of thousands of checks is slow.
    fn validate_channels_and_checks(&mut self, now: Time) {
        let prepare = |object: &mut Object| {
            if !object.is_imported() || !(object.kind == Kind::Channel || object.kind.is_check()) {
                return;
            }
            if object.kind == Kind::Monitor {
                limits::apply(object);
                redirects::warn_about_credentials(object);
            }
            for (key, value) in std::mem::take(&mut object.labels) {
                object.fields.edit_map("labels", |it| it.set(&key, value));
            }
            validate(object, now);
        };
        let threads = thread::available_parallelism().map_or(1, usize::from);
        let per_thread = self.objects.len().div_ceil(threads).max(PER_THREAD_MIN);
        thread::scope(|scope| {
            for chunk in self.objects.chunks_mut(per_thread) {
                scope.spawn(move || chunk.iter_mut().for_each(prepare));
            }
        });
    }

    fn resolve_and_validate(&mut self, id: Id, now: Time) {
        references::resolve(&mut self.objects, id);
        let object = self.object_mut(id);
        if !object.is_imported() {
            return;
        }
        validate(object, now);
        if object.kind == Kind::Route && !object.is_imported() {
            let warning = format!(
                "{} was skipped and sends no notifications",
                object.subject()
            );
            for check in references::checks_of(object) {
                self.object_mut(check).warn(warning.clone());
            }
        }
    }

    /// Keeps a value that must be unique only in the first object that has it.
    fn remove_duplicates(&mut self, kind: Kind, key: &str) {
        let mut seen = HashSet::new();
        for id in self.imported(|it| it == kind) {
            let object = self.object_mut(id);
            if let Some(Document::Text(value)) = object.fields.get(key)
                && !seen.insert(value.clone())
            {
                object.fields.remove(key);
                let noun = kind.noun();
                object.warn(format!(
                    "`{key}` is not imported, because another {noun} has the same one"
                ));
            }
        }
    }

    /// In a project without routes, a check without `notify` would notify every channel.
    fn add_system_route(&mut self) {
        let channels = self.imported(|kind| kind == Kind::Channel);
        let imported = self.objects.iter().filter(|it| it.is_imported());
        let in_use: HashSet<Id> = imported.flat_map(references::channels_of).collect();
        let mut to = channels.clone();
        to.retain(|id| in_use.contains(id));
        if to.is_empty() {
            to = channels;
        }
        if to.is_empty() {
            self.note(
                "no channel was imported; a channel that you add is notified about every check \
                 until the project has a route",
            );
            return;
        }
        let mut route = Object::route(SYSTEM_ROUTE);
        SYSTEM_ROUTE.clone_into(&mut route.name);
        route
            .fields
            .edit_map("match", |it| it.push("event", "system"));
        for channel in to.into_iter().take(references::LIST_MAX) {
            route.refer("to", channel);
        }
        let id = self.add(route);
        references::resolve(&mut self.objects, id);
        self.note(format!(
            "keep the route `{SYSTEM_ROUTE}`, which reports problems of Vigilmon itself: in a \
             project without routes, a check without `notify` notifies every channel"
        ));
    }

    fn add_common_notes(&mut self) {
        let names = self.variables();
        let mut types = HashSet::new();
        let (mut reads_bodies, mut has_renamed_checks) = (false, false);
        for object in self.objects.iter().filter(|it| it.is_imported()) {
            types.extend(object.type_name);
            reads_bodies |= BODY_ASSERTIONS.iter().any(|key| object.options.has(key));
            has_renamed_checks |= object.kind.is_check() && object.name != object.title;
        }
        if self
            .objects
            .iter()
            .any(|it| it.is_imported() && !it.unconverted.is_empty())
        {
            self.note("`apply` rejects the output until you resolve its `unconverted:` lines; save it to a file and edit it");
        }
        self.note("history is not imported, so uptime figures start over");
        self.note(
            "monitors run from all regions; to reach a private target, allow private networks under \
             Settings, or add its network to a remote agent's --allow-net and set `regions` to that \
             agent's region",
        );
        if types.contains("http") || types.contains("multistep") {
            self.note("requests have Vigilmon's User-Agent; update firewall rules that match it");
        }
        if reads_bodies {
            self.note("assertions on a response body evaluate only its first MiB");
        }
        if has_renamed_checks && types.contains("webhook") {
            self.note(
                "webhooks receive the new names of renamed checks; update receivers that match \
                 the original names, which are in comments",
            );
        }
        if types.contains("email") {
            self.note(
                "`apply` accepts email channels only if the coordinator has an SMTP server; if it has \
                 none, run `vigilmon settings set --smtp-url URL --smtp-from ADDRESS`",
            );
        }
        if !names.is_empty() {
            let names = Vec::from_iter(names).join(", ");
            self.note(format!(
                "set these environment variables for `apply`: {names}"
            ));
        }
    }
}

fn collect_variables(value: &Document, names: &mut BTreeSet<String>) {
    match value {
        Document::Text(text) => names.extend(variables(text).map(str::to_owned)),
        Document::List(items) => items.iter().for_each(|it| collect_variables(it, names)),
        Document::Map(entries) => entries
            .iter()
            .for_each(|it| collect_variables(&it.1, names)),
        Document::Number(_) | Document::Bool(_) => {}
    }
}

impl Object {
    /// The object as an entry of a configuration file, with keys in no particular order.
    pub(super) fn document(&self) -> Document {
        let mut entries = vec![("name".to_owned(), self.name.as_str().into())];
        let options = |name: &str| (name.to_owned(), self.options.clone().into());
        entries.extend(self.type_name.map(options));
        entries.extend(self.fields.0.iter().cloned());
        Document::Map(entries)
    }

    /// Like [`Self::document`], with keys in the order of the YAML reference, and the unconverted assertions.
    pub(super) fn sorted_document(&self) -> Document {
        let mut document = self.document();
        match self.kind {
            Kind::Channel => sort(&mut document, &CHANNEL),
            Kind::Route => sort(&mut document, &ROUTE),
            Kind::Monitor => sort(&mut document, &MONITOR),
            Kind::Heartbeat => sort(&mut document, &HEARTBEAT),
            Kind::StatusPage => sort(&mut document, &STATUS_PAGE),
            Kind::Maintenance => sort(&mut document, &MAINTENANCE),
        }
        if let Document::Map(entries) = &mut document
            && !self.unconverted.is_empty()
        {
            entries.push((UNCONVERTED.to_owned(), self.unconverted.join("; ").into()));
        }
        document
    }
}

fn sort<M>(map: &mut Document, table: &Table<M>) {
    let Document::Map(entries) = map else {
        return;
    };
    let position = |name: &str| table.keys.iter().position(|key| key.name == name);
    entries.sort_by_cached_key(|(name, _)| position(name).unwrap_or(usize::MAX));
    for (name, value) in entries {
        if matches!(value, Document::Map(_))
            && let Some(ValueType::Kind(table, _) | ValueType::Map(table)) =
                table.key(name).map(|key| &key.value)
        {
            sort(value, table);
        }
    }
}
