//! The quorum of regions that an alert requires.

use std::time::Duration;

use vigilmon_tests::command_line::words;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{
    ALERT_WITHIN, CHECK_INTERVAL, Fixture, WAIT_TIMEOUT, assert_close, duration, first_response_at,
    without_scheme,
};

#[test]
fn an_outage_alerts_once_it_reaches_the_quorum_and_again_when_it_ends() {
    let fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);

    target.behave_in("us-east", Behaviour::status(503));
    target.wait_for_hits(&REGIONS, 4, WAIT_TIMEOUT);
    assert!(fixture.webhook_events("site").is_empty());

    target.behave_in("eu-west", Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    assert_eq!(opened.regions("failing"), ["eu-west", "us-east"]);

    target.behave(Behaviour::healthy());
    let resolved = fixture.wait_for("incident.resolved", "site");
    assert_eq!(resolved.incident(), opened.incident());
    assert_eq!(
        fixture.webhook_events("site"),
        ["incident.opened", "incident.resolved"]
    );
}

#[test]
fn one_region_of_three_failing_alerts_nobody_and_is_visible() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);

    target.behave_in("us-east", Behaviour::status(503));
    target.wait_for_hits(&REGIONS, 8, CHECK_INTERVAL * 30);

    assert_eq!(fixture.notification_count(), 0);
    let site = fixture.monitor("site");
    assert_eq!(site["status"], "up");
    let regions = site["regions"].as_array().unwrap();
    let vote = |region: &str| {
        let row = regions.iter().find(|row| row["region"] == region);
        row.unwrap_or_else(|| panic!("{region} is listed: {site:#}"))["vote"].clone()
    };
    assert_eq!([vote("us-east"), vote("eu-west")], ["down", "up"]);
    let shown = fixture.cli.ok(&["monitor", "show", "site"]);
    assert!(shown.contains("majority (2 of 3)"), "{shown}");
    assert!(
        shown.contains("1 of 3 regions failing since") && shown.contains("(us-east); 2 required"),
        "{shown}"
    );
}

#[test]
fn two_regions_of_three_failing_open_one_incident_that_names_them() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);

    target.behave_in("us-east", Behaviour::status(503));
    target.behave_in("eu-west", Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let broken = first_response_at(&target, 503).unwrap();
    assert!(opened.at.duration_since(broken) <= ALERT_WITHIN);
    assert_eq!(opened.regions("failing"), ["eu-west", "us-east"]);
    let mail = fixture.wait_for_mail("DOWN: ", &without_scheme(&target.url()));
    let text = mail.text.unwrap();
    assert!(
        text.contains("US-East") && text.contains("EU-West") && text.contains("2 of 3"),
        "{text}"
    );
    assert!(text.contains("Failing: EU-West, US-East — "), "{text}");

    target.wait_for_hits(&REGIONS, 5, CHECK_INTERVAL * 30);
    let shown = fixture.monitor("site");
    assert_eq!(shown["status"], "down");

    target.behave(Behaviour::healthy());
    let restored = std::time::Instant::now();
    let resolved = fixture.wait_for("incident.resolved", "site");
    assert_close(
        duration(&resolved),
        restored.duration_since(broken),
        CHECK_INTERVAL * 2,
    );
    fixture.wait_for_mail("UP: ", &without_scheme(&target.url()));

    fixture.wait_for_checks(3);
    assert_eq!(
        fixture.webhook_events("site"),
        ["incident.opened", "incident.resolved"]
    );
    assert_eq!(
        fixture.email_subjects(&without_scheme(&target.url())).len(),
        2
    );
    assert_eq!(opened.incident(), resolved.incident());
}

#[test]
fn quorum_any_alerts_for_one_region_but_not_for_a_single_failed_check() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &["--quorum", "any"]);

    // Only one response fails. The confirmation check a second later succeeds.
    target.behave_once_in("us-east", Behaviour::status(503));
    wait::until_true("us-east saw one failure", CHECK_INTERVAL * 10, || {
        first_response_at(&target, 503).is_some()
    });
    target.wait_for_hits(&REGIONS, 4, CHECK_INTERVAL * 20);
    let failures = target.hits().iter().filter(|hit| hit.status == 503).count();
    assert_eq!(failures, 1);
    assert_eq!(fixture.notification_count(), 0);

    target.behave_in("us-east", Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    assert_eq!(opened.regions("failing"), ["us-east"]);
}

#[test]
fn an_alert_does_not_wait_for_the_interval() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let url = target.url();
    fixture.cli.ok(&words(&format!(
        "monitor add slow --http {url} --every 30s --timeout 2s"
    )));
    fixture.wait_for_status("slow", "up");

    target.behave(Behaviour::status(503));
    let timeout = Duration::from_secs(40);
    let opened = fixture.receiver.wait_for(
        crate::fixture::HOOK,
        "incident.opened",
        timeout,
        |delivery| delivery.kind() == "incident.opened",
    );
    let broken = first_response_at(&target, 503).unwrap();
    let duration = opened.at.duration_since(broken);
    assert!(
        duration <= ALERT_WITHIN,
        "the alert took {duration:?} from the first failed response"
    );
}

#[test]
fn a_new_monitor_is_checked_immediately_in_every_region() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let url = target.url();
    fixture
        .cli
        .ok(&["monitor", "add", "rare", "--http", &url, "--every", "1d"]);
    let added = std::time::Instant::now();
    wait::until_true("every region has checked", WAIT_TIMEOUT, || {
        REGIONS.iter().all(|region| target.hits_from(region) > 0)
    });
    fixture.wait_for_status("rare", "up");
    for region in REGIONS {
        assert_eq!(target.hits_from(region), 1, "{region}");
    }
    for hit in target.hits() {
        let duration = hit.at.saturating_duration_since(added);
        assert!(
            duration < Duration::from_secs(5),
            "{duration:?} in {}",
            hit.region
        );
    }
}

#[test]
fn an_outage_whose_last_region_recovers_late_is_not_described_as_regional() {
    const NARROW_AFTER: Duration = Duration::from_mins(1);
    let (fixture, target) = (Fixture::start(), Target::start());
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    for region in ["us-east", "eu-west"] {
        target.behave_in(region, Behaviour::healthy());
    }
    let show = || fixture.cli.ok(&["incident", "show", opened.incident()]);
    wait::until_true_slow("the incident narrows", NARROW_AFTER + WAIT_TIMEOUT, || {
        show().contains("narrowed")
    });
    assert!(
        show().starts_with("site: regional (was global) incident"),
        "{}",
        show()
    );
    let page = Visitor::operator(&fixture.up).get(&format!("/incidents/{}", opened.incident()));
    page.shows("regional (was global), ");
}
