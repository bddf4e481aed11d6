//! Limits the regular expressions of each monitor, route and on-demand check of an untrusted project.
//!
//! The fleet owner and the shared agents compile them, so their cost delays all projects. Call these
//! checks before any validation, which would compile them. A stored object may keep its cost.

use vigilmon_model::assertion::pattern_cost;
use vigilmon_model::matcher::Matcher;
use vigilmon_model::monitor::{MonitorDraft, MonitorSpec};
use vigilmon_model::name::composed;
use vigilmon_model::problem::Problems;

use crate::notify::channel::Route;
use crate::notify::route::RouteDraft;
use crate::project::Project;

/// The highest total [cost](pattern_cost), which takes about a second to compile.
const BUDGET: usize = 32;

impl Project {
    /// `stored` is the monitor that the draft replaces.
    ///
    /// # Errors
    /// Its expressions exceed the budget.
    pub fn check_monitor_patterns(
        &self,
        draft: &MonitorDraft,
        stored: Option<&MonitorSpec>,
    ) -> Result<(), Problems> {
        let Some(kind) = draft.kind.as_ref().filter(|_| !self.trusted) else {
            return Ok(());
        };
        let stored = stored.map_or_default(|it| it.kind.patterns());
        let stored = stored.iter().map(|it| it.as_str());
        check(kind.as_str(), kind.patterns(), stored)
    }

    /// `stored` is the route that the draft replaces.
    ///
    /// # Errors
    /// Its expressions exceed the budget.
    pub fn check_route_patterns(
        &self,
        draft: &RouteDraft,
        stored: Option<&Route>,
    ) -> Result<(), Problems> {
        if self.trusted {
            return Ok(());
        }
        let matchers = draft.matchers.iter().flat_map(|it| Matcher::parse_list(it));
        let patterns = matchers.flatten().filter(|it| it.operator.is_regex());
        let stored = stored.iter().flat_map(|it| it.labels.iter());
        let stored = stored.filter(|it| it.operator.is_regex());
        let patterns = patterns.map(|it| composed(&it.value).into_owned());
        check("labels", patterns, stored.map(|it| &*it.value))
    }
}

fn check<'a>(
    field: &str,
    mut patterns: impl Iterator<Item = String>,
    stored: impl Iterator<Item = &'a str>,
) -> Result<(), Problems> {
    let budget = BUDGET.max(stored.map(pattern_cost).sum());
    let left = patterns.try_fold(budget, |left, it| left.checked_sub(pattern_cost(&it)));
    let mut problems = Problems::none();
    if left.is_none() {
        let message = "the regular expressions are too expensive for an untrusted project";
        problems.add(
            field,
            message,
            "use fewer regular expressions, or remove `(?i)`",
        );
    }
    problems.or(())
}

#[cfg(test)]
mod tests {
    use vigilmon_model::monitor::multistep::StepDraft;
    use vigilmon_model::monitor::{HttpDraft, KindDraft, MultistepDraft, ValidationContext};

    use super::*;

    fn tenant() -> Project {
        Project {
            trusted: false,
            ..Project::default_project()
        }
    }

    fn monitor(kind: impl Into<KindDraft>) -> MonitorDraft {
        MonitorDraft {
            name: Some("shop".to_owned()),
            kind: Some(kind.into()),
            regions: Some(vec!["eu".to_owned()]),
            ..MonitorDraft::default()
        }
    }

    /// Steps with one expression in each place that can have one.
    fn steps(count: usize) -> MonitorDraft {
        let step = |n| StepDraft {
            request: HttpDraft {
                url: Some("/".to_owned()),
                matches: Some(vec!["a".to_owned()]),
                not_matches: Some(vec!["b".to_owned()]),
                json: Some(vec![
                    r#"$.a matches "c""#.to_owned(),
                    r#"$.matches == "d""#.to_owned(),
                ]),
                ..HttpDraft::default()
            },
            capture: vec![(format!("v{n}"), "regex (e)".to_owned())],
            ..StepDraft::default()
        };
        monitor(MultistepDraft {
            url: Some("https://example.org".to_owned()),
            steps: (0..count).map(step).collect(),
            ..MultistepDraft::default()
        })
    }

    #[test]
    fn all_steps_share_one_budget_which_a_stored_monitor_can_raise() {
        let project = tenant();
        assert_eq!(project.check_monitor_patterns(&steps(8), None), Ok(()));
        assert!(project.check_monitor_patterns(&steps(9), None).is_err());
        let trusted = Project::default_project();
        assert_eq!(trusted.check_monitor_patterns(&steps(9), None), Ok(()));

        let stored = steps(9).check(&ValidationContext::default()).unwrap();
        let replace = |count| project.check_monitor_patterns(&steps(count), Some(&stored));
        assert_eq!(replace(9), Ok(()));
        assert!(replace(10).is_err());
    }

    #[test]
    fn a_variable_does_not_hide_an_expression() {
        let costly = format!("(?i){}", r"[\\s\\S]".repeat(16));
        for json in [
            format!(r#"$.a matches "{costly}{{{{v}}}}""#),
            format!(r#"$.a[{{{{v}}}}] matches "{costly}""#),
        ] {
            let mut draft = steps(1);
            let Some(KindDraft::Multistep(check)) = &mut draft.kind else {
                unreachable!()
            };
            check.steps[0].request.json = Some(vec![json]);
            assert!(tenant().check_monitor_patterns(&draft, None).is_err());
        }
    }

    #[test]
    fn the_matchers_of_a_route_share_one_budget() {
        let check = |classes: usize| {
            let matcher = |key| format!("{key}=~(?i){}", r"[\s\S]".repeat(classes));
            let draft = RouteDraft {
                matchers: ["a", "b", "c", "d"].map(matcher).into(),
                ..RouteDraft::default()
            };
            tenant().check_route_patterns(&draft, None)
        };
        assert_eq!(check(3), Ok(()));
        assert!(check(4).is_err());
    }
}
