//! The actions on a monitor's page: pause, resume, silence, apply a suggested fix and delete.

use axum::extract::Path;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::Editor;

use super::path;
use crate::pages::alerts::silences::{match_name, silence_for_an_hour};
use crate::pages::components::failure::use_assertion;
use crate::pages::forms::fields::FormValues;
use crate::pages::{PageResult, see_other, unconfirmed, unknown};

/// The confirmation checkbox of a delete form.
#[derive(Deserialize)]
pub(crate) struct ConfirmationForm {
    #[serde(default)]
    sure: String,
}

impl ConfirmationForm {
    pub(crate) fn is_confirmed(&self) -> bool {
        self.sure == "yes"
    }
}

/// Performs an action and redirects to the monitor's page.
pub(crate) async fn act(
    ctx: Editor,
    Path((reference, action)): Path<(String, String)>,
    values: FormValues,
) -> PageResult {
    let monitor = ctx.monitor(&reference)?;
    let r#ref = monitor.id.to_string();
    match action.as_str() {
        "pause" => {
            api::monitor::pause(&ctx, request!(PauseMonitorRequest { r#ref })).await?;
        }
        "resume" => {
            api::monitor::resume(&ctx, request!(ResumeMonitorRequest { r#ref })).await?;
        }
        "silence" => silence_for_an_hour(&ctx, match_name(&monitor.spec.name)).await?,
        "use-assertion" => use_assertion(&ctx, &monitor, values.one("assertion")).await?,
        "remove" if values.one("sure") != "yes" => return Ok(unconfirmed("monitor")),
        "remove" => {
            api::monitor::delete(&ctx, request!(DeleteMonitorRequest { r#ref })).await?;
            return Ok(see_other("/"));
        }
        _ => return Ok(unknown("action")),
    }
    Ok(see_other(&path(monitor.id)))
}
