//! Deliberate bugs that the oracles must detect: a wrong constant in the rules, or a defective
//! component around the engine.

use std::time::Duration;

use vigilmon_common::decide::Constants;

use crate::faults::FOREVER;
use crate::world::secs;

#[derive(Clone, Copy)]
pub(crate) enum Mutant {
    Number(fn(&mut Constants)),
    Part(Defect),
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Defect {
    SummaryInventsAnUp,
    NewAgentInventsAnUp,
    MonotonicClockSteps,
    LongRechecksDropped,
    RecoveryNotStored,
    ReconnectUnnoticed,
    FlappingNotStored,
    QuarantineNotStored,
    UpSpansNotStored,
    RelapsesNotStored,
    StateAcknowledgesEarly,
    HistoryNotSynced,
    OutboxWithoutOrder,
    OutboxNotReloaded,
    RetryAfterIgnored,
    ReferencesIgnored,
    PingsDropped,
    DepartureNoticedLate,
    ReplacementIgnored,
    DependenciesNotStored,
    ReleaseIgnored,
    WindowsNotStored,
    EarlyWindowEndIgnored,
    MaintenanceNotStored,
    TenChecksPerHost,
    RejectsIgnored,
    BuiltInRegionsUnknown,
    HandoffsMissed,
    ReportsReachOnlyOps,
    SeverityIgnored,
    RouteMatchersIgnored,
    FailingMemberNotReported,
    ConnectionsNotReported,
    WarningsNotStored,
    ChannelFailuresNotHeld,
}

use Defect::*;
use Mutant::{Number, Part};

/// Each row has a description, the mutant, a substring of the invariant that must fail, and the
/// seed at which the search starts (only to save time). Failing another invariant would prove less.
#[rustfmt::skip] // a row each
pub(crate) const MUTANTS: &[(&str, Mutant, &str, u64)] = &[
    ("a region that was never up confirms after a restart", Part(SummaryInventsAnUp), "Down votes", 13),
    ("a region that was never up confirms with a new agent", Part(NewAgentInventsAnUp), "Down votes", 242),
    ("a clock set forward ages votes", Part(MonotonicClockSteps), "sustained failure", 246),
    ("a clock set back keeps old votes", Part(MonotonicClockSteps), "hanging host", 253),
    ("votes count ten minutes too long", Number(|it| it.window_slack = secs(610)), "votes", 36),
    ("a long re-check never fits its budget", Part(LongRechecksDropped), "monitor show", 11),
    ("a restart forgets which regions recovered", Part(RecoveryNotStored), "does not delay the resolution", 159),
    ("votes from before a reconnect decide", Part(ReconnectUnnoticed), "live", 693),
    ("a restart forgets flapping", Part(FlappingNotStored), "only after the hold period", 0),
    ("a restart forgets a quarantine", Part(QuarantineNotStored), "trusted region", 10),
    ("flapping counts as downtime", Part(UpSpansNotStored), "downtime", 360),
    ("the state acknowledges before it is durable", Part(StateAcknowledgesEarly), "not stored", 2),
    ("a crash loses acknowledged results", Part(HistoryNotSynced), "never lost", 0),
    ("the outbox has no order", Part(OutboxWithoutOrder), "in order", 36),
    ("a restart forgets the outbox", Part(OutboxNotReloaded), "is delivered", 5),
    ("Retry-After is ignored", Part(RetryAfterIgnored), "Retry-After", 36),
    ("a blind agent votes", Part(ReferencesIgnored), "Down votes", 25),
    ("pings get lost", Part(PingsDropped), "no alarm", 2),
    ("one failed check confirms itself", Number(|it| it.confirm_after = Duration::ZERO), "Down votes", 0),
    ("a global incident narrows immediately", Number(|it| it.narrow_after = Duration::ZERO), "for a minute", 0),
    ("a silent region is excluded early", Number(|it| it.silence_min = secs(60)), "ten minutes without results", 201),
    ("confirmation budgets never refill", Number(|it| (it.budget_per_host.per_second, it.budget_per_monitor) = (0.0, 0)), "monitor show", 3),
    ("confirmation budgets have no limit", Number(|it| it.budget_per_host.burst = 1000.0), "budget", 830),
    ("flapping takes four changes", Number(|it| it.flap_changes = 4), "only after the hold period", 0),
    ("flapping takes two changes", Number(|it| it.flap_changes = 2), "only flapping", 6),
    ("the hold is half as long", Number(|it| it.flap_hold /= 2), "only after the hold period", 0),
    ("two hosts quarantine a region", Number(|it| it.quarantine.hosts_min = 2), "5 on 3 hosts", 109),
    ("four monitors quarantine a region", Number(|it| it.quarantine.monitors_min = 4), "5 on 3 hosts", 10),
    ("every other region may be quarantined", Number(|it| it.quarantine.one_in = 2), "a third", 352),
    ("no region is ever quarantined", Number(|it| it.quarantine.begin_percent = 100), "broken region", 12),
    ("a quarantine ends immediately", Number(|it| it.quarantine.end_after = Duration::ZERO), "five minutes", 10),
    ("a quarantine ends a minute early", Number(|it| it.quarantine.end_after = secs(240)), "outlasts", 23),
    ("the quarantine threshold is 10 %", Number(|it| it.quarantine.begin_percent = 10), "30 %", 849),
    ("a blind region is notified late", Number(|it| it.quarantine.blind_after = secs(600)), "blind region", 15),
    ("a departed agent's Up vote still counts", Part(DepartureNoticedLate), "holds after a rollout", 7),
    ("a departed agent keeps its monitors", Part(DepartureNoticedLate), "checked within one interval", 12),
    ("a vanished agent counts a minute too long", Part(DepartureNoticedLate), "vanished agent", 1157),
    ("a replacement's results are dropped", Part(ReplacementIgnored), "regains its quorum", 42),
    ("dependencies are not loaded", Part(DependenciesNotStored), "not notified of its dependents", 850),
    ("the outbox misses the end of a hold", Part(ReleaseIgnored), "outlasts its ancestor's", 875),
    ("the grace period is half as long", Number(|it| it.dependency_grace /= 2), "during its grace period", 850),
    ("the grace period is ten times as long", Number(|it| it.dependency_grace *= 10), "outlasts its ancestor's", 880),
    ("ancestors are not checked", Number(|it| it.dependency_confirmation_max = Duration::ZERO), "before its ancestor", 850),
    ("a restart forgets maintenance windows", Part(WindowsNotStored), "inside a maintenance window", 954),
    ("the outbox misses the early end of a window", Part(EarlyWindowEndIgnored), "outlasts its window", 968),
    ("a restart forgets past maintenance", Part(MaintenanceNotStored), "time in maintenance windows", 951),
    ("a host gets only ten concurrent checks", Part(TenChecksPerHost), "hanging host", 830),
    ("the budget does not grow with the monitors", Number(|it| it.budget_per_monitor = 0), "hanging host", 830),
    ("a declining region counts toward the quorum", Part(RejectsIgnored), "monitor show", 790),
    ("the backstop never reports a denied target", Number(|it| it.backstop_delay = FOREVER), "silent when an address is denied", 573),
    ("a relapse is never notified", Number(|it| (it.relapse_after, it.backstop_delay) = (FOREVER, FOREVER)), "silent after flapping", 370),
    ("a restart forgets that a failure is new", Part(RelapsesNotStored), "silent after an acknowledgment", 445),
    ("inconclusive results have no consequences", Number(|it| (it.inconclusive_max, it.backstop_delay) = (u32::MAX, FOREVER)), "silent when checks are inconclusive", 571),
    ("one unevaluated monitor hides later ones", Number(|it| it.unjudged_spacing = FOREVER), "silent behind an open system incident", 562),
    ("the backstop does not wait for its check", Number(|it| it.backstop_delay = Duration::ZERO), "timely passes", 16),
    ("inconclusive results never suspend a vote", Number(|it| it.inconclusive_max = u32::MAX), "than a disconnected agent", 565),
    ("recoveries always restart `down_after`", Number(|it| it.down_after_factor = 1000), "a crash loop opens", 405),
    ("a crash loop opens an incident early", Number(|it| it.down_after_factor = 1), "three times `down_after`", 405),
    ("each built-in region votes", Part(BuiltInRegionsUnknown), "built-in regions do not", 480),
    ("a shift never ends", Part(HandoffsMissed), "reaches the incoming member", 1200),
    ("unevaluated monitors reach only the `system` route", Part(ReportsReachOnlyOps), "reaches a working channel", 651),
    ("unevaluated monitors are always critical", Part(SeverityIgnored), "has the severity", 650),
    ("unevaluated monitors reach another team", Part(RouteMatchersIgnored), "reaches only its own", 650),
    ("a rotation keeps a failing member", Part(FailingMemberNotReported), "reaches a working member", 650),
    ("a broken backend looks like a lossy uplink", Part(ConnectionsNotReported), "a broken backend", 750),
    ("a restart forgets a warning", Part(WarningsNotStored), "raised and cleared once", 750),
    ("every channel reports every other channel", Part(ChannelFailuresNotHeld), "each repeated page", 510),
];
