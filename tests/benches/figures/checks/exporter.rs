//! Runs the checks in blackbox_exporter, scraped over persistent connections as Prometheus does.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::blackbox::{Exporter, probe_succeeded};

use super::Spent;
use crate::site::{Scheme, Site};
use crate::usage::cpu;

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
    let exporter = Exporter::start(MODULES, &site.authority());
    let client = reqwest::Client::builder().no_proxy().build();
    let client = client.expect("a client can be made");
    let checks = scheme.pace() * u32::try_from(span.as_secs()).expect("it is not that long");
    let ask = |n: u32| {
        let target = site.url(scheme, n as usize);
        let asked = client.get(exporter.probe_url("http", &target)).send();
        async move {
            let begun = Instant::now();
            let answer = asked.await.expect("it answers");
            let text = answer.text().await.expect("it answers to the end");
            assert!(probe_succeeded(&text), "the probe failed: {text}");
            begun.elapsed()
        }
    };
    let (start, before) = (Instant::now(), cpu(exporter.id()));
    let took = wait_for(async {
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
    Spent {
        checks: checks.into(),
        span: start.elapsed().as_secs_f64(),
        cpu,
        took,
    }
}
