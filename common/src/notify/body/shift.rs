//! The payload of `shift.started`.

use serde::{Deserialize, Serialize};
use vigilmon_model::time::Time;

use super::{Body, Data};

/// The on-call shift of the notified channel.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct ShiftPart {
    /// The name of the rotation.
    pub rotation: String,
    /// When the channel goes off call, or `None` if that is not scheduled.
    pub ends_at: Option<Time>,
    /// The IANA name of the rotation's time zone.
    pub tz: String,
    /// The rotation's page.
    pub url: String,
}

impl ShiftPart {
    pub const EVENT: &str = "shift.started";

    pub(crate) fn into_body(self, now: Time) -> Body {
        Body {
            event: Self::EVENT.to_owned(),
            timestamp: now,
            data: Data {
                shift: Some(Box::new(self)),
                ..Data::default()
            },
        }
    }
}
