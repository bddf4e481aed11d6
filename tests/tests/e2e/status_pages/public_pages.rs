//! Public status pages under load, on custom domains and behind a caching proxy.

use std::time::{Duration, Instant};

use http::Method;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use vigilmon_tests::background::{get, request, wait_for};
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ping_load::PingLoad;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{docs, ports, wait};

const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
const READERS: usize = 1_500;
const JOBS: usize = 20;
const HOST: &str = "status.example.com";

/// Applies a configuration.
fn apply(up: &Up, text: &str) {
    let file = up.directory().join("vigilmon.yaml");
    std::fs::write(&file, text).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
}

/// Polls a page every second over a keep-alive connection. Returns the number of responses.
async fn read(address: String, path: &'static str, until: Instant) -> Result<usize, String> {
    let mut pages = 0;
    let mut connection = None;
    while Instant::now() < until {
        let mut stream = match connection.take() {
            Some(stream) => stream,
            None => {
                let stream = TcpStream::connect(&address).await;
                BufReader::new(stream.map_err(|error| error.to_string())?)
            }
        };
        let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\n\r\n");
        let sent = stream.write_all(request.as_bytes()).await;
        sent.map_err(|error| error.to_string())?;
        let (mut length, mut closes, mut line) = (0, false, String::new());
        loop {
            line.clear();
            let read = stream.read_line(&mut line).await;
            if read.map_err(|error| error.to_string())? == 0 {
                return Err("cut off".to_owned());
            }
            let line = line.trim().to_ascii_lowercase();
            if line.starts_with("http/1.1") && !line.contains(" 200") {
                return Err(line);
            }
            match line.split_once(": ") {
                Some(("content-length", number)) => length = number.parse().unwrap(),
                Some(("connection", "close")) => closes = true,
                Some(_) => {}
                None if line.is_empty() => break,
                None => {}
            }
        }
        let mut body = vec![0; length];
        let read = stream.read_exact(&mut body).await;
        read.map_err(|error| error.to_string())?;
        pages += 1;
        connection = (!closes).then_some(stream);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(pages)
}

#[test]
fn heavy_status_page_traffic_loses_no_ping() {
    let up = Up::start(&Options::new());
    let names: Vec<String> = (0..JOBS).map(|number| format!("job-{number}")).collect();
    let jobs: Vec<_> = names
        .iter()
        .map(|name| json!({ "name": name, "every": "3s" }))
        .collect();
    let pages = json!([{ "name": "acme", "title": "Acme", "monitors": names }]);
    let configuration = json!({ "heartbeats": jobs, "status_pages": pages });
    apply(&up, &configuration.to_string());
    let url = |name: &String| {
        let shown = up.cli().json(&["heartbeat", "show", name]);
        shown["ping_url"].as_str().unwrap().to_owned()
    };
    let urls: Vec<String> = names.iter().map(url).collect();
    let ping_load = PingLoad::start(&urls, Duration::from_millis(500));
    wait::until_true("all have pinged", WAIT_TIMEOUT, || {
        ping_load
            .seen()
            .iter()
            .all(|seen| !seen.answered.is_empty())
    });

    let address = up.url("").replace("http://", "");
    let until = Instant::now() + Duration::from_secs(10);
    let pages = wait_for(async {
        let mut readers = JoinSet::new();
        for _ in 0..READERS {
            readers.spawn(read(address.clone(), "/status/acme", until));
        }
        readers.join_all().await
    });
    let pages: Vec<usize> = pages.into_iter().map(|read| read.unwrap()).collect();
    // Check before pausing the jobs, whose heartbeats would be missed within seconds.
    assert_eq!(up.cli().rows(&["incident", "list"]), [json!(null); 0]);
    let _paused = ping_load.pause();
    let seen = ping_load.seen();
    let slowest = seen.iter().map(|seen| seen.slowest).max().unwrap();
    println!(
        "{} pages for {READERS} readers; {} pings, the slowest answered in {slowest:?}",
        pages.iter().sum::<usize>(),
        ping_load.answered()
    );
    assert!(pages.iter().all(|pages| *pages > 0));
    for seen in &seen {
        let all: Vec<u64> = (1..=seen.sent).collect();
        assert_eq!(seen.answered, all, "{:?}", seen.refused);
    }
}

#[test]
fn a_custom_domain_serves_only_its_page_even_when_signed_in() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    let page = format!(
        "status_pages:\n  - {{name: acme, title: Acme, monitors: [demo-api], host: {HOST}}}\n"
    );
    apply(&up, &page);
    let context = std::fs::read_to_string(up.data().join("context.toml")).unwrap();
    let token = context.split('"').find(|part| part.starts_with("vtk_"));
    let token = format!("Bearer {}", token.unwrap());
    let request = |host: &str, method: Method, path: &str| {
        let headers = [("host", host), ("authorization", token.as_str())];
        request(method, &up.url(path), &headers).unwrap()
    };
    let page = request(HOST, Method::GET, "/");
    assert_eq!(page.status, 200);
    assert!(page.body.contains("Acme") && !page.body.contains("/health"));
    assert_eq!(request(HOST, Method::GET, "/health/live").status, 200);
    let own = up.url("").replace("http://", "");
    for path in [
        "/metrics",
        "/health/ready",
        "/status/acme/summary.json",
        "/monitors/demo-api",
        "/heartbeats",
        "/incidents",
        "/agents",
        "/alerts/channels",
        "/sign-in",
        "/demo",
        "/demo/state",
        "/assets/pages.js",
        "/ping/nothing",
    ] {
        assert_eq!(request(HOST, Method::GET, path).status, 404, "{path}");
        let own = request(&own, Method::GET, path);
        let exists = own.status != 404 || path == "/ping/nothing";
        assert!(exists, "{path} is not a Vigilmon route: {}", own.status);
    }
    assert_eq!(request(HOST, Method::POST, "/sign-in").status, 405);
}

