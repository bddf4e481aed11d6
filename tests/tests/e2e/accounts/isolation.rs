//! One project's admin can neither see nor change another project.
//!
//! The victim project is filled with resources whose names contain [`MARKER`]. The admin of project
//! `intruder` then calls every RPC, REST route, page and stream with the victim's IDs and names. No
//! response may contain a marker or ID that the request did not, and the victim must be unchanged.
//! The lists of RPCs, routes and pages come from the product, so a new one fails until it is covered.

use serde_json::json;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

use self::fixture::{IsolationFixture, MARKER};

mod calls;
mod fixture;
mod grpc;
mod pages;
mod rest;
mod streams;

const INTRUDER: &str = "intruder";

#[test]
fn an_admin_cannot_reach_another_project() {
    attack(&format!("{MARKER}-project"));
}

#[test]
fn an_admin_cannot_reach_the_default_project() {
    attack("default");
}

fn attack(victim: &str) {
    let up = Up::start(&Options::new().args(&["--regions", "eu-west", "--api-rate", "0"]));
    let fixture = IsolationFixture::fill(&up, victim);
    let before = fixture.snapshot();

    let calls = calls::all(&fixture);
    let mut failures = grpc::call_all(&up, &fixture, &calls);
    failures.extend(rest::call_all(&fixture, &calls));
    let by_token = Visitor::with_token(&up, fixture.intruder.token());
    for visitor in [&fixture.member, &by_token] {
        failures.extend(pages::request_all(visitor, &fixture));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    assert_eq!(fixture.snapshot(), before);

    streams::assert_isolated(&up, &fixture);
}

#[test]
fn only_the_admins_of_default_can_select_other_projects() {
    let up = Up::start(&Options::coordinator());
    let operator = Rest::admin(&up);
    operator
        .post("/projects", &json!({"name": "acme"}))
        .data(201);
    operator.get("/monitors?project=acme").data(200);
    for role in ["editor", "viewer"] {
        let token = operator.with_role(role);
        token.get("/monitors?project=acme").error(403);
        let visitor = Visitor::with_token(&up, token.token());
        visitor.get("/projects/acme/incidents").expect(403);
    }
}
