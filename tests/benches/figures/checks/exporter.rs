//! The same checks by Prometheus's blackbox_exporter, asked over connections that stay open, as
//! Prometheus asks it.

use std::fs;
use std::time::{Duration, Instant};

use tempfile::TempDir;
use tokio::task::JoinSet;
use vigilmon_tests::background::{self, wait_for};
use vigilmon_tests::process::{Plan, Process};
use vigilmon_tests::{ports, wait};

use super::Spent;
use super::site::{Scheme, Site};
use crate::usage::cpu;

const PROGRAM: &str = "/usr/bin/prometheus-blackbox-exporter";
const START_WITHIN: Duration = Duration::from_secs(10);
/// Probes under way at once; where it does not keep up, it is asked no faster than it answers.
const AT_ONCE: usize = 64;
const MODULES: &str = "\
modules:
  http:
    prober: http
    timeout: 5s
    http:
      preferred_ip_protocol: ip4
";

pub(super) fn check(site: &Site, scheme: Scheme, span: Duration) -> Spent {
    let folder = TempDir::with_prefix("vigilmon-exporter-").expect("a folder can be made");
    let (port, exporter) = start(&folder, site);
    let client = reqwest::Client::builder().no_proxy().build();
    let client = client.expect("a client can be made");
    let checks = scheme.pace() * u32::try_from(span.as_secs()).expect("it is not that long");
    let ask = |n: u32| {
        let target = site.url(scheme, n as usize);
        let url = format!("http://127.0.0.1:{port}/probe?module=http&target={target}");
        let asked = client.get(url).send();
        async move {
            let begun = Instant::now();
            let answer = asked.await.expect("it answers");
            let text = answer.text().await.expect("it answers to the end");
            assert!(text.contains("\nprobe_success 1\n"), "it says {text}");
            begun.elapsed()
        }
    };
    let (start, before) = (Instant::now(), cpu(exporter.id()));
    let mut took = wait_for(async {
        let mut took = Vec::with_capacity(checks as usize);
        let mut underway = JoinSet::new();
        for n in 0..checks {
            let due = start + Duration::from_secs(1) * n / scheme.pace();
            tokio::time::sleep_until(due.into()).await;
            if underway.len() >= AT_ONCE {
                took.extend(underway.join_next().await);
            }
            underway.spawn(ask(n));
        }
        while let Some(one) = underway.join_next().await {
            took.push(one);
        }
        let took: Result<Vec<Duration>, _> = took.into_iter().collect();
        took.expect("each probe succeeds")
    });
    let cpu = cpu(exporter.id()) - before;
    took.sort();
    Spent {
        checks: checks.into(),
        span: start.elapsed().as_secs_f64(),
        cpu,
        took,
    }
}

fn start(folder: &TempDir, site: &Site) -> (u16, Process) {
    let file = folder.path().join("blackbox.yml");
    fs::write(&file, MODULES).expect("the folder is ours");
    let port = ports::free();
    let mut exporter = Plan::new(PROGRAM)
        .args([format!("--config.file={}", file.display())])
        .args([format!("--web.listen-address=127.0.0.1:{port}")])
        .env("SSL_CERT_FILE", site.authority())
        .start(&folder.path().join("log"));
    let url = format!("http://127.0.0.1:{port}/");
    wait::until_true("blackbox_exporter answers", START_WITHIN, || {
        exporter.must_run();
        background::get(&url).is_some()
    });
    (port, exporter)
}
