//! The table of requests in `calls.txt`, which is sent over both gRPC and REST.

use serde_json::{Map, Value};
use vigilmon_proto::json::Rpc;

use super::fixture::IsolationFixture;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Outcome {
    Ok,
    Missing,
    Rejected,
    Denied,
    /// A status that no row can expect.
    Failed,
}

pub(super) struct Call {
    pub(super) rpc: &'static Rpc,
    pub(super) request: Map<String, Value>,
    expected: Outcome,
}

impl Call {
    /// Describes what is wrong with a response, if anything.
    pub(super) fn check(
        &self,
        fixture: &IsolationFixture,
        via: &str,
        (outcome, response): (Outcome, String),
    ) -> Option<String> {
        let request = format!("{via} {}", Value::from(self.request.clone()));
        // Otherwise a typo in the table would pass as a rejection.
        let is_about_victim = || fixture.leak("", &response).is_some();
        if outcome != self.expected || (outcome == Outcome::Rejected && !is_about_victim()) {
            let expected = self.expected;
            return Some(format!(
                "{request}\nis {outcome:?}, not {expected:?}:\n{response}"
            ));
        }
        fixture.leak(&request, &response)
    }
}

/// The table's calls, each preceded by the same call with the victim's project selected.
pub(super) fn all(fixture: &IsolationFixture) -> Vec<Call> {
    let rows = include_str!("calls.txt").lines();
    let mut calls = Vec::new();
    for row in rows.filter(|row| !row.is_empty() && !row.starts_with('#')) {
        let [rpc, expected, request] = row.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("malformed row: {row}");
        };
        let rpc = Rpc::find(rpc).unwrap_or_else(|| panic!("unknown RPC: {row}"));
        let request: Map<_, _> = serde_json::from_str(&fixture.expand(request)).expect(row);
        if rpc.input.field("project").is_some() {
            let mut request = request.clone();
            request.insert("project".to_owned(), fixture.victim.clone().into());
            let expected = Outcome::Denied;
            calls.push(Call {
                rpc,
                request,
                expected,
            });
        }
        let expected = match expected {
            "ok" => Outcome::Ok,
            "missing" => Outcome::Missing,
            "rejected" => Outcome::Rejected,
            "denied" => Outcome::Denied,
            "stream" => continue,
            _ => panic!("unknown outcome: {row}"),
        };
        calls.push(Call {
            rpc,
            request,
            expected,
        });
    }
    // Agents authenticate with their own tokens, which `project_regions` covers.
    let public = Rpc::all().iter().map(|rpc| rpc.name);
    let uncovered: Vec<_> = public
        .filter(|name| !name.starts_with("AgentService/"))
        .filter(|name| calls.iter().all(|call| call.rpc.name != *name))
        .collect();
    assert!(
        uncovered.is_empty(),
        "add rows to calls.txt for {uncovered:?}"
    );
    calls
}
