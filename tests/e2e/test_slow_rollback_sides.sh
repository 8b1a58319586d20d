#!/bin/sh
# One node is restored from a snapshot while the only node that knows better is down. No acknowledged file is lost (I23).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"

steady='--out-after 1h'

# Node 2 is copied, and the swarm stores more files. Then all running nodes are killed, and node 2 gets its copy back.
roll_back() { # RUNNING-NODE...
    echo before | put 1 - both/file >/dev/null || fail "a put fails"
    stop_node 2
    cp -a --sparse=always "$work/2" "$work/2.snapshot"
    restart 2
    store new 20 50000
    echo after | put 1 - both/file >/dev/null || fail "a put fails"
    echo newest | put 1 - new-last >/dev/null || fail "the last put fails"
    kill_nodes "$@"
    restore_in_place "$work/2.snapshot" "$work/2"
}

# The remaining files keep their inodes, as after the rollback of a machine's snapshot.
restore_in_place() { # SNAPSHOT DIRECTORY
    rsync -a --inplace --delete --ignore-times "$1/" "$2/" || fail "cannot restore the snapshot"
}

advises() { # N STATE PATTERN-OF-PROBLEM PATTERN-OF-REMEDY
    await_status "$1" "the advice '$4'" ".verdict.state == \"$2\" and
        (.verdict.reasons[0] | (.what | test(\"$3\")) and (.remedy | test(\"$4\")))"
}

has_both_histories() { # N
    must_have_all "$1" old
    must_have_all "$1" new
    [ "$(shoal "$1" cat new-last)" = newest ] || fail "the file that was only in the journals is lost"
}

put_second() { # N
    echo second | put "$1" - second >/dev/null 2>&1
}

# Leaves node 1 down with one history, and the two others running with a second.
fork_beside_down() {
    new_swarm 3 "one $steady" "two $steady" "three $steady"
    store old 4 100000
    await_status 1 "all nodes have the files" settled
    stop_node 3
    roll_back 1 2
    restart 2
    restart 3
    wait_for 60 "a put in the second history" put_second 2
}

# Follows the advice to end the history of node 1.
reclaim_first() {
    advises 2 degraded 'node 2 was rolled back.*node 1 may have the only copy of changes in arcs 0, 1, 2 and 5 others' \
        "^stop node 1, and 'shoal remove' it. Then run 'shoal reclaim --yes --undecided DIR'"
    advises 1 unavailable 'node 1 may have the only copy' "^stop node 1, and follow 'shoal status' on nodes 2 and 3"
    wait_for 60 "a put beside the other history" put_second 3
    expect 0 "a removal in the second history" shoal 3 rm both/file
    refused 1 'more nodes run with another history' "the smaller side cannot take over" shoal 1 abandon
    await_loss 2
    stop_node 1
    advises 3 degraded 'node 1 may have the only copy' 'shoal reclaim'
    expect 0 "the advised removal" shoal 2 remove 1
    expect 0 "the advised reclaim" shoal 2 reclaim --yes --undecided "$work/1"
    expect 0 "it can be repeated" shoal 2 reclaim --yes --undecided "$work/1"
    has_both_histories 3
    [ "$(shoal 2 cat second)" = second ] || fail "the file of the second history is lost"
    join 6 2 --host one
    await_status 2 "the swarm is whole" '.verdict.state == "ok"'
}

records_rollback() { # N
    shoal "$1" lost --record 2>/dev/null | grep -q '^event *rollback'
}

await_loss() { # N
    wait_for 60 "the record of the loss" records_rollback "$1"
}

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

# The operator removes the dead node, and its machine is repaired after all.
removed_keeper() {
    fork_beside_down
    join 4 2 --host four
    wait_for 60 "the removal" shoal 2 remove 1 >"$work/remove" 2>&1
    restart 1
    advises 2 degraded 'node 1 was removed, but may have the only copy' "^stop that node, and run 'shoal reclaim"
    advises 1 unavailable 'node 1 may have the only copy' "^stop node 1, and follow 'shoal status' on nodes 2 and 3"
    await_loss 2
    stop_node 1
    expect 0 "the advised reclaim" shoal 2 reclaim --yes --undecided "$work/1"
    has_both_histories 3
    await_status 2 "the swarm is whole" '.verdict.state == "ok"'
    ok "a removed node with the later files is reported, and the advice brings them back"
}

plain_restart() {
    new_swarm 3 one two three
    go_out 3
    store new 4 100000
    kill_nodes 1 2
    restart 2
    restart 3
    awaits_vouch
    expect 0 "the vouch" shoal 2 vouch
    must_have_all 3 new
    ok "after a plain restart with one dead node, the advised vouch helps"
}

run_parts 'beside_out beside_down wrong_vouch smaller_side removed_keeper plain_restart' "$@"
