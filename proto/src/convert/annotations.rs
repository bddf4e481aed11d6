//! The `description` and `runbook_url` fields of monitors and heartbeats.
//!
//! Unlike other fields, an unset one keeps its stored value when the whole specification is replaced,
//! because older clients never set them.

use vigilmon_common::annotations::{Annotations, AnnotationsDraft};

use super::spec::newer;
use crate::v1;

macro_rules! annotated {
    ($($message:ty),*) => {$(
        impl $message {
            /// Replaces an unset `description`, `runbook_url` or `depends_on` with an empty string,
            /// which clears the stored value. For callers that specify the complete settings.
            #[must_use]
            pub fn with_explicit_annotations(mut self) -> Self {
                self.description.get_or_insert_default();
                self.runbook_url.get_or_insert_default();
                if self.depends_on.is_empty() {
                    self.depends_on.push(String::new());
                }
                self
            }

            pub(super) fn annotations(&self) -> AnnotationsDraft {
                AnnotationsDraft {
                    description: self.description.clone(),
                    runbook_url: self.runbook_url.clone(),
                }
            }
        }
    )*};
}

annotated!(v1::MonitorSpec, v1::HeartbeatSpec);

impl v1::MonitorSpec {
    /// Sets every field that would otherwise keep its stored value. For callers that specify the
    /// complete settings.
    #[must_use]
    pub fn with_explicit_defaults(mut self) -> Self {
        self.invert.get_or_insert_default();
        self.down_after.get_or_insert_default();
        newer::clear_unset(&mut self, &|_| true);
        self.with_explicit_annotations()
    }
}

/// The annotations after an update. An unset field is cleared only if the mask lists it explicitly.
pub(super) fn updated(
    mut draft: AnnotationsDraft,
    stored: &Annotations,
    mask: &[String],
) -> AnnotationsDraft {
    for (path, value) in [
        ("spec.description", &mut draft.description),
        ("spec.runbook_url", &mut draft.runbook_url),
    ] {
        if mask.iter().any(|listed| listed == path) {
            value.get_or_insert_default();
        }
    }
    draft.or(stored)
}
