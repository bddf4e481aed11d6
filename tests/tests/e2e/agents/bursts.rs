//! Many monitors that start together against one site with a typical rate limit.

use std::time::Duration;

use vigilmon_tests::target::{RateLimit, Target};
use vigilmon_tests::wait;

use crate::fixture::Fixture;

/// The number of pages. Three regions request each page once per interval.
const PAGES: usize = 40;
/// The default interval plus startup time.
const FIRST_CHECKS_TIMEOUT: Duration = Duration::from_secs(45);

#[test]
fn many_monitors_of_a_rate_limited_site_open_no_incident_on_start_or_restart() {
    let mut fixture = Fixture::start();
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
    let directory = tempfile::tempdir().expect("the directory can be created");
    let file = directory.path().join("site.yaml");
    std::fs::write(&file, format!("monitors:\n{pages}")).expect("the file can be written");
    let file = file.to_str().expect("the path is UTF-8").to_owned();

    fixture.cli.ok(&["apply", "-f", &file]);
    assert_all_up(&fixture);
    fixture.restart();
    assert_all_up(&fixture);
}

#[track_caller]
fn assert_all_up(fixture: &Fixture) {
    wait::until_true_slow("all pages are up", FIRST_CHECKS_TIMEOUT, || {
        let monitors = fixture.cli.rows(&["monitor", "list"]);
        let up = monitors.iter().filter(|row| row["status"] == "up");
        up.count() == PAGES + 1
    });
    let incidents = fixture.cli.rows(&["incident", "list"]);
    assert!(incidents.is_empty(), "{incidents:#?}");
}
