//! Replays the stored results that a crash may have left unevaluated.

use std::collections::HashMap;

use tokio::sync::mpsc;
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::result::CheckResult;
use vigilmon_common::time::Time;
use vigilmon_store::{Chunk, HistoryNo, HistoryStore, RegionResult, State, StoreError};

use super::command::owner_of;
use super::context::EngineContext;
use super::owner::{ShardMessage, views};

const BATCHES_PER_READ: usize = 256;

/// Replays the results above the watermark, except backfilled and superseded ones, which never
/// vote.
pub(super) async fn replay(
    context: &EngineContext,
    senders: &[mpsc::Sender<ShardMessage>],
    state: &State,
) -> anyhow::Result<()> {
    let history = &*context.stores.history;
    let mut applied = AppliedChecks::up_to(state.applied, context.clock.now());
    let mut after = state.applied;
    let mut count = 0;
    loop {
        let chunks = history.replay(after, BATCHES_PER_READ).await?;
        let Some(last) = chunks.last() else { break };
        after = last.no;
        let results: Vec<_> = live_results(chunks).collect();
        if let Some(earliest) = results.iter().map(|it| it.result.started).min() {
            applied.read_since(history, earliest).await?;
        }
        let mut groups: Vec<Vec<_>> = senders.iter().map(|_| Vec::new()).collect();
        for result in results {
            if !applied.supersedes(&result.result) {
                count += 1;
                groups[owner_of(result.result.monitor, senders.len())].push(result);
            }
        }
        for (owner, results) in senders.iter().zip(groups) {
            owner.send(ShardMessage::Replay(results)).await?;
        }
    }
    for owner in senders {
        owner.send(ShardMessage::Replayed).await?;
    }
    if count > 0 {
        // Wait until all owners have committed the effects, before any advances the watermark.
        let directory = &context.projects.default_project().directory;
        views(senders, directory, Some(&[])).await?;
        tracing::info!(results = count, "stored results replayed");
    }
    context.applied.replayed(after);
    Ok(())
}

fn live_results(chunks: impl IntoIterator<Item = Chunk>) -> impl Iterator<Item = RegionResult> {
    let live = chunks.into_iter().filter(|chunk| !chunk.back_filled);
    live.flat_map(|chunk| chunk.results)
}

/// The latest conclusive checks below the watermark.
///
/// A timeout can arrive after the result of a check that started later, and is then ignored. If the
/// watermark lies between the two, the replay must ignore it too.
struct AppliedChecks {
    last_started: HashMap<(MonitorId, AgentId), Time>,
    /// The batches up to this number have not been read.
    unread: HistoryNo,
    /// All checks that started after this time have been read.
    read_since: Time,
    /// Results that started later are from before the clock was set back, and supersede nothing.
    now: Time,
}

impl AppliedChecks {
    fn up_to(watermark: HistoryNo, now: Time) -> Self {
        Self {
            last_started: HashMap::new(),
            unread: watermark,
            read_since: Time::FAR_FUTURE,
            now,
        }
    }

    /// Reads backward, until a whole read has no check that started after `since`.
    async fn read_since(&mut self, history: &HistoryStore, since: Time) -> Result<(), StoreError> {
        while self.read_since > since && self.unread.0 > 0 {
            let until = self.unread;
            self.unread = HistoryNo(until.0.saturating_sub(BATCHES_PER_READ as u64));
            let mut chunks = history.replay(self.unread, BATCHES_PER_READ).await?;
            chunks.retain(|chunk| chunk.no <= until);
            // An empty range was compacted, and so were all older batches.
            let mut latest = chunks.is_empty().then_some(Time::EPOCH);
            for RegionResult { result, .. } in live_results(chunks) {
                latest = latest.max(Some(result.started));
                if result.outcome.is_conclusive() && result.started <= self.now {
                    let last = self.last_started.entry((result.monitor, result.agent));
                    let last = last.or_insert(result.started);
                    *last = result.started.max(*last);
                }
            }
            self.read_since = latest.unwrap_or(self.read_since);
        }
        Ok(())
    }

    fn supersedes(&self, result: &CheckResult) -> bool {
        let last = self.last_started.get(&(result.monitor, result.agent));
        last.is_some_and(|&started| started > result.started)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_common::id::Epoch;
    use vigilmon_common::monitor::CheckHash;
    use vigilmon_common::name::Region;
    use vigilmon_common::outcome::Outcome;
    use vigilmon_common::result::{Phases, Run};
    use vigilmon_store::memory;

    use super::*;

    fn at(seconds: u64) -> Time {
        Time::EPOCH + Duration::from_secs(seconds)
    }

    fn result(agent: u8, started: u64) -> RegionResult {
        let result = CheckResult {
            monitor: MonitorId::from_bytes([1; 16]),
            agent: AgentId::from_bytes([agent; 16]),
            run: Run::Slot(at(started)),
            check_hash: CheckHash(1),
            started: at(started),
            duration: Duration::ZERO,
            lateness: Duration::ZERO,
            outcome: Outcome::Up,
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
        };
        let region = Region::parse("eu-west").unwrap();
        RegionResult { region, result }
    }

    #[tokio::test]
    async fn only_a_later_check_of_the_same_agent_supersedes_a_result() {
        let history = memory::stores(Epoch::from_bytes([1; 16])).history;
        // The second result is from before the clock was set back.
        history
            .append(&[result(1, 102), result(2, 900)])
            .await
            .unwrap();
        for _ in 0..BATCHES_PER_READ * 2 {
            history.append(&[result(3, 101)]).await.unwrap();
        }
        let mut applied = AppliedChecks::up_to(history.last(), at(110));
        history.append(&[result(4, 103)]).await.unwrap();
        applied.read_since(&history, at(100)).await.unwrap();
        let superseded = [(1, 100), (1, 102), (2, 100), (4, 100)]
            .map(|(agent, started)| applied.supersedes(&result(agent, started).result));
        assert_eq!(superseded, [true, false, false, false]);
    }
}
