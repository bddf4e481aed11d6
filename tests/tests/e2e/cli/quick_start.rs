//! Runs the commands of the README and the CLI tutorial as written, except for ports and paths.

use serde_json::Value;
use vigilmon_tests::docs::{Reader, blocks, page};
use vigilmon_tests::process::Process;
use vigilmon_tests::{background, ports, wait};

use crate::fixture::WAIT_TIMEOUT;

const PAGE: &str = "getting-started/cli-tutorial.md";
/// The address and data directory of the separate coordinator on that page.
const DOCUMENTED_ADDRESS: &str = "192.0.2.10";
const DOCUMENTED_DATA_DIR: &str = "./vigilmon-data";

/// A user who follows the tutorial, with free ports instead of the defaults.
struct Newcomer {
    reader: Reader,
    http: u16,
    grpc: u16,
    started: Vec<Process>,
}

impl Newcomer {
    fn new() -> Self {
        Self {
            reader: Reader::new(),
            http: ports::free(),
            grpc: ports::free(),
            started: Vec::new(),
        }
    }

    /// Starts a long-running command in the background.
    fn start(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().filter(|w| *w != "\\").collect();
        let (program, arguments) = words.split_first().expect("there is a command");
        let log = self
            .reader
            .directory()
            .join(format!("log-{}", self.started.len()));
        let plan = self.reader.plan(program).args(arguments);
        let plan = plan.env("VIGILMON_HTTP", format!("127.0.0.1:{}", self.http));
        let plan = plan.env("VIGILMON_GRPC", format!("127.0.0.1:{}", self.grpc));
        self.started.push(plan.start(&log));
    }

    #[track_caller]
    fn wait_until_ready(&mut self) {
        let url = format!("http://127.0.0.1:{}/health/ready", self.http);
        let processes = &mut self.started;
        wait::until_true("the coordinator is ready", WAIT_TIMEOUT, || {
            processes.iter_mut().for_each(Process::must_run);
            background::get(&url).is_some_and(|response| response.status == 200)
        });
    }

    fn json(&self, arguments: &[&str]) -> Value {
        let printed = self
            .reader
            .must("vigilmon", &[arguments, &["-o", "json"]].concat());
        serde_json::from_str(&printed).expect("the output is JSON")
    }

    #[track_caller]
    fn wait_for_status(&self, monitor: &str, status: &str) {
        wait::until_true_slow(&format!("{monitor} is {status}"), WAIT_TIMEOUT, || {
            self.json(&["monitor", "show", monitor])["status"] == status
        });
    }
}

/// The code blocks of a section, in order.
#[track_caller]
fn section(title: &str, language: &str) -> Vec<String> {
    let page = page(PAGE);
    let (_, from) = page.split_once(&format!("\n## {title}\n")).expect(title);
    let section = from.split("\n## ").next().unwrap_or(from);
    let all = blocks(PAGE, language).into_iter();
    let matching: Vec<String> = all.filter(|block| section.contains(block)).collect();
    assert!(!matching.is_empty(), "{title} has no block of {language}");
    matching
}

/// The README's first command, without the build.
fn first_command() -> String {
    let first = blocks("../README.md", "sh").remove(0);
    let arguments = first.strip_prefix("cargo run -- ");
    format!(
        "vigilmon {}",
        arguments.expect("the first command builds and runs vigilmon")
    )
}

#[test]
fn the_demo_is_broken_and_fixed_from_a_second_terminal() {
    let mut newcomer = Newcomer::new();
    let [up, commands] = section("Try the demo", "sh").try_into().unwrap();
    assert_eq!(up, first_command());
    newcomer.start(&up);
    newcomer.wait_until_ready();
    let page = format!("http://127.0.0.1:{}/demo", newcomer.http);
    assert_eq!(background::get(&page).unwrap().status, 200);
    let monitors = newcomer.json(&["monitor", "list"]);
    let shop = monitors[0]["name"].as_str().unwrap();
    newcomer.wait_for_status(shop, "up");

    let mut lines = commands.lines();
    newcomer.reader.types(lines.next().unwrap());
    newcomer.wait_for_status(shop, "down");
    let open = newcomer.reader.types(lines.next().unwrap());
    assert!(open.contains(shop), "{open}");
    // The demo's heartbeat also opens an incident, a few seconds after its site.
    let open = newcomer.json(&["incident", "list", "--open"]);
    let mut open = open.as_array().unwrap().iter();
    let id = open.find(|incident| incident["monitor"]["name"] == shop);
    let id = id.unwrap()["id"].clone();
    let why = newcomer
        .reader
        .must("vigilmon", &["incident", "why", id.as_str().unwrap()]);
    for region in ["us-east", "eu-west", "ap-southeast"] {
        assert!(why.contains(region), "{why}");
    }
    newcomer.reader.types(lines.next().unwrap());
    newcomer.wait_for_status(shop, "up");
    let doctor = newcomer.reader.types(lines.next().unwrap());
    assert!(doctor.contains("ok"), "{doctor}");
    assert_eq!(lines.next(), None, "every command was run");
}

