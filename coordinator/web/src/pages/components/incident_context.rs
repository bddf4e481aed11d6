//! The section of the incident page that shows what led to the incident.

use vigilmon_api::api::{Viewer, incident_context};
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Incident, Subject};

use super::format::HtmlTime;
use super::params::link;

pub(crate) struct ContextView {
    /// The preceding edit, and the path of the monitor's changes.
    pub(crate) edit: Option<(String, String)>,
    /// The facts that have no links.
    pub(crate) lines: Vec<String>,
    /// The pieces of one sentence. Those with an ID link to that incident.
    pub(crate) concurrent: Vec<(String, Option<IncidentId>)>,
    pub(crate) recurrence: Option<RecurrenceView>,
}

pub(crate) struct RecurrenceView {
    pub(crate) summary: String,
    pub(crate) previous: IncidentId,
    pub(crate) started: HtmlTime,
    pub(crate) comment: Option<String>,
}

impl ContextView {
    /// `None` if no fact applies.
    pub(crate) async fn of(ctx: &Viewer, incident: &Incident) -> Option<Self> {
        let context = incident_context::of(ctx, incident).await;
        if context.is_empty() {
            return None;
        }
        let directory = ctx.resources();
        let changes = context.changes.iter();
        let changes = changes.map(|it| it.summary(|region| directory.display_name(region)));
        let name = match &incident.subject {
            Subject::Monitor(details) => directory
                .watched_name(details.id)
                .map_or(details.id.to_string(), |it| it.to_string()),
            Subject::System(_) => String::new(),
        };
        Some(Self {
            edit: context
                .edit
                .as_ref()
                .map(|it| (it.summary(), link("/changes", &[("object", &name)]))),
            lines: changes.collect(),
            concurrent: context.concurrent.map(|it| it.parts()).unwrap_or_default(),
            recurrence: context.recurrence.map(|it| RecurrenceView {
                summary: it.summary(),
                previous: it.previous,
                started: HtmlTime::at(it.previous_started_at),
                comment: it.comment,
            }),
        })
    }
}
