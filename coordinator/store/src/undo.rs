//! Removed objects and previous versions, which `apply` and `undo` restore.
//!
//! A [`Removal`] is in the state store, because a restoration must commit together with its deletion.
//! A [`ChangeRecord`] is in the history store. Both hold objects in their stored encoding, so their
//! secrets are encrypted, and they are decoded only when needed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
pub use vigilmon_common::change_id::ChangeId;
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, Route};
use vigilmon_common::objective::Objective;
use vigilmon_common::references::restore::RemovedReferences;
use vigilmon_common::removal::Cause;
use vigilmon_common::report::{ChannelReport, ReportSettings};
use vigilmon_common::silence::Silence;
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::status_page::subscriber::SubscriberChange;
use vigilmon_common::status_page::{Post, StatusPage};
use vigilmon_common::time::Time;

/// How long removed objects and changes are kept.
pub const RETENTION: Duration = Duration::from_hours(30 * 24);

/// The ID of an object of any type.
pub type ObjectId = [u8; 16];

vigilmon_common::keyword_enum! {
    /// The types of objects whose changes are recorded. The names are those in the steps of a plan.
    #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
    pub enum ObjectKind {
        Monitor = "monitor";
        Heartbeat = "heartbeat";
        Channel = "channel";
        Route = "route";
        StatusPage = "status page";
        Silence = "silence";
        Maintenance = "maintenance";
        Objective = "objective";
    }
}

impl ObjectKind {
    /// An object of this type, as messages refer to it.
    #[must_use]
    pub fn label(self, name: &str) -> String {
        format!("{} {name}", self.as_str())
    }

    #[must_use]
    pub const fn is_watched(self) -> bool {
        matches!(self, Self::Monitor | Self::Heartbeat)
    }
}

/// An object at one time, with the settings that are stored beside it.
#[derive(Clone, Debug)]
pub enum Version {
    Monitor(Arc<CompactMonitor>),
    Heartbeat(Arc<Heartbeat>),
    Channel(Box<ChannelVersion>),
    /// With the ID for each name in its matcher, so that the names can follow later renames.
    Route(Box<Route>, Vec<Option<MonitorId>>),
    StatusPage(Box<StatusPage>, Box<PageDetails>),
    Silence(Box<Silence>),
    Objective(Box<Objective>),
}

#[derive(Clone, Debug)]
pub struct ChannelVersion {
    pub channel: Channel,
    pub report: Option<ChannelReport>,
    pub notify_shifts: bool,
}

impl ChannelVersion {
    #[must_use]
    pub fn report_settings(&self) -> Option<&ReportSettings> {
        self.report.as_ref().map(|it| &it.settings)
    }
}

impl Version {
    #[must_use]
    pub fn kind(&self) -> ObjectKind {
        match self {
            Self::Monitor(_) => ObjectKind::Monitor,
            Self::Heartbeat(_) => ObjectKind::Heartbeat,
            Self::Channel(_) => ObjectKind::Channel,
            Self::Route(..) => ObjectKind::Route,
            Self::StatusPage(..) => ObjectKind::StatusPage,
            Self::Silence(it) if it.maintenance.is_some() => ObjectKind::Maintenance,
            Self::Silence(_) => ObjectKind::Silence,
            Self::Objective(_) => ObjectKind::Objective,
        }
    }

    #[must_use]
    pub fn id(&self) -> ObjectId {
        *match self {
            Self::Monitor(it) => it.id.as_bytes(),
            Self::Heartbeat(it) => it.id.as_bytes(),
            Self::Channel(it) => it.channel.id.as_bytes(),
            Self::Route(it, _) => it.id.as_bytes(),
            Self::StatusPage(it, _) => it.id.as_bytes(),
            Self::Silence(it) => it.id.as_bytes(),
            Self::Objective(it) => it.id.as_bytes(),
        }
    }

    /// The ID and name of a monitor or heartbeat.
    #[must_use]
    pub fn watched(&self) -> Option<(MonitorId, &Name)> {
        match self {
            Self::Monitor(it) => Some((it.id, &it.spec.name)),
            Self::Heartbeat(it) => Some((it.id, &it.spec.name)),
            _ => None,
        }
    }

    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Monitor(it) => it.spec.name.to_string(),
            Self::Heartbeat(it) => it.spec.name.to_string(),
            Self::Channel(it) => it.channel.name.to_string(),
            Self::Route(it, _) => it.name.to_string(),
            Self::StatusPage(it, _) => it.slug.to_string(),
            Self::Silence(it) => it.name(),
            Self::Objective(it) => it.name.to_string(),
        }
    }

    /// Whether saving this channel, route, status page or objective in place of `former` changes no
    /// setting. Other objects are only saved if they differ.
    #[must_use]
    pub fn repeats(&self, former: &Self) -> bool {
        match (former, self) {
            (Self::Channel(former), Self::Channel(it)) => {
                let channel = Channel {
                    version: former.channel.version,
                    disabled: former.channel.disabled.clone(),
                    ..it.channel.clone()
                };
                (&channel, it.report_settings(), it.notify_shifts)
                    == (
                        &former.channel,
                        former.report_settings(),
                        former.notify_shifts,
                    )
            }
            (Self::Route(former, _), Self::Route(it, _)) => {
                **former
                    == Route {
                        version: former.version,
                        ..Route::clone(it)
                    }
            }
            (Self::StatusPage(former, former_details), Self::StatusPage(it, details)) => {
                **former
                    == StatusPage {
                        version: former.version,
                        ..StatusPage::clone(it)
                    }
                    && former_details == details
            }
            (Self::Objective(former), Self::Objective(it)) => it.repeats(former),
            _ => false,
        }
    }
}

