//! Many monitors that start together against one site with a typical rate limit.

use std::time::Duration;

use vigilmon_tests::target::{RateLimit, Target};
use vigilmon_tests::wait;

use crate::scene::Scene;

/// Pages of the site; three regions ask for each in every interval.
const PAGES: usize = 40;
/// The default interval, and time to start.
const ALL_CHECKED_WITHIN: Duration = Duration::from_secs(45);

#[test]
fn many_monitors_of_a_rate_limited_site_open_no_incident_on_start_or_restart() {
    let mut scene = Scene::start();
    let site = Target::start();
    site.limit(RateLimit {
        each_second: 10.0,
        at_once: 20.0,
    });
    let page = |n| {
        format!(
            "  - {{name: page-{n}, http: {{url: '{}/{n}'}}}}\n",
            site.url()
        )
    };
    let pages: String = (0..PAGES).map(page).collect();
    let folder = tempfile::tempdir().expect("a folder can be made");
    let file = folder.path().join("site.yaml");
    std::fs::write(&file, format!("monitors:\n{pages}")).expect("the file can be written");
    let file = file.to_str().expect("a plain path").to_owned();

    scene.cli.ok(&["apply", "-f", &file]);
    all_are_up(&scene);
    scene.restart();
    all_are_up(&scene);
}

#[track_caller]
fn all_are_up(scene: &Scene) {
    wait::until_a_command_says("all pages are up", ALL_CHECKED_WITHIN, || {
        let monitors = scene.cli.rows(&["monitor", "list"]);
        let up = monitors.iter().filter(|row| row["status"] == "up");
        up.count() == PAGES + 1
    });
    let incidents = scene.cli.rows(&["incident", "list"]);
    assert!(incidents.is_empty(), "{incidents:#?}");
}
