#!/bin/sh
# Release 0.9.0 accepts files for a lost file system while a node is down. After the upgrade, they can be found and saved (I11).
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/upgrade_lib.sh"
. "$e2e/lost_tree_lib.sh"
need_previous

# store_without N OTHER: the names cover both arcs, and all puts wait at once.
store_without() {
    local name puts=
    stop_node "$2"
    for name in $(seq -f "$tree/$1-$2-%g" 12); do
        { put "$1" "$work/small" "$name" >/dev/null 2>&1 && echo "$name" >>"$work/accepted"; } &
        puts="$puts $!"
    done
    # shellcheck disable=SC2086 # a list
    wait $puts
    start "$2"
    await_healthy "$1" 3
    [ -s "$work/accepted" ]
}

find_stray() {
    stray=$(shoal 4 ls -r "$tree/" 2>&1 | sed -n "s/.*but '\(.*\)' was stored afterwards.*/\1/p")
    [ -n "$stray" ]
}

SHOAL=$old
lose_tree
store_without 4 "$survivor" || store_without 4 5 || store_without 5 4 || fail 'the previous release accepts no file'
SHOAL=$new
for node in "$survivor" 4 5; do
    restart_with "$new" "$node"
done
await_healthy 4 3

refused 3 'shoal bucket rm' 'another put' put 4 "$work/small" "$tree/new"
while find_stray; do
    expect 0 "the copy of $stray" shoal 4 cp "$tree/$stray" "saved/$tree/$stray"
    expect 0 'its removal' shoal 4 rm --now "$tree/$stray"
done
while read -r name; do
    must_be_same 4 "saved/$name" "$work/small"
done <"$work/accepted"
expect 0 'the removal of the bucket' shoal 4 bucket rm "$tree"
