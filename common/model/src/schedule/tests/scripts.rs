//! The separate concurrency limit of scripts.

use super::*;
use crate::monitor::ScriptDraft;
use crate::schedule::scheduler::START_STEP;

fn script(n: u16, name: &str) -> Assignment {
    let draft = ScriptDraft {
        name: Some(name.to_owned()),
        ..ScriptDraft::default()
    };
    let mut assignment = assignment(n, secs(20));
    Arc::make_mut(&mut assignment.check).kind = Kind::Script(Box::new(draft.check(None).unwrap()));
    assignment
}

#[test]
fn hanging_scripts_delay_neither_network_checks_nor_another_script() {
    let mut world = World::new(Limits {
        checks: 4,
        ..Limits::default()
    });
    world.hanging_below = 200;
    let hanging = (0..200).map(|n| script(n, "hangs"));
    let others = [script(200, "disk"), assignment(201, secs(1))];
    world.assign(hanging.chain(others).collect());
    world.advance(secs(120));

    assert!(world.peak > 4 && world.peak <= SCRIPTS_DEFAULT as usize + 1);
    for (n, count) in [(200, 6), (201, 120)] {
        let starts = world.starts_of(n);
        assert!(starts.len() >= count);
        assert!(
            starts
                .iter()
                .all(|it| it.lateness <= START_STEP + millis(1))
        );
    }
    assert!(!world.overloaded.is_empty());
    let fault = world.scheduler.overload(world.now).unwrap();
    assert!(fault.text.contains("16 concurrent scripts"), "{fault}");
}
