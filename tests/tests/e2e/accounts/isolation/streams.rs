//! Event streams and the dashboard's live stream.

use prost::Message;
use vigilmon_proto::v1::WatchRequest;
use vigilmon_tests::background::{self, wait_for};
use vigilmon_tests::up::Up;

use super::INTRUDER;
use super::fixture::{IsolationFixture, text};
use super::grpc::Client;

/// Each stream is read up to an event in the intruder's project, which follows the victim's events.
pub(super) fn assert_isolated(up: &Up, fixture: &IsolationFixture) {
    let intruder = &fixture.intruder;
    let client = Client::connect(up, intruder.token());
    let streams = ["", "oldest"].map(|cursor| {
        let request = WatchRequest {
            cursor: cursor.to_owned(),
            ..WatchRequest::default()
        };
        let grpc = wait_for(client.start("EventService/Watch", request.encode_to_vec()));
        let rest = intruder.events(&format!("/events?cursor={cursor}"), &[]);
        (grpc.unwrap(), rest)
    });

    // Only changes in the caller's project may advance the live stream.
    let monitor = fixture.expand("/monitors/$own_monitor");
    intruder.delete(&monitor).data(200);
    let mark = live_mark(up, fixture);
    for signal in ["", "/fail"] {
        let response = background::get(&format!("{}{signal}", fixture.ping_url));
        assert_eq!(response.unwrap().status, 200);
    }
    assert_eq!(live_mark(up, fixture), mark);

    let url = intruder.get("/heartbeats/own-heartbeat/ping-url").data(200);
    background::get(&format!("{}/fail", text(&url["url"]))).unwrap();
    assert_ne!(live_mark(up, fixture), mark);
    for (mut grpc, rest) in streams {
        let rest = rest.map(|event| event.data.to_string());
        let grpc = std::iter::from_fn(|| wait_for(grpc.message()).unwrap());
        let grpc = grpc.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        assert_no_leak(fixture, rest);
        assert_no_leak(fixture, grpc);
    }
}

fn assert_no_leak(fixture: &IsolationFixture, events: impl Iterator<Item = String>) {
    for event in events {
        assert_eq!(fixture.leak("", &event), None);
        if event.contains("own-heartbeat") {
            return;
        }
    }
    panic!("the stream ended before the intruder's own event");
}

/// The first event of the live stream, which contains the project's change counter.
fn live_mark(up: &Up, fixture: &IsolationFixture) -> String {
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let request = client.get(up.url(&format!("/projects/{INTRUDER}/live")));
    let request = request.header("cookie", fixture.member.cookie_header());
    let event = wait_for(async { request.send().await?.chunk().await });
    let event = String::from_utf8(event.unwrap().unwrap().into()).unwrap();
    assert!(event.contains("data:"), "{event}");
    event
}
