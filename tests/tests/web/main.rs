//! The dashboard and the status pages in a real browser.

mod accounts;
mod ack;
mod agents;
mod alert_problems;
mod api_reference;
mod below_a_path;
mod bulk_and_wall;
mod dashboard;
mod first_run;
mod forms;
mod heartbeats;
mod history_bar;
mod http_verdicts;
mod incident;
mod manual;
mod monitor_page;
mod notices;
mod overview;
mod quick_start;
mod reports;
mod rotations;
mod sign_up;
mod status_page;
mod status_pages_form;
mod subscribe;
mod unsaved_input;
