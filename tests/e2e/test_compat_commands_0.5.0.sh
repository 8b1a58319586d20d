#!/bin/sh
# What releases 0.4.0 and 0.5.0 add to the earlier test_compat_commands_*.sh: the exit codes, JSON fields, ready: lines and
# metric names of roles, file systems, encryption, copies, the history of spaces, and the etcd and DNS gateways. It must
# pass unchanged with every later release. RECORD=1 writes the lists in tests/compat/0.5.0 instead of checking them.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
release=0.5.0
. "$e2e/../compat/commands_lib.sh"

found 1 --arcs 4 --replicas 2
join 2 1 --role part-time
await_healthy 1 2
pin status status --json
exits 0 set 2 role=steady
pin bandwidth bandwidth --json --upload 100MiB
pin lost lost --json
ok "nodes"

exits 0 bucket create tree layout=fs
mkdir files
echo text >files/f
pin sync sync --json --update --verbose files tree/in/
pin sync-back sync --json --back fetched tree/in/
pin sync-folders sync --json --folders tree/in/ copy/
exits 0 snapshot create tree first
pin snapshot-ls snapshot --json ls tree
exits 0 snapshot rollback tree first
exits 0 snapshot rm tree first
exits 3 snapshot rollback tree first
pin bucket-tree bucket --json stat tree
pin stat-tree stat --json tree/in/f
exits 0 cat --stale tree/in/f
ok "file systems and copies"

exits 0 bucket create --encrypt private
pin bucket-private bucket --json stat private
exits 0 bucket key export private
exits 0 sse-key add sse.keys first
exits 0 bucket create required sse=required
exits 1 put files/f required/f
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
exits 0 put files/f required/f
pin stat-sse stat --json required/f
pin backup backup --json backup
ok "encryption"

exits 0 space set kept history-age=1h history-changes=100 history-size=1MiB
exits 0 kv put kept key value
exits 0 space compact kept
pin space-stat space --json stat kept
serve etcd 'ready: etcd gateway at http://'
etcd=$url
serve dns 'ready: DNS at '
wait_for 60 "the etcd gateway is healthy" curl -sf --noproxy '*' -o /dev/null "$etcd/health"
ok "spaces and their gateways"

{
    shoal 1 metrics
    curl -s --noproxy '*' "$etcd/metrics"
} | sed -n 's/^# TYPE //p' | compare metrics.txt || fail "these metrics are missing"
compare_json
ok "the metric names and the JSON fields are unchanged"

# shellcheck disable=SC2086 # a list
signal TERM $servers
