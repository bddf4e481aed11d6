//! Invalid CLI input is rejected with the field, the value and a fix, and changes nothing.

use vigilmon_tests::up::{Options, Up};

/// The arguments, the expected exit code, and the strings that stderr must contain.
type InvalidCase = (&'static [&'static str], i32, &'static [&'static str]);

const URL: &str = "http://127.0.0.1:9/health";

const MONITORS: &[InvalidCase] = &[
    (&["--http", "not a url"], 1, &["url", "not a url"]),
    (&["--http", "ftp://example.com/"], 1, &["ftp", "http"]),
    (&["--http", "http://"], 1, &["url"]),
    (&["--http", URL, "--every", "30x"], 2, &["--every", "30x"]),
    (
        &["--http", URL, "--every", "10ms"],
        1,
        &["every", "10ms", "1s"],
    ),
    (
        &["--http", URL, "--timeout", "1ms"],
        1,
        &["timeout", "1ms", "100ms"],
    ),
    (
        &["--http", URL, "--every", "5s", "--timeout", "10s"],
        1,
        &["timeout", "10s", "5s"],
    ),
    (
        &["--http", URL, "--regions", "mars"],
        1,
        &["regions", "mars"],
    ),
    (&["--http", URL, "--quorum", "4"], 1, &["quorum", "4", "3"]),
    (&["--http", URL, "--quorum", "0"], 1, &["quorum"]),
    (
        &["--http", URL, "--quorum", "most"],
        1,
        &["quorum", "most", "majority"],
    ),
    (&["--http", URL, "--failures", "0"], 1, &["failures"]),
    (
        &["--http", URL, "--severity", "loud"],
        1,
        &["severity", "loud", "critical"],
    ),
    (
        &["--http", URL, "--expect-status", "2x"],
        1,
        &["expect", "2x"],
    ),
    (
        &["--http", URL, "--expect-status", "400-200"],
        1,
        &["400-200"],
    ),
    (&["--http", URL, "--expect-status", "1000"], 1, &["1000"]),
    (
        &["--http", URL, "--json", "$.status =="],
        1,
        &["json", "$.status =="],
    ),
    (&["--http", URL, "--json", "$[ == 1"], 1, &["json"]),
    (
        &["--http", URL, "--header", "no colon"],
        1,
        &["header", "no colon"],
    ),
    (&["--http", URL, "--method", "GE T"], 1, &["method", "GE T"]),
    (&["--http", URL, "--notify", "nobody"], 1, &["nobody"]),
    (
        &["--http", "http://169.254.169.254/latest"],
        1,
        &["169.254.169.254"],
    ),
    (&["--nonsense"], 2, &["--nonsense"]),
    (&[], 2, &["--http"]),
];

const OTHERS: &[InvalidCase] = &[
    (&["monitor", "show", "nothing"], 3, &["nothing"]),
    (&["monitor", "remove", "nothing"], 3, &["nothing"]),
    (&["incident", "show", "0193"], 3, &["0193"]),
    (
        &["channel", "add", "x", "--webhook", "nowhere"],
        1,
        &["--webhook", "https://"],
    ),
    (
        &["channel", "add", "x", "--slack", "ftp://example.com/"],
        1,
        &["--slack", "ftp", "https://"],
    ),
    (
        &[
            "channel",
            "add",
            "x",
            "--discord",
            "http://169.254.169.254/",
        ],
        1,
        &["--discord", "169.254.169.254"],
    ),
    (
        &["channel", "add", "x", "--slack", URL, "--discord", URL],
        2,
        &["--discord"],
    ),
    (&["channel", "deliveries", "nothing"], 3, &["nothing"]),
    (
        &["channel", "add", "x", "--email", "nobody"],
        1,
        &["nobody"],
    ),
    (
        &[
            "channel",
            "add",
            "x",
            "--webhook",
            "http://127.0.0.1/",
            "--secret",
            "short",
        ],
        1,
        &["secret"],
    ),
    (&["channel", "test", "nothing"], 3, &["nothing"]),
    (&["route", "add", "r", "--to", "missing"], 1, &["missing"]),
    (
        &["route", "add", "r", "--to", "c", "--event", "reminder"],
        1,
        &[
            "event",
            "reminder",
            "opened, updated, resolved, degraded, certificate_expiring, domain_expiring, system",
        ],
    ),
    (
        &["route", "add", "r", "--to", "c", "--then", "5m"],
        2,
        &["--then", "5m="],
    ),
    (
        &["route", "add", "r", "--to", "c", "--then", "8d=nobody"],
        1,
        &["then", "8d", "7d", "nobody"],
    ),
    (&["route", "edit", "nothing", "--to", "c"], 3, &["nothing"]),
    (&["route", "explain", "nothing"], 3, &["nothing"]),
    (&["frobnicate"], 2, &["frobnicate"]),
];

