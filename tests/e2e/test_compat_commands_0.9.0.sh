#!/bin/sh
# What release 0.9.0 adds to the earlier test_compat_commands_*.sh: the exit codes, JSON fields and metric names of
# a bucket's rules, the status of a two-way sync, and services. It must pass unchanged with every later release. RECORD=1
# writes the lists in tests/compat/0.9.0 instead of checking them.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
release=0.9.0
. "$e2e/../compat/commands_lib.sh"

found 1 --arcs 2 --replicas 1
await_healthy 1 1
pin status status --json

mkdir a
echo content >a/file
exits 0 bucket create docs public=yes expire=7d
pin two-way sync --two-way --json a docs/
pin bucket bucket --json stat docs
exits 1 bucket set docs expire=2d
exits 0 bucket set docs expire=2d --yes
exits 0 bucket set docs public=no expire=never
exits 2 bucket set docs expire=soon
ok "a bucket's rules"

pin remembered sync --two-way --json a
pin directory-status sync --status --json a
pin machines sync --status --json
ok "the status of a two-way sync"

exits 0 service register db 127.0.0.1:1 --remove-after never
pin resolve service --json resolve db --pick round-robin
exits 0 service deregister db 127.0.0.1:1
ok "services"

shoal 1 metrics | sed -n 's/^# TYPE //p' | compare metrics.txt || fail "these metrics are missing"
compare_json
ok "the metric names and the JSON fields are unchanged"
