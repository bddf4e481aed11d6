//! The address and certificate changes that an incident reports.

use std::net::{IpAddr, SocketAddr};

use vigilmon_model::trace::{CheckTrace, ServerCertificate};

use super::*;
use crate::decide::last_pass::STABLE_PASSES;
use crate::incident::context::EndpointChange;

fn trace(ip: &str, fingerprint: u64) -> CheckTrace {
    CheckTrace {
        address: Some(SocketAddr::new(ip.parse::<IpAddr>().unwrap(), 443)),
        certificate: Some(ServerCertificate {
            fingerprint,
            subject: "api".to_owned(),
            issuer: "CA".to_owned(),
            not_after: Time::EPOCH,
        }),
        ..CheckTrace::default()
    }
}

/// The facts of an incident that follows these passed checks.
fn changes(passed: &[CheckTrace], failed: &CheckTrace) -> Vec<String> {
    let mut world = World::up(monitor(1));
    let passes = passed.iter().map(|trace| (Outcome::Up, trace));
    for (outcome, trace) in passes.chain(vec![(down(), failed); 4]) {
        world.advance(secs(1));
        let mut result = world.result(agent(0, 0), world.now, Run::Slot(world.now), &outcome);
        result.trace = Some(Arc::new(trace.clone()));
        world.effects.clear();
        world.on(Input::Result(&result)).unwrap();
        assert!(outcome.is_down() || !world.effects.contains(&Effect::Save));
    }
    let changes = EndpointChange::select(world.state.incident().unwrap());
    let summaries = changes.iter().map(|it| it.summary(Region::to_string));
    summaries.collect()
}

#[test]
fn a_new_address_is_reported_unless_it_recently_changed_between_passed_checks() {
    let [first, second, third] = ["192.0.2.1", "192.0.2.2", "192.0.2.7"].map(|ip| trace(ip, 1));
    let expected = ["Address changed from 192.0.2.1 to 192.0.2.7"];
    let mut passed = vec![first.clone(); 2];
    assert_eq!(changes(&passed, &third), expected);
    assert!(changes(&passed, &first).is_empty());
    assert!(changes(&[], &third).is_empty());

    passed.insert(0, second);
    assert!(changes(&passed, &third).is_empty());
    passed.extend(vec![first; STABLE_PASSES.into()]);
    assert_eq!(changes(&passed, &third), expected);
}

#[test]
fn a_new_certificate_is_reported_but_another_address_family_or_redirect_is_not() {
    let passed = [trace("192.0.2.1", 1)];
    let found = changes(&passed, &trace("2001:db8::1", 2));
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].starts_with("Certificate changed from api (issued by CA"));
    assert!(found[0].ends_with("0002)"), "{found:?}");

    let mut redirected = trace("192.0.2.7", 2);
    redirected.redirects = 1;
    assert!(changes(&passed, &redirected).is_empty());
}
