//! WebSessions: browsers that signed in, and the links that let them in once.
//!
//! | from        | input                            | to                                   |
//! |-------------|----------------------------------|--------------------------------------|
//! | —           | a link is made                   | a link, good for [`LINK_FOR`]        |
//! | a link      | it is followed                   | a session; the link is used for good   |
//! | a used link | it is followed again             | refused: used                        |
//! | a session     | a request                        | the session, its idle time begins anew |
//! | a session     | idle for [`IDLE_FOR`], or older than [`SESSION_FOR`], or signed out | — |
//!
//! Both are known by the digest of a secret that only the browser holds. What a session may do, and
//! whether its token is still good, its owner decides anew at each request. Nothing of it is
//! stored: after a start everybody signs in again.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use crate::id::ProjectId;
use crate::time::Time;

/// How long a link may be followed.
pub const LINK_FOR: Duration = Duration::from_mins(10);
/// A session ends when nothing was asked in it for so long.
pub const IDLE_FOR: Duration = Duration::from_hours(7 * 24);
/// A session ends after this, however busy.
pub const SESSION_FOR: Duration = Duration::from_hours(30 * 24);
/// The maximum number of links. The project with the most links loses its oldest one first.
pub const LINKS_MAX: usize = 1000;
/// The maximum number of sessions. The project with the most sessions loses its longest-idle one first.
pub const SESSIONS_MAX: usize = 10_000;

/// Most sessions of one pass; the one that was idle for longest makes room. So nobody ends the sessions
/// of others by beginning many.
pub const TOKEN_SESSIONS_MAX: usize = 500;

/// SHA-256 of a link's or a session's secret.
pub type Digest = [u8; 32];

/// Why a link lets nobody in.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum LinkRefused {
    /// Somebody followed it before.
    #[error("this link has already been used")]
    Used,
    /// It is too old.
    #[error("this link has expired (links are valid for 10 minutes)")]
    Expired,
    /// There is none like it, or it is so old that it was forgotten.
    #[error("this link is not valid")]
    Unknown,
}

#[derive(Debug)]
struct Link<P> {
    /// What it lets do; `None` once it was followed.
    pass: Option<P>,
    project: ProjectId,
    made: Time,
}

#[derive(Debug)]
struct WebSession<P> {
    pass: P,
    began: Time,
    seen: Time,
}

/// See the module. `P` is what a session may do.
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
    /// Makes a link.
    pub fn link(&mut self, digest: Digest, pass: P, now: Time) {
        // Old ones are kept a little longer, so that they can be told from those never made.
        self.links
            .retain(|_, link| now.since(link.made) < 2 * LINK_FOR);
        if self.links.len() >= LINKS_MAX {
            evict(&mut self.links, |link| (link.project, link.made));
        }
        let link = Link {
            project: (self.project_of)(&pass),
            pass: Some(pass),
            made: now,
        };
        self.links.insert(digest, link);
    }

    /// Whether a link would let somebody in; it stays unused.
    ///
    /// # Errors
    /// It would not.
    pub fn look(&self, link: &Digest, now: Time) -> Result<(), LinkRefused> {
        let link = self.links.get(link).ok_or(LinkRefused::Unknown)?;
        match link.pass {
            None => Err(LinkRefused::Used),
            Some(_) if now.since(link.made) >= LINK_FOR => Err(LinkRefused::Expired),
            Some(_) => Ok(()),
        }
    }

    /// Follows a link, for the first and last time.
    ///
    /// # Errors
    /// It lets nobody in.
    pub fn follow(&mut self, link: &Digest, now: Time) -> Result<P, LinkRefused> {
        self.look(link, now)?;
        let link = self.links.get_mut(link).ok_or(LinkRefused::Unknown)?;
        link.pass.take().ok_or(LinkRefused::Used)
    }

    /// A session begins.
    pub fn begin(&mut self, digest: Digest, pass: P, now: Time) {
        let own = || {
            self.sessions
                .iter()
                .filter(|(_, session)| session.pass == pass)
        };
        if own().count() >= TOKEN_SESSIONS_MAX {
            let idle = own().min_by_key(|(digest, session)| (session.seen, **digest));
            if let Some(digest) = idle.map(|(digest, _)| *digest) {
                self.sessions.remove(&digest);
            }
        }
        if self.sessions.len() >= SESSIONS_MAX {
            self.sessions.retain(|_, session| session.is_on(now));
        }
        if self.sessions.len() >= SESSIONS_MAX {
            let project_of = self.project_of;
            evict(&mut self.sessions, |it| (project_of(&it.pass), it.seen));
        }
        let (began, seen) = (now, now);
        self.sessions
            .insert(digest, WebSession { pass, began, seen });
    }

    /// What a session may do, at a request in it.
    pub fn request(&mut self, digest: &Digest, now: Time) -> Option<P> {
        let session = self.sessions.get_mut(digest)?;
        if !session.is_on(now) {
            self.sessions.remove(digest);
            return None;
        }
        session.seen = now;
        Some(session.pass.clone())
    }

    /// A session ends: somebody signed out.
    pub fn end(&mut self, digest: &Digest) {
        self.sessions.remove(digest);
    }
}

