//! Resolves and validates the `depends_on` list of a draft.

use std::collections::BTreeSet;
use std::fmt;

use super::rules::cycle_problem;
use super::{FIELD, Graph, PARENTS_MAX};
use crate::id::MonitorId;
use crate::name::Name;
use crate::problem::Problems;
use crate::text::excerpt;

/// The maximum number of unknown names reported for one list.
const UNKNOWN_SHOWN_MAX: usize = 2 * PARENTS_MAX;
/// The Jaro-Winkler similarity above which a name is suggested.
const SIMILARITY_MIN: f64 = 0.8;

/// The monitors and heartbeats that a draft can depend on.
pub trait Candidates: fmt::Debug {
    fn find(&self, reference: &str) -> Option<MonitorId>;

    fn name(&self, id: MonitorId) -> Option<Name>;

    /// The names to suggest for a misspelled one.
    fn suggestions(&self) -> Vec<&Name>;
}

/// The context for validating a draft's parents.
#[derive(Clone, Copy, Debug)]
pub struct Scope<'a> {
    /// The possible parents.
    pub candidates: &'a dyn Candidates,
    /// The current graph. `None` if the caller validates the graph after several edits.
    pub graph: Option<&'a Graph>,
    /// The monitor or heartbeat that the draft replaces.
    pub replaces: Option<MonitorId>,
}

/// Returns the distinct parents of the draft that is named `own`. Blank entries are ignored. Without
/// a scope, the entries must be IDs, and are not looked up.
pub fn check_parents(
    references: &[String],
    own: Option<&Name>,
    scope: Option<Scope<'_>>,
    problems: &mut Problems,
) -> Vec<MonitorId> {
    let find = |text: &str| match scope {
        Some(scope) => scope.candidates.find(text),
        None => text.parse().ok(),
    };
    let is_own = |text: &str| scope.is_some() && Name::parse(text).is_ok_and(|it| own == Some(&it));
    let mut parents = Vec::new();
    let (mut known, mut unknown) = (BTreeSet::new(), BTreeSet::new());
    let mut lists_itself = false;
    let entries = references.iter().flat_map(|entry| entry.split(','));
    for text in entries.map(str::trim).filter(|text| !text.is_empty()) {
        if is_own(text) {
            lists_itself = true;
        } else if let Some(id) = find(text) {
            parents.extend(known.insert(id).then_some(id));
        } else if unknown.insert(text) && unknown.len() <= UNKNOWN_SHOWN_MAX {
            let message = format!("monitor or heartbeat `{}` does not exist", excerpt(text));
            problems.add_dangling(FIELD, message, remedy_for_unknown(text, own, scope));
        }
    }
    if let Some(own) = own.filter(|_| lists_itself) {
        problems.extend(cycle_problem(&[own.to_string()]).into());
    }
    let count = parents.len() + unknown.len();
    if count > PARENTS_MAX {
        let message = format!("too many parents ({count})");
        problems.add(FIELD, message, format!("specify at most {PARENTS_MAX}"));
        parents.truncate(PARENTS_MAX);
    }
    if let Some(scope) = scope {
        check_graph(&parents, own, scope, problems);
    }
    parents
}

fn check_graph(
    parents: &[MonitorId],
    own: Option<&Name>,
    scope: Scope<'_>,
    problems: &mut Problems,
) {
    // A new monitor has no ID yet. No stored one has the nil ID.
    let edited = scope.replaces.unwrap_or(MonitorId::from_bytes([0; 16]));
    let name = |id| {
        let name = own.filter(|_| id == edited).cloned();
        let name = name.or_else(|| scope.candidates.name(id));
        name.map_or_else(|| "(new)".to_owned(), |name| name.to_string())
    };
    if let Some(violation) = scope.graph.and_then(|it| it.check_edit(edited, parents)) {
        problems.extend(violation.problem(name).into());
    }
}

fn remedy_for_unknown(text: &str, own: Option<&Name>, scope: Option<Scope<'_>>) -> String {
    let text = excerpt(text).to_lowercase();
    let names = scope.map(|scope| scope.candidates.suggestions());
    let others = names.into_iter().flatten().filter(|it| Some(*it) != own);
    let scores = others.map(|name| {
        let score = strsim::jaro_winkler(&text, &name.as_str().to_lowercase());
        (score, name)
    });
    match scores.max_by(|a, b| a.0.total_cmp(&b.0)) {
        Some((score, name)) if score > SIMILARITY_MIN => format!("did you mean `{name}`?"),
        Some(_) | None => "check the spelling, or create it first".to_owned(),
    }
}
