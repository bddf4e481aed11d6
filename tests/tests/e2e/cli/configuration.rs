//! Configuration as code: applying, validating, comparing and exporting files.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use vigilmon_tests::cli::Cli;
use vigilmon_tests::docs::blocks;
use vigilmon_tests::programs;
use vigilmon_tests::up::{self, Options, Up};

use crate::fixture::WAIT_TIMEOUT;

/// Validates a YAML or JSON file against a schema file with the `jsonschema` library.
const VALIDATE_SCRIPT: &str = "
import json, sys, yaml
from jsonschema import Draft202012Validator
schema = json.load(open(sys.argv[1]))
Draft202012Validator.check_schema(schema)
wrong = [e.message for e in Draft202012Validator(schema).iter_errors(yaml.safe_load(open(sys.argv[2])))]
sys.exit('; '.join(wrong) if wrong else 0)
";

/// Printed for new heartbeats, because files never contain ping URLs.
const HINT: &str = "hint: run `vigilmon heartbeat show NAME` to get a ping URL\n";

fn write(up: &Up, name: &str, text: &str) {
    let path = up.directory().join(name);
    fs::create_dir_all(path.parent().expect("a directory can be created"))
        .expect("the directory can be created");
    fs::write(path, text).expect("the file can be written");
}

fn names(cli: &Cli) -> Vec<String> {
    let rows = cli.rows(&["monitor", "list"]);
    let name = |row: &serde_json::Value| row["name"].as_str().map(str::to_owned);
    rows.iter().filter_map(name).collect()
}

/// YAML for `count` monitors with this `team` label.
fn monitors(prefix: &str, count: usize, team: &str) -> String {
    let mut text = "monitors:\n".to_owned();
    for n in 0..count {
        let _ = writeln!(
            text,
            "- {{name: {prefix}{n}, http: {{url: 'http://127.0.0.1:9/'}}, every: 1h, labels: {{team: {team}}}}}"
        );
    }
    text
}

fn assert_matches_schema(schema: &Path, document: &Path) {
    let python = Command::new(programs::python("python"))
        .args(["-c", VALIDATE_SCRIPT])
        .args([schema, document])
        .output()
        .expect("Python can be started");
    let stderr = String::from_utf8_lossy(&python.stderr).into_owned();
    assert!(python.status.success(), "{}: {stderr}", document.display());
}

#[test]
fn the_documented_examples_apply_idempotently() {
    // No agents, so that the hosts in the examples are never contacted.
    let up = Up::start(&Options::coordinator().env("VIGILMON_REGIONS", "local"));
    let cli = up.cli();
    let secrets = [
        ("HOOK_URL", "https://hooks.example.com/hunter2"),
        (
            "HOOK_SECRET",
            "whsec_aHVudGVyMmh1bnRlcjJodW50ZXIyaHVudGVyMg==",
        ),
        ("API_TOKEN", "hunter3"),
    ];
    let cli = secrets
        .iter()
        .fold(cli, |cli, (name, value)| cli.env(name, value));
    write(&up, "schema.json", &cli.ok(&["schema"]));
    let mut examples = blocks("operations/configuration-as-code.md", "yaml");
    assert!(examples.len() >= 3);
    examples.extend(blocks("reference/yaml.md", "yaml"));
    for (n, example) in examples.iter().enumerate() {
        let file = format!("{n}.yaml");
        write(&up, &file, example);
        assert_matches_schema(
            &up.directory().join("schema.json"),
            &up.directory().join(&file),
        );
        let first = cli.run(&["apply", "-f", &file]);
        assert!(first.out.contains("applied: "), "{first:#?}");
        let all_are_routed = !first.err.contains("no channel is notified");
        assert!(all_are_routed, "{first:#?}");
        assert_eq!(cli.ok(&["apply", "-f", &file]), "no changes\n");
        assert_eq!(
            cli.ok(&["diff", "-f", &file, "--exit-code"]),
            "no changes\n"
        );
    }
    let exported = cli.ok(&["export"]);
    assert!(!exported.contains("hunter"), "{exported}");
    write(&up, "export.yaml", &exported);
    write(&up, "export.json", &cli.ok(&["export", "-o", "json"]));
    for file in ["export.yaml", "export.json"] {
        assert_matches_schema(
            &up.directory().join("schema.json"),
            &up.directory().join(file),
        );
        assert_eq!(cli.ok(&["apply", "-f", file]), "no changes\n");
    }
}

