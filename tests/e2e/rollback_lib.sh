# What the tests of a node that is restored from a snapshot share (I23). Read lib.sh and absence_lib.sh first.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work
steady='--out-after 1h'

take_snapshot() {
    echo before | put 1 - both/file >/dev/null || fail "a put fails"
    stop_node 2
    cp -a --sparse=always "$work/2" "$work/2.snapshot"
    restart 2
}

# The swarm stores more files. Then all running nodes are killed, and node 2 gets its snapshot back.
store_and_restore() { # RUNNING-NODE...
    store new 20 50000
    echo after | put 1 - both/file >/dev/null || fail "a put fails"
    echo newest | put 1 - new-last >/dev/null || fail "the last put fails"
    kill_nodes "$@"
    restore_in_place "$work/2.snapshot" "$work/2"
}

roll_back() { # RUNNING-NODE...
    take_snapshot
    store_and_restore "$@"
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
