//! The YAML file of `--steps`, which has the format of a multi-step check's `steps` key.

use std::rc::Rc;

use vigilmon_proto::v1;
use vigilmon_yaml::literal_steps::single_document;
use vigilmon_yaml::problems::{Problems, Source, location_of};
use vigilmon_yaml::tree::{Dialect, Node};
use vigilmon_yaml::{check, values};

use super::environment;

/// The text is kept, because a pipe cannot be read again to locate the coordinator's errors.
pub(crate) struct StepsFile {
    pub(crate) name: String,
    pub(crate) text: String,
}

impl StepsFile {
    /// The steps without their invalid values, and one line for each error.
    pub(crate) fn read(&self) -> (Vec<v1::HttpStep>, Vec<String>) {
        let (root, mut problems) = self.parse();
        let Some(root) = root else {
            return (Vec::new(), problems.lines());
        };
        for (location, message) in check::http_steps(&root, &problems).problems {
            problems.add(location, message);
        }
        (values::http_steps(&root), problems.lines())
    }

    /// `FILE:LINE:COLUMN` of an error at a path such as `[1].url`.
    pub(crate) fn locate(&self, path: &str, message: &str) -> Option<String> {
        let (root, problems) = self.parse();
        Some(problems.at(location_of(&root?, path, message)))
    }

    fn parse(&self) -> (Option<Rc<Node>>, Problems) {
        let mut problems = Problems::of(vec![Source {
            name: self.name.clone(),
            text: Rc::from(self.text.as_str()),
        }]);
        let root = single_document(&self.text, Dialect::Vigilmon(&environment), &mut problems);
        (root, problems)
    }
}
