//! Script checks outside the agent: results, warnings, every interface, capabilities and trust.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use tempfile::TempDir;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, words};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use super::{Case, assert_cases};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

/// A directory with the script `say`, which prints its input and exits with the parameter `code`.
fn scripts() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("say");
    let text = "#!/bin/sh\necho \"$PARAM_TEXT$CHECK_PASSWORD\"\nexit \"${PARAM_CODE:-0}\"\n";
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    directory
}

fn with_scripts(options: Options, directory: &TempDir) -> Options {
    options.args(&["--scripts", directory.path().to_str().unwrap()])
}

#[track_caller]
fn assert_rejected(cli: &Cli, line: &str, expected: &str) {
    let done = cli.run(&words(line));
    assert!(done.code != 0 && done.err.contains(expected), "{done:#?}");
}

#[track_caller]
fn wait_for_output(cli: &Cli, line: &str, expected: &str) {
    wait::until_true_slow(expected, WAIT_TIMEOUT, || {
        cli.run(&words(line)).out.contains(expected)
    });
}

#[test]
fn the_exit_code_decides_the_result_and_the_output_is_the_reason() {
    let directory = scripts();
    let fixture = Fixture::start_with(|options, _| with_scripts(options, &directory));
    let say = |flags: &[&'static str]| [&["--script=say"], flags].concat();
    let failed = "script_failed";
    assert_cases(
        &fixture.cli,
        &[
            Case::up(&say(&[])),
            Case::down(&say(&["--param=code=1", "--param=text=a,b=$(id)"]), failed)
                .containing("exit code 1: a,b=$(id)"),
            Case::down(&say(&["--param=code=2", "--password=hunter2"]), failed)
                .containing("exit code 2: …")
                .without("hunter2"),
            Case::inconclusive(&say(&["--param=code=3", "--nagios"]), "script_unknown"),
            Case::up(&say(&["--param=code=1", "--invert"])),
            Case::down(&say(&["--invert"]), "unexpectedly_up"),
            Case::inconclusive(&["--script=absent", "--invert"], "script_unavailable"),
        ],
    );

    let absent = format!("monitor add a --script absent --regions {}", REGIONS[0]);
    fixture.cli.ok(&words(&absent));
    wait_for_output(&fixture.cli, "monitor show a -o json", "script_unavailable");
    assert!(
        !fixture
            .cli
            .ok(&words("monitor show a"))
            .contains("no votes")
    );

    let add = format!(
        "monitor add disk --script say --nagios --regions {}",
        REGIONS[0]
    );
    let params = [
        "--every=1s",
        "--param=code=1",
        "--param=text=15% free|/=1MB",
    ];
    fixture.cli.ok(&[&words(&add)[..], &params].concat());
    let degraded = fixture.wait_for("monitor.degraded", "disk");
    let warning = &degraded.body["data"]["warning"];
    assert_eq!(warning["reason"]["code"], "script_warning");
    assert_eq!(warning["reason"]["text"], "exit code 1: 15% free");
    assert!(warning["threshold_ms"].is_null(), "{warning}");

    fixture
        .cli
        .ok(&words("monitor edit disk --add-param code=2"));
    let opened = fixture.wait_for("incident.opened", "disk").body["data"].to_string();
    assert!(opened.contains("exit code 2: 15% free"), "{opened}");
}

#[test]
fn parameters_stay_literal_in_every_interface() {
    let up = Up::start(&Options::new());
    let (cli, rest) = (up.cli(), Rest::admin(&up));
    let params = json!({"a": " x,y=z ", "b": "${HOME}", "c": "", "d": "1\n2", "e": "007"});
    let script = json!({"name": "say", "params": params});
    let spec = json!({"check": {"script": script}, "regions": [REGIONS[0]]});
    rest.post("/monitors", &json!({"name": "disk", "spec": spec}))
        .data(201);
    let stored = |name| cli.json(&["monitor", "show", name])["script"]["param"].clone();
    assert_eq!(stored("disk"), params);

    let file = up.directory().join("all.yaml");
    fs::write(&file, cli.ok(&["export"])).unwrap();
    let apply = ["apply", "-f", file.to_str().unwrap()];
    assert_eq!(cli.ok(&apply), "no changes\n");
    cli.ok(&words("monitor edit disk --add-param f=1"));
    cli.ok(&words("monitor edit disk --remove-param f --nagios"));
    assert_eq!(stored("disk"), params);

    let editor = Visitor::with_role(&up, "editor");
    let submit = |page: &str, action: &str, changes: &[(&str, &str)]| {
        editor.submit_form(action, &editor.get(page), changes)
    };
    let (edit, new) = ("/monitors/disk/edit", "/new/monitor/script");
    submit(edit, edit, &[("every", "1h")]).assert_saved();
    assert_eq!(stored("disk"), params);
    assert_eq!(submit("/monitors/disk/duplicate", new, &[]).status, 303);
    assert_eq!(stored("disk copy"), params);

    let mut fields = vec![("script.name", "say"), ("script.param", "a=1,2\r\nb=x=y")];
    let rejected = submit(new, new, &fields);
    assert!(
        rejected.body.contains("must list its regions"),
        "{}",
        rejected.body
    );
    fields.push(("regions", REGIONS[0]));
    assert_eq!(submit(new, new, &fields).status, 303);
    assert_eq!(stored("say"), json!({"a": "1,2", "b": "x=y"}));

    fs::write(&file, "monitors: [{name: a, script: {name: say}}]").unwrap();
    for (line, expected) in [
        (&*apply.join(" "), "must list its regions"),
        ("monitor add a --script say", "must list its regions"),
        ("monitor check --script ../say", "script name is not valid"),
        (
            "monitor check --script say --param a",
            "--param: `a` has no `=`",
        ),
        ("monitor check --script say --param A=1", "parameter name"),
    ] {
        assert_rejected(&cli, line, expected);
    }
}

#[test]
fn an_agent_without_scripts_declines_the_monitor_and_runs_the_others() {
    let up = Up::start(&Options::coordinator());
    let _agent = Agent::start(&up, "lab");
    let (cli, target) = (up.cli(), Target::start());
    cli.ok(&words("monitor add disk --script say --regions lab"));
    cli.ok(&words(&format!(
        "monitor add site --every=1s --http {}",
        target.url()
    )));
    target.wait_for_hits(&["lab"], 2, WAIT_TIMEOUT);
    wait_for_output(&cli, "monitor show disk -o json", "agent_capability");
    wait_for_output(&cli, "monitor check disk", "--scripts");
    assert_eq!(cli.json(&words("monitor show disk"))["status"], "unknown");
}

#[test]
fn an_untrusted_project_runs_scripts_only_in_its_own_regions() {
    const OWN_ONLY: &str = "only in its own regions";
    let directory = scripts();
    let up = Up::start(&Options::coordinator());
    let acme = up
        .cli()
        .env("VIGILMON_TOKEN", &add_project(&up.cli(), "acme", ""));
    let environment = vec![("VIGILMON_SCRIPTS".to_owned(), directory.path().into())];
    let _shared = Agent::start_at(&[&up], "shared", environment.clone());
    let _own = Agent::enroll(&[&up], "acme", "own", environment);

    let add = |name, regions| format!("monitor add {name} --script say --regions {regions}");
    assert_rejected(&acme, &add("a", "own,shared"), OWN_ONLY);
    acme.ok(&words(&add("a", "own")));
    wait_for_output(&acme, "monitor check a -o json", "\"up\"");
    assert_rejected(&acme, "monitor edit a --regions shared", OWN_ONLY);
    assert_rejected(&acme, "region replace own shared", OWN_ONLY);
    assert_eq!(acme.ok(&words("region assign shared")), "no changes\n");
    let file = up.directory().join("acme.yaml");
    fs::write(
        &file,
        "monitors: [{name: b, script: {name: say}, regions: [shared]}]",
    )
    .unwrap();
    assert_rejected(&acme, &format!("apply -f {}", file.display()), OWN_ONLY);
    let inline = "monitor check --script say --regions shared -o json";
    wait_for_output(&acme, inline, "address_denied");

    up.cli().ok(&words("project set acme --trusted"));
    acme.ok(&words(&format!("{} --every 1s", add("b", "shared"))));
    wait_for_output(&acme, "monitor results b -o json", "\"up\"");
    up.cli().ok(&words("project set acme --untrusted"));
    wait_for_output(&acme, "monitor show b -o json", "address_denied");
}
