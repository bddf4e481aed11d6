//! Double clicks and reloads over slow and fast connections, in Chromium and WebKit.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

use vigilmon_tests::background::get;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::PASSWORD;
use vigilmon_tests::wait;

use crate::dashboard::{WAIT_TIMEOUT, wait_for, wait_for_text};
use crate::heartbeats::fill;

/// Far longer than the time between two clicks, also on a busy machine.
const DELAY: Duration = Duration::from_secs(3);

/// A TCP proxy that forwards each POST immediately, and delays its response.
struct SlowProxy {
    url: String,
    posts: Arc<AtomicUsize>,
}

impl SlowProxy {
    fn start(up: &Up) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let upstream = up.url("").replace("http://", "");
        let posts = Arc::new(AtomicUsize::new(0));
        let counter = posts.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&upstream) else {
                    return;
                };
                let is_post = Arc::new(AtomicBool::new(false));
                let (counter, is_delayed) = (counter.clone(), is_post.clone());
                forward(&client, &server, move |bytes| {
                    if bytes.starts_with(b"POST ") {
                        counter.fetch_add(1, SeqCst);
                        is_post.store(true, SeqCst);
                    }
                });
                forward(&server, &client, move |_| {
                    if is_delayed.swap(false, SeqCst) {
                        thread::sleep(DELAY);
                    }
                });
            }
        });
        Self { url, posts }
    }

    /// The number of POST requests since the last call.
    fn take_posts(&self) -> usize {
        self.posts.swap(0, SeqCst)
    }
}

fn forward(from: &TcpStream, to: &TcpStream, inspect: impl Fn(&[u8]) + Send + 'static) {
    let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
    thread::spawn(move || {
        let mut buffer = [0; 8192];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            inspect(&buffer[..length]);
            if to.write_all(&buffer[..length]).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}

fn each_change_is_submitted_once(browser: &Browser) {
    let up = Up::start(&Options::coordinator());
    let (cli, proxy) = (up.cli(), SlowProxy::start(&up));
    let ping = ok(&cli, "heartbeat add job --every 25h");
    ok(&cli, "heartbeat add other --every 25h");
    ok(&cli, "status-page add acme --title Acme --monitors job");
    let open = |url: &str| browser.open(&format!("{}{}", proxy.url, url.replace(&up.url(""), "")));
    let double_click = |button: &str, result: &str| {
        browser.double_click(button);
        wait_for(browser, &format!("!!document.querySelector('{result}')"));
        assert_eq!(proxy.take_posts(), 1, "{button} before {result}");
    };
    open(ok(&cli, "sign-in").trim());
    wait_for(browser, "location.pathname == '/'");
    proxy.take_posts();

    // A form with text is submitted after a HEAD request, and one without text immediately.
    open("/publish/pages/acme");
    fill(browser, &[("text", "We are investigating.")]);
    double_click("#post button.main", ".posts .markdown");
    open("/heartbeats/other");
    double_click("[action$='/silence'] button", "[action$=\"/end\"]");

    get(&format!("{}/fail", ping.trim())).unwrap();
    let incident = wait::until("an incident is open", WAIT_TIMEOUT, || {
        cli.rows(&["incident", "list"]).pop()
    });
    open(&format!("/incidents/{}", incident["id"].as_str().unwrap()));
    // Moves Silence under the mouse, so that the second click submits a different form.
    let swap =
        "({ target }) => setTimeout(() => target.before(document.getElementById('silence')))";
    browser.eval(&format!(
        "addEventListener('submit', {swap}, {{ once: true }})"
    ));
    browser.double_click("#incident-actions .main");
    wait_for_text(browser, "#incident-details", "Acknowledged by");
    assert_eq!(proxy.take_posts(), 2);
    assert_eq!(cli.rows(&["silence", "list"]).len(), 2);

    open("/settings/members");
    fill(browser, &[("email", "user@example.com")]);
    double_click("#invite button", "#made-secret");
    let link = browser.text("#made-secret");
    browser.reload();
    wait_for_text(browser, ".records", "user@example.com");
    assert_eq!(proxy.take_posts(), 0);

    open(&link);
    fill(browser, &[("password", PASSWORD)]);
    double_click("button.main", "body.app");
}

fn a_second_click_does_not_act_on_the_next_page(browser: &Browser) {
    const SILENCE: &str = "[action$='/silence'] button";
    const ACKNOWLEDGE: &str = "#incident-actions .main";
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let ping = ok(&cli, "heartbeat add job --every 25h");
    ok(&cli, "heartbeat add other --every 25h");
    get(&format!("{}/fail", ping.trim())).unwrap();
    let incident = wait::until("an incident is open", WAIT_TIMEOUT, || {
        cli.rows(&["incident", "list"]).pop()
    });
    let incident = format!("/incidents/{}", incident["id"].as_str().unwrap());
    browser.open(ok(&cli, "sign-in").trim());
    wait_for(browser, "location.pathname == '/'");

    for (path, second, silences) in [
        ("/heartbeats/other", SILENCE, 1),
        (incident.as_str(), ACKNOWLEDGE, 2),
    ] {
        browser.open(&up.url(path));
        browser.eval("window.isFirstPage = true");
        browser.press(SILENCE);
        wait_for(
            browser,
            "!window.isFirstPage && document.readyState == 'complete'",
        );
        // The drivers count clicks by time, and a busy machine loads the page too slowly for that.
        let click = "new MouseEvent('click', { bubbles: true, cancelable: true, detail: 2 })";
        let is_accepted = browser.eval(&format!(
            "document.querySelector({second:?}).dispatchEvent({click})"
        ));
        assert_eq!(is_accepted, false, "{path}");
        assert_eq!(cli.rows(&["silence", "list"]).len(), silences);
    }
    browser.reload();
    assert!(!browser.text("main").contains("Acknowledged by"));
    browser.press(ACKNOWLEDGE);
    wait_for_text(browser, "#incident-details", "Acknowledged by");
}

#[test]
fn a_second_click_does_not_act_on_the_next_page_in_chromium() {
    a_second_click_does_not_act_on_the_next_page(&Browser::start());
}

#[test]
fn a_second_click_does_not_act_on_the_next_page_in_webkit() {
    a_second_click_does_not_act_on_the_next_page(&Browser::start_webkit());
}

#[test]
fn each_change_is_submitted_once_in_chromium() {
    each_change_is_submitted_once(&Browser::start());
}

#[test]
fn each_change_is_submitted_once_in_webkit() {
    each_change_is_submitted_once(&Browser::start_webkit());
}
