//! The invariants that are checked after every input.

use super::*;
use crate::warning::{PartialFailure, WarningAbout};

pub(super) fn check(
    state: &MonitorState,
    before: Option<&Incident>,
    effects: &[Effect],
    now: Time,
) {
    let mut open = before.cloned();
    for effect in effects {
        match effect {
            Effect::Transition(incident) => {
                check_transition(state, open.as_ref(), incident, now);
                open = incident.is_open().then(|| (**incident).clone());
            }
            Effect::CheckNow(check) => assert!(check.count > 0 && check.spacing >= secs(1)),
            Effect::Status { from, to } => assert_ne!(from, to),
            Effect::Warning(warning) => {
                let is_expiring = matches!(
                    warning.about,
                    WarningAbout::CertificateExpiring { .. } | WarningAbout::DomainExpiring { .. }
                );
                let is_partial = PartialFailure::ALL
                    .iter()
                    .any(|it| it.code() == warning.reason.code);
                let allows_it = |it: &Incident| is_partial && it.scope == Scope::Regional;
                assert!(
                    is_expiring || open.as_ref().is_none_or(allows_it),
                    "an incident takes precedence over this warning"
                );
            }
            Effect::Save => {}
        }
    }
    let ids = (open.map(|i| i.id), state.incident().map(|i| i.id));
    assert_eq!(
        ids.0, ids.1,
        "an incident opened or closed without a transition"
    );
    if let Some(incident) = state.incident() {
        assert!(incident.is_open() && !incident.affected_regions.is_empty());
        assert!(incident.affected_regions.is_sorted());
        assert!(incident.started_at <= incident.decided_at && incident.decided_at <= now);
    }
    let refuted = state.rules.quorum.is_refuted(state.count.up);
    assert!(!(state.rules.quorum.is_met(state.count.down) && refuted));
    if let Some(wake) = state.next_wake() {
        assert!(wake > now, "the next wake time is in the past");
    }
}

fn check_transition(state: &MonitorState, before: Option<&Incident>, after: &Incident, now: Time) {
    let last = after.transitions.last().unwrap();
    assert_eq!(last.at, now);
    assert_eq!(after.transitions.len(), usize::try_from(last.seq).unwrap());
    let status = |incident: &Incident| incident.status;
    let allowed = match last.kind {
        TransitionKind::Opened => before.is_none() && after.status == IncidentStatus::Open,
        TransitionKind::Widened => {
            let from = before.map(|i| i.scope);
            let is_total = from == Some(Scope::Global) && state.count.up == 0;
            (from == Some(Scope::Regional) || is_total) && after.status == IncidentStatus::Open
        }
        TransitionKind::Narrowed => {
            let from = before.map(|i| i.scope);
            from == Some(Scope::Global) && before.map(status) == Some(after.status)
        }
        TransitionKind::Acknowledged => after.status == IncidentStatus::Acknowledged,
        TransitionKind::Flapping if last.is_relapse() => after.status == IncidentStatus::Open,
        TransitionKind::Commented | TransitionKind::Flapping => {
            before.map(status) == Some(after.status)
        }
        TransitionKind::Resolved => before.is_some() && !after.is_open(),
    };
    assert!(
        allowed,
        "{:?} from {:?}",
        last.kind,
        before.map(|i| (i.status, i.scope))
    );
    if let Some(before) = before {
        assert_eq!(
            before.id, after.id,
            "a second incident opened while one was open"
        );
        assert_eq!(before.started_at, after.started_at);
        assert_eq!(
            before.transitions[..],
            after.transitions[..before.transitions.len()]
        );
    }
    check_evidence(state, before, after);
}

/// Asserts that the evidence and the current votes justify the transition.
fn check_evidence(state: &MonitorState, before: Option<&Incident>, after: &Incident) {
    let last = after.transitions.last().unwrap();
    let evidence = last.evidence.as_ref();
    let quorum = state.rules.quorum;
    if let Some(evidence) = evidence {
        assert!(!evidence.rule.is_empty() && !evidence.counterfactual.is_empty());
        assert_eq!(state.regions.len(), evidence.regions.len());
        let confirmed = evidence.regions.iter().filter(|r| r.confirmed).count();
        let opens = matches!(last.kind, TransitionKind::Opened | TransitionKind::Widened);
        if opens && after.scope == Scope::Global {
            let was_global = before.is_some_and(|it| it.scope == Scope::Global);
            let required = if was_global { 1 } else { quorum.required() };
            assert!(confirmed >= usize::from(required));
        }
    }
    if let (Some(before), Some(resolution)) = (before, after.resolution) {
        let (ended, resolved) = (after.ended_at.unwrap(), after.resolved_at.unwrap());
        assert!(ended >= after.started_at && resolved >= ended);
        let unrecovered = state
            .regions
            .iter()
            .filter(|region| before.affected_regions.contains(&region.name) && !region.recovered);
        match resolution {
            Resolution::Recovered => assert_eq!(unrecovered.count(), 0),
            Resolution::Unobserved => {
                let is_missing = |it: &RegionState| it.is_eligible() && it.vote.is_none();
                let follows_missing_vote =
                    before.scope == Scope::Global && state.regions.iter().any(is_missing);
                assert!(unrecovered.count() > 0 || follows_missing_vote);
            }
            Resolution::Refuted if before.scope == Scope::Regional => {
                assert!(state.has_global_only_recipient && before.last_narrowing().is_some());
            }
            Resolution::Refuted => {
                assert!(state.rules.regional_after.is_none() || state.durable.muted_until_not_down);
            }
            Resolution::Forced
            | Resolution::Paused
            | Resolution::Removed
            | Resolution::Reassigned => {}
        }
    }
}
