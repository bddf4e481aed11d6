//! Locates Vigilmon's binaries and the other programs that tests run.

use std::fmt;
use std::path::{Path, PathBuf};

/// The variable that the test runner sets for the tests of the `quick` level.
pub const QUICK: &str = "VIGILMON_TEST_QUICK";
const INSTALL_HINT: &str = "run `tests/run tools` to see how to install it";
/// The directory with the binaries of `tests/run bench --baseline`. It is named after their commit.
const BASELINE: &str = "VIGILMON_TEST_BASELINE";

/// A set of Vigilmon's binaries.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Build {
    /// The working tree.
    #[default]
    Current,
    /// The commit that benchmarks compare it with.
    Baseline,
}

impl Build {
    /// The baseline, if this run has one.
    #[must_use]
    pub fn baseline() -> Option<Self> {
        std::env::var_os(BASELINE).map(|_| Self::Baseline)
    }

    /// The current build, followed by the baseline if there is one.
    #[must_use]
    pub fn compared() -> Vec<Self> {
        std::iter::once(Self::Current)
            .chain(Self::baseline())
            .collect()
    }

    /// The path of a binary of this build.
    #[must_use]
    pub fn program(self, name: &str) -> PathBuf {
        match self {
            Self::Current => vigilmon(name),
            Self::Baseline => existing(baseline_directory().join(name)),
        }
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Current => f.pad("current"),
            Self::Baseline => {
                let directory = baseline_directory();
                f.pad(&directory.file_name().unwrap_or_default().to_string_lossy())
            }
        }
    }
}

fn baseline_directory() -> PathBuf {
    std::env::var_os(BASELINE)
        .expect("this run has a baseline")
        .into()
}

/// A program from a system package. Servers are often in directories that only root has in `PATH`.
#[must_use]
pub fn system(name: &str) -> PathBuf {
    deny_in_quick_test(name);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::env::split_paths(&path).chain(["/usr/sbin".into(), "/sbin".into()]);
    let mut files = directories.map(|directory| directory.join(name));
    let found = files.find(|file| file.is_file());
    found.unwrap_or_else(|| panic!("{name} is missing; {INSTALL_HINT}"))
}

/// A program of the newest PostgreSQL server in Debian's directory, or otherwise in `PATH`.
#[must_use]
pub fn postgres(name: &str) -> PathBuf {
    deny_in_quick_test("PostgreSQL");
    let versions = std::fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .flatten();
    let directories = versions.map(|version| version.path().join("bin"));
    let newest = directories
        .filter(|bin| bin.join("postgres").exists())
        .max();
    newest.map_or_else(|| system(name), |bin| bin.join(name))
}

/// Keeps `tests/run` from depending on something that only happens to be installed.
pub(crate) fn deny_in_quick_test(dependency: &str) {
    assert!(
        std::env::var_os(QUICK).is_none(),
        "a quick test must not need {dependency}; change its level in tests/runner/table.txt"
    );
}

/// The file with cargo's JSON messages from the build of the tests.
#[must_use]
pub fn build_messages() -> PathBuf {
    existing(configured_path("VIGILMON_TEST_BUILD", "tests/build.json"))
}

/// The path of a Vigilmon binary.
#[must_use]
pub fn vigilmon(name: &str) -> PathBuf {
    existing(configured_path("VIGILMON_TEST_PROGRAMS", "debug").join(name))
}

/// A file that `tests/run deploy` has built, or the directory of these files if the name is empty.
#[must_use]
pub fn artifact(name: &str) -> PathBuf {
    let path = configured_path("VIGILMON_TEST_ARTIFACTS", "tests/deploy").join(name);
    let shown = path.display();
    assert!(path.exists(), "{shown} is missing; run `tests/run deploy`");
    path
}

/// A program of the Python environment.
#[must_use]
pub fn python(name: &str) -> PathBuf {
    deny_in_quick_test("Python");
    existing(python_directory().join(name))
}

/// The directory of those programs, which need not exist.
pub(crate) fn python_directory() -> PathBuf {
    configured_path("VIGILMON_TEST_PYTHON", "tests/python").join("bin")
}

/// A file of the Python environment's packages, by its path below `site-packages`.
#[must_use]
pub fn python_file(path: &str) -> PathBuf {
    let libraries = existing(configured_path("VIGILMON_TEST_PYTHON", "tests/python").join("lib"));
    let versions = std::fs::read_dir(libraries).expect("the directory is readable");
    let mut versions = versions.map(|version| version.expect("the directory is readable").path());
    let version = versions.next().expect("an environment has one Python");
    existing(version.join("site-packages").join(path))
}

/// The directory with the npm packages.
#[must_use]
pub fn node_packages() -> PathBuf {
    deny_in_quick_test("Node.js");
    existing(configured_path("VIGILMON_TEST_NODE", "tests/node"))
}

/// The `tests` directory.
#[must_use]
pub fn tests() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The path in a variable, or otherwise a path in the target directory.
fn configured_path(variable: &str, default: &str) -> PathBuf {
    if let Some(path) = std::env::var_os(variable) {
        return path.into();
    }
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(
        || {
            tests()
                .parent()
                .expect("the package is inside the workspace")
                .join("target")
        },
        PathBuf::from,
    );
    target.join(default)
}

fn existing(path: PathBuf) -> PathBuf {
    assert!(
        path.exists(),
        "{} is missing; run `tests/run tools`, and start the tests with `tests/run`",
        path.display()
    );
    path
}
