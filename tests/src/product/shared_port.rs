//! The manual's setup for the dashboard and agents on one port, for any reverse proxy. The caller
//! runs the proxy.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::command_line::words;
use crate::process::{Process, ProcessBuilder};
use crate::receiver::{self, Receiver};
use crate::target::{Behaviour, Target};
use crate::up::{Options, Up};
use crate::{docs, ports, wait};

const PAGE: &str = "operations/reverse-proxy-and-tls.md";
const TIMEOUT: Duration = Duration::from_secs(30);

/// A coordinator, and a loopback address for its proxy.
pub struct SharedPort {
    pub up: Up,
    /// `127.0.0.1:PORT`.
    pub address: String,
    /// The only CA that the systems of agents and clients trust.
    system_ca: PathBuf,
}

impl SharedPort {
    #[must_use]
    pub fn start(system_ca: &Path) -> Self {
        Self {
            up: Up::start(&Options::coordinator()),
            address: format!("127.0.0.1:{}", ports::free()),
            system_ca: system_ca.to_owned(),
        }
    }

    /// The manual's last configuration in this language, with the coordinator's actual ports.
    #[must_use]
    pub fn documented_config(&self, language: &str) -> String {
        let config = docs::blocks(PAGE, language).pop().unwrap_or_default();
        let http = self.up.url("");
        config
            .replace("127.0.0.1:8440", http.trim_start_matches("http://"))
            .replace("127.0.0.1:8441", &self.up.grpc())
    }

    /// Asserts that the proxy serves the dashboard and the CLI, that an agent joins with the token
    /// from the documented command, and that it reports an outage.
    pub fn assert_serves_everything(&self) {
        let url = format!("https://{}", self.address);
        let ca = self.system_ca.to_string_lossy();
        let curl = ProcessBuilder::new("curl").args(["-fsSL", "--cacert", &ca, &url]);
        wait::until_true_slow("the proxy serves the dashboard", TIMEOUT, || {
            let page = curl.command().output().expect("curl can be started").stdout;
            String::from_utf8_lossy(&page).contains("Vigilmon</title>")
        });

        let cli = self.up.cli();
        let command = docs::blocks(PAGE, "sh").concat();
        let command = command.replace("mon.example.org:443", &self.address);
        let added = cli.run(&words(&command)[1..]);
        assert!(
            added.code == 0 && !added.err.contains("loopback"),
            "{}",
            added.err
        );
        let _agent = self.start_agent(&added.out);
        wait::until_true_slow("the agent is connected", TIMEOUT, || {
            let agents = cli.rows(&["agent", "list", "--endpoint", &url, "--ca", &ca]);
            agents.iter().any(|agent| agent["state"] == "connected")
        });

        let (receiver, target) = (Receiver::start(), Target::start());
        let (hook, secret, site) = (receiver.url("hook"), receiver::SECRET, target.url());
        for line in [
            format!("channel add hook --webhook {hook} --secret {secret}"),
            format!("monitor add site --http {site} --every 1s --timeout 1s --regions eu"),
        ] {
            cli.ok(&words(&line));
        }
        target.wait_for_hits(&["eu"], 1, TIMEOUT);
        target.behave(Behaviour::status(503));
        receiver.wait_for("hook", "the alert", TIMEOUT, |it| {
            it.kind() == "incident.opened"
        });
    }

    /// Waits until an agent with an ordinary join token for the proxy logs `error`, and returns
    /// its log.
    #[must_use]
    pub fn ordinary_token_fails(&self, error: &str) -> String {
        let address = &self.address;
        let add = format!("agent token add --region us --join --address {address}");
        let token = self.up.cli().ok(&words(&add));
        let agent = self.start_agent(&token);
        wait::until(error, TIMEOUT, || {
            Some(agent.log()).filter(|log| log.contains(error))
        })
    }

    fn start_agent(&self, token: &str) -> Process {
        let log = tempfile::NamedTempFile::new_in(self.up.directory());
        let log = log.expect("the directory is writable").keep();
        ProcessBuilder::new(self.up.build().program("vigilmon-agent"))
            .args(["--allow-net", "127.0.0.0/8"])
            .env("VIGILMON_AGENT_TOKEN", token)
            .env("SSL_CERT_FILE", &self.system_ca)
            .start(&log.expect("the file can be kept").1)
    }
}
