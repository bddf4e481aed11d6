//! Reports monitors that cannot be evaluated although their agents are connected, for example
//! because of an unresponsive resolver, a denied address or an unsupported check type. An outage of
//! such a monitor would otherwise go unnoticed.
//!
//! All such monitors share one system incident. A monitor that lacks a verdict only because regions
//! have no agent is left to [`super::presence`]. If it is down in its other regions, [`outages`]
//! reports it.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::{MonitorId, ProjectId};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::plural::counted;
use vigilmon_model::rdap;
use vigilmon_model::session::assignment::{Reject, RejectWhy};
use vigilmon_model::time::Time;

use super::presence::WARM_UP;
use super::system::Cause;
use crate::decide::{RegionView, View};
use crate::incident::Standing;

pub mod outages;

/// How long a monitor may lack a verdict before it is reported.
pub const TOLD_AFTER: Duration = Duration::from_secs(5 * 60);
/// The subject of the incident.
pub const ABOUT: &str = "monitors";
/// The maximum number of distinct reasons in the summary.
const REASONS_MAX: usize = 3;
/// The maximum number of monitor names per reason.
const NAMES_MAX: usize = 5;
/// The maximum length of a reason in characters, so that chat services show the whole summary.
const REASON_MAX: usize = 160;

/// Whether a monitor lacks a verdict only because regions have no agent.
#[must_use]
pub fn lacks_agents(view: &View, has_agent: impl Fn(&Region) -> bool) -> bool {
    let could_vote = |r: &&RegionView| has_vote(r) || !has_agent(&r.region);
    view.lacks_votes()
        && view.regions.iter().filter(could_vote).count() >= usize::from(view.required)
}

/// Whether a region has no vote on a monitor because its agents lack connectivity.
#[must_use]
pub fn is_blind_in(view: &View, region: &Region) -> bool {
    let region_view = view.regions.iter().find(|r| r.region == *region);
    region_view
        .and_then(|r| r.reason.as_ref())
        .is_some_and(|reason| reason.code == ReasonCode::AgentBlind)
}

/// Shows an agent's rejection of the monitor as the reason, if its region has no vote.
pub fn note_reject(view: &mut View, region: &Region, reject: &Reject) {
    let mut regions = view.regions.iter_mut();
    if let Some(region_view) = regions.find(|r| r.region == *region && !has_vote(r)) {
        let code = match reject.why {
            RejectWhy::AddressDenied => ReasonCode::AddressDenied,
            RejectWhy::Limit => ReasonCode::AgentOverload,
            RejectWhy::Unsupported | RejectWhy::Invalid => ReasonCode::AgentCapability,
        };
        region_view.reason = Some(Reason::new(code, reject.text.as_str()));
        region_view.because = refusal(reject);
    }
}

/// Describes an agent's rejection of a monitor.
#[must_use]
pub fn refusal(reject: &Reject) -> String {
    format!("its agent cannot run this check: {}", reject.text)
}

fn has_vote(region: &RegionView) -> bool {
    matches!(region.standing, Standing::Failing | Standing::Passing)
}

/// A monitor that currently cannot be evaluated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Unjudged {
    pub name: String,
    /// Why a region with an agent has no vote.
    pub reason: String,
    /// The delay before the monitor is reported.
    pub told_after: Duration,
}

impl Unjudged {
    /// Classifies a monitor. Returns `None` if it has a verdict, or only lacks agents.
    #[must_use]
    pub fn find(
        name: &str,
        interval: Duration,
        view: &View,
        has_agent: impl Fn(&Region) -> bool,
    ) -> Option<Self> {
        if !view.lacks_votes() || lacks_agents(view, &has_agent) {
            return None;
        }
        let without_vote = view.regions.iter().filter(|r| !has_vote(r));
        let without_vote: Vec<_> = without_vote.filter(|r| has_agent(&r.region)).collect();
        let known = without_vote
            .iter()
            .find_map(|r| r.reason.as_ref().filter(is_inconclusive));
        Some(Self {
            name: name.to_owned(),
            reason: match known {
                Some(reason) => reason.to_string(),
                None => without_vote
                    .first()
                    .map(|r| r.because.clone())
                    .unwrap_or_default(),
            },
            // Without a known reason, the next scheduled result may simply be outstanding.
            told_after: match known {
                // The agent waits before it retries a failed lookup.
                Some(reason) if reason.code == ReasonCode::DomainUnknown => {
                    TOLD_AFTER + rdap::RETRY_AFTER + interval
                }
                Some(_) => TOLD_AFTER,
                None => TOLD_AFTER + interval * 2,
            },
        })
    }
}

