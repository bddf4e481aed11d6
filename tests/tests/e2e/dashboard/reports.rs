//! The filters of the incident list, and the uptime report with its CSV download.

use std::time::{Duration, Instant};

use http::Method;
use serde_json::Value;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::Month;
use vigilmon_tests::background::{get, request};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::words;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Page, Visitor};
use vigilmon_tests::wait;

use crate::fixture::{WAIT_TIMEOUT, wall_time};

/// Adds a heartbeat and returns its ping URL.
fn add_heartbeat(cli: &Cli, name: &str, label: &str) -> String {
    let added = cli.json(&["heartbeat", "add", name, "--every", "1h", "--label", label]);
    added["ping_url"].as_str().unwrap().to_owned()
}

fn ping(url: &str, exit_code: u8) {
    assert_eq!(get(&format!("{url}/{exit_code}")).unwrap().status, 200);
}

/// The text between each `start` and the next `end`.
fn between<'a>(page: &'a Page, start: &str, end: &str) -> Vec<&'a str> {
    let parts = page.body.split(start).skip(1);
    parts.map(|rest| rest.split(end).next().unwrap()).collect()
}

fn next_page(page: &Page) -> Option<String> {
    let (before, _) = page.body.rsplit_once("\" rel=\"next\"")?;
    let (_, path) = before.rsplit_once('"')?;
    Some(path.replace("&#38;", "&").replace("&amp;", "&"))
}

fn ids(incidents: &[Value]) -> Vec<&str> {
    let mut ids: Vec<_> = incidents
        .iter()
        .map(|it| it["id"].as_str().unwrap())
        .collect();
    ids.sort_unstable();
    ids
}

#[test]
fn the_dashboard_and_the_cli_filter_incidents_alike() {
    let up = Up::start(&Options::coordinator());
    let (cli, visitor) = (up.cli(), Visitor::operator(&up));
    let backup = add_heartbeat(&cli, "backup", "team=db");
    ping(&backup, 1);
    ping(&backup, 0);
    ping(&add_heartbeat(&cli, "import", "team=db"), 1);
    ping(&add_heartbeat(&cli, "mailer", "team=web"), 1);
    wait::until_true_slow("the incidents exist", WAIT_TIMEOUT, || {
        cli.rows(&words("incident list")).len() == 3
            && cli.rows(&words("incident list --open")).len() == 2
    });
    let mailer = cli.rows(&words("incident list --monitor mailer"));
    cli.ok(&["incident", "ack", ids(&mailer)[0]]);
    let comment = format!("/incidents/{}/comment", ids(&mailer)[0]);
    let blank = visitor.post(&comment, &[("note", " \n")]).expect(422);
    blank.shows("The comment is blank");
    let longest = "a\r\n".repeat(999) + "bc";
    visitor.post(&comment, &[("note", &longest)]).expect(303);
    let overlong = "x".repeat(2001);
    let rejected = visitor.post(&comment, &[("note", &overlong)]).expect(422);
    rejected.shows("has 2001 characters").shows(&overlong);
    cli.ok(&words("heartbeat edit backup --label tier=1"));

    for (query, flags, count) in [
        ("monitor=+Backup+", "--monitor backup", 1),
        ("label=team%3Ddb", "--label team=db", 2),
        ("label=tier=1", "--label tier=1", 1),
        ("label=team=db&state=open", "--label team=db --open", 1),
        ("state=open", "--status open,acknowledged", 2),
        ("state=unacknowledged", "--status open", 1),
        ("state=Acknowledged", "--status acknowledged", 1),
        (
            "state=resolved&period=24h",
            "--status resolved --since 24h",
            1,
        ),
        ("until=2020-01-01", "--until 2020-01-02", 0),
        ("since=2999-01-01", "--since 2999-01-01", 2),
    ] {
        let page = visitor.get(&format!("/incidents?{query}")).expect(200);
        let mut shown = between(&page, "<li id=\"i-", "\"");
        shown.sort_unstable();
        let listed = cli.rows(&words(&format!("incident list {flags}")));
        assert_eq!(shown, ids(&listed), "{query}");
        assert_eq!(shown.len(), count, "{query}");
    }
    visitor
        .get("/incidents?until=2020-01-01")
        .shows("No open incidents match");
    let day = &mailer[0]["started_at"].as_str().unwrap()[..10];
    let minute = &mailer[0]["started_at"].as_str().unwrap()[..16];
    let until_in = |zone: &str| {
        let page = visitor.get(&format!("/incidents?until={minute}&tz={zone}"));
        page.shows(&format!("To ({zone})")).body
    };
    assert!(until_in("Asia/Tokyo").contains("No matching incidents"));
    assert!(!until_in("America/New_York").contains("No matching incidents"));
    let that_day = visitor.get(&format!("/incidents?since={day}&until={day}"));
    that_day.shows(ids(&mailer)[0]);

    let invalid =
        "/incidents?monitor=nope&label=team&state=odd&since=2026-02-30&until=%FF&behind=x";
    let page = visitor.get(invalid).expect(200);
    assert!(!page.body.contains("<li id=\"i-"), "{}", page.body);
    page.shows("No monitor or heartbeat is named “nope”")
        .shows("“team” has no =")
        .shows("“odd” is not a valid state")
        .shows("type=\"text\" value=\"2026-02-30\" aria-invalid");
    let reversed = visitor.get("/incidents?since=2026-03-02&until=2026-03-01");
    reversed
        .expect(200)
        .shows("The start is not before the end");
}

