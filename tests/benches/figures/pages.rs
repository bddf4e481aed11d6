//! How soon the dashboard's pages come, and how large they are, on a coordinator with many monitors
//! at work. Taken at the client, over one connection of loopback: the server's time and a little.

use std::time::{Duration, Instant};

use http::header;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::up::Up;

use crate::api;

/// How often each page is asked for.
const ASKED: usize = 300;
/// A page whose cost does not depend on the number of monitors.
const REFERENCE: &str = "/new/monitor/http";
/// The views of the overview, and the other pages that people open most.
const PAGES: [&str; 10] = [
    "/",
    "/?q=load-99",
    "/?group=team",
    "/?sort=name",
    "/?sort=uptime",
    "/?sort=response_time",
    "/?sort=certificate",
    "/?group=team&sort=uptime",
    "/incidents",
    "/monitors/load-1",
];

pub(crate) fn report(up: &Up) {
    let reference = median(up, REFERENCE);
    println!(
        "  pages, relative to {REFERENCE} at {:.2} ms   (target of the overview: < 20 ms, < 150 kB)",
        ms(reference)
    );
    for page in PAGES {
        let (took, bytes) = ask(up, page);
        println!(
            "  page {page:<26} p50 {:>5.1} ms ({:>5.1} x), p99 {:>5.1} ms, {:>5.1} kB",
            ms(took[ASKED / 2]),
            took[ASKED / 2].div_duration_f64(reference),
            ms(took[ASKED * 99 / 100]),
            bytes as f64 / 1000.0
        );
    }
}

/// How long a page takes at the median.
pub(crate) fn median(up: &Up, page: &str) -> Duration {
    ask(up, page).0[ASKED / 2]
}

/// How long a page took each time, the shortest first, and its bytes.
fn ask(up: &Up, page: &str) -> (Vec<Duration>, usize) {
    wait_for(async {
        let client = reqwest::Client::builder()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .build()
            .expect("a client can be made");
        let cookie = sign_in(&client, up).await;
        let mut took = Vec::with_capacity(ASKED);
        let mut bytes = 0;
        for _ in 0..ASKED {
            let start = Instant::now();
            let request = client
                .get(up.url(page))
                .header(header::COOKIE, cookie.as_str());
            let answer = request.send().await.expect("it is served");
            assert_eq!(answer.status(), 200, "{page}");
            bytes = answer.bytes().await.expect("it is whole").len();
            took.push(start.elapsed());
        }
        took.sort();
        (took, bytes)
    })
}

fn ms(took: Duration) -> f64 {
    took.as_secs_f64() * 1000.0
}

/// Signs in by the context file's token; the cookie.
async fn sign_in(client: &reqwest::Client, up: &Up) -> String {
    let form = format!("token={}", api::token(up));
    let request = client
        .post(up.url("/sign-in"))
        .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
        .header("sec-fetch-site", "same-origin")
        .body(form);
    let answer = request.send().await.expect("it is served");
    let cookie = answer.headers().get(header::SET_COOKIE);
    let cookie = cookie.and_then(|cookie| cookie.to_str().ok());
    let pair = cookie.and_then(|cookie| cookie.split(';').next());
    pair.expect("the token signs in").to_owned()
}
