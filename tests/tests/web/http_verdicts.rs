//! Serves the responses, redirects and cookies of `http_verdicts.toml` to an HTTP check and to
//! Chromium. Their verdicts may differ only where the table gives a reason.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use vigilmon_tests::browser::Browser;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

const RESULT_TIMEOUT: Duration = Duration::from_secs(60);
const PAGE: &str = "{ok}\n\n{page}";
const FORBIDDEN: &str = "HTTP/1.1 403 Forbidden\nContent-Type: text/html\n\n<h1>Forbidden</h1>";

/// `data` is the page as a raw deflate stream. `gzip` and `crc`, or `zlib` and `adler`, enclose it.
const PLACEHOLDERS: [(&str, &[u8]); 8] = [
    ("ok", b"HTTP/1.1 200 OK\r\nContent-Type: text/html"),
    ("found", b"HTTP/1.1 302 Found\r\nContent-Type: text/html"),
    ("page", b"<h1>Shop</h1><p>Everything is in stock.</p>"),
    (
        "data",
        b"\xb3\xc9\x30\xb4\x0b\xce\xc8\x2f\xb0\xd1\x07\x32\x6c\x0a\xec\x5c\xcb\x52\x8b\x2a\x4b\x32\
          \x32\xf3\xd2\x15\x32\x8b\x15\x32\xf3\x14\x8a\x4b\xf2\x93\xb3\xf5\x6c\xf4\x0b\xec\x00",
    ),
    ("gzip", b"\x1f\x8b\x08\0\0\0\0\0\0\xff"),
    ("crc", b"\x0e\x42\x94\x61\x2b\x00\x00\x00"),
    ("zlib", b"\x78\x9c"),
    ("adler", b"\x3b\x5a\x0e\x7d"),
];

#[derive(Deserialize)]
struct Table {
    groups: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    check: String,
    chromium: bool,
    reason: Option<String>,
    cases: BTreeMap<String, Vec<String>>,
}

/// Serves case N on all subdomains of `N.localhost`, so that cases share no cookies.
struct Server {
    cases: Vec<Vec<String>>,
    ports: [u16; 2],
}

impl Server {
    /// Returns the first port.
    fn start(cases: Vec<Vec<String>>) -> u16 {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = listeners
            .each_ref()
            .map(|it| it.local_addr().unwrap().port());
        let server = Arc::new(Self { cases, ports });
        for listener in listeners {
            let server = Arc::clone(&server);
            thread::spawn(move || {
                // Chromium opens connections that it does not use, so each needs a thread.
                for stream in listener.incoming().map_while(Result::ok) {
                    let server = Arc::clone(&server);
                    thread::spawn(move || server.respond(&stream));
                }
            });
        }
        ports[0]
    }

    fn respond(&self, mut stream: &TcpStream) -> Option<()> {
        let lines = BufReader::new(stream).lines().map_while(Result::ok);
        let lines: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        // Case-sensitive, like some devices.
        let header = |name: &str| lines.iter().find_map(|line| line.strip_prefix(name));
        let path = lines.first()?.split([' ', '?']).nth(1)?;
        let case: usize = header("Host: ")?.rsplit('.').nth(1)?.parse().ok()?;
        let cookies = header("Cookie: ").unwrap_or_default().replace(' ', "");
        let template = match path.split_once("/needs/") {
            Some((_, needed)) if needed == cookies => PAGE,
            Some(_) => FORBIDDEN,
            None if path == "/page" => PAGE,
            None => self.cases[case][path[1..].parse::<usize>().ok()?].as_str(),
        };
        stream.write_all(&self.expand(template, case)).ok()
    }

    fn expand(&self, template: &str, case: usize) -> Vec<u8> {
        let template = template
            .replace('\n', "\r\n")
            .replace("{site}", &format!("{case}.localhost"))
            .replace("{port}", &self.ports[0].to_string())
            .replace("{other_port}", &self.ports[1].to_string())
            .replace("{filler}", &"x".repeat(70_000));
        let mut bytes = Vec::new();
        for (index, part) in template.split(['{', '}']).enumerate() {
            bytes.extend_from_slice(match index % 2 {
                0 => part.as_bytes(),
                _ => PLACEHOLDERS.iter().find(|it| it.0 == part).expect(part).1,
            });
        }
        bytes
    }
}

/// `up`, or the reason code. An overloaded agent discards the check, so it has no verdict yet.
fn check(cli: &Cli, url: &str) -> String {
    wait::until("the check has a verdict", RESULT_TIMEOUT, || {
        let command = ["monitor", "check", "-o", "json", "--regions", REGIONS[0]];
        let done = cli.run(&[&command[..], &["--http", url]].concat());
        let rows: Vec<Value> = serde_json::from_str(&done.out).unwrap_or_default();
        assert_eq!(rows.len(), 1, "{done:#?}");
        let verdict = rows[0]["reason"]["code"].as_str().unwrap_or("up");
        (verdict != "agent_overload").then(|| verdict.to_owned())
    })
}

#[test]
fn a_check_and_chromium_agree_except_for_the_listed_differences() {
    let table: Table = toml::from_str(include_str!("http_verdicts.toml")).unwrap();
    let mut cases = Vec::new();
    for group in &table.groups {
        for (name, responses) in &group.cases {
            let differs = (group.check == "up") != group.chromium;
            assert_eq!(group.reason.is_some(), differs, "the reason of {name}");
            cases.push((name, group, responses));
        }
    }
    let port = Server::start(cases.iter().map(|case| case.2.clone()).collect());
    let up = Up::start(&Options::new());
    let (cli, browser) = (up.cli(), Browser::start());

    let mut wrong = Vec::new();
    for (index, (name, group, _)) in cases.into_iter().enumerate() {
        let url = format!("http://www.{index}.localhost:{port}/0");
        let verdict = check(&cli, &url);
        browser.open(&url);
        // The previous page stays if Chromium abandons the navigation.
        let is_displayed = browser.eval(&format!(
            "location.hostname.endsWith('.{index}.localhost') \
             && document.querySelector('h1')?.innerText === 'Shop'"
        )) == true;
        if verdict != group.check || is_displayed != group.chromium {
            wrong.push(format!(
                "{name}: check = {verdict}, chromium = {is_displayed}"
            ));
        }
    }
    assert!(wrong.is_empty(), "unexpected verdicts: {wrong:#?}");
}
