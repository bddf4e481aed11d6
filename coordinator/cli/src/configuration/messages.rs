//! Converts a YAML tree to API messages.
//!
//! Invalid values are recorded and omitted. The coordinator validates the rest, so that all errors
//! are reported together.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{
    CHANNEL, HEARTBEAT, MAINTENANCE, MONITOR, OBJECTIVE, REGION, ROUTE, SILENCE, STATUS_PAGE,
    Table, ValueType,
};
use vigilmon_proto::limits::CONFIGURATION_MAX;
use vigilmon_proto::v1;
use vigilmon_yaml::check;
use vigilmon_yaml::problems::Problems;
use vigilmon_yaml::tree::{Location, Node};
use vigilmon_yaml::values::{KEEP, items, read};

use crate::{logo, pem};

/// Why a heartbeat cannot have the name of a monitor.
const SHARED_NAMESPACE_HINT: &str =
    "monitors and heartbeats share one namespace, so choose another name";

/// Accumulates the messages of all documents.
#[derive(Default)]
pub(super) struct Messages {
    pub(super) wire: v1::Configuration,
    /// The list and location of each name's first definition, keyed by namespace and name.
    names: HashMap<(&'static str, String), (&'static str, Location)>,
    /// The base directory for relative paths in the current file.
    directory: PathBuf,
    /// The total encoded size of the images so far.
    image_bytes: usize,
}

impl Messages {
    /// Adds the objects of a document. Relative paths are resolved against `directory`.
    pub(super) fn add_document(
        &mut self,
        root: &Rc<Node>,
        directory: &Path,
        problems: &mut Problems,
    ) {
        directory.clone_into(&mut self.directory);
        for node in items(root.get("regions")) {
            let (id, region) = self.object("regions", node, &REGION, problems);
            self.wire.regions.push(v1::Region { id, ..region });
        }
        for node in items(root.get("channels")) {
            let (name, mut channel) = self.object("channels", node, &CHANNEL, problems);
            // An unset field would keep the stored setting.
            channel.report.get_or_insert_with(v1::ChannelReport::off);
            channel.fill_notify_shifts(false);
            self.wire.channels.push(v1::Channel { name, ..channel });
        }
        for node in items(root.get("routes")) {
            let (name, mut route) = self.object("routes", node, &ROUTE, problems);
            route.make_matchers_explicit();
            self.wire.routes.push(v1::Route { name, ..route });
        }
        for node in items(root.get("monitors")) {
            let (name, spec) = self.object("monitors", node, &MONITOR, problems);
            self.wire.monitors.push(v1::Monitor {
                name,
                spec: Some(spec.with_explicit_defaults()),
                ..v1::Monitor::default()
            });
        }
        for node in items(root.get("heartbeats")) {
            let (name, spec) = self.object("heartbeats", node, &HEARTBEAT, problems);
            self.wire.heartbeats.push(v1::Heartbeat {
                name,
                spec: Some(spec.with_explicit_annotations()),
                ..v1::Heartbeat::default()
            });
        }
        for node in items(root.get("status_pages")) {
            let (name, page) = self.object("status_pages", node, &STATUS_PAGE, problems);
            let page = page.with_explicit_subscriptions();
            self.wire.status_pages.push(v1::StatusPage { name, ..page });
        }
        for node in items(root.get("silences")) {
            let (name, silence) = self.object("silences", node, &SILENCE, problems);
            self.wire
                .silences
                .push(v1::SilenceDefinition { name, ..silence });
        }
        for node in items(root.get("maintenance")) {
            let (name, window) = self.object("maintenance", node, &MAINTENANCE, problems);
            // An unset field would keep the stored text.
            let announce = Some(window.announce.clone().unwrap_or_default());
            self.wire.maintenance.push(v1::SilenceDefinition {
                name,
                announce,
                ..window
            });
        }
        for node in items(root.get("objectives")) {
            let (name, objective) = self.object("objectives", node, &OBJECTIVE, problems);
            self.wire
                .objectives
                .push(v1::Objective { name, ..objective });
        }
    }

