# shellcheck shell=bash disable=SC2154  # tests/run sets the directories
# Type-checks the binaries for macOS, and runs the smoke test with an arm64 agent under QEMU.

readonly MACOS=aarch64-apple-darwin ARM64=aarch64-unknown-linux-gnu
# conda-forge has the macOS standard library for this version.
readonly CROSS_RUST=1.96.0
cross=$target/tests/cross
cross_packages=("${SHIPPED[@]/#/--package=}")

has_std() {
    compgen -G "$(rustc --print target-libdir --target "$1")/libstd-*.rlib" >/dev/null
}

install_cross_rust() {
    ! has_std "$MACOS" || ! has_std "$ARM64" || return 0
    is_installed micromamba || fail "cross needs micromamba, or run: rustup target add $MACOS $ARM64"
    micromamba create -q -y -p "$cross/rust-$CROSS_RUST" --override-channels -c conda-forge --no-deps \
        {rust,rust-src,"rust-std-$(rustc --print host-tuple)","rust-std-$MACOS"}="$CROSS_RUST"
    hash -r
    has_std "$ARM64" || build_arm64_std
}

build_arm64_std() {
    mkdir -p "$scratch/empty/src"
    touch "$scratch/empty/src/lib.rs"
    printf '%s\n' '[package]' 'name = "empty"' 'edition = "2024"' '[workspace]' >"$scratch/empty/Cargo.toml"
    RUSTC_BOOTSTRAP=1 CARGO_PROFILE_DEV_DEBUG=0 CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false \
        cargo build -Zbuild-std --target "$ARM64" --manifest-path "$scratch/empty/Cargo.toml" --target-dir "$scratch/std"
    install -Dt "$cross/rust-$CROSS_RUST/lib/rustlib/$ARM64/lib" "$scratch/std/$ARM64"/debug/deps/*.rlib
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
    local -x PATH=$cross/rust-$CROSS_RUST/bin:$PATH CARGO_TARGET_DIR=$cross/target CARGO_INCREMENTAL=0 \
        CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
    step 'cross: toolchain' install_cross_rust
    step 'cross: macOS type check' check_macos
    step 'cross: arm64 agent' cargo build --locked "${cross_packages[@]}" --target "$ARM64" --bin vigilmon-agent
    step 'cross: arm64 smoke test' smoke_test_arm64
}