/// Whether a reason explains the missing vote, instead of an earlier failure of the target.
fn is_inconclusive(reason: &&Reason) -> bool {
    use ReasonCode::{AddressDenied, DomainUnknown, ProxyFailed, ScriptUnavailable, ScriptUnknown};
    matches!(reason.code, AddressDenied | DomainUnknown | ProxyFailed)
        || matches!(reason.code, ScriptUnavailable | ScriptUnknown)
        || reason.code.as_str().starts_with("agent_")
}

/// The update to apply to the incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Report {
    /// No monitors are affected: resolve the incident.
    Nothing,
    /// Leave the incident unchanged, because too little is known this soon after startup.
    Same,
    /// Open or update the incident.
    This {
        /// The monitors and their reasons.
        cause: Cause,
        /// When the last monitor was added. The epoch if all were already affected at startup.
        joined: Time,
    },
}

/// Tracks how long monitors have lacked a verdict.
#[derive(Debug)]
pub struct Watch {
    /// The monitors that lack agents for a quorum and are down in their other regions.
    pub outages: outages::Outages,
    started: Time,
    lacking: BTreeMap<MonitorId, MissingVerdict>,
}

#[derive(Clone, Copy, Debug)]
struct MissingVerdict {
    since: Time,
    /// When the reporting delay elapsed. The monitor then stays listed until it has a verdict, even
    /// if its agent reconnects and has not yet repeated the reason.
    listed_at: Option<Time>,
}

impl Watch {
    #[must_use]
    pub const fn new(now: Time) -> Self {
        Self {
            outages: outages::Outages::new(now),
            started: now,
            lacking: BTreeMap::new(),
        }
    }

    /// Shifts all timestamps after a wall clock step.
    pub fn clock_set(&mut self, by_millis: i64) {
        let Self {
            outages,
            started,
            lacking,
        } = self;
        outages.clock_set(by_millis);
        *started = started.moved(by_millis);
        for MissingVerdict { since, listed_at } in lacking.values_mut() {
            for at in [since].into_iter().chain(listed_at) {
                *at = at.moved(by_millis);
            }
        }
    }

    /// Evaluates the complete set of monitors that lack a verdict.
    pub fn on(&mut self, found: &BTreeMap<MonitorId, Unjudged>, now: Time) -> Report {
        self.lacking
            .retain(|monitor, _| found.contains_key(monitor));
        let mut reportable = Vec::new();
        for (&monitor, entry) in found {
            let fresh = MissingVerdict {
                since: now,
                listed_at: None,
            };
            let lacking = self.lacking.entry(monitor).or_insert(fresh);
            let report_at = lacking.since + entry.told_after;
            lacking.listed_at = lacking
                .listed_at
                .or((report_at <= now).then_some(report_at));
            if let Some(joined) = lacking.listed_at {
                // A monitor without a verdict at startup may have been reported before the restart.
                let from_start = lacking.since < self.started + WARM_UP;
                let joined = if from_start { Time::EPOCH } else { joined };
                reportable.push((entry, lacking.since, joined));
            }
        }
        let Some(joined) = reportable.iter().map(|(_, _, joined)| *joined).max() else {
            // An incident from before the restart stays open until each of its monitors has a
            // verdict or could be reported again.
            let longest = found.values().map(|entry| entry.told_after).max();
            let settled = longest.map_or(WARM_UP, |longest| TOLD_AFTER + longest);
            return match now < self.started + settled {
                true => Report::Same,
                false => Report::Nothing,
            };
        };
        let since = reportable.iter().map(|(_, since, _)| *since).min();
        let mut affected: Vec<_> = reportable
            .iter()
            .map(|(entry, ..)| entry.name.clone())
            .collect();
        affected.sort_unstable();
        let cause = Cause {
            code: ReasonCode::MonitorsUnjudged,
            about: ABOUT.to_owned(),
            summary: summary(reportable.iter().map(|(entry, ..)| *entry)),
            affected,
            since: since.unwrap_or(now),
            project: ProjectId::DEFAULT,
        };
        Report::This { cause, joined }
    }
}

/// `2 monitors cannot be evaluated although agents are connected: no answer from the resolver (api, web)`.
fn summary<'a>(reportable: impl Iterator<Item = &'a Unjudged>) -> String {
    let mut reasons: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for entry in reportable {
        reasons.entry(&entry.reason).or_default().push(&entry.name);
    }
    let mut reasons: Vec<_> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, names)| std::cmp::Reverse(names.len()));
    let count: usize = reasons.iter().map(|(_, names)| names.len()).sum();
    let mut parts: Vec<_> = reasons.iter().take(REASONS_MAX).map(with_names).collect();
    if let Some(others) = reasons.get(REASONS_MAX..).filter(|rest| !rest.is_empty()) {
        let monitors: usize = others.iter().map(|(_, names)| names.len()).sum();
        parts.push(format!("other reasons ({monitors} more)"));
    }
    format!(
        "{} cannot be evaluated although agents are connected: {}",
        counted(count, "monitor"),
        parts.join("; ")
    )
}

