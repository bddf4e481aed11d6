use vigilmon_model::monitor::draft::HttpDraft;
use vigilmon_model::monitor::{KindDraft, ValidationContext};

use super::*;
use crate::project::{Overrides, Plan, ProjectName};

fn project(plan: Plan) -> Project {
    Project {
        name: ProjectName::parse("acme").unwrap(),
        plan,
        ..Project::default_project()
    }
}

fn custom(overrides: Overrides) -> Project {
    Project {
        overrides,
        ..project(Plan::Free)
    }
}

fn draft(every: Option<u64>) -> MonitorDraft {
    MonitorDraft {
        name: Some("api".to_owned()),
        kind: Some(KindDraft::Http(Box::new(HttpDraft {
            url: Some("https://example.com/".to_owned()),
            ..HttpDraft::default()
        }))),
        regions: Some(vec!["us-east".to_owned()]),
        every: every.map(Duration::from_secs),
        ..MonitorDraft::default()
    }
}

fn validate(draft: &MonitorDraft) -> Result<MonitorSpec, Problems> {
    draft.check(&ValidationContext::default())
}

/// The resulting interval, or `None` if it is rejected. All values are in seconds.
fn interval(project: &Project, requested: Option<u64>, current: Option<u64>) -> Option<u64> {
    let stored = current.map(|every| validate(&draft(Some(every))).unwrap());
    let checked = project.check_monitor(&draft(requested), stored.as_ref(), validate);
    checked.ok().map(|spec| spec.interval.as_secs())
}

#[test]
fn each_resource_may_grow_up_to_its_limit() {
    for (plan, limits) in [(Plan::Free, [5, 1, 20]), (Plan::Paid, [100, 10, 200])] {
        for (index, resource) in Resource::ALL.into_iter().enumerate() {
            let (project, limit) = (project(plan), limits[index.min(2)]);
            assert_eq!(project.check_count(resource, 0, limit), Ok(()));
            assert!(project.check_count(resource, limit, limit + 1).is_err());
        }
    }
    let unlimited = project(Plan::Unlimited);
    assert_eq!(unlimited.check_count(Resource::Monitors, 0, 50_000), Ok(()));
}

#[test]
fn a_project_over_its_limit_may_do_anything_but_grow() {
    let check = |before, after| project(Plan::Free).check_count(Resource::Monitors, before, after);
    assert_eq!(check(8, 8), Ok(()));
    assert_eq!(check(8, 7), Ok(()));
    assert!(check(8, 9).is_err());
}

#[test]
fn an_error_states_the_plan_the_limit_and_the_fix() {
    let error = project(Plan::Free).check_count(Resource::Monitors, 5, 6);
    assert_eq!(
        error.unwrap_err().to_string(),
        "project `acme` (free plan) has a limit of 5 monitors, including heartbeats, and this \
         change would bring it to 6; remove a monitor or heartbeat, or ask an operator for a plan \
         with a higher limit"
    );
    let none = custom(Overrides {
        monitors: Some(0),
        ..Overrides::default()
    });
    let error = none.check_count(Resource::Monitors, 0, 1).unwrap_err();
    let expected = "(free plan, custom limit) has a limit of 0 monitors";
    assert!(error.message.contains(expected), "{error}");
    assert_eq!(error.hint, RAISE_LIMIT);
}

#[test]
fn an_omitted_interval_is_raised_to_the_minimum_but_never_lowered() {
    assert_eq!(interval(&project(Plan::Free), None, None), Some(60));
    assert_eq!(interval(&project(Plan::Paid), None, None), Some(30));
    let fast = custom(Overrides {
        min_every: Some(Duration::from_secs(5)),
        ..Overrides::default()
    });
    assert_eq!(interval(&fast, None, None), Some(30));
    assert_eq!(interval(&fast, Some(5), None), Some(5));
}

#[test]
fn a_downgrade_changes_no_interval() {
    let free = project(Plan::Free);
    assert_eq!(interval(&free, Some(10), Some(10)), Some(10));
    assert_eq!(interval(&free, None, Some(30)), Some(30));
    // Removing an explicit interval selects the default, and a new value must meet the minimum.
    assert_eq!(interval(&free, None, Some(10)), Some(60));
    assert_eq!(interval(&free, None, Some(300)), Some(60));
    assert_eq!(interval(&free, Some(20), Some(10)), None);
}

#[test]
fn a_short_interval_is_reported_once_together_with_other_problems() {
    let invalid = MonitorDraft {
        severity: Some("loud".to_owned()),
        timeout: Some(Duration::from_secs(45)),
        ..draft(Some(0))
    };
    let checked = project(Plan::Free).check_monitor(&invalid, None, validate);
    let problems = checked.unwrap_err();
    let fields: Vec<_> = problems.as_slice().iter().map(|it| &it.field).collect();
    assert_eq!(fields, ["every", "severity"]);
    assert!(problems.to_string().contains("minimum interval of 60s"));
}

#[test]
fn emails_are_counted_per_utc_day() {
    let free = project(Plan::Free);
    let late = Time::parse_rfc3339("2027-03-01T23:59:59Z").unwrap();
    let next_day = late + Duration::from_secs(1);
    let count = free
        .reserve_emails(EmailCount::default(), 48, late)
        .unwrap();

    let error = free.reserve_emails(count, 3, late).unwrap_err();
    assert!(error.message.contains("2 left of its limit of 50 emails"));
    let full = free.reserve_emails(count, 2, late).unwrap();
    let error = free.reserve_emails(full, 1, late).unwrap_err();
    assert!(error.message.contains("reached its limit of 50 emails"));
    assert_eq!(full.refunded(2, late), count);

    assert_eq!(full.today(next_day), 0);
    let next = free.reserve_emails(full, 1, next_day).unwrap();
    assert_eq!(next.today(next_day), 1);
    assert_eq!(next.refunded(1, late), next);
}

#[test]
fn subscriber_emails_leave_a_fifth_of_the_limit_for_alerts() {
    let now = Time::parse_rfc3339("2027-03-01T23:59:59Z").unwrap();
    for (limit, allowed) in [(50, 40), (9, 8), (4, 4), (0, 0)] {
        let mut project = project(Plan::Free);
        project.overrides.mails = Some(limit);
        let mut count = EmailCount::default();
        while let Ok(next) = project.reserve_subscriber_email(count, now) {
            count = next;
        }
        assert_eq!(count.sent, allowed);
        let report = |emails| project.reserve_bulk_emails(EmailCount::default(), emails, now);
        assert!(report(allowed).is_ok() && report(allowed + 1).is_err());
        assert!(project.reserve_emails(count, limit - allowed, now).is_ok());
        let next_day = project.reserve_subscriber_email(count, now + Duration::from_secs(1));
        assert_eq!(next_day.is_ok(), limit > 0);
    }
}
