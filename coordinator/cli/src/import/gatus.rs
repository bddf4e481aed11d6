//! The Gatus importer: endpoints, suites, external endpoints, alerts, maintenance windows and the page.

mod alerts;
mod assertions;
mod body;
mod client;
mod condition;
mod context;
mod custom;
mod endpoint;
mod input;
mod maintenance;
mod providers;
mod suite;
#[cfg(test)]
mod tests;

use vigilmon_common::heartbeat::SPAN_MAX;

use self::alerts::Alerts;
use self::maintenance::Windows;
use super::{Document, Id, Import, Kind, Object, Source, Text, Value, units};

pub(super) fn import(sources: &[Source]) -> Result<Import, String> {
    let config = input::merged(sources)?;
    let mut import = Import::default();
    let mut importer = Importer {
        alerts: Alerts::new(config.get("alerting"), &mut import),
        import,
        windows: Windows::default(),
        page: status_page(config.get("ui")),
        is_page_empty: true,
    };
    // Gatus 3 and earlier call endpoints `services`.
    for key in ["endpoints", "services"] {
        for endpoint in config.get(key).items() {
            importer.endpoint(endpoint);
        }
    }
    for suite in config.get("suites").items() {
        importer.suite(suite);
    }
    for endpoint in config.get("external-endpoints").items() {
        importer.external_endpoint(endpoint);
    }
    Ok(importer.finish(&config))
}

struct Importer<'a> {
    import: Import,
    alerts: Alerts<'a>,
    windows: Windows,
    page: Object,
    is_page_empty: bool,
}

impl Importer<'_> {
    fn endpoint(&mut self, endpoint: &Value) {
        let title = title(endpoint);
        match endpoint::monitors(&title, endpoint, &mut self.import) {
            Ok(monitors) => {
                for (index, mut monitor) in monitors.into_iter().enumerate() {
                    self.alerts.set_thresholds(endpoint, &mut monitor);
                    let id = self.add(endpoint, monitor);
                    // The page has one entry per endpoint, as in Gatus.
                    if index == 0 {
                        self.show(endpoint, id);
                    }
                }
            }
            Err(reason) => {
                self.import.skip(Kind::Monitor, &title, reason);
            }
        }
    }

    fn suite(&mut self, suite: &Value) {
        match suite::monitor(suite, &mut self.import) {
            Ok(mut monitor) => {
                let endpoint = suite::as_endpoint(suite, &mut monitor);
                self.alerts.set_thresholds(&endpoint, &mut monitor);
                let id = self.add(&endpoint, monitor);
                self.show(&endpoint, id);
            }
            Err(reason) => {
                self.import.skip(Kind::Monitor, &title(suite), reason);
            }
        }
    }

    fn external_endpoint(&mut self, endpoint: &Value) {
        let mut heartbeat = Object::heartbeat(&title(endpoint));
        heartbeat.warn(
            "the URL changes; make the job call the ping URL that `vigilmon heartbeat show` \
             prints, with the same `?success=` parameter",
        );
        let interval = endpoint.get("heartbeat").get("interval");
        if let Some(interval) = duration(interval, "heartbeat.interval", &mut heartbeat) {
            heartbeat.fields.set("every", interval);
            self.alerts.set_grace(endpoint, &mut heartbeat);
            heartbeat.fields.set("alarm_before_first_ping", true);
        } else {
            heartbeat.fields.set("every", SPAN_MAX);
            heartbeat.warn(
                "it is never late in Gatus, and late after 400 days here; set `every` to the \
                 job's interval",
            );
        }
        self.alerts.warn_about_thresholds(endpoint, &mut heartbeat);
        let id = self.add(endpoint, heartbeat);
        self.show(endpoint, id);
    }

    /// Adds a check with the settings that endpoints and external endpoints share.
    fn add(&mut self, endpoint: &Value, mut check: Object) -> Id {
        if let Some(group) = plain(endpoint.get("group")) {
            check.qualify(&group);
        }
        if let Some(group) = text(endpoint.get("group")) {
            check.label_with_variables("group", &group.with_defaults());
        }
        for (key, value) in endpoint.get("extra-labels").entries() {
            check.label_with_variables(key, &text(value).unwrap_or_default().with_defaults());
        }
        if flag(endpoint, "enabled", &mut check) == Some(false) {
            check.fields.set("paused", true);
        }
        let id = self.import.add(check);
        self.alerts.connect(endpoint, id, &mut self.import);
        self.windows.add_endpoint(endpoint, id, &mut self.import);
        id
    }

    fn show(&mut self, endpoint: &Value, check: Id) {
        if endpoint.get("enabled").boolean() != Some(false) {
            let group = plain(endpoint.get("group"));
            self.page.show(group.as_deref(), check);
            self.is_page_empty = false;
        }
    }

    fn finish(self, config: &Value) -> Import {
        let mut import = self.import;
        maintenance::add_global(config.get("maintenance"), &mut import);
        if !config.get("remote").get("instances").items().is_empty() {
            import.warn(
                "the endpoints of `remote` instances are not included; import the configuration \
                 of each instance",
            );
        }
        if !config.get("connectivity").is_null() {
            import.note(
                "`connectivity` is not imported; check from several regions so that the quorum \
                 outvotes an agent that loses its connection",
            );
        }
        if !config.get("security").is_null() {
            import.note("no status page is created, because `security` makes Gatus private");
        } else if !self.is_page_empty {
            import.add(self.page);
            let ui = config.get("ui");
            let omitted = ["logo", "description", "buttons", "link", "custom-css"];
            if omitted.iter().any(|key| !ui.get(key).is_null()) {
                import.note("of the `ui` settings, only the title is imported");
            }
        }
        import
    }
}

