//! Who receives the `monitors_unjudged` incidents.

use vigilmon_common::monitor::Severity;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::route::StepDraft;

use super::overdue::{healthy, no_resolver, reports};
use super::*;

fn list(items: &[&str]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}

/// The monitors in each system notification that was queued for a channel.
pub(super) fn received(world: &World, channel: &str) -> Vec<String> {
    let id = world
        .fixture
        .engine
        .directory
        .read()
        .channel(channel)
        .unwrap()
        .id;
    let mut entries = world.fixture.outbox();
    entries
        .retain(|it| it.channel == id && it.state == OutboxEntryState::Pending && !it.is_waiting());
    let bodies = entries.iter().map(|it| Body::from_json(&it.body).unwrap());
    let described = bodies.filter_map(|body| {
        let event = body.event.strip_prefix("system.")?;
        Some(format!("{event}: {}", body.data.system?.affected.join(" ")))
    });
    described.collect()
}

#[tokio::test]
async fn a_minor_monitor_does_not_page_and_a_critical_one_escalates() {
    let mut world = healthy(&[]).await;
    for name in ["chat", "phone", "boss"] {
        world.fixture.channel(name).await;
    }
    world.route("chat", |_| {}).await;
    world.route("ops", |it| it.events = list(&["system"])).await;
    let urgent = |it: &mut RouteDraft| {
        it.severity = list(&["critical"]);
        it.then = vec![StepDraft {
            after: secs(300),
            to: list(&["boss"]),
        }];
    };
    world.route("phone", urgent).await;
    world
        .edit("db", |it| it.severity = Some("info".to_owned()))
        .await;

    world.report(80, no_resolver(&["db"])).await;
    assert_eq!(
        world.fixture.engine.incidents(true)[0].severity,
        Severity::Info
    );
    // The other audience has its own backoff.
    world.report(80, no_resolver(&["api", "db"])).await;
    for channel in ["chat", "ops"] {
        assert_eq!(received(&world, channel), ["opened: db", "opened: api"]);
    }
    assert_eq!(received(&world, "phone"), ["opened: api"]);
    assert!(received(&world, "boss").is_empty());

    let mut world = world.restart().await;
    world.report(300, no_resolver(&["api", "db"])).await;
    world.fixture.dispatch_due().await;
    world.run(&[]).await;
    assert_eq!(received(&world, "boss"), ["opened: api", "resolved: api"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn quiet_hours_hold_only_their_channel() {
    let mut world = healthy(&[]).await;
    world.fixture.channel("phone").await;
    let night = SilenceDraft {
        reason: "night".to_owned(),
        channels: list(&["phone"]),
        span: Some(secs(200)),
        ..SilenceDraft::default()
    };
    world
        .fixture
        .engine
        .create_silence(by(), night)
        .await
        .unwrap();
    for expected in [&[][..], &["opened: db"]] {
        world.report(120, no_resolver(&["db"])).await;
        world.fixture.dispatch_due().await;
        assert_eq!(received(&world, "ops"), ["opened: db"]);
        assert_eq!(received(&world, "phone"), expected);
    }
    world.fixture.stop().await;
}

#[tokio::test]
async fn each_customer_gets_one_incident_with_only_its_monitors_also_across_a_restart() {
    let mut world = healthy(&[]).await;
    for customer in ["x", "y"] {
        world.fixture.channel(customer).await;
        for n in 0..60 {
            let monitor = MonitorDraft {
                notify: Some(list(&[customer])),
                ..draft(&format!("{customer}{n:02}"))
            };
            world
                .fixture
                .engine
                .create_monitor(by(), monitor)
                .await
                .unwrap();
        }
    }
    let failing = |is_failing: fn(&str) -> bool| {
        move |name: &str| match is_failing(name) {
            true => no_resolver(&[name])(name),
            false => Outcome::Up,
        }
    };
    // The unknown status is not stored during the warm-up of a new monitor.
    world.report(90, failing(|_| false)).await;
    world.report(80, failing(|it| it >= "x")).await;
    assert_eq!(reports(&world).len(), 2);
    let mut world = world.restart().await;
    world.report(100, failing(|it| it >= "x")).await;
    world
        .report(20, failing(|it| it == "x59" || it == "y59"))
        .await;
    let mut open = reports(&world);
    open.sort();
    assert_eq!(open, ["x59", "y59"]);
    world.report(20, failing(|_| false)).await;
    for (customer, other) in [("x", 'y'), ("y", 'x')] {
        let received = received(&world, customer);
        assert_eq!(received.len(), 2, "{received:?}");
        assert!(!received.concat().contains(other), "{received:?}");
    }
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_monitor_that_an_edit_moves_to_another_audience_is_reported_there() {
    let mut world = healthy(&[]).await;
    world.report(80, no_resolver(&MONITORS)).await;
    world.fixture.channel("team").await;
    world
        .edit("db", |it| it.notify = Some(list(&["team"])))
        .await;
    world.report(90, no_resolver(&MONITORS)).await;
    assert_eq!(reports(&world), ["api web", "db"]);
    assert_eq!(received(&world, "team"), ["opened: db"]);
    world.fixture.stop().await;
}

/// `db` is checked every five minutes in two regions, and notifies `team`. `ops` receives system incidents.
async fn with_two_regions() -> (World, AgentId, mpsc::Receiver<ToAgent>) {
    let world = World::with_regions(&[]).await;
    let (agent, inbox) = world.add_agent("b").await;
    for name in ["api", "web"] {
        world
            .fixture
            .engine
            .remove_monitor(by(), name, None, Vec::new())
            .await
            .unwrap();
    }
    world.fixture.channel("team").await;
    world.route("team", |_| {}).await;
    world.route("ops", |it| it.events = list(&["system"])).await;
    let edit =
        |it: &mut MonitorDraft| (it.regions, it.every) = (Some(list(&["a", "b"])), Some(secs(300)));
    world.edit("db", edit).await;
    (world, agent, inbox)
}

#[tokio::test]
async fn the_audience_is_notified_only_if_no_region_still_passes() {
    let up = || vec![("db".to_owned(), Outcome::Up)];
    let fault = || vec![("db".to_owned(), no_resolver(&["db"])("db"))];
    for keeps_passing in [true, false] {
        let (mut world, other, _inbox) = with_two_regions().await;
        world.send("a", world.agent, up()).await;
        world.send("b", other, up()).await;
        world.idle(100).await;
        world.report(150, no_resolver(&["db"])).await;
        // The vote of `b` is older than the fault.
        assert!(reports(&world).is_empty());
        for _ in 0..2 {
            world
                .send("b", other, if keeps_passing { up() } else { fault() })
                .await;
            world.idle(10).await;
        }
        assert_eq!(received(&world, "ops"), ["opened: db"]);
        assert_eq!(received(&world, "team").is_empty(), keeps_passing);

        // The incident for `ops` does not cover an outage.
        world.report(400, no_resolver(&["db"])).await;
        assert_eq!(received(&world, "team"), ["opened: db"]);

        // The regions recover at different times.
        let count = reports(&world).len();
        world.send("b", other, up()).await;
        world.idle(30).await;
        world.report(120, no_resolver(&[])).await;
        assert_eq!(received(&world, "team"), ["opened: db", "resolved: db"]);
        assert_eq!(reports(&world), vec!["(db)"; count]);
        world.fixture.stop().await;
    }
}

#[tokio::test]
async fn the_regions_of_a_monitor_that_has_alerted_get_a_minute_to_recover_from_a_fault() {
    let down = Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused"));
    let fault = no_resolver(&["db"])("db");
    for (last, expected) in [(&Outcome::Up, &[][..]), (&fault, &["db"])] {
        let (mut world, other, _inbox) = with_two_regions().await;
        for (seconds, in_a, in_b, expected) in [
            (30, &down, &down, &[][..]),
            (200, &fault, &fault, &[]),
            (50, &fault, &Outcome::Up, &[]),
            (40, last, &Outcome::Up, expected),
        ] {
            for _ in 0..seconds / 5 {
                world
                    .send("b", other, vec![("db".to_owned(), in_b.clone())])
                    .await;
                world.report(5, |_| in_a.clone()).await;
            }
            assert_eq!(reports(&world), expected, "{seconds}");
        }
        world.fixture.stop().await;
    }
}
