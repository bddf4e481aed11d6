//! When a further unrouted alert replaces the system incident about the earlier ones.

use serde_json::json;
use vigilmon_common::id::ProjectId;
use vigilmon_common::incoming::Request;
use vigilmon_common::notify::route::{RouteDraft, StepDraft};

use super::*;

async fn fire(fixture: &Fixture, rule: &str) {
    let body = json!({"alerts": [{"labels": {"alertname": rule}}]});
    let request = Request::parse(&body, ProjectId::DEFAULT, fixture.now()).unwrap();
    fixture.engine.receive_alerts(request).await.unwrap();
}

/// Lets the owners' timers run too.
async fn pass_minutes(fixture: &Fixture, minutes: u64) {
    for _ in 0..minutes * 6 {
        fixture.clock.advance(secs(10));
        tokio::time::sleep(secs(10)).await;
        fixture.dispatch_due().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_kind_is_reported_after_ten_minutes_and_after_the_escalation() {
    for (step_minutes, wait_minutes) in [(5, 10), (30, 30)] {
        let fixture = Fixture::start().await;
        let (ops, lead) = (fixture.channel("ops").await, fixture.channel("lead").await);
        let route = RouteDraft {
            name: "system".to_owned(),
            events: vec!["system".to_owned()],
            to: vec!["ops".to_owned()],
            then: vec![StepDraft {
                after: secs(step_minutes * 60),
                to: vec!["lead".to_owned()],
            }],
            ..RouteDraft::default()
        };
        fixture.engine.save_route(by(), route, None).await.unwrap();
        let pages = |channel| {
            let events = fixture.queued_for(channel).into_iter();
            events.filter(|it| it == "system.opened").count()
        };
        fire(&fixture, "First").await;
        pass_minutes(&fixture, 1).await;
        fire(&fixture, "Second").await;
        pass_minutes(&fixture, wait_minutes - 2).await;
        assert_eq!(pages(&ops), 1);
        pass_minutes(&fixture, 3).await;
        assert_eq!([pages(&ops), pages(&lead)], [2, 1]);
        pass_minutes(&fixture, 45).await;
        assert_eq!(pages(&ops), 2);
        fixture.stop().await;
    }
}