#[test]
fn malformed_input_is_rejected_with_field_value_and_fix_and_changes_nothing() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    let mut failures = Vec::new();
    let mut assert_rejected = |arguments: &[&str], code: i32, expected: &[&str]| {
        let done = cli.run(arguments);
        let has_details = expected.iter().all(|word| done.err.contains(word));
        let is_error = done.err.contains("error:") && done.out.is_empty();
        if done.code != code || !has_details || !is_error || done.err.contains("panicked") {
            failures.push(format!("expected {code} and {expected:?}: {done:#?}"));
        }
    };
    for (arguments, code, expected) in MONITORS {
        assert_rejected(
            &[&["monitor", "add", "bad"], *arguments].concat(),
            *code,
            expected,
        );
    }
    for (arguments, code, expected) in OTHERS {
        assert_rejected(arguments, *code, expected);
    }
    let nested = format!("${} == 1", "[?(".repeat(3000));
    assert_rejected(
        &["monitor", "add", "bad", "--http", URL, "--json", &nested],
        1,
        &["json"],
    );
    assert_rejected(
        &["monitor", "add", &"n".repeat(101), "--http", URL],
        1,
        &["name"],
    );

    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(cli.rows(&["monitor", "list"]).is_empty());
    assert!(cli.rows(&["channel", "list"]).is_empty());
    up.process().must_run();
}

#[test]
fn editor_artifacts_are_stripped_from_a_secret_file() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let path = up.directory().join("url");
    let add = |name: &str, bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        cli.run(&["channel", "add", name, "--slack", "@url"])
    };
    let with_bom = add("marked", b"\xef\xbb\xbfhttp://127.0.0.1:9/hunter2\r\n");
    assert_eq!(with_bom.code, 0, "{with_bom:#?}");
    let quoted = add("quoted", b" \"http://127.0.0.1:9/hunter2\" \n");
    assert_eq!(quoted.code, 0, "{quoted:#?}");
    for (bytes, expected) in [
        (&b"\n"[..], "url is empty"),
        (b"hunter2\nhunter3", "multiple lines"),
    ] {
        let rejected = add("refused", bytes);
        assert_eq!(rejected.code, 1, "{rejected:#?}");
        assert!(rejected.err.contains(expected), "{rejected:#?}");
        assert!(!rejected.err.contains("hunter"), "{rejected:#?}");
    }
}

#[test]
fn a_pasted_flag_is_rejected_with_its_invalid_character() {
    let up = Up::start(&Options::new());
    let rejected = up.cli().run(&["monitor", "add", "x", "–http", URL]);
    assert_eq!(rejected.code, 2, "{rejected:#?}");
    assert!(rejected.err.contains("(U+2013)"), "{rejected:#?}");
}

#[test]
fn a_duplicate_name_is_rejected() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    cli.ok(&["monitor", "add", "site", "--http", URL]);
    let again = cli.run(&["monitor", "add", "site", "--http", URL]);
    assert_eq!(again.code, 1, "{again:#?}");
    assert!(again.err.contains("site"), "{again:#?}");
    assert_eq!(cli.rows(&["monitor", "list"]).len(), 1);
}

#[test]
fn a_missing_context_error_lists_the_searched_locations() {
    let directory = tempfile::tempdir().unwrap();
    let done = vigilmon_tests::cli::run_without_context(directory.path(), &["monitor", "list"]);
    assert_ne!(done.code, 0);
    for location in [
        "--context",
        "VIGILMON_CONTEXT",
        "vigilmon-data/context.toml",
        ".config/vigilmon",
    ] {
        assert!(done.err.contains(location), "{location}: {done:#?}");
    }
}

#[test]
fn an_unavailable_coordinator_is_distinguished_from_a_rejection() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    up.stop();
    let done = cli.run(&["monitor", "list"]);
    assert_eq!(done.code, 4, "{done:#?}");
    assert!(done.err.contains(&up.grpc()), "{done:#?}");
}

#[test]
fn an_unknown_token_is_rejected() {
    let up = Up::start(&Options::new());
    let done = up
        .cli()
        .run(&["--token", "vtk_of_somebody_else", "monitor", "list"]);
    assert_eq!(done.code, 5, "{done:#?}");
}
