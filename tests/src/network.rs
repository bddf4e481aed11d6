//! Simulates several machines with network namespaces that are joined by a bridge.
//!
//! They are invisible from outside, and disappear with the process that holds them.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rustix::process::getuid;

use crate::process::{Process, ProcessBuilder};
use crate::wait;

const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Creates one namespace per argument. `ip netns` registers them in `/run`, which is private here.
const SCRIPT: &str = "
    mount -t tmpfs tmpfs /run
    ip link add bridge type bridge
    ip link set bridge up
    n=0
    for machine in \"$@\"; do
        n=$((n + 1))
        ip netns add $machine
        ip link add port$n type veth peer name eth0 netns $machine
        ip link set port$n master bridge up
        ip -n $machine link set lo up
        ip -n $machine address add 10.77.0.$n/24 dev eth0
        ip -n $machine link set eth0 up
    done
    echo joined
    exec sleep infinity";

/// The network, which is removed when it is dropped.
pub struct Network {
    keeper: Process,
}

impl Network {
    /// Creates machines with these names and the addresses `10.77.0.1`, `10.77.0.2`, and so on.
    ///
    /// # Panics
    /// The system does not allow network namespaces. The message includes its error.
    #[must_use]
    pub fn of(machines: &[&str], log: &Path) -> Self {
        let namespaces: &[&str] = match getuid().is_root() {
            true => &["--mount", "--net"],
            false => &["--user", "--map-root-user", "--mount", "--net"],
        };
        let keeper = ProcessBuilder::system("unshare")
            .args(namespaces)
            .args(["--", "sh", "-ec", SCRIPT, "sh"])
            .args(machines)
            .start(log);
        let mut network = Self { keeper };
        wait::until_true("the network namespaces are ready", START_TIMEOUT, || {
            network.keeper.must_run();
            network.keeper.log().contains("joined")
        });
        network
    }

    /// The command prefix that runs a program on a machine.
    #[must_use]
    pub fn enter(&self, machine: &str) -> Vec<OsString> {
        let keeper = self.keeper.id();
        let mut prefix = vec![
            "nsenter".to_owned(),
            format!("--net=/proc/{keeper}/root/run/netns/{machine}"),
        ];
        if !getuid().is_root() {
            prefix.push(format!("--user=/proc/{keeper}/ns/user"));
            prefix.push("--preserve-credentials".to_owned());
        }
        prefix.push("--".to_owned());
        prefix.into_iter().map(OsString::from).collect()
    }

    /// Gives a machine another address.
    pub fn add_address(&self, machine: &str, address: &str) {
        let prefix = self.enter(machine);
        let done = Command::new(&prefix[0])
            .args(&prefix[1..])
            .args(["ip", "address", "add", address, "dev", "eth0"])
            .status();
        assert!(done.is_ok_and(|status| status.success()), "{address}");
    }
}
