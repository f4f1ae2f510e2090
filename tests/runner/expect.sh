# shellcheck shell=bash
# expect.sh: a temporary directory, and the check that the tests of this folder use.
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
passed=0 failed=0

# expect SENTENCE CODE LAST_LINE COMMAND…
expect() {
    local code=0
    "${@:4}" >"$dir/out" 2>&1 || code=$?
    if [ "$code $(tail -n 1 "$dir/out")" = "$2 $3" ]; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "$1: FAILED with exit code $code"
        sed 's/^/    /' "$dir/out"
    fi
}
