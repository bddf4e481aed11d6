//! The `alerts` of endpoints: their channels, thresholds, descriptions and reminders.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use vigilmon_common::heartbeat::{SPAN_MAX, proposed_grace};

use super::providers::{self, Settings};
use super::{plain, raw, resolve_defaults, text};
use crate::import::{Document, Id, Import, Kind, Object, Text, Value, limits, names, units};

const MAX_REMINDER_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// A threshold's key in Gatus, its key in Vigilmon, and its default in Gatus.
const THRESHOLDS: [(&str, &str, u32); 2] = [
    ("failure-threshold", "down_after", 3),
    ("success-threshold", "successes", 2),
];

/// An entry of `alerts`, with the provider that supplies its defaults.
struct Alert<'a> {
    name: String,
    own: &'a Value,
    provider: &'a Value,
}

impl<'a> Alert<'a> {
    /// The map that decides a setting: the alert itself, or the provider's `default-alert`.
    fn source(&self, key: &str) -> &'a Value {
        match raw(self.own.get(key)) {
            Some(_) => self.own,
            None => self.provider.get("default-alert"),
        }
    }

    fn value(&self, key: &str) -> &'a Value {
        self.source(key).get(key)
    }

    /// A number, boolean or duration, with the defaults of its variables.
    fn get(&self, key: &str, check: &mut Object) -> Option<String> {
        Some(resolve_defaults(raw(self.value(key))?, check).to_string())
    }

    /// The label that holds the value of `enabled`, if that is a variable.
    fn switch(&self) -> Option<(String, Text)> {
        let value = text(self.value("enabled"))?.with_defaults();
        let key = value.to_string().replace(['$', '{', '}'], "");
        value
            .has_variables()
            .then(|| (names::label(&key, "").0, value))
    }

    fn threshold(&self, key: &str, default: u32, check: &mut Object) -> u32 {
        match self.get(key, check).map(|it| it.parse()) {
            None | Some(Ok(0)) => default,
            Some(Ok(threshold)) => threshold,
            Some(Err(_)) => {
                check.warn(format!("`{key}` is not a number, so {default} applies"));
                default
            }
        }
    }
}

