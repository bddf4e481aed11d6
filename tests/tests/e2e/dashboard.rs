//! The dashboard, without a browser.

mod admin_pages;
mod alert_delivery;
mod bulk_actions;
mod controls;
mod demo;
mod form_input;
mod forms;
mod overview;
mod overview_size;
mod pages;
mod project_pages;
mod reports;
mod responding;
mod safeguards;
mod silence_forms;
