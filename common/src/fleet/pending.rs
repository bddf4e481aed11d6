//! Pending regions: those that an agent token created, and to which no agent has connected yet.
//!
//! Such a region would raise the quorum of a new monitor without ever voting, so the default regions
//! omit it.

use std::borrow::Cow;

use vigilmon_model::monitor::{KindDraft, MonitorDraft};
use vigilmon_model::name::Region;
use vigilmon_model::quorum::{Policy, Quorum};
use vigilmon_model::text::abbreviated;

/// The regions that a project can use, split by whether they are pending.
#[derive(Clone, Debug, Default)]
pub struct DefaultRegions {
    pub established: Vec<Region>,
    pub pending: Vec<Region>,
}

impl DefaultRegions {
    /// Fills in the regions of a draft that has none. A stored monitor keeps the pending regions in
    /// `stored`, and none is omitted if too few regions would remain for the quorum.
    #[must_use]
    pub fn apply<'a>(&self, draft: &'a MonitorDraft, stored: &[Region]) -> Cow<'a, MonitorDraft> {
        // A script monitor has no default regions.
        let is_script = matches!(draft.kind, Some(KindDraft::Script(_)));
        if self.pending.is_empty() || draft.regions.is_some() || is_script {
            return Cow::Borrowed(draft);
        }
        let kept = self.pending.iter().filter(|it| stored.contains(it));
        let regions = self.established.iter().chain(kept);
        let regions: Vec<String> = regions.map(ToString::to_string).collect();
        let policy: Option<Policy> = draft.quorum.as_deref().and_then(|it| it.parse().ok());
        match Quorum::new(policy.unwrap_or_default(), regions.len()) {
            Ok(_) => Cow::Owned(MonitorDraft {
                regions: Some(regions),
                ..draft.clone()
            }),
            Err(_) => Cow::Borrowed(draft),
        }
    }

    /// A notice if `regions` lacks pending regions and no others.
    #[must_use]
    pub fn omission(&self, regions: &[Region]) -> Option<String> {
        let omitted = self.pending.iter().filter(|it| !regions.contains(it));
        let omitted: Vec<&str> = omitted.map(Region::as_str).collect();
        let argument = match omitted.as_slice() {
            [] => return None,
            [only] => only,
            _ => "REGION",
        };
        let has_others = self.established.iter().all(|it| regions.contains(it));
        has_others.then(|| {
            format!(
                "the default regions omit {}, where no agent has connected yet; once one has, and if \
                 it can reach the targets, run `vigilmon region assign {argument}`",
                abbreviated(omitted.iter().copied())
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn regions(ids: &str) -> Vec<Region> {
        ids.split_whitespace().flat_map(Region::parse).collect()
    }

    fn selected(established: &str, stored: &str, quorum: &str) -> Option<String> {
        let defaults = DefaultRegions {
            established: regions(established),
            pending: regions("frankfurt tokyo"),
        };
        let draft = MonitorDraft {
            quorum: Some(quorum.to_owned()),
            ..MonitorDraft::default()
        };
        let draft = defaults.apply(&draft, &regions(stored));
        Some(draft.regions.as_ref()?.join(" "))
    }

    #[test]
    fn pending_regions_are_omitted_unless_the_monitor_has_them() {
        assert_eq!(selected("local", "", "all").unwrap(), "local");
        assert_eq!(selected("local", "tokyo", "all").unwrap(), "local tokyo");
    }

    #[test]
    fn nothing_is_omitted_if_too_few_regions_would_remain() {
        assert_eq!(selected("", "", "majority"), None);
        assert_eq!(selected("local", "", "2"), None);
    }
}
