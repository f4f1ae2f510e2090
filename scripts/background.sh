# shellcheck shell=bash
# background.sh: runs suites in the background, for scripts/test. The caller has loaded suites.sh.
: "${logs:?}"

# record_end COMMAND…: runs the command, and leaves a file for `join` if it succeeds. The exit code of `wait` cannot
# replace the file, because bash forgets a job that has ended when another child gets the same process ID.
record_end() {
    "$@" && : >"$logs/ended-$BASHPID"
}

# start COMMAND…: runs the command in the background, in a process group of its own so that all of it can be stopped.
groups=()
start() {
    set -m
    record_end "$@" &
    set +m
    groups+=("-$!")
}
trap '[ ${#groups[@]} = 0 ] || kill -- "${groups[@]}" 2>/dev/null' EXIT

# join NAME PID: waits for a command from `start` or `record_end`. The command returns 0 even if its suites fail,
# unless it is killed.
join() {
    wait "$2" 2>/dev/null
    rm "$logs/ended-$2" 2>/dev/null || suite "$1" sh -c 'echo "its process was killed"; false'
}
