//! The form in which the coordinator keeps a monitor in memory.
//!
//! Most monitors differ only in their name and target. A [`CompactMonitor`] stores those, and shares
//! its settings, labels and HTTP options with all monitors that have equal ones. It has the field names
//! of [`Monitor`], so that code which scans all monitors reads it directly. Other code calls `expand`.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::num::NonZeroU8;
use std::ops::Deref;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use url::Url;

use super::{CheckHash, CheckHasher, Kind, Monitor, MonitorSpec, Severity, missing_capability};
use crate::annotations::Annotations;
use crate::id::{ChannelId, MonitorId, ProjectId};
use crate::interner::Interner;
use crate::name::{Name, Region};
use crate::quorum::Policy;
use crate::redact;
use crate::time::Time;

#[cfg(test)]
mod tests;

static SETTINGS: Interner<SharedSettings> = Interner::empty();
static LABELS: Interner<BTreeMap<String, String>> = Interner::empty();
static HTTP_TEMPLATES: Interner<Template> = Interner::empty();
static PLACEHOLDER_URL: LazyLock<Url> =
    LazyLock::new(|| Url::parse("about:blank").expect("the literal is a URL"));

/// A [`Monitor`] that shares what it has in common with others.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CompactMonitor {
    pub id: MonitorId,
    pub spec: CompactSpec,
    pub paused: bool,
    pub created_at: Time,
    pub updated_at: Time,
    pub version: u64,
    pub project: ProjectId,
}

/// A [`MonitorSpec`]. The remaining fields are in the [`SharedSettings`] that it dereferences to.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CompactSpec {
    pub name: Name,
    pub kind: CompactKind,
    pub labels: Arc<BTreeMap<String, String>>,
    pub annotations: Annotations,
    settings: Arc<SharedSettings>,
    check_hash: CheckHash,
}

/// The fields of a [`MonitorSpec`] that are usually equal for many monitors.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct SharedSettings {
    pub invert: bool,
    pub interval: Duration,
    pub timeout: Duration,
    pub regions: Vec<Region>,
    pub quorum: Policy,
    pub failures: NonZeroU8,
    pub successes: NonZeroU8,
    pub regional_after: Duration,
    pub down_after: Duration,
    pub severity: Severity,
    pub notify: Vec<ChannelId>,
    pub depends_on: Vec<MonitorId>,
    /// The result of [`MonitorSpec::has_degraded_warnings`].
    pub has_degraded_warnings: bool,
    /// The result of [`MonitorSpec::has_expiry_warnings`].
    pub has_expiry_warnings: bool,
}

/// A [`Kind`]. Only HTTP checks share their options, because they are the most common and the largest.
#[derive(Clone, Eq, PartialEq)]
pub struct CompactKind {
    template: Arc<Template>,
    /// The URL of an HTTP check, whose template has a placeholder.
    url: Option<Url>,
}

#[derive(Clone, Eq, PartialEq)]
struct Template(Kind);

impl From<&Monitor> for CompactMonitor {
    fn from(monitor: &Monitor) -> Self {
        let spec = &monitor.spec;
        let settings = SharedSettings {
            invert: spec.invert,
            interval: spec.interval,
            timeout: spec.timeout,
            regions: spec.regions.clone(),
            quorum: spec.quorum,
            failures: spec.failures,
            successes: spec.successes,
            regional_after: spec.regional_after,
            down_after: spec.down_after,
            severity: spec.severity,
            notify: spec.notify.clone(),
            depends_on: spec.depends_on.clone(),
            has_degraded_warnings: spec.has_degraded_warnings(),
            has_expiry_warnings: spec.has_expiry_warnings(),
        };
        Self {
            id: monitor.id,
            spec: CompactSpec {
                name: spec.name.clone(),
                kind: CompactKind::from(&spec.kind),
                labels: LABELS.intern(Cow::Borrowed(&spec.labels)),
                annotations: spec.annotations.clone(),
                settings: SETTINGS.intern(Cow::Owned(settings)),
                check_hash: spec.check_hash(),
            },
            paused: monitor.paused,
            created_at: monitor.created_at,
            updated_at: monitor.updated_at,
            version: monitor.version,
            project: monitor.project,
        }
    }
}

