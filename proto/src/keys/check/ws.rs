//! The keys and the message of WebSocket checks.

use vigilmon_common::monitor::{Escaped, OptionsDraft, WsDraft, WsSpec};
use vigilmon_common::problem::Problems;

use super::{Family, SpecKey, SpecTable, WireKind, check_type, http, oauth, shared, with_options};
use crate::convert::spec::text;
use crate::v1;

pub(in crate::keys) const TYPE: SpecKey = check_type(
    "ws",
    "WebSocket",
    Family::Web,
    &KEYS,
    kind!(Ws),
    "Open a WebSocket connection, and optionally exchange messages",
);

#[rustfmt::skip] // one key per row
static KEYS: SpecTable = SpecTable {
    noun: "a WebSocket check",
    keys: keys_with_tls![
        shared::web_url(check!(Ws, "ws", url)).help("WebSocket URL to check, with ws:// or wss://")
            .example("wss://example.com/live")
            .flag("--ws <URL>"),
        shared::send(check!(Ws, "ws", send)).example("ping"),
        shared::expect(check!(Ws, "ws", expect)).help("Text that one of the messages must contain")
            .label("Message contains").assertion("a message contains").example("pong")
            .hint("Without it, a successful upgrade is sufficient."),
        shared::header(check!(Ws, "ws", headers)).example("Origin: https://example.com"),
        shared::basic(check!(Ws, "ws", basic)),
        shared::bearer(check!(Ws, "ws", bearer)),
        oauth::token_url(check!(Ws, "ws", oauth_token_url)),
        oauth::client(check!(Ws, "ws", oauth_client)),
        oauth::scope(check!(Ws, "ws", oauth_scope)),
        oauth::audience(check!(Ws, "ws", oauth_audience)),
        oauth::auth(check!(Ws, "ws", oauth_auth)),
        shared::proxy(check!(Ws, "ws", proxy)),
    ],
    one_of: None,
};

pub(super) fn to_wire(spec: &WsSpec) -> v1::CheckKind {
    let request = http::to_wire(&spec.request);
    let ws = v1::WsCheck {
        url: request.url,
        send: Escaped::text(spec.send.as_ref()),
        expect: Escaped::text(spec.expect.as_ref()),
        headers: request.headers,
        basic: request.basic,
        bearer: request.bearer,
        proxy: request.proxy,
        oauth_token_url: request.oauth_token_url,
        oauth_client: request.oauth_client,
        oauth_scope: request.oauth_scope,
        oauth_audience: request.oauth_audience,
        oauth_auth: request.oauth_auth,
    };
    with_options(WireKind::Ws(ws), &spec.options())
}

pub(super) fn from_wire(
    wire: &v1::WsCheck,
    options: OptionsDraft,
    problems: &mut Problems,
) -> WsDraft {
    let wire = wire.clone();
    let request = v1::HttpSpec {
        url: wire.url,
        headers: wire.headers,
        basic: wire.basic,
        bearer: wire.bearer,
        proxy: wire.proxy,
        oauth_token_url: wire.oauth_token_url,
        oauth_client: wire.oauth_client,
        oauth_scope: wire.oauth_scope,
        oauth_audience: wire.oauth_audience,
        oauth_auth: wire.oauth_auth,
        ..v1::HttpSpec::default()
    };
    let request = http::from_wire(&request, problems);
    WsDraft {
        url: request.url,
        send: text(&wire.send),
        expect: text(&wire.expect),
        header: request.header,
        basic: request.basic,
        bearer: request.bearer,
        oauth: request.oauth,
        proxy: request.proxy,
        options,
    }
}
