use vigilmon_common::id::{AgentId, ProjectId, SessionId, TokenId};
use vigilmon_common::monitor::CAPABILITIES;
use vigilmon_common::name::Name;
use vigilmon_store::AgentRecord;

use super::*;

fn connected_agent() -> AgentView {
    let record = AgentRecord {
        id: AgentId::from_bytes([1; 16]),
        name: Name::parse("eu-1").unwrap(),
        region: Region::parse("eu").unwrap(),
        token: TokenId::from_bytes([2; 16]),
        first_seen: Time::EPOCH,
        last_seen: Time::EPOCH,
        lost_at: None,
        build: env!("CARGO_PKG_VERSION").to_owned(),
        capabilities: CAPABILITIES.iter().map(ToString::to_string).collect(),
        revision: 0,
        revoked_at: None,
        project: ProjectId::DEFAULT,
    };
    AgentView {
        session: Some(SessionId::from_bytes([3; 16])),
        ..AgentView::lost(record, Time::EPOCH)
    }
}

#[test]
fn an_agent_has_each_state_that_applies_unless_it_is_revoked() {
    let states = |agent: &AgentView| -> Vec<&'static str> {
        let found = problems(agent, &Resources::empty(), &Quarantines::new(), Time::EPOCH);
        found.iter().map(|problem| problem.state.label()).collect()
    };
    let mut agent = connected_agent();
    assert_eq!(states(&agent), [""; 0]);
    agent.record.build = "0.0.1".to_owned();
    assert_eq!(states(&agent), ["outdated"]);
    agent.session = None;
    assert_eq!(states(&agent), ["disconnected", "outdated"]);
    agent.record.revoked_at = Some(Time::EPOCH);
    assert_eq!(states(&agent), ["revoked"]);
}
