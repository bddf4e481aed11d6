//! Tests warnings about slow responses and about expiring certificates and domains.

use std::assert_matches;

use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::http::DegradedLatency;
use vigilmon_model::monitor::{DomainDraft, HttpSpec, KindDraft};

use super::*;
use crate::notify::outbox::OutboxEntryState;
use crate::notify::testkit;
use crate::notify::warnings::{fire, plan};
use crate::warning::{Warning, WarningAbout};

const DAY: Duration = Duration::from_secs(86_400);

/// A monitor with latency thresholds of 1 s (warning) and 3 s (critical).
pub(super) fn latency_monitor() -> Monitor {
    let mut http = HttpSpec::to("https://api.example.com/health".parse().unwrap());
    http.degraded_latency = Some(DegradedLatency {
        warning: secs(1),
        critical: Some(secs(3)),
    });
    let mut monitor = monitor(3);
    monitor.spec.kind = Kind::Http(Box::new(http));
    monitor
}

fn channel(n: u8) -> ChannelId {
    ChannelId::from_bytes([n; 16])
}

impl World {
    pub(super) fn warnings(&mut self) -> Vec<Warning> {
        let warnings = self.effects.drain(..).filter_map(|effect| match effect {
            Effect::Warning(warning) => Some(*warning),
            Effect::CheckNow(_) | Effect::Transition(_) | Effect::Status { .. } | Effect::Save => {
                None
            }
        });
        warnings.collect()
    }

    /// Reports `outcome` from every region for `span` seconds, and returns the warnings.
    fn warnings_during(&mut self, span: u64, outcome: &Outcome) -> Vec<Warning> {
        let outcomes = vec![outcome.clone(); 3];
        self.advance_with(secs(span), &outcomes);
        self.warnings()
    }

    /// Records that `channels` were notified of the warning, as the engine does.
    fn mark_notified(&mut self, warning: &Warning, channels: &[u8]) {
        self.state
            .warned(warning, channels.iter().copied().map(channel));
    }
}

#[test]
fn a_nagios_warning_needs_no_latency_threshold() {
    let script = vigilmon_model::monitor::ScriptDraft {
        name: Some("disk".to_owned()),
        nagios: true,
        ..Default::default()
    };
    let mut monitor = monitor(3);
    monitor.spec.kind = KindDraft::from(script).check(None).unwrap();
    let mut world = World::up(monitor);
    let reason = Reason::new(ReasonCode::ScriptWarning, "DISK WARNING");
    let raised = world.warnings_during(600, &Outcome::Degraded(reason.clone()));
    assert_eq!((raised.len(), &raised[0].reason), (1, &reason));
    let cleared = world.warnings_during(600, &Outcome::Up);
    assert_eq!((cleared.len(), cleared[0].reason.code), (1, reason.code));
}

#[test]
fn a_slow_site_warns_once_and_clears_once() {
    let mut world = World::up(latency_monitor());
    let raised = world.warnings_during(600, &degraded());
    let [warning] = &raised[..] else {
        panic!("expected one raised warning: {raised:?}");
    };
    let about = WarningAbout::Degraded { threshold: secs(1) };
    assert_eq!((warning.about, warning.seq), (about, 1));
    assert_eq!(
        warning.severity,
        Severity::Warning,
        "the severity is one level below the monitor's"
    );
    assert_eq!(warning.reason.text, "took 1.2 s");
    world.mark_notified(warning, &[4, 2, 4]);
    // A brief recovery neither clears nor repeats the warning.
    assert_eq!(world.warnings_during(120, &Outcome::Up), []);
    assert_eq!(world.warnings_during(120, &degraded()), []);
    let cleared = world.warnings_during(600, &Outcome::Up);
    let [end] = &cleared[..] else {
        panic!("expected one cleared warning: {cleared:?}");
    };
    assert_matches!(end.about, WarningAbout::DegradedCleared { .. });
    assert_eq!((end.id, end.seq), (warning.id, 2));
    assert_eq!(end.notified, [channel(2), channel(4)]);
    let again = world.warnings_during(120, &degraded());
    assert_ne!(again[0].id, warning.id);
}

