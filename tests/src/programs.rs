//! Where the built programs and the Python environment are.

use std::path::{Path, PathBuf};

/// One of Vigilmon's programs, by its name.
#[must_use]
pub fn vigilmon(name: &str) -> PathBuf {
    there(place("VIGILMON_TEST_PROGRAMS", "debug").join(name))
}

/// A file that `tests/run deploy` has built, or the directory of these files if the name is empty.
#[must_use]
pub fn artifact(name: &str) -> PathBuf {
    let path = place("VIGILMON_TEST_ARTIFACTS", "tests/deploy").join(name);
    let shown = path.display();
    assert!(path.exists(), "{shown} is missing; run `tests/run deploy`");
    path
}

/// A program of the Python environment.
#[must_use]
pub fn python(name: &str) -> PathBuf {
    there(
        place("VIGILMON_TEST_PYTHON", "tests/python")
            .join("bin")
            .join(name),
    )
}

/// A file of the Python environment's packages, by its path below `site-packages`.
#[must_use]
pub fn python_file(path: &str) -> PathBuf {
    let libraries = there(place("VIGILMON_TEST_PYTHON", "tests/python").join("lib"));
    let versions = std::fs::read_dir(libraries).expect("the folder can be read");
    let mut versions = versions.map(|version| version.expect("the folder can be read").path());
    let version = versions.next().expect("an environment has one Python");
    there(version.join("site-packages").join(path))
}

/// The directory with the npm packages, and with a link `node` to the Node.js that runs them.
#[must_use]
pub fn node_packages() -> PathBuf {
    there(place("VIGILMON_TEST_NODE", "tests/node"))
}

/// A folder of the tests' own files.
#[must_use]
pub fn tests() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The folder that `tests/run` names, or the one that it would.
fn place(variable: &str, otherwise: &str) -> PathBuf {
    if let Some(named) = std::env::var_os(variable) {
        return named.into();
    }
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(
        || {
            tests()
                .parent()
                .expect("the package lies in the workspace")
                .join("target")
        },
        PathBuf::from,
    );
    target.join(otherwise)
}

fn there(path: PathBuf) -> PathBuf {
    assert!(
        path.exists(),
        "{} is missing; `tests/run e2e` makes it",
        path.display()
    );
    path
}
