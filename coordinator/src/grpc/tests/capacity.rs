//! Warnings about the monitor limit of agents.

use vigilmon_common::id::{AgentId, ProjectId};
use vigilmon_common::name::Region;
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::session::agent::MONITORS_MAX;
use vigilmon_engine::engine::Actor;
use vigilmon_proto::v1;
use vigilmon_proto::v1::admin_service_client::AdminServiceClient;
use vigilmon_proto::v1::config_service_client::ConfigServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;

use super::fixture::{FakeAgent, Fixture};
use super::{api, create};

const WARNING: &str = "region a exceeds the limit of 100000 monitors per agent";

/// Adds a copy of the agent with this load to the directory. The copy is not part of the
/// assignment, so its load is never recomputed.
fn set_load(fixture: &Fixture, agent: &FakeAgent, monitors: usize) {
    let mut directory = fixture.engine.directory().write();
    let mut copy = directory.agents()[&agent.id].clone();
    copy.record.id = AgentId::from_bytes([9; 16]);
    copy.monitors = monitors;
    directory.agents_mut().insert(copy.record.id, copy);
}

fn configuration(names: &[&str]) -> v1::Configuration {
    let monitor = |name: &&str| create(name, api("https://example.com")).monitor;
    v1::Configuration {
        monitors: names.iter().filter_map(monitor).collect(),
        ..Default::default()
    }
}

fn warnings(steps: &[v1::ConfigStep]) -> usize {
    let warned = steps.iter().filter(|step| step.advice.contains(WARNING));
    warned.count()
}

#[tokio::test]
async fn saving_warns_only_about_active_monitors_in_a_region_over_capacity() {
    let fixture = Fixture::start().await;
    let agent = fixture.agent("a").await;
    let mut monitors = MonitorServiceClient::new(fixture.authorized());
    for (name, load, paused, warns) in [
        ("full", MONITORS_MAX, false, false),
        ("over", MONITORS_MAX + 1, false, true),
        ("paused", MONITORS_MAX + 1, true, false),
    ] {
        set_load(&fixture, &agent, load);
        let mut request = create(name, api("https://example.com"));
        request.paused = paused;
        let saved = monitors.create_monitor(request).await.unwrap().into_inner();
        assert_eq!(saved.advice.contains(WARNING), warns, "{name}");
    }
    let request = v1::ApplyRequest {
        configuration: Some(configuration(&["one", "two"])),
        ..Default::default()
    };
    let mut config = ConfigServiceClient::new(fixture.authorized());
    let applied = config.apply(request).await.unwrap().into_inner();
    assert_eq!(warnings(&applied.steps), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn a_plan_warns_once_if_it_would_exceed_the_limit() {
    let fixture = Fixture::start().await;
    let agent = fixture.agent("a").await;
    set_load(&fixture, &agent, MONITORS_MAX - 1);
    let mut config = ConfigServiceClient::new(fixture.authorized());
    for (names, expected) in [(&["one"][..], 0), (&["one", "two"][..], 1)] {
        let request = v1::PlanRequest {
            configuration: Some(configuration(names)),
            ..Default::default()
        };
        let plan = config.plan(request).await.unwrap().into_inner();
        assert_eq!(warnings(&plan.steps), expected, "{plan:?}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn another_project_cannot_learn_the_load_of_a_shared_region() {
    let fixture = Fixture::start().await;
    let project = Project {
        id: ProjectId::from_bytes([1; 16]),
        name: ProjectName::parse("acme").unwrap(),
        ..Project::default_project()
    };
    let created = fixture.engine.create_project(Actor::coordinator(), project);
    created.await.unwrap();
    let agent = fixture.agent("a").await;
    let acme = fixture.engine.in_project("acme").unwrap();
    let region = Region::parse("a").unwrap();
    let warning = |growth| acme.directory().read().capacity_warning(&region, growth);
    set_load(&fixture, &agent, MONITORS_MAX);
    assert_eq!(warning(1), None);
    set_load(&fixture, &agent, MONITORS_MAX + 1);
    let first = warning(0).unwrap();
    assert!(first.contains("ask the operator"), "{first}");
    set_load(&fixture, &agent, MONITORS_MAX * 3);
    assert_eq!(warning(0), Some(first));
    fixture.stop().await;
}

#[tokio::test]
async fn doctor_warns_near_the_limit_and_fails_above_it() {
    let fixture = Fixture::start().await;
    let agent = fixture.agent("a").await;
    let mut admin = AdminServiceClient::new(fixture.authorized());
    for (load, expected) in [
        (MONITORS_MAX / 2, &[][..]),
        (MONITORS_MAX, &[v1::FindingLevel::Warn][..]),
        (MONITORS_MAX + 1, &[v1::FindingLevel::Fail][..]),
    ] {
        set_load(&fixture, &agent, load);
        let response = admin.diagnose(v1::DiagnoseRequest {}).await.unwrap();
        let findings = response.into_inner().findings;
        let found = findings.iter().filter(|it| it.check == "capacity");
        let levels: Vec<_> = found.map(v1::Finding::level).collect();
        assert_eq!(levels, expected, "{findings:?}");
    }
    fixture.stop().await;
}
