//! Which responses count although the agent stalled during the check.

use std::net::SocketAddr;
use std::sync::mpsc;
use std::time::Duration;

use tokio::sync::mpsc::unbounded_channel;
use vigilmon_model::monitor::{HttpDraft, OptionsDraft, TcpDraft, WsDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::schedule::CheckSpec;

use super::multistep::{spec_with, step};
use super::support::*;
use crate::check::{Checker, TimeLimits};
use crate::probe::CheckOutput;

/// The stall takes more than a fifth of this.
const SHORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs a check against a server that returns the status in the path, such as `/504`. The agent
/// stalls while it waits for the first response.
async fn stalled(spec: impl FnOnce(SocketAddr) -> CheckSpec) -> CheckOutput {
    stalled_within(TEST_TIMEOUT, spec).await
}

async fn stalled_within(
    timeout: Duration,
    spec: impl FnOnce(SocketAddr) -> CheckSpec,
) -> CheckOutput {
    let (received, mut requests) = unbounded_channel();
    let (resume, resumed) = mpsc::channel::<()>();
    let (address, _) = serve_with(move |request| {
        let _ = received.send(());
        let _ = resumed.recv();
        response(
            &format!("{} Status", &request["GET /".len()..][..3]),
            &[],
            b"",
        )
    });
    let stall = async {
        requests.recv().await;
        // Block the runtime's only thread.
        std::thread::sleep(Duration::from_secs(1));
        drop(resume);
    };
    let checker = Checker {
        limits: TimeLimits::default(),
        ..checker()
    };
    let spec = spec(address);
    tokio::join!(checker.check_once(&spec, timeout), stall).0
}

fn steps(address: SocketAddr, paths: &[&str]) -> CheckSpec {
    let steps = paths.iter().map(|path| step(path)).collect();
    spec_with(&format!("http://{address}"), steps, OptionsDraft::default())
}

#[tokio::test]
async fn an_unexpected_server_error_is_down_despite_a_stall() {
    let http = |address| spec(&format!("http://{address}/504"), contains("fine"));
    let checked = stalled(http).await;
    assert_eq!(
        down(&checked),
        (ReasonCode::HttpStatus, "504 Gateway Timeout")
    );
    let kind = http(checked.trace.as_ref().unwrap().address.unwrap()).kind;
    assert_eq!(checked.inverted(&kind).outcome, Outcome::Up);

    let websocket = |address| {
        spec_of(WsDraft {
            url: Some(format!("ws://{address}/502")),
            ..WsDraft::default()
        })
    };
    assert_eq!(down(&stalled(websocket).await).0, ReasonCode::WsHandshake);
}

#[tokio::test]
async fn a_pass_counts_only_after_a_short_stall() {
    let specs: [fn(SocketAddr) -> CheckSpec; 3] = [
        |address| spec(&format!("http://{address}/200"), HttpDraft::default()),
        |address| steps(address, &["/200", "/200"]),
        |address| {
            spec_of(TcpDraft {
                address: Some(address.to_string()),
                send: Some("GET /200 HTTP/1.1\r\n\r\n".to_owned()),
                expect: Some("200".to_owned()),
                ..TcpDraft::default()
            })
        },
    ];
    for spec in specs {
        assert_eq!(stalled(spec).await.outcome, Outcome::Up);
        let checked = stalled_within(SHORT_TIMEOUT, spec).await;
        assert_eq!(inconclusive(&checked).0, ReasonCode::AgentOverload);
    }
}

#[tokio::test]
async fn a_response_that_is_slow_after_a_short_stall_is_neither_degraded_nor_down() {
    let limit = Duration::from_millis(500);
    let check = async |has_steps: bool, options: OptionsDraft| {
        stalled(|address| match has_steps {
            true => spec_with(&format!("http://{address}"), vec![step("/200")], options),
            false => {
                let http = HttpDraft {
                    degraded_latency: options.degraded_latency,
                    max_latency: options.max_latency,
                    ..HttpDraft::default()
                };
                spec(&format!("http://{address}/200"), http)
            }
        })
        .await
    };
    for has_steps in [false, true] {
        let degraded = OptionsDraft {
            degraded_latency: Some(vec![limit]),
            ..OptionsDraft::default()
        };
        let checked = check(has_steps, degraded).await;
        assert_eq!(checked.outcome, Outcome::Up);
        assert!(checked.is_slowness_excused);
        let down = OptionsDraft {
            max_latency: Some(limit),
            ..OptionsDraft::default()
        };
        let checked = check(has_steps, down).await;
        assert_eq!(inconclusive(&checked).0, ReasonCode::AgentOverload);
    }
}

#[tokio::test]
async fn an_expected_server_error_is_evaluated_like_any_other_response() {
    for (timeout, http) in [
        (SHORT_TIMEOUT, HttpDraft::default()),
        (TEST_TIMEOUT, contains("maintenance")),
    ] {
        let http = HttpDraft {
            expect_status: Some("503".to_owned()),
            ..http
        };
        let checked = stalled_within(timeout, |address| {
            spec(&format!("http://{address}/503"), http)
        })
        .await;
        assert_eq!(inconclusive(&checked).0, ReasonCode::AgentOverload);
    }
}

#[tokio::test]
async fn a_server_error_in_any_step_is_down_despite_a_stall() {
    for paths in [["/504", "/200"], ["/200", "/504"]] {
        let checked = stalled(|address| steps(address, &paths)).await;
        assert_eq!(down(&checked).0, ReasonCode::HttpStatus, "{paths:?}");
    }
}

#[tokio::test]
async fn other_results_of_steps_are_inconclusive_after_a_stall() {
    for paths in [["/200", "/401"], ["/401", "/504"]] {
        let checked = stalled(|address| steps(address, &paths)).await;
        let (code, text) = inconclusive(&checked);
        assert_eq!(code, ReasonCode::AgentOverload);
        assert!(
            text.starts_with("step 1") && text.contains("stalled"),
            "{text}"
        );
    }
}
