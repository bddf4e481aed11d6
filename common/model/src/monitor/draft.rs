//! Validation of drafts, which are monitors as the user specified them.
//!
//! The CLI, YAML files and the API all produce a [`MonitorDraft`], in which every field is
//! optional. [`MonitorDraft::check`] returns a [`MonitorSpec`] or *all* errors, with their
//! user-facing field names.
//!
//! Put new restrictions here, because stored monitors skip this module. [`KindDraft::check`] also
//! parses the checks of stored and assigned monitors, so it must accept whatever it has ever accepted
//! or returned. So must the parsers of names, regions and cron expressions, and the limits that agents
//! enforce.

mod address;
pub(super) mod bounds;
pub mod common;
mod new_url;
mod query;
mod request;

use std::collections::BTreeMap;
use std::time::Duration;

use self::bounds::{
    check_count, check_interval, check_region_exists, check_size, check_timeout, sorted,
    whole_millis,
};
use super::kind::certificates::ClientCertificate;
use super::{Kind, KindDraft, MonitorSpec};
use crate::address::AddressPolicy;
use crate::annotations::AnnotationsDraft;
use crate::dependency::{Scope, check_parents};
use crate::id::ChannelId;
use crate::name::{Name, Region};
use crate::phrase::NEEDS_CHECK_TYPE;
use crate::problem::Problems;
use crate::quorum::Policy;
use crate::text::excerpt;

pub use super::kind::http::HttpDraft;
pub use bounds::default_timeout;

pub const INTERVAL_DEFAULT: Duration = Duration::from_secs(30);
pub const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// Less frequent checks would be useless for monitoring.
pub const INTERVAL_MAX: Duration = Duration::from_secs(31 * 86_400);
/// The default timeout is the smaller of this and the interval.
pub const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
pub const TIMEOUT_MIN: Duration = Duration::from_millis(100);
/// The default time that a regional failure must last to open an incident.
pub const REGIONAL_AFTER_DEFAULT: Duration = Duration::from_secs(300);
/// The longest `down_after`.
pub const DOWN_AFTER_MAX: Duration = Duration::from_hours(24);
pub const REGIONS_MAX: usize = 100;
pub const LABELS_MAX: usize = 32;
/// The maximum size of the check hash input, in bytes, so that a monitor fits in one stored value.
pub const SPEC_MAX: usize = 24 * 1024;

/// An unvalidated monitor. Absent fields get their defaults.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct MonitorDraft {
    pub name: Option<String>,
    /// The check type and its settings.
    pub kind: Option<KindDraft>,
    /// Whether up and down are swapped.
    pub invert: Option<bool>,
    /// The interval.
    pub every: Option<Duration>,
    /// The timeout for the entire check.
    pub timeout: Option<Duration>,
    pub regions: Option<Vec<String>>,
    /// `majority`, `any`, `all` or a number.
    pub quorum: Option<String>,
    /// Consecutive failures that make an agent vote Down.
    pub failures: Option<u32>,
    /// Consecutive successes that make an agent vote Up again.
    pub successes: Option<u32>,
    /// How long a regional failure must last to open an incident. Zero disables regional incidents.
    pub regional_after: Option<Duration>,
    /// How long an outage must last before an incident opens.
    pub down_after: Option<Duration>,
    /// `critical`, `warning` or `info`.
    pub severity: Option<String>,
    pub labels: Option<BTreeMap<String, String>>,
    /// Channels by name or id.
    pub notify: Option<Vec<String>>,
    /// The monitors and heartbeats that it depends on, by name or ID.
    pub depends_on: Option<Vec<String>>,
    pub annotations: AnnotationsDraft,
}

/// The validation context: the objects that a draft may refer to. A `None` field skips that
/// validation, as on an agent or for a stored record.
#[derive(Clone, Copy, Debug, Default)]
pub struct ValidationContext<'a> {
    /// The regions that exist; a draft without regions gets them all.
    pub regions: Option<&'a [Region]>,
    /// The channels that exist.
    pub channels: Option<&'a BTreeMap<Name, ChannelId>>,
    /// The addresses that agents may reach. A URL with a denied address is rejected.
    pub addresses: Option<&'a AddressPolicy>,
    pub client_certificates: Option<CheckClientCertificate>,
    /// The monitors and heartbeats that exist, and their dependencies.
    pub dependencies: Option<Scope<'a>>,
}

/// Validates a certificate and its key. The error is one line and reveals nothing of either.
pub type CheckClientCertificate = fn(&ClientCertificate) -> Result<(), String>;

