//! The keys and the message of Redis checks.

use vigilmon_common::monitor::{OptionsDraft, RedisDraft, RedisSpec};

use super::shared::{password, server_url};
use super::{Family, SpecKey, SpecTable, WireKind, check_type, with_options};
use crate::convert::spec::text;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "redis",
    "Redis",
    Family::Data,
    &KEYS,
    kind!(Redis),
    "Log in to a Redis or Valkey server and send PING",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a Redis check",
    keys: keys_with_tls![
        server_url(check!(Redis, "redis", url)).example("redis://cache.internal:6379/0")
            .flag_with_help("--redis <URL>", "Redis or Valkey server to log in to; accepts @FILE or env:NAME"),
        password(check!(Redis, "redis", password)),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &RedisSpec) -> v1::CheckKind {
    let redis = v1::RedisCheck {
        url: spec.url.to_url(),
        password: spec.url.exposed_password(),
    };
    with_options(WireKind::Redis(redis), &spec.options)
}

pub(super) fn from_wire(wire: &v1::RedisCheck, options: OptionsDraft) -> RedisDraft {
    RedisDraft {
        url: text(&wire.url),
        password: wire.password.clone().map(Into::into),
        options,
    }
}
