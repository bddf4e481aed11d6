//! Rate limits on confirmation checks, which protect the targets.
//!
//! Each monitor has a small allowance on each agent, so that the limit grows with the number of
//! monitors on a host. Further requests share token buckets per agent, and per agent and host. A
//! refused request is counted, not queued, and the scheduled checks decide instead.

use std::collections::HashMap;
use std::time::Duration;

use vigilmon_model::id::AgentId;

/// The parameters of a token bucket.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rate {
    /// The capacity, in checks.
    pub burst: f64,
    /// The refill rate, in checks per second.
    pub per_second: f64,
}

/// The limit per agent, across all targets.
pub const PER_AGENT: Rate = Rate {
    burst: 50.0,
    per_second: 20.0,
};
/// The limit per agent and target host.
pub const PER_HOST: Rate = Rate {
    burst: 10.0,
    per_second: 2.0,
};
/// A monitor's allowance of requests: two to confirm an outage, one for `down_after`, and one for the
/// recovery. It regains one per interval, and at least one per [`REGAIN_WITHIN`].
pub(crate) const PER_MONITOR: u32 = 4;
const REGAIN_WITHIN: Duration = Duration::from_secs(60);
/// The number of host buckets at which the full ones are evicted.
pub const HOSTS_MAX: usize = 100_000;

#[derive(Clone, Copy, Debug)]
struct Bucket {
    tokens: f64,
    at: Duration,
}

impl Bucket {
    const fn full(rate: Rate, at: Duration) -> Self {
        Self {
            tokens: rate.burst,
            at,
        }
    }

    fn refill(&mut self, rate: Rate, now: Duration) {
        let gained = now.saturating_sub(self.at).as_secs_f64() * rate.per_second;
        self.tokens = (self.tokens + gained).min(rate.burst);
        self.at = now;
    }
}

/// The buckets of all agents. Time is monotonic.
#[derive(Debug)]
pub struct Budgets {
    per_agent: Rate,
    per_host: Rate,
    agents: HashMap<AgentId, Bucket>,
    hosts: HashMap<(AgentId, Box<str>), Bucket>,
    refused: u64,
}

impl Default for Budgets {
    fn default() -> Self {
        Self::new(PER_AGENT, PER_HOST)
    }
}

impl Budgets {
    /// All buckets start full.
    #[must_use]
    pub fn new(per_agent: Rate, per_host: Rate) -> Self {
        Self {
            per_agent,
            per_host,
            agents: HashMap::new(),
            hosts: HashMap::new(),
            refused: 0,
        }
    }

    /// Takes `runs` tokens from both buckets, or takes none and counts a rejection. A request's
    /// checks start at least a second apart, so a full bucket grants even an oversized request and
    /// goes into debt.
    pub fn take(&mut self, agent: AgentId, host: &str, runs: u32, now: Duration) -> bool {
        let runs = f64::from(runs);
        self.evict_full_buckets(now);
        let agent_bucket = self
            .agents
            .entry(agent)
            .or_insert_with(|| Bucket::full(self.per_agent, now));
        agent_bucket.refill(self.per_agent, now);
        let host_bucket = self
            .hosts
            .entry((agent, host.into()))
            .or_insert_with(|| Bucket::full(self.per_host, now));
        host_bucket.refill(self.per_host, now);
        let is_short = |bucket: &Bucket, rate: Rate| bucket.tokens < runs.min(rate.burst);
        if is_short(agent_bucket, self.per_agent) || is_short(host_bucket, self.per_host) {
            self.refused += 1;
            return false;
        }
        agent_bucket.tokens -= runs;
        host_bucket.tokens -= runs;
        true
    }

    /// Drops the buckets of agents that have been removed.
    pub fn forget(&mut self, agents: &[AgentId]) {
        self.agents.retain(|agent, _| !agents.contains(agent));
        self.hosts.retain(|(agent, _), _| !agents.contains(agent));
    }

    #[must_use]
    pub const fn refused(&self) -> u64 {
        self.refused
    }

    fn evict_full_buckets(&mut self, now: Duration) {
        if self.hosts.len() < HOSTS_MAX {
            return;
        }
        let rate = self.per_host;
        self.hosts.retain(|_, bucket| {
            bucket.refill(rate, now);
            bucket.tokens < rate.burst
        });
    }
}

/// One monitor's allowance per agent, stored as the time at which it is fully replenished.
#[derive(Debug, Default)]
pub struct Allowance(Box<[(AgentId, Duration)]>);

impl Allowance {
    /// Takes one of an agent's `requests`, if any is left. `now` is monotonic.
    pub fn take(
        &mut self,
        agent: AgentId,
        requests: u32,
        interval: Duration,
        now: Duration,
    ) -> bool {
        let used = self.0.iter().find(|(other, _)| *other == agent);
        let full_at = used.map_or(now, |&(_, at)| at.max(now)) + interval.min(REGAIN_WITHIN);
        let is_granted = full_at <= now + interval.min(REGAIN_WITHIN) * requests;
        if is_granted {
            let others = self
                .0
                .iter()
                .copied()
                .filter(|&(other, at)| other != agent && at > now);
            self.0 = others.chain([(agent, full_at)]).collect();
        }
        is_granted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agent(n: u8) -> AgentId {
        AgentId::from_bytes([n; 16])
    }

    #[test]
    fn a_monitor_regains_one_request_per_interval_on_each_agent() {
        let (mut allowance, interval) = (Allowance::default(), Duration::from_secs(30));
        let mut granted = |n, now| {
            (0..9)
                .filter(|_| allowance.take(agent(n), 4, interval, now))
                .count()
        };
        assert_eq!([granted(1, interval), granted(2, interval)], [4, 4]);
        assert_eq!(
            [granted(1, interval * 2), granted(1, interval * 20)],
            [1, 4]
        );
    }

    #[test]
    fn the_host_limit_is_a_burst_of_ten_and_two_per_second() {
        let mut budgets = Budgets::default();
        let granted = |b: &mut Budgets, now| {
            (0..30)
                .filter(|_| b.take(agent(1), "a.example", 1, now))
                .count()
        };
        assert_eq!(granted(&mut budgets, Duration::ZERO), 10);
        assert_eq!(granted(&mut budgets, Duration::from_secs(2)), 4);
        assert_eq!(budgets.refused(), 20 + 26);
    }

    #[test]
    fn the_agent_limit_is_a_burst_of_fifty_across_hosts() {
        let mut budgets = Budgets::default();
        let granted = (0..200)
            .filter(|n| budgets.take(agent(1), &format!("h{n}"), 1, Duration::ZERO))
            .count();
        assert_eq!(granted, 50);
        assert!(
            budgets.take(agent(2), "h0", 1, Duration::ZERO),
            "each agent has its own budget"
        );
    }

    #[test]
    fn a_rejected_request_consumes_no_tokens() {
        let mut budgets = Budgets::default();
        assert!(budgets.take(agent(1), "a", 4, Duration::ZERO));
        assert!(!budgets.take(agent(1), "a", 7, Duration::ZERO));
        assert!(budgets.take(agent(1), "a", 6, Duration::ZERO));
    }

    #[test]
    fn a_full_bucket_grants_an_oversized_request_and_goes_into_debt() {
        let mut budgets = Budgets::default();
        assert!(budgets.take(agent(1), "a", 15, Duration::ZERO));
        assert!(!budgets.take(agent(1), "a", 1, Duration::from_secs(2)));
        assert!(budgets.take(agent(1), "a", 1, Duration::from_secs(3)));
    }
}
