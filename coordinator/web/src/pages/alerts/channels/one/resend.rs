//! *Resend*, which repeats an open incident's alert after a channel's destination has changed.
//!
//! The API also resends older alerts. The dashboard does not, because nothing would resolve them.

use vigilmon_api::api::delivery::{is_current_opening, resend_within};
use vigilmon_api::api::{self, ApiError, DeliveryRecord, Editor, Viewer};
use vigilmon_common::id::IncidentId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::Channel;

use super::TEST_WAIT;
use crate::pages::alerts::channels::path;
use crate::pages::forms::fields::FormValues;
use crate::pages::forms::saved;
use crate::pages::{Frame, PageResult, Pages, RenderMode, unprocessable};

/// The form in `resend.html`.
pub(crate) struct Resend {
    pub(crate) delivery: u64,
    pub(crate) incident: IncidentId,
    pub(crate) channel: Name,
    pub(crate) channel_path: String,
    /// Whether to return to the incident's page instead of the channel's.
    pub(crate) is_on_incident: bool,
}

impl Resend {
    /// `None` if the delivery cannot be resent.
    pub(crate) fn of(ctx: &Viewer, record: &DeliveryRecord) -> Option<Self> {
        Some(Self {
            delivery: record.entry_id,
            incident: record
                .incident
                .filter(|_| is_current_opening(ctx, record))?,
            channel: ctx.channel_name(record.channel)?,
            channel_path: path(record.channel),
            is_on_incident: false,
        })
    }
}

pub(super) async fn submit(
    pages: &Pages,
    ctx: &Editor,
    render_mode: &RenderMode,
    channel: &Channel,
    values: &FormValues,
) -> PageResult {
    if values.one("sure") != "yes" {
        return Ok(unprocessable(
            "Select the confirmation checkbox to resend this alert.",
        ));
    }
    let delivery = values.one("delivery").to_owned();
    let incident = api::incident::find(ctx, values.one("incident")).await?;
    let listed = ctx.incident_deliveries(&incident).await?;
    let mut offered = listed.iter().filter(|it| is_current_opening(ctx, it));
    if !offered.any(|it| it.channel == channel.id && it.entry_id.to_string() == delivery) {
        return Err(ApiError::Rejected {
            message: "this notification can no longer be resent".to_owned(),
            hint: "only a delivered alert of an open incident can be resent".to_owned(),
        }
        .into());
    }
    let r#ref = channel.id.to_string();
    let request = request!(ResendDeliveryRequest { r#ref, delivery });
    let resent = resend_within(ctx, request, TEST_WAIT).await?;
    let failure = format!(
        "the notification failed or is still pending: {}",
        resent.detail
    );
    let warnings = Vec::from_iter((!resent.delivered).then_some(failure));
    let back = match values.one("back") {
        "incident" => format!("/incidents/{}", incident.id),
        _ => path(channel.id),
    };
    let frame = Frame::new(pages, ctx, "alerts", "Channel");
    Ok(saved::respond(
        frame,
        render_mode,
        "Alert not delivered yet",
        &back,
        warnings,
    ))
}
