#!/bin/sh
# What release 0.7.0 adds to the earlier test_compat_commands_*.sh: the exit codes, JSON fields and metric names of holds,
# the record of loss and reclaim. It must pass unchanged with every later release. RECORD=1 writes the lists in
# tests/compat/0.7.0 instead of checking them.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
release=0.7.0
. "$e2e/../compat/commands_lib.sh"

found 1 --arcs 2 --replicas 1
await_healthy 1 1
pin status status --json
exits 1 yield
exits 0 lost --record
ok "nodes"

mkdir files
for name in 1 2 3 4 5; do
    echo "$name" >"files/$name"
done
pin sync sync --json --delete --hold files docs/
rm files/[2-5]
exits 1 sync --delete --hold files docs/
exits 0 sync --delete --no-hold files docs/
ok "holds"

stop_node 1
cp -a --sparse=always 1 image
start 1
exits 0 put files/1 docs/later
pin backup backup --json backup
pin restore-list restore --json --list backup
exits 0 restore --bucket-settings --no-files backup docs
pin restore-to restore --json --no-owners --no-xattrs --to restored backup
ok "backups"

stop_node 1
mv 1 newer
mv image 1
start 1
exits 7 backup backup
exits 7 lost --record --json
mv stdout json/lost-record
pin status-loss status --json
exits 7 reclaim newer
exits 0 reclaim --save-to rest newer
exits 0 reclaim --yes --undecided newer
exits 0 stat docs/later
pin lost-accept lost --accept --json
exits 0 lost --record
ok "a rollback"

shoal 1 metrics | sed -n 's/^# TYPE //p' | compare metrics.txt || fail "these metrics are missing"
compare_json
ok "the metric names and the JSON fields are unchanged"
