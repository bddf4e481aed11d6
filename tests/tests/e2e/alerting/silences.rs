//! Silences hold notifications without losing or duplicating them, and operators can see why one is
//! held.

use std::fs;
use std::time::SystemTime;

use serde_json::Value;
use vigilmon_common::time::Time;
use vigilmon_tests::command_line::words;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK, MAIL, WAIT_TIMEOUT};
use crate::heartbeats::{HeartbeatFixture, ping};

/// Waits until the webhook's deliveries have this text.
#[track_caller]
fn wait_for_delivery_text(fixture: &Fixture, text: &str) {
    wait::until_true_slow(text, WAIT_TIMEOUT, || {
        fixture
            .cli
            .json(&["channel", "deliveries", HOOK])
            .to_string()
            .contains(text)
    });
}

#[test]
fn a_restart_keeps_the_regions_and_does_not_recreate_an_ended_window() {
    let mut up = Up::start(&Options::new().args(&["--regions", "home"]));
    let (cli, path) = (up.cli(), up.directory().join("windows.yaml"));
    let file = path.to_str().unwrap();
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    let start = (Time::EPOCH + now).to_string()[..16].replace('T', " ");
    let apply = |length: &str| {
        let once = format!("{{name: once, at: '{start}', for: {length}}}");
        let daily = "{name: daily, at: '03:00', every: daily, for: 1h}";
        fs::write(file, format!("maintenance: [{once}, {daily}]")).unwrap();
        cli.ok(&["apply", "-f", file]);
    };
    apply("1h");
    assert!(!cli.ok(&words("maintenance remove once")).contains("future"));
    let removed = cli.ok(&words("maintenance remove daily"));
    assert!(removed.contains("all future occurrences"), "{removed}");

    up.stop();
    up.start_again(&Options::new().args(&["-f", file]));
    assert_eq!(cli.rows(&words("region list")).len(), 1);
    assert_eq!(cli.rows(&words("agent list"))[0]["state"], "connected");
    let windows = cli.rows(&words("maintenance list"));
    assert_eq!(windows.len(), 1);
    assert_eq!(windows[0]["name"], "daily");
    apply("2h");
    assert_eq!(cli.rows(&words("maintenance list")).len(), 2);
}

#[test]
fn an_outage_that_outlasts_its_maintenance_window_is_notified_afterwards() {
    let fixture = Fixture::with_email();
    let [stays, recovers, earlier] = ["stays", "mends", "earlier"].map(|name| {
        let target = Target::start();
        fixture.add_monitor(name, &target.url(), &["--label", "team=db"]);
        target
    });
    earlier.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "earlier");
    fixture.cli.ok(&words(
        "maintenance add upgrade --label team=db --for 1h --reason <b>disks",
    ));

    earlier.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "earlier");
    for (name, target) in [("stays", &stays), ("mends", &recovers)] {
        target.behave(Behaviour::status(503));
        fixture.wait_for_status(name, "down");
    }
    recovers.behave(Behaviour::healthy());
    fixture.wait_for_status("mends", "up");
    wait_for_delivery_text(&fixture, "held by maintenance upgrade (<b>disks)");
    for line in [
        "monitor show stays",
        "route explain stays",
        &format!("channel deliveries {HOOK}"),
    ] {
        assert!(
            fixture.cli.ok(&words(line)).contains("maintenance upgrade"),
            "{line}"
        );
    }
    assert!(
        !fixture
            .cli
            .ok(&words("monitor show witness"))
            .contains("maintenance")
    );
    let open = &fixture.cli.rows(&words("incident list --open"))[0];
    let page = Visitor::with_role(&fixture.up, "viewer")
        .get(&format!("/incidents/{}", open["id"].as_str().unwrap()))
        .body;
    assert!(
        page.contains("<dt>Silenced</dt>") && !page.contains("<b>disks"),
        "{page}"
    );
    assert_eq!(fixture.webhook_events("stays"), [""; 0]);

    fixture.cli.ok(&words("maintenance remove upgrade"));
    fixture.wait_for("incident.opened", "stays");
    wait_for_delivery_text(&fixture, "the problem ended before the silence did");
    fixture.wait_for_checks(2);
    assert_eq!(fixture.webhook_events("stays"), ["incident.opened"]);
    assert_eq!(fixture.webhook_events("mends"), [""; 0]);
    assert_eq!(
        fixture.webhook_events("earlier"),
        ["incident.opened", "incident.resolved"]
    );
    assert_eq!(fixture.cli.rows(&words("maintenance list")).len(), 0);
    assert!(fixture.cli.rows(&words("maintenance list --all"))[0]["ended_at"].is_string());
    assert!(
        fixture
            .cli
            .json(&["audit"])
            .to_string()
            .contains("maintenance.remove")
    );
}

