//! Runs the output of `--snippets` unchanged, except for the job's path. Snippets that need a
//! cluster or an external service are parsed, and their commands are run.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use vigilmon_tests::cli::Done;
use vigilmon_tests::docs::Reader;
use vigilmon_tests::programs;

use super::{HeartbeatFixture, pings, signals};

/// The job's placeholder path in snippets.
const JOB: &str = "/usr/local/bin/nightly-cleanup";

/// A heartbeat, and a directory in which its snippets run.
pub(super) struct SnippetFixture {
    pub(super) heartbeats: HeartbeatFixture,
    pub(super) reader: Reader,
}

impl SnippetFixture {
    /// Starts a coordinator and adds a heartbeat with these flags.
    pub(super) fn start(more: &[&str]) -> Self {
        let heartbeats = HeartbeatFixture::start();
        heartbeats.add("nightly cleanup", more);
        let reader = Reader::new();
        Self { heartbeats, reader }
    }

    /// The snippet for `tool`, with `job` as its command.
    #[track_caller]
    pub(super) fn snippet(&self, tool: &str, job: &str) -> String {
        let show = ["heartbeat", "show", "nightly cleanup", "--snippets"];
        let all = self.heartbeats.cli.json(&show);
        let all = all["snippets"]
            .as_array()
            .expect("the output has a list of snippets")
            .clone();
        let found = all.iter().find(|snippet| snippet["tool"] == tool);
        let found = found.unwrap_or_else(|| panic!("no snippet for {tool}"));
        found["text"].as_str().unwrap().replace(JOB, job)
    }

