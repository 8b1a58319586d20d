#!/bin/sh
# One node is restored from a snapshot while the only node that knows better is down. No acknowledged file is lost (I23).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"
. "$(dirname "$0")/rollback_lib.sh"

awaits_vouch() {
    advises 3 unavailable 'node 2 has restarted' "^start node 1, or run 'shoal vouch' on node 2"
    shows 3 'all(.verdict.reasons[]; .name != "few")' || fail "the status also advises a new node"
}

beside_out() {
    new_swarm 3 one two three
    store old 4 100000
    go_out 3
    roll_back 1 2
    restart 2
    restart 3
    awaits_vouch
    restart 1
    await_status 1 "the swarm recovers" '.verdict.state == "ok"'
    has_both_histories 2
    ok "beside a node that was out, the old copy waits, and the swarm recovers by itself"
}

beside_down() {
    fork_beside_down
    restart 1
    reclaim_first
    ok "beside a node that was only down, the advice brings all files back"
}

wrong_vouch() {
    new_swarm 3 one two "pi --role witness"
    store old 4 100000
    go_out 3
    roll_back 1 2
    restart 2
    restart 3
    awaits_vouch
    expect 0 "the vouch" shoal 2 vouch
    wait_for 60 "a put in the second history" put_second 2
    restart 1
    reclaim_first
    ok "a vouch for an old copy beside a witness loses no file either"
}

# The old copy and node 3 are a quorum of only some arcs, so the three others continue.
smaller_side() {
    new_swarm 3 "one $steady" "two $steady" "three $steady" "four $steady" "five $steady"
    store old 4 100000
    await_status 1 "all nodes have the files" settled
    stop_node 3
    roll_back 1 2 4 5
    restart 2
    restart 3
    await_status 2 "the two lead some arcs" '.arcs.leaderless < .arcs.total'
    for n in 1 4 5; do restart $n; done
    advises 1 unavailable 'nodes 2 and 3 may have the only copy' "^stop nodes 2 and 3.*'shoal abandon'.*'shoal reclaim"
    stop_node 2
    stop_node 3
    abandon 1
    wait_for 120 "the advised reclaim" shoal 1 reclaim --yes --undecided "$work/2" "$work/3" >"$work/reclaim" 2>&1
    has_both_histories 4
    ok "the larger side continues, with all files"
}

plain_restart() {
    new_swarm 3 one two three
    go_out 3
    store new 4 100000
    kill_nodes 1 2
    restart 2
    restart 3
    awaits_vouch
    refused 1 'node 2 does' "a vouch on the wrong node" shoal 3 vouch
    expect 0 "the vouch" shoal 2 vouch
    must_have_all 3 new
    expect 0 "a repeated vouch" shoal 2 vouch
    ok "after a plain restart with one dead node, the advised vouch helps"
}

run_parts 'beside_out beside_down wrong_vouch smaller_side plain_restart' "$@"
