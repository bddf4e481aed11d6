//! The cost of idle heartbeats, the maximum ping throughput, and a burst of pings followed by a
//! crash.
//!
//! `VIGILMON_BENCH_HEARTBEATS` sets the number of heartbeats. Half of them expect a ping every
//! minute.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use tonic::transport::Channel;
use vigilmon_proto::v1;
use vigilmon_proto::v1::heartbeat_service_client::HeartbeatServiceClient;
use vigilmon_proto::v1::heartbeat_spec::Schedule;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};

use crate::burst::{self, Burst};
use crate::usage::{CpuClock, cpu, peak, resident};
use crate::wrk::Load;
use crate::{api, baseline, env_number};

const HEARTBEATS: u64 = 100_000;
/// The duration of each load test.
const SPAN: Duration = Duration::from_secs(5);
/// The period of the coordinator's housekeeping. A shorter span would miss or overstate its cost.
const IDLE_SPAN: Duration = Duration::from_secs(60);
const CONNECTIONS: u32 = 128;
/// The grace period of the heartbeats that expect a ping every minute.
const GRACE_SECONDS: i64 = 30;
const DAY_SECONDS: i64 = 86_400;
const PAGE: i32 = 1000;
/// The observed pings per second of open-source Healthchecks.
const HEALTHCHECKS: f64 = 250.0;

pub(crate) fn print() {
    let heartbeats = env_number("VIGILMON_BENCH_HEARTBEATS", HEARTBEATS);
    // Separate coordinators stay idle during the other measurements, which mostly wait.
    let start_idle = |build| {
        let mut up = Up::start(&Options::coordinator().build(build));
        let (daily, _) = add_all(&up, heartbeats);
        let process = up.process().id();
        (up, daily, thread::spawn(move || measure_idle(process)))
    };
    let idle: Vec<_> = Build::compared().into_iter().map(start_idle).collect();
    measure_pings(heartbeats);
    let mut coordinators = Vec::new();
    for (mut up, daily, shares) in idle {
        let [first, later] = shares.join().expect("the coordinator runs");
        println!(
            "  idle, {:>8}: {later:.2} % of a core   (target < 1), {first:.2} % in the minute \
             after their creation, {:.1} MB",
            up.build(),
            resident(up.process().id())
        );
        coordinators.push((up, daily));
    }
    if let [current, other] = &mut coordinators[..] {
        baseline::compare("pings per CPU-second", [current, other], |(up, paths)| {
            let load = Load::run(up, paths, CONNECTIONS, SPAN);
            assert_eq!(load.lost, 0, "no ping is lost");
            load.per_cpu()
        });
    }
}

/// Returns the ping paths of the daily heartbeats and of the others.
fn add_all(up: &Up, heartbeats: u64) -> (Vec<String>, Vec<String>) {
    wait_for(async {
        let channel = api::connect(up).await;
        let token = api::token(up);
        let half = heartbeats / 2;
        let daily = (0..half).map(|n| (format!("daily-{n}"), every_day()));
        let daily = add(channel.clone(), &token, daily).await;
        let minutely = (half..heartbeats).map(|n| (format!("minutely-{n}"), every_minute()));
        (daily, add(channel, &token, minutely).await)
    })
}

fn measure_pings(heartbeats: u64) {
    let options = Options::coordinator();
    let mut up = Up::start(&options);
    let start = Instant::now();
    let (daily, minutely) = add_all(&up, heartbeats);
    let added = start.elapsed();
    println!("\n{heartbeats} heartbeats (added in {added:.1?}):");

    let live = vec!["/health/live".to_owned()];
    let live = Load::run(&mut up, &live, CONNECTIONS, SPAN);
    let all = Load::run(&mut up, &daily, CONNECTIONS, SPAN);
    let one = Load::run(&mut up, &daily[..1], CONNECTIONS, SPAN);
    report(
        "pings, stored before the answer",
        &all,
        "   (target p99 < 50 ms)",
    );
    report("pings of one heartbeat", &one, "   (target >= 20000/s)");
    report("/health/live, for comparison", &live, "");
    println!(
        "  {:.0} pings per CPU-second   (target >= 10000), {:.2} of /health/live's; {:.0} x the \
         {HEALTHCHECKS:.0}/s of Healthchecks",
        all.per_cpu(),
        all.per_cpu() / live.per_cpu(),
        all.rate() / HEALTHCHECKS,
    );
    let process = up.process().id();
    println!(
        "  memory: {:.1} MB, {:.1} MB at most",
        resident(process),
        peak(process)
    );
    full_minutes(&mut up, &options, &minutely);
}

/// The percentage of a core in two consecutive minutes. In the first, the coordinator moves the audit
/// entries of the new heartbeats to the history and stores their first uptime marks.
fn measure_idle(process: u32) -> [f64; 2] {
    [(); 2].map(|()| {
        let [cpu_seconds] = CpuClock::measure([process], IDLE_SPAN);
        100.0 * cpu_seconds / IDLE_SPAN.as_secs_f64()
    })
}

