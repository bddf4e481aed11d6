//! Browser sessions, one-time sign-in links, and rate limiting of failed sign-ins.
//!
//! A link is valid for [`LINK_FOR`] and starts one session. A session ends on sign-out, after
//! [`IDLE_FOR`] without a request, or at the age of [`SESSION_FOR`].
//!
//! Both are keyed by the digest of a secret that only the browser holds. The caller checks the
//! session's permissions and token on every request. Nothing is persisted, so a restart ends these
//! sessions.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

/// The lifetime of a sign-in link.
pub const LINK_FOR: Duration = Duration::from_mins(10);
/// The idle timeout of a session.
pub const IDLE_FOR: Duration = Duration::from_hours(7 * 24);
/// The maximum lifetime of a session.
pub const SESSION_FOR: Duration = Duration::from_hours(30 * 24);
/// The maximum number of links. The project with the most links loses its oldest one first.
pub const LINKS_MAX: usize = 1000;
/// The maximum number of sessions. The project with the most sessions loses its longest-idle one first.
pub const SESSIONS_MAX: usize = 10_000;

/// The maximum number of sessions per token. The token's longest-idle session is evicted, so that
/// one user cannot evict the sessions of others.
pub const TOKEN_SESSIONS_MAX: usize = 500;

/// SHA-256 of a link's or a session's secret.
pub type Digest = [u8; 32];

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum LinkRejection {
    #[error("this link has already been used")]
    Used,
    #[error("this link has expired (links are valid for 10 minutes)")]
    Expired,
    /// The link never existed, or expired and was deleted.
    #[error("this link is not valid")]
    Unknown,
}

#[derive(Debug)]
struct Link<P> {
    /// `None` once the link has been used.
    grant: Option<P>,
    project: ProjectId,
    created_at: Time,
}

#[derive(Debug)]
struct WebSession<P> {
    grant: P,
    started_at: Time,
    last_seen: Time,
}

/// The in-memory links and sessions. `P` is the access that each grants.
#[derive(Debug)]
pub struct WebSessions<P> {
    links: HashMap<Digest, Link<P>>,
    sessions: HashMap<Digest, WebSession<P>>,
    project_of: fn(&P) -> ProjectId,
}

impl<P> Default for WebSessions<P> {
    fn default() -> Self {
        Self::by_project(|_| ProjectId::DEFAULT)
    }
}

impl<P> WebSessions<P> {
    /// Shares the limits among projects, so that one cannot evict all links or sessions of another.
    #[must_use]
    pub fn by_project(project_of: fn(&P) -> ProjectId) -> Self {
        Self {
            links: HashMap::new(),
            sessions: HashMap::new(),
            project_of,
        }
    }

    /// The project that a link signs in to.
    #[must_use]
    pub fn link_project(&self, link: &Digest) -> Option<ProjectId> {
        self.links.get(link).map(|link| link.project)
    }
}

impl<P: Clone + PartialEq> WebSessions<P> {
    /// Creates a sign-in link.
    pub fn link(&mut self, digest: Digest, grant: P, now: Time) {
        // Keep expired links for a while, to report them as expired rather than unknown.
        self.links
            .retain(|_, link| now.since(link.created_at) < 2 * LINK_FOR);
        if self.links.len() >= LINKS_MAX {
            evict(&mut self.links, |link| (link.project, link.created_at));
        }
        let link = Link {
            project: (self.project_of)(&grant),
            grant: Some(grant),
            created_at: now,
        };
        self.links.insert(digest, link);
    }

    /// Validates a link without consuming it.
    ///
    /// # Errors
    /// The link is unknown, used or expired.
    pub fn look(&self, link: &Digest, now: Time) -> Result<(), LinkRejection> {
        let link = self.links.get(link).ok_or(LinkRejection::Unknown)?;
        match link.grant {
            None => Err(LinkRejection::Used),
            Some(_) if now.since(link.created_at) >= LINK_FOR => Err(LinkRejection::Expired),
            Some(_) => Ok(()),
        }
    }

    /// Consumes a link and returns its grant.
    ///
    /// # Errors
    /// The link is unknown, used or expired.
    pub fn follow(&mut self, link: &Digest, now: Time) -> Result<P, LinkRejection> {
        self.look(link, now)?;
        let link = self.links.get_mut(link).ok_or(LinkRejection::Unknown)?;
        link.grant.take().ok_or(LinkRejection::Used)
    }

    pub fn begin(&mut self, digest: Digest, grant: P, now: Time) {
        let own = || {
            self.sessions
                .iter()
                .filter(|(_, session)| session.grant == grant)
        };
        if own().count() >= TOKEN_SESSIONS_MAX {
            let idle = own().min_by_key(|(digest, session)| (session.last_seen, **digest));
            if let Some(digest) = idle.map(|(digest, _)| *digest) {
                self.sessions.remove(&digest);
            }
        }
        if self.sessions.len() >= SESSIONS_MAX {
            self.sessions.retain(|_, session| session.is_active(now));
        }
        if self.sessions.len() >= SESSIONS_MAX {
            let project_of = self.project_of;
            evict(&mut self.sessions, |it| {
                (project_of(&it.grant), it.last_seen)
            });
        }
        let (started_at, last_seen) = (now, now);
        self.sessions.insert(
            digest,
            WebSession {
                grant,
                started_at,
                last_seen,
            },
        );
    }

