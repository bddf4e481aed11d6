//! The settings that all monitor types share: schedule, retries, groups, tags and recipients.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::heartbeat::is_ping_token;

use super::domains::Domains;
use super::notifications::Recipient;
use super::reminders::Reminders;
use super::tables::{Row, Tables};
use super::{Imported, Monitors, checks};
use crate::import::{Id, Import, Kind, Object};

const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);
/// Port monitors, and ping monitors before version 2, have fixed timeouts.
const PORT_TIMEOUT: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum nesting of groups.
const DEPTH_MAX: usize = 64;

struct Converter<'a> {
    tables: &'a Tables,
    recipients: &'a BTreeMap<i64, Recipient>,
    /// Rows of `monitor_notification` by monitor.
    links: BTreeMap<i64, Vec<&'a Row>>,
    /// Rows of `monitor_tag` by monitor.
    tags: BTreeMap<i64, Vec<&'a Row>>,
    /// The ID of the monitor that receives the pushes for each token.
    push_tokens: BTreeMap<String, i64>,
    reminders: Reminders,
    domains: Domains,
}

pub(super) fn import(
    tables: &Tables,
    recipients: &BTreeMap<i64, Recipient>,
    import: &mut Import,
) -> Monitors {
    let mut converter = Converter {
        tables,
        recipients,
        links: tables.grouped("monitor_notification", "monitor_id"),
        tags: tables.grouped("monitor_tag", "monitor_id"),
        push_tokens: push_token_owners(tables),
        reminders: Reminders::default(),
        domains: Domains::new(tables),
    };
    let rows = tables.rows("monitor");
    let entry = |row: &Row| Imported {
        title: title(row),
        checks: Vec::new(),
        is_group: is_group(row),
        is_upside_down: row.flag("upside_down"),
        depth: ancestors(tables, row).len(),
    };
    let mut monitors: Monitors = rows.iter().map(|row| (row.id(), entry(row))).collect();
    for row in rows.iter().filter(|row| !is_group(row)) {
        let groups = ancestors(tables, row);
        let check = converter.add(row, &groups, import);
        for owner in groups.into_iter().chain([row]) {
            if let Some(owner) = monitors.get_mut(&owner.id()) {
                owner.checks.push(check);
            }
        }
    }
    if rows.iter().any(is_group) {
        import.note(
            "groups become the label `group`; their notifications are sent for each member that \
             fails, instead of once for the group",
        );
    }
    converter.reminders.add_routes(import);
    converter.domains.add_monitors(tables, import);
    monitors
}

impl<'a> Converter<'a> {
    fn add(&mut self, row: &Row, groups: &[&Row], import: &mut Import) -> Id {
        let title = title(row);
        let paused = is_paused(row) || groups.iter().any(|group| is_paused(group));
        let channels = self.channels(row);
        self.domains.watch(row, &channels, paused);
        let (kind, object) = if is_push(row) {
            (Kind::Heartbeat, self.heartbeat(row, &title, import))
        } else {
            (Kind::Monitor, monitor(self.tables, row, &title, import))
        };
        let mut object = match object {
            Ok(object) => object,
            Err(reason) => return import.skip(kind, &title, reason),
        };
        if paused {
            object.fields.set("paused", true);
        }
        if let Some(description) = row.trimmed("description") {
            object.describe(&description);
        }
        self.label(row, groups, &mut object);
        self.notify(row, &mut object);
        let mut notifying = vec![row];
        let mut is_inverted = false;
        for group in groups {
            let inherited = self.channels(group);
            let adds_channels = inherited.iter().any(|it| !channels.contains(it));
            is_inverted |= group.flag("upside_down");
            if is_inverted {
                if !inherited.is_empty() {
                    object.warn(
                        "it is in an upside-down group, which is not supported, so the channels \
                         of that group and of the groups above it are not notified",
                    );
                }
                continue;
            }
            if adds_channels && retries(group) > 0 {
                object.warn(
                    "the retries of its group are not imported, so the group's channels are also \
                     notified of shorter outages; raise `down_after` or `grace` to delay them",
                );
            }
            self.notify(group, &mut object);
            notifying.push(*group);
        }
        let check = import.add(object);
        for source in notifying {
            let resend = count(source, "resend_interval");
            if resend > 0 {
                let period = interval(source).saturating_mul(resend);
                let channels = self.channels(source);
                self.reminders.add(check, period, channels, import);
            }
        }
        check
    }