fn status_page(ui: &Value) -> Object {
    let title = plain(ui.get("title")).or_else(|| plain(ui.get("header")));
    Object::status_page("status", title.as_deref().unwrap_or("Status"))
}

fn title(endpoint: &Value) -> String {
    plain(endpoint.get("name")).unwrap_or_else(|| "unnamed".to_owned())
}

/// The trimmed source text of a setting. Gatus treats an empty setting as absent.
fn raw(value: &Value) -> Option<&str> {
    value.text().map(str::trim).filter(|text| !text.is_empty())
}

/// A setting that keeps its variables.
fn text(value: &Value) -> Option<Text> {
    raw(value).map(Text::with_variables)
}

/// A setting for a place that cannot hold variables, such as a name.
fn plain(value: &Value) -> Option<String> {
    text(value).map(|text| text.with_defaults().to_string())
}

/// A boolean setting. Warns if it has another value, such as a variable.
fn flag(parent: &Value, key: &str, object: &mut Object) -> Option<bool> {
    let value = Value::Text(resolve_defaults(raw(parent.get(key))?, object).to_string()).boolean();
    if value.is_none() {
        object.warn(format!(
            "`{key}` is neither true nor false, so its default applies"
        ));
    }
    value
}

/// A duration, or a variable that holds one. Zero selects the default, as in Gatus.
fn duration(value: &Value, key: &str, object: &mut Object) -> Option<Document> {
    let text = resolve_defaults(raw(value)?, object);
    let Some(literal) = text.literal() else {
        return Some(Document::from(text));
    };
    let parsed = units::go_duration(literal);
    if parsed.is_none() {
        object.warn(format!("`{key}` is not a duration, so its default applies"));
    }
    parsed.filter(|it| !it.is_zero()).map(Document::from)
}

/// Replaces each `${NAME:-default}` in a number or boolean with its default, which `apply` lacks.
fn resolve_defaults(source: &str, object: &mut Object) -> Text {
    let text = Text::with_variables(source);
    let resolved = text.with_defaults();
    if resolved.to_string() != text.to_string() {
        object.warn(format!(
            "`{text}` is replaced with its default, `{resolved}`; edit the value if your \
             deployment sets the variable"
        ));
    }
    resolved
}
