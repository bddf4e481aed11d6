//! Adds, changes and removes labels without touching other settings.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use prost_types::FieldMask;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::problem::Problems;
use vigilmon_proto::keys::MONITOR;
use vigilmon_proto::v1;

use crate::pages::forms::fields::FormValues;

/// The name of the form field, and of the key in [`MONITOR`].
const FIELD: &str = "labels";

pub(super) struct LabelEdit {
    set: HashMap<String, String>,
    /// Keys. A key that is also in `set` gets its new value.
    remove: Vec<String>,
}

impl LabelEdit {
    /// Reads the form. The new labels are validated once, on `sample`, so that a typo is not
    /// reported for every monitor.
    pub(super) async fn read(
        ctx: &Editor,
        values: &FormValues,
        sample: MonitorId,
    ) -> api::Result<Self> {
        let (lines, remove) = (values.lines(FIELD), values.lines("remove"));
        let (mut spec, mut problems) = (v1::MonitorSpec::default(), Problems::none());
        if lines.is_empty() && remove.is_empty() {
            let remedy = "enter a label such as env=prod, or select a label to remove";
            problems.add(FIELD, "there is nothing to change", remedy);
        }
        for key in MONITOR.keys.iter().filter(|key| key.name == FIELD) {
            for error in key.read(&lines, &mut spec) {
                problems.add(FIELD, error.message, error.remedy);
            }
        }
        let request = replace_labels(sample, spec.labels.clone(), String::new());
        if let Err(ApiError::Invalid(found)) = api::monitor::validate_update(ctx, request).await {
            for problem in found.as_slice().iter().filter(|it| it.field == FIELD) {
                problems.extend(problem.clone().into());
            }
        }
        Ok(problems.or(Self {
            set: spec.labels,
            remove,
        })?)
    }

    pub(super) async fn apply(&self, ctx: &Editor, id: MonitorId) -> api::Result<v1::Monitor> {
        let current = api::monitor::find(ctx, &id.to_string())?;
        let mut labels: HashMap<String, String> = current.spec.labels.clone().into_iter().collect();
        labels.retain(|key, _| !self.remove.contains(key));
        labels.extend(self.set.clone());
        // The etag prevents overwriting a concurrent change to the labels.
        api::monitor::update(ctx, replace_labels(id, labels, current.version.to_string())).await
    }
}

fn replace_labels(
    id: MonitorId,
    labels: HashMap<String, String>,
    etag: String,
) -> v1::UpdateMonitorRequest {
    let spec = Some(request!(MonitorSpec { labels }));
    request!(UpdateMonitorRequest {
        r#ref: id.to_string(),
        monitor: Some(request!(Monitor { spec, etag })),
        update_mask: Some(FieldMask {
            paths: vec!["spec.labels".to_owned()]
        })
    })
}

/// A label key that at least one selected monitor has.
pub(super) struct Removable {
    pub(super) key: String,
    pub(super) monitors: usize,
    pub(super) is_checked: bool,
}

pub(super) fn removable(monitors: &[Arc<Monitor>], values: &FormValues) -> Vec<Removable> {
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    for key in monitors.iter().flat_map(|it| it.spec.labels.keys()) {
        *counts.entry(key).or_default() += 1;
    }
    let checked = values.lines("remove");
    let removable = counts.into_iter().map(|(key, monitors)| Removable {
        key: key.clone(),
        monitors,
        is_checked: checked.contains(key),
    });
    removable.collect()
}
