//! Incoming alerts: those that Alertmanager or Grafana send in Alertmanager's webhook format.
//!
//! Each alert is one incident without a monitor. The sender's grouping is ignored, because an acknowledged
//! group would hide its later alerts.
//!
//! | Module | Role |
//! |---|---|
//! | `request` | Converts a request's JSON to [`Alert`]s |
//! | `state` | The rules for one alert |
//! | `limits` | How many alerts a project may have |
//! | `list` | Lists that merge the alerts of one rule |
//! | `selector` | The labels by which a silence selects one alert |
//! | `losses` | The system incidents about alerts that reach nobody |

mod limits;
mod list;
mod losses;
mod request;
mod selector;
mod state;

pub use limits::Usage;
pub use list::ListEntry;
pub(crate) use list::rule;
pub use losses::{Loss, Losses, UnroutedAlert, replaces};
pub(crate) use request::with_source_line;
pub use request::{Alert, EXAMPLE, LABEL, RULE_LABEL, Request};
pub use selector::selector;
pub use state::{AlertState, Effect, Now, deadline};
