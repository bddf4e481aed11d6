//! Access for visitors of private status pages: verifies passwords and signs sessions.
//!
//! Sessions, verified credentials and failed attempts are all tied to the page's salted password hash,
//! so none of them outlives a change of the password.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;
use vigilmon_common::sign_in::password::Password;
use vigilmon_common::sign_in::throttle::Throttle;
use vigilmon_common::status_page::{Digest, PasswordHash, StatusPage, VerifiedReaders};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::metrics::HttpMetrics;
use vigilmon_store::secret::SecretKey;

use crate::api::hasher::{Hasher, Turn};

pub const SESSION_LIFETIME: Duration = Duration::from_hours(30 * 24);
/// The number of wrong passwords that are remembered. Each that is forgotten counts as one more guess.
const REJECTED_MAX: usize = 10_000;

/// Why a password was not accepted.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Denial {
    WrongPassword,
    /// The client has failed too often, and must wait this long.
    Throttled(Duration),
    /// The hashing queue is full.
    Busy,
}

pub struct PagePasswordAccess {
    engine: Handle,
    key: SecretKey,
    /// Not the hasher of the accounts, so that guesses on a status page cannot delay a sign-in.
    hasher: Hasher,
    attempts: Mutex<Throttle>,
    readers: Mutex<VerifiedReaders>,
    /// The digests of a client and a wrong password that it has sent with HTTP Basic authentication.
    rejected: Mutex<HashSet<Digest>>,
}

impl PagePasswordAccess {
    pub(super) fn new(engine: Handle, key: SecretKey, http_connections: Option<usize>) -> Self {
        Self {
            engine,
            key,
            hasher: Hasher::serial(http_connections),
            attempts: Mutex::default(),
            readers: Mutex::default(),
            rejected: Mutex::default(),
        }
    }

    /// Verifies a password from the form, and returns a session.
    pub async fn sign_in(
        &self,
        page: &StatusPage,
        client: IpAddr,
        password: &str,
    ) -> Result<String, Denial> {
        let client = client_key(page, client);
        let turn = self.wait_for_turn(&client).await?;
        self.verify(turn, page, &client, password).await?;
        Ok(sign_session(&self.key, page, self.now() + SESSION_LIFETIME))
    }

    pub fn is_valid_session(&self, page: &StatusPage, session: &str) -> bool {
        session_expiry(&self.key, page, session).is_some_and(|expires_at| self.now() < expires_at)
    }

    /// Verifies HTTP Basic credentials. Readers repeat them automatically, so a password is hashed only
    /// the first time, and a wrong one counts as one guess.
    ///
    /// Credentials that the page did not prompt for are usually those of a reverse proxy. They are
    /// throttled separately, so that the proxy's users do not lock each other out of the form.
    pub async fn check_basic(
        &self,
        page: &StatusPage,
        client: IpAddr,
        user: &str,
        password: &str,
        is_prompted: bool,
    ) -> Result<(), Denial> {
        let client = client_key(page, client);
        let reader = digest(&self.key, "reader", &format!("{client}\0{user}"));
        let entered = digest(&self.key, "password", password);
        let guess = digest(&self.key, "guess", &format!("{client}\0{password}"));
        let known = || {
            if self.rejected.lock().contains(&guess) {
                return Some(Err(Denial::WrongPassword));
            }
            self.readers
                .lock()
                .check(&reader, &entered)
                .then_some(Ok(()))
        };
        if let Some(result) = known() {
            return result;
        }
        let throttle_key = match is_prompted {
            true => client,
            false => format!("{client}\0unprompted"),
        };
        let turn = self.wait_for_turn(&throttle_key).await?;
        // A concurrent request of the same reader may have been verified in the meantime.
        if let Some(result) = known() {
            return result;
        }
        let verified = self.verify(turn, page, &throttle_key, password).await;
        if verified == Err(Denial::WrongPassword) {
            let mut rejected = self.rejected.lock();
            if rejected.len() >= REJECTED_MAX {
                rejected.clear();
            }
            rejected.insert(guess);
        }
        verified?;
        if self.readers.lock().insert(reader, entered) {
            self.metrics().page_password_evicted.inc();
        }
        Ok(())
    }

    /// A throttled client takes no place in the queue.
    async fn wait_for_turn(&self, client: &str) -> Result<Turn, Denial> {
        let wait = self.attempts.lock().wait(client, self.now());
        if let Some(wait) = wait {
            return Err(self.throttled(wait));
        }
        let ticket = self.hasher.ticket().ok_or_else(|| self.busy())?;
        ticket.turn().await.ok_or_else(|| self.busy())
    }