#[test]
fn paging_keeps_the_filters() {
    let up = Up::start(&Options::coordinator());
    let (cli, visitor) = (up.cli(), Visitor::operator(&up));
    ping(&add_heartbeat(&cli, "other", "team=web"), 1);
    let jobs: String = (0..101)
        .map(|number| format!("  - {{name: job-{number}, every: 1h, labels: {{team: db}}}}\n"))
        .collect();
    let file = up.directory().join("jobs.yaml");
    std::fs::write(&file, format!("heartbeats:\n{jobs}")).unwrap();
    cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    let key = cli.json(&words("heartbeat key"));
    for number in 0..51 {
        ping(
            &up.url(&format!(
                "/ping/s/{}/job-{number}",
                key["key"].as_str().unwrap()
            )),
            1,
        );
    }
    wait::until_true_slow("the incidents exist", WAIT_TIMEOUT, || {
        cli.rows(&words("incident list")).len() == 52
    });

    for (path, row, counts) in [
        ("/incidents?label=team=db&period=7d", "<li id=\"i-", (50, 1)),
        ("/reports/uptime?label=team=db", "<tr id=\"u-", (100, 1)),
    ] {
        let first = visitor.get(path);
        let second = visitor.get(&next_page(&first).unwrap());
        let rows = |page: &Page| page.body.matches(row).count();
        assert_eq!((rows(&first), rows(&second)), counts, "{path}");
        assert_eq!(next_page(&second), None);
    }
    let csv = visitor.get("/reports/uptime.csv?label=team=db&page=2");
    assert_eq!(csv.body.lines().count(), 1 + 101);
}