#[test]
fn errors_in_all_files_are_reported_together_and_nothing_changes() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    write(
        &up,
        "conf/a.yaml",
        &monitors("m", 50, "web").replace("name: m17, http", "name: m17, htpp"),
    );
    write(
        &up,
        "conf/b/c.yml",
        "channels:
  - {name: one, webhook: {url: 'ftp://example.com'}, fallback: two}
  - {name: two, webhook: {url: 'https://example.com/x'}, fallback: three}
  - {name: three, webhook: {url: 'https://example.com/x'}, fallback: two}
routes:
  - {name: all, to: [absent], match: {severity: loud}}
monitors:
  - name: m3
    http: {url: 'https://example.com', bearer: '${VIGILMON_NO_SUCH_VARIABLE}'}
    regions: [mars]
    every: soon
",
    );
    let done = cli.run(&["apply", "-f", "conf"]);
    assert_eq!((done.code, done.out.as_str()), (1, ""), "{done:#?}");
    let lines: Vec<&str> = done.err.lines().collect();
    let expected = [
        "conf/a.yaml:19:15: monitor m17: htpp: ",
        "conf/b/c.yml:2:32: channel one: webhook.url: ",
        "conf/b/c.yml:3:68: channel two: fallback: creates a fallback loop",
        "conf/b/c.yml:4:70: channel three: fallback: creates a fallback loop",
        "conf/b/c.yml:6:22: route all: to: channel `absent` does not exist",
        "conf/b/c.yml:6:49: route all: match.severity: `loud`",
        "conf/b/c.yml:8:11: monitor m3: duplicate name; first defined at conf/a.yaml:5:10",
        "conf/b/c.yml:9:48: environment variable VIGILMON_NO_SUCH_VARIABLE is not set",
        "conf/b/c.yml:10:15: monitor m3: regions: region `mars` does not exist",
        "conf/b/c.yml:11:12: monitor m3: every: `soon`",
    ];
    for expected in expected {
        let is_reported = lines
            .iter()
            .any(|line| line.starts_with(&format!("error: {expected}")));
        assert!(is_reported, "{expected}\n{}", done.err);
    }
    assert!(
        done.err.contains("10 problems; nothing was changed"),
        "{}",
        done.err
    );
    assert_eq!(names(&cli), Vec::<String>::new());
    assert_eq!(cli.rows(&["channel", "list"]).len(), 0);
}

#[test]
fn files_over_the_limits_are_rejected_with_the_location() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let mut bomb = "x-a: &a [1,1,1,1,1,1,1,1,1]\n".to_owned();
    for (from, to) in "abcdefgh".chars().zip("bcdefghi".chars()) {
        let list = vec![format!("*{from}"); 9].join(",");
        let _ = writeln!(bomb, "x-{to}: &{to} [{list}]");
    }
    let large = "#".repeat(10 * 1024 * 1024 + 1);
    let deep = format!("monitors: {}", "[".repeat(100_000));
    for (name, text, expected) in [
        (
            "large.yaml",
            large.as_str(),
            "large.yaml: the files exceed 10 MiB",
        ),
        ("deep.yaml", deep.as_str(), "deep.yaml:1:"),
        ("bomb.yaml", bomb.as_str(), "use fewer aliases"),
        ("text.yaml", "hello", "text.yaml:1:1: expected a map"),
        ("broken.yaml", "monitors: [", "broken.yaml:"),
    ] {
        write(&up, name, text);
        let done = cli.run(&["apply", "-f", name]);
        assert_eq!(done.code, 1, "{done:#?}");
        assert!(done.err.contains(expected), "{done:#?}");
        assert!(!done.err.contains("panicked"), "{done:#?}");
    }
    let missing = cli.run(&["apply", "-f", "missing.yaml"]);
    assert_eq!(missing.code, 1, "{missing:#?}");
    assert!(missing.err.contains("missing.yaml"), "{missing:#?}");
    fs::create_dir(up.directory().join("empty")).unwrap();
    assert_eq!(cli.run(&["apply", "-f", "empty"]).code, 1);
}

