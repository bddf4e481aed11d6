//! The region comparison of an incident, with display names, for `pages/components/comparison.html`.

use vigilmon_api::api::Resources;
use vigilmon_common::incident::comparison::{Comparison, Row};
use vigilmon_common::name::Region;

use crate::pages::components::format::HtmlTime;

pub(super) struct ComparisonTable {
    pub(super) comparison: Comparison,
    names: Vec<(Region, String)>,
}

impl ComparisonTable {
    pub(super) fn new(comparison: Comparison, directory: &Resources) -> Self {
        let compared = comparison.groups.iter().flat_map(|group| &group.regions);
        let names = compared
            .chain(&comparison.omitted)
            .map(|region| (region.clone(), directory.display_name(region)))
            .collect();
        Self { comparison, names }
    }

    pub(super) const fn recorded(&self) -> HtmlTime {
        HtmlTime::at(self.comparison.at)
    }

    /// The value of a row, if every region has the same one.
    pub(super) fn shared_value<'a>(&self, row: &'a Row) -> Option<&'a str> {
        let mut values = row.cells.iter().flat_map(|cell| &cell.values);
        let first = values.next()?.text.as_str();
        values.all(|value| value.text == first).then_some(first)
    }

    /// The display names of these regions, separated by commas.
    pub(super) fn names(&self, regions: &[Region]) -> String {
        let listed = self.names.iter().filter(|(id, _)| regions.contains(id));
        let names: Vec<&str> = listed.map(|(_, name)| name.as_str()).collect();
        names.join(", ")
    }
}
