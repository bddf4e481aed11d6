//! The servers as a container runs them: on all interfaces and without a terminal.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Output;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use vigilmon_common::shell::shell_word;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::namespaces::{self, with_var_lib};
use vigilmon_tests::network::Network;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, ports, programs, wait};

use crate::fixture::WAIT_TIMEOUT;

/// The variables that the image sets.
const IMAGE: [(&str, &str); 4] = [
    ("VIGILMON_DATA", "/var/lib/vigilmon"),
    ("VIGILMON_HTTP", "0.0.0.0:8440"),
    ("VIGILMON_GRPC", "0.0.0.0:8441"),
    ("VIGILMON_REGIONS", "local"),
];
/// The variables that no help shows as `[env: NAME=]`.
const UNLISTED: [&str; 9] = [
    "VIGILMON_AGENT_TOKEN",
    "VIGILMON_CA",
    "VIGILMON_CONTEXT",
    "VIGILMON_ENDPOINT",
    "VIGILMON_NO_COLOR",
    "VIGILMON_OUTPUT",
    "VIGILMON_OWNERS",
    "VIGILMON_PROJECT",
    "VIGILMON_TOKEN",
];
/// The options of `unshare` that run a program as PID 1.
const AS_PID_1: [&str; 4] = ["--pid", "--fork", "--kill-child", "--mount-proc"];

/// A machine at 10.77.0.1 with its own `/var/lib`, and a client at 10.77.0.2.
struct Container {
    network: Network,
    directory: TempDir,
}

impl Container {
    fn new() -> Self {
        let directory = TempDir::with_prefix("vigilmon-container-").unwrap();
        let network = Network::of(&["server", "client"], &directory.path().join("network.log"));
        Self { network, directory }
    }

    /// `vigilmon` with the variables of the image, and without those of this machine.
    fn plan(&self, before: &[OsString], line: &str) -> ProcessBuilder {
        let mut within = self.network.enter("server");
        within.extend(with_var_lib(self.directory.path()));
        within.extend_from_slice(before);
        let builder = ProcessBuilder::new(programs::vigilmon("vigilmon"))
            .args(line.split(' '))
            .directory(self.directory.path())
            .within(&within);
        let host = ["HOME", "KUBERNETES_SERVICE_HOST", "container"].map(|name| (name, ""));
        let variables = host.into_iter().chain(IMAGE);
        variables.fold(builder, |builder, (name, value)| builder.env(name, value))
    }

    fn start(&self, line: &str) -> Process {
        let log = self.directory.path().join("log");
        fs::write(&log, "").unwrap();
        ready(self.plan(&namespaces::unshare(&AS_PID_1), line).start(&log))
    }

    fn exec(&self, line: &str) -> Output {
        self.plan(&[], line).command().output().unwrap()
    }

    /// The response headers and body, as the client receives them.
    fn curl(&self, arguments: &[&str]) -> String {
        // Port 9000 is mapped to 8440, as with `docker run -p 9000:8440`.
        let builder = ProcessBuilder::system("curl")
            .args(["-sSi", "--connect-to", ":9000:10.77.0.1:8440"])
            .args(arguments)
            .directory(self.directory.path())
            .within(&self.network.enter("client"));
        stdout(&builder.command().output().unwrap())
    }
}

/// Waits for the end of the summary that `up` prints.
#[track_caller]
fn ready(mut process: Process) -> Process {
    wait::until_true("the summary is printed", WAIT_TIMEOUT, || {
        process.must_run();
        process.log().contains("vigilmon monitor list")
    });
    process
}

