//! The dashboard under a path prefix, behind nginx with the documented configuration.

use std::collections::{BTreeMap, BTreeSet};

use http::header::{CONTENT_TYPE, ORIGIN};
use http::{HeaderMap, Method};
use serde_json::json;
use vigilmon_tests::background::{get, post, request};
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::words;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{docs, ports, wait};

use crate::dashboard::{LIVE_UPDATE_TIMEOUT, WAIT_TIMEOUT};
use crate::heartbeats::{add, fill, status_is};

/// A coordinator behind a reverse proxy.
struct ProxyFixture {
    up: Up,
    port: u16,
}

impl ProxyFixture {
    fn start() -> Self {
        let port = ports::free();
        let public = format!("http://127.0.0.1:{port}/status");
        let up = Up::start(&Options::new().args(&["--demo", "--public-url", &public]));
        let up = up.with_demo_site_only();
        Self { up, port }
    }

    /// The public URL of a path.
    fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}/status{path}", self.port)
    }

    /// Starts nginx with the documented locations, replacing only the coordinator's port.
    fn proxy(&self, locations: &str) -> Nginx {
        let (documented, actual) = ("http://127.0.0.1:8440", self.up.url(""));
        assert!(locations.contains(documented), "{locations}");
        Nginx::start(self.port, &locations.replace(documented, &actual))
    }

    fn sign_in(&self, browser: &Browser) {
        let link = self.up.cli().ok(&["sign-in"]);
        assert!(link.starts_with(&self.url("/sign-in/")), "{link}");
        browser.open(link.trim());
        self.wait_for_path(browser, "/");
    }

    #[track_caller]
    fn wait_for_path(&self, browser: &Browser, path: &str) {
        let url = self.url(path);
        wait::until_true(&format!("{url} is shown"), WAIT_TIMEOUT, || {
            browser.eval("location.href.split('?')[0]") == json!(url)
        });
    }
}

/// The two documented nginx configurations, which forward or strip the prefix. Each includes the
/// location for pings.
fn proxy_configs() -> [String; 2] {
    let blocks = docs::blocks("operations/reverse-proxy-and-tls.md", "nginx");
    let [forwarded, stripped, pings, _shared_port] = blocks.as_slice() else {
        panic!("other blocks than expected: {blocks:#?}");
    };
    [forwarded, stripped].map(|config| format!("{config}{pings}"))
}

#[test]
fn the_dashboard_works_with_a_forwarded_or_stripped_path_prefix() {
    let fixture = ProxyFixture::start();
    for (index, locations) in proxy_configs().iter().enumerate() {
        let _nginx = fixture.proxy(locations);
        let browser = Browser::start();
        browser.open(&fixture.url("?status=up"));
        fixture.wait_for_path(&browser, "/sign-in");
        fixture.sign_in(&browser);
        assert_live_status_changes(&fixture, &browser);
        a_heartbeat_is_added_edited_and_pinged(&fixture, &browser, &format!("import {index}"));
        browser.press(".who button");
        fixture.wait_for_path(&browser, "/sign-in");
        browser.open(&fixture.url("/agents"));
        fixture.wait_for_path(&browser, "/sign-in");
        assert_eq!(browser.errors(), [""; 0], "{locations}");
    }
}

fn assert_live_status_changes(fixture: &ProxyFixture, browser: &Browser) {
    let verdict_is = |what: &str| browser.text("h1") == what;
    wait::until_true("all monitors are up", WAIT_TIMEOUT, || {
        verdict_is("All monitors are up")
    });
    browser.eval("window.same = true");
    browser.press("#demo-break");
    let down = || {
        let rows = fixture.up.cli().rows(&["monitor", "list"]);
        rows.iter().filter(|row| row["status"] == "down").count()
    };
    wait::until_true_slow("both monitors are down", WAIT_TIMEOUT, || down() == 2);
    wait::until_true(
        "the open page shows the outage",
        LIVE_UPDATE_TIMEOUT,
        || verdict_is("All monitors are down"),
    );
    // The incident links in notifications have the prefix.
    let open = fixture.up.cli().rows(&["incident", "list", "--open"]);
    let link = open[0]["url"].as_str().unwrap();
    assert!(link.starts_with(&fixture.url("/incidents/")), "{link}");
    let shown = get(&fixture.url("/demo/state")).unwrap().body;
    assert!(shown.contains(&fixture.url("/incidents/")), "{shown}");
    browser.press("#demo-fix");
    wait::until_true("the open page shows the recovery", WAIT_TIMEOUT, || {
        verdict_is("All monitors are up")
    });
    assert_eq!(
        browser.eval("window.same"),
        true,
        "the page was not reloaded"
    );
    browser.open(link);
    assert!(browser.text(".ledger").to_lowercase().contains("opened"));

    browser.open(&fixture.url("/monitors/demo-api"));
    browser.press("form[data-run] button");
    wait::until_true("every region reports up", WAIT_TIMEOUT, || {
        browser.eval("document.querySelectorAll('.run .up').length") == 3
    });
}