    /// Writes a snippet to a file.
    #[track_caller]
    pub(super) fn copy(&self, tool: &str, job: &str, file: &str) {
        self.reader.write(file, &self.snippet(tool, job));
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Done {
        self.reader.run(program, arguments)
    }

    /// Asserts that the latest pings have these signals, newest first, and share a run ID.
    #[track_caller]
    fn assert_signals(&self, expected: &[&str]) {
        let shown = self.heartbeats.show("nightly cleanup");
        assert_eq!(signals(&shown)[..expected.len()], *expected, "{shown:#}");
        let rid = |ping: &Value| ping["rid"].clone();
        let rids: Vec<Value> = pings(&shown)[..expected.len()].iter().map(rid).collect();
        assert!(rids.iter().all(|rid| *rid == rids[0]), "{rids:?}");
    }
}

/// Splits a snippet into the names and contents of its systemd units.
fn units(text: &str) -> Vec<(&str, &str)> {
    let parts = text.split("# /etc/systemd/system/").skip(1);
    parts.map(|part| part.split_once('\n').unwrap()).collect()
}

/// Parses YAML documents with PyYAML.
#[track_caller]
fn yaml(reader: &Reader, text: &str) -> Vec<Value> {
    reader.write("parsed.yaml", text);
    let script =
        "import json, yaml; print(json.dumps(list(yaml.safe_load_all(open('parsed.yaml')))))";
    let printed = reader.must("python", &["-c", script]);
    serde_json::from_str(&printed).unwrap()
}

#[test]
fn the_shell_and_crontab_snippets_report_the_exit_status() {
    let snippets = SnippetFixture::start(&["--cron", "0 2 * * *"]);
    snippets.copy("shell", "true", "heartbeat.sh");
    assert_eq!(snippets.run("sh", &["heartbeat.sh", "true"]).code, 0);
    snippets.assert_signals(&["exit 0", "start"]);
    let failed = snippets.run("sh", &["heartbeat.sh", "sh", "-c", "exit 3"]);
    assert_eq!(failed.code, 3, "the job's own exit code: {failed:#?}");
    snippets.assert_signals(&["exit 3", "start"]);

    for (job, expected) in [("true", "exit 0"), ("false", "exit 1")] {
        let crontab = snippets.snippet("cron", job);
        let lines = crontab.lines().filter(|line| !line.starts_with('#'));
        let (variables, lines): (Vec<&str>, Vec<&str>) = lines.partition(|line| {
            line.split_once('=')
                .is_some_and(|(name, _)| !name.contains(' '))
        });
        let [line] = lines[..] else {
            panic!("{crontab}")
        };
        let command = line
            .strip_prefix("0 2 * * * ")
            .expect("the line starts with the schedule");
        let exports = variables.iter().map(|line| format!("export {line}\n"));
        let script = exports.collect::<String>() + command;
        let _ = snippets.run("sh", &["-c", &script]);
        snippets.assert_signals(&[expected, "start"]);
    }
}

#[test]
fn a_later_run_of_the_crontab_snippet_does_not_replace_a_killed_one() {
    let snippets = SnippetFixture::start(&["--cron", "* * * * *", "--max-run", "1h"]);
    let script = snippets.snippet("cron", "exit").replace("* * * * * ", "");
    for _ in 0..2 {
        snippets.run("sh", &["-c", &script]);
    }
    let shown = snippets.heartbeats.show("nightly cleanup");
    assert_eq!(shown["runs"].as_array().unwrap().len(), 2);
}

#[test]
fn cron_accepts_every_generated_line() {
    let snippets = SnippetFixture::start(&["--every", "25h"]);
    let odd = [
        "*/15 7/4 * * fri-sun",
        "5/60 */24 1,15/9 JAN *",
        "0 2 */2 * 6",
        "0 2 ? * MON-FRI",
        "@weekly",
        "0 2 L * *",
        "0 2 15W * *",
        "0 2 * * 5#3",
        "0 2 * * 5L",
    ];
    let mut schedules: Vec<Vec<&str>> = odd.iter().map(|cron| vec!["--cron", cron]).collect();
    schedules.extend(["2m", "1h", "25h", "8d", "400d"].map(|every| vec!["--every", every]));
    for schedule in schedules {
        let edit = ["heartbeat", "edit", "nightly cleanup"];
        snippets.heartbeats.cli.ok(&[&edit[..], &schedule].concat());
        snippets.copy("cron", "true", "crontab");
        // A dry run: it checks the file and installs nothing.
        let checked = snippets.run("crontab", &["-n", "crontab"]);
        assert_eq!(checked.code, 0, "{schedule:?}: {checked:#?}");
    }
    snippets.reader.write("crontab", "0 7/4 * * * true\n");
    let rejected = snippets.run("crontab", &["-n", "crontab"]);
    assert_eq!(
        rejected.code, 1,
        "crontab rejects an invalid schedule: {rejected:#?}"
    );
}

#[test]
fn the_systemd_units_are_valid_and_report_the_exit_status() {
    let snippets = SnippetFixture::start(&["--every", "25h", "--max-run", "2h"]);
    let text = snippets.snippet("systemd", "/bin/true");
    let units = units(&text);
    assert_eq!(units.len(), 2, "a service and a timer");
    for (name, text) in &units {
        snippets.reader.write(name, text);
    }
    for (name, _) in &units {
        let path = snippets.reader.directory().join(name);
        let done = Command::new(vigilmon_tests::programs::system("systemd-analyze"))
            .arg("verify")
            .arg(&path)
            .output();
        let done = done.unwrap();
        let reported = String::from_utf8_lossy(&done.stderr);
        assert!(
            done.status.success() && reported.is_empty(),
            "{name}: {reported}"
        );
    }
    let calendar = units[1]
        .1
        .lines()
        .find_map(|line| line.strip_prefix("OnCalendar="));
    let known = Command::new(vigilmon_tests::programs::system("systemd-analyze"))
        .args(["calendar", calendar.unwrap()])
        .output();
    assert!(known.unwrap().status.success(), "{calendar:?}");

    let file = text.lines().next().unwrap().strip_prefix("# ").unwrap();
    let named = format!("EnvironmentFile={file}");
    assert!(units[0].1.lines().any(|line| line == named), "{text}");
    let url = text.lines().find_map(|line| line.strip_prefix("VIGILMON="));
    let url = url.expect("the file has the URL");

    // systemd is not running, so the test runs the unit's commands itself.
    for (result, status, reported) in [
        ("success", "0", "exit 0"),
        ("exit-code", "3", "exit 3"),
        ("signal", "TERM", "fail"),
        // A job that is stopped at its time limit may still exit with 0.
        ("timeout", "0", "fail"),
        ("timeout", "TERM", "fail"),
    ] {
        let line = |key: &str| {
            let lines = units[0].1.lines();
            let found = lines.filter_map(|line| line.strip_prefix(key)).next();
            found
                .unwrap_or_else(|| panic!("{key}"))
                .trim_start_matches('-')
                .to_owned()
        };
        let run = |command: &str| {
            let command = command.replace("$$", "$");
            let plan = snippets.reader.plan("sh").args(["-c", &command]);
            let plan = plan.env("INVOCATION_ID", result).env("EXIT_STATUS", status);
            let plan = plan.env("SERVICE_RESULT", result);
            let done = plan.env("VIGILMON", url).command().output().unwrap();
            assert!(done.status.success(), "{done:?}");
        };
        run(&line("ExecStartPre="));
        run(&line("ExecStopPost="));
        snippets.assert_signals(&[reported, "start"]);
    }
}

#[test]
fn the_kubernetes_job_is_valid_and_reports_the_exit_status() {
    let snippets = SnippetFixture::start(&["--cron", "0 2 * * 1-5", "--tz", "Europe/Berlin"]);
    for (job, code) in [("true", 0), ("exit_with 3", 3)] {
        let objects = yaml(&snippets.reader, &snippets.snippet("kubernetes", job));
        let [secret, cron_job] = &objects[..] else {
            panic!("{objects:#?}")
        };
        assert_eq!(
            (&secret["apiVersion"], &secret["kind"]),
            (&"v1".into(), &"Secret".into())
        );
        assert_eq!(cron_job["apiVersion"], "batch/v1");
        assert_eq!(cron_job["kind"], "CronJob");
        let spec = &cron_job["spec"];
        assert_eq!(spec["schedule"], "0 2 * * 1,2,3,4,5");
        assert_eq!(spec["timeZone"], "Europe/Berlin");
        let pod = &spec["jobTemplate"]["spec"]["template"]["spec"];
        assert_eq!(pod["restartPolicy"], "Never");
        let container = &pod["containers"][0];
        assert!(container["name"].is_string() && container["image"].is_string());
        let environment = container["env"].as_array().unwrap();
        let secret_ref = &environment[0]["valueFrom"]["secretKeyRef"];
        assert_eq!(secret_ref["name"], secret["metadata"]["name"]);
        let url = &secret["stringData"][secret_ref["key"].as_str().unwrap()];

        let command = container["command"].as_array().unwrap().iter();
        let words = command.chain(container["args"].as_array().unwrap());
        let words: Vec<&str> = words.map(|word| word.as_str().unwrap()).collect();
        let script = format!("exit_with() {{ return $1; }}\n{}", words[2]);
        let plan = snippets.reader.plan(words[0]).args([words[1], &script]);
        let plan = plan.env(
            environment[0]["name"].as_str().unwrap(),
            url.as_str().unwrap(),
        );
        let plan = plan.env(
            environment[1]["name"].as_str().unwrap(),
            format!("pod-{code}"),
        );
        assert_eq!(plan.command().status().unwrap().code(), Some(code));
        snippets.assert_signals(&[&format!("exit {code}"), "start"]);
    }
}

#[test]
fn the_github_workflow_is_valid_and_its_commands_ping() {
    let snippets = SnippetFixture::start(&["--cron", "0 2 * * *"]);
    let text = snippets.snippet("github-actions", "true");
    let workflow = yaml(&snippets.reader, &text).remove(0);
    // YAML 1.1 parses the key `on` as a boolean.
    assert_eq!(workflow["true"]["schedule"][0]["cron"], "0 2 * * *");
    let job = &workflow["jobs"]["job"];
    assert!(job["runs-on"].is_string() && job["timeout-minutes"].is_number());
    let steps = job["steps"].as_array().unwrap();
    let each = |step: &Value| step["uses"].is_string() != step["run"].is_string();
    assert!(steps.iter().all(each), "{steps:#?}");
    let url = text.lines().find_map(|line| line.strip_prefix("# http"));
    let url = format!("http{}", url.expect("a comment contains the ping URL"));
    let pinging = steps.iter().filter_map(|step| step["run"].as_str());
    let pinging: Vec<&str> = pinging.filter(|run| run.contains("$VIGILMON")).collect();
    for command in &pinging {
        let plan = snippets
            .reader
            .plan("sh")
            .args(["-c", command])
            .env("VIGILMON", &url);
        assert!(plan.env("RID", "1-1").command().status().unwrap().success());
    }
    snippets.assert_signals(&["fail", "success", "start"]);
    let ends: Vec<&str> = steps
        .iter()
        .filter_map(|step| step["if"].as_str())
        .collect();
    assert_eq!(ends, ["success()", "failure() || cancelled()"]);
}

/// Makes the job of a Python snippet fail.
const FAILING_JOB: &str = "\ndef job() -> None:\n    raise RuntimeError('out of space')\n";

#[test]
fn the_python_snippets_ping_on_success_and_failure() {
    let snippets = SnippetFixture::start(&["--every", "25h"]);
    for tool in ["httpx", "requests"] {
        snippets.copy(tool, "true", "job.py");
        let done = snippets.run("python", &["job.py"]);
        assert_eq!(done.code, 0, "{done:#?}");
        snippets.assert_signals(&["success", "start"]);
        let (program, main) = split_at_main(&snippets.snippet(tool, "true"));
        snippets
            .reader
            .write("job.py", &format!("{program}{FAILING_JOB}{main}"));
        let done = snippets.run("python", &["job.py"]);
        assert_eq!(done.code, 1, "the job's exception propagates: {done:#?}");
        snippets.assert_signals(&["fail", "start"]);
        for (argument, code, signal) in [("0", 0, "success"), ("", 0, "success"), ("3", 3, "fail")]
        {
            let job = format!("def job(): raise SystemExit({argument})\n");
            snippets.reader.write(
                "job.py",
                &format!("{program}{job}{main}    print('continued')\n"),
            );
            let done = snippets.run("python", &["job.py"]);
            assert_eq!((done.code, done.out.as_str()), (code, ""));
            snippets.assert_signals(&[signal, "start"]);
        }
    }
}

fn split_at_main(program: &str) -> (String, String) {
    let at = program
        .find("\nif __name__")
        .expect("the snippet has a main block");
    (program[..at].to_owned(), program[at..].to_owned())
}

/// Runs the APScheduler job of `job.py` immediately, then stops the scheduler.
const RUN_APSCHEDULER_JOB: &str = "
import datetime, threading
from apscheduler import events
from job import scheduler
(job,) = scheduler.get_jobs()
job.modify(next_run_time=datetime.datetime.now(datetime.timezone.utc))
end = lambda event: threading.Thread(target=scheduler.shutdown).start()
scheduler.add_listener(end, events.EVENT_JOB_EXECUTED | events.EVENT_JOB_ERROR)
scheduler.start()
";

/// Looks up the Celery task that `job.py` schedules, and runs it in-process.
const RUN_CELERY_TASK: &str = "
import job
(entry,) = job.app.conf.beat_schedule.values()
task = job.app.tasks[entry['task']]
print(entry['schedule'].remaining_estimate(job.app.now()))
task.apply(throw=True)
";

#[test]
fn the_python_scheduler_snippets_run_the_job_and_ping() {
    let snippets = SnippetFixture::start(&["--cron", "*/5 8-18 * * 1-5", "--tz", "Europe/Berlin"]);
    for (tool, script) in [
        ("apscheduler", RUN_APSCHEDULER_JOB),
        ("celery", RUN_CELERY_TASK),
    ] {
        snippets.copy(tool, "true", "job.py");
        let done = snippets.run("python", &["-c", script]);
        assert_eq!(done.code, 0, "{tool}: {done:#?}");
        snippets.assert_signals(&["success", "start"]);
        let failing = snippets.snippet(tool, "true").replace(
            "print(\"Replace this with your job.\")",
            "raise RuntimeError('out of space')",
        );
        snippets.reader.write("job.py", &failing);
        let _ = snippets.run("python", &["-c", script]);
        snippets.assert_signals(&["fail", "start"]);
    }
}

#[test]
fn the_javascript_snippet_pings_on_success_and_failure() {
    let snippets = SnippetFixture::start(&["--every", "25h", "--post-only"]);
    snippets.copy("node", "true", "heartbeat.mjs");
    let done = snippets.run("node", &["heartbeat.mjs"]);
    assert_eq!(done.code, 0, "{done:#?}");
    snippets.assert_signals(&["success", "start"]);
    let failing = snippets.snippet("node", "true").replace(
        "console.log(\"Replace this with your job.\");",
        "throw new Error(\"out of space\");",
    );
    snippets.reader.write("heartbeat.mjs", &failing);
    assert_eq!(snippets.run("node", &["heartbeat.mjs"]).code, 1);
    snippets.assert_signals(&["fail", "start"]);
}

/// Fails unless `main.go` is syntactically valid.
const CHECK_GO_SYNTAX: &str = "
import sys, tree_sitter, tree_sitter_go
parser = tree_sitter.Parser(tree_sitter.Language(tree_sitter_go.language()))
sys.exit('no Go' if parser.parse(open('main.go', 'rb').read()).root_node.has_error else 0)
";

#[test]
fn the_go_snippet_is_valid() {
    let snippets = SnippetFixture::start(&["--every", "25h"]);
    snippets.copy("go", "true", "main.go");
    snippets.reader.must("python", &["-c", CHECK_GO_SYNTAX]);
    let broken = snippets
        .snippet("go", "true")
        .replacen("func main() {", "func main( {", 1);
    snippets.reader.write("main.go", &broken);
    assert_eq!(snippets.run("python", &["-c", CHECK_GO_SYNTAX]).code, 1);
}

#[test]
fn the_rust_snippet_pings_on_success_and_failure() {
    let snippets = SnippetFixture::start(&["--every", "25h"]);
    let crates = Crates::from_workspace_build();
    let works = snippets.snippet("rust", "true");
    let fails = works.replace(
        "    Ok(())\n}\n\n#[tokio",
        "    Err(\"out of space\".into())\n}\n\n#[tokio",
    );
    assert_ne!(works, fails);
    for (name, text, code, expected) in [
        ("works", works, 0, ["success", "start"]),
        ("fails", fails, 1, ["fail", "start"]),
    ] {
        let file = format!("{name}.rs");
        snippets.reader.write(&file, &text);
        crates.compile(snippets.reader.directory(), &file);
        let program = snippets.reader.directory().join(name);
        let done = Command::new(program).output().unwrap();
        assert_eq!(done.status.code(), Some(code), "{done:?}");
        snippets.assert_signals(&expected);
    }
}

/// The name and file of each library and macro crate that the workspace has built.
struct Crates(Vec<(String, String)>);

impl Crates {
    fn from_workspace_build() -> Self {
        let messages = std::fs::read_to_string(programs::build_messages()).unwrap();
        let messages = messages
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok());
        let library = |message: Value| {
            let name = message["target"]["name"].as_str()?.to_owned();
            let mut files = message["filenames"]
                .as_array()?
                .iter()
                .filter_map(Value::as_str);
            let file = files.find(|file| file.ends_with(".rlib") || file.ends_with(".so"))?;
            Some((name, file.to_owned()))
        };
        Self(messages.filter_map(library).collect())
    }

    /// Compiles a program as `cargo run` of a new package would.
    #[track_caller]
    fn compile(&self, directory: &Path, file: &str) {
        let mut compiler = Command::new("rustc");
        compiler
            .current_dir(directory)
            .args(["--edition", "2024", file]);
        for (name, path) in &self.0 {
            if ["reqwest", "tokio"].contains(&name.as_str()) {
                compiler.args(["--extern", &format!("{name}={path}")]);
            }
            let parent = Path::new(path).parent().unwrap();
            compiler
                .arg("-L")
                .arg(format!("dependency={}", parent.display()));
        }
        let done = compiler.output().unwrap();
        let stderr = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "{stderr}");
    }
}
