//! The keys and the message of MQTT checks.

use vigilmon_common::monitor::{Escaped, MqttDraft, MqttSpec, OptionsDraft};

use super::{Family, SpecKey, SpecTable, WireKind, check_type, shared, with_options};
use crate::convert::spec::text;
use crate::keys::ValueType::{Boolean, Text};
use crate::keys::key;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "mqtt",
    "MQTT",
    Family::Data,
    &KEYS,
    kind!(Mqtt),
    "Connect to an MQTT broker, and optionally wait for a message",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "an MQTT check",
    keys: keys_with_tls![
        shared::server_url(check!(Mqtt, "mqtt", url)).example("mqtt://monitor@broker.internal:1883")
            .flag_with_help("--mqtt <URL>", "MQTT broker to check, as an mqtt:// or mqtts:// URL; accepts @FILE or env:NAME"),
        shared::password(check!(Mqtt, "mqtt", password)),
        key("topic", Text(check!(Mqtt, "mqtt", topic)), "Topic filter to subscribe to; the check waits for a message")
            .flag("--topic <FILTER>")
            .label("Topic").example("sensors/+/status").hint("Without a topic, a successful login is sufficient."),
        shared::expect(check!(Mqtt, "mqtt", expect)).help("Text that every retained message, or else the first message, must contain")
            .label("Message contains").assertion("message contains").example("online").hint(""),
        key("ignore_retained", Boolean(check!(Mqtt, "mqtt", ignore_retained)), "Skip retained messages, and wait for a new one")
            .flag("--ignore-retained <BOOL>")
            .label("Ignore retained messages").hint("A retained message outlives its publisher."),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &MqttSpec) -> v1::CheckKind {
    let mqtt = v1::MqttCheck {
        url: spec.url.to_url(),
        password: spec.url.exposed_password(),
        topic: spec.topic().to_owned(),
        expect: Escaped::text(spec.expect()),
        ignore_retained: spec.ignores_retained(),
    };
    with_options(WireKind::Mqtt(mqtt), &spec.options)
}

pub(super) fn from_wire(wire: &v1::MqttCheck, options: OptionsDraft) -> MqttDraft {
    MqttDraft {
        url: text(&wire.url),
        password: wire.password.as_deref().map(Into::into),
        topic: text(&wire.topic),
        expect: text(&wire.expect),
        ignore_retained: wire.ignore_retained,
        options,
    }
}
