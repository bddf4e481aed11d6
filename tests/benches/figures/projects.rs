//! The cost of projects: 1,000 projects with 5 monitors each, against 5,000 monitors in one project.
//!
//! Both installations run at the same time, so other load on the machine affects them equally.
//! `VIGILMON_BENCH_PROJECTS` and `VIGILMON_BENCH_SECONDS` change the size and the duration.

use std::time::Duration;

use vigilmon_proto::v1;
use vigilmon_proto::v1::project_service_client::ProjectServiceClient;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

use crate::site::{EVERY_SECONDS, Site};
use crate::usage::{cpu, resident};
use crate::{api, given};

const PROJECTS: u64 = 1000;
const MONITORS_PER_PROJECT: u64 = 5;
/// One check interval, so that every monitor is checked equally often.
const SECONDS: u64 = EVERY_SECONDS.unsigned_abs();
const SETTLED_WITHIN: Duration = Duration::from_secs(300);

pub(crate) fn print() {
    let projects = given("VIGILMON_BENCH_PROJECTS", PROJECTS);
    let span = Duration::from_secs(given("VIGILMON_BENCH_SECONDS", SECONDS));
    let monitors = projects * MONITORS_PER_PROJECT;
    let mut both = [1, projects].map(|projects| Installation::start(projects, monitors));
    // Each monitor is checked immediately, and then on its schedule.
    let settled = monitors * REGIONS.len() as u64 * 2;
    wait::until_true("the checks follow their schedule", SETTLED_WITHIN, || {
        both.iter().all(|one| one.site.checks() >= settled)
    });

    let before = both.each_mut().map(Installation::sample);
    std::thread::sleep(span);
    let after = both.each_mut().map(Installation::sample);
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

/// A coordinator with an agent in each region, and the site that they check.
struct Installation {
    _agents: [Agent; REGIONS.len()],
    coordinator: Up,
    site: Site,
}

/// The coordinator's use of resources.
struct Sample {
    /// In seconds.
    cpu: f64,
    /// Resident, in MB.
    memory: f64,
    checks: u64,
}

impl Installation {
    /// Distributes the monitors evenly over new projects, which are trusted to reach loopback.
    fn start(projects: u64, monitors: u64) -> Self {
        let site = Site::start();
        let coordinator = Up::start(&Options::coordinator());
        let agents = REGIONS.map(|region| Agent::start(&coordinator, region));
        let token = api::token(&coordinator);
        let project = |n: u64| format!("team-{}", n % projects);
        wait_for(async {
            let channel = api::connect(&coordinator).await;
            let create = (0..projects).map(|n| {
                let request = v1::CreateProjectRequest {
                    name: project(n),
                    trusted: true,
                    ..Default::default()
                };
                let request = api::authorised(request, &token);
                let mut client = ProjectServiceClient::new(channel.clone());
                async move { client.create_project(request).await.map(drop) }
            });
            api::all(create).await;
            let specs = (0..monitors).map(|n| (project(n), format!("load-{n}"), site.spec(n)));
            api::add_monitors_to_projects(channel, &token, specs).await;
        });
        Self {
            _agents: agents,
            coordinator,
            site,
        }
    }

    fn sample(&mut self) -> Sample {
        let process = self.coordinator.process().id();
        Sample {
            cpu: cpu(process),
            memory: resident(process),
            checks: self.site.checks(),
        }
    }
}

impl Sample {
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
