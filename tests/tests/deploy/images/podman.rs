//! A container host for one test: Podman with its own storage, configuration and network namespace.
//!
//! Several hosts can run concurrently, and each has all ports to itself. A virtual Ethernet link
//! connects a host to the test's namespace:
//!
//! | Address | Owner |
//! |---|---|
//! | `10.200.N.1` | The test ([`Podman::test_address`]) |
//! | `10.200.N.2` | The host, with its published ports ([`Podman::host_address`]) |
//! | `10.201.N.0/24` | Containers on [`NETWORK`], which the test can reach directly |

use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Once;
use std::sync::atomic::{AtomicU8, Ordering};
use std::{fs, io, thread};

use reqwest::Url;
use tempfile::TempDir;
use vigilmon_tests::cli::Done;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs;

use crate::scripts::write_script;

/// The all-in-one image.
pub(crate) const IMAGE: &str = "vigilmon";
/// The agent image.
pub(crate) const AGENT_IMAGE: &str = "vigilmon-agent";
/// The network of [`Podman::start_container`], on which container names and aliases resolve.
pub(crate) const NETWORK: &str = "test";
/// Read-only image storage that all hosts share. It disappears with the tests' private `/run`.
const IMAGE_STORE: &str = "/run/podman-images";
/// Where Debian installs Netavark and its DNS server.
const HELPERS: &str = "/usr/lib/podman";

/// Removes its containers and files when dropped, and prints their logs if the test failed.
pub(crate) struct Podman {
    directory: TempDir,
    number: u8,
}

impl Podman {
    /// Creates a host that has both images, tagged with the version and with `latest`.
    pub(crate) fn start() -> Self {
        static LOADED: Once = Once::new();
        static NEXT: AtomicU8 = AtomicU8::new(1);
        let podman = Self {
            // Podman limits the length of its run directory's path.
            directory: TempDir::with_prefix_in("podman-", "/tmp").unwrap(),
            number: NEXT.fetch_add(1, Ordering::Relaxed),
        };
        podman.create_namespace();
        podman.write_configuration();
        podman.wrap_netavark();
        LOADED.call_once(|| podman.load_images());
        let subnet = format!("10.201.{}.0/24", podman.number);
        podman.ok(&["network", "create", "--subnet", &subnet, NETWORK]);
        podman
    }

