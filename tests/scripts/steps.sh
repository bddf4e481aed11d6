# shellcheck shell=bash disable=SC2154  # tests/run sets the directories
# Runs steps in the foreground or the background, and prints their wall and CPU times at exit.

scratch=$(mktemp -d "$target/tests/run.XXXXXX")
current=
background_pid=
epilogue=

# Sets `cpu` to the CPU seconds of this shell's finished child processes. The background steps
# are included in the step during which they end.
read_cpu() {
    local stat
    read -ra stat <"/proc/$BASHPID/stat"
    cpu=$(((stat[15] + stat[16]) / 100))
}

end_step() {
    [[ $current ]] || return 0
    read_cpu
    printf '%6ds %6ds  %-7s  %s\n' "$((SECONDS - started))" "$((cpu - cpu_before))" "$1" "$current" >>"$scratch/summary"
    current=
}

# step NAME COMMAND...: the first failure ends the run.
step() {
    if ((list)) && [[ $2 != @(build|unit_tests|e2e_tests) ]]; then
        printf '\n==> %s\n' "$1"
        return
    fi
    if [[ $background_pid ]] && ! kill -0 "$background_pid" 2>/dev/null; then wait_for_background; fi
    read_cpu
    current=$1 started=$SECONDS cpu_before=$cpu
    shift
    printf '\n==> %s\n' "$current"
    "$@"
    end_step ok
}

# Runs a function in its own process group, using only CPU time that no other process needs.
start_background() {
    set -m
    (
        trap 'end_step FAILED' EXIT
        trap 'current=; exit 143' TERM
        self=$BASHPID
        chrt --idle --pid 0 "$self" || renice -n 19 -p "$self"
        "$@"
    ) </dev/null >"$scratch/background.log" 2>&1 &
    background_pid=$!
    set +m
}

# Prints the output of the background steps and returns their status, unless an earlier call has done so.
wait_for_background() {
    local pid=$background_pid
    [[ $pid ]] || return 0
    tail -n +1 -f --pid "$pid" "$scratch/background.log"
    background_pid=
    wait "$pid"
}

# end_descendants PID: terminating only cargo would leave its compilers running.
end_descendants() {
    local child children=()
    read -ra children 2>/dev/null <"/proc/$1/task/$1/children" || true
    for child in "${children[@]}"; do
        end_descendants "$child"
        kill "$child" 2>/dev/null || true
    done
}

finish() {
    local code=$?
    disable_new_services
    end_step FAILED
    if [[ $background_pid ]]; then
        kill -- "-$background_pid" 2>/dev/null || cat "$scratch/background.log"
    fi
    end_descendants $$
    print_unfinished_unit_tests
    if [[ -f $scratch/summary ]]; then
        read_cpu
        printf '\n   wall     CPU\n%s\n%6ds %6ds  total\n\n' "$(<"$scratch/summary")" "$SECONDS" "$cpu"
        echo "steps: $(grep -c ' ok ' "$scratch/summary") passed, $(grep -c FAILED "$scratch/summary") failed"
    fi
    ((code)) || printf '%s' "$epilogue"
    rm -rf "$scratch"
}
# SIGTERM runs this trap immediately, and fails the current step. Bash would postpone a trap for TERM until
# the current command ends.
trap finish EXIT
trap 'end_step stopped; exit 130' INT
