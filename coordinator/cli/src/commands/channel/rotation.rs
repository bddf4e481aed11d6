//! Displays rotations and their times, and detects a coordinator that has no rotations.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use vigilmon_common::zones;
use vigilmon_proto::v1;
use vigilmon_proto::v1::channel::Kind;

use crate::client::Client;
use crate::failure::{Failure, exit, is_implemented};
use crate::flags::Flags;
use crate::{format, output};

/// The time zone of a rotation. Times are shown in it, because flags are read in it.
pub(crate) struct ShiftZone(TimeZone);

impl ShiftZone {
    /// Falls back to UTC if the name is empty or this host does not know it.
    pub(crate) fn named(name: &str) -> Self {
        Self(zones::get(name).unwrap_or(TimeZone::UTC))
    }

    pub(crate) fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// `Mon 2027-01-04 09:00`.
    pub(crate) fn text(&self, at: Option<&prost_types::Timestamp>) -> String {
        self.format(at, "%a %Y-%m-%d %H:%M")
    }

    /// `Mon 2027-01-04 09:00 CET`.
    pub(crate) fn zoned_text(&self, at: Option<&prost_types::Timestamp>) -> String {
        self.format(at, "%a %Y-%m-%d %H:%M %Z")
    }

    fn format(&self, at: Option<&prost_types::Timestamp>, pattern: &str) -> String {
        let at = format::time(at).and_then(|at| Timestamp::from_millisecond(at.as_millis()).ok());
        let zoned = at.map(|at| at.to_zoned_datetime(self.0.clone()));
        zoned.map_or_else(|| "-".to_owned(), |at| at.strftime(pattern).to_string())
    }
}

/// The settings of a channel that is a rotation.
pub(crate) const fn of(channel: &v1::Channel) -> Option<&v1::RotationChannel> {
    match &channel.kind {
        Some(Kind::Rotation(rotation)) => Some(rotation),
        _ => None,
    }
}

/// Channels that are on call together.
pub(crate) fn names(channels: &[String]) -> String {
    channels.join("+")
}

/// `phone-a until Mon 2027-01-04 09:00 CET`, or `None` for another channel type.
pub(super) fn on_call_text(channel: &v1::Channel) -> Option<String> {
    let on_call = channel.on_call.as_ref()?;
    let mut parts = vec![names(&on_call.channels)];
    if let Some(end) = &on_call.end_time {
        let zone = ShiftZone::named(&channel.time_zone);
        parts.push(format!("until {}", zone.zoned_text(Some(end))));
    }
    parts.extend(on_call.override_id.map(|id| format!("(override {id})")));
    Some(parts.join(" "))
}

pub(super) fn lines(rotation: &v1::RotationChannel) -> Vec<String> {
    let mut lines = format::filled("Members", rotation.members.clone(), ", ");
    for (label, value) in [
        ("Start", rotation.start.clone()),
        ("Shift", format::span_text(rotation.shift.as_ref())),
        ("Hours", rotation.hours.join("; ")),
        ("Otherwise", rotation.otherwise.clone()),
    ] {
        if !value.is_empty() {
            lines.extend(format::wrapped_field(label, &value));
        }
    }
    if rotation.notify_shifts() {
        lines.extend(format::wrapped_field(
            "Notifies",
            "at the start of each shift",
        ));
    }
    lines
}

pub(super) fn to_json(rotation: &v1::RotationChannel) -> Value {
    json!({
        "members": rotation.members,
        "start": format::text(&rotation.start),
        "shift_seconds": format::span(rotation.shift.as_ref()).map(|it| it.as_secs()),
        "hours": rotation.hours,
        "otherwise": format::text(&rotation.otherwise),
        "notify_shifts": rotation.notify_shifts(),
    })
}

pub(crate) fn on_call_json(on_call: &v1::OnCall) -> Value {
    json!({
        "channels": on_call.channels,
        "ends_at": format::time_json(on_call.end_time.as_ref()),
        "override": on_call.override_id,
    })
}

/// Fails if the coordinator is too old. It would read a rotation as a channel without a type.
pub(crate) async fn require_support(client: &Client) -> Result<(), Failure> {
    let request = v1::ListOverridesRequest {
        project: client.project.clone(),
        r#ref: String::new(),
    };
    match is_implemented(client.channels().list_overrides(request).await)? {
        true => Ok(()),
        false => Err(Failure::new(
            exit::FAILED,
            "the coordinator does not support on-call rotations",
            "upgrade the coordinator",
        )),
    }
}

/// An older coordinator drops `notify_shifts`, and omits it from its response.
pub(super) fn warn_if_ignored(flags: &Flags<v1::Channel>, saved: &v1::Channel) {
    if flags.has("notify-shifts") && saved.notify_shifts().is_none() {
        output::note("warning: ignored --notify-shifts; upgrade the coordinator to use it");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_shift_is_shown_in_the_zone_of_the_rotation() {
        let text = |zone: &str, seconds: Option<i64>, override_id| {
            let on_call = v1::OnCall {
                channels: vec!["phone".to_owned(), "mail".to_owned()],
                end_time: seconds.map(|seconds| prost_types::Timestamp { seconds, nanos: 0 }),
                override_id,
            };
            let channel = v1::Channel {
                time_zone: zone.to_owned(),
                on_call: Some(on_call),
                ..Default::default()
            };
            on_call_text(&channel).unwrap()
        };
        let end = Some(1_799_019_000);
        assert_eq!(
            text("Europe/Berlin", end, None),
            "phone+mail until Mon 2027-01-04 00:30 CET"
        );
        assert_eq!(
            text("", end, Some(3)),
            "phone+mail until Sun 2027-01-03 23:30 UTC (override 3)"
        );
        assert_eq!(text("", None, None), "phone+mail");
    }
}
