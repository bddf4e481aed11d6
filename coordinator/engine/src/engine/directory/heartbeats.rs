//! Indexes heartbeats by ID, name, ping token digest and slug.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use vigilmon_common::heartbeat::{
    Heartbeat, HeartbeatDraft, HeartbeatSpec, PingToken, slug, slug_taken,
};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_common::name::{Name, composed};
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::time::Time;
use vigilmon_store::PingKeyRecord;

use super::{Directory, Key, LabelCache, by_reference};
use crate::engine::command::Object;

/// The label key and value of heartbeats that a slug ping created.
pub const CREATED_BY: (&str, &str) = ("created-by", "slug-ping");

/// The heartbeat that a ping addresses.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PingTarget {
    pub id: MonitorId,
    /// Whether only POST requests count as pings.
    pub post_only: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SlugRejection {
    /// The ping key is not the project's.
    #[error("not found")]
    UnknownKey,
    /// No heartbeat has this slug.
    #[error("unknown heartbeat slug")]
    Unknown,
    /// Several heartbeats have this slug. Possible only if they predate the uniqueness check.
    #[error(
        "several heartbeats have this slug; rename all but one, or use their individual ping URLs"
    )]
    Ambiguous,
}

#[derive(Debug, Default)]
pub(super) struct Heartbeats {
    all: HashMap<MonitorId, Arc<Heartbeat>>,
    names: BTreeMap<Name, MonitorId>,
    tokens: HashMap<[u8; 32], MonitorId>,
    slugs: HashMap<String, Vec<MonitorId>>,
    created: usize,
    key: Option<PingKeyRecord>,
}

impl Heartbeats {
    fn put(&mut self, heartbeat: Arc<Heartbeat>) {
        self.remove(heartbeat.id);
        let id = heartbeat.id;
        self.names.insert(heartbeat.spec.name.clone(), id);
        for token in &heartbeat.tokens {
            self.tokens.insert(token.digest, id);
        }
        let slug = slug(heartbeat.spec.name.as_str());
        self.slugs.entry(slug).or_default().push(id);
        self.created += usize::from(is_created_by_slug(&heartbeat));
        self.all.insert(id, heartbeat);
    }

    fn remove(&mut self, id: MonitorId) {
        let Some(former) = self.all.remove(&id) else {
            return;
        };
        self.names.remove(&former.spec.name);
        for token in &former.tokens {
            // A plan may already have moved the token to another heartbeat.
            if self.tokens.get(&token.digest) == Some(&id) {
                self.tokens.remove(&token.digest);
            }
        }
        let slug = slug(former.spec.name.as_str());
        if let Some(ids) = self.slugs.get_mut(&slug) {
            ids.retain(|one| *one != id);
            if ids.is_empty() {
                self.slugs.remove(&slug);
            }
        }
        self.created -= usize::from(is_created_by_slug(&former));
    }
}

fn is_created_by_slug(heartbeat: &Heartbeat) -> bool {
    let (key, value) = CREATED_BY;
    heartbeat.spec.labels.get(key).is_some_and(|v| v == value)
}

impl Directory {
    /// A heartbeat by id or name.
    #[must_use]
    pub fn heartbeat(&self, reference: &str) -> Option<&Arc<Heartbeat>> {
        by_reference(
            reference,
            |id| self.heartbeat_by_id(id),
            |name| self.heartbeat_named(name),
        )
    }

    #[must_use]
    pub fn heartbeat_by_id(&self, id: MonitorId) -> Option<&Arc<Heartbeat>> {
        self.heartbeats.all.get(&id)
    }

    #[must_use]
    pub fn heartbeat_named(&self, name: &Name) -> Option<&Arc<Heartbeat>> {
        let id = self.heartbeats.names.get(name)?;
        self.heartbeats.all.get(id)
    }

    /// All heartbeats, sorted by name.
    pub fn heartbeats(&self) -> impl Iterator<Item = &Arc<Heartbeat>> {
        let heartbeats = &self.heartbeats;
        let names = heartbeats.names.values();
        names.filter_map(|id| heartbeats.all.get(id))
    }

