//! Storage encoding of removed objects, versions and changes.

use bytes::Bytes;
use prost::Message;
use vigilmon_common::decide::Durable;
use vigilmon_common::heartbeat;
use vigilmon_common::id::{MonitorId, ProjectId, RouteId, SilenceId, StatusPageId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::references::restore::{LostEntry, RemovedReferences};
use vigilmon_common::removal::Cause;
use vigilmon_common::status_page::PageEntry;
use vigilmon_common::status_page::subscriber::SubscriberChange;
use vigilmon_common::time::Time;

use super::{
    Invalid, Seal, Stored, decode, encode, frame, id, monitor, pb, project, raw, required,
    status_page, time, unframe,
};
use crate::StoreError;
use crate::undo::{
    Action, ChangeId, ChangeRecord, ChangedObject, ChannelVersion, EncodedVersion, KeptState,
    ObjectKind, Removal, Removed, Version,
};

/// Marks the removal by an undo in `pruned_by`. No label has this key, so a coordinator that does not know it
/// restores the object only by an undo.
const UNDONE_KEY: &str = "";
/// The value of [`UNDONE_KEY`] for [`Cause::UndoneRestoration`].
const RESTORATION: &str = "restoration";

fn kind_field(kind: ObjectKind) -> i32 {
    i32::from(match kind {
        ObjectKind::Monitor => pb::ObjectKind::Monitor,
        ObjectKind::Heartbeat => pb::ObjectKind::Heartbeat,
        ObjectKind::Channel => pb::ObjectKind::Channel,
        ObjectKind::Route => pb::ObjectKind::Route,
        ObjectKind::StatusPage => pb::ObjectKind::StatusPage,
        ObjectKind::Silence => pb::ObjectKind::Silence,
        ObjectKind::Maintenance => pb::ObjectKind::Maintenance,
        ObjectKind::Objective => pb::ObjectKind::Objective,
    })
}

fn read_kind(field: i32) -> Result<ObjectKind, Invalid> {
    let kind = match pb::ObjectKind::try_from(field) {
        Ok(pb::ObjectKind::Monitor) => Some(ObjectKind::Monitor),
        Ok(pb::ObjectKind::Heartbeat) => Some(ObjectKind::Heartbeat),
        Ok(pb::ObjectKind::Channel) => Some(ObjectKind::Channel),
        Ok(pb::ObjectKind::Route) => Some(ObjectKind::Route),
        Ok(pb::ObjectKind::StatusPage) => Some(ObjectKind::StatusPage),
        Ok(pb::ObjectKind::Silence) => Some(ObjectKind::Silence),
        Ok(pb::ObjectKind::Maintenance) => Some(ObjectKind::Maintenance),
        Ok(pb::ObjectKind::Objective) => Some(ObjectKind::Objective),
        Ok(pb::ObjectKind::Unspecified) | Err(_) => None,
    };
    required(kind, "type that this version supports")
}

fn unreadable(record: &'static str) -> impl Fn(Invalid) -> StoreError {
    move |cause| super::state::unreadable(record, &cause)
}

fn optional<T: Stored>(bytes: &[u8]) -> Result<Option<T>, Invalid> {
    (!bytes.is_empty()).then(|| decode(bytes)).transpose()
}

fn version_message(version: &Version, seal: &dyn Seal) -> pb::Version {
    let mut m = pb::Version {
        kind: kind_field(version.kind()),
        ..pb::Version::default()
    };
    let record = match version {
        Version::Monitor(it) => monitor::encode(&it.expand(), seal),
        Version::Heartbeat(it) => encode(&**it),
        Version::Channel(it) => {
            m.details = it.report.as_ref().map(encode).unwrap_or_default().into();
            m.notify_shifts = it.notify_shifts;
            encode(&it.channel)
        }
        Version::Route(route, matched) => {
            let field =
                |id: &Option<MonitorId>| id.map(|it| raw(it.as_bytes())).unwrap_or_default();
            m.matched = matched.iter().map(field).collect();
            encode(&**route)
        }
        Version::StatusPage(page, details) => {
            m.details = encode(&(page.id, (**details).clone())).into();
            encode(&**page)
        }
        Version::Silence(it) => encode(&**it),
        Version::Objective(it) => encode(&**it),
    };
    pb::Version {
        record: record.into(),
        ..m
    }
}

fn read_version(m: &pb::Version, seal: &dyn Seal) -> Result<Version, Invalid> {
    Ok(match read_kind(m.kind)? {
        ObjectKind::Monitor => {
            Version::Monitor(CompactMonitor::shared(&monitor::decode(&m.record, seal)?))
        }
        ObjectKind::Heartbeat => {
            Version::Heartbeat(decode::<heartbeat::Heartbeat>(&m.record)?.into())
        }
        ObjectKind::Channel => Version::Channel(Box::new(ChannelVersion {
            channel: decode(&m.record)?,
            report: optional(&m.details)?,
            notify_shifts: m.notify_shifts,
        })),
        ObjectKind::Route => {
            let matched = m
                .matched
                .iter()
                .map(|it| id(it, MonitorId::from_bytes).ok());
            Version::Route(Box::new(decode(&m.record)?), matched.collect())
        }
        ObjectKind::StatusPage => {
            let (_, details): (StatusPageId, _) = decode(&m.details)?;
            Version::StatusPage(Box::new(decode(&m.record)?), Box::new(details))
        }
        ObjectKind::Objective => Version::Objective(Box::new(decode(&m.record)?)),
        ObjectKind::Silence | ObjectKind::Maintenance => {
            Version::Silence(Box::new(decode(&m.record)?))
        }
    })
}

impl EncodedVersion {
    #[must_use]
    pub fn new(version: &Version, seal: &dyn Seal) -> Self {
        Self(version_message(version, seal).encode_to_vec().into())
    }

    /// # Errors
    /// It is damaged, or was encrypted with another key.
    pub fn decode(&self, seal: &dyn Seal) -> Result<Version, StoreError> {
        let m = pb::Version::decode(self.0.clone()).map_err(Invalid::new);
        m.and_then(|m| read_version(&m, seal))
            .map_err(unreadable("previous version"))
    }
}

impl KeptState {
    #[must_use]
    pub fn of_monitor(durable: &Durable) -> Self {
        Self(frame(&monitor::durable_message(durable)).into())
    }

    #[must_use]
    pub fn of_heartbeat(durable: &heartbeat::Durable) -> Self {
        Self(frame(&super::heartbeat::durable_message(durable)).into())
    }

    /// The state of a restored monitor, or the default if none was kept.
    #[must_use]
    pub fn monitor(&self, id: MonitorId) -> Durable {
        let read = monitor::durable(id.as_bytes(), &self.0);
        read.map(|(_, durable, _)| durable).unwrap_or_default()
    }

    /// The state of a restored heartbeat, whose pings were deleted. `last_ping` is the store's newest
    /// sequence number, so that a restart replays none of them.
    #[must_use]
    pub fn heartbeat(&self, id: MonitorId, last_ping: u64, now: Time) -> heartbeat::Durable {
        let read = super::heartbeat::durable(id.as_bytes(), &self.0);
        heartbeat::Durable {
            seq: last_ping,
            since: Some(now),
            bodies: Vec::new(),
            abandoned_starts: Vec::new(),
            ..read.map(|(_, durable, _)| durable).unwrap_or_default()
        }
    }
}

fn reference(referrer: &[u8; 16], position: usize) -> pb::LostReference {
    pb::LostReference {
        referrer: raw(referrer),
        position: position as u64,
    }
}

fn read_reference<I>(
    m: &pb::LostReference,
    make: fn([u8; 16]) -> I,
) -> Result<(I, usize), Invalid> {
    Ok((
        id(&m.referrer, make)?,
        usize::try_from(m.position).map_err(Invalid::new)?,
    ))
}

fn read_references<I>(
    all: &[pb::LostReference],
    make: fn([u8; 16]) -> I,
) -> Result<Vec<(I, usize)>, Invalid> {
    all.iter().map(|it| read_reference(it, make)).collect()
}

fn removed_message(removed: &Removed, seal: &dyn Seal) -> pb::Removed {
    let (lost, page) = (
        &removed.lost,
        StatusPageId::from_bytes(removed.version.id()),
    );
    let entry = |it: &LostEntry| pb::LostEntry {
        page: Some(reference(it.page.as_bytes(), it.position)),
        had_password: it.had_password,
        watched: raw(it.entry.watched.as_bytes()),
        group: it.entry.group.clone(),
        name: it.entry.name.clone(),
    };
    let post = |it| frame(&status_page::post_message(page, it)).into();
    let mut m = pb::Removed {
        version: Some(version_message(&removed.version, seal)),
        pruned_by: match &removed.cause {
            Cause::Explicit => Default::default(),
            Cause::Pruned(labels) => labels.clone().into_iter().collect(),
            Cause::UndoneCreation => [(UNDONE_KEY.to_owned(), String::new())].into(),
            Cause::UndoneRestoration => [(UNDONE_KEY.to_owned(), RESTORATION.to_owned())].into(),
        },
        state: removed.state.0.clone(),
        routes: lost
            .routes
            .iter()
            .map(|(id, at)| reference(id.as_bytes(), *at))
            .collect(),
        silences: lost
            .silences
            .iter()
            .map(|(id, at)| reference(id.as_bytes(), *at))
            .collect(),
        dependents: lost
            .dependents
            .iter()
            .map(|(id, at)| reference(id.as_bytes(), *at))
            .collect(),
        entries: lost.entries.iter().map(entry).collect(),
        posts: removed.posts.iter().map(post).collect(),
        subscribers: Vec::new(),
        ledger: Bytes::new(),
    };
    for change in removed.subscribers.iter().cloned() {
        match change {
            SubscriberChange::Put(it) => m.subscribers.push(encode(&(page, it)).into()),
            SubscriberChange::PutLedger(it) => m.ledger = encode(&(page, it)).into(),
            SubscriberChange::Remove(_) | SubscriberChange::RemoveLedger => {}
        }
    }
    m
}

fn read_removed(m: pb::Removed, seal: &dyn Seal) -> Result<Removed, Invalid> {
    let entry = |m: pb::LostEntry| {
        let (page, position) =
            read_reference(&required(m.page, "page")?, StatusPageId::from_bytes)?;
        Ok(LostEntry {
            page,
            position,
            had_password: m.had_password,
            entry: PageEntry {
                watched: id(&m.watched, MonitorId::from_bytes)?,
                group: m.group,
                name: m.name,
            },
        })
    };
    let subscriber =
        |it: &Bytes| decode(it).map(|(_, it): (StatusPageId, _)| SubscriberChange::Put(it));
    let ledger =
        optional(&m.ledger)?.map(|(_, it): (StatusPageId, _)| SubscriberChange::PutLedger(it));
    let post = |it: &Bytes| status_page::post(it).map(|(_, post)| post);
    Ok(Removed {
        version: read_version(&required(m.version, "object")?, seal)?,
        cause: match m.pruned_by.get(UNDONE_KEY).map(String::as_str) {
            Some(RESTORATION) => Cause::UndoneRestoration,
            Some(_) => Cause::UndoneCreation,
            None => Cause::pruned_by(m.pruned_by.into_iter().collect()),
        },
        state: KeptState(m.state),
        lost: RemovedReferences {
            routes: read_references(&m.routes, RouteId::from_bytes)?,
            silences: read_references(&m.silences, SilenceId::from_bytes)?,
            dependents: read_references(&m.dependents, MonitorId::from_bytes)?,
            entries: m
                .entries
                .into_iter()
                .map(entry)
                .collect::<Result<_, Invalid>>()?,
        },
        posts: m.posts.iter().map(post).collect::<Result<_, _>>()?,
        subscribers: m
            .subscribers
            .iter()
            .map(subscriber)
            .chain(ledger.map(Ok))
            .collect::<Result<_, _>>()?,
    })
}

impl Removal {
    /// The record of an object that a change removes.
    #[must_use]
    pub fn new(change: &ChangeRecord, removed: &Removed, seal: &dyn Seal) -> Self {
        Self {
            project: change.project,
            change: change.id,
            at: change.at,
            kind: removed.version.kind(),
            id: removed.version.id(),
            name: removed.version.name(),
            contents: removed_message(removed, seal).encode_to_vec().into(),
        }
    }

    /// This record with other contents.
    #[must_use]
    pub fn with_contents(&self, removed: &Removed, seal: &dyn Seal) -> Self {
        Self {
            contents: removed_message(removed, seal).encode_to_vec().into(),
            ..self.clone()
        }
    }

    /// # Errors
    /// The contents are damaged, or were encrypted with another key.
    pub fn decode(&self, seal: &dyn Seal) -> Result<Removed, StoreError> {
        let m = pb::Removed::decode(self.contents.clone()).map_err(Invalid::new);
        m.and_then(|m| read_removed(m, seal))
            .map_err(unreadable(Self::NAME))
    }
}

impl Stored for Removal {
    type Message = pb::Removal;
    const NAME: &'static str = "removed object";

    fn to_message(&self) -> pb::Removal {
        pb::Removal {
            project: project::field(self.project),
            change: self.change.0,
            at_ms: self.at.as_millis(),
            kind: kind_field(self.kind),
            id: raw(&self.id),
            name: self.name.clone(),
            contents: self.contents.clone(),
        }
    }

    fn from_message(m: pb::Removal) -> Result<Self, Invalid> {
        Ok(Self {
            project: project::read(&m.project)?,
            change: ChangeId(m.change),
            at: time(m.at_ms),
            kind: read_kind(m.kind)?,
            id: id(&m.id, std::convert::identity)?,
            name: m.name,
            contents: m.contents,
        })
    }
}

impl ChangeRecord {
    /// The bytes that it takes in the store, without its key.
    #[must_use]
    pub fn stored_size(&self) -> usize {
        self.to_message().encoded_len()
    }
}

impl Stored for ChangeRecord {
    type Message = pb::ChangeRecord;
    const NAME: &'static str = "change";

    fn to_message(&self) -> pb::ChangeRecord {
        let object = |it: &ChangedObject| {
            let (action, versions) = match &it.action {
                Action::Create => (pb::changed_object::Action::Create, None),
                Action::Edit(versions) => (pb::changed_object::Action::Edit, versions.as_deref()),
                Action::Remove => (pb::changed_object::Action::Remove, None),
            };
            let [before, after] = versions
                .map(|it| it.clone().map(|it| it.0))
                .unwrap_or_default();
            pb::ChangedObject {
                kind: kind_field(it.kind),
                id: raw(&it.id),
                name: it.name.clone(),
                former_name: it.former_name.clone(),
                action: action.into(),
                before,
                after,
            }
        };
        pb::ChangeRecord {
            project: project::field(self.project),
            id: self.id.0,
            at_ms: self.at.as_millis(),
            actor: self.actor.clone(),
            too_large: self.is_too_large,
            objects: self.objects.iter().map(object).collect(),
        }
    }

    fn from_message(m: pb::ChangeRecord) -> Result<Self, Invalid> {
        let object = |m: pb::ChangedObject| {
            let action = match m.action.try_into().map_err(Invalid::new)? {
                pb::changed_object::Action::Create => Action::Create,
                pb::changed_object::Action::Edit if m.before.is_empty() => Action::Edit(None),
                pb::changed_object::Action::Edit => {
                    Action::Edit(Some(Box::new([m.before, m.after].map(EncodedVersion))))
                }
                pb::changed_object::Action::Remove => Action::Remove,
            };
            Ok(ChangedObject {
                kind: read_kind(m.kind)?,
                id: id(&m.id, std::convert::identity)?,
                name: m.name,
                former_name: m.former_name,
                action,
            })
        };
        Ok(Self {
            project: project::read(&m.project)?,
            id: ChangeId(m.id),
            at: time(m.at_ms),
            actor: m.actor,
            is_too_large: m.too_large,
            objects: m
                .objects
                .into_iter()
                .map(object)
                .collect::<Result<_, Invalid>>()?,
        })
    }
}

/// The project and time of an encoded change.
pub(crate) fn change_header(value: &[u8]) -> Result<(ProjectId, Time), Invalid> {
    let m: pb::ChangeHeader = unframe(value)?;
    Ok((project::read(&m.project)?, time(m.at_ms)))
}
