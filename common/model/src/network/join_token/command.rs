//! The commands that start an agent with a join token. The CLI and the dashboard both show them.

use url::Url;

use crate::shell::shell_word;

/// How to start an agent.
#[derive(Clone, Copy)]
pub struct StartCommand<'a> {
    /// The join token, or a placeholder for it.
    pub token: &'a str,
    /// The token's region, which the container and its volume are named after.
    pub region: &'a str,
    /// Whether the token contains the agent's name.
    pub has_name: bool,
    /// The coordinator addresses in the token, as URLs.
    pub addresses: &'a [String],
    /// Whether the agent may check targets in private networks.
    pub allow_private: bool,
}

impl StartCommand<'_> {
    /// The command that runs the agent's binary in the foreground.
    #[must_use]
    pub fn shell(&self) -> String {
        let flags = match self.allow_private {
            true => " --allow-net private",
            false => "",
        };
        let token = shell_word(self.token);
        format!("VIGILMON_AGENT_TOKEN={token} vigilmon-agent{flags}")
    }

    /// The command that runs the agent's image, in several lines.
    #[must_use]
    pub fn docker(&self) -> String {
        let name = match self.region {
            // `vigilmon-data` is the coordinator's volume.
            "data" => "vigilmon-agent-data".to_owned(),
            region => shell_word(&format!("vigilmon-{region}")),
        };
        let mut lines = vec![
            format!("docker run -d --name {name}"),
            "--restart unless-stopped --read-only --cap-drop ALL".to_owned(),
            format!("-v {name}:/var/lib/vigilmon-agent"),
        ];
        if self.needs_host_network() {
            lines.push("--network host".to_owned());
        }
        if !self.has_name {
            // A container's own hostname changes whenever it is recreated.
            lines.push("-e VIGILMON_NAME=\"$(uname -n)\"".to_owned());
        }
        if self.allow_private {
            lines.push("-e VIGILMON_ALLOW_NET=private".to_owned());
        }
        let token = shell_word(self.token);
        lines.push(format!("-e VIGILMON_AGENT_TOKEN={token}"));
        lines.push("vigilmon-agent".to_owned());
        lines.join(" \\\n  ")
    }

    /// Whether the preferred address is one that a container reaches only in the host's network.
    #[must_use]
    pub fn needs_host_network(&self) -> bool {
        let preferred = self.addresses.first().and_then(|url| Url::parse(url).ok());
        preferred.is_some_and(|url| super::is_local_only(&url))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_appear_only_where_they_are_needed() {
        let remote = StartCommand {
            token: "vtj_abc",
            region: "eu",
            has_name: true,
            addresses: &["https://example.org:8441".to_owned()],
            allow_private: false,
        };
        assert_eq!(
            remote.shell(),
            "VIGILMON_AGENT_TOKEN=vtj_abc vigilmon-agent"
        );
        assert_eq!(
            remote.docker().replace("\\\n  ", ""),
            "docker run -d --name vigilmon-eu --restart unless-stopped --read-only --cap-drop ALL \
             -v vigilmon-eu:/var/lib/vigilmon-agent -e VIGILMON_AGENT_TOKEN=vtj_abc vigilmon-agent"
        );

        let local = StartCommand {
            region: "data",
            has_name: false,
            addresses: &["https://[::1]:8441".to_owned()],
            allow_private: true,
            ..remote
        };
        assert!(local.shell().ends_with(" --allow-net private"));
        for option in [
            "--network host",
            "-e VIGILMON_NAME=",
            "-e VIGILMON_ALLOW_NET=private",
            "-v vigilmon-agent-data:",
        ] {
            assert!(local.docker().contains(option), "{option}");
        }
    }
}
