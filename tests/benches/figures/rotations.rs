//! The time from the first failed check to the webhook with 1,000 rotations, compared with plain channels.
//!
//! Both installations have the same webhooks, routes and monitors. Their targets fail in turn, so that both run at the
//! same machine speed.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};

use crate::alerts::{self, HOOK};
use crate::timing::median;

const ROTATIONS: usize = 1_000;
const MEMBERS: usize = 2;
/// Half of them belong to each installation.
const TARGETS: usize = 200;

pub(crate) fn print() {
    let (receiver, targets) = (Receiver::start(), alerts::targets(TARGETS));
    let _installations = [false, true].map(|it| start(it, &targets, &receiver));
    let times = alerts::fail(&targets, &receiver);
    let [plain, rotations] = [false, true].map(|has_rotations| {
        let own = monitors(has_rotations).map(|n| times[n]);
        median(&own.collect::<Vec<Duration>>())
    });
    println!("\n{ROTATIONS} rotations, first failed check to webhook, three regions:");
    println!(
        "  median of {} outages: {rotations:.2?}, plain channels {plain:.2?}: {:.2} x   (target <= 1.10)",
        TARGETS / 2,
        rotations.div_duration_f64(plain)
    );
}

/// The numbers of an installation's monitors and targets.
fn monitors(has_rotations: bool) -> impl Iterator<Item = usize> {
    (usize::from(has_rotations)..TARGETS).step_by(2)
}

fn start(has_rotations: bool, targets: &[Target], receiver: &Receiver) -> Up {
    let webhook = json!({ "url": receiver.url(HOOK), "secret": receiver::SECRET });
    let (mut channels, mut routes) = (Vec::new(), Vec::new());
    for team in 0..ROTATIONS {
        let members = (0..MEMBERS).map(|n| format!("member-{team}-{n}"));
        let members: Vec<String> = members.collect();
        for name in &members {
            channels.push(json!({ "name": name, "webhook": webhook }));
        }
        let mut to = members[0].clone();
        if has_rotations {
            to = format!("rotation-{team}");
            let rotation = json!({ "members": members, "start": "2024-01-01 09:00" });
            channels.push(json!({ "name": to, "tz": "Europe/Berlin", "rotation": rotation }));
        }
        routes.push(json!({
            "name": format!("team-{team}"),
            "match": { "labels": { "team": format!("t{team}") } },
            "to": [to],
        }));
    }
    let monitor = |n: usize| {
        json!({
            "name": format!("load-{n}"),
            "http": { "url": targets[n].url() },
            "every": "10s",
            "labels": { "team": format!("t{}", n / 2) },
        })
    };
    let monitors: Vec<Value> = monitors(has_rotations).map(monitor).collect();
    let text = json!({ "channels": channels, "routes": routes, "monitors": monitors });
    let up = Up::start(&Options::new());
    fs::write(up.directory().join("all.yaml"), text.to_string()).expect("the file can be written");
    up.cli().ok(&["apply", "-f", "all.yaml"]);
    up
}
