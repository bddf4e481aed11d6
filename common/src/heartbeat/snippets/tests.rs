use vigilmon_model::monitor::draft::ValidationContext;
use vigilmon_model::time::Time;

use super::super::{Cron, HeartbeatDraft};
use super::*;

const URL: &str = "https://status.example.org/ping/7mQk2Vh9x3LrT8wYc5NfBd";
const ALL: [&str; 12] = [
    "shell",
    "cron",
    "systemd",
    "kubernetes",
    "github-actions",
    "httpx",
    "requests",
    "apscheduler",
    "celery",
    "node",
    "go",
    "rust",
];

fn spec(draft: HeartbeatDraft) -> HeartbeatSpec {
    let named = HeartbeatDraft {
        name: Some("Nightly cleanup.2".to_owned()),
        ..draft
    };
    named.check(&ValidationContext::default()).unwrap()
}

fn cron(expression: &str, tz: &str) -> HeartbeatSpec {
    spec(HeartbeatDraft {
        cron: Some(expression.to_owned()),
        tz: Some(tz.to_owned()),
        ..HeartbeatDraft::default()
    })
}

fn every(seconds: u64) -> HeartbeatSpec {
    spec(HeartbeatDraft {
        every: Some(Duration::from_secs(seconds)),
        ..HeartbeatDraft::default()
    })
}

fn tools(spec: &HeartbeatSpec) -> Vec<&'static str> {
    let tools = all(URL, spec).into_iter().map(|snippet| snippet.tool);
    tools.collect()
}

#[track_caller]
fn text(spec: &HeartbeatSpec, tool: &str) -> String {
    let found = all(URL, spec)
        .into_iter()
        .find(|snippet| snippet.tool == tool);
    found.unwrap().text
}

#[track_caller]
fn assert_has_line(spec: &HeartbeatSpec, tool: &str, line: &str) {
    let text = text(spec, tool);
    assert!(text.lines().any(|found| found.trim() == line), "{text}");
}

#[test]
fn every_snippet_contains_the_url_and_no_placeholder() {
    let limited = HeartbeatDraft {
        cron: Some("0 2 * * *".to_owned()),
        max_run: Some(Duration::from_secs(7_200)),
        post_only: Some(true),
        ..HeartbeatDraft::default()
    };
    for spec in [every(90_000), cron("*/5 * * * *", "UTC"), spec(limited)] {
        assert_eq!(tools(&spec), ALL);
        for Snippet { tool, title, text } in all(URL, &spec) {
            assert!(text.contains(URL), "{tool}: {text}");
            assert!(!text.contains("<<"), "{tool}: {text}");
            assert!(text.ends_with('\n') && !text.ends_with("\n\n"), "{tool}");
            assert!(!text.contains("\n\n\n\n") && !title.is_empty(), "{tool}");
            let posts = ["-d \"\"", ".post(", "\"POST\"", "MethodPost"];
            let posts = posts.iter().any(|sign| text.contains(sign));
            assert_eq!(posts, spec.post_only, "{tool}: {text}");
        }
    }
}

#[test]
fn every_snippet_retries_refused_connections_for_30_s() {
    for Snippet { tool, text, .. } in all(URL, &cron("*/5 * * * *", "UTC")) {
        let curls = text.matches("curl -").count();
        let retrying = text.matches("--retry 5 --retry-connrefused").count();
        assert_eq!(curls, retrying, "{tool}: {text}");
        let pauses = ["0, 1, 2, 4, 8, 16", "total=5, backoff_factor=1"];
        let pauses = pauses.iter().any(|pauses| text.contains(pauses));
        assert!(pauses || curls > 0, "{tool}: {text}");
        assert!(!text.contains("--body"), "{tool}: {text}");
    }
}

