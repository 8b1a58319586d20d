#!/bin/sh
# The two histories after a rollback meet after nodes have died, joined or been removed. The advice loses no file (I23).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"
. "$(dirname "$0")/rollback_lib.sh"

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

# The two sides have one running node each, and only node 1 has lost nothing.
third_dead() {
    fork_beside_down
    restart 1
    advises 1 unavailable 'node 1 may have the only copy' '^stop node 1'
    kill_nodes 3
    advises 2 unavailable 'may have the only copy' "^stop node 2, and follow 'shoal status' on node 1"
    advises 1 unavailable 'may have the only copy' "^stop nodes 2 and 3.*'shoal abandon'.*'shoal reclaim"
    stop_node 2
    abandon 1
    wait_for 120 "the advised reclaim" shoal 1 reclaim --yes --undecided "$work/2" "$work/3" >"$work/reclaim" 2>&1
    has_both_histories 1
    [ "$(shoal 1 cat second)" = second ] || fail "the file of the second history is lost"
    ok "with one node on each side, only one side is told to stop"
}

# Node 4 joined after the snapshot, and returns alone. The second history has never heard of it.
newcomer() {
    new_swarm 3 "one $steady" "two $steady" "three $steady"
    store old 4 100000
    await_status 1 "all nodes have the files" settled
    stop_node 3
    take_snapshot
    echo "--host four $steady" >"$work/4.options"
    join 4 1 --host four
    store_and_restore 1 2 4
    restart 2
    restart 3
    wait_for 60 "a put in the second history" put_second 2
    restart 4
    advises 2 degraded 'is not a member, but may have the only copy' "^stop that node, and run 'shoal reclaim"
    await_loss 2
    stop_node 4
    expect 5 "a reclaim while node 1 is still a member" shoal 2 reclaim --yes --undecided "$work/4" "$work/1"
    wait_for 60 "the removal of the dead node" shoal 2 remove 1 >"$work/remove" 2>&1
    expect 0 "the advised reclaim" shoal 2 reclaim --yes --undecided "$work/4" "$work/1"
    has_both_histories 3
    ok "a node that joined after the snapshot is reported, and keeps its files"
}

has_fetched() { # N CHUNKS
    [ "$(shoal "$1" metrics | sed -n 's/^shoal_chunks_repaired_total //p')" -ge "$2" ]
}

# The laptops have no vote, so they outnumber their server without stopping it.
two_laptops() {
    new_swarm 3 "one $steady" "two $steady --role part-time" "three $steady --role part-time"
    store old 4 100000
    stop_node 1
    cp -a --sparse=always "$work/1" "$work/1.snapshot"
    restart 1
    store new 20 50000
    wait_for 60 "the first laptop's copies" has_fetched 2 24
    wait_for 60 "the second laptop's copies" has_fetched 3 24
    kill_nodes 1 2 3
    restore_in_place "$work/1.snapshot" "$work/1"
    restart 1
    wait_for 60 "a put in the second history" put_second 1
    restart 2
    restart 3
    advises 1 degraded 'nodes 2 and 3 may have the only copy' "^stop nodes 2 and 3, and 'shoal remove' them"
    put_second 1 || fail "the laptops stop their server"
    for n in 2 3; do
        stop_node $n
        wait_for 60 "the advised removal" shoal 1 remove $n >"$work/remove" 2>&1
    done
    expect 0 "the advised reclaim" shoal 1 reclaim --yes --undecided "$work/2" "$work/3"
    must_have_all 1 new
    ok "a rolled-back server gets its files back from two laptops"
}

# Node 1 has another port than it announces, as behind NAT, so only it can dial.
one_way() {
    fork_beside_down
    mv "$work/1.port" "$work/announced.port"
    start 1 --host one --advertise "127.0.0.1:$(cat "$work/announced.port")"
    reclaim_first
    ok "both sides learn of each other although only one can dial"
}

run_parts 'removed_keeper third_dead newcomer two_laptops one_way' "$@"
