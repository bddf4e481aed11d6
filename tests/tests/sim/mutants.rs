//! Mistakes that the oracles must notice: one wrong number in the rules, or one broken part around the engine.

use std::time::Duration;

use vigilmon_common::decide::Constants;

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
    StateAcknowledgesEarly,
    HistoryNotSynced,
    OutboxWithoutOrder,
    OutboxNotReloaded,
    RetryAfterIgnored,
    ReferencesIgnored,
    PingsDropped,
}

use Defect::*;
use Mutant::{Number, Part};

/// What is wrong, how, and words of the promise that must break: caught by another, it would prove less.
#[rustfmt::skip] // a row each
pub(crate) const MUTANTS: &[(&str, Mutant, &str)] = &[
    ("a region that was never up confirms after a restart", Part(SummaryInventsAnUp), "Down votes"),
    ("a region that was never up confirms with a new agent", Part(NewAgentInventsAnUp), "Down votes"),
    ("a clock set forward ages votes", Part(MonotonicClockSteps), "failed for long"),
    ("a clock set back keeps old votes", Part(MonotonicClockSteps), "an outage is told"),
    ("votes count ten minutes too long", Number(|it| it.window_slack = secs(610)), "votes"),
    ("a long re-check never fits its budget", Part(LongRechecksDropped), "monitor show"),
    ("a restart forgets which regions recovered", Part(RecoveryNotStored), "not waited for"),
    ("votes from before a reconnect decide", Part(ReconnectUnnoticed), "live"),
    ("a restart forgets flapping", Part(FlappingNotStored), "waits for the hold"),
    ("a restart forgets a quarantine", Part(QuarantineNotStored), "trusted region"),
    ("flapping counts as downtime", Part(UpSpansNotStored), "downtime"),
    ("the state acknowledges before it is durable", Part(StateAcknowledgesEarly), "not stored"),
    ("a crash loses acknowledged results", Part(HistoryNotSynced), "never lost"),
    ("the outbox has no order", Part(OutboxWithoutOrder), "in order"),
    ("a restart forgets the outbox", Part(OutboxNotReloaded), "is delivered"),
    ("Retry-After is ignored", Part(RetryAfterIgnored), "Retry-After"),
    ("a blind agent votes", Part(ReferencesIgnored), "Down votes"),
    ("pings get lost", Part(PingsDropped), "no alarm"),
    ("one failed check confirms itself", Number(|it| it.confirm_after = Duration::ZERO), "Down votes"),
    ("a global incident narrows at once", Number(|it| it.narrow_after = Duration::ZERO), "for a minute"),
    ("a silent region is given up early", Number(|it| it.silence_min = secs(60)), "given up"),
    ("budgets never fill again", Number(|it| it.budget_per_host.per_second = 0.0), "monitor show"),
    ("budgets have no bound", Number(|it| it.budget_per_host.burst = 1000.0), "budget"),
    ("flapping takes four changes", Number(|it| it.flap_changes = 4), "waits for the hold"),
    ("flapping takes two changes", Number(|it| it.flap_changes = 2), "only flapping"),
    ("the hold is half as long", Number(|it| it.flap_hold /= 2), "waits for the hold"),
    ("two hosts quarantine a region", Number(|it| it.quarantine.hosts_min = 2), "5 on 3 hosts"),
    ("four monitors quarantine a region", Number(|it| it.quarantine.monitors_min = 4), "5 on 3 hosts"),
    ("every other region may be quarantined", Number(|it| it.quarantine.one_in = 2), "a third"),
    ("no region is ever quarantined", Number(|it| it.quarantine.begin_percent = 100), "broken region"),
    ("a quarantine ends at once", Number(|it| it.quarantine.end_after = Duration::ZERO), "five minutes"),
    ("a quarantine ends a minute early", Number(|it| it.quarantine.end_after = secs(240)), "outlasts"),
    ("10 % quarantine a region", Number(|it| it.quarantine.begin_percent = 10), "30 %"),
    ("blindness is told late", Number(|it| it.quarantine.blind_after = secs(600)), "blind region"),
];
