//! Unicode names are preserved in every interface.

use std::io::{Read, Write};
use std::net::TcpStream;

use http::{HeaderMap, HeaderValue, Method, header};
use vigilmon_tests::background::{get, post, request};
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::fixture::{Fixture, HOOK, MAIL};

/// `Störung` in decomposed form (NFD), as in macOS file names.
const DECOMPOSED: &str = "Sto\u{308}rung";

#[test]
fn unicode_names_are_preserved_in_notifications_files_pages_and_tables() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let hook = fixture.receiver.url(HOOK);
    let channel = ["channel", "add", "Störungsdienst", "--webhook", &hook];
    let channel = [&channel[..], &["--secret", receiver::SECRET]].concat();
    fixture.cli.ok(&channel);
    let notify = format!("{DECOMPOSED}sdienst,{MAIL}");
    let more = ["--label", "team=Büro", "--notify", &notify];
    fixture.add_monitor(DECOMPOSED, &target.url(), &more);
    let add = ["heartbeat", "add", "支付", "--every", "25h"];
    assert_eq!(get(fixture.cli.ok(&add).trim()).unwrap().status, 200);
    for typed in ["Störung", DECOMPOSED] {
        assert_eq!(fixture.monitor(typed)["name"], "Störung");
    }
    let twice = ["monitor", "add", "Störung", "--http", &target.url()];
    let rejected = fixture.cli.run(&twice);
    assert!(
        rejected.err.contains("`Störung` already exists"),
        "{rejected:#?}"
    );

    target.behave(Behaviour::status(500));
    fixture.wait_for("incident.opened", "Störung");
    fixture.wait_for_mail("DOWN: ", "Störung");

    let exported = fixture.cli.ok(&["export"]);
    for line in [
        "name: Störung\n",
        "name: 支付\n",
        "team: Büro\n",
        "- Störungsdienst\n",
    ] {
        assert!(exported.contains(line), "{exported}");
    }
    let file = fixture.up.directory().join("names.yaml");
    for text in [&exported, &exported.replace("Störung", DECOMPOSED)] {
        std::fs::write(&file, text).unwrap();
        let apply = ["apply", "-f", file.to_str().unwrap()];
        assert_eq!(fixture.cli.ok(&apply).trim(), "no changes", "{text}");
    }

    let pages = [
        ("/", "Störung"),
        ("/?q=ST%C3%96R", "Störung"),
        ("/heartbeats", "支付"),
    ];
    let cookie = session_cookie(&fixture.up);
    for (path, name) in pages {
        let page = request(Method::GET, &fixture.up.url(path), &[("cookie", &cookie)]).unwrap();
        assert!(
            page.body.contains(&format!(">{name}</a>")),
            "{path}: {}",
            page.body
        );
    }
    // `支付` takes four columns of a terminal.
    let job = ["heartbeat", "add", "job1", "--every", "25h"];
    fixture.cli.ok(&job);
    let table = fixture.cli.ok(&["heartbeat", "list"]);
    let behind = |name: &str| {
        let mut rows = table.lines();
        let row = rows.find_map(|row| row.strip_prefix(name));
        row.unwrap_or_else(|| panic!("no row for {name}: {table}"))
            .find(|c| c != ' ')
    };
    assert_eq!(behind("支付"), behind("job1"), "{table}");
}

#[test]
fn apostrophes_colons_and_ampersands_are_preserved_and_quoted() {
    let fixture = Fixture::with_email();
    let (cli, target) = (&fixture.cli, Target::start());
    let name = "Mom's R&D: wiki";
    fixture.add_monitor(name, &target.url(), &[]);
    target.behave(Behaviour::status(500));
    fixture.wait_for("incident.opened", name);
    fixture.wait_for_mail("DOWN: ", name);

    let added = cli.run(&["heartbeat", "add", "Mom's job", "--every", "25h"]);
    assert!(added.err.contains(r"show 'Mom'\''s job' "), "{added:#?}");
    let key = cli.ok(&["heartbeat", "key"]);
    for (slug, status) in [("mom-s-job", 200), ("db:dump?create=1", 201)] {
        let url = fixture.up.url(&format!("/ping/s/{}/{slug}", key.trim()));
        assert_eq!(get(&url).unwrap().status, status, "{slug}");
    }
    assert_eq!(cli.json(&["heartbeat", "show", "db-dump"])["pings"], 1);

    cli.ok(&["heartbeat", "add", "12:30", "--every", "25h"]);
    let file = fixture.up.directory().join("names.yaml");
    std::fs::write(&file, cli.ok(&["export"])).unwrap();
    let apply = ["apply", "-f", file.to_str().unwrap()];
    assert_eq!(cli.ok(&apply).trim(), "no changes");
}