impl MonitorDraft {
    /// Validates the draft and applies defaults.
    ///
    /// # Errors
    /// Every field that is malformed, out of range, or refers to a missing object.
    pub fn check(&self, known: &ValidationContext<'_>) -> Result<MonitorSpec, Problems> {
        let mut problems = Problems::none();
        let name = common::name(self.name.as_ref(), "a monitor", &mut problems);
        let kind = self.check_kind(known, &mut problems);
        let interval = check_interval(self.every, &mut problems);
        let timeout = check_timeout(self.timeout, interval, &mut problems);
        let regions = self.check_regions(known, &mut problems);
        let quorum = self.check_quorum(regions.len(), &mut problems);
        let failures = check_count("failures", self.failures, &mut problems);
        let successes = check_count("successes", self.successes, &mut problems);
        let severity = common::severity(self.severity.as_ref(), &mut problems);
        let labels = common::labels(self.labels.as_ref(), &mut problems);
        let notify = common::notify(self.notify.as_ref(), known, &mut problems);
        let parents = self.depends_on.as_deref().unwrap_or_default();
        let depends_on = check_parents(parents, name.as_ref(), known.dependencies, &mut problems);
        let annotations = self.annotations.check(&mut problems);
        let regional_after = self
            .regional_after
            .map_or(REGIONAL_AFTER_DEFAULT, whole_millis);
        let down_after = self.down_after.map_or(Duration::ZERO, whole_millis);
        if down_after > DOWN_AFTER_MAX {
            let message = format!("{} is too long", crate::duration::format(down_after));
            problems.add("down_after", message, "use 0s to 24h");
        }
        let (Some(name), Some(kind)) = (name, kind) else {
            return Err(problems);
        };
        let spec = MonitorSpec {
            name,
            kind,
            invert: self.invert.unwrap_or_default(),
            interval,
            timeout,
            regions,
            quorum,
            failures,
            successes,
            regional_after,
            down_after,
            severity,
            labels,
            notify,
            depends_on,
            annotations,
        };
        check_size(&spec, &mut problems);
        problems.or(spec)
    }

    /// Like [`Self::check`], with the rules that do not apply to on-demand checks.
    ///
    /// # Errors
    /// Those of [`Self::check`], and the regions of a script check that are missing or not allowed.
    pub fn check_to_save(&self, known: &ValidationContext<'_>) -> Result<MonitorSpec, Problems> {
        let checked = self.check(known);
        let (message, remedy) = match (&self.kind, &self.regions) {
            (Some(KindDraft::Script(_)), None) => (
                "a script monitor must list its regions",
                "specify the regions whose agents have the script",
            ),
            (Some(KindDraft::Script(_)), Some(_))
                if known.addresses.is_some_and(AddressPolicy::is_public_only) =>
            {
                (
                    "an untrusted project can run scripts only in its own regions",
                    "remove the shared regions, and run your own agent",
                )
            }
            _ => return checked,
        };
        let mut problems = checked.err().unwrap_or_default();
        problems.add("regions", message, remedy);
        Err(problems)
    }

    /// Validates the URL by the rules for new input, unless `stored`, which the draft replaces, has the
    /// same value.
    pub fn check_new_url(&self, stored: Option<&MonitorSpec>, problems: &mut Problems) {
        if let Some(kind) = &self.kind
            && let Some((message, remedy)) = new_url::defect(kind, stored.map(|it| &it.kind))
        {
            problems.add(format!("{}.url", kind.as_str()), message, remedy);
        }
    }

    fn check_kind(&self, known: &ValidationContext<'_>, problems: &mut Problems) -> Option<Kind> {
        let Some(kind) = &self.kind else {
            problems.add(
                "http",
                NEEDS_CHECK_TYPE,
                "specify a check type, such as --http URL or --tcp HOST:PORT",
            );
            return None;
        };
        // An address is validated first, because other errors could quote a misread password.
        let checked = address::check(kind)
            .and_then(|()| query::check(kind))
            .and_then(|()| kind.check(known.addresses));
        let checked = checked.map_err(|nested| problems.extend_with_prefix(kind.as_str(), nested));
        let checked = checked.ok()?;
        if let Err(nested) = request::check(&checked) {
            problems.extend_with_prefix(kind.as_str(), nested);
        }
        let client = checked
            .custom_certificates()
            .and_then(|own| own.client.as_ref());
        if let Some((check, client)) = known.client_certificates.zip(client)
            && let Err(message) = check(client)
        {
            let field = format!("{}.client_key", kind.as_str());
            problems.add(
                field,
                message,
                "specify a matching certificate and private key",
            );
        }
        Some(checked)
    }

    fn check_regions(&self, known: &ValidationContext<'_>, problems: &mut Problems) -> Vec<Region> {
        let Some(input) = &self.regions else {
            let all = known.regions.unwrap_or_default().to_vec();
            if all.is_empty() {
                let remedy = "create one with `vigilmon agent token add --region R --join`";
                problems.add_dangling("regions", "no regions exist yet", remedy);
            }
            return sorted(all);
        };
        let mut regions = Vec::with_capacity(input.len());
        for text in input {
            match Region::parse(text.trim()) {
                Ok(region) => {
                    check_region_exists(&region, known, problems);
                    regions.push(region);
                }
                Err(error) => {
                    let message = format!("`{}` is not a valid region name", excerpt(text));
                    problems.add("regions", message, error.to_string());
                }
            }
        }
        if input.is_empty() {
            problems.add("regions", "a monitor needs at least one region", "");
        }
        let regions = sorted(regions);
        if regions.len() > REGIONS_MAX {
            let message = format!("too many regions ({})", regions.len());
            problems.add("regions", message, format!("specify at most {REGIONS_MAX}"));
        }
        regions
    }

    fn check_quorum(&self, assigned: usize, problems: &mut Problems) -> Policy {
        let Some(text) = &self.quorum else {
            return Policy::default();
        };
        match text.trim().parse() {
            Ok(Policy::AtLeast(n)) if assigned > 0 && usize::from(n.get()) > assigned => {
                let message = format!("a quorum of {n} exceeds the number of regions ({assigned})");
                problems.add("quorum", message, "lower the quorum or add regions");
                Policy::default()
            }
            Ok(policy) => policy,
            Err(_) => {
                let message = format!("`{}` is not a valid quorum", excerpt(text));
                problems.add(
                    "quorum",
                    message,
                    "use majority, any, all or a number of regions",
                );
                Policy::default()
            }
        }
    }
}

#[cfg(test)]
mod tests;
