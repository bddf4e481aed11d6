//! Finds variables and fields that no event has. They would print as `null` in every notification.
//!
//! Static analysis covers branches that no sample event takes, but not subscripts, slices or
//! aliases. Rendering the samples and recording failed lookups covers those.

use std::collections::BTreeSet;
use std::sync::Arc;

use minijinja::Value;
use minijinja::value::{Enumerator, Object, Serde};
use parking_lot::Mutex;
use serde_json::Value as Json;

use super::{BODY_MAX, Syntax, TemplateError, environment, sample_message, samples, values};

/// The only map whose keys are chosen by users.
const LABELS: &str = "data.monitor.labels";

/// Ignores rendering errors, which are checked separately.
pub(super) fn check(source: &str, syntax: Syntax) -> Result<(), TemplateError> {
    let environment = environment(syntax, source);
    let template = environment.template_from_str(source)?;
    let missed = Arc::default();
    let mut schema = Json::Null;
    for body in samples::all().into_iter().chain(samples::optional_fields()) {
        let event = values(&body, &sample_message(&body));
        merge(&mut schema, &event);
        let context = Recorder::wrap(String::new(), &event, &missed);
        let mut buffer = vec![0; BODY_MAX];
        let _ = template.render_captured_to(context, buffer.as_mut_slice());
    }
    let mut paths = missed.lock().clone();
    paths.extend(template.undeclared_variables(true));
    // A variable that is set inside an `if` is reported as undeclared after it.
    let is_defined = |name: &str| {
        source.contains(&format!("set {name}")) || environment.globals().any(|(it, _)| it == name)
    };
    for path in &paths {
        let variable = path.split('.').next().unwrap_or_default();
        if schema.get(variable).is_some() || !is_defined(variable) {
            check_path(path, &schema, source)?;
        }
    }
    Ok(())
}

fn check_path(path: &str, schema: &Json, source: &str) -> Result<(), TemplateError> {
    let (mut parent, mut node) = (String::new(), schema);
    for name in path.split('.') {
        if parent == LABELS {
            break;
        }
        let Some(child) = node.get(name) else {
            let lines = source.lines().position(|line| line.contains(name));
            let what = if parent.is_empty() {
                "variable"
            } else {
                "field"
            };
            let available = match node.as_object() {
                Some(fields) => {
                    let names: Vec<&str> = fields.keys().map(String::as_str).collect();
                    format!("available: {}", names.join(", "))
                }
                None => format!("`{parent}` has no fields"),
            };
            return Err(TemplateError(format!(
                "line {}: unknown {what} `{}` ({available})",
                lines.unwrap_or(0) + 1,
                join(&parent, &format!("{name:.20}")),
            )));
        };
        (parent, node) = (join(&parent, name), child);
    }
    Ok(())
}

fn join(parent: &str, name: &str) -> String {
    match parent {
        "" => name.to_owned(),
        _ => format!("{parent}.{name}"),
    }
}

/// Adds the fields of `event` to `schema`.
fn merge(schema: &mut Json, event: &Json) {
    for (name, value) in event.as_object().into_iter().flatten() {
        // Indexing turns null into an object, and the schema contains nothing else.
        merge(&mut schema[name], value);
    }
}

/// A JSON object that records the paths of the missing fields that a template looks up.
#[derive(Debug)]
struct Recorder {
    path: String,
    fields: serde_json::Map<String, Json>,
    missed: Arc<Mutex<BTreeSet<String>>>,
}

impl Recorder {
    fn wrap(path: String, json: &Json, missed: &Arc<Mutex<BTreeSet<String>>>) -> Value {
        match json.as_object() {
            Some(fields) => Value::from_object(Self {
                path,
                fields: fields.clone(),
                missed: Arc::clone(missed),
            }),
            None => Value::from(Serde(json)),
        }
    }
}

impl Object for Recorder {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = key.as_str()?;
        let path = join(&self.path, name);
        let Some(field) = self.fields.get(name) else {
            let mut missed = self.missed.lock();
            missed.insert(path);
            return None;
        };
        Some(Self::wrap(path, field, &self.missed))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(
            self.fields
                .keys()
                .map(|key| Value::from(key.as_str()))
                .collect(),
        )
    }
}