impl CompactMonitor {
    /// The compact form of a monitor, ready to be shared.
    #[must_use]
    pub fn shared(monitor: &Monitor) -> Arc<Self> {
        Arc::new(Self::from(monitor))
    }

    /// Builds the full monitor. This costs as much as cloning one.
    #[must_use]
    pub fn expand(&self) -> Monitor {
        Monitor {
            id: self.id,
            spec: self.spec.expand(),
            paused: self.paused,
            created_at: self.created_at,
            updated_at: self.updated_at,
            version: self.version,
            project: self.project,
        }
    }
}

impl CompactSpec {
    /// Builds the full specification.
    #[must_use]
    pub fn expand(&self) -> MonitorSpec {
        MonitorSpec {
            name: self.name.clone(),
            kind: self.kind.expand(),
            invert: self.invert,
            interval: self.interval,
            timeout: self.timeout,
            regions: self.regions.clone(),
            quorum: self.quorum,
            failures: self.failures,
            successes: self.successes,
            regional_after: self.regional_after,
            down_after: self.down_after,
            severity: self.severity,
            labels: BTreeMap::clone(&self.labels),
            notify: self.notify.clone(),
            depends_on: self.depends_on.clone(),
            annotations: self.annotations.clone(),
        }
    }

    /// The check hash.
    #[must_use]
    pub const fn check_hash(&self) -> CheckHash {
        self.check_hash
    }

    /// The first capability that an agent needs for this monitor and that is not in `capabilities`.
    #[must_use]
    pub fn missing_capability(
        &self,
        public_only: bool,
        capabilities: &[String],
    ) -> Option<&'static str> {
        // No capability depends on the URL.
        let kind = &self.kind.template.0;
        missing_capability(kind, self.invert, public_only, capabilities)
    }
}

impl Deref for CompactSpec {
    type Target = SharedSettings;

    fn deref(&self) -> &SharedSettings {
        &self.settings
    }
}

impl From<&Kind> for CompactKind {
    fn from(kind: &Kind) -> Self {
        let mut template = Template(kind.clone());
        let Kind::Http(http) = &mut template.0 else {
            return Self {
                template: Arc::new(template),
                url: None,
            };
        };
        let url = std::mem::replace(&mut http.url, Url::clone(&PLACEHOLDER_URL));
        Self {
            template: HTTP_TEMPLATES.intern(Cow::Owned(template)),
            url: Some(url),
        }
    }
}

impl CompactKind {
    /// Builds the full check.
    #[must_use]
    pub fn expand(&self) -> Kind {
        let mut kind = self.template.0.clone();
        if let (Kind::Http(http), Some(url)) = (&mut kind, &self.url) {
            http.url = url.clone();
        }
        kind
    }

    /// The name of the check type.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        self.template.0.as_str()
    }

    #[must_use]
    pub fn is_domain(&self) -> bool {
        self.template.0.domain().is_some()
    }

    /// The target host.
    #[must_use]
    pub fn host(&self) -> &str {
        match &self.url {
            Some(url) => url.host_str().unwrap_or_default(),
            None => self.template.0.host(),
        }
    }

    /// The target with secrets redacted.
    #[must_use]
    pub fn target(&self) -> String {
        match &self.url {
            Some(url) => redact::url(url),
            None => self.template.0.target(),
        }
    }
}

/// The output of [`Kind`], which omits secrets.
impl fmt::Debug for CompactKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.expand(), f)
    }
}

impl Hash for Template {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut request = CheckHasher::begin(b"");
        self.0.update_hash(&mut request);
        let expiry_warnings = self.0.expiry_warnings();
        (request.bytes, self.0.degraded_latency(), expiry_warnings).hash(state);
    }
}