#[test]
fn files_without_resources_remove_nothing() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    write(&up, "all.yaml", &monitors("a", 2, "web"));
    cli.ok(&["apply", "-f", "all.yaml"]);
    write(&up, "conf/b.yaml", &monitors("b", 1, "web"));
    write(&up, "conf/web.yaml.txt", &monitors("a", 2, "web"));
    for (name, text) in [
        ("empty.yaml", ""),
        ("blank.yaml", " \r\n"),
        ("comment.yaml", "# monitors: []\n"),
        ("null.yaml", "---\nnull\n"),
        ("map.yaml", "{}"),
        ("template.yaml", "monitors:\n"),
        ("regions.yaml", "regions: [{name: us-east}]"),
    ] {
        write(&up, name, text);
    }
    let label = ["--prune", "--label", "team=web"];
    for path in [
        "empty.yaml",
        "blank.yaml",
        "comment.yaml",
        "null.yaml",
        "map.yaml",
        "template.yaml",
        "regions.yaml",
        "conf",
        "missing.yaml",
    ] {
        for command in [&["apply"][..], &["diff"]] {
            let done = cli.run(&[command, &["-f", path], &label].concat());
            assert_eq!((done.code, done.out.as_str()), (1, ""), "{path}: {done:#?}");
            assert!(done.err.contains("nothing was changed"), "{done:#?}");
        }
    }
    let combined = ["apply", "-f", "all.yaml", "empty.yaml"];
    let combined = cli.run(&[&combined[..], &label].concat());
    assert!(
        combined.err.contains("empty.yaml: defines no objects"),
        "{combined:#?}"
    );
    let failed = cli.run(&["apply", "-f", "empty.yaml"]);
    assert!(
        failed.err.contains("the command that generated it failed"),
        "{failed:#?}"
    );
    assert_eq!(names(&cli), ["a0", "a1"]);

    write(&up, "none.yaml", "monitors: []\n");
    let removed = cli.ok(&[&["apply", "-f", "none.yaml"], &label[..]].concat());
    assert!(
        removed.contains("- monitor a0\n- monitor a1\n"),
        "{removed}"
    );
    cli.ok(&["export", "--to", "export.yaml"]);
    assert_eq!(cli.ok(&["apply", "-f", "export.yaml"]), "no changes\n");
}

#[test]
fn an_export_that_fails_leaves_the_file_as_it_was() {
    let mut up = Up::start(&Options::new());
    let cli = up.cli();
    write(&up, "all.yaml", "monitors: []\n");
    up.stop();
    let failed = cli.run(&["export", "--to", "all.yaml", "--force"]);
    assert_eq!(failed.code, 4, "{failed:#?}");
    let kept = fs::read_to_string(up.directory().join("all.yaml")).unwrap();
    assert_eq!(kept, "monitors: []\n");
}

#[test]
fn an_export_overwrites_a_file_only_on_request() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let by_hand = "# ours\nmonitors: [{name: a, http: {url: 'http://127.0.0.1:9/'}}]\n";
    write(&up, "all.yaml", by_hand);
    cli.ok(&["apply", "-f", "all.yaml"]);
    let read = || fs::read_to_string(up.directory().join("all.yaml")).unwrap();

    let rejected = cli.run(&["export", "--to", "all.yaml"]);
    assert_eq!(
        (rejected.code, rejected.out.as_str()),
        (1, ""),
        "{rejected:#?}"
    );
    assert!(rejected.err.contains("--force"), "{rejected:#?}");
    assert_eq!(read(), by_hand);

    let exported = cli.ok(&["export"]);
    assert_eq!(cli.ok(&["export", "--to", "-"]), exported);
    let done = cli.run(&["export", "--to", "all.yaml", "--force"]);
    assert_eq!((done.code, done.out.as_str()), (0, ""), "{done:#?}");
    assert!(done.err.contains("wrote all.yaml: "), "{done:#?}");
    assert!(done.err.contains("1 monitor, "), "{done:#?}");
    assert_eq!(read(), exported);
}

