//! The checks of `vigilmon doctor`: one finding per problem, with its fix.

use tokio::task::spawn_blocking;
use vigilmon_common::notify::unrouted::{Watched, by_severity};
use vigilmon_common::plural::pluralize;
use vigilmon_engine::engine::Directory;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1::{self, Finding, FindingLevel};
use vigilmon_store::disk_space::{self, DiskSpace};

use super::{ApiError, Operator, Result, ServerSettings, Viewer};

mod alerting;
mod deliveries;
mod fleet;
mod heartbeats;
mod host;
mod incidents;
mod mailings;
mod projects;
mod votes;

/// The maximum number of findings per check.
const FINDINGS_MAX: usize = 50;

/// The checks whose problems could stop an alert.
const ALERTING_CHECKS: [&str; 8] = [
    "agents",
    "alarms",
    "capacity",
    "channels",
    "heartbeats",
    "monitors",
    "regions",
    "rotations",
];

/// The checks that pass without examining other projects.
const PROJECT_CHECKS: [&str; 6] = [
    "alarms",
    "channels",
    "incidents",
    "monitors",
    "pages",
    "silences",
];

/// The internal check for unrouted `info` monitors, which are not expected to alert.
const UNROUTED_INFO: &str = "unrouted-info";

/// The check under which users see a finding.
pub fn public_check(finding: &Finding) -> &str {
    match finding.check.as_str() {
        UNROUTED_INFO => "alarms",
        check => check,
    }
}

pub async fn run(ctx: &Operator, _: v1::DiagnoseRequest) -> Result<v1::DiagnoseResponse> {
    let mut response = report(ctx).await?;
    for finding in &mut response.findings {
        finding.check = String::from(public_check(finding));
    }
    Ok(response)
}

/// Like [`run`], but keeps the internal checks, which [`could_stop_alert`] needs.
pub async fn report(ctx: &Operator) -> Result<v1::DiagnoseResponse> {
    let mut findings = check_configuration(ctx).await?;
    findings.extend(check_host(ctx).await?);
    findings.extend(check_monitoring(ctx).await?);
    let scope = scope(ctx);
    for finding in &mut findings {
        if finding.level() == FindingLevel::Ok && PROJECT_CHECKS.contains(&finding.check.as_str()) {
            finding.text.push_str(scope);
        }
    }
    Ok(v1::DiagnoseResponse {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        time: Some(timestamp(ctx.now())),
        findings,
    })
}

/// The findings of [`report`] that need no connection to the SMTP server or another coordinator.
pub async fn run_locally(ctx: &Operator) -> Result<Vec<Finding>> {
    let mut findings = check_configuration(ctx).await?;
    findings.extend(check_monitoring(ctx).await?);
    Ok(findings)
}

/// The findings about the selected project's unrouted monitors and heartbeats that should alert.
pub fn unrouted(ctx: &Viewer) -> Vec<Finding> {
    let (configuration, routing) = (ctx.configuration(), ctx.effective_routing());
    let (urgent, _) = by_severity(configuration.watched(), &routing);
    alerting::unrouted_findings(&urgent)
}

pub fn could_stop_alert(finding: &Finding) -> bool {
    finding.level() != FindingLevel::Ok && ALERTING_CHECKS.contains(&finding.check.as_str())
}

/// The suffix for a statement that may be false in other projects.
fn scope(ctx: &Operator) -> &'static str {
    match ctx.other_projects().is_empty() {
        true => "",
        false => " in project default",
    }
}

fn watched(directory: &Directory) -> impl Iterator<Item = Watched<'_>> {
    let monitors = directory.monitors().map(|it| Watched::from(&**it));
    monitors.chain(directory.heartbeats().map(|it| Watched::from(&**it)))
}

