//! The overview's filters, sort orders, groups and paging, without a browser.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use vigilmon_tests::authority::Authority;
use vigilmon_tests::background::get;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::tls_server::TlsServer;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const DAY: Duration = Duration::from_secs(86_400);

/// The text of each element that has this attribute.
fn texts<'a>(html: &'a str, attribute: &str) -> Vec<&'a str> {
    let text = |rest: &'a str| rest.split(['>', '<']).nth(1).unwrap();
    html.split(attribute).skip(1).map(text).collect()
}

fn names(html: &str) -> Vec<&str> {
    texts(html, "class=\"name\" href")
}

fn groups(html: &str) -> Vec<&str> {
    texts(html, "<span class=\"mark\"></span><b")
}

/// The target of the first link whose start tag or text contains `marker` after its `href`.
fn link(html: &str, marker: &str) -> String {
    let (before, _) = html.split_once(marker).expect(marker);
    let (_, href) = before.rsplit_once("href=\"").unwrap();
    href.split('"').next().unwrap().replace("&#38;", "&")
}

fn apply(up: &Up, monitors: &[Value]) {
    let file = up.directory().join("monitors.yaml");
    // The region has no agent, so its monitors keep their state.
    let content = json!({ "regions": [{ "name": "empty" }], "monitors": monitors });
    fs::write(&file, content.to_string()).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);
}

#[test]
fn monitors_are_filtered_sorted_and_marked() {
    let up = Up::start(&Options::new());
    let (fast, slow, broken) = (Target::start(), Target::start(), Target::start());
    slow.behave(Behaviour {
        after: Duration::from_millis(700),
        ..Behaviour::healthy()
    });
    broken.behave(Behaviour::status(503));
    let authority = Authority::new();
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let now = rcgen::date_time_ymd(1970, 1, 1) + since_epoch;
    let tls = |days: u32| {
        let directory = tempfile::tempdir().unwrap();
        let server = TlsServer::start(&authority.issue(directory.path(), |params| {
            params.not_before = now - DAY * 80;
            params.not_after = now + DAY * days + DAY / 2;
        }));
        let address = format!("localhost:{}", server.port());
        let check = json!({ "address": address, "ip": "4", "tls_ca": authority.pem() });
        (server, check)
    };
    let ((_soon, soon), (_later, later)) = (tls(5), tls(200));
    let http = |target: &Target| json!({ "url": target.url() });
    let mut monitors = [
        json!({ "name": "api", "http": http(&fast), "labels": { "team": "core", "env": "prod" } }),
        json!({ "name": "Billing", "http": http(&slow), "labels": { "team": "core" } }),
        json!({ "name": "cart", "http": http(&broken), "labels": { "team": "<web> & app" } }),
        json!({ "name": "ldap", "tls": later, "regions": ["us-east"] }),
        json!({ "name": "mail", "tls": soon, "regions": ["eu-west"] }),
    ];
    for monitor in &mut monitors {
        monitor["every"] = "5s".into();
        if monitor["regions"].is_null() {
            monitor["regions"] = json!(["us-east", "eu-west", "ap-southeast"]);
        }
    }
    apply(&up, &monitors);
    let silence = ["silence", "add", "--monitor", "api", "--for", "1h"];
    up.cli().ok(&silence);
    let visitor = Visitor::operator(&up);
    let get = |query: &str| visitor.get(&format!("/?{query}")).expect(200).body;
    wait::until_true_slow("every monitor has its state", WAIT_TIMEOUT, || {
        names(&get("status=up")).len() == 4 && names(&get("status=down")) == ["cart"]
    });

    for (query, expected) in [
        ("", "cart api Billing ldap mail"),
        ("sort=-state", "api Billing ldap mail cart"),
        ("sort=name", "api Billing cart ldap mail"),
        ("sort=-name", "mail ldap cart Billing api"),
        ("label=team%3Dcore", "api Billing"),
        ("label=team&label=!env", "cart Billing"),
        ("label=team%3Dcore&label=env%3Dprod", "api"),
        ("type=TLS", "ldap mail"),
        ("region=eu-west&status=up", "api Billing mail"),
        ("q=TEAM%3Dco&type=http", "api Billing"),
        ("type=smtp", ""),
        ("region=mars", ""),
        ("q=ldap&q=mail&sort=%FF&period=0&page=x", "mail"),
    ] {
        assert_eq!(names(&get(query)).join(" "), expected, "{query}");
    }
    for (query, first, last) in [
        ("sort=certificate", "mail ldap", "cart"),
        ("sort=-certificate", "ldap mail", "cart"),
        ("sort=response_time", "Billing", "cart"),
        ("sort=-response_time", "", "Billing cart"),
        ("sort=uptime&period=24h", "cart", ""),
        ("sort=-uptime&period=90d", "", "cart"),
    ] {
        wait::until_true_slow(query, WAIT_TIMEOUT, || {
            let order = names(&get(query)).join(" ");
            order.starts_with(first) && order.ends_with(last)
        });
    }

    let page = get("");
    let expiring = "certificate expires in 5 days";
    assert_eq!(texts(&page, "class=\"tag"), ["silenced", expiring]);
    assert_eq!(texts(&page, "<small"), ["30 days"; 5]);
    wait::until_true_slow("all regions report the failure", WAIT_TIMEOUT, || {
        get("").contains("Service Unavailable — all regions")
    });
    assert!(!page.contains("silences are active"));
    up.cli()
        .ok(&["silence", "add", "--monitor", "mail", "--for", "2h"]);
    assert!(get("").contains("<summary>2 silences are active</summary>"));
    assert_eq!(texts(&get("period=7d"), "<small"), ["7 days"; 5]);
    assert!(get("sort=certificate").contains("certificate expires in 200 days"));

    let page = get("group=team&collapsed=core");
    let escaped = "&#60;web&#62; &#38; app";
    assert_eq!(groups(&page), [escaped, "core", "No team label"]);
    assert!(page.contains("data-group=\"core\">") && page.contains("data-group=\"_\" open>"));

    let view = "label=team&type=http&group=team&sort=name&period=7d&collapsed=core";
    let page = get(view);
    let down = link(
        &page,
        "><span class=\"mark\" aria-hidden=\"true\"></span>Down",
    );
    assert_eq!(down, format!("/?status=down&{view}"));
    let without_type = format!("/?{}", view.replace("&type=http", ""));
    assert_eq!(link(&page, "Remove filter http"), without_type);
    let wall = link(&page, "Wall display");
    assert_eq!(wall, "/wall?label=team&type=http&group=team");

    let token = up.cli().ok(&["token", "add", "--role", "viewer"]);
    let viewer = Visitor::with_token(&up, token.trim());
    assert!(page.contains("aria-label=\"Select api\""));
    assert!(!viewer.get("/").shows("api").body.contains("checkbox"));
}

