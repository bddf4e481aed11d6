//! Requests every dashboard page and submits every form.

use std::fs;
use std::path::Path;

use vigilmon_tests::visitor::Visitor;

use super::INTRUDER;
use super::fixture::IsolationFixture;

const PAGE_TABLE: &str = include_str!("../../../../../coordinator/web/src/pages/routes.rs");

/// The value of a path parameter, by the part of the path that precedes it. A page with another
/// parameter fails the test until it has a row here.
const PARAMETERS: &[(&str, &[&str])] = &[
    ("/monitors/{reference}", &["$monitor", "zq7xmark-monitor"]),
    ("/heartbeats/{reference}", &["$heartbeat"]),
    ("/incidents/{id}", &["$incident"]),
    ("/changes/{id}", &["$change"]),
    ("/alerts/channels/{reference}", &["$channel"]),
    ("/alerts/routing/{reference}", &["$route"]),
    ("/reports/objectives/{reference}", &["$objective"]),
    ("/alerts/silences/{reference}", &["$silence"]),
    ("/publish/pages/{reference}", &["$page", "zq7xmark-page"]),
    ("/agents/{id}", &["$agent"]),
    ("/agents/tokens/{id}", &["$agent_token"]),
    ("/agents/regions/{id}", &["$region"]),
    (
        "/agents/regions/{id}/{action}",
        &["assign", "unassign", "private", "share", "remove"],
    ),
    ("/settings/tokens/{id}", &["$token"]),
    (
        "/monitors/{reference}/{action}",
        &["pause", "resume", "silence", "use-assertion", "remove"],
    ),
    (
        "/heartbeats/{reference}/{action}",
        &["pause", "resume", "silence", "rotate", "remove"],
    ),
    (
        "/incidents/{id}/{action}",
        &[
            "acknowledge",
            "comment",
            "silence",
            "resolve",
            "exclude",
            "include",
        ],
    ),
    (
        "/alerts/channels/{reference}/{action}",
        &["test", "resend", "remove", "remove-override"],
    ),
    ("/heartbeats/{reference}/pings/{number}", &["1"]),
    ("/publish/pages/{reference}/posts/{number}", &["1"]),
    ("/new/monitor/{sort}", &["http"]),
    ("/new/channel/{kind}", &["webhook"]),
];

/// The paths outside the page table. They are public, concern only the caller's own account, or
/// forward to the table's pages.
const OTHER_PATHS: &[&str] = &[
    "/account",
    "/ack/",
    "/assets/",
    "/manual",
    "/on-call/",
    "/projects",
    "/sign-in",
    "/sign-out",
];

/// Enough fields for every action to be carried out, if it were allowed.
const FORM: &[(&str, &str)] = &[
    ("sure", "yes"),
    ("force", "yes"),
    ("note", "hello"),
    ("status", "resolved"),
    ("text", "hello"),
    ("role", "viewer"),
];