#[test]
fn a_reminder_is_listed_with_its_monitor_until_the_incident_ends() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    fixture
        .cli
        .ok(&["route", "add", "all", "--to", HOOK, "--remind", "1h"]);
    let viewer = Visitor::with_role(&fixture.up, "viewer");
    let deliveries = || {
        let page = viewer.get(&format!("/alerts/channels/{HOOK}"));
        [fixture.cli.ok(&["channel", "deliveries", HOOK]), page.body]
    };
    ping(&format!("{url}/fail"));
    fixture.wait_for("incident.opened", "job");
    for listed in deliveries() {
        assert!(listed.contains("reminder 1: job"), "{listed}");
    }
    ping(&url);
    fixture.wait_for("incident.resolved", "job");
    for listed in deliveries() {
        assert!(!listed.contains("reminder"), "{listed}");
    }
}

#[test]
fn a_silence_expires() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("job", &["--every", "1h"]);
    fixture.cli.ok(&words("silence add --monitor job --for 8s"));
    ping(&format!("{url}/fail"));
    assert!(
        fixture
            .cli
            .json(&["channel", "deliveries", HOOK])
            .to_string()
            .contains("held by silence")
    );
    fixture.wait_for("incident.opened", "job");
}

#[test]
fn the_documented_deployment_check_fails_for_one_region_and_holds_the_alert() {
    let (fixture, shop) = (Fixture::start(), Target::start());
    let version = |number: &str| Behaviour::body(&format!(r#"{{"version": "{number}"}}"#));
    fixture.add_monitor("shop", &shop.url(), &["--label", "app=shop"]);
    let reader = Reader::new();
    reader.link(&fixture.up.data(), "vigilmon-data");
    let mut examples = blocks("operations/configuration-as-code.md", "sh").into_iter();
    let pipeline = examples.find(|it| it.contains("# Deploy here.")).unwrap();
    let pipeline = pipeline.replace("https://shop.example.com/version", &shop.url());

    shop.behave(version("2.4.1"));
    reader.types(&pipeline);
    shop.behave_in(REGIONS[0], version("2.4.0"));
    let failed = reader.run("sh", &["-euc", &pipeline]);
    assert_eq!(failed.code, 1, "{failed:#?}");
    assert!(failed.out.contains("2.4.0"), "{failed:#?}");
    // The default quorum misses the outdated region.
    reader.types(&pipeline.replace(" --quorum any", ""));

    shop.behave(Behaviour::status(503));
    wait_for_delivery_text(&fixture, "held by silence");
    assert!(fixture.webhook_events("shop").is_empty());
    for silence in fixture.cli.rows(&words("silence list")) {
        let name = silence["name"].as_str().unwrap();
        fixture.cli.ok(&["silence", "remove", name]);
    }
    fixture.wait_for("incident.opened", "shop");

    fixture.cli.ok(&words("monitor pause shop"));
    assert_eq!(fixture.cli.run(&words("monitor check shop")).code, 1);
    shop.behave(version("2.4.1"));
    fixture.cli.ok(&words("monitor check shop"));
}

#[test]
fn a_held_warning_is_sent_only_if_it_still_applies() {
    let (fixture, slow) = (Fixture::with_email(), Target::start());
    slow.behave(Behaviour {
        after: std::time::Duration::from_secs(1),
        ..Behaviour::healthy()
    });
    fixture.cli.ok(&words("maintenance add quiet --for 1h"));
    for name in ["slow", "paused"] {
        fixture.cli.ok(&words(&format!(
            "monitor add {name} --http {} --every 2s --timeout 2s --degraded-latency 50ms",
            slow.url()
        )));
        fixture.wait_for_status(name, "degraded");
    }
    fixture.cli.ok(&words("monitor pause paused"));
    assert_eq!(fixture.notification_count(), 0);

    fixture.cli.ok(&words("maintenance remove quiet"));
    fixture.wait_for("monitor.degraded", "slow");
    fixture.cli.ok(&words("monitor pause slow"));
    fixture.wait_for("monitor.degraded_cleared", "slow");
    wait_for_delivery_text(&fixture, "the warning no longer applies");
    assert_eq!(fixture.webhook_events("paused"), [""; 0]);
}

#[test]
fn windows_are_shown_in_the_zone_of_the_viewer_and_outlive_a_restart() {
    let mut fixture = Fixture::with_email();
    let nights = format!(
        "silence add --channel {MAIL} --severity Warning,info --at 2099-01-01T22:00 --until 07:00 --every daily"
    );
    let created = fixture
        .up
        .cli()
        .env("TZ", "Europe/Berlin")
        .json(&words(&nights));
    fixture.restart();
    assert_eq!(
        fixture.cli.json(&words("silence list")),
        Value::from(vec![created.clone()])
    );
    let listed = fixture
        .up
        .cli()
        .env("TZ", "Asia/Kathmandu")
        .ok(&words("silence list"));
    assert!(
        listed.contains("Sun 2099-01-04 02:45 to 11:45 +0545"),
        "{listed}"
    );
    fixture
        .cli
        .ok(&["silence", "remove", created["name"].as_str().unwrap()]);

    let invalid = fixture
        .cli
        .run(&words("silence add --monitor none --tz Mars --at noon"));
    assert!(
        ["`none`", "`Mars`", "`noon`", "--for"]
            .iter()
            .all(|part| invalid.err.contains(part)),
        "{invalid:?}"
    );
    let viewer = fixture
        .cli
        .ok(&words("token add --role viewer --label wall"));
    let denied = fixture
        .cli
        .run(&["--token", viewer.trim(), "silence", "add", "--for", "1h"]);
    assert!(denied.err.contains("the viewer role cannot"), "{denied:?}");
    assert_eq!(
        fixture.cli.rows(&words("silence list --all")).len(),
        0,
        "a silence that never started leaves no record"
    );
    assert!(
        fixture
            .cli
            .run(&words("silence add --label team=none --for 1h"))
            .err
            .contains("matches no monitor, heartbeat or recent alert")
    );
}

/// Kills the coordinator before, during and after the commits that end the silence and release the
/// notification.
#[test]
fn no_crash_loses_a_held_notification_or_changes_its_idempotency_key() {
    let points = [
        "history-before-commit",
        "history-after-commit",
        "after-history",
        "before-ack",
        "state-before-commit",
        "state-after-commit",
        "before-commit",
        "after-commit",
        "before-send",
        "after-send",
    ];
    let mut fixture = Fixture::with_email();
    let (target, armed) = (Target::start(), fixture.up.directory().join("armed"));
    fixture.add_monitor("site", &target.url(), &[]);
    for (round, point) in points.into_iter().enumerate() {
        let options = crate::fixture::options(fixture.mail()).args(&["--flap-hold", "0s"]);
        fixture.up.start_again(
            &options
                .clone()
                .fault(&format!("{point}@{}", armed.display())),
        );
        fixture.cli.ok(&words("maintenance add work --for 1h"));
        target.behave(Behaviour::status(503));
        fixture.wait_for_status("site", "down");
        assert_eq!(fixture.webhook_events("site").len(), 2 * round, "{point}");

        fs::write(&armed, "").unwrap();
        let _may_die = fixture.cli.run(&words("maintenance remove work"));
        fixture.up.process().wait(WAIT_TIMEOUT);
        fs::remove_file(&armed).unwrap();
        fixture.up.start_again(&options);
        let _may_be_done = fixture.cli.run(&words("maintenance remove work"));
        wait::until_true(point, WAIT_TIMEOUT, || {
            fixture.webhook_events("site").len() > 2 * round
        });
        target.behave(Behaviour::healthy());
        wait::until_true(point, WAIT_TIMEOUT, || {
            fixture.webhook_events("site").len() > 2 * round + 1
        });
    }
    assert_eq!(
        fixture.webhook_events("site"),
        ["incident.opened", "incident.resolved"].repeat(points.len())
    );
}

#[test]
fn doctor_and_the_dashboard_show_active_silences() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("shop", &target.url(), &["--label", "team=web"]);
    fixture.add_monitor("blog", &target.url(), &[]);
    for line in [
        "heartbeat add orders --every 1h --label team=web",
        "maintenance add forgotten --label team=web --for 30d --reason <b>racks",
        "maintenance add future --at 2099-01-01T00:00:00Z --for 1h",
    ] {
        fixture.cli.ok(&words(line));
    }
    let listed = fixture.cli.json(&["maintenance", "list"]);
    let ends_at = listed[0]["next"][0]["ends_at"].as_str().unwrap();
    let scope = "notifications for all monitors, heartbeats and incoming alerts with team=web";

    let doctor = fixture.cli.run(&["doctor", "-o", "json"]).out;
    let finding = format!(
        "forgotten (<b>racks) holds {scope} until {}",
        &ends_at[..10]
    );
    assert!(
        doctor.contains(&finding) && !doctor.contains("future"),
        "{doctor}"
    );

    let viewer = Visitor::with_role(&fixture.up, "viewer");
    let banner = format!("Silenced until <time datetime=\"{}", &ends_at[..19]);
    for path in [
        "/",
        "/monitors/shop",
        "/heartbeats",
        "/heartbeats/orders",
        "/alerts/channels",
        "/alerts/routing",
    ] {
        let page = viewer.get(path).body;
        assert!(
            page.contains(&banner) && page.contains(scope),
            "{path}: {page}"
        );
        assert!(!page.contains("<b>racks") && !page.contains("maintenance future"));
    }
    assert!(!viewer.get("/monitors/blog").body.contains("Silenced"));
    fixture.cli.ok(&words("maintenance remove forgotten"));
    assert!(!viewer.get("/").body.contains("Silenced"));
}

#[test]
fn doctor_reports_a_route_but_no_silence_whose_monitors_were_removed() {
    let fixture = Fixture::with_email();
    let add = "heartbeat add orders --every 1h";
    for line in [
        add,
        "maintenance add racks --monitor orders --for 1h",
        &format!("route add sales --monitor orders --to {HOOK}"),
        "heartbeat remove orders",
    ] {
        fixture.cli.ok(&words(line));
    }
    let reported = || {
        let doctor = fixture.cli.run(&["doctor", "-o", "json"]).out;
        ["route sales matches nothing", "holds notifications"].map(|text| doctor.contains(text))
    };
    assert_eq!(reported(), [true, false]);
    let overview = Visitor::with_role(&fixture.up, "viewer").get("/").body;
    assert!(!overview.contains("Silenced"), "{overview}");
    fixture.cli.ok(&words(add));
    assert_eq!(reported(), [false, true]);
}
