//! The failed responses of an incident, in the CLI, on its page and in the REST API.

use axum::extract::State;
use axum::http::StatusCode;
use vigilmon_tests::background::{Served, Shared};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::{Fixture, WAIT_TIMEOUT};

type Response = (StatusCode, &'static str, &'static str);

#[test]
fn a_resolved_incident_shows_its_first_response_and_request_id_after_a_restart() {
    let site = Served::start(axum::Router::new().fallback(
        |State(state): State<Shared<Response>>| async move {
            let (status, id, body) = *state.lock();
            (status, [("x-request-id", id)], body)
        },
    ));
    let mut fixture = Fixture::start();
    fixture.add_monitor("api", &format!("http://{}/", site.address()), &[]);
    *site.lock() = (
        StatusCode::SERVICE_UNAVAILABLE,
        "7f3a91",
        "pool exhausted <script>\u{1b}[2J postgres://app:hunter2@db",
    );
    let opened = fixture.wait_for("incident.opened", "api");
    let id = opened.incident();
    assert!(!opened.body.to_string().contains("pool exhausted"));
    let checked = fixture.cli.run(&["monitor", "check", "api"]);
    assert_eq!(
        checked
            .out
            .matches(r"pool exhausted <script>\u{1b}")
            .count(),
        1,
        "{checked:?}"
    );

    *site.lock() = (StatusCode::BAD_GATEWAY, "b2c4d6", "still restarting");
    wait::until_true_slow("the second failure is stored", WAIT_TIMEOUT, || {
        fixture
            .cli
            .ok(&["monitor", "results", "api"])
            .contains("Bad Gateway")
    });
    *site.lock() = Response::default();
    fixture.wait_for("incident.resolved", "api");
    fixture.restart();

    let (rest, visitor) = (Rest::admin(&fixture.up), Visitor::operator(&fixture.up));
    let outputs = || {
        let path = format!("/incidents/{id}");
        [
            fixture.cli.ok(&["incident", "why", id]),
            fixture.cli.json(&["incident", "show", id]).to_string(),
            rest.get(&path).data(200).to_string(),
            visitor.open(&path).expect(200).body,
        ]
    };
    for output in outputs() {
        let places = [
            "pool exhausted",
            "x-request-id 7f3a91",
            "still restarting",
            "x-request-id b2c4d6",
        ]
        .map(|it| output.find(it));
        assert!(places[0].is_some() && places.is_sorted(), "{output}");
        assert!(!output.contains("hunter2"), "{output}");
    }
    assert!(!outputs()[3].contains("exhausted <script>"));
    assert!(
        !rest
            .get("/incidents")
            .data(200)
            .to_string()
            .contains("7f3a91")
    );

    fixture.cli.ok(&["monitor", "remove", "api"]);
    assert!(outputs().iter().all(|it| !it.contains("7f3a91")));
}