#[test]
fn a_job_runs_often_enough_for_its_period() {
    assert_has_line(&every(300), "kubernetes", "schedule: \"*/5 * * * *\"");
    let every = |seconds| HeartbeatSpec {
        grace: Duration::ZERO,
        ..every(seconds)
    };
    assert_has_line(&every(90_000), "kubernetes", "schedule: \"0 2 * * *\"");
    assert_has_line(&every(300), "kubernetes", "schedule: \"*/4 * * * *\"");
    assert_has_line(&every(3_600), "github-actions", "- cron: \"*/30 * * * *\"");
    assert_has_line(&every(86_400), "celery", "hour=\"*/12\",");
    assert_has_line(
        &every(8 * 86_400),
        "systemd",
        "OnCalendar=Mon *-*-* 02:00:00 UTC",
    );
    assert!(!tools(&every(300)).contains(&"github-actions"));
    let often = [
        "shell", "systemd", "httpx", "requests", "node", "go", "rust",
    ];
    assert_eq!(tools(&every(30)), often);
    assert!(!text(&every(30), "systemd").contains("OnCalendar"));
}

#[test]
fn each_scheduler_gets_its_own_syntax() {
    let weekly = cron("30 1-5/2 * JAN-mar MON-fri", "Europe/Berlin");
    let calendar = "OnCalendar=Mon,Tue,Wed,Thu,Fri *-01..03-* 01..05/2:30:00 Europe/Berlin";
    assert_has_line(&weekly, "systemd", calendar);
    assert_has_line(
        &weekly,
        "kubernetes",
        "schedule: \"30 1-5/2 * 1-3 1,2,3,4,5\"",
    );
    assert_has_line(&weekly, "kubernetes", "timeZone: \"Europe/Berlin\"");
    let named = "30 1-5/2 * 1-3 mon,tue,wed,thu,fri";
    let trigger = format!("CronTrigger.from_crontab(\"{named}\", timezone=\"Europe/Berlin\"),");
    assert_has_line(&weekly, "apscheduler", &trigger);
    assert_has_line(&weekly, "celery", "day_of_week=\"1,2,3,4,5\",");
    assert_has_line(&weekly, "github-actions", "timezone: \"Europe/Berlin\"");
    assert!(text(&weekly, "cron").contains("\nCRON_TZ=Europe/Berlin\n"));
    assert!(text(&weekly, "cron").contains("\n30 1-5/2 * JAN-mar MON-fri curl "));

    let stepped = cron("*/15 7/4 * * 5-7", "UTC");
    assert_has_line(
        &stepped,
        "systemd",
        "OnCalendar=Sun,Fri,Sat *-*-* 07..23/4:00/15:00 UTC",
    );
    assert_has_line(
        &stepped,
        "kubernetes",
        "schedule: \"*/15 7-23/4 * * 0,5,6\"",
    );
}

#[test]
fn the_portable_expression_matches_the_same_times() {
    let odd = [
        "*/7 3/5 * feb-Apr 1/2",
        "5,35 0-23/3 1-31/9 * *",
        "0 6 13,31 * fri",
        "0 6 31 */2 sun,1,7",
        "59 23 * * 0-6/3",
        "0 12 1 * 1-7",
        "0 12 * * fri-sun",
        "0 12 * * 2-0/2,7",
    ];
    for expression in odd {
        let spec = cron(expression, "Europe/Berlin");
        let portable = JobSchedule::of(&spec).portable().unwrap();
        let Schedule::Cron(input) = &spec.schedule else {
            panic!("expected a cron schedule");
        };
        let same = Cron::parse(&portable, "Europe/Berlin").unwrap();
        let mut at = Time::from_secs(1_772_359_323);
        for _ in 0..50 {
            let next = input.expected_after(at).unwrap().at;
            let other = same.expected_after(at).unwrap().at;
            assert_eq!(next, other, "{expression} as {portable}");
            at = next;
        }
    }
}

#[test]
fn day_of_month_or_weekday_is_converted_where_supported() {
    let either = cron("0 2 1,15 * 1", "UTC");
    assert_has_line(&either, "systemd", "OnCalendar=*-*-01,15 02:00:00 UTC");
    assert_has_line(&either, "systemd", "OnCalendar=Mon *-*-* 02:00:00 UTC");
    assert_has_line(&either, "kubernetes", "schedule: \"0 2 1,15 * 1\"");
    assert!(!tools(&either).contains(&"apscheduler"));
    assert_has_line(
        &cron("0 2 1 * 0-7", "UTC"),
        "kubernetes",
        "schedule: \"0 2 * * *\"",
    );
}