    /// A temporary directory, for example for bind mounts.
    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// The address at which containers reach servers in the test's namespace.
    pub(crate) fn test_address(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 200, self.number, 1)
    }

    /// The address at which the test and containers reach published ports.
    pub(crate) fn host_address(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 200, self.number, 2)
    }

    /// Makes a server on the test's loopback address reachable, and returns its URL for containers.
    pub(crate) fn expose(&self, url: &str) -> String {
        let mut url = Url::parse(url).unwrap();
        let port = url.port().expect("the URL has a port");
        let listener = TcpListener::bind((self.test_address(), 0)).unwrap();
        url.set_host(Some(&self.test_address().to_string()))
            .unwrap();
        url.set_port(Some(listener.local_addr().unwrap().port()))
            .unwrap();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) {
                    relay(client.try_clone().unwrap(), server.try_clone().unwrap());
                    relay(server, client);
                }
            }
        });
        url.into()
    }

    /// A program that runs on this host, where `podman` uses this host's storage.
    pub(crate) fn plan(&self, program: &str) -> ProcessBuilder {
        let namespace = format!("--net=/run/netns/{}", self.name());
        ProcessBuilder::new(program)
            .within(&["nsenter".into(), namespace.into()])
            .env("CONTAINERS_CONF", self.directory().join("containers.conf"))
            .env(
                "CONTAINERS_STORAGE_CONF",
                self.directory().join("storage.conf"),
            )
            .env("HOME", self.directory())
            .env("TMPDIR", self.directory())
    }

    /// Runs a Podman command.
    pub(crate) fn run(&self, arguments: &[&str]) -> Done {
        finish(self.plan("podman").args(arguments).command())
    }

    /// Runs a Podman command that must succeed, and returns its trimmed output.
    #[track_caller]
    pub(crate) fn ok(&self, arguments: &[&str]) -> String {
        succeeded(self.run(arguments))
    }

    /// Starts a container on [`NETWORK`] with a read-only root filesystem and no capabilities.
    /// `arguments` are further options of `podman run`, the image and its arguments.
    #[track_caller]
    pub(crate) fn start_container(&self, name: &str, arguments: &[&str]) {
        let gateway = format!("10.201.{}.1", self.number);
        let network = ["--network", NETWORK, "--dns", &gateway];
        let restrictions = [
            "--read-only",
            // Docker and Kubernetes do not mount a writable /tmp either.
            "--read-only-tmpfs=false",
            "--cap-drop=ALL",
            "--security-opt=no-new-privileges",
        ];
        let run = ["run", "--detach", "--name", name];
        self.ok(&[&run[..], &network, &restrictions, arguments].concat());
    }

    /// Evaluates a Go template, such as `{{.State.ExitCode}}`, for a container.
    #[track_caller]
    pub(crate) fn inspect(&self, container: &str, template: &str) -> String {
        self.ok(&["container", "inspect", "--format", template, container])
    }

    /// The standard output of a container, followed by its standard error.
    pub(crate) fn logs(&self, container: &str) -> String {
        let done = self.run(&["logs", container]);
        done.out + &done.err
    }

    /// The names of all containers, including stopped ones.
    pub(crate) fn containers(&self) -> Vec<String> {
        let listed = self.run(&["ps", "--all", "--format", "{{.Names}}"]);
        listed.out.lines().map(str::to_owned).collect()
    }

    /// Writes an executable script to the `bin` subdirectory of [`Self::directory`].
    pub(super) fn install_script(&self, name: &str, script: &str) {
        write_script(&self.directory().join("bin").join(name), script);
    }

    /// Works around two problems of Podman 4's networks:
    ///
    /// - Podman always passes Netavark the same directory in `/run`, through which all hosts would
    ///   share the first one's DNS server.
    /// - Unless it is set explicitly, a bridge's MAC address changes as containers come and go. Running
    ///   containers then lose their gateway until their ARP entry expires.
    fn wrap_netavark(&self) {
        let own = self.directory().join("netavark");
        fs::create_dir(&own).unwrap();
        let own = own.display();
        let script = format!(
            r#"[ "$1" != --config ] || shift 2
{HELPERS}/netavark --config {own} "$@" || exit
ip -brief link show type bridge | while read -r name _ mac _; do
    ip link set "$name" address "$mac"
done"#
        );
        self.install_script("netavark", &script);
    }

    fn name(&self) -> String {
        format!("podman-host{}", self.number)
    }

    fn create_namespace(&self) {
        let (name, number) = (self.name(), self.number);
        let (test, host) = (self.test_address(), self.host_address());
        let script = format!(
            "ip netns add {name}
             ip link add {name} type veth peer name uplink netns {name}
             ip address add {test}/24 dev {name}
             ip link set {name} up
             ip -n {name} address add {host}/24 dev uplink
             ip -n {name} link set uplink up
             ip -n {name} link set lo up
             ip -n {name} route add default via {test}
             ip route add 10.201.{number}.0/24 via {host}"
        );
        // Without the lock, concurrent calls can each mount /run/netns and hide the other's file.
        let builder =
            ProcessBuilder::new("flock").args(["/run/podman-hosts.lock", "sh", "-euc", &script]);
        succeeded(finish(builder.command()));
    }

    fn load_images(&self) {
        let store = format!("--root={IMAGE_STORE}");
        for image in [IMAGE, AGENT_IMAGE] {
            // With `--root`, Podman ignores the storage options, and so the additional store.
            self.ok(&[&store, "load", "--quiet", "--input", &archive(image)]);
        }
    }

    fn write_configuration(&self) {
        let directory = self.directory().display();
        // Podman's default limits exceed the hard limits of an unprivileged CI machine.
        let containers = format!(
            r#"[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"

[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
helper_binaries_dir = ["{directory}/bin", "{HELPERS}"]
lock_type = "file"
pull_policy = "never"
runtime = "runc"
tmp_dir = "{directory}/engine"

[network]
network_backend = "netavark"
network_config_dir = "{directory}/networks"
"#
        );
        let storage = format!(
            r#"[storage]
driver = "overlay"
graphroot = "{directory}/storage"
runroot = "{directory}/run"

[storage.options]
additionalimagestores = ["{IMAGE_STORE}"]
"#
        );
        fs::write(self.directory().join("containers.conf"), containers).unwrap();
        fs::write(self.directory().join("storage.conf"), storage).unwrap();
    }
}

impl Drop for Podman {
    fn drop(&mut self) {
        if thread::panicking() {
            for container in self.containers() {
                eprintln!("---- log of {container}:\n{}", self.logs(&container));
            }
        }
        self.run(&["rm", "--all", "--force", "--time", "0"]);
        // The overlay driver can leave its directory mounted, which would prevent its removal.
        let overlay = self.directory().join("storage/overlay");
        finish(ProcessBuilder::new("umount").args([overlay]).command());
        finish(
            ProcessBuilder::new("ip")
                .args(["netns", "delete", &self.name()])
                .command(),
        );
    }
}

/// Runs a command to its end.
pub(crate) fn finish(mut command: Command) -> Done {
    let output = command.output().expect("the command can be started");
    let words: Vec<_> = command
        .get_args()
        .map(|word| word.to_string_lossy())
        .collect();
    Done {
        line: words.join(" "),
        code: output.status.code().unwrap_or(-1),
        out: String::from_utf8_lossy(&output.stdout).into_owned(),
        err: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// The trimmed output of a command that must have succeeded.
#[track_caller]
pub(crate) fn succeeded(done: Done) -> String {
    assert_eq!(done.code, 0, "{}\n{}\n{}", done.line, done.out, done.err);
    done.out.trim().to_owned()
}

fn archive(image: &str) -> String {
    let architecture = ProcessBuilder::new("dpkg").args(["--print-architecture"]);
    let architecture = succeeded(finish(architecture.command()));
    let name = format!(
        "{image}-{}-image-{architecture}.tar",
        env!("CARGO_PKG_VERSION")
    );
    programs::artifact(&name).display().to_string()
}

fn relay(mut from: TcpStream, mut to: TcpStream) {
    thread::spawn(move || {
        // Either side may reset the connection.
        let _ = io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Write);
    });
}
