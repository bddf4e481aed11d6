//! The `agent_overload` system incident, which is open while agents lack the capacity for their checks.

use vigilmon_model::id::ProjectId;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::text::abbreviated;
use vigilmon_model::time::Time;

use super::system::Cause;

/// All agents share one incident, because a large outage overloads them together.
pub const ABOUT: &str = "agents";
/// The hint for operators.
pub const REMEDY: &str = "add CPU time or memory, raise the open file limit (`ulimit -Hn`), or raise \
    `--checks` if it is set (for scripts, `--max-scripts`); shorter timeouts also help";

/// The cause for these agents, given by name. `None` if there are none.
#[must_use]
pub fn cause(mut agents: Vec<String>, project: ProjectId, now: Time) -> Option<Cause> {
    agents.sort_unstable();
    let (noun, verb) = match agents.len() {
        0 => return None,
        1 => ("agent", "is"),
        _ => ("agents", "are"),
    };
    let names = abbreviated(agents.iter().map(String::as_str));
    let remedy = REMEDY.replace('`', "");
    Some(Cause {
        code: ReasonCode::AgentOverload,
        resource: ABOUT.to_owned(),
        summary: format!("{noun} {names} {verb} overloaded, so alerts can be late; {remedy}"),
        affected: agents,
        since: now,
        project,
    })
}
