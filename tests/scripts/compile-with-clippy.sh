#!/bin/sh
# Cargo's compiler for the workspace crates in `tests/run --clippy`. Clippy's driver is rustc with more lints.
#
# With full RELRO, rustc calls unoptimized functions through the GOT, and each start of `vigilmon` relocates 300,000
# entries. These flags make the calls direct, and leave full RELRO to the linker.
exec clippy-driver "$@" -D warnings -C relro-level=partial -C link-arg=-Wl,-z,now