#[test]
fn schedulers_that_cannot_express_the_schedule_are_omitted() {
    for odd in ["0 2 L * *", "0 2 * * 5#3", "0 2 15W * *", "0 2 */2 * 6"] {
        let tools = tools(&cron(odd, "UTC"));
        for tool in ["kubernetes", "github-actions", "apscheduler", "celery"] {
            assert!(!tools.contains(&tool), "{odd}: {tools:?}");
        }
    }
}

#[test]
fn tool_timeouts_cover_the_maximum_run_time_and_the_pings() {
    let limited = spec(HeartbeatDraft {
        every: Some(Duration::from_secs(90_000)),
        max_run: Some(Duration::from_secs(90)),
        ..HeartbeatDraft::default()
    });
    assert_has_line(&limited, "systemd", "TimeoutStartSec=210");
    assert_has_line(&limited, "kubernetes", "activeDeadlineSeconds: 210");
    assert_has_line(&limited, "github-actions", "timeout-minutes: 4");
    assert!(text(&limited, "celery").contains("soft_time_limit=210"));
}

#[test]
fn file_names_are_portable() {
    assert_has_line(&every(90_000), "github-actions", "name: nightly-cleanup-2");
    let long = format!("{} b", "a".repeat(51));
    assert_eq!(file_name(&long), "a".repeat(51));
    assert_eq!(file_name("Nächtliche Löschung"), "nachtliche-loschung");
    let (paid, back) = (file_name("支付"), file_name("退款"));
    assert_ne!(paid, back);
    let long = format!("{} 支付", "a".repeat(90));
    for name in [&paid, &back, &file_name("支付 EU"), &file_name(&long)] {
        let allowed = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
        assert!(
            name.bytes().all(allowed) && name.len() <= NAME_MAX,
            "{name}"
        );
        assert!(!name.starts_with('-') && !name.ends_with('-'), "{name}");
    }
    assert!(file_name("支付 EU").starts_with("eu-"));
}

#[test]
fn crontab_lines_use_only_standard_syntax() {
    for (input, line) in [
        ("*/15 7/4 * * MON-FRI", "*/15 7-23/4 * * MON-FRI"),
        ("5/20 2 * * FRI-SUN", "5-59/20 2 * * 5-7"),
        ("0 2 */2 * 6", "0 2 */2 * 6"),
        ("5/60 */24 1,15/9 JAN *", "5-59/60 */24 1,15-31/9 JAN *"),
    ] {
        let text = text(&cron(input, "UTC"), "cron");
        assert!(text.contains(&format!("\n{line} curl ")), "{input}: {text}");
    }
    for odd in ["0 2 L * *", "0 2 15W * *", "0 2 * * 5#3", "0 2 * * 5L"] {
        let text = text(&cron(odd, "UTC"), "cron");
        assert!(text.lines().all(|line| line.starts_with('#')), "{text}");
        assert!(text.contains(odd), "{text}");
    }
}

#[test]
fn an_oversized_step_becomes_a_single_value() {
    let odd = cron("*/60 */24 * * *", "UTC");
    assert_has_line(&odd, "kubernetes", "schedule: \"0 0 * * *\"");
    assert_has_line(&odd, "systemd", "OnCalendar=*-*-* 00:00:00 UTC");
    assert!(!text(&odd, "github-actions").contains("timezone"));
}

#[test]
fn systemd_timers_support_the_last_and_nth_day_of_a_month() {
    for (input, calendar) in [
        ("0 2 L * *", "*-*~01 02:00:00"),
        ("*/60 2 * * 5#3", "Fri *-*-15..21 02:00:00"),
        ("0 2 * * FRI#5", "Fri *-*-29..31 02:00:00"),
        ("30 2 * JAN-MAR 7L", "Sun *-01..03~07/1 02:30:00"),
    ] {
        let line = format!("OnCalendar={calendar} Europe/Berlin");
        assert_has_line(&cron(input, "Europe/Berlin"), "systemd", &line);
    }
    for neither in ["0 2 15W * *", "0 2 L,15 * *", "0 2 * * 1,6#1", "0 2 L * 5"] {
        assert!(
            !text(&cron(neither, "UTC"), "systemd").contains("OnCalendar"),
            "{neither}"
        );
    }
}
