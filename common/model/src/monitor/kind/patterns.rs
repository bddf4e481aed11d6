//! Lists the regular expressions that validating a check compiles. Listing them compiles nothing.

use super::multistep::{Step, StepDraft};
use super::{HttpDraft, HttpSpec, Kind, KindDraft};
use crate::assertion::{JsonAssertion, Pattern};
use crate::result::STEPS_MAX;

impl KindDraft {
    /// The expressions of all assertions and captures, whether or not they are valid.
    pub fn patterns(&self) -> Box<dyn Iterator<Item = String> + '_> {
        if let Self::Http(http) = self {
            Box::new(http.patterns())
        } else if let Self::Multistep(it) = self {
            Box::new(
                it.steps
                    .iter()
                    .take(STEPS_MAX)
                    .flat_map(StepDraft::patterns),
            )
        } else {
            Box::new(std::iter::empty())
        }
    }
}

impl Kind {
    /// The expressions of all assertions and captures.
    #[must_use]
    pub fn patterns(&self) -> Vec<&Pattern> {
        if let Self::Multistep(it) = self {
            return it.steps.iter().flat_map(Step::patterns).collect();
        }
        self.http()
            .into_iter()
            .flat_map(HttpSpec::patterns)
            .collect()
    }
}

impl HttpDraft {
    pub(super) fn patterns(&self) -> impl Iterator<Item = String> {
        let of_body = self.matches.iter().chain(&self.not_matches).flatten();
        let json = self.json.iter().flatten();
        of_body
            .cloned()
            .chain(json.filter_map(|it| JsonAssertion::pattern_of(it)))
    }
}

impl HttpSpec {
    /// The expressions of its assertions.
    pub fn patterns(&self) -> impl Iterator<Item = &Pattern> {
        let of_body = self.matches.iter().chain(&self.extras().not_matches);
        of_body.chain(self.json.iter().filter_map(JsonAssertion::pattern))
    }
}
