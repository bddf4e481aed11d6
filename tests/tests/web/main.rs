//! The built programs' pages in a real browser. How soon a page shows what happened is a part of
//! what is tested, so these run one by one and beside nothing else.

mod accounts;
mod ack;
mod agents;
mod api_reference;
mod below_a_path;
mod bulk_and_wall;
mod dashboard;
mod forms;
mod heartbeats;
mod history_bar;
mod monitor_page;
mod overview;
mod reports;
mod sign_up;
mod status_page;
mod status_pages_form;
mod subscribe;
mod unsaved_input;
