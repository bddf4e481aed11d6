//! The cost of projects: 1,000 projects with 5 monitors each, against 5,000 monitors in one project.
//!
//! Both installations run at the same time, so other load on the machine affects them equally.
//! `VIGILMON_BENCH_PROJECTS` and `VIGILMON_BENCH_SECONDS` change the size and the duration.

use std::time::Duration;

use vigilmon_proto::v1;
use vigilmon_proto::v1::project_service_client::ProjectServiceClient;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::REGIONS;

use crate::installation::Installation;
use crate::site::Site;
use crate::usage::{cpu, resident};
use crate::{api, env_number, metrics};

const PROJECTS: u64 = 1000;
const MONITORS_PER_PROJECT: u64 = 5;
const EVERY_SECONDS: i64 = 30;
/// One check interval, so that every monitor is checked equally often.
const SECONDS: u64 = EVERY_SECONDS.unsigned_abs();

pub(crate) fn print() {
    let projects = env_number("VIGILMON_BENCH_PROJECTS", PROJECTS);
    let span = Duration::from_secs(env_number("VIGILMON_BENCH_SECONDS", SECONDS));
    let monitors = projects * MONITORS_PER_PROJECT;
    let site = Site::with_many_hosts();
    let mut both = [1, projects].map(|projects| start(&site, projects, monitors));
    for one in &both {
        metrics::wait_until_up(&one.coordinator, monitors);
    }

    let before = both.each_mut().map(Sample::of);
    std::thread::sleep(span);
    let after = both.each_mut().map(Sample::of);
    let [one, many] = [0, 1].map(|n| after[n].since(&before[n]));

    println!(
        "\nprojects: coordinator with {monitors} monitors x {} regions x {EVERY_SECONDS} s, for {span:.0?}:",
        REGIONS.len()
    );
    one.print("1 project");
    many.print(&format!("{projects} projects"));
    println!(
        "  ratio: CPU {:.2}, memory {:.2}   (target <= 1.5)",
        many.cpu_per_check() / one.cpu_per_check(),
        many.memory / one.memory
    );
}

/// The coordinator's use of resources.
struct Sample {
    /// In seconds.
    cpu: f64,
    /// Resident, in MB.
    memory: f64,
    checks: u64,
}

/// Distributes the monitors evenly over new projects, which are trusted to reach loopback.
fn start(site: &Site, projects: u64, monitors: u64) -> Installation {
    let installation = Installation::start(Build::Current);
    let token = api::token(&installation.coordinator);
    let project = |n: u64| format!("team-{}", n % projects);
    wait_for(async {
        let channel = api::connect(&installation.coordinator).await;
        let create = (0..projects).map(|n| {
            let request = v1::CreateProjectRequest {
                name: project(n),
                trusted: true,
                ..Default::default()
            };
            let request = api::authorized(request, &token);
            let mut client = ProjectServiceClient::new(channel.clone());
            async move { client.create_project(request).await.map(drop) }
        });
        api::run_concurrently(create).await;
        let specs = (0..monitors).map(|n| (project(n), format!("load-{n}"), spec(site, n)));
        api::add_monitors_to_projects(channel, &token, specs).await;
    });
    installation
}

fn spec(site: &Site, n: u64) -> v1::MonitorSpec {
    let http = v1::HttpSpec {
        url: format!("{}{n}", site.url(n as usize)),
        json: vec![r#"$.status == "ok""#.to_owned()],
        ..Default::default()
    };
    v1::MonitorSpec {
        interval: Some(prost_types::Duration {
            seconds: EVERY_SECONDS,
            nanos: 0,
        }),
        regions: REGIONS.map(str::to_owned).to_vec(),
        kind: Some(v1::monitor_spec::Kind::Http(http)),
        ..Default::default()
    }
}

impl Sample {
    fn of(installation: &mut Installation) -> Self {
        let process = installation.coordinator_id();
        Self {
            cpu: cpu(process),
            memory: resident(process),
            checks: metrics::successful_checks(&installation.coordinator),
        }
    }

    fn since(&self, earlier: &Self) -> Self {
        Self {
            cpu: self.cpu - earlier.cpu,
            memory: self.memory,
            checks: self.checks - earlier.checks,
        }
    }

    fn cpu_per_check(&self) -> f64 {
        self.cpu / self.checks as f64
    }

    fn print(&self, label: &str) {
        println!(
            "  {label:<14} {:>6.1} MB, {:>6.3} CPU-s per 1000 checks ({} checks)",
            self.memory,
            self.cpu_per_check() * 1000.0,
            self.checks
        );
    }
}
