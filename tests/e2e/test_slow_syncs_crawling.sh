#!/bin/sh
# Each sync of one node of four takes 12 s. The node goes out, although its writes complete, and the status says why.
. "$(dirname "$0")/lib.sh"
. "$e2e/stalled_lib.sh"
. "$e2e/slow_syncs_lib.sh"

is_out_beside_writes() {
    put 1 "$work/small" "files/$(date +%s)" || fail "a put fails although a quorum works"
    sleep 0.5
    has_state 4 out
}

slow_swarm 4 --arcs 8 --out-after 15s
slow_syncs "$work/4" 12000
wait_for 120 "node 4 out" is_out_beside_writes
must_be_replaced 'has a disk that does not respond' 0
ok "the node is replaced"

rm "$HANG_DISK"
kill_nodes 4
start 4 --out-after 15s
must_return
ok "it returns after the advised restart"
