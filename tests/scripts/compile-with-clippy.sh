#!/bin/sh
# Cargo's compiler for the workspace crates in `tests/run --clippy`. Clippy's driver is rustc with more lints.
exec clippy-driver "$@" -D warnings
