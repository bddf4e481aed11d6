//! The cost of serving a status page, compared with the cheapest HTTP response.

use std::time::Duration;

use vigilmon_tests::programs::Build;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::baseline;
use crate::wrk::Load;

const ENTRIES: usize = 50;
const CONNECTIONS: u32 = 64;
const SPAN: Duration = Duration::from_secs(5);
const BASELINE_SPAN: Duration = Duration::from_secs(2);
const PAGE: &str = "/status/acme";

pub(crate) fn print() {
    print_heartbeats();
    print_response_times();
}

fn print_heartbeats() {
    let mut up = start(Build::Current);
    let live = Load::run(&mut up, &["/health/live".to_owned()], CONNECTIONS, SPAN);
    let page = Load::run(&mut up, &[PAGE.to_owned()], CONNECTIONS, SPAN);
    println!("\nstatus page with {ENTRIES} entries, {CONNECTIONS} connections:");
    println!(
        "  requests per CPU-second {:.2} of /health/live   (target >= 0.5; {:.0} / {:.0}; p99 {:.1?})",
        page.per_cpu() / live.per_cpu(),
        page.per_cpu(),
        live.per_cpu(),
        page.p99,
    );
    assert_eq!((live.lost, page.lost), (0, 0), "no request is lost");
    if let Some(build) = Build::baseline() {
        baseline::compare_on_one_core("requests per CPU-second", [up, start(build)], |up| {
            let load = Load::run(up, &[PAGE.to_owned()], CONNECTIONS, BASELINE_SPAN);
            assert_eq!(load.lost, 0, "no request is lost");
            load.per_cpu()
        });
    }
}

/// The lines are missing or short, because they gain only one point per minute.
fn print_response_times() {
    let target = Target::start();
    let mut up = Up::start(&Options::new());
    let names = names();
    for name in &names {
        up.cli()
            .ok(&["monitor", "add", name, "--http", &target.url()]);
    }
    publish(&up, &names);
    wait::until_true_slow("all monitors are up", Duration::from_mins(2), || {
        let monitors = up.cli().rows(&["monitor", "list"]);
        monitors.iter().all(|monitor| monitor["status"] == "up")
    });
    let live = Load::run(&mut up, &["/health/live".to_owned()], CONNECTIONS, SPAN);
    println!("\nstatus page with {ENTRIES} monitors, {CONNECTIONS} connections:");
    for setting in ["off", "on"] {
        up.cli()
            .ok(&["status-page", "edit", "acme", "--response-times", setting]);
        let page = Load::run(&mut up, &[PAGE.to_owned()], CONNECTIONS, SPAN);
        let ratio = page.per_cpu() / live.per_cpu();
        println!("  response times {setting}: requests per CPU-second {ratio:.2} of /health/live");
        assert_eq!((live.lost, page.lost), (0, 0), "no request is lost");
    }
}

fn names() -> Vec<String> {
    let name = |number| format!("A service with a usual name {number}");
    (0..ENTRIES).map(name).collect()
}

fn start(build: Build) -> Up {
    let up = Up::start(&Options::coordinator().build(build));
    let names = names();
    for name in &names {
        up.cli().ok(&["heartbeat", "add", name, "--every", "25h"]);
    }
    publish(&up, &names);
    up
}

/// Creates a status page with these monitors and heartbeats.
pub(crate) fn publish(up: &Up, monitors: &[String]) {
    let page = serde_json::json!({ "name": "acme", "title": "Acme", "monitors": monitors });
    let file = up.directory().join("page.yaml");
    let text = serde_json::json!({ "status_pages": [page] }).to_string();
    std::fs::write(&file, text).expect("the directory is writable");
    let file = file.to_str().expect("the path is UTF-8");
    up.cli().ok(&["apply", "-f", file]);
}