#[test]
fn a_warning_clears_after_five_intervals_and_at_least_a_minute() {
    for (interval, minimum) in [(5, 60), (30, 150)] {
        let mut monitor = latency_monitor();
        monitor.spec.interval = secs(interval);
        let mut world = World::up(monitor);
        world.warnings_during(120, &degraded());
        let fast = world.now;
        while world.warnings().is_empty() {
            world.run_interval(&Outcome::Up);
            assert!(world.now.since(fast) < secs(1000));
        }
        let duration = world.now.since(fast).as_secs();
        let slack = minimum..=minimum + 3 * interval;
        assert!(
            slack.contains(&duration),
            "{interval} s: after {duration} s"
        );
    }
}

impl World {
    fn run_interval(&mut self, outcome: &Outcome) {
        for r in 0..3 {
            self.report(r, outcome);
        }
        self.advance(self.monitor.spec.interval);
    }
}

#[test]
fn the_critical_threshold_uses_the_monitors_severity() {
    let mut world = World::up(latency_monitor());
    world.duration = secs(2);
    let first = world.warnings_during(120, &degraded());
    world.duration = secs(4);
    let second = world.warnings_during(300, &degraded());
    assert_eq!((first.len(), second.len()), (1, 1));
    let about = WarningAbout::Degraded { threshold: secs(3) };
    assert_eq!((second[0].about, second[0].seq), (about, 2));
    assert_eq!(second[0].severity, Severity::Critical);
    world.duration = secs(2);
    assert_eq!(
        world.warnings_during(300, &degraded()),
        [],
        "an improvement raises no warning"
    );
    world.duration = secs(0);
    assert_eq!(world.warnings_during(600, &Outcome::Up).len(), 1);

    let mut world = World::up(latency_monitor());
    world.duration = secs(4);
    let immediate = world.warnings_during(120, &degraded());
    assert_eq!(immediate.len(), 1);
    assert_eq!(immediate[0].severity, Severity::Critical);
}

#[test]
fn latency_notifications_are_deferred_during_an_incident() {
    let mut world = World::up(latency_monitor());
    assert_eq!(world.warnings_during(120, &degraded()).len(), 1);
    assert_eq!(
        world.warnings_during(600, &down()),
        [],
        "no warning is raised during an incident"
    );
    let after = world.warnings_during(600, &Outcome::Up);
    assert_eq!(after.len(), 1, "the raised warning is cleared");
    assert_matches!(after[0].about, WarningAbout::DegradedCleared { .. });
}

#[test]
fn a_pause_or_removal_clears_the_warning() {
    let mut world = World::up(latency_monitor());
    world.warnings_during(120, &degraded());
    let mut removed = world.clone();
    world.save(|monitor| monitor.paused = true);
    let paused = world.warnings();
    removed.on(Input::Removed).unwrap();
    let removed = removed.warnings();
    let codes = [&paused, &removed].map(|ends| (ends.len(), ends[0].reason.code));
    let expected = [ReasonCode::MonitorPaused, ReasonCode::MonitorRemoved];
    assert_eq!(codes, expected.map(|code| (1, code)));
}

#[test]
fn after_a_restart_a_warning_is_not_repeated_and_still_clears() {
    let mut world = World::up(latency_monitor());
    world.certificate = Some(certificate(13));
    let warnings = world.warnings_during(120, &degraded());
    assert_eq!(
        warnings.len(),
        2,
        "one latency warning and one certificate expiry warning"
    );
    world.restart();
    for r in 0..3 {
        world.set_status(r, AgentStatus::Connected);
    }
    assert_eq!(world.warnings_during(300, &degraded()), []);
    assert_eq!(world.warnings_during(600, &Outcome::Up).len(), 1);
}

