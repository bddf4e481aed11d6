//! End-to-end tests of the binaries against real servers, with one module per feature group.

mod accounts;
mod agents;
mod alerting;
mod api;
mod checks;
mod cli;
mod dashboard;
mod fixture;
mod heartbeats;
mod operations;
mod regions_with_dns;
mod status_pages;