#[test]
fn an_unoptimized_build_recommends_the_readmes_installation_command_except_in_the_demo() {
    let install = blocks("../README.md", "sh").into_iter();
    let install = install.map(|block| block.trim().to_owned());
    let install = Vec::from_iter(install.filter(|block| block.starts_with("cargo install")));
    for (command, expected) in [("vigilmon up", 1), ("vigilmon up --demo", 0)] {
        let mut newcomer = Newcomer::new();
        newcomer.start(command);
        let up = &newcomer.started[0];
        wait::until_true("the summary is printed", WAIT_TIMEOUT, || {
            up.log().contains("Your data is kept")
        });
        assert_eq!(up.log().matches(&install[0]).count(), expected, "{command}");
    }
}

#[test]
fn one_command_prints_a_working_ping_url() {
    let mut newcomer = Newcomer::new();
    newcomer.start("vigilmon up");
    newcomer.wait_until_ready();
    let [add, ping] = section("Monitor a cron job", "sh").try_into().unwrap();
    let url = newcomer.reader.types(&add);
    let token = url.trim().rsplit('/').next().unwrap();
    let ping = ping
        .replace("/usr/local/bin/cleanup", "true")
        .replace("127.0.0.1:8440", &format!("127.0.0.1:{}", newcomer.http))
        .replace("TOKEN", token);
    newcomer.reader.types(&ping);
    let shown = newcomer.json(&["heartbeat", "show", "nightly_cleanup"]);
    assert_eq!(shown["status"], "up");
}

#[test]
fn monitoring_a_site_takes_three_commands() {
    let mut newcomer = Newcomer::new();
    let [up, add, more] = section("Monitor a website", "sh").try_into().unwrap();
    newcomer.start(&up);
    newcomer.wait_until_ready();
    newcomer.reader.types(&add);
    newcomer.reader.types(&more);
    let api = newcomer.json(&["monitor", "show", "api"]);
    assert_eq!(api["quorum"]["required"], 1);
    assert_eq!(api["interval_seconds"], 30);
    let channels = newcomer.json(&["channel", "list"]);
    assert_eq!(channels[0]["kind"], "slack");

    newcomer
        .reader
        .types(&section("Monitor a cron job", "sh")[0]);
    let url = newcomer
        .reader
        .types(&section("Publish a status page", "sh").concat());
    let page = background::get(url.trim()).unwrap().body;
    for shown in ["Acme Cloud", "Public API", "Nightly import"] {
        assert!(page.contains(shown), "{shown} is not in {page}");
    }
}

#[test]
fn the_example_file_applies_idempotently() {
    let mut newcomer = Newcomer::new();
    newcomer.start("vigilmon up");
    newcomer.wait_until_ready();
    let file = section("Keep the configuration in a file", "yaml").concat();
    newcomer.reader.write("vigilmon.yaml", &file);
    let lines = section("Keep the configuration in a file", "sh").concat();
    let first = newcomer.reader.types(&lines);
    assert!(first.contains("+ monitor api"), "{first}");
    let second = newcomer.reader.types(&lines);
    assert!(second.contains("no changes"), "{second}");
}

#[test]
fn the_documented_commands_connect_agents_in_three_regions() {
    let mut newcomer = Newcomer::new();
    let [coordinator, tokens, agent] = section("Run agents in several regions", "sh")
        .try_into()
        .unwrap();
    let data = newcomer.reader.directory().join("coordinator");
    let (http, grpc) = (newcomer.http, newcomer.grpc);
    let here = |text: &str| {
        text.replace(
            &format!("{DOCUMENTED_ADDRESS}:8441"),
            &format!("127.0.0.1:{grpc}"),
        )
        .replace(
            &format!("{DOCUMENTED_ADDRESS}:8440"),
            &format!("127.0.0.1:{http}"),
        )
        .replace(DOCUMENTED_DATA_DIR, data.to_str().unwrap())
    };
    newcomer.start(&here(&coordinator));
    newcomer.wait_until_ready();
    let printed = newcomer.reader.types(&here(&tokens));
    let context = here("export VIGILMON_CONTEXT=./vigilmon-data/context.toml\n");
    let regions = ["local", "frankfurt", "tokyo"];
    let created_tokens: Vec<&str> = printed.lines().collect();
    assert_eq!(created_tokens.len(), regions.len(), "{printed}");
    for (region, token) in regions.iter().zip(created_tokens) {
        newcomer.reader.write(&format!("{region}.token"), token);
        newcomer.start(&here(&agent).replace("frankfurt", region));
    }
    let list = format!("{context}vigilmon agent list -o json");
    wait::until_true_slow("three agents are connected", WAIT_TIMEOUT, || {
        let agents: Value = serde_json::from_str(&newcomer.reader.types(&list)).unwrap();
        let states = agents.as_array().unwrap().iter();
        states.filter(|agent| agent["state"] == "connected").count() == regions.len()
    });
}
