#!/bin/sh
# run_ctest.py passes only what has run, repeats a failure once, and resumes.
set -eu
runner=$(dirname "$0")/../../run_ctest.py
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

add_test() { # NAME SCRIPT
    echo "echo $1 >>started; $2" >"$work/$1.sh"
    echo "add_test($1 sh $1.sh)
        set_tests_properties($1 PROPERTIES SKIP_RETURN_CODE 77)" >>"$work/CTestTestfile.cmake"
}

add_test good true
add_test bad 'echo the cause; false'
# shellcheck disable=SC2016 # The test expands it.
add_test unsteady '[ "$(grep -c unsteady started)" -gt 1 ] || { echo the first attempt; false; }'
add_test excused 'echo "skip: no cgroup here"; exit 77'
add_test uninstalled 'echo "skip: pip has failed"; exit 77'
add_test silent 'exit 77'
add_test partial 'echo "SKIPPED [1] test_clients.py:24: rclone is not installed"'
add_test killed "kill -KILL \$PPID"
printf '# A comment\n*/excused no cgroup\nother/uninstalled pip has failed\n*/partial restic\n' >"$work/excuses"

run() { # NAMES [OPTION...]
    names=$1
    shift
    echo "$names" | python3 "$runner" stage "$work" --jobs 2 --results "$work/results" --excuses "$work/excuses" "$@" \
        >"$work/output"
}

begin() {
    : >"$work/results"
    : >"$work/started"
}

expect() { # WHAT FOUND WANTED
    [ "$2" != "$3" ] || return 0
    cat "$work/output"
    echo "FAIL  $1: '$2', not '$3'"
    exit 1
}

outcomes() {
    awk '{ last[$2] = $3 } END { for (name in last) print name ":" last[name] }' "$work/results" | sort | xargs
}

all='good bad unsteady excused uninstalled silent partial'
begin
run "$all"
expect "a user's run" "$(outcomes)" \
    'bad:failed excused:skipped good:passed partial:passed silent:skipped uninstalled:skipped unsteady:failed'
expect "the reasons of skips" "$(grep -cE 'skipped (uninstalled: pip|a part of partial: .*rclone)' "$work/output")" 2

begin
run "$all" --strict --repeat
expect "a strict run" "$(outcomes)" \
    'bad:failed excused:skipped good:passed partial:failed silent:failed uninstalled:failed unsteady:flaky'
expect "the outputs of failures" "$(grep -cxE 'the cause|the first attempt' "$work/output")" 2
expect "the attempts" "$(grep -xE 'good|bad' "$work/started" | sort | xargs)" 'bad bad good'

: >"$work/started"
run 'good unsteady excused' --strict
expect "a resumed run" "$(xargs <"$work/started")" excused

begin
run killed
expect "a run without a result" "$(outcomes)" killed:failed
if run '' 2>/dev/null || run unknown 2>/dev/null; then
    expect "a stage without tests" passed failed
fi
