//! Runs the checks in blackbox_exporter, scraped over persistent connections as Prometheus does.
//!
//! It loads the CAs once from `SSL_CERT_FILE`. A module's `ca_file` would be read on every probe.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::blackbox::{Exporter, probe_succeeded};

use super::{CheckCost, Workload};
use crate::usage::cpu;

/// Limits the request rate if the exporter cannot keep up.
const CONCURRENT_PROBES: usize = 64;
const MODULES: &str = "\
modules:
  http:
    prober: http
    timeout: 5s
    http:
      preferred_ip_protocol: ip4
";

pub(super) fn check(workload: &Workload<'_>, span: Duration) -> CheckCost {
    let exporter = Exporter::start(MODULES, &workload.ca_file());
    let client = reqwest::Client::builder().no_proxy().build();
    let client = client.expect("the HTTP client can be built");
    let checks = workload.checks_in(span);
    let probe = |n: u32| {
        let target = workload.url(n);
        let request = client.get(exporter.probe_url("http", &target)).send();
        async move {
            let started = Instant::now();
            let response = request.await.expect("the exporter responds");
            let text = response
                .text()
                .await
                .expect("the response body is complete");
            assert!(probe_succeeded(&text), "the probe failed: {text}");
            started.elapsed()
        }
    };
    // The first probe loads the CAs.
    wait_for(async { probe(0).await });
    let (start, before) = (Instant::now(), cpu(exporter.id()));
    let duration = wait_for(async {
        let mut duration = Vec::with_capacity(checks as usize);
        let mut in_flight = JoinSet::new();
        for n in 0..checks {
            let due = start + Duration::from_secs(1) * n / workload.rate;
            tokio::time::sleep_until(due.into()).await;
            if in_flight.len() >= CONCURRENT_PROBES {
                duration.extend(in_flight.join_next().await);
            }
            in_flight.spawn(probe(n));
        }
        while let Some(result) = in_flight.join_next().await {
            duration.push(result);
        }
        let duration: Result<Vec<Duration>, _> = duration.into_iter().collect();
        duration.expect("each probe succeeds")
    });
    let cpu = cpu(exporter.id()) - before;
    CheckCost {
        checks: checks.into(),
        span: start.elapsed().as_secs_f64(),
        cpu,
        duration,
    }
}
