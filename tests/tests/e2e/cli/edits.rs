//! The CLI reports what an edit removes, and does not ignore empty or repeated flags silently.

use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::words;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};

/// Runs a command line whose arguments contain no spaces. `''` is an empty argument.
#[track_caller]
pub(crate) fn run(cli: &Cli, line: &str, code: i32) -> Done {
    let done = cli.run(&words(line));
    assert_eq!(done.code, code, "{done:#?}");
    done
}

#[track_caller]
fn assert_removes(cli: &Cli, line: &str, expected: &[&str]) {
    let done = run(cli, line, 0);
    let removed = done
        .err
        .lines()
        .filter_map(|line| line.strip_prefix("removed "));
    assert_eq!(removed.collect::<Vec<_>>(), expected, "{done:#?}");
    assert!(!done.out.contains("removed"), "{done:#?}");
}

#[test]
fn every_edit_command_prints_what_it_removes() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let (cli, url) = (up.cli(), target.url());
    for line in [
        &format!("channel add one --slack {url}"),
        &format!("channel add two --slack {url}"),
        &format!(
            "monitor add web --http {url} --label tier=1 --header X-Token:hunter2 --contains ok"
        ),
        "heartbeat add job --cron @daily --tz Asia/Tokyo --notify one,two",
        "route add all --to one --then 5m=two --monitor web",
        "status-page add acme --title Acme --monitors Core/web=Site,job",
    ] {
        run(&cli, line, 0);
    }
    let edit = "monitor edit web --label team=db --header Accept:text/html -o json";
    assert_removes(&cli, edit, &["--label tier=1", "--header x-token"]);
    assert_removes(&cli, "monitor edit web --every 2s", &[]);
    assert_removes(
        &cli,
        "monitor edit web --add-cert-warn 60d --add-notify one",
        &[],
    );
    assert_removes(
        &cli,
        "monitor edit web --remove-cert-warn 7d --remove-region eu-west",
        &["--regions eu-west", "--cert-warn 7d"],
    );
    assert_removes(&cli, "monitor edit web --contains ''", &["--contains ok"]);
    let lost = [
        "--header 'accept: text/html'",
        "--cert-warn 60d",
        "--cert-warn 30d",
        "--cert-warn 14d",
    ];
    let lost = lost.map(|setting| format!("{setting} (the type changed from http to ping)"));
    assert_removes(
        &cli,
        "monitor edit web --ping 127.0.0.1",
        &lost.each_ref().map(String::as_str),
    );
    let lost = ["--cron '0 0 * * *'", "--tz Asia/Tokyo", "--notify one"];
    assert_removes(&cli, "heartbeat edit job --every 1h --notify two", &lost);
    assert_removes(
        &cli,
        "route edit all --add-monitor job --add-scope regional",
        &[],
    );
    assert_removes(
        &cli,
        "route edit all --monitor job --then ''",
        &["--monitor web", "--then 5m=two"],
    );
    assert_removes(
        &cli,
        "status-page edit acme --monitors job",
        &["--monitors Core/web=Site"],
    );
    assert_removes(&cli, "monitor edit web --tls 127.0.0.1:9 --insecure", &[]);
    let lost = ["--insecure (the type changed from tls to ping)"];
    assert_removes(&cli, "monitor edit web --ping 127.0.0.1", &lost);
    assert_removes(
        &cli,
        &format!("monitor edit web --http {url} --add-json $.a==1"),
        &[],
    );
    assert_removes(
        &cli,
        "monitor edit web --remove-json $.a==1",
        &["--json '$.a == 1'"],
    );
    assert!(run(&cli, "monitor edit -h", 0).out.contains("replaces"));
}