/// A one-year certificate with `days` days left at the start of the test.
fn certificate(days: u32) -> Validity {
    let not_after = Time::from_secs(BEGIN) + DAY * days + secs(3600);
    Validity {
        not_after,
        not_before: not_after - DAY * 365,
    }
}

#[test]
fn a_certificate_warns_once_per_threshold_across_regions() {
    let mut monitor = monitor(3);
    monitor.spec.interval = secs(6 * 3600);
    let mut world = World::up(monitor);
    world.certificate = Some(certificate(40));
    let mut days = Vec::new();
    for _ in 0..41 {
        for warning in world.warnings_during(86_400, &Outcome::Up) {
            let WarningAbout::CertificateExpiring { threshold, .. } = warning.about else {
                panic!("{warning:?}");
            };
            days.push((threshold.as_secs() / 86_400, warning.reason.text));
        }
    }
    let expiry_reason = |days: u64| format!("the certificate expires in {days} days");
    // Each warning is raised by the first check after its threshold.
    let expected = [
        (30, expiry_reason(29)),
        (14, expiry_reason(13)),
        (7, expiry_reason(6)),
    ];
    assert_eq!(days, expected);
    let view = world.state.view(world.now);
    assert_eq!(view.certificate_expires_at, Some(certificate(40).not_after));
}

#[test]
fn only_the_shortest_of_several_reached_thresholds_warns() {
    let mut world = World::up(monitor(3));
    world.certificate = Some(certificate(3));
    let warnings = world.warnings_during(60, &Outcome::Up);
    let [warning] = &warnings[..] else {
        panic!("{warnings:?}");
    };
    assert_matches!(warning.about,
        WarningAbout::CertificateExpiring { threshold, .. } if threshold == DAY * 7);
}

/// A reconnected agent sends the results that it buffered.
#[test]
fn a_stale_result_causes_no_certificate_warning() {
    let mut world = World::up(monitor(3));
    world.advance(secs(3600));
    world.certificate = Some(certificate(3));
    let started = world.now - secs(1800);
    world.report_run(agent(0, 0), started, Run::Slot(started), &Outcome::Up);
    assert_eq!(world.warnings(), []);
    world.report(0, &Outcome::Up);
    assert_eq!(world.warnings().len(), 1);
}

#[test]
fn alternating_old_and_renewed_certificates_do_not_repeat_a_warning() {
    let mut world = World::up(monitor(3));
    let mut warnings = Vec::new();
    for round in 0..20 {
        world.certificate = Some(certificate(if round % 2 == 0 { 5 } else { 365 }));
        warnings.extend(world.warnings_during(30, &Outcome::Up));
    }
    assert_eq!(warnings.len(), 1);
}

#[test]
fn the_earlier_of_two_certificates_applies_for_50_results_or_a_day() {
    for (interval, results) in [(30, 50), (6 * 3600, 4)] {
        let mut monitor = monitor(1);
        monitor.spec.interval = secs(interval);
        let mut world = World::up(monitor);
        let mut shown_after = |days| {
            world.certificate = Some(certificate(days));
            world.advance(secs(interval));
            world.report(0, &Outcome::Up);
            world.state.view(world.now).certificate_expires_at.unwrap()
        };
        shown_after(79);
        for days in [9, 79, 40, 9].into_iter().chain(vec![79; results - 1]) {
            assert_eq!(shown_after(days), certificate(9).not_after);
        }
        assert_eq!(shown_after(79), certificate(79).not_after);
    }
}

#[test]
fn the_date_of_a_replaced_certificate_ends_with_its_incident() {
    let mut world = World::up(monitor(3));
    let failure = Outcome::Down(Reason::new(ReasonCode::HttpStatus, "HTTP 503"));
    for (days, outcome) in [(79, Outcome::Up), (2, failure), (79, Outcome::Up)] {
        world.certificate = Some(certificate(days));
        world.warnings_during(180, &outcome);
        let shown = world.state.view(world.now).certificate_expires_at;
        assert_eq!(shown, Some(certificate(days).not_after));
    }
}