    /// Returns the grant of an active session and resets its idle timer.
    pub fn request(&mut self, digest: &Digest, now: Time) -> Option<P> {
        let session = self.sessions.get_mut(digest)?;
        if !session.is_active(now) {
            self.sessions.remove(digest);
            return None;
        }
        session.last_seen = now;
        Some(session.grant.clone())
    }

    /// Ends a session on sign-out.
    pub fn end(&mut self, digest: &Digest) {
        self.sessions.remove(digest);
    }
}

impl<P> WebSession<P> {
    fn is_active(&self, now: Time) -> bool {
        now.since(self.last_seen) < IDLE_FOR && now.since(self.started_at) < SESSION_FOR
    }
}

/// Removes the oldest entry of the project that has the most entries.
fn evict<T>(entries: &mut HashMap<Digest, T>, describe: impl Fn(&T) -> (ProjectId, Time)) {
    let mut counts = HashMap::<ProjectId, usize>::new();
    for entry in entries.values() {
        *counts.entry(describe(entry).0).or_default() += 1;
    }
    let ranks = entries.iter().map(|(digest, entry)| {
        let (project, time) = describe(entry);
        (Reverse(counts[&project]), time, *digest)
    });
    if let Some((_, _, digest)) = ranks.min() {
        entries.remove(&digest);
    }
}

/// The burst limit of failed attempts per peer.
pub const ATTEMPTS_MAX: u32 = 10;
/// The time in which a peer regains one attempt.
pub const ATTEMPT_EVERY: Duration = Duration::from_secs(6);
/// The maximum number of tracked peers. The one with the oldest last failure is evicted.
pub const PEERS_MAX: usize = 1000;

/// Failed sign-in attempts by peer. Secrets have 256 bits, so this protects only the coordinator's
/// CPU time and log. A valid secret is always accepted, because clients behind a proxy share one
/// address.
#[derive(Debug, Default)]
pub struct Attempts {
    failed: HashMap<IpAddr, Failed>,
}

#[derive(Clone, Copy, Debug)]
struct Failed {
    count: u32,
    at: Time,
}

impl Failed {
    /// The count decays by one per `ATTEMPT_EVERY`.
    fn count_at(self, now: Time) -> u32 {
        let decayed = now.since(self.at).as_millis() / ATTEMPT_EVERY.as_millis();
        self.count
            .saturating_sub(u32::try_from(decayed).unwrap_or(u32::MAX))
    }
}

impl Attempts {
    /// Checks a peer's rate limit.
    ///
    /// # Errors
    /// The peer must wait for the returned duration.
    pub fn may_try(&self, peer: IpAddr, now: Time) -> Result<(), Duration> {
        match self.failed.get(&network(peer)) {
            Some(failed) if failed.count_at(now) >= ATTEMPTS_MAX => Err(ATTEMPT_EVERY),
            _ => Ok(()),
        }
    }

    pub fn failed(&mut self, peer: IpAddr, now: Time) {
        let peer = network(peer);
        if self.failed.len() >= PEERS_MAX && !self.failed.contains_key(&peer) {
            let first = self.failed.iter().min_by_key(|(peer, f)| (f.at, **peer));
            if let Some(first) = first.map(|(peer, _)| *peer) {
                self.failed.remove(&first);
            }
        }
        let before = self
            .failed
            .get(&peer)
            .map_or(0, |failed| failed.count_at(now));
        let count = before + 1;
        self.failed.insert(peer, Failed { count, at: now });
    }
}

