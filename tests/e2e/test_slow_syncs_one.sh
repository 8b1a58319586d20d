#!/bin/sh
# Each sync of one node of three takes 3 s. It leads only what no other can, and counts when the quorum needs it.
. "$(dirname "$0")/lib.sh"
. "$e2e/stalled_lib.sh"
. "$e2e/slow_syncs_lib.sh"

leads_some() {
    [ "$(led_by 3)" -gt 0 ]
}

leads_none() {
    [ "$(led_by 3)" -eq 0 ]
}

elections_won() {
    shoal 3 metrics | grep '^shoal_raft_elections_won'
}

slow_swarm 3 --arcs 16
wait_for 60 "a leadership on node 3" leads_some
slow_syncs "$work/3" 3000
must_serve first 1 2 3
wait_for 40 "the end of its leaderships" leads_none
before=$(elections_won) || fail "no count of elections"
must_serve second 1 2 3
# Other tests can slow the real disk, and the note then names all nodes.
until_true 90 status_has 1 '^ok.* 3 (has a|have) slow disk' || fail "the status lacks the slow disk: $(cat "$work/status")"
[ "$(elections_won)" = "$before" ] || fail "leadership has returned to the slow node"
ok "every request succeeds, and the status names the slow disk"

kill_nodes 2
must_serve third 1 3
wait_for 60 "the end of its leaderships" leads_none
ok "the slow node completes a quorum, and leads nothing"
rm "$HANG_DISK"