    fn heartbeat(&self, row: &Row, title: &str, import: &mut Import) -> Result<Object, String> {
        if row.flag("upside_down") {
            return Err("a heartbeat cannot be upside down".to_owned());
        }
        let mut heartbeat = Object::heartbeat(title);
        heartbeat.fields.set("every", interval(row));
        if retries(row) > 0 {
            let grace = retry_interval(row).saturating_mul(retries(row));
            heartbeat.fields.set("grace", grace);
            if row.is_from_version_2() {
                heartbeat.warn(
                    "a push with `status=down` opens an incident immediately; its retries apply \
                     only to late pushes, as `grace`",
                );
            }
        }
        heartbeat.fields.set("alarm_before_first_ping", true);
        match row.trimmed("push_token") {
            Some(token) if self.push_tokens.get(&token) != Some(&row.id()) => heartbeat.warn(
                "another push monitor has the same token and receives its pushes; change the job \
                 to the URL that `vigilmon heartbeat show` prints",
            ),
            Some(token) if is_ping_token(&token) => {
                heartbeat.fields.set("token", token);
                import.note(
                    "push tokens are kept: make each job also request its /api/push/ URL at the \
                     coordinator's address, or its heartbeat is reported as missed",
                );
            }
            _ => heartbeat.warn(
                "its push token is not 8 to 128 characters from A-Z a-z 0-9 - . _ ~; change the job \
                 to the URL that `vigilmon heartbeat show` prints",
            ),
        }
        Ok(heartbeat)
    }

    fn label(&self, row: &Row, groups: &[&Row], object: &mut Object) {
        if let Some((group, outer)) = groups.split_first() {
            object.qualify(&title(group));
            object.label("group", &title(group));
            for group in outer {
                object.label("parent_group", &title(group));
            }
        }
        for link in self.tags.get(&row.id()).into_iter().flatten() {
            let tag = link.integer("tag_id");
            let tag = tag.and_then(|id| self.tables.by_id("tag", id));
            if let Some(name) = tag.unwrap_or(link).trimmed("name") {
                object.label(&name, &link.trimmed("value").unwrap_or_default());
            }
        }
    }

    fn notify(&self, source: &Row, object: &mut Object) {
        let recipients = self.recipients_of(source);
        if recipients.len() < self.links.get(&source.id()).map_or(0, Vec::len) {
            object.warn("one of its notifications is not in the file; add a channel to `notify`");
        }
        for recipient in recipients {
            for channel in &recipient.channels {
                object.notify(*channel);
            }
            for warning in &recipient.warnings {
                object.warn(warning.as_str());
            }
        }
    }

    fn recipients_of(&self, row: &Row) -> Vec<&'a Recipient> {
        let links = self.links.get(&row.id()).into_iter().flatten();
        let ids = links.filter_map(|link| link.integer("notification_id"));
        ids.filter_map(|id| self.recipients.get(&id)).collect()
    }

    fn channels(&self, row: &Row) -> BTreeSet<Id> {
        let recipients = self.recipients_of(row).into_iter();
        recipients.flat_map(|it| &it.channels).copied().collect()
    }
}