    /// Attempts are counted in turn, so that many concurrent correct ones are not throttled.
    async fn verify(
        &self,
        turn: Turn,
        page: &StatusPage,
        client: &str,
        password: &str,
    ) -> Result<(), Denial> {
        let admitted = self.attempts.lock().admit(client, false, self.now());
        admitted.map_err(|wait| self.throttled(wait))?;
        let verdict = turn.verify(Password::entered(password), Some(hash_of(page).to_owned()));
        if !verdict.await.ok_or_else(|| self.busy())? {
            return Err(Denial::WrongPassword);
        }
        // All visitors behind a reverse proxy are one client. Their typos must not add up forever.
        self.attempts.lock().reset(client);
        Ok(())
    }

    fn throttled(&self, wait: Duration) -> Denial {
        self.metrics().page_password_throttled.inc();
        Denial::Throttled(wait)
    }

    fn busy(&self) -> Denial {
        self.metrics().page_password_busy.inc();
        Denial::Busy
    }

    fn metrics(&self) -> &HttpMetrics {
        &self.engine.metrics().http
    }

    fn now(&self) -> Time {
        self.engine.clock().now()
    }
}

/// `EXPIRY.MAC`. It needs no storage, so it survives restarts and failovers.
fn sign_session(key: &SecretKey, page: &StatusPage, expires_at: Time) -> String {
    let expiry = expires_at.as_millis();
    let claims = format!("{}\0{}\0{expiry}", page.id, hash_of(page));
    let mac = HEXLOWER.encode(&digest(key, "session", &claims));
    format!("{expiry}.{mac}")
}

/// When a session expires, or `None` if it was not signed for this page and its current password.
fn session_expiry(key: &SecretKey, page: &StatusPage, session: &str) -> Option<Time> {
    let expires_at = Time::from_millis(session.split('.').next()?.parse().ok()?);
    let expected = sign_session(key, page, expires_at);
    bool::from(expected.as_bytes().ct_eq(session.as_bytes())).then_some(expires_at)
}

fn digest(key: &SecretKey, purpose: &str, text: &str) -> Digest {
    key.derive(format!("status page {purpose}\0{text}").as_bytes())
}

/// Empty for a public page, which no password matches.
fn hash_of(page: &StatusPage) -> &str {
    page.password.as_ref().map_or("", PasswordHash::expose)
}

/// Identifies a client of a page. An IPv6 client can choose any address in its /64 network.
fn client_key(page: &StatusPage, address: IpAddr) -> String {
    let network = match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        IpAddr::V4(address) => IpAddr::V4(address),
    };
    format!("{}\0{}\0{network}", page.id, hash_of(page))
}

#[cfg(test)]
mod tests {
    use vigilmon_common::id::MonitorId;
    use vigilmon_common::name::Name;
    use vigilmon_common::status_page::{StatusPageDraft, ValidationContext};

    use super::*;

    fn page() -> StatusPage {
        let draft = StatusPageDraft {
            slug: "acme".to_owned(),
            title: "Acme".to_owned(),
            monitors: vec!["api".to_owned()],
            password: Some(PasswordHash::new("hash".to_owned())),
            ..StatusPageDraft::default()
        };
        let known = ValidationContext {
            watched: &|name| Some((MonitorId::from_bytes([1; 16]), Name::parse(name).ok()?)),
            public_url: "",
        };
        draft.check(&known).unwrap()
    }

    #[test]
    fn the_expiry_of_a_session_cannot_be_altered() {
        let (key, page) = (SecretKey::from_bytes(&[7; 32]), page());
        let expires_at = Time::from_millis(1_000);
        let session = sign_session(&key, &page, expires_at);
        assert_eq!(session_expiry(&key, &page, &session), Some(expires_at));
        for altered in [
            format!("9{session}"),
            format!("{session}0"),
            "1000.".to_owned(),
            String::new(),
        ] {
            assert_eq!(session_expiry(&key, &page, &altered), None, "{altered}");
        }
        let other_key = SecretKey::from_bytes(&[8; 32]);
        assert_eq!(session_expiry(&other_key, &page, &session), None);
    }

    #[test]
    fn a_client_is_an_ipv4_address_or_an_ipv6_network() {
        let key = |address: &str| client_key(&page(), address.parse().unwrap());
        assert_ne!(key("192.0.2.1"), key("192.0.2.2"));
        assert_eq!(key("192.0.2.1"), key("::ffff:192.0.2.1"));
        assert_eq!(key("2001:db8::1"), key("2001:db8::ffff:2"));
        assert_ne!(key("2001:db8::1"), key("2001:db8:0:1::1"));
    }
}