#[test]
fn the_uptime_report_ranks_outages_first_and_explains_months_without_data() {
    let up = Up::start(&Options::coordinator());
    let (cli, visitor) = (up.cli(), Visitor::operator(&up));
    visitor
        .open("/reports")
        .shows("No monitors or heartbeats yet");
    add_heartbeat(&cli, "idle", "team=web");
    ping(&add_heartbeat(&cli, "nightly", "team=db"), 1);
    let incident = wait::until("the incident opens", WAIT_TIMEOUT, || {
        cli.rows(&words("incident list")).pop()
    });
    let month: Month = incident["started_at"].as_str().unwrap()[..7]
        .parse()
        .unwrap();
    let report = |query: String| {
        visitor
            .get(&format!("/reports/uptime?month={query}"))
            .expect(200)
    };

    let page = report(month.to_string())
        .shows(&month.name())
        .shows("midnight UTC.");
    let rows = between(&page, "<tr id=\"u-", "</tr>");
    assert!(
        rows[0].contains(">nightly<") && rows[0].contains("/incidents?monitor=nightly"),
        "{rows:?}"
    );
    assert!(!rows[1].contains("100%"), "{rows:?}");
    for filter in ["q=IDL", "label=team=web"] {
        let page = report(format!("{month}&{filter}")).shows(">idle<");
        assert!(!page.body.contains(">nightly<"), "{filter}");
    }
    assert!(!page.body.contains("class=\"counted\""));
    let own = report(format!("{month}&label=team=db"));
    let outages = between(&own, "<tr class=\"counted\">", "</tr>");
    let start = incident["started_at"].as_str().unwrap()[..19].replace('T', " ");
    assert_eq!(outages.len(), 1, "{outages:?}");
    for part in [">nightly ", "Ongoing", start.as_str()] {
        assert!(outages[0].contains(part), "{outages:?}");
    }
    let other = report(format!("{month}&label=team=web"));
    for foreign in ["nightly", "team=db", "<title>(", "class=\"counted\""] {
        assert!(!other.body.contains(foreign), "{foreign}: {}", other.body);
    }
    for (arguments, expected) in [
        ("--label team=db", "nightly"),
        ("idle nightly --label team=web", "idle"),
        ("--label team=db --label tier=1", ""),
    ] {
        let rows = cli.rows(&words(&format!("uptime {arguments}")));
        let names: Vec<_> = rows.iter().map(|it| it["name"].as_str().unwrap()).collect();
        assert_eq!(names.join(","), expected, "{arguments}");
    }
    assert_eq!(cli.run(&words("uptime --label team")).code, 2);
    let earlier = month.previous().previous().previous().previous();
    report(earlier.to_string()).shows("were added later");
    report("2001-01".to_owned()).shows("kept for 400 days");
    report("2999-01".to_owned()).shows("has not started yet");
    report("2026-13".to_owned()).shows("“2026-13” is not a valid month");

    let download = |month: &str| visitor.get(&format!("/reports/uptime.csv?month={month}"));
    let printed = |month: &str| {
        format!(
            "\u{feff}{}",
            cli.ok(&["uptime", "--month", month, "-o", "csv"])
        )
    };
    let csv = download(&earlier.to_string()).expect(200);
    assert_eq!(csv.body, printed(&earlier.to_string()));
    let disposition = format!("attachment; filename=\"uptime-{earlier}.csv\"");
    assert_eq!(
        csv.header("content-disposition"),
        Some(disposition.as_str())
    );
    // In the current month, the end time and the durations advance between two requests.
    let stable = |csv: &str| -> Vec<String> {
        let cells = csv.lines().map(|line| line.split(',').collect::<Vec<_>>());
        cells
            .map(|row| [row[0], row[1], row[7]].join(","))
            .collect()
    };
    let month = month.to_string();
    assert_eq!(stable(&download(&month).body), stable(&printed(&month)));
    download("2999-01").expect(422);
    download("soon").expect(422);
    for (query, error) in [
        ("until=2026-03-01", "The start is missing"),
        ("since=2999-01-01", "The start is in the future"),
        (
            "since=2026-03-02&until=2026-03-01",
            "The start is after the end",
        ),
        ("since=2025-01-01&until=2026-02-05", "longer than 400 days"),
        ("since=2026-03-01T08:00", "is not a valid date"),
        ("since=9999-12-31&until=9999-12-31", "is not a valid date"),
    ] {
        report(format!("{month}&{query}")).shows(error);
        download(&format!("{month}&{query}")).expect(422);
    }

    // The page, its links and the download use the zone in the URL.
    let local = format!("{earlier}&tz=Asia/Kathmandu");
    let line = format!("uptime --month {earlier} --tz Asia/Kathmandu -o csv");
    assert_eq!(
        download(&local).body,
        format!("\u{feff}{}", cli.ok(&words(&line)))
    );
    assert_ne!(download(&local).body, csv.body);
    let page = report(local).shows("From (Asia/Kathmandu)");
    let links = between(&page, "href=\"/reports/uptime?", "\"");
    assert!(!links.is_empty());
    assert!(links.iter().all(|it| it.contains("Kathmandu")), "{links:?}");
    report(format!("{month}&tz=Nowhere"))
        .shows("is not a known time zone")
        .shows("<span>Uptime</span></h1>");
    download(&format!("{month}&tz=Nowhere")).expect(422);

    // A month that is read from the history store is recalculated at most once a minute.
    let (url, cookies) = (
        up.url(&format!("/reports/uptime?month={earlier}")),
        visitor.cookie_header(),
    );
    let update = |tag: &str| {
        let headers = [
            ("cookie", cookies.as_str()),
            ("x-vigilmon-part", "1"),
            ("if-none-match", tag),
        ];
        request(Method::GET, &url, &headers).unwrap()
    };
    let mut added = 0;
    wait::until_true(
        "a change does not invalidate the report",
        WAIT_TIMEOUT,
        || {
            let first = update("");
            added += 1;
            add_heartbeat(&cli, &format!("job-{added}"), &format!("number={added}"));
            update(first.headers["etag"].to_str().unwrap()).status == 304
        },
    );
}