fn monitor(tables: &Tables, row: &Row, title: &str, import: &mut Import) -> Result<Object, String> {
    let mut monitor = checks::convert(tables, row, title, import)?;
    let every = interval(row);
    monitor.fields.set("every", every);
    let timeout = timeout(row);
    monitor.fields.set("timeout", timeout);
    if monitor.type_name == Some("http") {
        // Uptime Kuma reads the whole body. A latency limit makes the check do the same.
        monitor.options.set("max_latency", timeout);
    }
    if retries(row) > 0 {
        let down_after = retry_interval(row).saturating_mul(retries(row));
        monitor.fields.set("down_after", down_after);
    }
    if row.flag("upside_down") {
        monitor.fields.set("invert", true);
        // Uptime Kuma inverts every failure, even one that shows that the server is reachable.
        match monitor.type_name {
            Some("tcp" | "ping") => {}
            Some("dns") => {
                monitor.warn("it is upside down, and SERVFAIL is now inconclusive instead of up");
            }
            _ => monitor.warn(
                "it is upside down, and a TLS error, a rejected login, an invalid reply or a \
                 failed redirect now counts as down instead of up, because the server is reachable",
            ),
        }
    }
    Ok(monitor)
}

/// The timeout that applies. Every row stores one, but several types ignore it.
fn timeout(row: &Row) -> Duration {
    let default = interval(row) / 5 * 4;
    match row.text("type").as_deref() {
        Some("port") => PORT_TIMEOUT,
        Some("ping") if row.integer("ping_count").is_none() => PING_TIMEOUT,
        Some("mqtt" | "docker") => default,
        _ => seconds(row, "timeout").unwrap_or(default),
    }
}

/// The groups that contain a monitor, innermost first.
fn ancestors<'a>(tables: &'a Tables, row: &Row) -> Vec<&'a Row> {
    let parent = |row: &Row| tables.by_id("monitor", row.integer("parent")?);
    let mut groups: Vec<&Row> = Vec::new();
    let mut next = parent(row);
    while let Some(group) = next {
        if groups.len() == DEPTH_MAX || groups.iter().any(|it| std::ptr::eq(*it, group)) {
            break;
        }
        groups.push(group);
        next = parent(group);
    }
    // A group that was changed to another type keeps its children, but no longer reports on them.
    groups.retain(|group| is_group(group));
    groups
}

/// Uptime Kuma delivers a push to the first active monitor that has its token.
fn push_token_owners(tables: &Tables) -> BTreeMap<String, i64> {
    let rows = tables.rows("monitor").iter();
    let mut rows: Vec<&Row> = rows.filter(|row| is_push(row)).collect();
    rows.sort_by_key(|row| is_paused(row));
    let mut owners = BTreeMap::new();
    for row in rows {
        if let Some(token) = row.trimmed("push_token") {
            owners.entry(token).or_insert_with(|| row.id());
        }
    }
    owners
}

fn is_paused(row: &Row) -> bool {
    row.integer("active") == Some(0)
}

fn is_push(row: &Row) -> bool {
    row.text("type").as_deref() == Some("push")
}

fn is_group(row: &Row) -> bool {
    row.text("type").as_deref() == Some("group")
}

fn title(row: &Row) -> String {
    row.trimmed("name")
        .unwrap_or_else(|| format!("monitor {}", row.id()))
}

fn interval(row: &Row) -> Duration {
    seconds(row, "interval").unwrap_or(DEFAULT_INTERVAL)
}

fn retry_interval(row: &Row) -> Duration {
    seconds(row, "retry_interval").unwrap_or_else(|| interval(row))
}

fn retries(row: &Row) -> u32 {
    count(row, "maxretries")
}

fn count(row: &Row, column: &str) -> u32 {
    row.number(column).map_or(0, |count| count as u32)
}

/// A positive number of seconds, rounded to milliseconds.
fn seconds(row: &Row, column: &str) -> Option<Duration> {
    let milliseconds = (row.number(column)? * 1000.0).round() as u64;
    (milliseconds > 0).then(|| Duration::from_millis(milliseconds))
}
