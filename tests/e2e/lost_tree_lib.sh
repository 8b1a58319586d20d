# Shared by the tests of a lost file system in a swarm of three nodes. Source it after lib.sh.
# shellcheck shell=dash disable=SC2154 # variables of lib.sh

find_survivor() {
    for survivor in 1 2 3; do
        run shoal "$survivor" rescue --alone
        ! grep -q '^arcs on this disk: *1 of 2' "$work/stdout" || return 0
    done
    return 1
}

find_lost_tree() {
    for tree in $(seq -f tree%g 24); do
        run shoal 4 ls "$tree/"
        [ "$status" -ne 3 ] || return 0
    done
    return 1
}

# The placement depends on the nodes' random keys, and sometimes gives both arcs to one node.
split_arcs() {
    rm -rf "${work:?}"/[123] "$work"/[123].log
    swarm 3 --arcs 2 --replicas 1
    for tree in $(seq -f tree%g 24); do
        shoal 1 bucket create "$tree" layout=fs || fail "cannot create a file system"
    done
    kill_nodes 1 2 3
    find_survivor
}

# Leaves the nodes $survivor, 4 and 5, and the bucket $tree, whose tree is lost.
lose_tree() {
    echo text >"$work/small"
    for attempt in 1 2 3 4 5 6; do
        split_arcs && break
        [ "$attempt" -lt 6 ] || fail "no node has one arc"
    done
    expect 0 "the rescue" shoal "$survivor" rescue --alone --empty-arcs --yes
    start "$survivor"
    join 4 "$survivor"
    join 5 "$survivor"
    await_healthy 4 3
    find_lost_tree || fail "no tree is lost"
}
