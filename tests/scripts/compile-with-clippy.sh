#!/bin/sh
# Cargo's compiler for the workspace crates in `tests/run --clippy`. Clippy's driver is rustc with more lints.
# Cargo does not notice edits of this script, so touch each crate's lib.rs after one.

# The simulator needs these crates optimized, and the other tests share that build. A profile would also optimize
# their unit test executables, which takes longer than it saves. The simulator has no harness, so no `--test`.
case " $* " in
    *' --test '*) ;;
    *)
        case ${CARGO_CRATE_NAME-} in
            # Cargo passes no flag for their debug assertions and overflow checks, which are the default only at level 0.
            vigilmon_model | vigilmon_runtime) set -- "$@" -C opt-level=1 -C codegen-units=1 -C debug-assertions=on ;;
            vigilmon_common | vigilmon_proto | vigilmon_store | vigilmon_engine | sim)
                set -- "$@" -C opt-level=1 -C codegen-units=1 ;;
        esac ;;
esac

# With full RELRO, rustc calls unoptimized functions through the GOT, and each start of `vigilmon` relocates 300,000
# entries. These flags make the calls direct, and leave full RELRO to the linker.
exec clippy-driver "$@" -D warnings -C relro-level=partial -C link-arg=-Wl,-z,now