/// Whether a held notification of the warning is sent if it is released now.
fn is_sent_after_hold(world: &mut World, warning: &Warning) -> bool {
    let routing = testkit::routing(&[1], Vec::new());
    let held = plan(warning, &[], &routing, &mut || 1).remove(0);
    let fired = fire(
        held,
        &world.monitor.spec,
        &mut world.state,
        &routing,
        world.now,
    );
    fired.state == OutboxEntryState::Pending
}

#[test]
fn a_warning_that_an_apparent_renewal_canceled_is_raised_again() {
    let mut world = World::up(monitor(1));
    world.certificate = Some(certificate(4));
    let [warning] = world.warnings_during(30, &Outcome::Up).try_into().unwrap();
    for (days, raised, is_sent) in [(79, 0, false), (4, 1, true), (79, 0, true), (4, 0, true)] {
        world.certificate = Some(certificate(days));
        assert_eq!(world.warnings_during(120, &Outcome::Up).len(), raised);
        assert_eq!(is_sent_after_hold(&mut world, &warning), is_sent);
    }
}

#[test]
fn a_revocation_in_one_region_warns_once_in_addition_to_the_expiry() {
    let mut world = World::up(monitor(3));
    let codes = |world: &mut World, outcome: &Outcome| {
        world.advance(secs(1));
        world.report(0, outcome);
        Vec::from_iter(world.warnings().iter().map(|it| it.reason.code))
    };
    (world.certificate, world.revoked_at) = (Some(certificate(200)), Some(world.now - DAY));
    let failure = Outcome::Down(Reason::new(ReasonCode::HttpStatus, "HTTP 503"));
    assert_eq!(
        codes(&mut world, &failure),
        [ReasonCode::CertificateRevoked]
    );
    assert_eq!(codes(&mut world, &Outcome::Up), []);
    world.certificate = Some(certificate(5));
    assert_eq!(
        codes(&mut world, &Outcome::Up),
        [ReasonCode::CertificateExpiring]
    );
    world.revoked_at = Some(world.now);
    assert_eq!(
        codes(&mut world, &Outcome::Up),
        [ReasonCode::CertificateRevoked]
    );

    // The other regions have no list yet.
    world.revoked_at = None;
    world.report(1, &Outcome::Up);
    assert!(world.state.revocation().is_some());
    world.set_status(0, AgentStatus::Lost(world.now));
    assert!(world.state.revocation().is_none());
}

#[test]
fn a_revocation_that_cannot_be_recorded_does_not_warn_with_every_result() {
    let mut world = World::up(monitor(1));
    for days in 0..32 {
        world
            .state
            .durable
            .warned
            .record(world.now + DAY * days, DAY);
    }
    (world.certificate, world.revoked_at) = (Some(certificate(200)), Some(world.now - DAY));
    assert_eq!(world.warnings_during(120, &Outcome::Up), []);
}

#[test]
fn a_held_warning_is_canceled_when_no_agent_reports_the_revocation_and_can_be_raised_again() {
    let mut world = World::up(monitor(1));
    let revoked_at = Some(world.now - DAY);
    (world.certificate, world.revoked_at) = (Some(certificate(200)), revoked_at);
    let [warning] = world.warnings_during(30, &Outcome::Up).try_into().unwrap();
    for (reported, raised, expected) in [
        (revoked_at, 0, true),
        (None, 0, false),
        (revoked_at, 1, true),
    ] {
        world.revoked_at = reported;
        assert_eq!(world.warnings_during(120, &Outcome::Up).len(), raised);
        assert_eq!(is_sent_after_hold(&mut world, &warning), expected);
    }
    world.set_status(0, AgentStatus::Lost(world.now));
    assert!(is_sent_after_hold(&mut world, &warning));
}