#[test]
fn a_ping_finds_its_slug_however_the_url_is_written() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    cli.ok(&["heartbeat", "add", "Nächtliche Störung", "--every", "25h"]);
    let key = cli.ok(&["heartbeat", "key"]);
    let slugs = [
        "nächtliche-störung",
        "n%C3%A4chtliche-st%C3%B6rung",
        "n%c3%a4chtliche-st%c3%b6rung",
        "na\u{308}chtliche-sto\u{308}rung",
        "na%CC%88chtliche-sto%CC%88rung",
    ];
    for slug in slugs {
        let response = raw_get(&up, &format!("/ping/s/{}/{slug}", key.trim()));
        assert!(response.starts_with("HTTP/1.1 200 "), "{slug}: {response}");
    }
    let show = ["heartbeat", "show", "Nächtliche Störung"];
    assert_eq!(cli.json(&show)["pings"], slugs.len());
    assert_eq!(cli.json(&show)["slug"], slugs[0]);
    assert!(
        cli.ok(&show).contains(slugs[1]),
        "the output includes the slug used in URLs"
    );
    let created = raw_get(
        &up,
        &format!("/ping/s/{}/%E6%94%AF%E4%BB%98?create=1", key.trim()),
    );
    assert!(created.starts_with("HTTP/1.1 201 "), "{created}");
    assert_eq!(cli.json(&["heartbeat", "show", "支付"])["pings"], 1);
}

#[test]
fn an_invalid_name_is_rejected_with_the_character_and_the_fix() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    for (name, expected) in [
        ("Müller + Söhne", "hint: remove `+`"),
        (
            "pay\u{200b}ments",
            "hint: remove character 4, a zero-width space (U+200B)",
        ),
        (
            "web\u{a0}shop",
            "hint: replace character 4, a no-break space (U+00A0), with a regular space",
        ),
    ] {
        let rejected = cli.run(&["heartbeat", "add", name, "--every", "25h"]);
        assert_eq!(rejected.code, 1, "{rejected:#?}");
        assert!(rejected.err.contains(expected), "{rejected:#?}");
    }
}

/// Sends a GET with an unencoded path, as curl does. HTTP libraries would encode it.
fn raw_get(up: &Up, path: &str) -> String {
    let url = reqwest::Url::parse(&up.url("")).unwrap();
    let mut stream = TcpStream::connect(("127.0.0.1", url.port().unwrap())).unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Signs in and returns the session cookie.
fn session_cookie(up: &Up) -> String {
    let link = up.cli().ok(&["sign-in"]);
    let mut headers = HeaderMap::new();
    let form = HeaderValue::from_static("application/x-www-form-urlencoded");
    headers.insert(header::CONTENT_TYPE, form);
    headers.insert(header::ORIGIN, up.url("").parse().unwrap());
    let response = post(link.trim(), &headers, b"to=%2F").unwrap();
    let cookie = response.headers["set-cookie"].to_str().unwrap();
    cookie.split(';').next().unwrap().to_owned()
}

#[test]
fn a_name_in_another_case_is_suggested_within_the_project() {
    let up = Up::start(&Options::new().args(&["--regions", "local"]));
    let cli = up.cli();
    ok(&cli, "project add other");
    for (kind, name, flags) in [
        ("monitor", "Website", "http://127.0.0.1:9/"),
        ("heartbeat", "Übertrag", "--every 1h"),
        ("channel", "Pager", "--webhook http://127.0.0.1:9/"),
    ] {
        ok(&cli, &format!("{kind} add {name} {flags}"));
        let show = format!("{kind} show {}", name.to_lowercase());
        let error = fails(&cli, &show, 3);
        assert!(
            error.contains(&format!("did you mean `{name}`?")),
            "{error}"
        );
        assert!(!fails(&cli, &format!("{show} --project other"), 3).contains(name));
    }
}
