//! Links the `dist` binaries so that the functions of a running coordinator are adjacent.
//!
//! They are a sixth of the code. The kernel maps 64 KiB around each page in use, so scattered, they
//! would keep most of the binary resident. The CLI shares this script.

use std::env;
use std::path::Path;

fn main() {
    let variable = |name| env::var(name).unwrap_or_default();
    let package = variable("CARGO_MANIFEST_DIR");
    let mut scripts = Path::new(&package)
        .ancestors()
        .map(|it| it.join("hot-functions.ld"));
    let script = scripts
        .find(|it| it.exists())
        .expect("the linker script is in `coordinator`");
    println!("cargo::rerun-if-changed={}", script.display());
    // Build scripts cannot see the name of a custom profile.
    if variable("OPT_LEVEL") == "3" && variable("CARGO_CFG_TARGET_OS") == "linux" {
        println!("cargo::rustc-link-arg-bins=-T{}", script.display());
    }
}