async fn check_configuration(ctx: &Operator) -> Result<Vec<Finding>> {
    let now = ctx.now();
    // `check_host` reports a store failure.
    let outbox = ctx.stores().state.outbox().await.unwrap_or_default();
    let (configuration, routing) = (ctx.configuration(), ctx.effective_routing());
    let others = ctx.other_projects();
    let blocked = ctx.server_settings().map(ServerSettings::blocked_channels);
    let blocked = blocked.unwrap_or_default();
    let outvoted = super::fleet::outvoted_regions(ctx).await?;
    let (dead, dead_reports) = deliveries::dead(ctx, &routing).await;
    let scope = scope(ctx);
    let mut opsgenie = alerting::opsgenie(ctx);
    let mut unknown_zones = alerting::unknown_zones(ctx);
    for project in &others {
        let viewer = Viewer::clone(ctx).in_project(project.name.as_str());
        opsgenie.extend(viewer.iter().flat_map(alerting::opsgenie));
        unknown_zones.extend(viewer.iter().flat_map(alerting::unknown_zones));
    }
    let mut findings = Vec::new();
    {
        let directory = ctx.directory();
        findings.extend(fleet::regions(
            &directory,
            &others,
            ctx.built_in_regions(),
            outvoted,
        ));
        findings.extend(fleet::agents(&directory, ctx.built_in_regions(), now));
        findings.extend(fleet::capacity(&directory));
        findings.extend(fleet::agent_tokens(&directory, now));
        findings.extend(fleet::duplicates(&directory, now));
        findings.extend(alerting::channels(&routing, &blocked, &outbox, dead, scope));
        findings.extend(limited("channels", opsgenie));
        findings.extend(alerting::links(&directory, ctx.public_url()));
        findings.extend(alerting::status_pages(&directory));
        findings.extend(alerting::routes(&directory));
        findings.extend(limited("alarms", unknown_zones));
        findings.extend(alerting::system_route(&routing, &directory));
    }
    findings.extend(alerting::alarms(&configuration, &routing, now));
    findings.extend(limited("reports", dead_reports));
    let overrides = ctx.directory().overrides().clone();
    findings.extend(alerting::rotations(&routing, &overrides, now));
    findings.extend(alerting::silences(&routing, &ctx.directory(), now));
    Ok(findings)
}

async fn check_host(ctx: &Operator) -> Result<Vec<Finding>> {
    let (stores, server_info) = (ctx.stores(), ctx.server_info());
    let mut findings = Vec::from_iter(host::mail(server_info).await);
    findings.extend(mailings::stalled(ctx));
    findings.extend(host::coordinators(server_info).await?);
    findings.extend(host::unclean_start(ctx.unclean_start(), ctx.now()));
    findings.extend(ctx.alive_url_fault().map(host::alive_url));
    let (Ok(state), Ok(history)) = (stores.state.size().await, stores.history.size().await) else {
        let closed = ApiError::Unavailable("the stores are closed".to_owned());
        return Err(stores.failure().map_or(closed, ApiError::from));
    };
    let disk = server_info.data.as_deref();
    let disk = disk.and_then(|directory| DiskSpace::measure(directory).ok());
    let size = match server_info.data.clone() {
        Some(directory) => spawn_blocking(move || disk_space::usage(&directory))
            .await
            .ok(),
        None => None,
    };
    let size = size.unwrap_or(state + history);
    findings.push(host::store(size, disk, server_info.min_free_space));
    if server_info.data.is_some() {
        findings.push(host::backups(ctx.backup_status().await, ctx.now()));
    }
    Ok(findings)
}

async fn check_monitoring(ctx: &Operator) -> Result<Vec<Finding>> {
    let monitors = ctx.directory().monitor_count();
    let open = ctx.incidents(true);
    let unreachable = incidents::with_unreachable_quorum(ctx, &open).await;
    let mut issues = votes::agent_issues(ctx).await?;
    issues.extend(votes::intermediaries(ctx));
    let mut findings = incidents::monitors(&open, &unreachable, issues, monitors);
    findings.extend(heartbeats::never_pinged(ctx).await);
    findings.extend(incidents::incidents(
        &open,
        &ctx.effective_routing(),
        ctx.now(),
    ));
    findings.extend(incidents::resolved_while_down(ctx));
    findings.extend(projects::system_incidents(&ctx.other_projects()));
    Ok(findings)
}

fn finding(check: &str, level: FindingLevel, text: String, remedy: &str) -> Finding {
    Finding {
        check: check.to_owned(),
        level: level.into(),
        text,
        remedy: remedy.to_owned(),
    }
}

/// The findings, or one with the text `ok` if there are none.
fn or_ok(check: &str, mut found: Vec<Finding>, ok: String) -> Vec<Finding> {
    if found.is_empty() {
        found.push(finding(check, FindingLevel::Ok, ok, ""));
    }
    limited(check, found)
}

/// Replaces the findings above the limit with their count.
fn limited(check: &str, mut found: Vec<Finding>) -> Vec<Finding> {
    if found.len() > FINDINGS_MAX {
        let omitted = found.split_off(FINDINGS_MAX);
        let fails = omitted.iter().any(|one| one.level() == FindingLevel::Fail);
        let level = if fails {
            FindingLevel::Fail
        } else {
            FindingLevel::Warn
        };
        let text = format!("{} not shown", pluralize(omitted.len(), "more finding"));
        found.push(finding(check, level, text, ""));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omitted_findings_are_counted_and_keep_their_level() {
        let one = |level| finding("agents", level, String::new(), "");
        let mut all = vec![one(FindingLevel::Warn); FINDINGS_MAX + 1];
        all.push(one(FindingLevel::Fail));
        let last = or_ok("agents", all, String::new()).pop().unwrap();
        assert_eq!(last.text, "2 more findings not shown");
        assert_eq!(last.level(), FindingLevel::Fail);
    }
}