/// The first burst makes every heartbeat expect a ping at the next full minute. The second one counts.
fn full_minutes(up: &mut Up, options: &Options, paths: &[String]) {
    let url = up.url("");
    let server = url.trim_start_matches("http://").parse();
    let server: SocketAddr = server.expect("the server address is valid");
    let first = wait_for(burst::within_one_minute(server, paths));
    let before = cpu(up.process().id());
    let second = wait_for(burst::at_the_full_minute(server, paths));
    let cpu_seconds = cpu(up.process().id()) - before;
    let minute = full_minute(SystemTime::now() - second.duration);
    // Simulate a crash. Every acknowledged ping must survive it.
    up.process().kill();
    let start = Instant::now();
    up.start_again(options);
    let started = start.elapsed();
    let count = wait_for(count_pinged_since(up, minute));
    println!(
        "  {} pings at a full minute, each by a connection of its own:",
        paths.len()
    );
    line("to be expected from then on", &first);
    line("a minute later", &second);
    let deadline = minute + Duration::from_secs(GRACE_SECONDS.unsigned_abs() + 5);
    let left = deadline.duration_since(SystemTime::now());
    std::thread::sleep(left.unwrap_or_default());
    let incidents = up.cli().rows(&["incident", "list"]).len();
    println!(
        "    {cpu_seconds:.1} CPU-s; after a kill and a start of {started:.1?} {count} of them are there; \
         {incidents} alarms"
    );
}

fn line(label: &str, burst: &Burst) {
    let at = |percent: usize| {
        let index =
            (burst.latencies.len() * percent / 100).min(burst.latencies.len().saturating_sub(1));
        burst.latencies.get(index).copied().unwrap_or_default()
    };
    println!(
        "    {label:<28} {} answered in {:.1?}, p50 {:.1?}, p99 {:.1?}",
        burst.successes,
        burst.duration,
        at(50),
        at(99)
    );
}

fn report(label: &str, load: &Load, target: &str) {
    println!(
        "  {label:<32} {:>7.0}/s, {:>7.0} per CPU-second, p50 {:>6.1?}, p99 {:>6.1?}, {} lost{target}",
        load.rate(),
        load.per_cpu(),
        load.p50,
        load.p99,
        load.lost
    );
}

fn full_minute(at: SystemTime) -> SystemTime {
    let since = at.duration_since(SystemTime::UNIX_EPOCH);
    let since = since.expect("the clock is not before 1970").as_secs();
    SystemTime::UNIX_EPOCH + Duration::from_secs(since / 60 * 60)
}

pub(crate) fn every_day() -> v1::HeartbeatSpec {
    v1::HeartbeatSpec {
        schedule: Some(Schedule::Every(seconds(DAY_SECONDS))),
        ..Default::default()
    }
}

fn every_minute() -> v1::HeartbeatSpec {
    let cron = v1::CronSchedule {
        expression: "* * * * *".to_owned(),
        ..Default::default()
    };
    v1::HeartbeatSpec {
        schedule: Some(Schedule::Cron(cron)),
        grace: Some(seconds(GRACE_SECONDS)),
        ..Default::default()
    }
}

fn seconds(seconds: i64) -> prost_types::Duration {
    prost_types::Duration { seconds, nanos: 0 }
}

/// Creates heartbeats from (name, specification) pairs, and returns their ping paths.
pub(crate) async fn add(
    channel: Channel,
    token: &str,
    specs: impl Iterator<Item = (String, v1::HeartbeatSpec)>,
) -> Vec<String> {
    let calls = specs.map(|(name, spec)| {
        let heartbeat = v1::Heartbeat {
            name,
            spec: Some(spec),
            ..Default::default()
        };
        let request = v1::CreateHeartbeatRequest {
            heartbeat: Some(heartbeat),
            ..Default::default()
        };
        let request = api::authorized(request, token);
        let mut heartbeats = HeartbeatServiceClient::new(channel.clone());
        async move {
            let created = heartbeats.create_heartbeat(request).await?.into_inner();
            let path = created
                .ping_url
                .find("/ping/")
                .map(|at| created.ping_url[at..].to_owned());
            Ok(path.expect("the response contains a ping URL"))
        }
    });
    api::run_concurrently(calls).await
}

/// Counts the heartbeats whose last ping was at or after `since`.
async fn count_pinged_since(up: &Up, since: SystemTime) -> usize {
    let token = api::token(up);
    let mut heartbeats = HeartbeatServiceClient::new(api::connect(up).await);
    let since = since.duration_since(SystemTime::UNIX_EPOCH);
    let since = since.expect("the clock is not before 1970").as_secs();
    let mut count = 0;
    let mut page_token = String::new();
    loop {
        let request = v1::ListHeartbeatsRequest {
            page_size: PAGE,
            page_token,
            ..Default::default()
        };
        let page = heartbeats
            .list_heartbeats(api::authorized(request, &token))
            .await;
        let page = page.expect("heartbeats can be listed").into_inner();
        let states = page.heartbeats.into_iter().filter_map(|h| h.state);
        let pinged = states.filter_map(|state| state.last_ping_time);
        count += pinged
            .filter(|at| at.seconds.unsigned_abs() >= since)
            .count();
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return count;
        }
    }
}
