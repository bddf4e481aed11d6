//! The form in which an agent keeps an [`Assignment`].
//!
//! An HTTP specification takes several hundred bytes, and most monitors differ from many others only
//! in their URL. They share the other settings, and the full specification is built for each check.

use std::sync::Arc;
use std::time::Duration;

use super::assignment::{Assignment, CheckSpec};
use crate::id::MonitorId;
use crate::identity::Place;
use crate::monitor::{CheckHash, CompactKind, Kind};

/// An assignment that the session, the scheduler and local storage share. Cheap to clone.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CompactAssignment(Arc<Fields>);

#[derive(Debug, Eq, PartialEq)]
struct Fields {
    monitor: MonitorId,
    check_hash: CheckHash,
    spec_hash: u64,
    interval: Duration,
    place: Place,
    project: u32,
    check: Check,
}

#[derive(Debug, Eq, PartialEq)]
enum Check {
    Compact {
        kind: CompactKind,
        timeout: Duration,
        public_only: bool,
        invert: bool,
    },
    /// Other check types share nothing, and an OAuth2 token is cached in the specification itself.
    Full(Arc<CheckSpec>),
}

impl CompactAssignment {
    #[must_use]
    pub fn monitor(&self) -> MonitorId {
        self.0.monitor
    }

    pub(crate) fn check_hash(&self) -> CheckHash {
        self.0.check_hash
    }

    pub(crate) fn spec_hash(&self) -> u64 {
        self.0.spec_hash
    }

    pub(crate) fn interval(&self) -> Duration {
        self.0.interval
    }

    pub(super) fn place(&self) -> Place {
        self.0.place
    }

    pub(super) fn project(&self) -> u32 {
        self.0.project
    }

    /// The full specification of the check.
    #[must_use]
    pub fn check(&self) -> Arc<CheckSpec> {
        match &self.0.check {
            Check::Compact {
                kind,
                timeout,
                public_only,
                invert,
            } => Arc::new(CheckSpec {
                kind: kind.expand(),
                timeout: *timeout,
                public_only: *public_only,
                invert: *invert,
            }),
            Check::Full(check) => Arc::clone(check),
        }
    }
}

impl From<Assignment> for CompactAssignment {
    fn from(assignment: Assignment) -> Self {
        let spec = &assignment.check;
        let check = if matches!(&spec.kind, Kind::Http(http) if http.extras().oauth.is_none()) {
            Check::Compact {
                kind: CompactKind::from(&spec.kind),
                timeout: spec.timeout,
                public_only: spec.public_only,
                invert: spec.invert,
            }
        } else {
            Check::Full(Arc::clone(spec))
        };
        Self(Arc::new(Fields {
            monitor: assignment.monitor,
            check_hash: assignment.check_hash,
            spec_hash: assignment.spec_hash,
            interval: assignment.interval,
            place: assignment.place,
            project: assignment.project,
            check,
        }))
    }
}

impl From<CompactAssignment> for Assignment {
    fn from(compact: CompactAssignment) -> Self {
        Self {
            monitor: compact.monitor(),
            check_hash: compact.check_hash(),
            spec_hash: compact.spec_hash(),
            interval: compact.interval(),
            place: compact.place(),
            project: compact.project(),
            check: compact.check(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::HttpSpec;
    use crate::monitor::http::Basic;
    use crate::monitor::oauth::{ClientAuth, OAuth, TokenCache};

    #[test]
    fn the_checks_of_a_monitor_use_the_same_token_cache() {
        let mut http = HttpSpec::to("https://example.org/".parse().unwrap());
        http.extras_mut().oauth = Some(Box::new(OAuth {
            token_url: "https://example.org/token".parse().unwrap(),
            client: Basic {
                user: "id".to_owned(),
                password: "secret".into(),
            },
            scope: String::new(),
            audience: String::new(),
            auth: ClientAuth::Basic,
            cache: TokenCache::default(),
        }));
        let compact = CompactAssignment::from(Assignment {
            monitor: MonitorId::from_bytes([1; 16]),
            check_hash: CheckHash(2),
            spec_hash: 3,
            interval: Duration::from_secs(30),
            place: Place::ALONE,
            project: 0,
            check: Arc::new(CheckSpec {
                kind: Kind::Http(Box::new(http)),
                timeout: Duration::from_secs(10),
                public_only: false,
                invert: false,
            }),
        });
        assert!(Arc::ptr_eq(&compact.check(), &compact.check()));
    }

    #[test]
    fn assignments_that_share_settings_keep_their_own_values() {
        let all = [(1, true), (2, false)].map(|(n, public_only)| {
            let url = format!("https://example.org/{n}").parse().unwrap();
            Assignment {
                monitor: MonitorId::from_bytes([n; 16]),
                check_hash: CheckHash(2),
                spec_hash: 3,
                interval: Duration::from_secs(30),
                place: Place::new(1, 3, 0, 2).unwrap(),
                project: 4,
                check: Arc::new(CheckSpec {
                    kind: Kind::Http(Box::new(HttpSpec::to(url))),
                    timeout: Duration::from_secs(n.into()),
                    public_only,
                    invert: !public_only,
                }),
            }
        });
        let compact = all.clone().map(CompactAssignment::from);
        assert_eq!(compact.map(Assignment::from), all);
    }
}