#[test]
fn groups_are_paged_and_count_all_their_monitors() {
    let up = Up::start(&Options::new());
    let target = Target::start();
    let monitor = |n: usize| {
        let mut labels = json!({ "host": format!("{n:03}{}", "h".repeat(197)) });
        if n < 60 {
            labels["team"] = ["a&b", "core"][n % 2].into();
        }
        json!({
            "name": format!("{n:03}{}", "m".repeat(97)),
            "http": { "url": format!("{}/{}", target.url(), "path".repeat(200)) },
            "regions": ["empty"],
            "labels": labels,
        })
    };
    apply(&up, &(0..130).map(monitor).collect::<Vec<_>>());
    let visitor = Visitor::operator(&up);
    let get = |path: &str| {
        let page = visitor.get(path).expect(200).body;
        assert!(page.len() < 150_000, "{path} has {} bytes", page.len());
        page
    };
    wait::until_true_slow("all monitors are listed", WAIT_TIMEOUT, || {
        get("/").contains("1–50 of 130")
    });

    let page = get("/?group=team&sort=-name");
    assert_eq!(groups(&page), ["a&#38;b", "core", "No team label"]);
    assert_eq!(
        texts(&page, "class=\"unknown pill"),
        ["30 unknown", "30 unknown", "70 unknown"]
    );
    assert_eq!(names(&page).len(), 50);
    let group = get(&link(&page, "Show all 30"));
    assert_eq!(names(&group).len(), 30);
    assert!(names(&group)[0].starts_with("058"));
    let unlabeled = get(&link(&page, "Show all 70"));
    assert_eq!(names(&get(&link(&unlabeled, "rel=\"next\""))).len(), 20);

    let mut page = get("/?group=host");
    assert!(page.contains("1–20 of 130 groups"));
    let mut seen: Vec<usize> = Vec::new();
    loop {
        seen.extend(
            names(&page)
                .iter()
                .map(|it| it[..3].parse::<usize>().unwrap()),
        );
        if !page.contains("rel=\"next\"") {
            break;
        }
        page = get(&link(&page, "rel=\"next\""));
    }
    assert_eq!(seen, (0..130).collect::<Vec<_>>());
}

