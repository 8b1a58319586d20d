#!/bin/sh
# A drain that cannot continue prints the cause, and ends when its remedy has been followed.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"

swarm 3 --arcs 4
random_file "$work/file" 100000
put 1 "$work/file" docs/file || fail "a file cannot be stored"
await_healthy 1 3
kill_nodes 3

timeout $((150 * patience)) "$SHOAL" drain -d "$work/1" 2 >"$work/drain.out" 2>"$work/drain.err" &
drain=$!
wait_for 60 "the drain names the cause" grep -q 'drain: .*node 3 has been unreachable.*; check that it is running' "$work/drain.err"
ok "a paused drain names the node that it waits for"

start 3
wait "$drain" || fail "the drain has failed: $(cat "$work/drain.err")"
grep -qx 'node 2 has left the swarm' "$work/drain.out" || fail "the drain printed: $(cat "$work/drain.out")"
must_be_same 1 docs/file "$work/file"
ok "it ends when that node has returned"
