//! The actions on a heartbeat's page: pause, resume, silence, rotate the ping URL and delete.

use std::time::Duration;

use axum::Form;
use axum::extract::Path;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::Editor;
use vigilmon_common::duration;
use vigilmon_common::heartbeat::PingToken;

use super::super::heartbeats::path;
use super::super::{PageResult, see_other, unconfirmed, unknown, unprocessable};
use crate::pages::alerts::silences::{match_name, silence_for_an_hour};

#[derive(Deserialize)]
pub(crate) struct ActionForm {
    #[serde(default)]
    overlap: String,
    #[serde(default)]
    sure: String,
}

pub(crate) async fn act(
    ctx: Editor,
    Path((reference, action)): Path<(String, String)>,
    Form(form): Form<ActionForm>,
) -> PageResult {
    let heartbeat = ctx.heartbeat(&reference)?;
    let r#ref = heartbeat.id.to_string();
    match action.as_str() {
        "pause" => api::heartbeat::pause(&ctx, request!(PauseHeartbeatRequest { r#ref })).await?,
        "resume" => {
            api::heartbeat::resume(&ctx, request!(ResumeHeartbeatRequest { r#ref })).await?
        }
        "silence" => {
            silence_for_an_hour(&ctx, match_name(&heartbeat.spec.name)).await?;
            return Ok(see_other(&path(heartbeat.id)));
        }
        "rotate" => {
            let overlap = Some(form.overlap.trim()).filter(|text| !text.is_empty());
            let Ok(overlap) = overlap.map(duration::parse).transpose() else {
                return Ok(unprocessable("The overlap is not a valid duration."));
            };
            let is_in_overlap =
                |token: &PingToken| token.until.is_some() && token.is_valid(ctx.now());
            let revokes_both =
                overlap == Some(Duration::ZERO) && heartbeat.tokens.iter().any(is_in_overlap);
            if revokes_both && form.sure != "yes" {
                return Ok(unprocessable(
                    "Select the confirmation checkbox to revoke both ping URLs.",
                ));
            }
            let overlap = overlap.map(vigilmon_proto::convert::duration);
            let request = request!(RotateTokenRequest { r#ref, overlap });
            api::heartbeat::rotate_token(&ctx, request).await?
        }
        "remove" if form.sure != "yes" => return Ok(unconfirmed("heartbeat")),
        "remove" => {
            api::heartbeat::delete(&ctx, request!(DeleteHeartbeatRequest { r#ref })).await?;
            return Ok(see_other("/heartbeats"));
        }
        _ => return Ok(unknown("action")),
    };
    Ok(see_other(&path(heartbeat.id)))
}
