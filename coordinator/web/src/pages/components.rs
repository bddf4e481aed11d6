//! Parts and formats that several pages share.

pub(crate) mod alert_problems;
pub(crate) mod code_spans;
pub(crate) mod dependencies;
pub(crate) mod failure;
pub(crate) mod format;
pub(crate) mod history_bar;
pub(crate) mod incident_context;
pub(crate) mod list;
pub(crate) mod local_times;
pub(crate) mod maintenance;
pub(crate) mod params;
pub(crate) mod phases;
pub(crate) mod recipients;
pub(crate) mod removal;
pub(crate) mod response_times;
pub(crate) mod schedule;
pub(crate) mod snippet;
pub(crate) mod steps;
pub(crate) mod switcher;
pub(crate) mod system_incidents;
pub(crate) mod uptime;
