#!/bin/sh
# Small nodes beside a server vote only for the arcs that they can hold, stop no put, and can leave (I22).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

disk 1 4096
found 1 --arcs 64
store 1 file 160
is_limited='.replicas > 0 and .replicas < 40'

for node in 2 3; do
    disk $node 128
    join $node 1
    for i in 1 2 3 4 5 6 7 8 9 10; do
        store 1 "put$i" 2
    done
    await_status 1 "node $node takes a part" "(.members[$node - 1] | $is_limited) and .usable > 3000 * $mib"
    store 1 "burst$node" 100
    ok "a put that fills node $node succeeds"
    wait_for 60 "the join states what node $node adds" grep -q 'this node adds' "$work/$node.log"
done
grep -q 'the swarm needs both nodes' "$work/2.log" || fail "the second join does not state its price"
await_status 1 "the status gives the cause" 'any(.verdict.reasons[]; .name == "copies" and (.what | test("no space")))'

expect 0 "the role part-time" shoal 1 set 3 role=part-time
expect 0 "a drain beside another small node" shoal 1 drain 3
await_status 1 "the drain ends" '.members[2].state == "gone"'
refused 1 'node 2 would hold' "a drain of the server" shoal 1 drain 1
follow_layout 1 replicas=1
await_status 1 "the advice helps" '.verdict.state == "ok" and all(.verdict.reasons[]; .name != "layout")'
must_be_same 2 file "$work/file"
must_be_same 2 burst3 "$work/burst3"
