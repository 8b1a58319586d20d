#!/bin/sh
# A file system whose tree a rescue has lost refuses puts, although only an unreachable node knows its layout (I11).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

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

# refuses_without N OTHER: the names cover both arcs, and all puts wait at once.
refuses_without() {
    stop_node "$2"
    puts=
    for i in $(seq 12); do
        put "$1" "$work/small" "$tree/$i" >>"$work/puts.out" 2>&1 &
        puts="$puts $!"
    done
    for pid in $puts; do
        ! wait "$pid" || fail "node $1 accepts a file that no backup would have"
    done
    start "$2"
    await_healthy "$1" 3
    ok "node $1 refuses puts without node $2"
}

echo text >"$work/small"
swarm 3 --arcs 2 --replicas 1 # No node has both arcs.
for tree in $(seq -f tree%g 24); do
    shoal 1 bucket create "$tree" layout=fs || fail "cannot create a file system"
done
kill_nodes 1 2 3
find_survivor || fail "no node has one arc"
expect 0 "the rescue" shoal "$survivor" rescue --alone --empty-arcs --yes
start "$survivor"
join 4 "$survivor"
join 5 "$survivor"
await_healthy 4 3
find_lost_tree || fail "no tree is lost"
refuses_without 4 "$survivor"
refuses_without 4 5
refuses_without 5 4
expect 0 "the bucket has no file, and can be removed" shoal 4 bucket rm "$tree"