#[test]
fn healthy_monitors_are_sorted_by_name_and_a_search_matches_each_word() {
    let (up, site) = (
        Up::start(&Options::new().args(&["--regions", "local"])),
        Target::start(),
    );
    let monitors = [
        ("blog", "info"),
        ("shop", "critical"),
        ("staging shop", "warning"),
    ]
    .map(|(name, severity)| {
        json!({
            "name": name, "severity": severity, "labels": {"team": "web"},
            "regions": ["local"], "every": "1s", "http": {"url": site.url()},
        })
    });
    apply(&up, &monitors);
    let visitor = Visitor::operator(&up);
    let found = |query: &str| names(&visitor.get(&format!("/?{query}")).body).join(", ");
    wait::until_true_slow("all monitors are up and sorted", WAIT_TIMEOUT, || {
        found("status=up") == "blog, shop, staging shop"
    });
    assert_eq!(found("q=SHOP++staging"), "staging shop");
    assert_eq!(found("q=team=web+127.0+blog"), "blog");
    assert_eq!(found("q=blog+shop"), "");
}

#[test]
fn the_resolved_incidents_of_the_last_day_are_counted_and_named() {
    let mut up = Up::start(&Options::coordinator());
    let line = |up: &Up| {
        let page = Visitor::operator(up).get("/?q=nothing").expect(200).body;
        let (_, line) = page.split_once("<p id=\"recent-incidents\"")?;
        let parts = line.split_once("</p>")?.0.split('<');
        let text: String = parts.filter_map(|it| Some(it.split_once('>')?.1)).collect();
        Some(text.trim().to_owned())
    };
    let wait_for_line = |up: &Up, expected: &str| {
        wait::until_true(expected, WAIT_TIMEOUT, || {
            line(up).as_deref() == Some(expected)
        });
    };
    let add = |name: &str| ok(&up.cli(), &format!("heartbeat add {name} --every 25h"));
    let ping = |url: &str, suffix: &str| {
        assert_eq!(get(&format!("{}{suffix}", url.trim())).unwrap().status, 200);
    };
    let jobs = ["b", "d", "a", "c"].map(add);
    assert_eq!(line(&up), None);
    ping(&jobs[0], "/fail");
    ping(&jobs[0], "");
    wait_for_line(&up, "1 resolved incident in the last 24 hours: b");

    // Each outage encloses the next one.
    let wait_for_open = |count: usize| {
        wait::until_true("the incidents have changed", WAIT_TIMEOUT, || {
            up.cli().rows(&["incident", "list", "--open"]).len() == count
        });
    };
    for (index, job) in jobs.iter().enumerate() {
        ping(job, "/fail");
        wait_for_open(index + 1);
    }
    assert_eq!(line(&up), None, "unacknowledged incidents take its place");
    for (index, job) in jobs.iter().enumerate().rev() {
        ping(job, "");
        wait_for_open(index);
    }
    let expected = "5 resolved incidents in the last 24 hours: b, d, a and 1 more";
    wait_for_line(&up, expected);
    let visitor = Visitor::operator(&up);
    let list = link(&visitor.get("/").body, "5 resolved");
    assert_eq!(names(&visitor.get(&list).expect(200).body).len(), 5);

    let others = Vec::from_iter((0..95).map(|n| add(&format!("job-{n}"))));
    up.stop();
    up.start_again(&Options::coordinator());
    wait_for_line(&up, expected);
    for job in &others {
        ping(job, "/fail");
        ping(job, "");
    }
    wait_for_line(&up, "99+ resolved incidents in the last 24 hours");
}
