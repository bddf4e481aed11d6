//! The warning of a route that fits no monitor or heartbeat yet, such as for a mistyped label.

use vigilmon_common::shell::shell_word;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::Failure;
use crate::output;

/// Most monitors, and most heartbeats, that are looked at: among more with these labels one fits.
const LOOKED_AT: i32 = 1000;

/// Says on stderr that the route takes nothing of what is watched now. The route is saved already: where
/// that cannot be found out, nothing is said.
pub(super) async fn warn(route: &v1::Route, client: &Client) {
    let matches_all =
        route.labels.is_empty() && route.severities.is_empty() && route.monitors.is_empty();
    if matches_all
        || tells_of_system_alone(route)
        || !matches!(fits_something(route, client).await, Ok(false))
    {
        return;
    }
    output::note(&format!(
        "warning: {} does not match any existing monitor or heartbeat",
        route.name
    ));
    output::note(&format!(
        "hint: check `vigilmon monitor list`, then fix the route with `vigilmon route edit {}`",
        shell_word(&route.name)
    ));
}

async fn fits_something(route: &v1::Route, client: &Client) -> Result<bool, Failure> {
    let request = v1::ListMonitorsRequest {
        project: client.project.clone(),
        page_size: LOOKED_AT,
        labels: route.labels.clone(),
        ..Default::default()
    };
    let page = client.monitors().list_monitors(request).await?.into_inner();
    let fits = |one: &v1::Monitor| {
        let severity = one.spec.as_ref().map(|spec| spec.severity);
        takes(route, &one.name, severity)
    };
    if !page.next_page_token.is_empty() || page.monitors.iter().any(fits) {
        return Ok(true);
    }
    let request = v1::ListHeartbeatsRequest {
        project: client.project.clone(),
        page_size: LOOKED_AT,
        labels: route.labels.clone(),
        ..Default::default()
    };
    let page = client.heartbeats().list_heartbeats(request).await?;
    let page = page.into_inner();
    let fits = |one: &v1::Heartbeat| {
        let severity = one.spec.as_ref().map(|spec| spec.severity);
        takes(route, &one.name, severity)
    };
    Ok(!page.next_page_token.is_empty() || page.heartbeats.iter().any(fits))
}

/// Whether it takes one that has its labels.
fn takes(route: &v1::Route, name: &str, severity: Option<i32>) -> bool {
    let is_named = route.monitors.is_empty() || route.monitors.iter().any(|one| one == name);
    let severities = &route.severities;
    is_named && (severities.is_empty() || severity.is_some_and(|one| severities.contains(&one)))
}

/// System incidents are about no monitor.
fn tells_of_system_alone(route: &v1::Route) -> bool {
    !route.events.is_empty() && route.events.iter().all(|event| event == "system")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_matchers_have_to_fit_the_same_monitor() {
        let critical = i32::from(v1::Severity::Critical);
        let route = v1::Route {
            monitors: vec!["api".to_owned()],
            severities: vec![critical],
            ..Default::default()
        };
        assert!(takes(&route, "api", Some(critical)));
        assert!(!takes(&route, "api", Some(v1::Severity::Info.into())));
        assert!(!takes(&route, "web", Some(critical)));
        assert!(takes(&v1::Route::default(), "web", None));
    }
}