#[test]
fn the_csv_of_a_day_or_a_week_equals_that_of_the_uptime_command() {
    // The first day, the last day, the day after it, and Berlin's offset then. 2026-03-29 has 23 hours.
    let periods = [
        ("2026-01-14", "2026-01-14", "2026-01-15", "+01:00"),
        ("2026-01-26", "2026-02-01", "2026-02-02", "+01:00"),
        ("2026-03-23", "2026-03-29", "2026-03-30", "+02:00"),
    ];
    // The coordinator's clock never reaches the real date, so this history does not expire.
    let starting_at = |time: Time| {
        let behind = (Time::EPOCH + wall_time(Instant::now())).since(time);
        let options = Options::coordinator().fault("none");
        options.env("VIGILMON_FAULT_CLOCK_BEHIND", &behind.as_secs().to_string())
    };
    let midnight = |day: &str, offset: &str| {
        let hours = offset[1..3].parse().unwrap();
        Time::parse_rfc3339(&format!("{day}T00:00:00Z")).unwrap() - Duration::from_hours(hours)
    };
    let mut up = Up::start(&starting_at(midnight("2026-01-12", "+01:00")));
    let cli = up.cli();
    let added = cli.json(&words("heartbeat add job --every 365d"));
    let url = added["ping_url"].as_str().unwrap();
    // One outage on each side of each boundary.
    let margin = Duration::from_mins(30);
    for (first, _, after, offset) in periods {
        for boundary in [midnight(first, "+01:00"), midnight(after, offset)] {
            for time in [boundary - margin, boundary + margin] {
                up.start_again(&starting_at(time));
                ping(url, 1);
                wait::until_true_slow("the outage is counted", WAIT_TIMEOUT, || {
                    let rows = cli.rows(&["uptime", "--since", &(time - margin).to_rfc3339()]);
                    rows[0]["down_seconds"].as_f64() > Some(0.0)
                });
                ping(url, 0);
            }
        }
    }

    let visitor = Visitor::operator(&up);
    for (first, last, after, _) in periods {
        let query = format!("since={first}&until={last}&tz=Europe/Berlin");
        let line = format!("uptime --since {first} --until {after} --tz Europe/Berlin");
        assert_eq!(cli.rows(&words(&line))[0]["outages"], 2, "{line}");
        let printed = cli.ok(&words(&format!("{line} -o csv")));
        let csv = visitor.get(&format!("/reports/uptime.csv?{query}"));
        assert_eq!(csv.body, format!("\u{feff}{printed}"), "{query}");
        let disposition = format!("attachment; filename=\"uptime-{first}-to-{last}.csv\"");
        assert_eq!(
            csv.header("content-disposition"),
            Some(disposition.as_str())
        );
    }
    for (period, title) in [
        ("Yesterday", "Uptime on 2026-03-29"),
        ("This week", "Uptime from 2026-03-30 to 2026-04-05"),
        ("Last week", "Uptime from 2026-03-23 to 2026-03-29"),
        ("Last month", "Uptime in February 2026"),
    ] {
        let page = visitor.get("/reports/uptime?tz=Europe/Berlin&q=job");
        let (before, _) = page.body.split_once(&format!("\">{period}<")).unwrap();
        let link = before.rsplit('"').next().unwrap().replace("&#38;", "&");
        let page = visitor.get(&link).shows(title).shows("matching “job”");
        page.shows(&format!("aria-current=\"true\">{period}<"));
    }
}
