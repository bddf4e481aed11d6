//! Access for jobs that ping heartbeats. The token or ping key in the URL is the credential.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::heartbeat::{HeartbeatDraft, is_uuid};
use vigilmon_common::id::MonitorId;
use vigilmon_common::project::Suspended;
use vigilmon_engine::engine::{Actor, CREATED_BY, Key};
use vigilmon_engine::metrics::{HttpMetrics, PingCounters};
use vigilmon_store::secret::SecretKey;
use vigilmon_store::token;

pub use vigilmon_engine::engine::{
    CommandError, InFlightPing, IntakeStatus, PingRejection, PingRequest, PingTarget, SlugRejection,
};

/// A heartbeat that is created by a ping expects a daily job.
const CREATED_INTERVAL: Duration = Duration::from_secs(24 * 3600);
const CREATED_GRACE: Duration = Duration::from_secs(3600);

access! {
    /// Records pings and creates heartbeats by slug.
    pub struct PingAccess;
}

impl PingAccess {
    delegate! {
        pub fn intake() -> &IntakeStatus;
        pub fn find_ping(token: &str) -> Option<PingTarget>;
        pub fn find_slug(key: &str, slug: &str) -> Result<PingTarget, SlugRejection>;
        pub fn begin_ping(heartbeat: MonitorId) -> InFlightPing;
    }

    delegate! {
        pub async fn ping(ping: InFlightPing, request: PingRequest) -> Result<(), PingRejection>;
    }

    pub fn http_metrics(&self) -> &Arc<HttpMetrics> {
        &self.engine().metrics().http
    }

    pub fn counters(&self) -> &PingCounters {
        &self.engine().metrics().heartbeats.pings
    }

    /// Whether the current token of a heartbeat in the project of `ping_key` is a UUID.
    pub fn has_uuid_token(&self, ping_key: &str, id: MonitorId, key: &SecretKey) -> bool {
        let digest = token::digest(ping_key);
        let engine = self.engine().in_owner_of(&Key::Secret(digest));
        let heartbeat = engine.directory().read().heartbeat_by_id(id).cloned();
        let mut tokens = heartbeat.iter().flat_map(|it| &it.tokens);
        let current = tokens.find(|token| token.until.is_none());
        current.is_some_and(|it| key.unseal_text(&it.sealed).is_ok_and(|text| is_uuid(&text)))
    }

    /// Creates the heartbeat for a slug in the project of `ping_key`. `key` encrypts its ping token.
    pub async fn create_heartbeat(
        &self,
        ping_key: &str,
        slug: &str,
        key: &SecretKey,
    ) -> Result<PingTarget, CommandError> {
        let (label, value) = CREATED_BY;
        let draft = HeartbeatDraft {
            name: Some(slug.to_owned()),
            every: Some(CREATED_INTERVAL),
            grace: Some(CREATED_GRACE),
            labels: Some(BTreeMap::from([(label.to_owned(), value.to_owned())])),
            ..HeartbeatDraft::default()
        };
        let (by, (_, token)) = (Actor::slug_ping(), token::for_pings(key));
        let digest = token::digest(ping_key);
        let engine = self.engine().in_owner_of(&Key::Secret(digest));
        // A key that was rotated meanwhile must not create a heartbeat in `default`.
        if engine.ping_key().is_none_or(|key| key.digest != digest) {
            return Err(CommandError::Rejected {
                message: SlugRejection::UnknownKey.to_string(),
                hint: String::new(),
            });
        }
        if let Err(Suspended { message }) = engine.project().check_active() {
            let hint = Suspended::HINT.to_owned();
            return Err(CommandError::Rejected { message, hint });
        }
        let created = engine.create_heartbeat(by, draft, token).await?;
        Ok(PingTarget {
            id: created.id,
            post_only: created.spec.post_only,
        })
    }
}
