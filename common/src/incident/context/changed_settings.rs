//! The names of the settings that an edit changes, and their encoding in an audit log entry.
//!
//! Values are omitted, because viewers can read incidents. The stored entry has no field for a
//! list, so the names end its `detail`.

use vigilmon_model::difference::{Field, difference};
use vigilmon_model::id::MonitorId;
use vigilmon_model::monitor::{self, MonitorSpec};
use vigilmon_model::name::Name;
use vigilmon_model::text::abbreviated;

use crate::heartbeat::{self, HeartbeatSpec};

/// Stored entries depend on it. No name of an object or region contains a colon.
const MARKER: &str = "changed: ";

/// The paths of the changed settings, as `vigilmon diff` prints them.
#[must_use]
pub fn of_monitor(former: Option<&MonitorSpec>, spec: &MonitorSpec) -> Vec<&'static str> {
    changed(former, spec, |spec| {
        let own = monitor::fields(spec, &|id| id.to_string());
        all_fields(own, &spec.name, &spec.depends_on)
    })
}

#[must_use]
pub fn of_heartbeat(former: Option<&HeartbeatSpec>, spec: &HeartbeatSpec) -> Vec<&'static str> {
    changed(former, spec, |spec| {
        let own = heartbeat::fields(spec, &|id| id.to_string());
        all_fields(own, &spec.name, &spec.depends_on)
    })
}

/// Appends up to five settings to the detail of an audit log entry, which may be empty.
#[must_use]
pub fn encode(detail: &str, settings: &[&str]) -> String {
    if settings.is_empty() {
        return detail.to_owned();
    }
    let separator = if detail.is_empty() { "" } else { "; " };
    format!(
        "{detail}{separator}{MARKER}{}",
        abbreviated(settings.iter().copied())
    )
}

/// The list that [`encode`] appended. Entries of earlier versions have none.
pub(super) fn decode(detail: &str) -> Option<&str> {
    detail.rsplit_once(MARKER).map(|(_, settings)| settings)
}

fn changed<T>(former: Option<&T>, spec: &T, fields: fn(&T) -> Vec<Field>) -> Vec<&'static str> {
    let changes = former.map(|former| difference(&fields(former), &fields(spec)));
    let mut paths: Vec<_> = changes
        .into_iter()
        .flatten()
        .map(|change| change.field)
        .collect();
    // The settings of the check come first, because they are the likeliest cause of a failure.
    paths.sort_by_key(|path| !path.contains('.'));
    paths
}

fn all_fields(mut fields: Vec<Field>, name: &Name, parents: &[MonitorId]) -> Vec<Field> {
    fields.push(Field::new("depends_on", format!("{parents:?}")));
    fields.push(Field::new("name", name.as_str()));
    fields
}
