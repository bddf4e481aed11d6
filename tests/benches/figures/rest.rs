//! The coordinator CPU time of REST calls relative to the same gRPC calls, and the latency of a page
//! of monitors in a large installation.

use std::time::{Duration, Instant};

use serde_json::json;
use tonic::transport::Channel;
use vigilmon_proto::v1;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::{Options, REGIONS, Up};

use crate::api::{self, authorized};
use crate::usage::cpu;

/// Monitors during the CPU comparison. With few, background work does not hide the difference.
const FEW_MONITORS: usize = 100;
const MANY_MONITORS: usize = 10_000;
const PAGE_SIZE: usize = 20;
const RATIO_MAX: f64 = 1.5;
const PAGE_TIME_MAX: Duration = Duration::from_millis(20);
/// The protocols alternate, so that a change in the machine's load affects both.
const ROUNDS: usize = 3;
/// Long enough for the kernel's CPU accounting, which counts hundredths of a second.
const ROUND_TIME: Duration = Duration::from_secs(1);
const PAGE_SAMPLES: usize = 300;

pub(crate) fn print() {
    let mut up = Up::start(&Options::coordinator().args(&["--api-rate", "0"]));
    for region in REGIONS {
        up.cli().ok(&["region", "add", region]);
    }
    let coordinator = up.process().id();
    wait_for(async {
        let client = Client::connect(&up).await;
        client.add_monitors(0..FEW_MONITORS).await;
        println!("\nREST / gRPC, coordinator CPU per call (limit {RATIO_MAX}):");
        for (name, call) in [
            ("get one monitor", Call::Get),
            ("page of 100", Call::List(100)),
            ("update a monitor", Call::Update),
        ] {
            let (mut rest, mut grpc) = (Cost::default(), Cost::default());
            for _ in 0..ROUNDS {
                rest.add(coordinator, async |n| client.rest(call, n).await)
                    .await;
                grpc.add(coordinator, async |n| client.grpc(call, n).await)
                    .await;
            }
            let (rest, grpc) = (rest.micros_per_call(), grpc.micros_per_call());
            let ratio = rest / grpc;
            let verdict = verdict(ratio <= RATIO_MAX);
            println!("  {name:<17} {ratio:.2}   ({rest:.0} µs / {grpc:.0} µs){verdict}");
        }

        client.add_monitors(FEW_MONITORS..MANY_MONITORS).await;
        println!("\nREST, one page of {MANY_MONITORS} monitors (limit {PAGE_TIME_MAX:?}):");
        let pages = MANY_MONITORS / PAGE_SIZE;
        for (name, page) in [("first", 1), ("middle", pages / 2), ("last", pages)] {
            let times = client.page_times(page).await;
            let (p50, p99) = (times[PAGE_SAMPLES / 2], times[PAGE_SAMPLES * 99 / 100]);
            let verdict = verdict(p99 < PAGE_TIME_MAX);
            println!("  {name:<7} p50 {p50:.1?}, p99 {p99:.1?}{verdict}");
        }
    });
}

const fn verdict(is_within_limit: bool) -> &'static str {
    if is_within_limit {
        ""
    } else {
        "   OVER THE LIMIT"
    }
}

fn name(number: usize) -> String {
    format!("load-{number:05}")
}

#[derive(Clone, Copy)]
enum Call {
    Get,
    List(i32),
    Update,
}

#[derive(Default)]
struct Cost {
    calls: usize,
    cpu_seconds: f64,
}

impl Cost {
    /// Repeats a call for one round. Its argument is the number of earlier calls.
    async fn add(&mut self, coordinator: u32, call: impl AsyncFn(usize)) {
        let (start, before) = (Instant::now(), cpu(coordinator));
        while start.elapsed() < ROUND_TIME {
            call(self.calls).await;
            self.calls += 1;
        }
        self.cpu_seconds += cpu(coordinator) - before;
    }

    fn micros_per_call(&self) -> f64 {
        self.cpu_seconds * 1e6 / self.calls as f64
    }
}

/// One persistent connection for each protocol.
struct Client {
    http: reqwest::Client,
    monitors_url: String,
    channel: Channel,
    token: String,
}

impl Client {
    async fn connect(up: &Up) -> Self {
        let http = reqwest::Client::builder().no_proxy().build();
        Self {
            http: http.expect("the settings are valid"),
            monitors_url: up.url("/api/v1/monitors"),
            channel: api::connect(up).await,
            token: api::token(up),
        }
    }

    /// No agent connects, so the monitors are never checked.
    async fn add_monitors(&self, numbers: std::ops::Range<usize>) {
        let specs = numbers.map(|number| (name(number), api::http_spec(number)));
        api::add_monitors(self.channel.clone(), &self.token, specs).await;
    }

    async fn rest(&self, call: Call, number: usize) {
        let url = &self.monitors_url;
        let request = match call {
            Call::Get => self.http.get(format!("{url}/{}", name(0))),
            Call::List(size) => self.http.get(format!("{url}?page_size={size}")),
            Call::Update => {
                let body = json!({"spec": {"labels": {"call": number.to_string()}}});
                self.http.patch(format!("{url}/{}", name(0))).json(&body)
            }
        };
        self.send(request).await;
    }

    async fn grpc(&self, call: Call, number: usize) {
        let mut monitors = MonitorServiceClient::new(self.channel.clone());
        let result = match call {
            Call::Get => {
                let request = v1::GetMonitorRequest {
                    r#ref: name(0),
                    ..Default::default()
                };
                monitors
                    .get_monitor(authorized(request, &self.token))
                    .await
                    .map(drop)
            }
            Call::List(page_size) => {
                let request = v1::ListMonitorsRequest {
                    page_size,
                    ..Default::default()
                };
                monitors
                    .list_monitors(authorized(request, &self.token))
                    .await
                    .map(drop)
            }
            Call::Update => {
                let spec = v1::MonitorSpec {
                    labels: [("call".to_owned(), number.to_string())].into(),
                    ..Default::default()
                };
                let request = v1::UpdateMonitorRequest {
                    r#ref: name(0),
                    monitor: Some(v1::Monitor {
                        spec: Some(spec),
                        ..Default::default()
                    }),
                    update_mask: Some(prost_types::FieldMask {
                        paths: vec!["spec.labels".to_owned()],
                    }),
                    ..Default::default()
                };
                monitors
                    .update_monitor(authorized(request, &self.token))
                    .await
                    .map(drop)
            }
        };
        result.expect("the call succeeds");
    }

    /// The latencies of repeated requests for a page, in ascending order.
    async fn page_times(&self, page: usize) -> Vec<Duration> {
        let url = format!("{}?page={page}", self.monitors_url);
        let first = name((page - 1) * PAGE_SIZE);
        let mut times = Vec::with_capacity(PAGE_SAMPLES);
        for _ in 0..PAGE_SAMPLES {
            let start = Instant::now();
            let body = self.send(self.http.get(&url)).await;
            times.push(start.elapsed());
            assert!(String::from_utf8_lossy(&body).contains(&first), "{url}");
        }
        times.sort();
        times
    }

    async fn send(&self, request: reqwest::RequestBuilder) -> bytes::Bytes {
        let response = request.bearer_auth(&self.token).send().await;
        let response = response.expect("the coordinator responds");
        assert_eq!(response.status(), 200, "{}", response.url());
        response.bytes().await.expect("the body is complete")
    }
}