fn with_names((reason, names): &(&str, Vec<&str>)) -> String {
    let mut shown: String = reason.chars().take(REASON_MAX).collect();
    if shown.len() < reason.len() {
        shown.push('…');
    }
    let mut names = names.clone();
    names.sort_unstable();
    let named = names.iter().take(NAMES_MAX).copied().collect::<Vec<_>>();
    match names.len() - named.len() {
        0 => format!("{shown} ({})", named.join(", ")),
        more => format!("{shown} ({} and {more} more)", named.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::Status;

    fn region(id: &str, standing: Standing, reason: Option<Reason>) -> RegionView {
        RegionView {
            region: Region::parse(id).unwrap(),
            standing,
            age: None,
            took: None,
            declines: false,
            outcome: None,
            reason,
            because: "no vote yet".to_owned(),
        }
    }

    fn unknown(regions: Vec<RegionView>) -> View {
        View {
            status: Status::Unknown,
            since: at(0),
            reason: String::new(),
            required: 2,
            incident: None,
            failing_since: None,
            last_checked_at: None,
            regions,
            certificate_expires_at: None,
            certificate_name: String::new(),
            domain_expires_at: None,
            flap_hold: None,
            down_at: None,
        }
    }

    fn silent_resolver() -> Option<Reason> {
        let text = "the resolver does not answer";
        Some(Reason::new(ReasonCode::AgentResolver, text))
    }

    fn at(secs: i64) -> Time {
        Time::from_secs(secs)
    }

    fn found(monitors: &[(u8, &str, &str)]) -> BTreeMap<MonitorId, Unjudged> {
        let entry = |&(id, name, reason): &(u8, &str, &str)| {
            let unjudged = Unjudged {
                name: name.to_owned(),
                reason: reason.to_owned(),
                told_after: TOLD_AFTER,
            };
            (MonitorId::from_bytes([id; 16]), unjudged)
        };
        monitors.iter().map(entry).collect()
    }

    #[test]
    fn a_monitor_that_only_lacks_agents_is_not_reported() {
        let view = unknown(vec![
            region("ap-south", Standing::Passing, None),
            region("eu-west", Standing::Abstaining, silent_resolver()),
            region("us-east", Standing::Stale, None),
        ]);
        let interval = Duration::from_secs(30);
        let find = |has: fn(&Region) -> bool| Unjudged::find("api", interval, &view, has);
        assert_eq!(find(|region| region.as_str() != "us-east"), None);
        let found = find(|_| true).unwrap();
        assert_eq!(found.reason, "the resolver does not answer");
        assert_eq!(found.told_after, TOLD_AFTER);
    }

    #[test]
    fn a_failed_domain_lookup_is_reported_with_its_reason_after_a_retry() {
        let reason = Reason::new(ReasonCode::DomainUnknown, "HTTP 429");
        let view = unknown(vec![region("eu-west", Standing::Stale, Some(reason))]);
        let found = Unjudged::find("shop", Duration::from_secs(30), &view, |_| true).unwrap();
        assert_eq!(found.reason, "HTTP 429");
        assert!(found.told_after > rdap::RETRY_AFTER);
    }

    #[test]
    fn an_inconclusive_script_is_reported_with_its_reason_at_any_interval() {
        for code in [ReasonCode::ScriptUnavailable, ReasonCode::ScriptUnknown] {
            let reason = Some(Reason::new(code, "cause"));
            let view = unknown(vec![region("db", Standing::Abstaining, reason)]);
            let found = Unjudged::find("disk", Duration::from_secs(3600), &view, |_| true).unwrap();
            assert_eq!((&*found.reason, found.told_after), ("cause", TOLD_AFTER));
        }
    }

    #[test]
    fn other_missing_votes_are_not_attributed_to_a_blind_region() {
        let silent = |id, code| region(id, Standing::Abstaining, Some(Reason::new(code, "")));
        let view = unknown(vec![
            silent("ap-south", ReasonCode::AgentBlind),
            silent("eu-west", ReasonCode::AddressDenied),
            region("us-east", Standing::Abstaining, None),
        ]);
        let blind = view.regions.iter().map(|r| is_blind_in(&view, &r.region));
        assert_eq!(blind.collect::<Vec<_>>(), [true, false, false]);
    }

    #[test]
    fn outstanding_results_extend_the_reporting_delay() {
        let before = Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable");
        let view = unknown(vec![
            region("eu-west", Standing::Stale, Some(before)),
            region("us-east", Standing::Abstaining, None),
        ]);
        let hour = Duration::from_secs(3600);
        let found = Unjudged::find("api", hour, &view, |_| true).unwrap();
        assert_eq!(found.reason, "no vote yet");
        assert_eq!(found.told_after, TOLD_AFTER + hour * 2);
    }

    #[test]
    fn a_rejection_is_the_regions_reason_unless_another_agent_votes() {
        let reject = Reject {
            monitor: MonitorId::from_bytes([1; 16]),
            why: RejectWhy::AddressDenied,
            text: "10.0.0.7 is private".to_owned(),
        };
        let mut view = unknown(vec![
            region("eu-west", Standing::Passing, None),
            region("us-east", Standing::Abstaining, None),
        ]);
        for id in ["eu-west", "us-east"] {
            note_reject(&mut view, &Region::parse(id).unwrap(), &reject);
        }
        assert_eq!(view.regions[0].reason, None);
        let reason = view.regions[1].reason.as_ref().unwrap();
        assert_eq!(reason.code, ReasonCode::AddressDenied);
        assert!(view.regions[1].because.contains("10.0.0.7 is private"));
    }

    #[test]
    fn monitors_without_a_verdict_for_five_minutes_are_reported_together() {
        let mut watch = Watch::new(at(0));
        let api = found(&[(1, "api", "the resolver does not answer")]);
        let both = found(&[
            (1, "api", "the resolver does not answer"),
            (2, "cam", "10.0.0.7 is private"),
        ]);
        assert_eq!(watch.on(&api, at(1000)), Report::Nothing);
        assert_eq!(watch.on(&both, at(1299)), Report::Nothing);
        let Report::This { cause, joined } = watch.on(&both, at(1300)) else {
            panic!("one is told")
        };
        assert_eq!(cause.key(), "monitors_unjudged:monitors");
        assert_eq!((cause.since, joined), (at(1000), at(1300)));
        assert_eq!(cause.affected, ["api"]);
        let Report::This { cause, joined } = watch.on(&both, at(1599)) else {
            panic!("both are told")
        };
        assert_eq!((cause.since, joined), (at(1000), at(1599)));
        assert_eq!(cause.affected, ["api", "cam"]);
        assert_eq!(
            cause.summary,
            "2 monitors cannot be evaluated although agents are connected: 10.0.0.7 is private \
             (cam); the resolver does not answer (api)"
        );
        assert_eq!(watch.on(&found(&[]), at(1600)), Report::Nothing);
        assert_eq!(watch.on(&api, at(1601)), Report::Nothing, "it counts anew");
    }

    #[test]
    fn a_reconnect_without_results_keeps_the_monitor_listed() {
        let mut watch = Watch::new(at(0));
        let mut api = found(&[(1, "api", "10.0.0.7 is private")]);
        watch.on(&api, at(1000));
        assert!(matches!(watch.on(&api, at(1300)), Report::This { .. }));
        for entry in api.values_mut() {
            entry.reason = "no vote yet".to_owned();
            entry.told_after = Duration::from_secs(7200);
        }
        let Report::This { joined, .. } = watch.on(&api, at(1310)) else {
            panic!("it is told until it has a verdict")
        };
        assert_eq!(joined, at(1300));
    }

    #[test]
    fn a_restart_neither_resolves_nor_repeats_the_incident() {
        let mut watch = Watch::new(at(0));
        let api = found(&[(1, "api", "the resolver does not answer")]);
        assert_eq!(watch.on(&found(&[]), at(1)), Report::Same);
        assert_eq!(watch.on(&api, at(20)), Report::Same);
        assert_eq!(watch.on(&api, at(319)), Report::Same);
        assert!(matches!(watch.on(&api, at(320)), Report::This { .. }));
        let mut watch = Watch::new(at(0));
        assert_eq!(watch.on(&found(&[]), at(90)), Report::Nothing);
    }

    #[test]
    fn a_long_summary_is_abbreviated() {
        let names: Vec<_> = (0..200).map(|n| format!("monitor-{n:03}")).collect();
        let reasons: Vec<_> = (0..10).map(|n| format!("{n}{}", "x".repeat(300))).collect();
        let many = names.iter().enumerate().map(|(n, name)| Unjudged {
            name: name.clone(),
            reason: reasons[n % 10].clone(),
            told_after: TOLD_AFTER,
        });
        let many: Vec<_> = many.collect();
        let text = summary(many.iter());
        assert!(
            text.starts_with("200 monitors cannot be evaluated"),
            "{text}"
        );
        assert!(text.contains("and 15 more)") && text.ends_with("other reasons (140 more)"));
        assert!(text.len() < 1000);
    }
}