#[test]
fn unicode_normalization_of_labels_and_display_names_is_not_a_change() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let file = |accent: &str| {
        format!(
            "regions: [{{name: us-east, display_name: K{accent}che}}]\n\
             channels: [{{name: ops, webhook: {{url: 'http://127.0.0.1:9/'}}}}]\n\
             routes: [{{name: kitchen, match: {{labels: {{team: K{accent}che}}}}, to: [ops]}}]\n\
             monitors: [{{name: a, http: {{url: 'http://127.0.0.1:9/'}}, labels: {{team: K{accent}che}}}}]\n\
             heartbeats: [{{name: b, every: 1h, labels: {{team: K{accent}che}}}}]\n"
        )
    };
    write(&up, "composed.yaml", &file("\u{fc}"));
    write(&up, "decomposed.yaml", &file("u\u{308}"));
    cli.ok(&["apply", "-f", "decomposed.yaml"]);
    for name in ["composed.yaml", "decomposed.yaml"] {
        assert_eq!(cli.ok(&["apply", "-f", name]), "no changes\n", "{name}");
    }
    for typed in ["team=K\u{fc}che", "team=Ku\u{308}che"] {
        let found = cli.rows(&["monitor", "list", "--label", typed]);
        assert_eq!(found.len(), 1, "{typed}");
        assert_eq!(found[0]["labels"]["team"], "K\u{fc}che");
    }
}

#[test]
fn files_from_windows_editors_and_templates_are_accepted() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let text = "monitors:\r\n- {name: a, http: {url: 'http://127.0.0.1:9/', insecure: True, contains: Störung},\r\n   failures: \"2\", every: 30 s, severity: Critical}\r\n";
    write(&up, "plain.yaml", text);
    cli.ok(&["apply", "-f", "plain.yaml"]);
    let with_bom = format!("\u{feff}{text}");
    let utf16 = |bytes: fn(u16) -> [u8; 2]| with_bom.encode_utf16().flat_map(bytes).collect();
    let saved: [Vec<u8>; 3] = [
        with_bom.clone().into_bytes(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ];
    for bytes in saved {
        fs::write(up.directory().join("saved.yaml"), bytes).unwrap();
        assert_eq!(cli.ok(&["apply", "-f", "saved.yaml"]), "no changes\n");
    }
    let latin: Vec<u8> = text.chars().map(|c| u8::try_from(c).unwrap()).collect();
    fs::write(up.directory().join("latin.yaml"), latin).unwrap();
    let rejected = cli.run(&["apply", "-f", "latin.yaml"]);
    assert_eq!(rejected.code, 1, "{rejected:#?}");
    assert!(rejected.err.contains("latin.yaml:2:"), "{rejected:#?}");
    assert!(rejected.err.contains("save it as UTF-8"), "{rejected:#?}");
}

#[test]
fn prune_removes_only_labeled_monitors_and_a_plan_changes_nothing() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    cli.ok(&["monitor", "add", "by-hand", "--http", "http://127.0.0.1:9/"]);
    write(
        &up,
        "all.yaml",
        &(monitors("a", 3, "web") + &monitors("b", 2, "db")[10..]),
    );
    cli.ok(&["apply", "-f", "all.yaml"]);
    write(&up, "less.yaml", &monitors("a", 1, "web"));
    let prune = ["-f", "less.yaml", "--prune", "--label", "team=web"];

    let planned = cli.ok(&[&["apply", "--dry-run"], &prune[..]].concat());
    assert!(
        planned.contains("- monitor a1\n- monitor a2\n"),
        "{planned}"
    );
    let diff = cli.run(&[&["diff", "--exit-code"], &prune[..]].concat());
    assert_eq!((diff.code, diff.out.as_str()), (1, planned.as_str()));
    assert_eq!(names(&cli).len(), 6);

    cli.ok(&[&["apply"], &prune[..]].concat());
    assert_eq!(names(&cli), ["a0", "b0", "b1", "by-hand"]);
    assert_eq!(cli.run(&["apply", "-f", "less.yaml", "--prune"]).code, 2);
}

