//! Configuration as code: reads YAML files into API messages.
//!
//! ```text
//! files ─► tree with locations ─► key validation ─► messages ─► the coordinator's plan
//! ```
//!
//! All errors are reported together, each with its file, line and column. Errors that only the
//! coordinator can detect are mapped back to their locations. The key tables
//! ([`vigilmon_proto::keys`]) define the valid keys.

mod files;
mod keys;
mod messages;
mod schema;
mod steps;
mod validate;

use std::path::{Path, PathBuf};
use std::rc::Rc;

use vigilmon_proto::v1;
use vigilmon_yaml::{check, problems};

use crate::failure::Failure;
use crate::output;

pub(crate) use files::{BYTES_MAX, STDIN, reject_existing, write, yaml_files};
pub(crate) use keys::{Defaults, Keys, OBJECT_LABEL, SOURCE_LABEL};
pub(crate) use schema::schema;
pub(crate) use steps::StepsFile;
pub(crate) use validate::{Invalid, validate};
pub(crate) use vigilmon_yaml::export::{Document, document};
pub(crate) use vigilmon_yaml::problems::Problems;
pub(crate) use vigilmon_yaml::tree;

pub(crate) struct ParsedFiles {
    /// The desired configuration, without invalid values.
    pub(crate) desired: v1::Configuration,
    pub(crate) problems: Problems,
    /// The indexes of the files that define no list.
    empty_files: Vec<usize>,
    /// Whether any file has a list of monitors or heartbeats, even an empty one.
    has_monitor_list: bool,
    /// Whether all files contain only whitespace.
    is_blank: bool,
}

/// Reads files, directories and standard input (`-`).
pub(crate) fn read(paths: &[PathBuf]) -> Result<ParsedFiles, Failure> {
    let gathered = files::gather(paths)?;
    for path in &gathered.skipped {
        output::note(&format!("note: {}", skipped_message(path)));
    }
    Ok(read_texts(gathered.files, &environment))
}

/// Like `read`, but rejects input that looks like the output of a failed command. `prune` removes
/// objects that no file defines, so it requires every file to define a list.
pub(crate) fn read_to_apply(paths: &[PathBuf], prune: bool) -> Result<ParsedFiles, Failure> {
    if !prune {
        let mut read = read(paths)?;
        read.reject_blank();
        return Ok(read);
    }
    let gathered = files::gather(paths)?;
    let mut read = read_texts(gathered.files, &environment);
    for path in &gathered.skipped {
        let text = skipped_message(path);
        read.problems.add_general(format!(
            "{text}; --prune would remove the objects that it defines"
        ));
    }
    read.reject_empty_files();
    Ok(read)
}

/// Parses the YAML documents of another tool. The error is the first problem, with its position.
pub(crate) fn parse_foreign(text: &str) -> Result<Vec<Rc<tree::Node>>, String> {
    let mut problems = Problems::of(vec![problems::Source {
        name: String::new(),
        text: Rc::from(text),
    }]);
    let size = tree::ExpandedSize::default();
    let documents = tree::parse(0, text, tree::Dialect::Foreign, &size, &mut problems);
    match problems.lines().first() {
        // Without a file name, the line starts with `:LINE:COLUMN`.
        Some(line) => Err(format!("line {}", line.trim_start_matches(':'))),
        None => Ok(documents),
    }
}

fn environment(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

fn skipped_message(path: &Path) -> String {
    let path = path.display();
    format!("{path} was skipped: rename it to *.yaml, or specify it with -f")
}

impl ParsedFiles {
    fn reject_blank(&mut self) {
        if self.is_blank && self.problems.is_empty() {
            let message = "the input is empty; check whether the command that generated it failed, or use `monitors: []` as a placeholder";
            self.problems.add_for_file(0, message);
        }
    }

    fn reject_empty_files(&mut self) {
        for file in &self.empty_files {
            let message = "defines no objects, so --prune could remove objects by mistake; add `monitors: []` to it if this is intended";
            self.problems.add_for_file(*file, message);
        }
        if !self.has_monitor_list && self.problems.is_empty() {
            let message = "no file defines a monitor or heartbeat, so --prune would remove all that have the label; add `monitors: []` if this is intended";
            self.problems.add_general(message.to_owned());
        }
    }
}

/// Parses and validates the loaded files.
fn read_texts(files: Vec<files::File>, env: &dyn Fn(&str) -> Option<String>) -> ParsedFiles {
    let text = |file: &files::File| Rc::from(file.text.as_deref().unwrap_or_default());
    let source = |file: &files::File| problems::Source {
        name: file.name.clone(),
        text: text(file),
    };
    let mut problems = Problems::of(files.iter().map(source).collect());
    let mut desired = messages::Messages::default();
    let (mut empty_files, mut has_monitor_list) = (Vec::new(), false);
    let size = tree::ExpandedSize::default();
    for (index, file) in files.iter().enumerate() {
        if size.exceeds_limit() {
            break;
        }
        let text = match &file.text {
            Ok(text) => text,
            Err(error) => {
                problems.add_unreadable(index, error);
                continue;
            }
        };
        let (before, mut has_list) = (problems.len(), false);
        for root in tree::parse(
            index,
            text,
            tree::Dialect::Vigilmon(env),
            &size,
            &mut problems,
        ) {
            check::document(&root, &mut problems);
            desired.add_document(&root, &file.directory, &mut problems);
            has_list |= has_any_list(
                &root,
                &[
                    "regions",
                    "channels",
                    "routes",
                    "status_pages",
                    "silences",
                    "maintenance",
                    "objectives",
                ],
            );
            let has_monitors = has_any_list(&root, &["monitors", "heartbeats"]);
            has_list |= has_monitors;
            has_monitor_list |= has_monitors;
        }
        if !has_list && problems.len() == before {
            empty_files.push(index);
        }
    }
    let is_blank = |file: &files::File| file.text.as_ref().is_ok_and(|text| text.trim().is_empty());
    ParsedFiles {
        desired: desired.wire,
        problems,
        empty_files,
        has_monitor_list,
        is_blank: files.iter().all(is_blank),
    }
}

/// Whether a document has any of these lists. A null value, as rendered by a template without
/// items, does not count.
fn has_any_list(root: &tree::Node, lists: &[&str]) -> bool {
    let has = |list: &&str| {
        let value = root.get(list).map(|node| &node.value);
        value.is_some_and(|value| !matches!(value, tree::Value::Null))
    };
    lists.iter().any(has)
}

#[cfg(test)]
mod tests;
