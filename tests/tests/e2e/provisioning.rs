//! `vigilmon-coordinator init` and `--provision`.
