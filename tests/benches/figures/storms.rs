//! Thousands of simultaneous outages. Each measurement is compared with a reference from the same
//! run.
//!
//! The outages are jobs that report a failure: they reach the outbox like those of monitors, and no
//! agent competes for the CPU. `VIGILMON_BENCH_OUTAGES` sets their number.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::routing::post;
use bytes::Bytes;
use tokio::task::JoinSet;
use vigilmon_common::notify::delivery::Limits;
use vigilmon_tests::background::{Served, Shared, wait_for};
use vigilmon_tests::slack::Slack;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::{api, env_number, heartbeats};

const OUTAGES: u64 = 3_000;
const CHANNELS: usize = 20;
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(300);

/// A minimal webhook receiver that only records each body and its arrival time.
type Sink = Served<Vec<(Instant, Bytes)>>;

pub(crate) fn print() {
    let outages = env_number("VIGILMON_BENCH_OUTAGES", OUTAGES) as usize;
    println!("\nstorms, {outages} outages at once:");
    requests(outages);

    let (without, bodies) = webhooks(outages, false);
    let (with, _) = webhooks(outages, true);
    let bare = bare_client(bodies);
    println!(
        "  {CHANNELS} channels, one hanging: the others take {with:.2} s, {without:.2} s without it: \
         {:.2} x   (target <= 1.1)",
        with / without
    );
    let messages = (outages * (CHANNELS - 1)) as f64;
    println!(
        "  stored and delivered: {:.0}/s, a bare client {:.0}/s: {:.2}   (target >= 0.25)",
        messages / without,
        messages / bare,
        bare / without
    );
}

fn requests(outages: usize) {
    let (up, sink, slack) = (Up::start(&Options::new()), sink(), Slack::start());
    let cli = up.cli();
    cli.ok(&["channel", "add", "team", "--slack", &slack.url()]);
    cli.ok(&["channel", "add", "hook", "--webhook", &url(&sink, "take")]);
    fail_all(&up, outages);
    wait_for_last(&sink, outages);
    wait::until_true_slow(
        "no notification is pending for the chat channel",
        DELIVERY_TIMEOUT,
        || cli.rows(&["channel", "deliveries", "team"])[0]["result"] == "sent",
    );
    let (chat, hook) = (slack.posts().len(), sink.lock().len());
    println!(
        "  requests: {chat} to a chat, {hook} to a webhook: 1/{}   (target <= 1/100)",
        hook / chat
    );
}

/// Returns the seconds from the first failure to the last notification on the responsive channels,
/// and the request bodies.
fn webhooks(outages: usize, one_hangs: bool) -> (f64, Vec<Bytes>) {
    let (up, sink) = (Up::start(&Options::new()), sink());
    let paths = ["take"; CHANNELS - 1]
        .into_iter()
        .chain(one_hangs.then_some("hang"));
    for (n, path) in paths.enumerate() {
        up.cli().ok(&[
            "channel",
            "add",
            &format!("c{n}"),
            "--webhook",
            &url(&sink, path),
        ]);
    }
    let start = fail_all(&up, outages);
    let duration = wait_for_last(&sink, outages * (CHANNELS - 1)) - start;
    let bodies = sink.lock().drain(..).map(|(_, body)| body).collect();
    (duration.as_secs_f64(), bodies)
}

fn bare_client(bodies: Vec<Bytes>) -> f64 {
    let sink = sink();
    let start = post_all(
        bodies
            .into_iter()
            .map(|body| (url(&sink, "take"), body))
            .collect(),
    );
    start.elapsed().as_secs_f64()
}

/// Creates heartbeats and reports a failure for each. Returns the time of the first failure.
pub(crate) fn fail_all(up: &Up, outages: usize) -> Instant {
    let jobs = (0..outages).map(|n| (format!("job-{n}"), heartbeats::every_day()));
    let paths =
        wait_for(async { heartbeats::add(api::connect(up).await, &api::token(up), jobs).await });
    post_all(
        paths
            .iter()
            .map(|path| (up.url(&format!("{path}/fail")), Bytes::new()))
            .collect(),
    )
}

/// Posts with the same concurrency as the notifier, and returns the start time.
fn post_all(posts: Vec<(String, Bytes)>) -> Instant {
    let client = reqwest::Client::builder()
        .no_proxy()
        .build()
        .expect("the HTTP client can be built");
    let posts = Arc::new(Mutex::new(posts));
    let start = Instant::now();
    let sender = |_| {
        let (client, posts) = (client.clone(), Arc::clone(&posts));
        let next = move || posts.lock().expect("the lock is not poisoned").pop();
        async move {
            while let Some((url, body)) = next() {
                let response = client.post(url).body(body).send().await;
                let response = response.and_then(reqwest::Response::error_for_status);
                response
                    .expect("the request is accepted")
                    .bytes()
                    .await
                    .expect("the response body is complete");
            }
        }
    };
    wait_for(async {
        (0..Limits::default().in_all)
            .map(sender)
            .collect::<JoinSet<()>>()
            .join_all()
            .await
    });
    start
}

fn sink() -> Sink {
    let record = async |State(received): State<Shared<Vec<_>>>, body: Bytes| {
        // A copy, so that the connection's whole buffer is not kept with it.
        received
            .lock()
            .push((Instant::now(), Bytes::copy_from_slice(&body)));
    };
    Served::start(
        axum::Router::new()
            .route("/take", post(record))
            .route("/hang", post(std::future::pending::<()>)),
    )
}

fn url(sink: &Sink, path: &str) -> String {
    format!("http://{}/{path}", sink.address())
}

fn wait_for_last(sink: &Sink, count: usize) -> Instant {
    wait::until("all messages arrive", DELIVERY_TIMEOUT, || {
        sink.lock().get(count - 1).map(|(at, _)| *at)
    })
}