/// Groups IPv6 addresses by /64, because one client controls the whole prefix.
fn network(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V4(v4) => IpAddr::V4(v4),
        IpAddr::V6(v6) => {
            let prefix = u128::from(v6) >> 64 << 64;
            IpAddr::V6(Ipv6Addr::from(prefix))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: Time = Time::from_secs(1_000_000);

    #[test]
    fn a_link_works_once_until_it_expires() {
        let mut sessions = WebSessions::default();
        sessions.link([1; 32], "admin", T);
        sessions.link([2; 32], "admin", T);
        assert_eq!(
            sessions.look(&[1; 32], T),
            Ok(()),
            "a lookup does not consume the link"
        );
        assert_eq!(sessions.follow(&[1; 32], T), Ok("admin"));
        assert_eq!(sessions.follow(&[1; 32], T), Err(LinkRejection::Used));
        let late = T + LINK_FOR;
        assert_eq!(sessions.follow(&[2; 32], late), Err(LinkRejection::Expired));
        assert_eq!(sessions.follow(&[3; 32], T), Err(LinkRejection::Unknown));
    }

    #[test]
    fn a_project_that_fills_the_limits_evicts_only_its_own_links_and_sessions() {
        let mut sessions = WebSessions::<(ProjectId, usize)>::by_project(|grant| grant.0);
        let (operator, tenant) = ((ProjectId::DEFAULT, 0), ProjectId::from_bytes([1; 16]));
        sessions.link([255; 32], operator, T);
        sessions.begin([255; 32], operator, T);
        let later = T + Duration::from_secs(1);
        for n in 0..SESSIONS_MAX - 1 {
            let mut digest = [0; 32];
            digest[..size_of::<usize>()].copy_from_slice(&n.to_be_bytes());
            if n < LINKS_MAX {
                sessions.link(digest, (tenant, n), later);
            }
            // `begin` scans all sessions, which would make this loop slow.
            let (grant, started_at, last_seen) = ((tenant, n), later, later);
            sessions.sessions.insert(
                digest,
                WebSession {
                    grant,
                    started_at,
                    last_seen,
                },
            );
        }
        sessions.begin([254; 32], (tenant, SESSIONS_MAX), later);
        assert_eq!(sessions.follow(&[255; 32], later), Ok(operator));
        assert_eq!(sessions.request(&[255; 32], later), Some(operator));
        assert_eq!(sessions.look(&[0; 32], later), Err(LinkRejection::Unknown));
        assert_eq!(sessions.request(&[0; 32], later), None);
    }

    #[test]
    fn the_oldest_link_is_evicted_at_the_limit() {
        let mut sessions = WebSessions::default();
        for n in 0..=u16::try_from(LINKS_MAX).unwrap() {
            let mut digest = [0; 32];
            digest[..2].copy_from_slice(&n.to_be_bytes());
            sessions.link(digest, (), T + Duration::from_millis(n.into()));
        }
        assert_eq!(sessions.links.len(), LINKS_MAX);
        assert_eq!(sessions.look(&[0; 32], T), Err(LinkRejection::Unknown));
    }

    #[test]
    fn one_token_cannot_evict_the_sessions_of_another() {
        let mut sessions = WebSessions::default();
        sessions.begin([255; 32], "quiet", T);
        for n in 0..=u16::try_from(TOKEN_SESSIONS_MAX).unwrap() {
            let mut digest = [0; 32];
            digest[..2].copy_from_slice(&n.to_be_bytes());
            sessions.begin(digest, "busy", T + Duration::from_millis(n.into()));
        }
        assert_eq!(sessions.sessions.len(), TOKEN_SESSIONS_MAX + 1);
        let now = T + Duration::from_secs(60);
        assert_eq!(
            sessions.request(&[0; 32], now),
            None,
            "the least recently used session is evicted"
        );
        assert_eq!(sessions.request(&[255; 32], now), Some("quiet"));
    }

    #[test]
    fn a_session_ends_when_idle_expired_or_signed_out() {
        let mut sessions = WebSessions::default();
        let hour = Duration::from_hours(1);
        sessions.begin([1; 32], "viewer", T);
        assert_eq!(
            sessions.request(&[1; 32], T + IDLE_FOR - hour),
            Some("viewer")
        );
        assert_eq!(
            sessions.request(&[1; 32], T + IDLE_FOR + hour),
            Some("viewer")
        );
        assert_eq!(sessions.request(&[1; 32], T + IDLE_FOR * 3), None);

        sessions.begin([2; 32], "viewer", T);
        let mut now = T;
        while now < T + SESSION_FOR {
            assert!(sessions.request(&[2; 32], now).is_some());
            now = now + Duration::from_hours(24);
        }
        assert_eq!(
            sessions.request(&[2; 32], now),
            None,
            "an active session also expires"
        );

        sessions.begin([3; 32], "viewer", T);
        sessions.end(&[3; 32]);
        assert_eq!(sessions.request(&[3; 32], T), None);
    }

    #[test]
    fn only_the_failing_peer_is_throttled() {
        let mut attempts = Attempts::default();
        let (one, other) = ("192.0.2.1".parse().unwrap(), "192.0.2.2".parse().unwrap());
        for _ in 0..ATTEMPTS_MAX {
            assert_eq!(attempts.may_try(one, T), Ok(()));
            attempts.failed(one, T);
        }
        assert_eq!(attempts.may_try(one, T), Err(ATTEMPT_EVERY));
        assert_eq!(attempts.may_try(other, T), Ok(()));
        assert_eq!(attempts.may_try(one, T + ATTEMPT_EVERY), Ok(()));
    }

    #[test]
    fn addresses_of_one_network_are_one_peer() {
        let mut attempts = Attempts::default();
        for n in 0..ATTEMPTS_MAX {
            attempts.failed(format!("2001:db8::{n:x}").parse().unwrap(), T);
        }
        assert!(
            attempts
                .may_try("2001:db8::ffff".parse().unwrap(), T)
                .is_err()
        );
        assert!(
            attempts
                .may_try("2001:db8:0:1::1".parse().unwrap(), T)
                .is_ok()
        );
        assert!(PEERS_MAX > attempts.failed.len());
    }
}
