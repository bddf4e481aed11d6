//! The coordinator's CPU time for common operations after five years, at two sizes.
//!
//! The large installation has ten times as much of everything, so a ratio well above ten shows an
//! operation that grows faster than its data.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_tests::background::wait_for;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs::{self, Build};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::Visitor;

use crate::installation::{self, Installation};
use crate::usage::{self, CpuClock};
use crate::{api, status_page};

const DAYS: usize = 5 * 365;
const RUNS: usize = 3;
/// Larger ratios and times are marked.
const RATIO_MAX: f64 = 15.0;
const SECONDS_MAX: f64 = 1.0;

struct Size {
    monitors: usize,
    incidents_per_day: usize,
    windows: usize,
    objectives: usize,
    entries: usize,
}

impl Size {
    const fn times(factor: usize) -> Self {
        Self {
            monitors: 100 * factor,
            incidents_per_day: 20 * factor,
            windows: 2 * factor,
            objectives: 5 * factor,
            entries: 20 * factor,
        }
    }
}

#[derive(Clone, Copy)]
enum Operation<'a> {
    Get(&'a str),
    Run(&'a str),
    /// Exits with 1, because there are no agents.
    Doctor,
}

pub(crate) fn print() {
    let [usual, large] = [1, 10].map(|factor| measure(&Size::times(factor)));
    println!("\naged: coordinator CPU time after five years");
    println!("  (! marks a ratio above {RATIO_MAX} or a time above {SECONDS_MAX} s)");
    println!(
        "  {:<26} {:>12} {:>12} {:>7}",
        "", "usual", "large", "ratio"
    );
    for ((name, usual), (_, large)) in usual.into_iter().zip(large) {
        let ratio = large / usual;
        let is_marked = ratio > RATIO_MAX || usual.max(large) > SECONDS_MAX;
        let mark = if is_marked { " !" } else { "" };
        let (usual, large) = (usual * 1e3, large * 1e3);
        println!("  {name:<26} {usual:>9.1} ms {large:>9.1} ms {ratio:>7.1}{mark}");
    }
}

/// The seconds of CPU that each operation takes.
fn measure(size: &Size) -> Vec<(&'static str, f64)> {
    use Operation::{Doctor, Get, Run};

    let options = Installation::options(Build::Current).embedded();
    let options = options.args(&["--auto-backups", "false"]);
    let mut up = create(size, &options);
    let start = least(|_| {
        up.stop();
        up.start_again(&options);
        let seconds = usage::cpu(up.process().id());
        wait_until_idle(up.process().id());
        seconds
    });
    let (process, cli) = (up.process().id(), up.cli());
    let until = format!("{}d", DAYS - 1);
    let first_day = cli.rows(&["incident", "list", "--until", &until]);
    let oldest = first_day.last().and_then(|it| it["id"].as_str());
    let oldest = oldest.expect("the first day has incidents");
    let show_oldest = format!("incident show {oldest}");
    let operations = [
        ("overview", Get("/")),
        ("monitor page", Get("/monitors/load-1")),
        ("newest incidents", Get("/api/v1/incidents")),
        ("search by period", Run("incident list --since 7d")),
        (
            "search by an unused label",
            Run("incident list --label a=b"),
        ),
        ("oldest incident", Run(&show_oldest)),
        ("status page", Get("/status/acme")),
        ("status page feed", Get("/status/acme/feed.atom")),
        ("objectives", Get("/api/v1/objectives")),
        ("metrics", Get("/api/v1/metrics")),
        ("uptime --since 365d", Run("uptime --since 365d")),
        ("doctor", Doctor),
        ("backup", Run("backup backup")),
    ];
    let token = api::token(&up);
    let cookie = Visitor::with_token(&up, &token).cookie_header();
    let perform = |operation: Operation<'_>| match operation {
        Get(path) if path.starts_with("/api/") => {
            get(&up.url(path), "authorization", &format!("Bearer {token}"));
        }
        Get(path) => get(&up.url(path), "cookie", &cookie),
        Run(line) => drop(cli.ok(&words(line))),
        Doctor => assert!(cli.run(&["doctor"]).out.contains("incidents")),
    };
    let mut figures = vec![("start", start)];
    for (name, operation) in operations {
        let seconds = least(|run| {
            // The edits invalidate the cached page and figures.
            let (title, target) = (format!("Acme {run}"), [99.1, 99.2, 99.3][run]);
            cli.ok(&["status-page", "edit", "acme", "--title", &title]);
            // `objective edit` would calculate the figures again, to print them.
            let labels = json!({ "env": "prod" });
            let objective = json!({ "name": "objective-0", "labels": labels, "target": target, "window": "90d" });
            apply(&up, &json!({ "objectives": [objective] }));
            CpuClock::measure_action(process, || perform(operation))
        });
        figures.push((name, seconds));
    }
    figures
}

