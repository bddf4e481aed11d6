//! What editors do to a monitor on its page: pause, resume, removal.

use axum::Form;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;

use super::path;
use crate::http::pages::form_page::by;
use crate::http::pages::guard::Editor;
use crate::http::pages::{Pages, no, refused, see_other};

/// What a form of the page sends.
#[derive(Deserialize)]
pub(crate) struct Sure {
    #[serde(default)]
    sure: String,
}

impl Sure {
    pub(crate) fn is_given(&self) -> bool {
        self.sure == "yes"
    }
}

/// Somebody does something to a monitor.
pub(crate) async fn act(
    State(pages): State<Pages>,
    Editor(user): Editor,
    Path((reference, action)): Path<(String, String)>,
    Form(given): Form<Sure>,
) -> Response {
    let engine = &pages.site.engine;
    let id = match engine.monitor(&reference) {
        Ok(monitor) => monitor.id,
        Err(error) => return no(&error),
    };
    // By its id: its name may change hands meanwhile.
    let own = id.to_string();
    let done = match action.as_str() {
        "pause" => engine.pause_monitor(by(&user), &own, true).await.map(drop),
        "resume" => engine.pause_monitor(by(&user), &own, false).await.map(drop),
        "remove" if !given.is_given() => {
            let text = "Select the confirmation checkbox to delete this monitor.";
            return refused(StatusCode::UNPROCESSABLE_ENTITY, "Request failed", text, "");
        }
        "remove" => match engine.remove_monitor(by(&user), &own, None).await {
            Ok(()) => return see_other("/"),
            Err(error) => Err(error),
        },
        _ => {
            let text = "Unknown action.";
            return refused(StatusCode::NOT_FOUND, "Not found", text, "");
        }
    };
    match done {
        Ok(()) => see_other(&path(id)),
        Err(error) => no(&error),
    }
}