fn a_heartbeat_is_added_edited_and_pinged(fixture: &ProxyFixture, browser: &Browser, name: &str) {
    browser.open(&fixture.url("/heartbeats/new"));
    add(browser, name, "25h");
    wait::until_true("the heartbeat's page is shown", WAIT_TIMEOUT, || {
        browser.text("h1") == name
    });
    let url = browser.text("#ping-url");
    assert!(url.starts_with(&fixture.url("/ping/")), "{url}");
    assert_eq!(get(&url).unwrap().body, "OK");
    let root = url.replace(&fixture.url(""), &fixture.up.url(""));
    assert_eq!(
        get(&root).unwrap().body,
        "OK",
        "the ping also succeeds without the proxy"
    );
    wait::until_true("the page shows the pings", LIVE_UPDATE_TIMEOUT, || {
        status_is(browser, "up")
            && browser.eval("document.querySelectorAll('.pings > li').length") == 2
    });
    browser.press(".button-row a.button");
    wait::until_true("the form shows the current interval", WAIT_TIMEOUT, || {
        browser.eval("document.getElementById('every')?.value") == "25h"
    });
    fill(browser, &[("every", "3h")]);
    browser.press("#edit button.main");
    wait::until_true("the edit is shown", WAIT_TIMEOUT, || {
        browser
            .text(".monitor-header .target")
            .contains("every 3 hours")
    });
}

/// A script that lists a page's resolved links and loaded resources, each with its source.
const LINKS: &str = "[...document.querySelectorAll('[href], [src], [action], [formaction]')]\
     .map(one => [String(one.href ?? one.src ?? one.action ?? one.formAction), one.nodeName])\
     .concat(performance.getEntriesByType('resource').map(one => [one.name, 'loaded']))";

/// Opens a page, asserts that all its URLs stay under the prefix, and returns its links.
#[track_caller]
fn checked_links(fixture: &ProxyFixture, browser: &Browser, page: &str) -> Vec<String> {
    browser.open(page);
    let found = browser.eval(LINKS);
    let mut pages = Vec::new();
    for link in found.as_array().unwrap() {
        let [url, source] = [&link[0], &link[1]].map(|text| text.as_str().unwrap());
        let is_inside = url.starts_with(&fixture.url("/")) || url.starts_with("data:");
        assert!(is_inside, "{page} leads to {url} ({source})");
        if source == "A" {
            pages.extend(url.split('#').next().map(str::to_owned));
        }
    }
    pages
}

#[test]
fn no_link_or_request_leaves_the_path_prefix() {
    let fixture = ProxyFixture::start();
    let _nginx = fixture.proxy(&proxy_configs()[0]);
    fixture.up.cli().ok(&["demo", "break"]);
    wait::until_true_slow("an incident is open", WAIT_TIMEOUT, || {
        let open = fixture.up.cli().rows(&["incident", "list", "--open"]);
        !open.is_empty()
    });
    let browser = Browser::start();
    for (path, title) in [
        ("/sign-in", "Sign in"),
        ("/sign-in/none", "This link is not valid"),
        ("/demo", "Vigilmon demo"),
    ] {
        checked_links(&fixture, &browser, &fixture.url(path));
        assert_eq!(browser.text("h1"), title);
    }

    fixture.sign_in(&browser);
    let titles = [
        "demo-api",
        "demo-job",
        "Edit demo-job",
        "3 agents connected",
    ];
    crawl(&fixture, &browser, "", &titles);

    let cli = fixture.up.cli();
    cli.ok(&["project", "add", "acme"]);
    cli.ok(&words("--project acme heartbeat add acme-job --every 1h"));
    let titles = ["acme-job", "Edit acme-job"];
    let outside = crawl(&fixture, &browser, "/projects/acme", &titles);
    // The switcher's link to `default`, and the pages that belong to no project.
    let expected = ["/", "/account/setup", "/manual/", "/sign-in"].map(|path| fixture.url(path));
    assert_eq!(outside, expected.into());
}

/// A URL with only the names of its parameters. Their values have hundreds of combinations.
fn without_values(url: &str) -> String {
    let parts = url.split('&');
    let names = parts.map(|part| part.split_once('=').map_or(part, |(name, _)| name));
    names.collect::<Vec<_>>().join("&")
}