#[test]
fn a_renewal_is_shown_while_an_agent_is_disconnected() {
    let mut world = World::up(monitor(3));
    world.certificate = Some(certificate(5));
    world.warnings_during(60, &Outcome::Up);
    let lost = AgentStatus::Lost(world.now);
    world.set_status(2, lost);
    world.certificate = Some(certificate(90));
    for r in 0..2 {
        world.report(r, &Outcome::Up);
    }
    let view = world.state.view(world.now);
    assert_eq!(view.certificate_expires_at, Some(certificate(90).not_after));
}

#[test]
fn a_new_threshold_counts_from_the_next_check() {
    let mut world = World::up(monitor(3));
    world.certificate = Some(certificate(50));
    assert_eq!(world.warnings_during(60, &Outcome::Up), []);
    world.save(|monitor| {
        let mut problems = vigilmon_model::problem::Problems::none();
        let mut http = monitor.spec.kind.http().unwrap().clone();
        let thresholds = [DAY * 60];
        http.cert_warn = vigilmon_model::certificate::ExpiryWarnings::check(
            "cert_warn",
            Some(&thresholds),
            &mut problems,
        );
        monitor.spec.kind = Kind::Http(Box::new(http));
    });
    assert_eq!(world.warnings_during(60, &Outcome::Up).len(), 1);
}

#[test]
fn an_insecure_monitor_warns_only_with_explicit_thresholds() {
    let mut insecure = monitor(3);
    let mut http = insecure.spec.kind.http().unwrap().clone();
    http.insecure = true;
    insecure.spec.kind = Kind::Http(Box::new(http));
    let mut world = World::up(insecure);
    world.certificate = Some(certificate(3));
    assert_eq!(world.warnings_during(60, &Outcome::Up), []);
}

#[test]
fn an_insecure_monitor_with_thresholds_warns_once_of_an_expired_certificate() {
    let mut insecure = monitor(3);
    let mut http = insecure.spec.kind.http().unwrap().clone();
    let mut problems = vigilmon_model::problem::Problems::none();
    let thresholds = [DAY * 7];
    http.insecure = true;
    http.cert_warn = vigilmon_model::certificate::ExpiryWarnings::check(
        "cert_warn",
        Some(&thresholds),
        &mut problems,
    );
    insecure.spec.kind = Kind::Http(Box::new(http));
    let mut world = World::up(insecure);
    world.certificate = Some(Validity {
        not_after: world.now - DAY,
        not_before: world.now - DAY * 90,
    });
    let warnings = world.warnings_during(300, &Outcome::Up);
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert_eq!(warnings[0].reason.text, "the certificate has expired");
}

#[test]
fn a_rejected_certificate_replaces_the_date_and_causes_no_warning() {
    let rejected = Outcome::Down(Reason::new(ReasonCode::TlsExpired, "certificate expired"));
    let stalled = Outcome::Inconclusive(Reason::new(ReasonCode::AgentOverload, "stalled"));
    // In the last case, the agents' clocks are ahead.
    for (outcome, has_expired) in [(&rejected, true), (&stalled, true), (&rejected, false)] {
        let mut monitor = monitor(3);
        let mut http = monitor.spec.kind.http().unwrap().clone();
        http.cert_warn = vigilmon_model::certificate::ExpiryWarnings::check(
            "cert_warn",
            Some(&[DAY * 7]),
            &mut vigilmon_model::problem::Problems::none(),
        );
        monitor.spec.kind = Kind::Http(Box::new(http));
        let mut world = World::up(monitor);
        world.certificate = Some(certificate(299));
        assert_eq!(world.warnings_during(60, &Outcome::Up), []);

        let not_after = match has_expired {
            true => world.now - DAY,
            false => world.now + secs(30),
        };
        world.certificate = Some(Validity {
            not_after,
            not_before: not_after - DAY * 90,
        });
        assert_eq!(world.warnings_during(60, outcome), []);
        let view = world.state.view(world.now);
        assert_eq!(view.certificate_expires_at, Some(not_after));
    }
}

