//! A disposable Debian system that boots systemd in a container, with only a loopback interface.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::{programs, wait};

const TIMEOUT: Duration = Duration::from_secs(120);
/// The working directory of all commands. It has the built files where a checkout has them.
const CHECKOUT: &str = "/srv/checkout";
/// Commands already run as root. Errors are traced so that a failure identifies its line.
const PRELUDE: &str = "sudo() { \"$@\"; }; trap 'echo \"failed: $BASH_COMMAND\" >&2' ERR";

pub(super) struct Machine {
    init: u32,
    // Dropped in this order: a cgroup can be removed only after its processes have exited.
    _nspawn: Process,
    _cgroups: Cgroups,
    _directory: TempDir,
}

impl Machine {
    pub(super) fn boot() -> Self {
        Self::boot_with(&[])
    }

    /// Also mounts directories of this host, each at an absolute path.
    pub(super) fn boot_with(mounts: &[(&Path, &str)]) -> Self {
        let mount = |(from, to): &(&Path, &str)| format!("--bind-ro={}:{to}", from.display());
        let directory = TempDir::with_prefix("vigilmon-machine-").unwrap();
        let name = directory.path().file_name().unwrap().to_str().unwrap();
        let cgroups = Cgroups::create(name);
        let bind = |from: &Path, to: &str| format!("--bind-ro={}:{CHECKOUT}/{to}", from.display());
        let root = programs::artifact("debian-root").canonicalize().unwrap();
        let mut nspawn = ProcessBuilder::new("systemd-nspawn")
            .within(&["sh", "-ec", &cgroups.join_script(), "sh"].map(Into::into))
            .env("SYSTEMD_NSPAWN_LOCK", "0")
            .args(["--boot", "--volatile=overlay", "--private-network"])
            .args(["--register=no", "--keep-unit", "--console=pipe"])
            .args(["--link-journal=no", "--machine", name, "--directory"])
            .args([root])
            .args(mounts.iter().map(mount))
            .args([
                bind(&programs::artifact(""), "target/deploy"),
                bind(
                    programs::vigilmon("vigilmon").parent().unwrap(),
                    "target/dist",
                ),
                bind(&programs::tests().join("../deploy"), "deploy"),
            ])
            .start(&directory.path().join("nspawn.log"));
        let init = wait::until("systemd starts", TIMEOUT, || {
            nspawn.must_run();
            booted_child(nspawn.id())
        });
        let machine = Self {
            init,
            _nspawn: nspawn,
            _cgroups: cgroups,
            _directory: directory,
        };
        machine.wait_for("systemctl is-active multi-user.target");
        machine.run(
            "echo '127.0.0.1 localhost' >/etc/hosts
             echo 'APT::Get::Assume-Yes true;' >/etc/apt/apt.conf.d/assume-yes",
        );
        machine
    }

    /// Runs a bash script that must succeed, and returns its standard output and error.
    #[track_caller]
    pub(super) fn run(&self, script: &str) -> String {
        let output = self.output(script);
        let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        assert!(output.status.success(), "{script}\n{text}");
        text
    }

    /// Like [`Self::run`], for a script that must fail.
    #[track_caller]
    pub(super) fn run_failing(&self, script: &str) -> String {
        let output = self.output(script);
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(!output.status.success(), "{script} succeeded\n{text}");
        text
    }

    /// Repeats a script until it succeeds.
    #[track_caller]
    pub(super) fn wait_for(&self, script: &str) {
        wait::until_true_slow(script, TIMEOUT, || self.output(script).status.success());
    }

    /// Returns a property of a systemd unit.
    #[track_caller]
    pub(super) fn property(&self, unit: &str, name: &str) -> String {
        self.run(&format!("systemctl show {unit} --value -p {name}"))
    }

    fn output(&self, script: &str) -> Output {
        ProcessBuilder::new("nsenter")
            .args(["--all", "--target", &self.init.to_string()])
            .args(["/usr/bin/env", "-i", "-C", CHECKOUT, "HOME=/srv"])
            .args(["PATH=/usr/local/bin:/usr/sbin:/usr/bin", "bash", "-euc"])
            .args([format!("exec 2>&1; {PRELUDE}\n{script}")])
            .command()
            .output()
            .unwrap()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let journal = self.output("journalctl --no-pager -n 60").stdout;
            eprintln!("---- journal:\n{}", String::from_utf8_lossy(&journal));
        }
        // Killing the first process of a PID namespace kills all others.
        let init = rustix::process::Pid::from_raw(self.init.cast_signed()).unwrap();
        let _ = rustix::process::kill_process(init, rustix::process::Signal::KILL);
    }
}

/// Returns the child of `systemd-nspawn` that has become the container's systemd.
fn booted_child(nspawn: u32) -> Option<u32> {
    let children = ProcessBuilder::new("pgrep")
        .args(["--exact", "--parent", &nspawn.to_string(), "systemd"])
        .command()
        .output();
    let children = String::from_utf8(children.unwrap().stdout).unwrap();
    children.trim().parse().ok()
}

/// A new cgroup in each hierarchy that systemd manages. Two systems in one cgroup would kill each
/// other's services.
struct Cgroups(Vec<PathBuf>);

impl Cgroups {
    fn create(name: &str) -> Self {
        let root = Path::new("/sys/fs/cgroup");
        let mut created = Vec::new();
        for line in fs::read_to_string("/proc/self/cgroup").unwrap().lines() {
            let (controllers, path) = line.split_once(':').unwrap().1.split_once(":/").unwrap();
            let mount = match controllers {
                "" if root.join("cgroup.procs").exists() => root.to_owned(),
                "" if root.join("unified").exists() => root.join("unified"),
                "name=systemd" => root.join("systemd"),
                _ => continue,
            };
            let cgroup = mount.join(path).join(name);
            fs::create_dir(&cgroup).unwrap_or_else(|e| panic!("{}: {e}", cgroup.display()));
            created.push(cgroup);
        }
        Self(created)
    }

    /// A shell script that executes its arguments in these cgroups.
    fn join_script(&self) -> String {
        let join = |cgroup: &PathBuf| format!("echo $$ >'{}/cgroup.procs'; ", cgroup.display());
        self.0.iter().map(join).collect::<String>() + "exec \"$@\""
    }
}

impl Drop for Cgroups {
    fn drop(&mut self) {
        for cgroup in &self.0 {
            wait::until_true("the container's processes exit", TIMEOUT, || {
                remove_cgroup(cgroup)
            });
        }
    }
}

fn remove_cgroup(cgroup: &Path) -> bool {
    let entries = fs::read_dir(cgroup).into_iter().flatten().flatten();
    for child in entries.filter(|entry| entry.path().is_dir()) {
        remove_cgroup(&child.path());
    }
    fs::remove_dir(cgroup).is_ok() || !cgroup.exists()
}