/// The record of a removed object.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Removal {
    pub project: ProjectId,
    pub change: ChangeId,
    pub at: Time,
    pub kind: ObjectKind,
    pub id: ObjectId,
    /// Not a [`Name`], because a status page's slug has other rules.
    pub name: String,
    /// An encoded [`Removed`].
    pub(crate) contents: Bytes,
}

impl Removal {
    #[must_use]
    pub fn is_expired(&self, now: Time) -> bool {
        self.at + RETENTION <= now
    }

    /// The approximate bytes that it takes in memory, with its index entries.
    #[must_use]
    pub fn size(&self) -> u64 {
        (2 * size_of::<Self>() + self.name.len() + self.contents.len()) as u64
    }
}

/// The contents of a [`Removal`].
#[derive(Clone, Debug)]
pub struct Removed {
    pub version: Version,
    pub cause: Cause,
    pub state: KeptState,
    pub lost: RemovedReferences,
    pub posts: Vec<Post>,
    /// The changes that create a status page's subscribers again.
    pub subscribers: Vec<SubscriberChange>,
}

impl Removed {
    /// An explicit removal that keeps only the object.
    #[must_use]
    pub fn of(version: Version) -> Self {
        Self {
            version,
            cause: Cause::Explicit,
            state: KeptState::default(),
            lost: RemovedReferences::default(),
            posts: Vec::new(),
            subscribers: Vec::new(),
        }
    }
}

/// A removed object that a plan restores.
#[derive(Clone, Debug)]
pub struct Restoration {
    pub record: Arc<Removal>,
    pub removed: Removed,
}

/// The final decision state of a monitor or heartbeat, encoded. Without it, a restored object would
/// repeat its incident IDs, and a heartbeat would not expect a ping.
#[derive(Clone, Debug, Default)]
pub struct KeptState(pub(crate) Bytes);

/// One commit that changed the configuration.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChangeRecord {
    pub project: ProjectId,
    pub id: ChangeId,
    pub at: Time,
    pub actor: String,
    /// Whether the versions of edited objects were omitted because of their size.
    pub is_too_large: bool,
    pub objects: Vec<ChangedObject>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChangedObject {
    pub kind: ObjectKind,
    pub id: ObjectId,
    pub name: String,
    /// The name before a rename or a restoration, and otherwise empty.
    pub former_name: String,
    pub action: Action,
}

impl ChangedObject {
    /// Versions up to 0.6.0 recorded a restoration like a creation.
    #[must_use]
    pub fn is_restoration(&self) -> bool {
        self.action == Action::Create && !self.former_name.is_empty()
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Action {
    /// Also a restoration.
    Create,
    /// With the versions before and after it, unless the change is too large.
    Edit(Option<Box<[EncodedVersion; 2]>>),
    Remove,
}

/// A [`Version`] in its stored encoding.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EncodedVersion(pub(crate) Bytes);

impl EncodedVersion {
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.0.len() as u64
    }
}

/// Selects changes of a project, newest first.
#[derive(Clone)]
pub struct ChangeQuery {
    pub project: ProjectId,
    pub ids: Range<ChangeId>,
    pub limit: usize,
    pub matches: Arc<dyn Fn(&ChangeRecord) -> bool + Send + Sync>,
}

/// Which changes the history keeps. It deletes those of projects that are not listed.
#[derive(Clone, Debug)]
pub struct ChangeRetention {
    pub oldest: Time,
    /// The most bytes that each project's changes may take.
    pub limits: BTreeMap<ProjectId, u64>,
}

impl ChangeRetention {
    /// Whether a change is kept. Call it for each one, newest first. A project's newest change is kept
    /// whatever its size, and `used` accumulates the sizes.
    pub(crate) fn keeps(
        &self,
        project: ProjectId,
        at: Time,
        size: usize,
        used: &mut BTreeMap<ProjectId, u64>,
    ) -> bool {
        let used = used.entry(project).or_default();
        let is_newest = *used == 0;
        *used += size as u64;
        at >= self.oldest
            && self
                .limits
                .get(&project)
                .is_some_and(|limit| is_newest || *used <= *limit)
    }
}