fn domain_monitor(expiry_warn: &[Duration]) -> Monitor {
    let draft = DomainDraft {
        name: Some("example.com".to_owned()),
        expiry_warn: Some(expiry_warn.to_vec()),
        ..DomainDraft::default()
    };
    let mut monitor = monitor(3);
    monitor.spec.kind = KindDraft::from(draft).check(None).unwrap();
    monitor
}

#[test]
fn a_domain_warns_once_per_date_and_threshold_and_not_after_it_has_expired() {
    let mut monitor = domain_monitor(&[DAY * 20, DAY * 3]);
    monitor.spec.interval = secs(6 * 3600);
    let mut world = World::up(monitor);
    for _renewal in 0..2 {
        let expires_at = world.now + DAY * 25 + secs(3600);
        world.domain_expires_at = Some(expires_at);
        let warnings = world.warnings_during(27 * 86_400, &Outcome::Up);
        let warned: Vec<_> = warnings
            .iter()
            .map(|it| (it.about, it.reason.code))
            .collect();
        let expected = [20, 3].map(|days| {
            let about = WarningAbout::DomainExpiring {
                expires_at,
                threshold: DAY * days,
            };
            (about, ReasonCode::DomainExpiring)
        });
        assert_eq!(warned, expected);
        let view = world.state.view(world.now);
        let dates = (view.domain_expires_at, view.certificate_expires_at);
        assert_eq!(dates, (Some(expires_at), None));
    }
}

#[test]
fn a_renewal_that_may_be_unpaid_warns_once_unless_warnings_are_disabled() {
    let reason = Reason::new(ReasonCode::DomainExpiring, "may be unpaid");
    for (thresholds, count) in [(&[][..], 1), (&[secs(0)], 0)] {
        let mut world = World::up(domain_monitor(thresholds));
        world.domain_expires_at = Some(world.now + DAY * 360);
        let warnings = world.warnings_during(600, &Outcome::Degraded(reason.clone()));
        assert_eq!(warnings.len(), count);
        assert!(warnings.iter().all(|warning| warning.reason == reason));
    }
}

#[test]
fn a_domain_warning_is_not_repeated_after_a_restart() {
    let mut world = World::up(domain_monitor(&[]));
    let expires_at = world.now + DAY * 10;
    world.domain_expires_at = Some(expires_at);
    assert_eq!(world.warnings_during(60, &Outcome::Up).len(), 1);
    world.restart();
    for region in 0..3 {
        world.set_status(region, AgentStatus::Connected);
    }
    assert_eq!(world.warnings_during(60, &Outcome::Up), []);
    let view = world.state.view(world.now);
    assert_eq!(view.domain_expires_at, Some(expires_at));
}

#[test]
fn a_monitor_without_votes_shows_why_its_lookup_or_proxy_fails() {
    for (monitor, code) in [
        (domain_monitor(&[]), ReasonCode::DomainUnknown),
        (monitor(3), ReasonCode::ProxyFailed),
    ] {
        let mut world = World::without_results(monitor);
        world.advance(secs(1));
        world.report_all(&Outcome::Inconclusive(Reason::new(code, "the cause")));
        assert_eq!(world.state.view(world.now).reason, "the cause");
    }
}

#[test]
fn the_detection_time_of_a_domain_includes_the_cache() {
    let bound = |monitor: Monitor| crate::decide::advice::detection_bound(&monitor.spec, 3);
    assert_eq!(bound(domain_monitor(&[])) - bound(monitor(3)), DAY / 2);
}

#[test]
fn a_region_that_sees_a_domain_down_first_does_not_count_toward_a_quarantine() {
    for (monitor, outvoted) in [(monitor(3), 1), (domain_monitor(&[]), 0)] {
        let mut world = World::up(monitor);
        world.advance_with(secs(300), &[down(), Outcome::Up, Outcome::Up]);
        assert_eq!(world.state.outvoted().len(), outvoted);
    }
}
