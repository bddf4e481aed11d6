//! The warning about intermittent failures across restarts. A failover is the same start from the store.

use super::*;

/// Each agent fails every third check, so that there is never a quorum.
async fn fail_in_turn(world: &World, minutes: usize) {
    for round in 0..minutes * 2 {
        let mut outcomes = [UP; 3];
        outcomes[2 - round % 3] = down();
        for agent in [0, 1, 2].map(|n| (n + 3 - round % 3) % 3) {
            world.report(agent, &outcomes[agent]).await;
        }
        world.fixture.clock.advance(secs(30));
    }
}

#[tokio::test]
async fn restarts_repeat_neither_the_warning_nor_its_end() {
    let mut world = World::start(MonitorDraft::default()).await;
    let channel = world.fixture.channel("ops").await;
    let events = |world: &World| {
        let mut all = world.fixture.queued_for(&channel);
        all.retain(|it| !it.starts_with("system."));
        all
    };
    for _ in 0..2 {
        fail_in_turn(&world, 20).await;
        world = world.restart().await;
        world.report_for(secs(3300), &[UP; 3]).await;
        assert_eq!(events(&world), ["monitor.degraded"]);
    }
    for _ in 0..2 {
        world.report_for(secs(4200), &[UP; 3]).await;
        assert_eq!(
            events(&world),
            ["monitor.degraded", "monitor.degraded_cleared"]
        );
        world = world.restart().await;
    }
}