#[test]
fn nginx_caches_the_page_and_refreshes_it_promptly() {
    let up = Up::start(&Options::new().args(&["--demo"]));
    apply(
        &up,
        "status_pages:\n  - {name: acme, title: Acme, monitors: [demo-api]}\n",
    );
    let blocks = docs::blocks("web-ui/status-pages.md", "nginx");
    let [cache, location] = blocks.as_slice() else {
        panic!("unexpected code blocks: {blocks:#?}");
    };
    let port = ports::free();
    let cache = cache.replace("/var/cache/nginx/status", "kept");
    let location = location.replace("http://127.0.0.1:8440", &up.url(""));
    let location = location.replace("}", "add_header x-cached $upstream_cache_status;\n}");
    let _nginx = Nginx::start_with(port, &cache, &location);
    let url = format!("http://127.0.0.1:{port}/status/acme");
    let was_kept = || {
        let response = get(&url).unwrap();
        assert_eq!(response.status, 200);
        response.headers["x-cached"] == "HIT"
    };
    let cache_hits = (0..200).filter(|_| was_kept()).count();
    println!("{cache_hits} of 200 pages came from nginx");
    assert!(cache_hits > 150, "{cache_hits}");

    apply(
        &up,
        "status_pages:\n  - {name: acme, title: Acme Cloud, monitors: [demo-api]}\n",
    );
    wait::until_true("nginx has the new page", WAIT_TIMEOUT, || {
        get(&url).unwrap().body.contains("Acme Cloud")
    });
}

#[test]
fn paused_and_never_pinged_entries_do_not_determine_the_headline() {
    let up = Up::start(&Options::coordinator());
    let jobs = "heartbeats:\n- {name: sync, every: 1h}\n- {name: nightly, every: 24h}\n";
    let pages = "status_pages:\n- {name: acme, title: Acme, monitors: [sync, nightly]}\n";
    apply(&up, &format!("{jobs}{pages}"));
    let wait_for_page = |texts: &[&str]| {
        wait::until_true(texts[0], WAIT_TIMEOUT, || {
            let page = get(&up.url("/status/acme")).unwrap().body;
            texts.iter().all(|text| page.contains(text))
        });
    };
    wait_for_page(&["No current status data", "No report yet"]);
    let sync = up.cli().json(&["heartbeat", "show", "sync"]);
    assert_eq!(get(sync["ping_url"].as_str().unwrap()).unwrap().status, 200);
    wait_for_page(&["All systems operational", "No report yet"]);
    up.cli().ok(&["heartbeat", "pause", "nightly"]);
    wait_for_page(&["All systems operational", "Monitoring paused"]);

    let summary = get(&up.url("/status/acme/summary.json")).unwrap().body;
    let summary: serde_json::Value = serde_json::from_str(&summary).unwrap();
    assert_eq!(summary["status"], "up");
    assert_eq!(summary["entries"][1]["status"], "unknown");
}
