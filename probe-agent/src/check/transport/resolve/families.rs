//! Decides how long a dual-stack lookup waits for its second address family.
//!
//! Once one family has a usable address, the other gets only a limited delay. An address is unusable
//! if the agent has no route to it or its policy denies it. The lookup then keeps waiting, because
//! the check could not reach a healthy target otherwise.

use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::time::Duration;

use hickory_proto::rr::RecordType;
use tokio::time::{Instant, timeout_at};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_runtime::clock;

use super::Resolver;

/// The port for route lookups, which send nothing.
const DISCARD_PORT: u16 = 9;
/// How long to wait for A after AAAA. It is longer than the reverse, because many servers with an
/// AAAA record accept only IPv4, whereas some resolvers never answer AAAA queries.
const A_DELAY: Duration = Duration::from_secs(1);

/// The address families of one lookup.
pub(super) struct Families<'a> {
    pub(super) wanted: IpFamily,
    resolver: &'a Resolver,
    policy: Option<&'a AddressPolicy>,
    /// When unusable addresses are returned after all. This precedes the lookup's timeout, which
    /// would count against the target.
    deadline: Instant,
}

impl Resolver {
    pub(super) fn families<'a>(
        &'a self,
        wanted: IpFamily,
        policy: Option<&'a AddressPolicy>,
        time_limit: Duration,
    ) -> Families<'a> {
        Families {
            wanted,
            resolver: self,
            policy,
            deadline: clock::tokio_now() + (time_limit - time_limit / 10),
        }
    }
}

impl Families<'_> {
    /// The AAAA and A results. A family that is unwanted or abandoned has no addresses.
    pub(super) async fn query<E, F>(&self, of: impl Fn(RecordType) -> F) -> (F::Output, F::Output)
    where
        F: Future<Output = Result<Vec<IpAddr>, E>>,
    {
        let (mut v6, mut v4) = (pin!(of(RecordType::AAAA)), pin!(of(RecordType::A)));
        let delay = self.resolver.resolution_delay;
        match self.wanted {
            IpFamily::V4 => return (Ok(Vec::new()), v4.await),
            IpFamily::V6 => return (v6.await, Ok(Vec::new())),
            IpFamily::Any => {}
        }
        tokio::select! {
            found = &mut v6 => {
                let first = found.as_deref().unwrap_or_default();
                // A lost A answer must leave a healthy IPv6 host time to respond.
                let remaining = self.deadline.saturating_duration_since(clock::tokio_now());
                let other = self.second(first, v4, delay.max(A_DELAY.min(remaining * 2 / 3))).await;
                (found, other)
            }
            found = &mut v4 => {
                let first = found.as_deref().unwrap_or_default();
                let other = self.second(first, v6, delay).await;
                (other, found)
            }
        }
    }

    async fn second<E>(
        &self,
        first: &[IpAddr],
        mut lookup: Pin<&mut impl Future<Output = Result<Vec<IpAddr>, E>>>,
        delay: Duration,
    ) -> Result<Vec<IpAddr>, E> {
        if first.is_empty() {
            return lookup.await;
        }
        let soon = self.deadline.min(clock::tokio_now() + delay);
        let mut found = timeout_at(soon, &mut lookup).await;
        // A route lookup costs system calls, so it is made only for a late response.
        if found.is_err() && !first.iter().any(|&ip| self.is_usable(ip)) {
            found = timeout_at(self.deadline, lookup).await;
        }
        found.unwrap_or_else(|_| Ok(Vec::new()))
    }

    fn is_usable(&self, ip: IpAddr) -> bool {
        self.policy.is_none_or(|policy| policy.check(ip).is_ok())
            && (self.resolver.has_route)(SocketAddr::new(ip, DISCARD_PORT))
    }
}

#[cfg(test)]
mod tests {
    use super::super::RESOLUTION_DELAY;
    use super::super::system::Source;
    use super::*;

    const TIME_LIMIT: Duration = Duration::from_secs(10);
    const LATE: Duration = Duration::from_millis(150);
    const VERY_LATE: Duration = Duration::from_millis(1050);
    const V4: &str = "192.0.2.1";
    const V6: &str = "2001:db8::1";

    /// The number of addresses found if `early` arrives immediately and the other family after `delay`.
    async fn found(
        early: &str,
        delay: Duration,
        allowed: &[&str],
        has_route: fn(SocketAddr) -> bool,
    ) -> usize {
        let resolver = Resolver {
            has_route,
            ..Resolver::of(Source::default(), RESOLUTION_DELAY)
        };
        let ip = |text: &str| text.parse::<IpAddr>().unwrap();
        let policy = AddressPolicy::new(allowed.iter().map(|it| ip(it).into()).collect());
        let lookup = async |address: &str| {
            if address != early {
                tokio::time::sleep(delay).await;
            }
            Ok::<_, ()>(vec![ip(address)])
        };
        let families = resolver.families(IpFamily::Any, Some(&policy), TIME_LIMIT);
        let both = families.query(|it| lookup(if it == RecordType::A { V4 } else { V6 }));
        let (v6, v4) = tokio::time::timeout(TIME_LIMIT - LATE, both).await.unwrap();
        v6.unwrap().len() + v4.unwrap().len()
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_family_is_awaited_only_without_a_usable_address() {
        assert_eq!(found(V6, VERY_LATE, &[V4, V6], |it| it.is_ipv4()).await, 2);
        assert_eq!(found(V4, LATE, &[V4, V6], |it| it.is_ipv6()).await, 2);
        for (early, late) in [(V4, V6), (V6, V4)] {
            assert_eq!(found(early, VERY_LATE, &[late], |_| true).await, 2);
            assert_eq!(found(early, VERY_LATE, &[early, late], |_| true).await, 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_a_answer_is_awaited_longer_than_a_late_aaaa_answer() {
        for millis in [150, 950] {
            let delay = Duration::from_millis(millis);
            assert_eq!(found(V6, delay, &[V4, V6], |_| true).await, 2);
            assert_eq!(found(V4, delay, &[V4, V6], |_| true).await, 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_a_leaves_time_to_connect_within_a_short_timeout() {
        let resolver = Resolver {
            has_route: |_| true,
            ..Resolver::of(Source::default(), RESOLUTION_DELAY)
        };
        let lookup = async |delay| {
            tokio::time::sleep(delay).await;
            Ok::<_, ()>(vec![V6.parse::<IpAddr>().unwrap()])
        };
        let families = resolver.families(IpFamily::Any, None, Duration::from_secs(1));
        let both = families.query(|it| lookup(TIME_LIMIT * u32::from(it == RecordType::A)));
        let both = tokio::time::timeout(Duration::from_millis(650), both);
        assert_eq!(both.await.unwrap().0.unwrap().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn unusable_addresses_are_returned_before_the_lookup_times_out() {
        assert_eq!(found(V4, TIME_LIMIT * 2, &[], |_| true).await, 1);
    }
}
