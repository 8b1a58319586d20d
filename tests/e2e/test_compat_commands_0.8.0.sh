#!/bin/sh
# What release 0.8.0 adds to the earlier test_compat_commands_*.sh: the exit codes, JSON fields and metric names of
# two-way sync and the verdict. It must pass unchanged with every later release. RECORD=1 writes the lists in
# tests/compat/0.8.0 instead of checking them.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
release=0.8.0
. "$e2e/../compat/commands_lib.sh"

found 1 --arcs 2 --replicas 1
await_healthy 1 1
pin status status --json

mkdir a b
for name in 1 2 3 4 5; do
    echo "$name" >"a/$name"
done
pin two-way-dry-run sync --two-way --dry-run --json a docs/
pin two-way sync --two-way --json a docs/
exits 0 sync --two-way b docs/
echo first >a/1
echo second >b/1
exits 0 sync --two-way a docs/
pin two-way-conflict sync --two-way --json b docs/
exits 2 sync --two-way --back a docs/
ok "two-way sync"

rm b/*
exits 1 sync --two-way b docs/
exits 0 sync --two-way --restore-held b docs/
rm b/*
exits 0 sync --two-way --allow-empty b docs/
ok "its holds"

pin sync sync --json a copies/
ok "one-way sync"

shoal 1 metrics | sed -n 's/^# TYPE //p' | compare metrics.txt || fail "these metrics are missing"
compare_json
ok "the metric names and the JSON fields are unchanged"
