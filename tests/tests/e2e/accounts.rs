//! Users, tokens, projects and their isolation.

mod hosting;
mod isolation;
mod members;
mod project_regions;
mod projects;
mod quotas;
mod single_sign_on;
mod tokens;
mod untrusted;
mod user_accounts;
