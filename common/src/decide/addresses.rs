//! Warns about a failing address of a target whose checks pass through another one.
//!
//! # Rules
//! - A report raises the warning if a quorum of regions has a valid one, unless the monitor is down or
//!   in maintenance.
//! - The warning clears once the monitor has been up or degraded without that quorum for long enough
//!   that restarted agents could have confirmed the failure again.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::monitor::Kind;
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::session::messages::AddressReport;
use vigilmon_model::time::Time;

use super::rules::Rules;
use super::{Activity, Effect, MonitorState, Status};
use crate::incident::Scope;
use crate::warning::DegradedWarning;

/// A monitor's recent address reports.
#[derive(Clone, Debug)]
pub(super) struct AddressFailures {
    /// When the report of each region expires.
    reports: BTreeMap<Region, Time>,
    /// The text of the latest report.
    latest: String,
    /// When the warning clears, and this record is discarded.
    clears_at: Time,
    /// Since when the monitor has been down or unknown, which postpones `clears_at`.
    interrupted_at: Option<Time>,
    /// The only part that is stored.
    pub(super) warning: Option<DegradedWarning>,
}

impl AddressFailures {
    pub(super) fn new(warning: Option<DegradedWarning>, rules: &Rules, now: Time) -> Box<Self> {
        Box::new(Self {
            reports: BTreeMap::new(),
            latest: String::new(),
            clears_at: now + clear_delay(rules),
            interrupted_at: Some(now),
            warning,
        })
    }

    pub(super) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let since = self.warning.iter_mut().map(|it| &mut it.since);
        since
            .chain(self.reports.values_mut())
            .chain([&mut self.clears_at])
            .chain(&mut self.interrupted_at)
    }
}

/// The address family of a check whose addresses are tested.
pub(super) fn family_of(kind: &Kind) -> Option<IpFamily> {
    if let Kind::Tls(tls) = kind {
        return Some(tls.options.ip);
    }
    Some(kind.http()?.ip)
}

fn report_lifetime(rules: &Rules) -> Duration {
    (rules.interval * 3).max(Duration::from_mins(15))
}

fn clear_delay(rules: &Rules) -> Duration {
    (rules.interval * 5).max(Duration::from_hours(1))
}

impl MonitorState {
    /// Applies an agent's report. Call [`Self::set_feedback`] first.
    pub fn report_address(
        &mut self,
        agent: AgentId,
        report: &AddressReport,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let is_current = self.activity == Activity::Active && report.check_hash == self.check_hash;
        let mut voters = self.voters.iter().filter(|it| it.assigned && is_current);
        let Some(voter) = voters.find(|it| it.agent == agent) else {
            return;
        };
        let known = self.partial.address.take();
        let mut recent = known.unwrap_or_else(|| AddressFailures::new(None, &self.rules, now));
        let expires_at = now + report_lifetime(&self.rules);
        recent.reports.retain(|_, until| now < *until);
        recent.reports.insert(voter.region.clone(), expires_at);
        recent.latest.clone_from(&report.reason.text);
        if let Some(until) = self.quorum_until(&recent.reports) {
            (recent.clears_at, recent.interrupted_at) = (until + clear_delay(&self.rules), None);
            let is_down = self.status == Status::Down || self.scope() == Some(Scope::Global);
            if recent.warning.is_none() && !is_down && !self.is_in_maintenance {
                recent.warning = Some(self.raise_partial(report.reason.clone(), now, effects));
            }
        } else if recent.warning.is_none() {
            recent.clears_at = expires_at;
        }
        self.partial.address = Some(recent);
        self.evaluate(now, effects);
    }

    /// When the reports cease to form a quorum, if they form one.
    fn quorum_until(&self, reports: &BTreeMap<Region, Time>) -> Option<Time> {
        let voting = self
            .regions
            .iter()
            .filter(|it| it.is_eligible() && !it.abstains);
        let mut ends: Vec<Time> = voting
            .filter_map(|it| reports.get(&it.name).copied())
            .collect();
        ends.sort_unstable();
        let surplus = ends
            .len()
            .checked_sub(self.rules.quorum.required().into())?;
        ends.get(surplus).copied()
    }

    pub(super) fn update_address_warning(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let Some(recent) = &mut self.partial.address else {
            return;
        };
        if !matches!(self.status, Status::Up | Status::Degraded) {
            recent.interrupted_at.get_or_insert(now);
            return;
        }
        if let Some(at) = recent.interrupted_at.take() {
            recent.clears_at = recent.clears_at + now.since(at);
        }
        let ended = self.partial.address.take_if(|it| now >= it.clears_at);
        if let Some(open) = ended.and_then(|it| it.warning) {
            let reason = Reason::new(
                ReasonCode::AddressFailing,
                "a quorum of regions no longer reports a failing address",
            );
            effects.push(self.cleared_event(open, now, reason, now));
        }
    }

    /// Discards the reports after a change of the check or its interval, but keeps an open warning.
    pub(super) fn reset_address_reports(&mut self, now: Time) {
        let open = self.partial.address.take().and_then(|it| it.warning);
        self.partial.address = open.map(|it| AddressFailures::new(Some(it), &self.rules, now));
    }

    pub(super) fn address_warning_clears_at(&self) -> Option<Time> {
        Some(self.partial.address.as_ref()?.clears_at)
    }

    /// The text of the latest report, while it is valid and the warning is open.
    pub(super) fn failing_address(&self, now: Time) -> Option<&str> {
        let recent = self.partial.address.as_ref()?;
        let is_valid = recent.reports.values().any(|until| now < *until);
        (is_valid && recent.warning.is_some()).then_some(&recent.latest)
    }
}