#[test]
fn applied_heartbeats_get_stable_ping_urls_that_are_not_exported() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let jobs = "heartbeats:
- {name: nightly, every: 25h, labels: {team: web}}
- {name: weekly, cron: 0 4 * * sun, tz: Asia/Kathmandu, labels: {team: web}}
";
    write(&up, "all.yaml", &(monitors("m", 1, "web") + jobs));
    let dry = cli.run(&["apply", "-f", "all.yaml", "--dry-run"]);
    assert_eq!((dry.code, dry.err.as_str()), (0, ""), "{dry:#?}");
    let first = cli.run(&["apply", "-f", "all.yaml"]);
    assert_eq!(first.err, HINT, "{first:#?}");
    assert!(first.out.contains("+ heartbeat nightly\n"), "{first:#?}");
    let url = || {
        let shown = cli.json(&["heartbeat", "show", "nightly"]);
        shown["ping_url"].as_str().expect("a URL").to_owned()
    };
    let first_url = url();
    let token = first_url.rsplit('/').next().unwrap();
    let exported = cli.ok(&["export"]);
    assert!(!exported.contains(token), "{exported}");

    write(
        &up,
        "all.yaml",
        &(monitors("m", 1, "web") + &jobs.replace("25h", "26h")),
    );
    let second = cli.run(&["apply", "-f", "all.yaml"]);
    assert_eq!(
        second.err, "",
        "an update of existing heartbeats prints nothing to stderr: {second:#?}"
    );
    assert!(
        second
            .out
            .contains("~ heartbeat nightly: every 25h -> 26h\n"),
        "{second:#?}"
    );
    assert_eq!(url(), first_url);

    write(&up, "taken.yaml", "heartbeats: [{name: m0, every: 1h}]");
    let taken = cli.run(&["apply", "-f", "taken.yaml"]);
    assert_eq!(taken.code, 1, "{taken:#?}");
    let expected = "error: taken.yaml:1:21: heartbeat m0: name: `m0` is an existing monitor";
    assert!(taken.err.starts_with(expected), "{taken:#?}");

    write(&up, "less.yaml", &monitors("m", 1, "web"));
    let prune = ["apply", "-f", "less.yaml", "--prune", "--label", "team=web"];
    let pruned = cli.ok(&prune);
    assert!(
        pruned.contains("- heartbeat nightly\n- heartbeat weekly\n"),
        "{pruned}"
    );
    assert_eq!(cli.rows(&["heartbeat", "list"]).len(), 0);
}

