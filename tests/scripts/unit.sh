# shellcheck shell=bash disable=SC2154  # tests/run sets the directories and options
# Selects and runs the unit tests.

unit_tests() {
    local with_tools=(::with_postgres:: tests::fencing:: _with_openssl) long=_in_a_long_run
    local selection=("${filter[@]}")
    case $level in
        quick) selection+=("${with_tools[@]/#/--skip=}" "--skip=$long") ;;
        ci) selection+=("${with_tools[@]}" "--skip=$long") ;;
        release) selection+=("$long") ;;
    esac
    # Many of these tests wait for sockets.
    local threads=${RUST_TEST_THREADS:-$(($(nproc) + 4))}
    if [[ $crate ]]; then
        RUST_TEST_THREADS=$threads cargo test --locked -p "$crate" -p vigilmon-test-runner --lib -- "${selection[@]}"
        return
    fi
    # With only one thread, a test would not run in a thread that has its name.
    local -x RUST_TEST_THREADS=$((threads > 4 ? threads / 2 : 2))
    local queue status=0
    queue=$(mktemp -d "$scratch/unit.XXXXXX")
    # With one worker, the last test of each executable would leave a CPU idle.
    unit_worker "$queue" "${selection[@]}" &
    local other=$!
    unit_worker "$queue" "${selection[@]}" || status=$?
    wait "$other" || status=$?
    return "$status"
}

# Prints the directory and the path of each unit test executable.
unit_executables() {
    grep -F '"test":true},"features"' "$scratch/build.json" |
        grep -vE '"kind":\["test"\][^}]*"name":"(deploy|e2e|repository|sim|web)"' |
        sed -E 's|.*"manifest_path":"([^"]+)/Cargo.toml".*"executable":"([^"]+)".*|\1\t\2|' | sort
}

# unit_worker QUEUE ARGUMENT...: runs each executable that no other worker has claimed, and fails if any fails.
unit_worker() {
    local queue=$1 executables directory executable name claim index=0 status=0
    shift
    # A hang would otherwise use up the time limit of CI, and its output would be lost.
    local limit=()
    [[ -z $level ]] || limit=(timeout --foreground --verbose --signal=KILL 20m)
    executables=$(unit_executables) || return
    while IFS=$'\t' read -r directory executable; do
        name=${directory#"$PWD"/} claim=$queue/$((++index))
        if ! mkdir "$claim" 2>/dev/null; then
            [[ -d $claim ]] || fail "cannot create $claim"
            continue
        fi
        [[ $("$executable" --list) != '0 tests'* ]] || continue
        echo "--> $name" >"$claim/log"
        env --chdir "$directory" "${limit[@]}" "$executable" "$@" </dev/null &>>"$claim/log" ||
            { echo "FAILED  $name, with exit status $?" >>"$claim/log"; status=1; }
        flock "$queue" cat "$claim/log"
        rm "$claim/log"
    done <<<"$executables"
    return "$status"
}

# After an interruption, this output shows which test was hanging.
print_unfinished_unit_tests() {
    cat "$scratch"/unit.*/*/log 2>/dev/null || true
}
