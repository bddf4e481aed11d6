//! The dashboard (`pages`), the public status pages (`status`) and the demo page. They reach the engine
//! only through the API layer.

pub mod demo_page;
mod erased;
pub mod forwarded_host;
pub mod hosts;
pub mod pages;
pub mod response;
pub mod status;
