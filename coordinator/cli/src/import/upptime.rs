//! Imports an Upptime configuration (`.upptimerc.yml`).

use std::time::Duration;

use vigilmon_common::duration;
use vigilmon_common::heartbeat::Cron;
use vigilmon_common::time::Time;

use super::{Id, Import, Kind, Object, Source, Value};

mod site;
#[cfg(test)]
mod tests;
mod variables;

const DEFAULT_INTERVAL: Duration = Duration::from_mins(5);
/// Enough runs to cover a week at the default interval.
const SAMPLED_RUNS: usize = 2100;

pub(super) fn import(source: &Source) -> Result<Import, String> {
    let mut documents = source.documents.iter();
    let config = documents
        .find(|document| !document.get("sites").is_null())
        .ok_or("it has no `sites`")?;
    let Value::List(sites) = config.get("sites") else {
        return Err("`sites` is not a list".to_owned());
    };
    let mut import = Import::default();
    let every = interval(config, &mut import);
    let mut monitors = Vec::new();
    for (site, number) in sites.iter().zip(1..).filter(|(site, _)| !site.is_null()) {
        // A URL can contain a secret, so it is no substitute for a name.
        let name = trimmed(site.get("name")).or(trimmed(site.get("slug")));
        let title = name.map_or_else(|| format!("Site {number}"), str::to_owned);
        match site::monitor(site, &title, every, &mut import) {
            Ok(monitor) => monitors.push(import.add(monitor)),
            Err(reason) => {
                import.skip(Kind::Monitor, &title, reason);
            }
        }
    }
    status_page(config, &monitors, &mut import);

    import.warn(
        "no channel is configured yet, so nobody is notified: Upptime assigns GitHub issues and \
         keeps its notification settings in repository secrets; add a channel with \
         `vigilmon channel add`",
    );
    import.note(
        "confirmation checks replace Upptime's three tries within one run; set `down_after` to \
         tolerate longer interruptions",
    );
    import.note(
        "checks that use TLS also send certificate expiration warnings; set `cert_warn: 0s` to \
         disable them",
    );
    import.note(
        "scheduled maintenance is kept in GitHub issues and is not imported; create upcoming \
         windows with `vigilmon maintenance add`",
    );
    Ok(import)
}

/// A scalar without surrounding whitespace, or `None` if nothing remains.
fn trimmed(value: &Value) -> Option<&str> {
    value.text().map(str::trim).filter(|text| !text.is_empty())
}

/// The usual time between two runs of the uptime workflow.
fn interval(config: &Value, import: &mut Import) -> Duration {
    let Some(expression) = trimmed(config.get("workflowSchedule").get("uptime")) else {
        return DEFAULT_INTERVAL;
    };
    let cron = Cron::parse(expression, "UTC");
    let runs = cron.map(|cron| cron.times_after(Time::EPOCH, SAMPLED_RUNS));
    let runs = runs.unwrap_or_default();
    let mut gaps: Vec<Duration> = runs.windows(2).map(|pair| pair[1].since(pair[0])).collect();
    gaps.sort_unstable();
    let (Some(&median), Some(&longest)) = (gaps.get(gaps.len() / 2), gaps.last()) else {
        import.warn(format!(
            "`workflowSchedule.uptime` is not a valid cron expression, so all monitors run every {}",
            duration::format(DEFAULT_INTERVAL)
        ));
        return DEFAULT_INTERVAL;
    };
    if longest > median * 2 {
        import.warn(format!(
            "`workflowSchedule.uptime` has breaks of up to {}, but all monitors run every {} \
             without a break; add a recurring silence for those times",
            duration::format(longest),
            duration::format(median)
        ));
    }
    median
}

fn status_page(config: &Value, monitors: &[Id], import: &mut Import) {
    let website = config.get("status-website");
    if website.is_null() || config.get("skipGeneratingWebsite").boolean() == Some(true) {
        return;
    }
    let title = trimmed(website.get("name")).unwrap_or("Status");
    if website.get("publish").boolean() == Some(false) {
        let reason = "`publish` is false, and a status page is public; create one with \
            `vigilmon status-page add` if you need it";
        import.skip(Kind::StatusPage, title, reason);
        return;
    }
    let mut page = Object::status_page("status", title);
    for &monitor in monitors {
        page.show(None, monitor);
    }
    if let Some(cname) = trimmed(website.get("cname")) {
        page.fields
            .set("host", site::authority(cname).to_lowercase());
    }
    import.add(page);
    import.note(
        "the logo, introduction, navigation and theme of `status-website` are not imported; set \
         `logo` and `accent` to customize the page",
    );
}
