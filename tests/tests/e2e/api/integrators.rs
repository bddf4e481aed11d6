//! The documented gRPC clients: generated code and reflection.

use std::fs;
use std::path::Path;

use rcgen::DnType;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::docs::{Reader, blocks};
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::process::Process;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::{ports, programs, wait};

use crate::fixture::{Fixture, WAIT_TIMEOUT};

const PAGE: &str = "reference/grpc.md";
/// Identifies the `sh` block that generates the Python modules. The others use grpcurl.
const PROTOC: &str = "grpc_tools.protoc";
const HEALTHY_BODY: &str = r#"{"status": "ok"}"#;

/// Returns a `Reader` in whose directory the documented client is built.
fn reader_with_client() -> Reader {
    let reader = Reader::new();
    let commands = blocks(PAGE, "sh");
    reader.types(commands.iter().find(|it| it.contains(PROTOC)).unwrap());
    let client = blocks(PAGE, "python").join("\n\n");
    reader.write("client/vigilmon_client.py", &client);
    reader
}

#[test]
fn the_generated_python_client_works_as_documented() {
    let up = Up::start(&Options::new());
    let target = Target::start();
    target.behave(Behaviour::body(HEALTHY_BODY));
    let reader = reader_with_client();
    let context = up.data().join("context.toml");
    let context = context.to_str().unwrap();

    let program = "client/vigilmon_client.py";
    let printed = reader.must("python", &[program, context, &target.url()]);
    for region in REGIONS {
        assert!(
            printed.contains(&format!("{region} OUTCOME_UP")),
            "{printed}"
        );
    }
    assert!(printed.contains("0 open incidents"), "{printed}");
    let again = reader.run("python", &[program, context, "ftp://x"]);
    assert_eq!(again.code, 1, "{again:#?}");
    assert!(
        again.err.contains("INVALID_ARGUMENT") && again.err.contains("http.url"),
        "{again:#?}"
    );

    let driver = driver();
    let step = |name: &str| reader.must("python", &[&driver, name, context, &target.url()]);
    step("monitors");
    target.behave(Behaviour::status(503));
    step("incident");
    target.behave(Behaviour::body(HEALTHY_BODY));
    step("recovered");
}

/// The path of the script that drives the client.
fn driver() -> String {
    let driver = programs::tests().join("apps/integrators/grpc_client.py");
    driver.to_str().unwrap().to_owned()
}

/// Starts nginx in front of the gRPC port, and writes a `context.toml` for it to `directory`.
fn grpc_proxy(up: &Up, directory: &Path) -> Nginx {
    let (authority, ca_file) = (Authority::new(), directory.join("ca.pem"));
    fs::write(&ca_file, authority.pem()).unwrap();
    let [certificate, key] = authority.issue(directory, |it| {
        it.distinguished_name.push(DnType::CommonName, "proxy");
    });
    let port = ports::free();
    let mut context = up.context();
    context["endpoint"] = format!("https://127.0.0.1:{port}").into();
    context["ca_file"] = ca_file.to_str().unwrap().into();
    fs::write(directory.join("context.toml"), context.to_string()).unwrap();
    let server = format!(
        "listen 127.0.0.1:{port} ssl http2; ssl_certificate {}; ssl_certificate_key {}; \
         location / {{ grpc_pass grpcs://{}; grpc_ssl_protocols TLSv1.3; }}",
        certificate.display(),
        key.display(),
        up.grpc()
    );
    Nginx::start(ports::free(), &server)
}

