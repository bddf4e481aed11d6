//! The pages, forms and streams of a project. Each row is served at its own path for the `default`
//! project, and under `/projects/NAME` for every project.
//!
//! The isolation test enumerates [`PROJECT_PAGES`] and fails for a row that it does not cover.

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{MethodFilter, MethodRouter, on};

use super::{
    Pages, agents, changes, heartbeat, heartbeats, incident, incidents, live, reports, settings,
    status_pages,
};
use crate::erased::erase;
use crate::pages::alerts::{channels, incoming, routing, silences};
use crate::pages::components::switcher;
use crate::pages::forms::form_page::FORM_MAX;
use crate::pages::monitors::{bulk, check, monitor, overview, wall};

/// A row of [`PROJECT_PAGES`].
pub struct Page {
    pub(crate) method: Method,
    pub path: &'static str,
    handler: fn(MethodFilter) -> MethodRouter<Pages>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Method {
    Get,
    Post,
    /// A POST whose body may exceed the server's default limit.
    LargePost,
}

macro_rules! pages {
    ($($method:ident $path:literal $handler:path;)*) => {
        &[$(Page { method: Method::$method, path: $path, handler: |filter| on(filter, erase($handler)) }),*]
    };
}

/// New paths must not shadow the page of a named resource, hence `/new/route` and not `/routes/new`.
pub const PROJECT_PAGES: &[Page] = pages! {
    Get       "/" overview::page;
    Get       "/live" live::stream;
    Get       "/live/counts" live::counts;
    Get       "/wall" wall::page;

    Get       "/monitors" bulk::form;
    Post      "/monitors" bulk::submit;
    Get       "/new/monitor/{sort}" monitor::form::new;
    LargePost "/new/monitor/{sort}" monitor::form::add;
    Get       "/monitors/{reference}" monitor::page;
    Get       "/monitors/{reference}/edit" monitor::form::edit;
    LargePost "/monitors/{reference}/edit" monitor::form::save;
    Get       "/monitors/{reference}/duplicate" monitor::form::duplicate;
    Post      "/monitors/{reference}/check" check::run;
    Post      "/monitors/{reference}/{action}" monitor::actions::act;

    Get       "/heartbeats" heartbeats::page;
    Get       "/heartbeats/new" heartbeat::form::page;
    Post      "/heartbeats/new" heartbeat::form::add;
    Get       "/heartbeats/{reference}" heartbeat::page;
    Get       "/heartbeats/{reference}/edit" heartbeat::form::edit;
    Post      "/heartbeats/{reference}/edit" heartbeat::form::save;
    Post      "/heartbeats/{reference}/{action}" heartbeat::actions::act;
    Get       "/heartbeats/{reference}/pings/{number}" heartbeat::pings::body;

    Get       "/incidents" incidents::page;
    Post      "/incidents" incidents::acknowledge;
    Get       "/incidents/{id}" incident::page;
    Post      "/incidents/{id}/{action}" incident::act;

    Get       "/changes" changes::list;
    Get       "/changes/{id}" changes::preview;
    Post      "/changes/{id}" changes::undo;

    Get       "/reports" reports::redirect;
    Get       "/reports/uptime" reports::page;
    Get       "/reports/uptime.csv" reports::csv;
    Get       "/reports/objectives" reports::objectives::page;
    Get       "/new/objective" reports::objectives::form::new;
    LargePost "/new/objective" reports::objectives::form::add;
    Get       "/reports/objectives/{reference}/edit" reports::objectives::form::edit;
    LargePost "/reports/objectives/{reference}/edit" reports::objectives::form::save;
    Post      "/reports/objectives/{reference}/remove" reports::objectives::remove;

    Get       "/alerts" channels::redirect;
    Get       "/alerts/channels" channels::page;
    Get       "/new/channel/{kind}" channels::form::new;
    LargePost "/new/channel/{kind}" channels::form::add;
    Get       "/alerts/channels/{reference}" channels::one::page;
    Post      "/alerts/channels/{reference}" channels::rotation::add_override;
    Get       "/alerts/channels/{reference}/edit" channels::form::edit;
    LargePost "/alerts/channels/{reference}/edit" channels::form::save;
    Post      "/alerts/channels/{reference}/{action}" channels::one::act;

    Get       "/alerts/routing" routing::page;
    Get       "/new/route" routing::form::new;
    LargePost "/new/route" routing::form::add;
    Get       "/alerts/routing/{reference}/edit" routing::form::edit;
    LargePost "/alerts/routing/{reference}/edit" routing::form::save;
    Post      "/alerts/routing/{reference}/remove" routing::remove;

    Get       "/alerts/incoming" incoming::page;
    Post      "/alerts/incoming" incoming::replace_url;

    Get       "/alerts/silences" silences::list::page;
    Post      "/alerts/silences/{reference}/end" silences::list::end;
    Get       "/alerts/silences/{reference}/edit" silences::form::edit;
    LargePost "/alerts/silences/{reference}/edit" silences::form::save;
    Get       "/new/silence" silences::form::new_silence;
    LargePost "/new/silence" silences::form::add_silence;
    Get       "/new/maintenance" silences::form::new_maintenance;
    LargePost "/new/maintenance" silences::form::add_maintenance;

    Get       "/publish/pages" status_pages::page;
    Get       "/new/status-page" status_pages::form::new;
    LargePost "/new/status-page" status_pages::form::add;
    Get       "/publish/pages/{reference}" status_pages::one::page;
    LargePost "/publish/pages/{reference}" status_pages::posts::add;
    Get       "/publish/pages/{reference}/edit" status_pages::form::edit;
    LargePost "/publish/pages/{reference}/edit" status_pages::form::save;
    Post      "/publish/pages/{reference}/remove" status_pages::one::remove;
    Get       "/publish/pages/{reference}/posts/{number}/edit" status_pages::posts::edit;
    LargePost "/publish/pages/{reference}/posts/{number}/edit" status_pages::posts::save;
    Post      "/publish/pages/{reference}/posts/{number}/remove" status_pages::posts::remove;
    Get       "/publish/pages/{reference}/subscribers" status_pages::subscribers::page;
    Post      "/publish/pages/{reference}/subscribers/remove" status_pages::subscribers::remove;

    Get       "/agents" agents::page;
    Get       "/new/agent" agents::add::form;
    Post      "/new/agent" agents::add::create;
    Post      "/agents/{id}/revoke" agents::revoke::agent;
    Get       "/agents/tokens/{id}" agents::add::token;
    Post      "/agents/tokens/{id}/revoke" agents::revoke::token;
    Post      "/agents/regions/{id}/{action}" agents::region::act;

    Get       "/settings" settings::redirect;
    Get       "/settings/server" settings::server::page;
    Post      "/settings/server" settings::server::save;
    Get       "/settings/members" settings::members::page;
    Post      "/settings/members" settings::members::invite;
    // A rejected change shows the list at the form's path, which the page then reloads.
    Get       "/settings/members/role" settings::members::page;
    Get       "/settings/members/remove" settings::members::page;
    Post      "/settings/members/role" settings::members::set_role;
    Post      "/settings/members/remove" settings::members::remove;
    Get       "/settings/tokens" settings::tokens::page;
    Post      "/settings/tokens" settings::tokens::create;
    Post      "/settings/tokens/{id}/revoke" settings::tokens::revoke;
    Get       "/settings/plan" settings::plan::page;
    Post      "/settings/plan" settings::plan::suspend;
    Post      "/settings/plan/resume" settings::plan::resume;
    Get       "/settings/audit" settings::audit::page;
    Get       "/settings/diagnostics" settings::diagnostics::page;
    Get       "/settings/all-projects" switcher::page;
    Post      "/settings/all-projects" switcher::create;
};

/// Serves [`PROJECT_PAGES`] without a prefix.
pub(super) fn router() -> Router<Pages> {
    PROJECT_PAGES.iter().fold(Router::new(), |router, page| {
        let handler = match page.method {
            Method::Get => (page.handler)(MethodFilter::GET),
            Method::Post => (page.handler)(MethodFilter::POST),
            Method::LargePost => {
                (page.handler)(MethodFilter::POST).layer(DefaultBodyLimit::max(FORM_MAX))
            }
        };
        router.route(page.path, handler)
    })
}
