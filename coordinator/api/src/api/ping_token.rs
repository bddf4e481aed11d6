//! Reads the ping tokens that users choose for their heartbeats.

use vigilmon_common::heartbeat::{
    PingToken, check_ping_token, ping_token_problem, ping_token_taken,
};
use vigilmon_common::id::MonitorId;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_store::token;

use super::Editor;

/// A valid ping token that no other project uses.
pub(super) struct ChosenToken {
    pub(super) text: String,
    pub(super) stored: PingToken,
    /// The heartbeat of this project that has the token now.
    holder: Option<MonitorId>,
}

/// Reads the token for the heartbeat `id`, or for a new one. Returns `None` if the token is invalid
/// or stays as it is. Conflicts within the project are left to the caller, because a plan can move
/// a token between heartbeats.
pub(super) fn read(
    ctx: &Editor,
    input: Option<&str>,
    id: Option<MonitorId>,
    problems: &mut Problems,
) -> Option<ChosenToken> {
    let text = input?.trim();
    let holder = match (text == MASK, id) {
        (true, Some(_)) => return None,
        (true, None) => Err(ping_token_problem(
            "a new heartbeat has no ping token to keep",
            "specify a token, or omit it",
        )),
        (false, _) => {
            check_ping_token(text).and_then(|()| ctx.ping_token_holder(&token::digest(text)))
        }
    };
    let holder = holder
        .map_err(|problem| problems.extend(problem.into()))
        .ok()?;
    Some(ChosenToken {
        text: text.to_owned(),
        stored: token::seal_ping_token(text, ctx.secret_key()),
        holder,
    })
}

/// Like [`read`], but also rejects the token of another heartbeat in this project.
pub(super) fn read_unused(
    ctx: &Editor,
    input: Option<&str>,
    id: Option<MonitorId>,
    problems: &mut Problems,
) -> Option<ChosenToken> {
    let chosen = read(ctx, input, id, problems)?;
    if chosen.holder.is_some() && chosen.holder != id {
        problems.extend(ping_token_taken().into());
        return None;
    }
    Some(chosen)
}