pub(super) fn request_all(visitor: &Visitor, fixture: &IsolationFixture) -> Vec<String> {
    let mut failures = unlisted_routes();
    let own = format!("/projects/{INTRUDER}");
    let foreign = [format!("/projects/{}", fixture.victim), String::new()];
    let email = fixture.expand("$email");
    let mut request = |is_post: bool, path: String, allowed: &[u16]| {
        let mut form = FORM.to_vec();
        let mut sent = path.clone();
        // Inviting the victim's member is allowed, and would add the address to later pages.
        if path.contains("/settings/members/") {
            form.push(("email", &email));
            sent += &format!(" {email}");
        }
        let page = match is_post {
            true => visitor.post(&path, &form),
            false => visitor.get(&path),
        };
        let response = format!("{:?} {}", page.headers, page.body);
        if !allowed.contains(&page.status) {
            failures.push(format!("{path} has status {}:\n{response}", page.status));
        }
        failures.extend(fixture.leak(&sent, &response));
    };
    for (is_post, template) in project_pages() {
        for path in paths(template) {
            let names_victim = path.contains('$') || path.contains("zq7x");
            let path = fixture.expand(&path);
            for base in &foreign {
                // The root leads every user to their own project.
                let status = if base.is_empty() && path == "/" {
                    303
                } else {
                    403
                };
                request(is_post, format!("{base}{path}"), &[status]);
            }
            let allowed: &[u16] = match (names_victim, is_post) {
                _ if ["/settings/diagnostics", "/settings/server"].contains(&path.as_str()) => {
                    &[403]
                }
                (_, true)
                    if path == "/settings/all-projects" || path.starts_with("/settings/plan") =>
                {
                    &[403]
                }
                (true, _) => &[404],
                (false, true) => &[200, 201, 303, 404, 422],
                (false, false) => &[200, 303],
            };
            // `streams` reads the live stream.
            if path != "/live" {
                request(is_post, format!("{own}{path}"), allowed);
            }
        }
    }
    // The intruder's own pages offer channels, regions and monitors to choose from.
    for path in [
        "/?label=!team&type=http&group=team&sort=uptime&period=7d",
        "/monitors/$own_monitor",
        "/monitors/$own_monitor/edit",
        "/heartbeats/$own_heartbeat",
        "/heartbeats/$own_heartbeat/edit",
        "/alerts/channels/$own_channel",
        "/alerts/channels/$own_channel/edit",
        "/alerts/routing/$own_route/edit",
        "/incidents?monitor=$monitor",
        "/new/silence?monitor=$monitor",
        "/publish/pages/$own_page",
        "/publish/pages/$own_page/edit",
    ] {
        request(false, own.clone() + &fixture.expand(path), &[200]);
    }
    request(false, "/account".to_owned(), &[200, 303, 403]);
    request(false, "/projects".to_owned(), &[303]);
    request(false, "/status/own-page".to_owned(), &[200]);
    let incident = fixture.expand("$incident");
    let page = visitor.post(&format!("{own}/incidents"), &[("incident", &incident)]);
    failures.extend(fixture.leak(&incident, &page.expect(404).body));
    let monitor = fixture.expand("$monitor");
    for action in ["pause", "resume", "silence", "label", "delete"] {
        let form = [
            ("do", action),
            ("monitor", &monitor),
            ("sure", "yes"),
            ("for", "1h"),
            ("labels", "a=b"),
        ];
        let page = visitor.post(&format!("{own}/monitors"), &form).expect(422);
        failures.extend(fixture.leak(&monitor, &page.shows("does not exist").body));
        let form = format!("{own}/monitors?do={action}&monitor={monitor}");
        failures.extend(fixture.leak(&monitor, &visitor.get(&form).expect(303).body));
    }
    failures
}

/// Whether each row of the page table is a POST, and its path.
fn project_pages() -> Vec<(bool, &'static str)> {
    let (_, table) = PAGE_TABLE.split_once("= pages! {").unwrap();
    let (table, _) = table.split_once("\n};").unwrap();
    let row = |line: &'static str| {
        let (method, rest) = line.trim().split_once('"')?;
        Some((method.trim() != "Get", rest.split_once('"')?.0))
    };
    let rows: Vec<_> = table.lines().filter_map(row).collect();
    assert_eq!(rows.len(), table.matches(';').count());
    rows
}

/// Every combination of the values of a template's parameters.
fn paths(template: &str) -> Vec<String> {
    let (mut prefix, mut paths) = (String::new(), vec![String::new()]);
    for segment in template.split('/').skip(1) {
        prefix += &format!("/{segment}");
        let values = match PARAMETERS.iter().find(|(known, _)| *known == prefix) {
            Some((_, values)) => values.to_vec(),
            None if segment.starts_with('{') => panic!("add {prefix} to PARAMETERS"),
            None => vec![segment],
        };
        let extend = |path: &String| -> Vec<String> {
            values.iter().map(|it| format!("{path}/{it}")).collect()
        };
        paths = paths.iter().flat_map(extend).collect();
    }
    paths
}

/// Routes that are registered outside the page table, and would escape this test.
fn unlisted_routes() -> Vec<String> {
    let pages = Path::new(env!("CARGO_MANIFEST_DIR")).join("../coordinator/web/src/pages");
    let (mut pending, mut unlisted) = (vec![pages], Vec::new());
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(fs::read_dir(path).unwrap().map(|it| it.unwrap().path()));
            continue;
        }
        for call in fs::read_to_string(&path).unwrap().split(".route(").skip(1) {
            let route = call.trim_start().strip_prefix('"');
            let route = route.and_then(|rest| rest.split('"').next());
            let route = route.filter(|it| !OTHER_PATHS.iter().any(|other| it.starts_with(other)));
            unlisted.extend(route.map(|it| format!("{it} is not in PROJECT_PAGES")));
        }
    }
    unlisted
}
