//! A small disk that a test can fill: a tmpfs in a mount namespace.
//!
//! Only processes in the namespace see it. The test accesses its files through the process that
//! holds the namespace.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::getuid;

use crate::process::{Process, ProcessBuilder};
use crate::wait;

const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The file that fills the disk.
const FILLER: &str = "filler";

/// The disk. Dropping it discards its contents.
pub struct SmallDisk {
    keeper: Process,
    mounted: PathBuf,
}

impl SmallDisk {
    /// Mounts a disk of this size on an existing, empty directory in a new namespace.
    #[must_use]
    pub fn mount(directory: &Path, bytes: u64, log: &Path) -> Self {
        let namespaces: &[&str] = if getuid().is_root() {
            &["--mount"]
        } else {
            &["--user", "--map-root-user", "--mount"]
        };
        let script = "mount -t tmpfs -o mode=700,size=$1 tmpfs \"$2\" && echo mounted && exec sleep infinity";
        let keeper = ProcessBuilder::system("unshare")
            .args(namespaces)
            .args(["--", "sh", "-c", script, "sh", &bytes.to_string()])
            .args([directory])
            .start(log);
        let mut disk = Self {
            keeper,
            mounted: directory.to_owned(),
        };
        wait::until_true("the small disk is mounted", START_TIMEOUT, || {
            disk.keeper.must_run();
            disk.keeper.log().contains("mounted")
        });
        disk
    }

    /// The command prefix that runs a program in the namespace.
    #[must_use]
    pub fn enter(&self) -> Vec<OsString> {
        let keeper = self.keeper.id().to_string();
        let user: &[&str] = if getuid().is_root() {
            &[]
        } else {
            &["--user", "--preserve-credentials"]
        };
        let mut prefix = vec!["nsenter", "--target", &keeper, "--mount"];
        prefix.extend(user);
        prefix.push("--");
        prefix.into_iter().map(OsString::from).collect()
    }

    /// Fills the disk completely.
    pub fn fill(&self) {
        let path = self.outside(FILLER);
        let mut filler = File::create(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
        for size in [1 << 20, 4096, 1] {
            while filler.write_all(&vec![0; size]).is_ok() {}
        }
    }

    /// Occupies this many more bytes.
    pub fn occupy(&self, bytes: u64) {
        let filler = File::options()
            .create(true)
            .append(true)
            .open(self.outside(FILLER));
        let mut filler = filler.expect("the filler file can be created");
        io::copy(&mut io::repeat(0).take(bytes), &mut filler).expect("the disk has free space");
    }

    /// Deletes the filler file.
    pub fn make_room(&self) {
        fs::remove_file(self.outside(FILLER)).expect("the filler file exists");
    }

    /// The path of a file on the disk, as seen from outside the namespace.
    #[must_use]
    pub fn outside(&self, name: &str) -> PathBuf {
        let inside = self
            .mounted
            .strip_prefix("/")
            .expect("the mount path is absolute");
        Path::new("/proc")
            .join(self.keeper.id().to_string())
            .join("root")
            .join(inside)
            .join(name)
    }
}