#[test]
fn standard_input_is_read_and_environment_values_are_not_parsed() {
    let up = Up::start(&Options::new());
    let cli = up.cli().env(
        "EVIL",
        "x'}}, {name: evil, http: {url: 'http://127.0.0.1:9/'}}]",
    );
    let text = "{\"monitors\": [{\"name\": \"api\", \"http\": {\"url\": \"http://127.0.0.1:9/\", \"body\": \"${EVIL}\"}}]}";
    let mut child = cli
        .command(&["apply", "-f", "-", "-o", "json"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("vigilmon can be started");
    std::io::Write::write_all(
        &mut child.stdin.take().expect("the stream is piped"),
        text.as_bytes(),
    )
    .unwrap();
    let done = child.wait_with_output().unwrap();
    let output: serde_json::Value = serde_json::from_slice(&done.stdout).unwrap();
    assert_eq!(
        (output["applied"].as_bool(), output["created"].as_u64()),
        (Some(true), Some(1))
    );
    assert_eq!(names(&cli), ["api"]);
}

#[test]
fn concurrent_applies_do_not_interleave() {
    let up = Up::start(&Options::new());
    let cli = up.cli();
    for team in ["red", "blue"] {
        let text = monitors("m", 200, team);
        write(&up, &format!("{team}.yaml"), &text);
    }
    let codes: Vec<(&str, i32, String)> = std::thread::scope(|scope| {
        let run = |team: &'static str| {
            let cli = cli.clone();
            let file = format!("{team}.yaml");
            scope.spawn(move || (team, cli.run(&["apply", "-f", &file])))
        };
        let running = [run("red"), run("blue")];
        running
            .map(|thread| thread.join().expect("the process exits"))
            .map(|(team, done)| (team, done.code, done.err))
            .into()
    });
    assert!(codes.iter().all(|(_, code, _)| *code == 0), "{codes:?}");
    let labels: std::collections::BTreeSet<String> = cli
        .rows(&["monitor", "list"])
        .iter()
        .map(|row| row["labels"]["team"].to_string())
        .collect();
    assert_eq!(
        labels.len(),
        1,
        "all monitors have the label from the same file: {labels:?}"
    );
}

#[test]
fn twenty_concurrent_applies_of_different_objects_all_succeed() {
    let up = Up::start(&Options::coordinator().args(&["--api-rate", "0"]));
    let cli = &up.cli();
    std::thread::scope(|scope| {
        for team in 0..20 {
            let (file, label) = (format!("{team}.yaml"), format!("team={team}"));
            write(
                &up,
                &file,
                &format!("heartbeats: [{{name: job{team}, every: 1h, labels: {label}}}]"),
            );
            scope.spawn(move || cli.ok(&["apply", "-f", &file, "--prune", "--label", &label]));
        }
    });
    assert_eq!(cli.rows(&["heartbeat", "list"]).len(), 20);
}

#[test]
fn up_applies_files_at_startup_or_exits_with_their_errors() {
    let directory = tempfile::tempdir().unwrap();
    let good = monitors("m", 2, "web") + "heartbeats: [{name: nightly, every: 25h}]\n";
    fs::write(directory.path().join("good.yaml"), good).unwrap();
    let text = monitors("m", 1, "web") + "  regions: [mars]\n";
    let bad = text.replace("}}\n", "}, regions: [mars]}\n");
    fs::write(
        directory.path().join("bad.yaml"),
        bad.replace("  regions: [mars]\n", ""),
    )
    .unwrap();
    fs::write(directory.path().join("unknown.yaml"), "monitor: []").unwrap();

    for (file, expected) in [
        ("unknown.yaml", "did you mean `monitors`?"),
        ("bad.yaml", "region `mars` does not exist"),
        ("missing.yaml", "missing.yaml"),
    ] {
        let options = Options::new().args(&["-f", file]);
        let mut process = up::launch_in(directory.path(), &options);
        let status = process.wait(WAIT_TIMEOUT);
        assert_eq!(status.code(), Some(1), "{}", process.log());
        assert!(process.log().contains(expected), "{}", process.log());
    }
    let mut up = Up::start_in(directory, &Options::new().args(&["-f", "good.yaml"]));
    assert_eq!(names(&up.cli()), ["m0", "m1"]);
    assert_eq!(up.cli().rows(&["heartbeat", "list"]).len(), 1);
    let log = up.process().log();
    assert!(log.contains("+ heartbeat nightly\n"), "{log}");
    assert!(log.contains(HINT), "{log}");
}

#[test]
fn apply_is_atomic_across_a_crash() {
    for point in ["state-before-commit", "state-after-commit"] {
        let directory = tempfile::tempdir().unwrap();
        let armed = directory.path().join("armed");
        let options = Options::new().fault(&format!("{point}@{}", armed.display()));
        let mut up = Up::start_in(directory, &options);
        write(&up, "all.yaml", &monitors("m", 300, "web"));
        fs::write(&armed, "").unwrap();
        let done = up.cli().run(&["apply", "-f", "all.yaml"]);
        assert_ne!(done.code, 0, "{done:#?}");
        up.process().wait(WAIT_TIMEOUT);
        up.start_again(&Options::new());
        let count = names(&up.cli()).len();
        assert!(count == 0 || count == 300, "{point}: {count}");
        up.cli().ok(&["apply", "-f", "all.yaml"]);
        assert_eq!(names(&up.cli()).len(), 300);
    }
}
