//! A slow, hung or failing disk: a preloaded library that intercepts `fsync` and `fdatasync`.
//!
//! Reads and writes are not affected, and neither are statically linked binaries.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::ProcessBuilder;
use crate::programs;
use crate::up::Options;

const LIBRARY: &str = "syncs.so";
const CONTROL: &str = "mode";

/// Controls the syncs of the processes that preload its library, including syncs in progress.
pub struct Syncs {
    directory: TempDir,
}

impl Syncs {
    /// Compiles the library. Syncs are initially unchanged.
    #[must_use]
    pub fn compile() -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-syncs-").expect("a temporary directory can be created");
        let control = directory.path().join(CONTROL);
        let output = ProcessBuilder::system("cc")
            .args(["-shared", "-fPIC", "-o", LIBRARY])
            .args([format!("-DCONTROL=\"{}\"", control.display())])
            .args([programs::tests().join("src/syncs.c")])
            .directory(directory.path())
            .command()
            .output()
            .expect("the C compiler can be started");
        assert!(output.status.success(), "{output:?}");
        Self { directory }
    }

    /// Preloads the library into a coordinator, and selects the embedded stores.
    #[must_use]
    pub fn preload(&self, options: Options) -> Options {
        let library = self.directory.path().join(LIBRARY);
        options
            .embedded()
            .env("LD_PRELOAD", &library.to_string_lossy())
    }

    /// Adds this time to each sync.
    pub fn delay(&self, delay: Duration) {
        self.set(&delay.as_millis().to_string());
    }

    /// Blocks syncs until the next change.
    pub fn block(&self) {
        self.set("block");
    }

    /// Fails syncs with `EIO`.
    pub fn fail(&self) {
        self.set("fail");
    }

    /// Removes the fault.
    pub fn repair(&self) {
        self.delay(Duration::ZERO);
    }

    /// Replaces the file atomically, because an empty one would release a blocked sync.
    fn set(&self, mode: &str) {
        let control = self.directory.path().join(CONTROL);
        let next = control.with_extension("next");
        fs::write(&next, mode).expect("the directory is writable");
        fs::rename(next, control).expect("the directory is writable");
    }
}
