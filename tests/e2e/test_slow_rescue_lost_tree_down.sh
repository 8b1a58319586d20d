#!/bin/sh
# A file system whose tree a rescue has lost refuses puts, although only an unreachable node knows its layout (I11).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/lost_tree_lib.sh
. "$e2e/lost_tree_lib.sh"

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

lose_tree
refuses_without 4 "$survivor"
refuses_without 4 5
refuses_without 5 4
expect 0 "the bucket has no file, and can be removed" shoal 4 bucket rm "$tree"
