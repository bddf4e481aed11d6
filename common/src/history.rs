//! Summaries of past results and incidents.

pub mod recent_history;
pub mod response_times;
pub mod uptime;
