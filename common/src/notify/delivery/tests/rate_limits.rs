use proptest::prelude::*;

use super::*;
use crate::notify::service::Service;
use crate::notify::service::google_chat::GOOGLE_CHAT;
use crate::notify::service::slack::SLACK;
use crate::notify::service::teams::TEAMS;
use crate::notify::testkit::service_channel;

/// Opens an incident after each gap (in seconds) and delivers everything. Returns the second at
/// which each message was sent. The wall clock jumps by `clock_step` seconds before each incident.
fn send_times(service: &'static Service, gaps: &[u64], clock_step: i64) -> Vec<u64> {
    send_times_with_warnings(service, gaps, clock_step, 0)
}

/// Bit `n` of `warnings` replaces incident `n` with a warning.
fn send_times_with_warnings(
    service: &'static Service,
    gaps: &[u64],
    clock_step: i64,
    warnings: u128,
) -> Vec<u64> {
    let (mut fixture, channel) = (Fixture::new(), service_channel(A, service));
    let (mut times, mut second) = (Vec::new(), 0);
    let mut deliver = |fixture: &mut Fixture, mut started: Vec<u64>, second| {
        while let Some(id) = started.pop().or_else(|| Some(fixture.digests.pop()?[0])) {
            times.push(second);
            started.extend(fixture.deliver(id));
        }
    };
    for (n, gap) in (1..=u8::MAX).zip(gaps.iter().chain(&[60])) {
        for _ in 0..*gap {
            second += 1;
            let started = fixture.wait(1);
            deliver(&mut fixture, started, second);
        }
        if usize::from(n) > gaps.len() {
            break;
        }
        fixture.set_clock(clock_step);
        // The worker does this before every batch of entries.
        fixture
            .machine
            .configure_channel(channel.id, Some(&channel));
        let entry = match warnings >> n & 1 {
            0 => OutboxEntry {
                created_at: fixture.now,
                next_at: fixture.now,
                ..opened(n.into(), n, A)
            },
            _ => warning(n.into(), A, fixture.now),
        };
        let started = fixture.add(vec![entry]);
        deliver(&mut fixture, started, second);
    }
    // Everything was delivered, and nothing was copied to the fallback channel.
    assert_eq!((fixture.stored.len(), fixture.log.len()), (0, gaps.len()));
    times
}

fn exceeds_teams_limit(times: &[u64]) -> bool {
    times.windows(26).any(|run| run[25] - run[0] <= 300)
}

#[test]
fn teams_switches_to_digests_before_its_limit_and_back_after_a_quiet_period() {
    let gaps = [&[3; 32][..], &[600, 1, 1]].concat();
    let mut expected: Vec<u64> = (1..=18).map(|n| n * 3).collect();
    expected.extend([114, 696, 697, 698]);
    for clock_step in [0, 3_600, -3_600] {
        assert_eq!(send_times(&TEAMS, &gaps, clock_step), expected);
    }
}

#[test]
fn a_service_without_a_rate_limit_is_not_slowed() {
    let times = send_times(&SLACK, &[3; 32], 0);
    assert_eq!(times, (1..=32).map(|n| n * 3).collect::<Vec<u64>>());
}

#[test]
fn google_chat_gets_a_burst_one_message_at_a_time_and_then_a_digest() {
    // The clock advances in whole seconds, so the interval of 1.5 seconds takes two.
    assert_eq!(send_times(&GOOGLE_CHAT, &[0; 20], 0), [0, 2, 4, 6, 8, 18]);
}

proptest! {
    #[test]
    fn teams_never_gets_more_than_25_messages_in_300_seconds(
        gaps in prop::collection::vec(prop_oneof![20 => 0..12_u64, 1 => 0..150_u64], 0..120),
        warnings in prop_oneof![Just(0), any::<u128>()],
    ) {
        let times = send_times_with_warnings(&TEAMS, &gaps, 0, warnings);
        prop_assert!(!exceeds_teams_limit(&times), "{times:?}");
    }
}
