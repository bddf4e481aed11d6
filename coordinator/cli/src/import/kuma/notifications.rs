//! Converts Uptime Kuma's notifications to channels.

use std::collections::BTreeMap;

use vigilmon_common::zones;

use super::tables::Tables;
use crate::import::{Id, Import, Kind, Object, Value};

mod services;
#[cfg(test)]
mod tests;
mod webhook;

/// What replaces one notification.
pub(super) struct Recipient {
    /// Includes skipped channels, so that each check that loses one gets a warning.
    pub(super) channels: Vec<Id>,
    /// Differences in who is notified, for each check that uses the notification.
    pub(super) warnings: Vec<String>,
}

/// The settings of one notification, and the differences found while converting them.
struct Notification<'a> {
    title: &'a str,
    config: &'a Value,
    check_warnings: Vec<String>,
}

impl<'a> Notification<'a> {
    /// A setting without surrounding whitespace, or `None` if nothing remains.
    fn get(&self, key: &str) -> Option<&'a str> {
        let text = self.config.get(key).text();
        text.map(str::trim).filter(|text| !text.is_empty())
    }

    fn require(&self, key: &str) -> Result<&'a str, String> {
        self.get(key).ok_or_else(|| format!("it has no `{key}`"))
    }

    fn is_enabled(&self, key: &str) -> bool {
        self.config.get(key).boolean() == Some(true)
    }

    /// A channel with required settings, given as pairs of Vigilmon's key and Uptime Kuma's key.
    /// Validation puts a variable in the place of a missing one.
    fn channel(&self, service: &'static str, keys: &[(&str, &str)]) -> Object {
        let mut channel = Object::channel(self.title, service);
        for (ours, theirs) in keys {
            channel
                .options
                .set(ours, self.get(theirs).unwrap_or_default());
        }
        channel
    }

    fn copy_optional(&self, channel: &mut Object, ours: &str, theirs: &str) {
        if let Some(value) = self.get(theirs) {
            channel.options.set(ours, value);
        }
    }

    /// Records that alerts may reach other recipients than before.
    fn warn_checks(&mut self, text: &str) {
        let warning = format!("notification \"{}\" {text}", self.title);
        self.check_warnings.push(warning);
    }
}

/// Adds the channels, and returns them by notification ID.
///
/// Uptime Kuma does not evaluate the `active` column when it sends a notification.
pub(super) fn import(tables: &Tables, import: &mut Import) -> BTreeMap<i64, Recipient> {
    let zone = tables.setting("serverTimezone");
    let zone = zone.as_ref().and_then(|zone| zone.as_str());
    let zone = zone.filter(|zone| *zone != "UTC" && zones::get(zone).is_some());
    let mut recipients = BTreeMap::new();
    for row in tables.rows("notification") {
        let title = row.trimmed("name");
        let title = title.unwrap_or_else(|| format!("Notification {}", row.id()));
        let config = row.text("config").map(|json| Value::from_json(&json));
        let config = config.and_then(Result::ok).unwrap_or_default();
        let mut notification = Notification {
            title: &title,
            config: &config,
            check_warnings: Vec::new(),
        };
        let mut ids = Vec::new();
        match services::channels(&mut notification) {
            Ok(channels) if channels.is_empty() => {
                ids.push(import.skip(Kind::Channel, &title, "it has no recipients"));
            }
            Ok(channels) => {
                for mut channel in channels {
                    if let Some(zone) = zone {
                        channel.fields.set("tz", zone);
                    }
                    ids.push(import.add(channel));
                }
                import.note(
                    "channels use Vigilmon's message format and always receive resolutions; custom \
                     message templates, sounds and icons are not imported, and the priority follows \
                     the monitor's `severity`",
                );
            }
            Err(reason) => ids.push(import.skip(Kind::Channel, &title, reason)),
        }
        let recipient = Recipient {
            channels: ids,
            warnings: notification.check_warnings,
        };
        recipients.insert(row.id(), recipient);
    }
    recipients
}
