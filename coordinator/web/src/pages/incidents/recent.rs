//! The overview's line about the incidents of the last day. It reads only the incidents in memory,
//! because every live update renders it.

use std::cmp::Reverse;
use std::collections::HashSet;

use vigilmon_api::api;
use vigilmon_api::api::Viewer;
use vigilmon_common::incident::Subject;
use vigilmon_common::plural::pluralize;
use vigilmon_common::problem::Problems;
use vigilmon_common::text::abbreviated_to;

use super::view::View;

/// Larger counts are not shown exactly, because memory may hold only 200 resolved incidents.
const COUNT_MAX: usize = 99;
const NAMES_MAX: usize = 3;

pub(crate) struct RecentIncidents {
    /// The list of these incidents.
    pub(crate) path: String,
    /// Such as `4 resolved incidents`.
    pub(crate) count: String,
    /// The monitors and heartbeats with the longest incidents. May be empty.
    pub(crate) names: String,
}

impl RecentIncidents {
    /// `None` if no incident was resolved.
    pub(crate) async fn of(ctx: &Viewer) -> api::Result<Option<Self>> {
        let view = View {
            state: "resolved".to_owned(),
            period: "24h".to_owned(),
            ..View::default()
        };
        let request = view.request(ctx.now(), &mut Problems::none());
        let filter = api::incident::filter(ctx, &request).await?;
        let mut incidents = ctx.incidents(false);
        incidents.retain(|it| filter.matches(it));
        let (count, names) = match incidents.len() {
            0 => return Ok(None),
            count @ 1..=COUNT_MAX => {
                incidents.sort_by_key(|it| Reverse(it.duration()));
                let names = names(incidents.iter().map(|it| &it.subject));
                (pluralize(count, "resolved incident"), names)
            }
            _ => (format!("{COUNT_MAX}+ resolved incidents"), String::new()),
        };
        let path = view.path("");
        Ok(Some(Self { path, count, names }))
    }
}

/// Names the first distinct monitors and heartbeats, and counts the others.
fn names<'a>(subjects: impl Iterator<Item = &'a Subject>) -> String {
    let mut seen = HashSet::new();
    let name = |subject: &'a Subject| match subject {
        Subject::Monitor(details) => seen.insert(details.id).then_some(details.name.as_str()),
        Subject::System(_) => None,
    };
    abbreviated_to(subjects.filter_map(name), NAMES_MAX)
}