/// Visits every page that can be reached below `prefix`, and fails unless the titles are among them.
/// Returns the links that lead elsewhere.
fn crawl(
    fixture: &ProxyFixture,
    browser: &Browser,
    prefix: &str,
    titles: &[&str],
) -> BTreeSet<String> {
    let start = fixture.url(&format!("{prefix}/"));
    let mut left = BTreeSet::from([start.clone(), format!("{start}monitors/none")]);
    let (mut seen, mut outside) = (BTreeMap::new(), BTreeSet::new());
    let mut visited = BTreeSet::new();
    while let Some(page) = left.pop_first() {
        if !page.starts_with(&start) {
            outside.insert(page);
            continue;
        }
        // The browser would save a download in the home directory.
        if page.contains(".csv") || !visited.insert(without_values(&page)) {
            continue;
        }
        let mut links = checked_links(fixture, browser, &page);
        // The manual's own test follows the links between its pages.
        links.retain(|link| !link.contains("/manual/") || link.ends_with("/manual/"));
        left.extend(links);
        seen.insert(page, browser.text("h1"));
    }
    let in_every_project = ["New heartbeat", "Members", "Audit log", "Not found"];
    for title in titles.iter().chain(&in_every_project) {
        let is_seen = seen.values().any(|seen| seen == title);
        assert!(is_seen, "{title} is not among {seen:#?}");
    }
    outside
}

#[test]
fn cookies_redirects_and_probes_use_the_path_prefix() {
    let fixture = ProxyFixture::start();
    let context = std::fs::read_to_string(fixture.up.data().join("context.toml")).unwrap();
    let token = context
        .split('"')
        .find(|part| part.starts_with("vtk_"))
        .unwrap();
    for locations in proxy_configs() {
        let _nginx = fixture.proxy(&locations);
        let location = |path: &str| {
            let response = get(&fixture.url(path)).unwrap();
            let to = response
                .headers
                .get("location")
                .map(|to| to.to_str().unwrap().to_owned());
            (response.status, to.unwrap_or_default())
        };
        assert_eq!(location("/"), (303, "/status/sign-in".to_owned()));
        let back = "/status/sign-in?to=%2Fagents%3Fa%3Db".to_owned();
        assert_eq!(location("/agents?a=b"), (303, back));
        for path in ["/health/live", "/health/ready"] {
            assert_eq!(get(&fixture.url(path)).unwrap().status, 200);
            assert_eq!(get(&fixture.up.url(path)).unwrap().status, 200);
        }

        let sign_in = |to: &str| {
            let origin = format!("http://127.0.0.1:{}", fixture.port);
            let kind = "application/x-www-form-urlencoded";
            let headers = [(ORIGIN, origin.as_str()), (CONTENT_TYPE, kind)];
            let headers = headers.map(|(name, value)| (name, value.parse().unwrap()));
            let form = format!("token={token}&to={to}");
            let headers = HeaderMap::from_iter(headers);
            let done = post(&fixture.url("/sign-in"), &headers, form.as_bytes()).unwrap();
            assert_eq!(done.status, 303, "{done:?}");
            done.headers
        };
        let signed_in = sign_in("%2Fagents");
        assert_eq!(signed_in["location"], "/status/agents");
        let cookie = signed_in["set-cookie"].to_str().unwrap();
        assert!(cookie.contains("; Path=/status/; "), "{cookie}");
        let pair = cookie.split(';').next().unwrap();
        let page = request(Method::GET, &fixture.url("/agents"), &[("cookie", pair)]).unwrap();
        assert_eq!(page.status, 200);
        let in_project = fixture.url("/projects/default/monitors");
        let moved = request(Method::GET, &in_project, &[("cookie", pair)]).unwrap();
        assert_eq!(moved.headers["location"], "/status/projects/default/");
        for foreign in [
            "%2F%2Fevil.example",
            "%2F..%2Fother",
            "https%3A%2F%2Fevil.example",
        ] {
            assert_eq!(sign_in(foreign)["location"], "/status/", "{foreign}");
        }
    }
    // Some proxies do not add the trailing slash themselves.
    let slash = get(&fixture.up.url("/status?a=b")).unwrap();
    assert_eq!(slash.headers["location"], "/status/?a=b");
}

#[test]
fn an_open_page_follows_a_proxy_that_redirects_to_its_own_sign_in() {
    let fixture = ProxyFixture::start();
    let [forwarded, _] = proxy_configs();
    // The sign-in page is on the same host, or on another one.
    for host in ["127.0.0.1", "localhost"] {
        let nginx = fixture.proxy(&forwarded);
        let browser = Browser::start();
        fixture.sign_in(&browser);
        drop(nginx);
        let login = format!("http://{host}:{}/login", fixture.port);
        let locations = format!(
            "location / {{ return 302 {login}; }}
             location /login {{ default_type text/html; return 200 '<h1>Proxy</h1>'; }}"
        );
        let _nginx = Nginx::start(fixture.port, &locations);
        wait::until_true(
            "the browser opens the proxy's login page",
            WAIT_TIMEOUT,
            || browser.eval("location.href") == json!(login),
        );
    }
}
