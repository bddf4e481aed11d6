//! Matrix: an unencrypted text message to a room, through the client-server API.
//!
//! The idempotency key is the transaction ID, so the homeserver discards a repeated request.

use std::time::Duration;

use serde_json::json;

use super::{
    DeliveryOutcome, Method, Outgoing, Problems, Reply, Request, Service, Setting, Settings, URL,
    bearer, endpoint, split_endpoint, without_parameter,
};
use crate::notify::chat;

pub static MATRIX: Service = Service {
    name: "matrix",
    title: "Matrix",
    what: "a Matrix channel",
    about: "A Matrix room",
    settings: &[
        Setting::secret(
            URL,
            "--matrix <URL>",
            "URL of the homeserver, such as https://matrix.example.org",
            "Matrix homeserver URL; accepts @FILE or env:NAME",
        )
        .labeled("Homeserver URL"),
        Setting::access_token("Access token of a user who has joined the room"),
        Setting::required(
            ROOM,
            "--room <ID>",
            "Matrix room ID, such as !AbCdEf:example.org",
        )
        .labeled("Room ID"),
    ],
    method: Method::Put,
    headers: bearer,
    check,
    requests,
    classify_response: outcome,
    ..Service::DEFAULT
};

const ROOM: &str = "room";
/// In bytes. A whole event, with the fields that the homeserver adds, is limited to 64 KiB.
const BODY_MAX: usize = 16_000;

fn check(settings: &mut Settings, problems: &mut Problems) {
    // Since room version 12, an ID has no server name.
    let is_id = |id: &str| id.len() > 1 && id.starts_with('!') && !id.contains(char::is_whitespace);
    let message = match settings.get(ROOM) {
        room if is_id(room) => return,
        room if room.starts_with('#') => "is a room alias, not a room ID",
        _ => "is not a room ID",
    };
    problems.add(
        "matrix.room",
        message,
        "use the ID that starts with `!` (in Element: Room settings > Advanced), in single quotes",
    );
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let body = json!({
        "msgtype": "m.text",
        "body": chat::plain_text(&outgoing.message, BODY_MAX),
        // Without it, the homeserver notifies users whose names appear in the text.
        "m.mentions": {},
    });
    let (server, _) = split_endpoint(settings.get(URL), |path| matches!(path, ["_matrix", ..]));
    // Synapse rejects a request that has a token in both the query and the header.
    let server = without_parameter(&server, "access_token");
    let room = endpoint(
        &server,
        &["_matrix", "client", "v3", "rooms", settings.get(ROOM)],
        &[],
    );
    vec![Request {
        url: endpoint(&room, &["send", "m.room.message", &outgoing.key], &[]),
        body: body.to_string(),
    }]
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let error = reply.json();
    let outcome = reply.api_outcome(error["error"].as_str(), settings);
    match reply.status {
        401 => outcome.with_hint("sign in again and set --access-token to the new token"),
        403 => {
            outcome.with_hint("check --room, and that the user has joined the room and may post")
        }
        404 | 405 => {
            outcome.with_hint("set --matrix to the URL of the homeserver, not of a client")
        }
        429 => {
            outcome.with_retry_after(error["retry_after_ms"].as_u64().map(Duration::from_millis))
        }
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::super::ACCESS_TOKEN;
    use super::super::testkit::{failure, outgoing, problems, settings};
    use super::*;
    use crate::notify::body::Body;
    use crate::notify::testkit::START;

    #[test]
    fn the_room_is_encoded_and_the_key_is_the_transaction_id() {
        for path in ["/hs", "/hs/", "/hs/_matrix/client/r0/sync?access_token=x"] {
            let url = format!("https://example.org{path}");
            let settings = settings(&[(URL, &url), (ROOM, "!a/b:example.org")]);
            assert_eq!(
                requests(&settings, &outgoing(Body::of_test(START)))[0].url,
                "https://example.org/hs/_matrix/client/v3/rooms/%21a%2Fb%3Aexample.org\
                /send/m.room.message/msg_1"
            );
        }
    }

    #[test]
    fn only_a_room_id_is_accepted() {
        let check = |room| {
            let url = "https://example.org";
            problems(&MATRIX, &[(URL, url), (ACCESS_TOKEN, "x"), (ROOM, room)]).concat()
        };
        assert_eq!(check("!abc:example.org") + &check("!31hneApxJ_1o-63Dm"), "");
        assert!(check("#ops:example.org").contains("is a room alias"));
        for room in ["!", "ops", "@ann:example.org", "!a:b, !c:d"] {
            assert!(check(room).contains("is not a room ID"), "{room}");
        }
    }

    #[test]
    fn a_rate_limit_pauses_the_channel_for_retry_after_ms() {
        let body = r#"{"errcode":"M_LIMIT_EXCEEDED","retry_after_ms":7500}"#;
        let pause = failure(&MATRIX, &settings(&[]), 429, body).retry_after;
        assert_eq!(pause, Some(Duration::from_millis(7500)));
    }
}
