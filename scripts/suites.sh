# shellcheck shell=bash
# suites.sh: runs test suites and counts their results, for scripts/test. The caller sets `logs` to an empty directory.
#
# A suite prints "skipped: TEST: REASON" for each test that it cannot run, and ends with "N passed, N failed", which
# ", N skipped" may follow. A command that prints no such line is one test, which passes if its exit code is 0. A suite
# also prints "repeated: TEST: REASON" each time that it repeats a test after a stall of the machine.
# Its lines that begin with "FAIL" are shown again in the summary, because a CI system may keep only the end of the output.
: "${logs:?}"
: >"$logs/results"
: >"$logs/skips"
: >"$logs/repeats"
: >"$logs/failures"

# count LOG CODE: prints the numbers of passed, failed and skipped tests of a command that exited with CODE.
count() {
    local passed failed claimed skipped
    skipped=$(grep -ac '^skipped: ' "$1")
    read -r passed failed claimed < <(grep -aE '^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$' "$1" | tail -n 1 |
        tr -dc '0-9 \n')
    if [ -z "$passed" ]; then
        passed=$(($2 == 0 && skipped == 0)) failed=0
    fi
    # A suite also fails if it ran no test at all, or if it skipped one without saying why.
    if ((failed == 0 && ($2 != 0 || passed + skipped == 0 || ${claimed:-0} > skipped))); then
        failed=1
    fi
    echo "$passed $failed $skipped"
}

# suite NAME COMMAND…: runs the command and records its result. If it fails, shows the end of its output and returns 1.
suite() {
    local name=$1 start=$SECONDS code=0 cpu passed failed skipped TIMEFORMAT='%0U + %0S'
    shift
    cpu=$({ time "$@" >"$logs/$name.log" 2>&1 </dev/null; } 2>&1) || code=$?
    read -r passed failed skipped < <(count "$logs/$name.log" "$code")
    grep -a '^skipped: ' "$logs/$name.log" >>"$logs/skips"
    grep -a '^repeated: ' "$logs/$name.log" >>"$logs/repeats"
    printf '%-14s %4d s %4d s CPU   %d passed, %d failed, %d skipped\n' "$name" $((SECONDS - start)) \
        $((${cpu##*$'\n'})) "$passed" "$failed" "$skipped" | tee -a "$logs/results"
    [ "$failed" != 0 ] || return 0
    grep -a -m 10 '^[[ ]*FAIL' "$logs/$name.log" | cut -c -500 | sed "s/^ */$name: /" >>"$logs/failures"
    grep -av ' ok$' "$logs/$name.log" | tail -n 60
    return 1
}

# summarize ALLOWED: lists the skipped, repeated and failed tests, prints the totals, and returns 1 if a test has failed.
# If ALLOWED names a file, a skipped test counts as failed unless its line matches a pattern in it.
summarize() {
    local unexpected=0
    cat "$logs/skips" "$logs/repeats" "$logs/failures"
    if [ -n "$1" ]; then
        grep -vEf <(grep -vE '^(#|$)' "$1") "$logs/skips" | sed "s,^skipped,FAILED (a skip that $1 does not list)," |
            tee "$logs/unexpected-skips"
        unexpected=$(wc -l <"$logs/unexpected-skips")
    fi
    awk -v unexpected="$unexpected" -v logs="$logs" -v repeats="$(wc -l <"$logs/repeats")" '
        $9 > 0 { print "FAILED: " $1 "; see " logs "/" $1 ".log" }
        { passed += $7; failed += $9; skipped += $11 }
        END {
            print repeats " repeats after a stall"
            printf "%d passed, %d failed, %d skipped\n", passed, failed + unexpected, skipped - unexpected
            exit failed + unexpected > 0
        }' "$logs/results"
}
