//! The silences that are active now, described for `doctor` and the dashboard.

use vigilmon_model::matcher::label_texts;
use vigilmon_model::name::Name;
use vigilmon_model::text::abbreviated;
use vigilmon_model::time::Time;

use super::Silence;
use crate::notify::routing::Routing;

/// The active silences with the end of their current window, the latest end first.
#[must_use]
pub fn active(routing: &Routing, now: Time) -> Vec<(&Silence, Time)> {
    let all = routing.silences.iter();
    let mut active: Vec<_> = all
        .filter_map(|silence| Some((silence, silence.holds_until(now)?)))
        .collect();
    active.sort_by_key(|(_, until)| std::cmp::Reverse(*until));
    active
}

/// Whether these silences together leave no channel of the project to notify.
#[must_use]
pub fn cover_all_channels(silences: &[&Silence], routing: &Routing) -> bool {
    let is_held = |channel| silences.iter().any(|it| it.channels.contains(channel));
    silences.iter().any(|it| it.channels.is_empty())
        || (routing.has_alert_channels() && routing.alert_channels().map(|it| &it.id).all(is_held))
}

impl Silence {
    /// The notifications that it holds, such as `warning notifications for db to pager`.
    #[must_use]
    pub fn scope(&self, routing: &Routing) -> String {
        let severities: Vec<_> = self.severity.iter().map(|one| one.as_str()).collect();
        let mut words = vec![severities.join(" and "), "notifications for".to_owned()];
        words.push(match self.monitors.as_slice() {
            [] => "all monitors, heartbeats and incoming alerts".to_owned(),
            names => abbreviated(names.iter().map(Name::as_str)),
        });
        if !self.labels.is_empty() {
            words.push(format!("with {}", label_texts(&self.labels).join(", ")));
        }
        if !self.channels.is_empty() {
            let names = self.channels.iter().map(|id| {
                let channel = routing.channels.get(id);
                channel.map_or("a removed channel", |channel| channel.name.as_str())
            });
            words.push(format!("to {}", abbreviated(names)));
        }
        words.join(" ").trim_start().to_owned()
    }
}