/// Starts an installation with five years of history.
fn create(size: &Size, options: &Options) -> Up {
    let mut up = Up::start(options);
    let cli = up.cli();
    for region in REGIONS {
        cli.ok(&["region", "add", region]);
    }
    // An objective needs a label, also to match every monitor.
    let monitor = |n| {
        let line = installation::monitor(n, &format!("http://127.0.0.1:9/{n}"), "60s");
        line.replace("labels: {", "labels: {env: prod, ")
    };
    installation::write_monitors(&up, (0..size.monitors).map(monitor));
    cli.ok(&words(installation::APPLY));
    let labels = |n: usize| match n {
        0 => json!({ "env": "prod" }),
        _ => json!({ "team": format!("t{}", n % installation::TEAMS) }),
    };
    let windows = Vec::from_iter((0..size.windows).map(|n| {
        let (name, cron) = (format!("window-{n}"), format!("30 {n} * * *"));
        json!({ "name": name, "labels": labels(n), "cron": cron, "for": "10m" })
    }));
    let objectives = Vec::from_iter((0..size.objectives).map(|n| {
        let name = format!("objective-{n}");
        json!({ "name": name, "labels": labels(n), "target": 99.9, "window": "90d" })
    }));
    apply(
        &up,
        &json!({ "maintenance": windows, "objectives": objectives }),
    );
    let shown = Vec::from_iter((0..size.entries).map(|n| format!("load-{n}")));
    status_page::publish(&up, &shown);

    up.stop();
    let generated = ProcessBuilder::new(programs::vigilmon("vigilmon-with-history"))
        .args([up.data()])
        .args([DAYS.to_string(), size.incidents_per_day.to_string()])
        .command()
        .output()
        .expect("the command can be started");
    assert!(generated.status.success(), "{generated:?}");
    up.start_again(options);
    wait_until_idle(up.process().id());
    up
}

fn apply(up: &Up, configuration: &Value) {
    let file = up.directory().join("aged.yaml");
    fs::write(file, configuration.to_string()).expect("the directory is writable");
    up.cli().ok(&["apply", "-f", "aged.yaml"]);
}

fn least(run: impl FnMut(usize) -> f64) -> f64 {
    (0..RUNS).map(run).fold(f64::INFINITY, f64::min)
}

/// Waits up to 20 seconds for the housekeeping and compaction that follow a start.
fn wait_until_idle(process: u32) {
    for _ in 0..20 {
        if CpuClock::measure([process], Duration::from_secs(1))[0] < 0.03 {
            return;
        }
    }
}

/// Requests a URL without a timeout.
fn get(url: &str, header: &str, value: &str) {
    let client = reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .expect("the settings are valid");
    wait_for(async {
        let response = client.get(url).header(header, value).send().await;
        let response = response.expect("the coordinator responds");
        assert_eq!(response.status(), 200, "{url}");
        response.bytes().await.expect("the body is complete");
    });
}
