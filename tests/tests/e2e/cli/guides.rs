//! The Flask and Litestar tutorial: its code is that of the example application, and its commands
//! work with both frameworks.
//!
//! `sh` blocks run in order. `shell` blocks install packages, start servers or use Docker; the test
//! does the equivalent with its own fixtures.

use std::fs;
use std::net::TcpStream;

use vigilmon_tests::application::{Application, Databases};
use vigilmon_tests::docs::{Reader, blocks, page};
use vigilmon_tests::process::Process;
use vigilmon_tests::{background, ports, programs, wait};

use crate::fixture::{Fixture, WAIT_TIMEOUT};

const PAGE: &str = "getting-started/flask.md";
/// The address of the application in the tutorial.
const APPLICATION: &str = "http://127.0.0.1:8000";
/// The address of the webhook receiver in the tutorial.
const RECEIVER: &str = "http://127.0.0.1:9000";
/// The monitors that fail while Redis is stopped.
const DEPENDENT: [&str; 2] = ["app", "app-report"];

#[test]
fn the_tutorial_works_with_flask() {
    let source = fs::read_to_string(programs::tests().join("apps/flask/health.py")).unwrap();
    for excerpt in blocks(PAGE, "python") {
        assert!(source.contains(&excerpt), "health.py lacks {excerpt}");
    }
    follow_tutorial("flask", "flask", Application::flask);
}

#[test]
fn the_tutorial_works_with_litestar() {
    follow_tutorial("litestar", "uvicorn", Application::litestar);
}

fn follow_tutorial(name: &str, server: &str, start: fn(&Databases) -> Application) {
    let reader = Reader::new();
    write_files(&reader, name);
    let mut databases = Databases::start();
    let application = start(&databases);
    let fixture = Fixture::with_email_and(|options, _| options.default_region());
    reader.link(&fixture.up.data(), "vigilmon-data");
    let port = ports::free();
    let receiver = start_receiver(&reader, server, port);
    let notified = |what: &str| {
        let line = format!("notification: {what}\n");
        wait::until_true(&line, WAIT_TIMEOUT, || receiver.log().contains(&line));
    };
    let here = |lines: &str| {
        let lines = lines.replace(APPLICATION, &application.url(""));
        lines.replace(RECEIVER, &format!("http://127.0.0.1:{port}"))
    };
    let mut parts = blocks(PAGE, "sh").into_iter();
    let mut run_next = || reader.types(&here(&parts.next().unwrap()));

    let health = run_next();
    let quoted = format!("`{}`", health.trim());
    assert!(page(PAGE).contains(&quoted), "{health}");
    run_next();
    notified("test ");

    let listed = run_next();
    for monitor in ["app", "app-live", "app-report"] {
        assert!(listed.contains(monitor), "{listed}");
        fixture.wait_for_status(monitor, "up");
    }
    assert_eq!(fixture.notification_count(), 0);

    databases.redis.stop();
    for monitor in DEPENDENT {
        notified(&format!("incident.opened {monitor}"));
    }
    let incidents = run_next();
    assert!(incidents.contains("503"), "{incidents}");
    databases.redis.start_again();
    for monitor in DEPENDENT {
        notified(&format!("incident.resolved {monitor}"));
        fixture.wait_for("incident.resolved", monitor);
    }

    let ping_url = run_next();
    assert_eq!(background::get(ping_url.trim()).unwrap().status, 200);
    let heartbeat = run_next();
    assert!(heartbeat.contains(ping_url.trim()), "{heartbeat}");
    let page_url = run_next();
    let status_page = background::get(page_url.trim()).unwrap();
    assert!(status_page.body.contains("Shop API"), "{page_url}");
    // Changes the heartbeat to the production schedule.
    run_next();

    // The page shows the response of Flask, which sorts the keys.
    let documented = blocks(PAGE, "console").concat().replace(
        r#"{"checks":{"database":"ok","redis":"ok"},"status":"ok"}"#,
        background::get(&application.url("/health"))
            .unwrap()
            .body
            .trim(),
    );
    assert_fails_as_documented(&reader, &documented, here);
    run_next();
    fixture.wait_for_status("app-report", "up");
    assert_eq!(parts.next(), None, "every command was run");
    for monitor in DEPENDENT {
        assert_eq!(
            fixture.webhook_events(monitor),
            ["incident.opened", "incident.resolved"]
        );
    }
    assert!(fixture.webhook_events("app-live").is_empty());
}

/// Copies the application's files to the reader's directory. The page must link to them.
#[track_caller]
fn write_files(reader: &Reader, name: &str) {
    assert!(page(PAGE).contains(&format!("(../../tests/apps/{name})")));
    for file in fs::read_dir(programs::tests().join("apps").join(name)).unwrap() {
        let file = file.unwrap();
        let file_name = file.file_name().into_string().unwrap();
        reader.write(&file_name, &fs::read_to_string(file.path()).unwrap());
    }
}

/// Starts the webhook receiver with the page's command for this server, on another port.
fn start_receiver(reader: &Reader, server: &str, port: u16) -> Process {
    let commands = blocks(PAGE, "shell");
    let command = commands
        .iter()
        .find(|block| block.contains("receiver") && block.contains(server));
    let command = command.unwrap().replace(".venv/bin/", "exec ");
    let command = command.replace("9000", &port.to_string());
    let plan = reader.plan("sh").args(["-c", command.as_str()]);
    let mut receiver = plan.start(&reader.directory().join("receiver.log"));
    wait::until_true("the receiver is listening", WAIT_TIMEOUT, || {
        receiver.must_run();
        TcpStream::connect(("127.0.0.1", port)).is_ok()
    });
    receiver
}

/// Asserts that the block's command fails with the documented output, ignoring timings.
#[track_caller]
fn assert_fails_as_documented(reader: &Reader, block: &str, here: impl Fn(&str) -> String) {
    let (command, shown) = block.split_once('\n').unwrap();
    let done = reader.run("sh", &["-euc", &here(command.strip_prefix("$ ").unwrap())]);
    assert_eq!(done.code, 1, "{done:#?}");
    let printed = format!("{}{}", done.out, done.err);
    assert_eq!(without_times(shown), without_times(&printed));
}

/// The lines of `text`, without numbers and column padding.
fn without_times(text: &str) -> Vec<String> {
    let words = |line: &str| {
        let words = line.split_whitespace();
        let words: Vec<&str> = words.filter(|word| word.parse::<f64>().is_err()).collect();
        words.join(" ")
    };
    text.lines().map(words).collect()
}