    /// Validates an object, records its location, and returns its name and message.
    fn object<M: Default>(
        &mut self,
        list: &'static str,
        node: &Rc<Node>,
        table: &Table<M>,
        problems: &mut Problems,
    ) -> (String, M) {
        let kind = list.trim_end_matches('s').replace('_', " ");
        let name = node.get("name").and_then(|node| node.text());
        let name = name.unwrap_or_default().to_owned();
        let label = match name.as_str() {
            "" => kind,
            name => format!("{kind} {name}"),
        };
        let mut found = check::object(node, table, problems);
        for (place, message) in found.problems {
            problems.add(place, format!("{label}: {message}"));
        }
        if let Some(name_node) = node.get("name").filter(|_| !name.is_empty()) {
            match self.names.get(&(namespace(list), name.clone())) {
                Some((other, first)) => {
                    let first = problems.at(*first);
                    let message = match list == *other {
                        true => format!("{label}: duplicate name; first defined at {first}"),
                        false => {
                            let other = other.trim_end_matches('s');
                            format!(
                                "{label}: name: already used by the {other} at {first}; {SHARED_NAMESPACE_HINT}"
                            )
                        }
                    };
                    problems.add(name_node.location, message);
                    found.paths.push("name".to_owned());
                }
                None => {
                    let first = (list, name_node.location);
                    self.names.insert((namespace(list), name.clone()), first);
                }
            }
        }
        let mut message = M::default();
        read(node, table, &mut message);
        for error in self.files(node, table, "", &mut message) {
            let text = format!("{label}: {}: {}", error.path, error.message);
            problems.add(error.location, text);
            found.paths.push(error.path);
        }
        problems.object(list, node, label, found.paths);
        (name, message)
    }

    /// Loads the files that a map references, and returns the errors.
    fn files<M>(
        &mut self,
        map: &Node,
        table: &Table<M>,
        prefix: &str,
        message: &mut M,
    ) -> Vec<FileError> {
        let mut errors = Vec::new();
        for key in table.keys {
            let Some(node) = map.get(key.name) else {
                continue;
            };
            let path = format!("{prefix}{}", key.name);
            let text = node.text().unwrap_or_default();
            let (field, read) = match &key.value {
                ValueType::Kind(table, case) if (case.is)(message) => {
                    errors.extend(self.files(node, table, &format!("{path}."), message));
                    continue;
                }
                ValueType::Image(field) => {
                    let image = self.load_image(text);
                    let image = image.map_err(|errors| format!("{errors}; {}", logo::REMEDY));
                    (field, image)
                }
                ValueType::PrivateKey(field) if text == KEEP => (field, Ok(MASK.to_owned())),
                ValueType::Certificates(field) | ValueType::PrivateKey(field) => {
                    (field, pem::read(text, &self.directory))
                }
                _ => continue,
            };
            match read {
                Ok(read) => (field.set)(message, read),
                Err(message) => errors.push(FileError {
                    location: node.location,
                    path,
                    message,
                }),
            }
        }
        errors
    }

    /// Loads an inline or referenced image. The total is limited, because a small file could
    /// reference enough images to exhaust memory.
    fn load_image(&mut self, text: &str) -> Result<String, String> {
        if self.image_bytes > CONFIGURATION_MAX {
            return Err("the combined size of the logos is too large".to_owned());
        }
        let url = logo::read(text, &self.directory)?;
        self.image_bytes += url.len();
        Ok(url)
    }
}

/// A referenced file that cannot be read.
struct FileError {
    location: Location,
    /// The path of the key that references the file.
    path: String,
    message: String,
}

/// The list whose namespace `list` uses.
fn namespace(list: &'static str) -> &'static str {
    match list {
        "heartbeats" => "monitors",
        list => list,
    }
}
