# shellcheck shell=bash disable=SC2154  # tests/run sets the directories
# Type-checks the binaries for macOS, and runs the smoke test with an arm64 agent under QEMU.

readonly MACOS=aarch64-apple-darwin ARM64=aarch64-unknown-linux-gnu
cross_packages=("${SHIPPED[@]/#/--package=}")

has_std() {
    compgen -G "$(rustc --print target-libdir --target "$1")/libstd-*.rlib" >/dev/null
}

require_targets() {
    if ! has_std "$MACOS" || ! has_std "$ARM64"; then
        fail "cross needs two more Rust targets; run: rustup target add $MACOS $ARM64"
    fi
}

# The C libraries need Apple's SDK, so their build scripts are replaced by the `cfg` flags that they would set.
check_macos() {
    cargo metadata --locked --format-version 1 --filter-platform "$MACOS" | jq -r --arg target "$MACOS" '
        .packages[] | select(.name | IN("aws-lc-sys", "aws-lc-rs", "libmimalloc-sys"))
        | "[target.\($target).\(.links)]",
          (select(.name == "aws-lc-sys") | "rustc-cfg = [\"universal\", \"aws_lc_has_native_private_seed\"]")
    ' >"$scratch/macos.toml"
    LIBSQLITE3_SYS_USE_PKG_CONFIG=1 cargo check --locked "${cross_packages[@]}" --target "$MACOS" --config "$scratch/macos.toml"
}

# The emulated CPU is that of a Raspberry Pi 4.
smoke_test_arm64() {
    local directory=$scratch/arm64
    mkdir "$directory"
    ln -s "$target"/debug/vigilmon{,-coordinator} "$directory"
    printf '#!/usr/bin/env bash\nexec qemu-aarch64 -L /usr/aarch64-linux-gnu -cpu cortex-a72 %q "$@"\n' \
        "$CARGO_TARGET_DIR/$ARM64/debug/vigilmon-agent" >"$directory/vigilmon-agent"
    chmod +x "$directory/vigilmon-agent"
    deploy/smoke-test "$directory"
}

cross_steps() {
    local -x CARGO_TARGET_DIR=$target/tests/cross/target CARGO_INCREMENTAL=0 \
        CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
    step 'cross: macOS type check' check_macos
    step 'cross: arm64 agent' cargo build --locked "${cross_packages[@]}" --target "$ARM64" --bin vigilmon-agent
    step 'cross: arm64 smoke test' smoke_test_arm64
}