/// The variable that every alert uses for a setting, if there is one and it has no default.
fn shared_variable(alerts: &[Alert<'_>], key: &str) -> Option<Text> {
    let mut values = alerts.iter().map(|alert| text(alert.value(key)));
    let first = values.next().flatten()?;
    let is_shared = values.all(|it| it.as_ref() == Some(&first));
    (is_shared && first.with_defaults().has_variables()).then_some(first)
}

/// The lowest value of a row of [`THRESHOLDS`], with a warning for each alert that has a higher one.
fn lowest_threshold(
    alerts: &[Alert<'_>],
    (key, field, default): (&str, &str, u32),
    monitor: &mut Object,
) -> u32 {
    let thresholds = alerts.iter().map(|it| it.threshold(key, default, monitor));
    let thresholds: Vec<_> = thresholds.collect();
    let lowest = thresholds.iter().copied().min().unwrap_or(default);
    for (alert, threshold) in alerts.iter().zip(thresholds) {
        if threshold != lowest {
            monitor.warn(format!(
                "the `{key}` of {} is {lowest} instead of {threshold}, because all channels \
                 share `{field}`",
                alert.name
            ));
        }
    }
    lowest
}

/// The channels that one configuration of a provider became.
struct Destination {
    channels: Vec<Id>,
    /// How delivery differs, for each check that uses the channels.
    differences: Vec<String>,
}

pub(super) struct Alerts<'a> {
    providers: &'a Value,
    /// By provider and effective settings, so that equal overrides share their channels.
    destinations: HashMap<String, Destination>,
    /// By channel, reminder interval and the label that enables the alert.
    routes: BTreeMap<(Id, Option<Duration>, Option<String>), Id>,
}

impl<'a> Alerts<'a> {
    /// Imports the providers and their group overrides, even if no endpoint uses them.
    pub(super) fn new(providers: &'a Value, import: &mut Import) -> Self {
        let mut alerts = Self {
            providers,
            destinations: HashMap::new(),
            routes: BTreeMap::new(),
        };
        for (name, provider) in providers.entries() {
            let overrides = provider.get("overrides").items().iter();
            for layer in std::iter::once(&Value::Null).chain(overrides) {
                let settings = Settings::merged(&[provider, layer]);
                if !settings.is_incomplete(name)
                    && providers::channels(name, name, &settings).is_ok()
                {
                    alerts.destination(name, plain(layer.get("group")), &settings, import);
                }
            }
        }
        alerts
    }

    /// The alerts that Gatus sends for an endpoint.
    fn active<'b>(&self, endpoint: &'b Value, check: &mut Object) -> Vec<Alert<'b>>
    where
        'a: 'b,
    {
        let alerts = endpoint.get("alerts").items().iter().map(|own| {
            let name = plain(own.get("type")).unwrap_or_default();
            let provider = self.providers.get(&name);
            Alert {
                name,
                own,
                provider,
            }
        });
        let mut alerts: Vec<_> = alerts.collect();
        alerts.retain(|alert| {
            let enabled = alert.get("enabled", check);
            let enabled = enabled.map(|it| Value::Text(it).boolean());
            if enabled == Some(None) && alert.switch().is_none() {
                check.warn(format!(
                    "{} is always notified, because `enabled` of its alert is not a boolean; \
                     remove it from `notify` to disable it",
                    alert.name
                ));
            }
            enabled != Some(Some(false))
        });
        alerts.retain(|it| !it.provider.is_null());
        alerts
    }

    /// Thresholds belong to alerts in Gatus and to the monitor here, so the lowest ones apply.
    pub(super) fn set_thresholds(&self, endpoint: &Value, monitor: &mut Object) {
        let alerts = self.active(endpoint, monitor);
        let [failures, successes] = THRESHOLDS;
        let retries = lowest_threshold(&alerts, failures, monitor) - 1;
        if retries > 0 {
            // Gatus counts failures that are one interval apart.
            let every = limits::duration(&monitor.fields, "every").unwrap_or_else(|| {
                monitor.warn(
                    "`down_after` assumes an interval of 1m, because the interval is a variable",
                );
                Duration::from_secs(60)
            });
            monitor
                .fields
                .set("down_after", every.saturating_mul(retries));
        }
        match shared_variable(&alerts, "success-threshold") {
            Some(variable) => monitor.fields.set("successes", variable),
            None => {
                let lowest = lowest_threshold(&alerts, successes, monitor);
                monitor.fields.set("successes", lowest);
            }
        }
    }

    /// Gatus alerts no sooner than `failure-threshold` intervals after the last push.
    pub(super) fn set_grace(&self, endpoint: &Value, heartbeat: &mut Object) {
        let Some(every) = limits::duration(&heartbeat.fields, "every") else {
            return heartbeat
                .warn("it has the default `grace`, because the interval is a variable");
        };
        let [(key, _, default), _] = THRESHOLDS;
        let alerts = self.active(endpoint, heartbeat);
        let retries = lowest_threshold(&alerts, (key, "grace", default), heartbeat) - 1;
        let grace = every.saturating_mul(retries).max(proposed_grace(every));
        heartbeat.fields.set("grace", grace.min(SPAN_MAX));
    }

    pub(super) fn warn_about_thresholds(&self, endpoint: &Value, heartbeat: &mut Object) {
        for alert in self.active(endpoint, heartbeat) {
            let [failures, successes] =
                THRESHOLDS.map(|(key, _, default)| alert.threshold(key, default, heartbeat));
            if (failures, successes) != (1, 1) {
                heartbeat.warn(format!(
                    "a reported failure alerts immediately, and one success resolves it; Gatus \
                     uses `failure-threshold` {failures} and `success-threshold` {successes}"
                ));
            }
        }
    }

    /// Makes a check notify the channels of its endpoint's alerts.
    pub(super) fn connect(&mut self, endpoint: &Value, check: Id, import: &mut Import) {
        let group = plain(endpoint.get("group"));
        let is_group_variable = text(endpoint.get("group")).is_some_and(|it| it.has_variables());
        let types = endpoint.get("alerts").items().iter();
        for name in types.filter_map(|alert| plain(alert.get("type"))) {
            if self.providers.get(&name).is_null() {
                import.warn(format!(
                    "`{name}` alerts notify nobody, because `alerting` does not configure that \
                     provider; if another file does, import all files together"
                ));
            }
        }
        let mut descriptions = Vec::new();
        for alert in self.active(endpoint, import.object_mut(check)) {
            let mut overrides = alert.provider.get("overrides").items().iter();
            let for_group = overrides.find(|it| group.is_some() && plain(it.get("group")) == group);
            let has_overrides = !alert.provider.get("overrides").items().is_empty();
            if has_overrides && for_group.is_none() && is_group_variable {
                import.object_mut(check).warn(format!(
                    "its group is a variable, so no override of {} applies; check `notify`",
                    alert.name
                ));
            }
            let own = alert.own.get("provider-override");
            let layers = [alert.provider, for_group.unwrap_or(&Value::Null), own];
            let qualifier = match own.entries() {
                [] => for_group.and(group.clone()),
                _ => plain(endpoint.get("name")),
            };
            let settings = Settings::merged(&layers);
            let destination = self.destination(&alert.name, qualifier, &settings, import);
            let channels = destination.channels.clone();
            for difference in &destination.differences {
                import.object_mut(check).warn(difference.as_str());
            }
            for channel in channels {
                self.route(&alert, check, channel, import);
            }
            if alert.name == "custom" && !settings.get("body").is_null() {
                import.note(super::custom::NOTE);
            }
            let description = raw(alert.value("description"));
            descriptions.extend(description.filter(|it| !descriptions.contains(it)));
            if alert.value("send-on-resolved").boolean() != Some(true) {
                import.note(
                    "every notified channel also receives the resolution, even without \
                     `send-on-resolved`",
                );
            }
        }
        let description = Text::with_variables(&descriptions.join("\n")).with_defaults();
        let check = import.object_mut(check);
        match description.literal() {
            Some(literal) => check.describe(literal),
            None => check.fields.set("description", &description),
        }
    }

    fn destination(
        &mut self,
        provider: &str,
        qualifier: Option<String>,
        settings: &Settings,
        import: &mut Import,
    ) -> &Destination {
        let entry = self.destinations.entry(format!("{provider} {settings:?}"));
        entry.or_insert_with(|| {
            let title = match qualifier {
                Some(qualifier) => format!("{provider} {qualifier}"),
                None => provider.to_owned(),
            };
            match providers::channels(provider, &title, settings) {
                Ok(mapped) => Destination {
                    channels: mapped
                        .channels
                        .into_iter()
                        .map(|it| import.add(it))
                        .collect(),
                    differences: mapped.differences,
                },
                Err(reason) => Destination {
                    channels: vec![import.skip(Kind::Channel, &title, reason)],
                    differences: Vec::new(),
                },
            }
        })
    }

    /// Uses `notify` if possible. Reminders and a variable in `enabled` need a route.
    fn route(&mut self, alert: &Alert<'_>, check: Id, channel: Id, import: &mut Import) {
        let object = import.object_mut(check);
        let remind = reminder_interval(alert, object);
        let switch = alert.switch();
        match &switch {
            Some((key, value)) => object.label_with_variables(key, value),
            None => object.notify(channel),
        }
        if remind.is_none() && switch.is_none() {
            return;
        }
        let key = (channel, remind, switch.as_ref().map(|(key, _)| key.clone()));
        let route = *self.routes.entry(key).or_insert_with(|| {
            let purpose = if remind.is_some() {
                "reminders"
            } else {
                "alerts"
            };
            let mut route = Object::route(&format!("{} {purpose}", alert.name));
            route.refer("to", channel);
            if let Some(interval) = remind {
                route
                    .fields
                    .set("remind", interval.min(MAX_REMINDER_INTERVAL));
            }
            if let Some((key, value)) = &switch {
                let labels = Document::Map(vec![(key.clone(), "true".into())]);
                route
                    .fields
                    .edit_map("match", |it| it.set("labels", labels));
                route.warn(format!(
                    "it notifies only if `{value}` is exactly `true` when you run `apply`"
                ));
            }
            import.add(route)
        });
        import.object_mut(route).refer("monitor", check);
    }
}

fn reminder_interval(alert: &Alert<'_>, check: &mut Object) -> Option<Duration> {
    let name = &alert.name;
    let interval = units::go_duration(&alert.get("minimum-reminder-interval", check)?);
    match interval {
        None => check.warn(format!(
            "{name} gets no reminders, because `minimum-reminder-interval` is not a duration"
        )),
        Some(Duration::ZERO) => return None,
        Some(_) => check.warn(format!(
            "the interval between reminders to {name} doubles each time and is at most one day"
        )),
    }
    interval
}
