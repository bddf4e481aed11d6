//! A cgroup that limits the CPU time of a process, as the CPU limit of a container does.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

const PERIOD_MICROS: f64 = 100_000.0;
const V1_ROOT: &str = "/sys/fs/cgroup/cpu";
const V2_ROOT: &str = "/sys/fs/cgroup";

/// Must be dropped after its process has ended.
pub(super) struct Quota {
    directory: PathBuf,
    is_v1: bool,
}

impl Quota {
    pub(super) fn new(name: &str) -> Self {
        let is_v1 = Path::new(V1_ROOT).join("cpu.cfs_quota_us").exists();
        let root = Path::new(if is_v1 { V1_ROOT } else { V2_ROOT });
        let directory = root.join(format!("vigilmon-{}-{name}", std::process::id()));
        fs::create_dir(&directory).expect("this benchmark runs as root, so it can create a cgroup");
        Self { directory, is_v1 }
    }

    /// A command that runs its arguments in this cgroup.
    pub(super) fn prefix(&self) -> [OsString; 4] {
        let script = r#"echo $$ >"$0/cgroup.procs" && exec "$@""#;
        [
            "sh".into(),
            "-c".into(),
            script.into(),
            self.directory.clone().into(),
        ]
    }

    pub(super) fn set(&self, cores: f64) {
        let file = if self.is_v1 {
            "cpu.cfs_quota_us"
        } else {
            "cpu.max"
        };
        assert!(cores >= 0.01, "Linux accepts no quota below 1% of a core");
        let micros = format!("{:.0}", cores * PERIOD_MICROS);
        fs::write(self.directory.join(file), micros).expect("the cgroup has the CPU controller");
    }
}

impl Drop for Quota {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.directory);
    }
}