    /// The heartbeats whose names sort after `name`, by name.
    pub fn heartbeats_after(&self, name: &str) -> impl Iterator<Item = &Arc<Heartbeat>> + use<'_> {
        let range = (Bound::Excluded(name), Bound::Unbounded);
        let names = self.heartbeats.names.range::<str, _>(range);
        names.filter_map(|(_, id)| self.heartbeats.all.get(id))
    }

    pub fn heartbeat_count(&self) -> usize {
        self.heartbeats.all.len()
    }

    #[must_use]
    pub const fn created_by_slug(&self) -> usize {
        self.heartbeats.created
    }

    /// The type of the object, other than `own`, that has this name. Monitors and heartbeats share
    /// one namespace.
    #[must_use]
    pub fn taken(&self, name: &Name, own: Option<MonitorId>) -> Option<Object> {
        let others = |id: MonitorId| Some(id) != own;
        if self.monitor_named(name).is_some_and(|m| others(m.id)) {
            return Some(Object::Monitor);
        }
        let heartbeat = self.heartbeat_named(name);
        heartbeat
            .is_some_and(|h| others(h.id))
            .then_some(Object::Heartbeat)
    }

    /// A heartbeat other than `own` that has this slug.
    #[must_use]
    pub fn with_slug(&self, slug: &str, own: Option<MonitorId>) -> Option<&Arc<Heartbeat>> {
        let mut ids = self.heartbeats.slugs.get(slug)?.iter();
        let id = ids.find(|id| Some(**id) != own)?;
        self.heartbeats.all.get(id)
    }

    /// The heartbeat that has the ping token with this digest, even if the token has expired.
    pub(crate) fn ping_token_holder(&self, digest: &[u8; 32]) -> Option<MonitorId> {
        self.heartbeats.tokens.get(digest).copied()
    }

    /// The target of the valid ping token with this digest.
    #[must_use]
    pub fn ping_target(&self, digest: &[u8; 32], now: Time) -> Option<PingTarget> {
        let id = self.heartbeats.tokens.get(digest)?;
        let heartbeat = self.heartbeats.all.get(id)?;
        let mut tokens = heartbeat.tokens.iter();
        let is_valid = tokens.any(|token| token.digest == *digest && token.is_valid(now));
        is_valid.then(|| target(heartbeat))
    }

    /// Resolves a slug, given the digest of the caller's ping key.
    ///
    /// # Errors
    /// The key is wrong, or the slug does not match exactly one heartbeat.
    pub fn slug_target(&self, digest: &[u8; 32], slug: &str) -> Result<PingTarget, SlugRejection> {
        let key = self.heartbeats.key.as_ref();
        if key.is_none_or(|key| key.digest != *digest) {
            return Err(SlugRejection::UnknownKey);
        }
        let ids = self.heartbeats.slugs.get(&*composed(slug));
        match ids.map(Vec::as_slice) {
            None | Some([]) => Err(SlugRejection::Unknown),
            Some([id]) => {
                let found = self.heartbeats.all.get(id);
                found.map(|h| target(h)).ok_or(SlugRejection::Unknown)
            }
            Some(_) => Err(SlugRejection::Ambiguous),
        }
    }

    /// The project's key for slug ping URLs.
    #[must_use]
    pub const fn ping_key(&self) -> Option<&PingKeyRecord> {
        self.heartbeats.key.as_ref()
    }

    /// Validates a draft against the existing channels, dependencies and slugs.
    pub fn check_heartbeat(
        &self,
        draft: &HeartbeatDraft,
        former: Option<&Heartbeat>,
    ) -> Result<HeartbeatSpec, Problems> {
        let channels = self.channel_names();
        let checked = draft.check_over(
            former.map(|it| &it.spec),
            &ValidationContext {
                channels: Some(&channels),
                dependencies: Some(self.dependency_scope(former.map(|former| former.id))),
                ..ValidationContext::default()
            },
        );
        let Some(taken) = self.slug_problem(draft, former) else {
            return checked;
        };
        let mut problems = checked.err().unwrap_or_default();
        problems.extend(taken.into());
        Err(problems)
    }

    /// A slug must be unique, but existing duplicates may keep theirs. A duplicate name is reported
    /// as a conflict instead.
    fn slug_problem(&self, draft: &HeartbeatDraft, former: Option<&Heartbeat>) -> Option<Problem> {
        let name = Name::parse(draft.name.as_deref()?).ok()?;
        let new_slug = slug(name.as_str());
        if former.is_some_and(|former| slug(former.spec.name.as_str()) == new_slug) {
            return None;
        }
        let other = self.with_slug(&new_slug, former.map(|former| former.id))?;
        let other = &other.spec.name;
        (*other != name).then(|| slug_taken(name.as_str(), other.as_str()))
    }

    pub fn put_heartbeat(&mut self, heartbeat: Arc<Heartbeat>) {
        // A token that stays must be found at all times, so new keys are added first.
        for token in &heartbeat.tokens {
            self.entries.add(Key::PingToken(token.digest));
        }
        self.remove_ping_tokens(heartbeat.id, &heartbeat.tokens);
        self.set_parents(heartbeat.id, &heartbeat.spec.depends_on);
        self.labeled = LabelCache::default();
        self.heartbeats.put(heartbeat);
    }

    pub(crate) fn remove_heartbeat(&mut self, id: MonitorId) {
        self.remove_ping_tokens(id, &[]);
        self.remove_dependencies(id);
        self.labeled = LabelCache::default();
        self.heartbeats.remove(id);
    }

    fn remove_ping_tokens(&self, id: MonitorId, except: &[PingToken]) {
        let tokens = self
            .heartbeat_by_id(id)
            .into_iter()
            .flat_map(|it| &it.tokens);
        for token in tokens.filter(|token| except.iter().all(|it| it.digest != token.digest)) {
            if self.ping_token_holder(&token.digest) == Some(id) {
                self.entries.remove(&Key::PingToken(token.digest));
            }
        }
    }

    pub(crate) fn put_ping_key(&mut self, key: PingKeyRecord) {
        if let Some(former) = &self.heartbeats.key {
            self.entries.remove(&Key::Secret(former.digest));
        }
        self.entries.add(Key::Secret(key.digest));
        self.heartbeats.key = Some(key);
    }
}

fn target(heartbeat: &Heartbeat) -> PingTarget {
    PingTarget {
        id: heartbeat.id,
        post_only: heartbeat.spec.post_only,
    }
}