#[test]
fn concurrent_additions_keep_each_other_and_the_stored_secret() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let cli = &up.cli();
    run(
        cli,
        &format!(
            "monitor add web --http {} --header X-Token:hunter2",
            target.url()
        ),
        0,
    );
    std::thread::scope(|scope| {
        for n in 0..6 {
            let edit = format!("monitor edit web --add-label n{n}=1 --add-header X-N{n}:1");
            scope.spawn(move || assert_removes(cli, &edit, &[]));
        }
    });
    let labels = &cli.json(&["monitor", "show", "web"])["labels"];
    assert_eq!(labels.as_object().unwrap().len(), 6, "{labels}");
    run(cli, "monitor check web", 0);
    let mut hits = target.hits();
    hits.retain(|hit| hit.headers.contains_key("x-n5"));
    assert!(!hits.is_empty());
    assert!(hits.iter().all(|hit| hit.headers["x-token"] == "hunter2"));
    let absent = run(cli, "monitor edit web --remove-header X-Other", 1);
    assert!(absent.err.contains("one of: x-token, "), "{absent:#?}");
}

#[test]
fn empty_and_repeated_flags_are_rejected_or_reported() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let (cli, url) = (up.cli(), target.url());
    let rejected = run(
        &cli,
        &format!("channel add one --slack {url} --secret x"),
        2,
    );
    assert!(
        rejected.err.contains("applies only to --webhook"),
        "{rejected:#?}"
    );
    run(&cli, &format!("channel add one --slack {url}"), 0);
    for (line, flag) in [
        (
            format!("monitor add web --http {url} --bearer ''"),
            "--bearer",
        ),
        (format!("monitor check {url} --failures 3"), "--failures"),
        (
            "monitor edit web --label a=1 --label ''".to_owned(),
            "--label",
        ),
        (
            "heartbeat add job --every 1h --label ''".to_owned(),
            "--label",
        ),
    ] {
        let done = run(&cli, &line, 0);
        let warns = |line: &str| line.starts_with("warning: ignored") && line.contains(flag);
        assert!(done.err.lines().any(warns), "{done:#?}");
    }
    for line in [
        "route add r --to one --monitor ''",
        "route add r --to one --severity ''",
        "route add r --to one --label a=1 --label ''",
        "silence add --for 1h --label ''",
        "silence add --for 1h --monitor ''",
        "maintenance add m --for 1h --at ''",
        "maintenance add m --for 1h --at 22:00 --every ''",
        "maintenance add m --for 1h --at 22:00 --tz ''",
        "region unassign eu-west --label ''",
        "monitor list --label ''",
        "monitor results web --region ''",
        "monitor edit web --rename ''",
        "incident list --monitor ''",
        "agent list --region ''",
    ] {
        assert!(
            run(&cli, line, 2).err.contains("must not be empty"),
            "{line}"
        );
    }
    run(&cli, "monitor edit web --every 1m --every 2m", 2);
    assert!(cli.rows(&["route", "list"]).is_empty() && cli.rows(&["silence", "list"]).is_empty());
    for command in ["monitor edit web", "monitor list", "silence add --for 1h"] {
        let done = run(&cli, &format!("{command} --label a=1 --label a=2"), 0);
        assert_eq!(
            done.err.matches("`a` is specified twice").count(),
            1,
            "{done:#?}"
        );
    }
    assert_eq!(cli.json(&["monitor", "show", "web"])["labels"]["a"], "2");
}

#[test]
fn an_empty_string_clears_durations_and_replaced_status_codes_are_printed() {
    let (up, target) = (Up::start(&Options::new()), Target::start());
    let (cli, url) = (up.cli(), target.url());
    let settings = "--cert-warn 60d --degraded-latency 1s --max-latency 2s --every 5m";
    for line in [
        &format!("monitor add web --http {url} {settings} --expect-status 200,404"),
        &format!("channel add one --slack {url}"),
        "route add all --to one --remind 1h",
    ] {
        run(&cli, line, 0);
    }
    for setting in [
        "--cert-warn 60d",
        "--degraded-latency 1s",
        "--max-latency 2s",
    ] {
        let (flag, _) = setting.split_once(' ').unwrap();
        assert_removes(&cli, &format!("monitor edit web {flag} ''"), &[setting]);
    }
    assert_removes(&cli, "monitor edit web --every ''", &["--every 5m"]);
    assert_removes(&cli, "route edit all --remind ''", &["--remind 1h"]);
    let edit = "monitor edit web --expect-status 200,301";
    assert_removes(&cli, edit, &["--expect-status 404"]);
}
