#!/bin/sh
# The mark of a kept learner keeps its meaning: a node that is out returns to its replicas (I27).
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/absence_lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

unpack "$compat/protocol-15/nodes.tar.xz"
peers=
for node in 1 2 3 4; do
    reserve_port >"$work/$node.port"
    peers="$peers --peer 127.0.0.1:$(cat "$work/$node.port")"
done
echo "--host a $peers" | tee "$work/1.options" >"$work/4.options"
echo "--host b $peers" >"$work/2.options"
echo "--host c $peers" >"$work/3.options"

for node in 1 3 4; do
    # shellcheck disable=SC2046 # a list
    launch "$node" $(cat "$work/$node.options")
done
await 1 3 4
await_status 1 "the arcs have settled without node 2" 'node(2).state == "out" and settled'
restart 2
await_status 1 "node 2 is back" '.verdict.state == "ok"'
! grep 'deleting local replica' "$work/2.log" || fail "the node that was out has lost replicas"
[ "$(shoal 2 cat docs/numbers)" = "$(seq 10000)" ] || fail "the content differs"
ok "a node that was out keeps its replicas"