#[test]
fn a_python_client_receives_events_once_and_in_order_across_a_crash() {
    let mut fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    let reader = reader_with_client();
    let (data, proxy) = (fixture.up.data(), tempfile::tempdir().unwrap());
    let _nginx = grpc_proxy(&fixture.up, proxy.path());
    let watch = |directory: &Path, cursor: &str, log: &str| {
        let plan = reader.plan("python").args([&driver(), "events"]);
        let plan = plan.args([directory.join("context.toml")]).args([cursor]);
        plan.start(&reader.directory().join(log))
    };
    // The type and cursor of each printed event of `site`.
    let printed = |process: &Process| -> Vec<(String, String)> {
        let log = process.log();
        let words = log.lines().map(|line| line.split(' ').collect::<Vec<_>>());
        words
            .filter(|words| words.len() == 3 && words[1] == "site")
            .map(|words| (words[0].to_owned(), words[2].to_owned()))
            .collect()
    };
    let mut first = watch(&data, "oldest", "first");
    let mut proxied = watch(proxy.path(), "oldest", "proxied");

    target.behave(Behaviour::status(503));
    wait::until_true("the clients print the opened event", WAIT_TIMEOUT, || {
        printed(&first).len() == 1 && printed(&proxied).len() == 1
    });
    fixture.restart();
    target.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");
    wait::until_true("the client prints the resolved event", WAIT_TIMEOUT, || {
        printed(&first).len() == 2
    });
    first.must_run();
    let events = printed(&first);
    let kinds = [&events[0].0, &events[1].0];
    assert_eq!(kinds, ["incident.opened", "incident.resolved"]);
    wait::until_true("the client behind nginx resumes", WAIT_TIMEOUT, || {
        proxied.must_run();
        printed(&proxied) == events
    });

    let context = proxy.path().join("context.toml");
    let arguments = [&driver(), "events", context.to_str().unwrap(), "no-cursor"];
    let rejected = reader.run("python", &arguments);
    assert!(rejected.err.contains("OUT_OF_RANGE"), "{rejected:#?}");

    let second = watch(&data, &events[0].1, "second");
    wait::until_true(
        "a second client resumes from the cursor",
        WAIT_TIMEOUT,
        || printed(&second) == events[1..],
    );
}

#[test]
fn the_documented_client_packages_match_the_tested_ones() {
    let installed = fs::read_to_string(programs::tests().join("requirements.txt")).unwrap();
    let line = blocks(PAGE, "console").concat();
    let line = line
        .lines()
        .next()
        .unwrap()
        .strip_prefix("$ pip install ")
        .unwrap()
        .to_owned();
    for package in line.split(' ') {
        assert!(installed.contains(&format!("\n{package}==")), "{package}");
    }
}

/// `protoc-gen-go` rejects a file without this option.
#[test]
fn every_api_file_specifies_the_same_go_package() {
    const OPTION: &str = "\noption go_package = \"vigilmon/v1;vigilmonv1\";\n";
    for file in fs::read_dir(programs::tests().join("../proto/vigilmon/v1")).unwrap() {
        let path = file.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains(OPTION), "{}", path.display());
    }
}

#[test]
fn a_client_discovers_the_api_by_reflection() {
    let up = Up::start(&Options::new());
    let target = Target::start();
    let reader = Reader::new();
    reader.link(&up.data(), "vigilmon-data");
    // Replaces only the addresses of the coordinator and the target.
    let here = |lines: &str| {
        let lines = lines.replace("127.0.0.1:8441", &up.grpc());
        lines.replace("https://shop.example.com/health", &target.url())
    };
    let page: Vec<String> = blocks(PAGE, "sh")
        .iter()
        .filter(|lines| !lines.contains(PROTOC))
        .map(|lines| here(lines))
        .collect();
    let printed = reader.types(&page.concat());

    for name in [
        "vigilmon.v1.MonitorService",
        "grpc.health.v1.Health",
        "vigilmon.v1.MonitorService.GetState",
        r#""target": "http://127.0.0.1"#,
        "OUTCOME_UP",
        "SERVING",
    ] {
        assert!(printed.contains(name), "{name}: {printed}");
    }
    let prepared = &page[0];
    let invalid_call = r#"call -d '{"monitor": {"name": "-"}}' $coordinator vigilmon.v1.MonitorService/CreateMonitor"#;
    let rejected = reader.run("sh", &["-euc", &format!("{prepared}{invalid_call}")]);
    assert_eq!(rejected.code, 64 + 3, "{rejected:#?}");
    assert!(rejected.err.contains("fieldViolations"), "{rejected:#?}");
    let unauthenticated = format!("{prepared}token=vtk_nobody\ncall $coordinator list");
    let rejected = reader.run("sh", &["-euc", &unauthenticated]);
    assert_eq!(rejected.code, 64 + 16, "UNAUTHENTICATED: {rejected:#?}");
}