impl<P> WebSession<P> {
    fn is_on(&self, now: Time) -> bool {
        now.since(self.seen) < IDLE_FOR && now.since(self.began) < SESSION_FOR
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

/// Failed attempts that a peer may make at once.
pub const ATTEMPTS_MAX: u32 = 10;
/// How long it takes until a peer may make one more.
pub const ATTEMPT_EVERY: Duration = Duration::from_secs(6);
/// Most peers whose attempts are remembered; the one whose last failure is oldest is forgotten.
pub const PEERS_MAX: usize = 1000;

/// Failed attempts to sign in, by peer. Secrets have 256 bits, so this guards the coordinator's
/// time and its log, not the secrets: whoever brings a good one is let in however often others
/// failed, who may be the same peer behind a proxy.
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
    /// As it is now: what lies back is forgiven bit by bit.
    fn now(self, now: Time) -> u32 {
        let forgiven = now.since(self.at).as_millis() / ATTEMPT_EVERY.as_millis();
        self.count
            .saturating_sub(u32::try_from(forgiven).unwrap_or(u32::MAX))
    }
}

impl Attempts {
    /// Whether a peer may try.
    ///
    /// # Errors
    /// It may not before this time has passed.
    pub fn may_try(&self, peer: IpAddr, now: Time) -> Result<(), Duration> {
        match self.failed.get(&network(peer)) {
            Some(failed) if failed.now(now) >= ATTEMPTS_MAX => Err(ATTEMPT_EVERY),
            _ => Ok(()),
        }
    }

    /// A peer tried and failed.
    pub fn failed(&mut self, peer: IpAddr, now: Time) {
        let peer = network(peer);
        if self.failed.len() >= PEERS_MAX && !self.failed.contains_key(&peer) {
            let first = self.failed.iter().min_by_key(|(peer, f)| (f.at, **peer));
            if let Some(first) = first.map(|(peer, _)| *peer) {
                self.failed.remove(&first);
            }
        }
        let before = self.failed.get(&peer).map_or(0, |failed| failed.now(now));
        let count = before + 1;
        self.failed.insert(peer, Failed { count, at: now });
    }
}

/// Whoever has an IPv6 address has the 2^64 beside it.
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
    fn a_link_lets_in_once_within_its_time() {
        let mut sessions = WebSessions::default();
        sessions.link([1; 32], "admin", T);
        sessions.link([2; 32], "admin", T);
        assert_eq!(
            sessions.look(&[1; 32], T),
            Ok(()),
            "looking uses nothing up"
        );
        assert_eq!(sessions.follow(&[1; 32], T), Ok("admin"));
        assert_eq!(sessions.follow(&[1; 32], T), Err(LinkRefused::Used));
        let late = T + LINK_FOR;
        assert_eq!(sessions.follow(&[2; 32], late), Err(LinkRefused::Expired));
        assert_eq!(sessions.follow(&[3; 32], T), Err(LinkRefused::Unknown));
    }

    #[test]
    fn a_project_that_fills_the_limits_evicts_only_its_own_links_and_sessions() {
        let mut sessions = WebSessions::<(ProjectId, usize)>::by_project(|pass| pass.0);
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
            let (pass, began, seen) = ((tenant, n), later, later);
            sessions
                .sessions
                .insert(digest, WebSession { pass, began, seen });
        }
        sessions.begin([254; 32], (tenant, SESSIONS_MAX), later);
        assert_eq!(sessions.follow(&[255; 32], later), Ok(operator));
        assert_eq!(sessions.request(&[255; 32], later), Some(operator));
        assert_eq!(sessions.look(&[0; 32], later), Err(LinkRefused::Unknown));
        assert_eq!(sessions.request(&[0; 32], later), None);
    }

    #[test]
    fn links_are_bounded_and_the_oldest_makes_room() {
        let mut sessions = WebSessions::default();
        for n in 0..=u16::try_from(LINKS_MAX).unwrap() {
            let mut digest = [0; 32];
            digest[..2].copy_from_slice(&n.to_be_bytes());
            sessions.link(digest, (), T + Duration::from_millis(n.into()));
        }
        assert_eq!(sessions.links.len(), LINKS_MAX);
        assert_eq!(sessions.look(&[0; 32], T), Err(LinkRefused::Unknown));
    }

    #[test]
    fn many_visits_of_one_pass_end_none_of_another() {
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
            "the one idle longest"
        );
        assert_eq!(sessions.request(&[255; 32], now), Some("quiet"));
    }

    #[test]
    fn a_visit_ends_when_idle_when_old_and_when_signed_out() {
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
        assert_eq!(sessions.request(&[2; 32], now), None, "however busy");

        sessions.begin([3; 32], "viewer", T);
        sessions.end(&[3; 32]);
        assert_eq!(sessions.request(&[3; 32], T), None);
    }

    #[test]
    fn whoever_fails_often_waits_and_nobody_else_does() {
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