#[track_caller]
fn stdout(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[track_caller]
fn stderr(output: &Output) -> String {
    assert!(!output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing from:\n{text}");
    }
}

#[track_caller]
fn assert_no_secrets(log: &str) {
    for secret in ["/sign-in/", "/ping/", "vtk_", "vta_", "vtj_"] {
        assert!(!log.contains(secret), "`{secret}` is in:\n{log}");
    }
}

#[test]
fn a_container_links_to_localhost_and_serves_any_ip_address() {
    let container = Container::new();
    let server = container.start("up --metrics 0.0.0.0:9440");
    let log = server.log();
    assert_contains(
        &log,
        &[
            "http://localhost:8440/",
            "https://localhost:8441",
            "    docker exec NAME vigilmon sign-in\n",
            "local (on this machine)",
        ],
    );
    assert!(
        !log.contains("Ctrl-C") && !log.contains("//0.0.0.0"),
        "{log}"
    );

    let default = container.exec("sign-in");
    assert!(stdout(&default).starts_with("http://localhost:8440/sign-in/"));
    assert_contains(&String::from_utf8_lossy(&default.stderr), &["--url"]);
    let ping = stdout(&container.exec("heartbeat add job --every 1h"));
    assert!(ping.starts_with("http://localhost:8440/ping/"), "{ping}");

    for host in ["10.77.0.1:9000", "[fd00::1]:9000"] {
        let link = stdout(&container.exec(&format!("sign-in --url {host}")));
        let submit = |origin: &str| {
            let origin = format!("Origin: {origin}");
            container.curl(&["-c", "cookies", "-H", &origin, "-d", "to=/", link.trim()])
        };
        assert_contains(&submit("http://10.77.0.2:9000"), &["403 Forbidden"]);
        assert_contains(&submit(&format!("http://{host}")), &["303 See Other"]);
        let page = container.curl(&["-b", "cookies", &format!("http://{host}/heartbeats")]);
        assert_contains(&page, &["200 OK", "job"]);
    }
    let rebound = container.curl(&["http://rebound.test:9000/"]);
    assert_contains(&rebound, &["421 Misdirected", "VIGILMON_PUBLIC_URL"]);
    for path in ["8440/health/live", "8440/health/ready", "9440/metrics"] {
        let response = container.curl(&[&format!("http://10.77.0.1:{path}")]);
        assert_contains(&response, &["200 OK"]);
    }
    assert_no_secrets(&server.log());
}

#[test]
fn a_container_stops_on_sigterm_and_checks_private_targets_only_if_allowed() {
    let container = Container::new();
    let unhealthy = || assert_eq!(container.exec("up --health").status.code(), Some(1));
    unhealthy();
    assert!(!container.directory.path().join("vigilmon").exists());

    let mut server = container.start("up");
    assert_eq!(stdout(&container.exec("up --health")), "");
    // The running server skips invalid token files, so they must not fail its health check.
    fs::write(container.directory.path().join("eu.token"), "invalid").unwrap();
    stdout(&container.exec("up --health --provision /var/lib"));
    let add = |host: &str| container.exec(&format!("monitor add own --tcp {host}:8440"));
    assert_contains(
        &stderr(&add("10.77.0.1")),
        &["`private` to --allow-net (VIGILMON_ALLOW_NET"],
    );

    let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", server.id()));
    let pid_1 = Pid::from_raw(children.unwrap().trim().parse().unwrap());
    kill_process(pid_1.unwrap(), Signal::TERM).unwrap();
    assert!(server.wait(WAIT_TIMEOUT).success());
    unhealthy();

    let _server = container.start("up --allow-net 192.0.2.0/24,Private");
    assert_contains(&stderr(&add("127.0.0.1")), &["a loopback address"]);
    stdout(&add("10.77.0.1"));
    let checked = stdout(&container.exec("monitor check own -o json"));
    let checked: serde_json::Value = serde_json::from_str(&checked).unwrap();
    assert_eq!(checked[0]["outcome"], "up", "{checked}");
}

/// Runs `up` in a pseudo-terminal, with the command prefix `before`.
fn in_terminal(directory: &TempDir, before: &[OsString]) -> Process {
    let program = programs::vigilmon("vigilmon").into_os_string();
    let words = before.iter().chain([&program]);
    let words: Vec<String> = words
        .map(|word| shell_word(&word.to_string_lossy()))
        .collect();
    let arguments = "up --regions local --http 127.0.0.1:0 --grpc 127.0.0.1:0";
    // The server survives the end of its terminal, so it must be killed together with `script`.
    let line = format!(
        "exec setpriv --pdeathsig KILL -- {} {arguments}",
        words.join(" ")
    );
    let builder = ProcessBuilder::system("script")
        .args(["--quiet", "--flush", "--command", &line, "/dev/null"])
        .env("SHELL", "/bin/sh")
        .directory(directory.path());
    ready(builder.start(&directory.path().join("log")))
}

#[test]
fn a_terminal_gets_a_sign_in_link() {
    let directory = TempDir::new().unwrap();
    let server = in_terminal(&directory, &[]);
    let log = server.log();
    let link = log.split_whitespace().find(|it| it.contains("/sign-in/"));
    let page = background::get(link.expect("a link is printed")).unwrap();
    assert_eq!(page.status, 200);
}

#[test]
fn the_terminal_of_a_container_gets_no_sign_in_link() {
    // The shell stays PID 1, like the init process of `docker run --init`.
    let init = ["sh", "-c", "\"$@\"; exit", "sh"].map(OsString::from);
    for below in [&[][..], &init] {
        let directory = TempDir::new().unwrap();
        let before = [&namespaces::unshare(&AS_PID_1), below].concat();
        let log = in_terminal(&directory, &before).log();
        assert_contains(&log, &["vigilmon sign-in --context "]);
        assert_no_secrets(&log);
    }
}

#[test]
fn the_demo_logs_no_secrets() {
    let mut up = Up::start(&Options::new().args(&["--demo", "--log-filter", "debug"]));
    wait::until_true_slow("the demo job has pinged", WAIT_TIMEOUT, || {
        up.cli().json(&["heartbeat", "show", "demo-job"])["status"] == "up"
    });
    up.stop();
    let log = up.process().log();
    assert_contains(&log, &["vigilmon sign-in"]);
    assert_no_secrets(&log);
}

#[test]
fn a_region_that_joined_later_survives_a_restart() {
    let options = Options::new().env("VIGILMON_REGIONS", "local");
    let mut up = Up::start(&options);
    let address = format!("https://{}", up.grpc());
    let add = ["agent", "token", "add", "--region", "eu", "--join"];
    let token = up.cli().ok(&[&add[..], &["--address", &address]].concat());
    let _agent = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .args(["--name", "eu-1"])
        .env("VIGILMON_AGENT_TOKEN", token.trim())
        .start(&up.directory().join("agent.log"));
    let wait_for_agents = |cli: Cli| {
        wait::until_true_slow("both agents are connected", WAIT_TIMEOUT, || {
            let agents = cli.rows(&["agent", "list"]);
            agents
                .iter()
                .filter(|it| it["state"] == "connected")
                .count()
                == 2
        });
    };
    wait_for_agents(up.cli());
    up.stop();
    up.start_again(&options);
    wait_for_agents(up.cli());
}

#[test]
fn every_empty_variable_counts_as_unset() {
    let directory = TempDir::new().unwrap();
    // Each command ends before it connects or listens, after it has checked all its settings.
    for (program, command, arguments) in [
        ("vigilmon", "up", "--references host:port"),
        ("vigilmon", "monitor", "list"),
        ("vigilmon-coordinator", "", "--check-config"),
        ("vigilmon-coordinator", "copy", "--from a --to b"),
        ("vigilmon-coordinator", "restore", "--data data missing"),
        ("vigilmon-agent", "", "--check-config"),
    ] {
        let run = |arguments: &str, names: &BTreeSet<&str>, value: &str| {
            let builder = ProcessBuilder::new(programs::vigilmon(program))
                .args(command.split_whitespace().chain(arguments.split(' ')))
                .env("HOME", directory.path())
                .directory(directory.path())
                .within(&namespaces::without_installation(directory.path()));
            let builder = names
                .iter()
                .fold(builder, |builder, name| builder.env(name, value));
            builder.command().output().unwrap()
        };
        let help = stdout(&run("--help", &BTreeSet::new(), ""));
        let words = help.split(|c: char| !c.is_ascii_uppercase() && c != '_');
        let listed: BTreeSet<&str> = words.filter(|it| it.starts_with("VIGILMON_")).collect();
        let names = listed.iter().copied().chain(UNLISTED).collect();
        let unset = run(arguments, &BTreeSet::new(), "");
        for empty in ["", " \t"] {
            assert_eq!(run(arguments, &names, empty), unset, "{program} {command}");
        }
        let listed: Vec<&str> = listed.into_iter().collect();
        assert_contains(&stdout(&run("--help", &names, "")), &listed);
    }
}

#[test]
fn of_the_empty_variables_only_the_references_override_the_config_file() {
    let directory = TempDir::new().unwrap();
    let settings = "[references]\ntargets = [\"old:port\"]\n[proxy]\nurl = \"ftp://proxy\"\n";
    fs::write(directory.path().join("agent.toml"), settings).unwrap();
    let check = |empty: &str| {
        let builder = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
            .args(["--check-config", "--config", "agent.toml"])
            .env(empty, "")
            .directory(directory.path());
        stderr(&builder.command().output().unwrap())
    };
    assert_contains(
        &check("VIGILMON_PROXY"),
        &["proxy.url", "references.targets"],
    );
    let errors = check("VIGILMON_REFERENCES");
    assert!(!errors.contains("references.targets"), "{errors}");
}

#[test]
fn an_unreadable_system_context_suggests_sudo() {
    let directory = TempDir::new().unwrap();
    let path = |name: &str| directory.path().join(name);
    // The layout of a systemd service with DynamicUser=.
    fs::create_dir_all(path("private/vigilmon")).unwrap();
    fs::write(path("private/vigilmon/context.toml"), "").unwrap();
    symlink("private/vigilmon", path("vigilmon")).unwrap();
    let mut within = with_var_lib(directory.path());
    // Without capabilities, file permissions also apply to root.
    within.extend(["setpriv", "--bounding-set=-all", "--inh-caps=-all"].map(OsString::from));
    let list = |arguments: &[&str]| {
        let builder = ProcessBuilder::new(programs::vigilmon("vigilmon"))
            .args(["monitor", "list"])
            .args(arguments)
            .env("HOME", directory.path())
            .directory(directory.path())
            .within(&within);
        stderr(&builder.command().output().unwrap())
    };
    assert_contains(&list(&[]), &["no endpoint specified"]);

    for locked in [
        "private/vigilmon/context.toml",
        "private/vigilmon",
        "private",
    ] {
        let set_mode = |mode| fs::set_permissions(path(locked), Permissions::from_mode(mode));
        set_mode(0o000).unwrap();
        let errors = [
            list(&[]),
            list(&["--context", "/var/lib/vigilmon/context.toml"]),
        ];
        let complete = list(&["--endpoint", "x", "--token", "x"]);
        set_mode(0o700).unwrap();
        for error in errors {
            assert_contains(&error, &["/var/lib/vigilmon/context.toml", "sudo"]);
        }
        assert_contains(&complete, &["endpoint `x`"]);
    }

    fs::create_dir(path("vigilmon-data")).unwrap();
    fs::write(path("vigilmon-data/context.toml"), "endpoint = \"own\"").unwrap();
    assert_contains(&list(&[]), &["no token specified"]);
}

#[test]
fn only_sign_in_waits_for_a_server_that_is_starting() {
    let container = Container::new();
    fs::create_dir(container.directory.path().join("vigilmon")).unwrap();
    let context = "--context /var/lib/vigilmon/context.toml";
    // The context file is missing before the first start, and the port is closed before the second.
    for cause in ["does not exist", "cannot reach"] {
        let error = stderr(&container.exec(&format!("{context} monitor list")));
        assert_contains(&error, &[cause, "systemctl start"]);
        assert!(!error.contains("waiting"), "{error}");
        let log = container.directory.path().join(cause);
        let mut sign_in = container
            .plan(&[], &format!("{context} sign-in"))
            .start(&log);
        wait::until_true("sign-in waits for the coordinator", WAIT_TIMEOUT, || {
            sign_in.log().contains("waiting")
        });
        // While it is suspended, a slow start cannot use up its attempts.
        sign_in.signal(Signal::STOP);
        let mut server = ready(container.plan(&[], "up").start(&log.with_extension("up")));
        sign_in.signal(Signal::CONT);
        assert!(sign_in.wait(WAIT_TIMEOUT).success(), "{}", sign_in.log());
        assert_contains(&sign_in.log(), &["/sign-in/"]);
        assert_eq!(sign_in.log().matches("waiting").count(), 1);
        server.kill();
    }
}

#[test]
fn a_coordinator_that_cannot_write_its_log_keeps_running_and_stops_on_sigterm() {
    let directory = TempDir::with_prefix("vigilmon-full-log-").unwrap();
    let [http, grpc] = [ports::free(), ports::free()].map(|port| format!("127.0.0.1:{port}"));
    let full_log = ["sh", "-c", r#"exec "$@" 2>/dev/full"#, "sh"].map(OsString::from);
    let mut server = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
        .args(["--data", "data", "--http", &http, "--grpc", &grpc])
        .directory(directory.path())
        .within(&full_log)
        .start(&directory.path().join("log"));
    wait::until_true("the coordinator is ready", WAIT_TIMEOUT, || {
        server.must_run();
        background::get(&format!("http://{http}/health/ready")).is_some_and(|it| it.status == 200)
    });
    server.signal(Signal::TERM);
    assert!(server.wait(WAIT_TIMEOUT).success());
}
