#!/bin/sh
# The record of loss does not make a copy of a file system depend on the quorums of other arcs.
# shellcheck source=tests/e2e/loss_lib.sh
. "$(dirname "$0")/loss_lib.sh"
TREES=$(seq -f tree%g 16) # Some of them lie on each node.

swarm 2 --arcs 16 --replicas 1
mkdir in
echo kept >in/kept
for tree in $TREES; do
    must shoal 1 bucket create "$tree" layout=fs
    must shoal 1 sync in "$tree/"
    must shoal 1 sync --back "$tree" "$tree/"
    echo extra >"$tree/extra"
done
stop 2

copy() { # TREE
    shoal 1 sync --back "$1" "$1/" && touch "$1.readable"
}
prune() { # TREE
    shoal 1 sync --back --delete "$1" "$1/" && touch "$1.pruned"
}
for_each_tree() { # FUNCTION
    copies=
    for tree in $TREES; do
        "$1" "$tree" >"$tree.out" 2>&1 &
        copies="$copies $!"
    done
    # shellcheck disable=SC2086 # a list
    wait $copies || :
}
for_each_tree copy
for_each_tree prune

must ls ./*.readable
for tree in $TREES; do
    if [ -e "$tree.readable" ]; then
        [ -e "$tree.pruned" ] || fail "$tree: $(cat "$tree.out")"
        must diff -r in "$tree"
    else
        must test -e "$tree/extra"
    fi
done
ok 'sync --delete works for each file system that can be read'
