#!/bin/sh
# What release 0.2.0 adds to test_compat_commands_361ed56.sh: the lines of 'shoal version', the JSON fields of
# 'shoal upgrade' and the metric names. It must pass unchanged with every later release.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

expect 0 version "$SHOAL" version
line=0
for pattern in 'shoal [0-9]+\.[0-9]+\.[0-9]+' 'commit [^ ].*' 'store format [0-9]+' 'journal format [0-9]+' \
    'peer protocol [0-9]+-[0-9]+' 'socket protocol [0-9]+-[0-9]+'; do
    line=$((line + 1))
    sed -n "${line}p" "$work/stdout" | grep -qxE "$pattern" || fail "version: line $line does not match '$pattern'"
done

upgrade_shows() { # JQ-CONDITION [ACTION]
    local condition=$1
    shift
    expect 0 "upgrade $*" shoal 1 upgrade "$@" --json
    jq -e "$condition"' and .active >= 7 and .state == "current" and (.nodes | length) == 1 and (.nodes[0] |
        .node == 1 and .name == "one" and .reachable == true and (.release | test("^[0-9]+[.][0-9]+[.][0-9]+")) and
        ([.oldest, .newest, .rollback] | map(type)) == ["number", "number", "boolean"])' "$work/stdout" >/dev/null ||
        fail "upgrade $*: the fields have changed: $(cat "$work/stdout")"
}

found 1 --arcs 4 --name one
await_healthy 1 1
upgrade_shows '(.active | type) == "number" and .held == false'
upgrade_shows '.held == false' status
upgrade_shows '.held == true' hold
upgrade_shows '.held == false' resume
upgrade_shows '.held == false' finalize

shoal 1 metrics | sed -n 's/^# TYPE //p' | sort | comm -13 - "$e2e/../compat/0.2.0/metrics.txt" >"$work/missing"
[ ! -s "$work/missing" ] || fail "metrics are missing: $(cat "$work/missing")"
ok 'the metric names are unchanged'
